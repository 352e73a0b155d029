/* What would happen if a whole zone or site failed now. The successor is that of model/forecast.h, in a view that
 * lacks the lost members. */
#pragma once
#include "model/view.h"

enum place_kind { PLACE_ZONE, PLACE_SITE };

/* A site, or a zone of the primary's site. */
struct place {
    enum place_kind kind;
    const Member *first; /* of its members; that one has the name */
};
const char *place_kind_name(enum place_kind kind);
const char *place_name(struct place place);
bool place_has(struct place place, const Member *member);
/* The zones, and then the sites, that have some of the full members but not all. Returns their number. */
#define PLACES_MAX (2 * VOTERS_MAX)
unsigned places_list(const Topology *topology, struct place ret_places[static PLACES_MAX]);

enum outage_result {
    OUTAGE_PRIMARY_STAYS,
    OUTAGE_MANUAL_FAILOVER,
    OUTAGE_FAILOVER, /* a majority remains, and an operator has to choose the next primary */
    OUTAGE_RECOVER,  /* no majority remains */
    OUTAGE_NO_SURVIVOR
};

/* For what commits wait, once there is a primary and its rule has changed. */
enum outage_commits {
    COMMITS_CONFIRMED,
    COMMITS_UNCONFIRMED,
    COMMITS_BLOCKED /* durability is strict, and no standby remains */
};

struct outage {
    struct place place;
    enum outage_result result;
    const Member *next; /* the primary afterwards; NULL with OUTAGE_NO_SURVIVOR */
    bool needs_resume;  /* an operator has to end the pause first */
    bool keeps_commits; /* the remaining members have every commit that waited for a standby */
    bool changes_rule;  /* the primary stays, and its commits wait until the lost standbys have left the rule */
    enum outage_commits commits;
};

/* False while there is no open primary, and in a released cluster. */
bool outage_forecast(const struct view *view, struct place place, struct outage *ret_outage);
/* Clients can commit again without any command. */
bool outage_is_bearable(const struct outage *outage);
const char *outage_result_name(enum outage_result result);
const char *outage_commits_name(enum outage_commits commits);

/* What an operator has to run, in this order, on the host of `next`. Returns how many commands there are. */
#define OUTAGE_COMMANDS_MAX 2
#define OUTAGE_COMMAND_SIZE (NAME_MAX_LENGTH + 32)
unsigned outage_commands(const struct outage *outage,
                         char ret_commands[static OUTAGE_COMMANDS_MAX][OUTAGE_COMMAND_SIZE]);
/* "If zone a fails: m3 takes over, nothing is lost that waited for a standby" */
#define OUTAGE_TEXT_SIZE 400
void outage_text(const struct view *view, const struct outage *outage, char ret_text[static OUTAGE_TEXT_SIZE]);
