/* What `ttorch init --follow` and `ttorch follow set` check on the source before they change anything. Each fault is
 * printed on stderr with its remedy, so that one run shows all of them. */
#pragma once
#include "move_in/address.h"

struct survey {
    struct source_address address; /* its Source also has the version, the system identifier and a new slot prefix */
    PGconn *primary;
    char primary_host[HOST_MAX_LENGTH + 12], superuser[64];
    bool is_logical; /* its wal_level */
    unsigned faults;
};

/* Logs in to each host, and checks the primary. A missing password comes from libpq's usual places, or from the
 * terminal. The caller calls survey_end, also after a failure. */
status survey_source(struct survey *ret_survey, const char *conninfo) must_check;
/* Whether the source has room for another member, and this host can run a copy with these programs. With
 * `accepts_problems`, what the databases need and a * in synchronous_standby_names are only warnings. */
status survey_host(struct survey *survey, const char *programs, bool accepts_problems) must_check;
/* Prints what ttorch creates on the source, and what the copy does not take over. */
void survey_print_plan(const struct survey *survey, const char *member);
/* Leaves the source where the ttorchd of these settings finds it. With a `survey` of NULL, removes that file. */
status survey_hand_over(const struct survey *survey, const char *settings_file, const char *settings,
                        struct error *error) must_check;
void survey_end(struct survey *survey);
