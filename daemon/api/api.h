/* HTTP for operators, load balancers and dashboards, on a unix socket for `ttorch` and over TCP. docs/openapi.yaml says
 * what there is. An operator's request is handed to the daemon; all else is answered from a view.
 *
 * Everything runs on the caller's libuv loop. */
#pragma once
#include "daemon/publish/publish.h"
#include "model/authority.h"

struct api_request {
    enum api_request_kind {
        REQUEST_SWITCHOVER,
        REQUEST_FAILOVER,
        REQUEST_REJOIN,
        REQUEST_RECOVER,
        REQUEST_ADD_TOKEN,
        REQUEST_REVOKE_TOKEN,
        REQUEST_ADD_MEMBER,
        REQUEST_REMOVE_MEMBER,
        REQUEST_RELEASE,
        REQUEST_SET_MEMBER,
        REQUEST_ADD_SLOT,
        REQUEST_DROP_SLOT,
        REQUEST_JOB,
        REQUEST_CANCEL,
        REQUEST_RESUME,
        REQUEST_STOP,
        REQUEST_START,
        REQUEST_END_MAINTENANCE,
        REQUEST_SETTINGS,
        REQUEST_SET_BACKUP,
        REQUEST_BACKUP_DONE,
        REQUEST_ASK_BACKUP,
        REQUEST_RESTORE,
        REQUEST_REPLAY,
        REQUEST_ROUTER,
        REQUEST_UPGRADE,
        REQUEST_FOLLOW,
        REQUEST_AUTHORITY,
        REQUEST_DOCUMENT
    } kind;
    char by[CALLER_MAX_LENGTH + 1]; /* who asks */
    char to[NAME_MAX_LENGTH + 1];   /* "" = the best */
    uint64_t accept_loss_bytes;     /* REQUEST_FAILOVER */
    bool accept_unknown_loss;
    bool accept_problems;                 /* REQUEST_SWITCHOVER */
    bool accept_archive_gap;              /* REQUEST_SWITCHOVER */
    Token token;                          /* REQUEST_ADD_TOKEN: without `expires_ms`; REQUEST_REVOKE_TOKEN: its name */
    uint64_t expires_s;                   /* from now; 0 = never */
    char site[sizeof((Member *)0)->site]; /* REQUEST_SWITCHOVER: "" = not given */
    bool whole_site;                      /* REQUEST_SET_MEMBER, REQUEST_RECOVER, REQUEST_REJOIN */
    bool is_independent, keeps_side;      /* REQUEST_RECOVER */
    uint32_t plan_id;                     /* REQUEST_RECOVER: see struct recovery; `number` is the end of the WAL */
    AddMember member;                     /* REQUEST_ADD_MEMBER, REQUEST_SET_MEMBER; to remove one, `to` names it */
    bool has_priority;                    /* REQUEST_SET_MEMBER */
    bool has_delay;                       /* REQUEST_SET_MEMBER */
    ChangeReplay replay;                  /* REQUEST_REPLAY: `to` is its member */
    Slot slot;                            /* REQUEST_ADD_SLOT; REQUEST_DROP_SLOT: its name */
    Job job;                              /* REQUEST_JOB: `to` is its member, */
    char source[NAME_MAX_LENGTH + 1];     /* and this the one to copy; "" = whoever is best */
    uint64_t number;            /* REQUEST_CANCEL: of the job; 0 = the one under way. REQUEST_RESTORE: a timeline, */
    uint64_t system_identifier; /* and this of the restored data; 0 = that of the cluster */
    Settings settings;          /* REQUEST_SETTINGS: a lease of 0 stays */
    bool has_durability, has_max_loss, has_failover;
    Backup backup;                    /* REQUEST_SET_BACKUP */
    BackupRun run;                    /* REQUEST_BACKUP_DONE; REQUEST_ASK_BACKUP: its kind */
    ChangeRouter router;              /* REQUEST_ROUTER: without `was` */
    Source follow;                    /* REQUEST_FOLLOW: the step, and a new address unless its conninfo is "" */
    ChangeUpgrade upgrade;            /* REQUEST_UPGRADE */
    ChangeDocument document;          /* REQUEST_DOCUMENT */
    char reason[128];                 /* what changes, for the history */
    struct authority_order authority; /* REQUEST_AUTHORITY */
};

struct api_answer {
    int http_status; /* 202 accepted, 404 no such member, 409 not now, 429 ask again, 503 no quorum */
    char text[ERROR_TEXT_MAX];
    uint64_t number; /* of the intent, when accepted */
};

typedef void api_answer_callback(void *context, const struct api_answer *answer);
static inline void api_ignore_answer(void *context, const struct api_answer *answer) { (void)context, (void)answer; }

struct api_callbacks {
    void (*view)(void *user, struct view *ret_view);
    /* Says whether the request is accepted, in exactly one call of `answer`, now or later. Whoever asked reads its
     * outcome from the status and the history. */
    void (*request)(void *user, const struct api_request *request, api_answer_callback *answer, void *context);
    void (*notice)(void *user, const char *text);
    /* Learns what the other members know by now, and calls api_caught_up later. No second call comes before that. */
    void (*catch_up)(void *user);
    /* Returns true if the view has this member's results from a checkup that began after `since_ms`, on the clock of
     * time_now. Otherwise asks the member to start a checkup, and returns false. */
    bool (*checkup)(void *user, const Member *member, uint64_t since_ms);
};

struct api;

/* `config` is read in place, and `publish` is asked how each output does: both must stay valid until api_close. A port
 * that cannot be had is no failure: it is tried again. */
status api_open(struct api **ret_api, uv_loop_t *loop, const struct config *config, const struct publish *publish,
                const struct api_callbacks *callbacks, void *user, struct error *error) must_check;
/* Clients that wait for a change of the topology get it now. */
void api_changed(struct api *api);
/* Serves the requests that have waited for the `catch_up` callback. */
void api_caught_up(struct api *api);
/* Adds what publishing, certificates and the disk need from an operator. */
void api_problems(const struct api *api, struct problems *problems);
/* Adds what the core does not know: which alerts were told, for the next member that tells them; and the problems of a
 * member without PostgreSQL, which looks at none. */
void api_tell_others(const struct api *api, Observation *observation);
/* Whether a switchover could leave clients of the primary behind. */
bool api_sees_direct_clients(const struct api *api);
/* The census of routers has changed. A router can die before the next measurement. */
void api_note_routers(struct api *api);
/* Reads the certificate anew. */
void api_reload(struct api *api);
/* Answers all who still wait. */
void api_close(struct api *api, void (*closed)(void *user), void *user);
