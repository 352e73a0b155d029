/* The state of the pure core, and the small functions that all its parts use. step.h tells what a step does.
 *
 * Most fields are in groups, each named after the file that writes it; all others only read them. */
#pragma once
#include "orchestrator/state/action.h"
#include "orchestrator/state/event.h"

/* The data directory `data_id`, replayed up to `lsn`, has all that was committed `age_ms` before the moment `at`. */
struct current_mark {
    uint32_t data_id; /* 0 = nothing is known */
    uint64_t lsn;
    nsec at;
    uint64_t age_ms; /* above 0 only after a restart: the clock may have begun later than that moment */
};

/* What does not change while the daemon runs. */
struct core_config {
    char name[NAME_MAX_LENGTH + 1];
    uint64_t raft_id;
    uint32_t start_count;
    uint64_t start_id; /* random, counted with it */
    uint64_t run_id;   /* random, of this process; the ticket in the label of our data directory */
    uint32_t protocol; /* the newest that we know: PROTOCOL_VERSION */
    char postgres_host[HOST_MAX_LENGTH + 1]; /* of our PostgreSQL, as our file says */
    uint32_t postgres_port;                  /* 0 with a witness */
    char peer_host[HOST_MAX_LENGTH + 1];     /* where this ttorchd listens, as our file says */
    uint32_t peer_port;                      /* 0 with an observer */
    struct primary_mark stored_mark;         /* of the last ACTION_STORE_MARK of an earlier process */
    bool is_replaced;    /* `ttorch recover` has left this member behind, so its PostgreSQL must not run */
    bool is_independent; /* `ttorch recover --independent` has made this cluster */
    struct current_mark stored_current; /* the last one that an earlier process has stored */
    bool was_released; /* an earlier process saw the release; the others may be gone, and no majority can tell us */
};

/* ---- voter.c: what this voter granted ---- */

struct voter {
    uint32_t epoch;
    nsec until;      /* no epoch but `epoch` may begin before */
    nsec held_until; /* the lease of its primary, as the last renewal has told it */
    bool given_back; /* the primary of `epoch` said that it will never write in it again */
};

/* ---- quick/silence.c: whether the primary's host answers this voter ---- */

struct silence {
    uint32_t epoch;
    nsec sign_at;    /* the last sign of life of that epoch's primary */
    unsigned rounds; /* that have counted since */
    bool is_knocking;
    nsec began_at;     /* the last round or rehearsal */
    nsec rehearsed_at; /* the last rehearsal */
    struct rehearsed {
        uint64_t start_id; /* of the member, when its host was asked */
        bool answers;
        uint8_t misses;   /* rehearsals in a row */
    } hosts[MEMBERS_MAX]; /* by member_place */
};

/* ---- suspicion.c: a majority has found the primary's host silent ---- */

struct suspicion {
    uint32_t epoch; /* 0 = there is no suspicion */
    uint32_t member;
    uint32_t counted;    /* false alarms before it */
    nsec heard_at;       /* the primary, before its silence */
    nsec lease_ends_at;  /* about */
    uint32_t silence_ms; /* until it was heard again; 0 = it was not */
};

/* ---- access/: whether new clients get through to the primary ---- */

struct access {
    struct router_evidence routers; /* step.c */

    /* logins.c */
    Logins own;
    bool is_logging_in;
    bool reaches_itself; /* this host has once logged in at its own published address */
    unsigned in_vain;    /* logins in a row that have said nothing about clients */
    unsigned signs;      /* of trouble, at the last step */
    nsec doubted_at;     /* the last one came */
    nsec asked_for_at;   /* a round is due then, out of turn; 0 = none is */
    nsec ended_at;       /* the last round */

    /* verdict.c; a time is 0 while that is not so */
    struct access_verdict verdict;
    nsec suspected_since, blocked_since, helps_since, admits_since;
    nsec excused_at;             /* a load or a lock last explained why logins fail */
    nsec hopeful_at;             /* a handover was last possible, or the primary was found blocked */
    unsigned handovers;          /* in a row, with no primary between them that has taken clients for long */
    LoginResult handed_over_for; /* each of them */
    nsec handed_over_at;
    uint64_t counted_intent;
};

/* ---- lease.c: as the primary, who granted us the lease ---- */

struct lease {
    uint32_t epoch;
    nsec granted_until[MEMBERS_MAX]; /* by member_place; send time + duration - margin */
    nsec until;                      /* a majority's */
    nsec renewed_at;                 /* the last renewal was sent; 0 = none was */
    nsec lowered_to;                 /* the first deadline that the guard got after a pause was to end; 0 = none did */
};

/* ---- sites/early_lease.c: the first lease of a primary at another site ---- */

struct early_lease {
    nsec asked_at;             /* as the target of a move: the last renewal for the next epoch was sent */
    Grant grants[MEMBERS_MAX]; /* by member_place: those that have come before the assignment; epoch 0 = none */
    uint32_t asker;            /* as a voter: the member whose renewal waits for the assignment; 0 = none does */
    Renew renew;
};

/* ---- overload.c: a daemon that runs late ---- */

struct overload {
    unsigned delays; /* so often in a row it has woken up late */
    nsec delayed_at; /* the last time */
    nsec guard_seen_at;
    nsec spares_guard_until; /* after one was killed: the facts may still be about that one */
};

/* ---- restart.c: a planned restart of the primary's daemon ---- */

struct restart {
    nsec since;           /* this daemon was told to restart; 0 = it was not */
    bool is_granted;      /* it has applied its own grant */
    nsec armed_until;     /* the deadline that the guard got for the newest one */
    uint64_t lowered_for; /* the grant of an earlier daemon, whose deadline the guard was told to give up */
    nsec lowered_to;      /* the deadline that the guard got instead */
    uint64_t known;       /* voter.c: the newest grant that this member has learned of */
    nsec kept_until;      /* voter.c: by then its deadline has certainly passed */
};

/* ---- pause.c: while nothing fails over ---- */

struct pause {
    uint64_t term;    /* see model/pause.h */
    nsec known_since; /* this daemon has known of that term */
    nsec passed_at;   /* by then its late deadline has certainly passed */
    nsec until;       /* as the primary: the late deadline that this daemon has proposed; 0 = it has not */
};

/* ---- hand.c: an operator's work during a pause ---- */

struct hand {
    uint64_t order;                      /* number of this member's last order */
    bool stops;                          /* that order is to stop PostgreSQL */
    nsec known_since;                    /* this daemon has known of it */
    bool ended;                          /* it was carried out, or has failed: */
    char failure[REASON_MAX_LENGTH + 1]; /* why; "" = it has not */
    bool was_paused;                     /* what runs by hand now has done so since a pause */
};

/* ---- claim.c: data directories ---- */

struct claim {
    bool holds_data;          /* our data directory counts under its number */
    bool lost_data;           /* it never will: a copy of it has been started since */
    Flushed had[MEMBERS_MAX]; /* the furthest that each member was heard to have on its disk, by member_place */
};

/* ---- setback.c: a primary that has gone back in time ---- */

struct setback {
    uint64_t seal;          /* that has ended its epoch; 0 = none has gone back */
    uint32_t member;        /* the one with the most WAL on that epoch's timeline; 0 = none has any */
    Position end;           /* of that WAL */
    bool outruns_standbys;  /* no standby of the rule had as much, so these may have gone back too */
    uint32_t resumed;       /* our data id, if it is our own running primary; else 0 */
    bool has_forgotten_wal; /* we have WAL that a primary has lost; the daemon stops this member */
    uint32_t shared_epoch;  /* another member has written on its timeline, and older releases repeat that position */
};

/* ---- reconcile.c: our PostgreSQL, and the operation on it ---- */

struct server {
    nsec down_since; /* 0 = it is not down */
    nsec hung_since; /* 0 = it answers */
    bool came_up;    /* since this daemon started it has told its position, or was writable */
};

struct op {
    bool running;
    struct operation operation;
    nsec began_at, progress_at;
    nsec ended_at; /* older facts tell nothing about what the operation did */
    uint64_t next_serial;
    enum operation_kind failed_kind; /* the last failure, for back-off */
    unsigned failures;
    nsec failing_since;
    nsec retry_at;
    char progress[REASON_MAX_LENGTH + 1];
    char trouble[REASON_MAX_LENGTH + 1];
};

/* ---- drain.c: before a planned stop ---- */

struct drain {
    struct drain_order order; /* the last one for pgctl */
    nsec since;               /* its phase began */
};

/* ---- standby.c: as a standby, or down ---- */

struct standby {
    /* It receives nothing: its position is final until it follows a primary, or starts again. */
    struct detached {
        bool valid;
        uint32_t pledged;     /* the epoch that it will never attach to again */
        Position position;    /* end of its WAL */
        uint64_t replay_left; /* of that, in bytes: it can be promoted, or follow, when this is 0 */
        uint64_t oldest_lsn;  /* of its WAL */
        Position fork;        /* where it left the timelines that ttorch gave it; lsn 0 = it did not, or nobody knows */
        /* proof.c: the last comparison of this WAL with another member's */
        struct verified {
            uint32_t epoch;  /* 0 = there was none */
            uint64_t seal;   /* 0 = that member was the primary of `epoch` */
            Position answer; /* what the other member had answered to that seal */
            WalVerdict verdict;
        } verified;
    } detached;
    uint32_t attached_epoch; /* it follows the primary of this epoch */
    nsec followed_at;        /* since when */
    nsec replaced_since;     /* it was the primary and is down, and its successor has opened; 0 = not so */
    nsec streaming_lost_at;  /* 0 = it streams */
    bool was_adopted;        /* and does not follow yet: what its receiver's name says is from an earlier time */
    nsec fetched_at;         /* FETCH begun */
    struct last_fetch {
        uint32_t epoch; /* whose seal it served */
        DataId source;
        Position after; /* where our own WAL ended */
    } last_fetch;
    nsec lacks_since; /* its replay is paused, as it has less of a parameter than the primary; 0 = not so */
    /* While it is down: is its WAL part of the history of `epoch`? */
    struct comparison {
        uint32_t epoch; /* 0 = not known */
        enum wal_within within;
        Position left_at; /* WITHIN_NO: where it left that history */
    } comparison;
    bool must_recover;        /* PostgreSQL said that it cannot start as a standby before it has recovered alone */
    bool has_forked;          /* as has_recovered, for a recovery that an operator has allowed */
    bool has_recovered;       /* that was tried, and it has not answered since */
    bool must_rewind;         /* its WAL was seen to have left the history of the standing epoch */
    bool must_clone;          /* and rewinding does not help */
    Position left_lineage_at; /* with must_rewind: where; lsn 0 = nobody knows any more */
    bool is_unproven;         /* with must_rewind: its WAL may have the numbers of other WAL */
    bool is_recloned;         /* only an operator's job asks for the clone */
    nsec orphaned_since;      /* see rewound_is_orphaned */
    bool is_new_clone;        /* it has not streamed since it was cloned */
    bool awaits_grant;        /* a rewind or a finished clone waits for discard.h */
    /* A finished clone waits beside the data directory for the grant of discard.h. */
    struct ready_clone {
        uint32_t timeline;      /* of the epoch in which it began; 0 = there is none */
        uint32_t primary_epoch; /* it is a copy of this epoch's primary; 0 = of a standby or a backup */
        bool keeps_old;
    } clone;
    /* unarchive.c: what the archive has given after `ttorch recover` */
    struct unarchived {
        uint64_t seal; /* of the recovery for which it was asked */
        Position from; /* where the member's own WAL ended */
        uint64_t replayed_bytes;
        bool has_fetched, has_grown, must_restart, is_noted;
        uint32_t newest_timeline; /* in the archive; 0 = unknown */
        char remark[REASON_MAX_LENGTH + 1];
    } unarchived;
    uint32_t given_data_id; /* number that was recorded for the data directory that we are about to make */
    struct replay {         /* orchestrator/replay/readiness.c */
        nsec since;         /* when replay was last seen at work, at `lsn`; 0 = not at the last look */
        uint64_t lsn;
        nsec moved_at;      /* when `lsn` has last changed */
        uint64_t bytes, ms; /* of the latest replay */
        uint64_t bytes_per_s;
        nsec held_since; /* replay has been behind since a query held it back */
        nsec noted_at;   /* the history last said that this standby ends such queries */
    } replay;
};

/* ---- cloning.c: whether a clone can succeed ---- */

struct cloning {
    uint64_t job, source; /* the commands that asked for it and that named its source; others begin the count again */
    unsigned failures;    /* copies that have failed; a lasting reason counts several times */
    bool lacked_space;    /* the last of them */
    char why[164];
    bool lacked_wal_space, was_source_full;
    uint64_t fitted_bytes, wal_disk_left; /* the space with which the last copy began */
    uint64_t too_few_bytes; /* so much space beside the old data was not enough for a copy; 0 = none has lacked any */
    bool is_from_backup;
    nsec source_gone_since, failed_at;
};

/* ---- sites/relay.c and sites/clones.c: WAL and clones cross the link to a remote site once ---- */

struct relay {
    uint32_t wanted;  /* the member that this standby should stream from; 0 = it waits, and changes nothing */
    nsec lacks_since; /* no relay has been fit for it; 0 = one is */
    struct relay_gap {
        uint64_t bytes; /* that our relay lacked at `at` */
        nsec at;
        nsec grows_since; /* 0 = it does not */
        nsec left_at;     /* we last left a relay for that */
    } gap;
    struct relay_watch {
        uint32_t epoch, relay; /* whom the member followed at the last step */
        uint64_t received, replayed;
        nsec moved_at;      /* it was last seen to get WAL, or to lack none */
        uint64_t ours;      /* the end of our own WAL at `ours_at` */
        nsec ours_at;       /* 0 = it has reached that */
        nsec level_at;      /* it has all WAL that we had then */
        nsec shunned_until; /* we got no WAL from it */
    } members[MEMBERS_MAX]; /* by member_place */
};

struct site_clone {
    nsec wanted_since; /* this member needs a clone, which has not begun; 0 = not so */
    nsec moved_at;     /* its clone, or the start of the copy, last made progress; 0 = none is under way */
    uint64_t replayed; /* by the copy, at that time */
    uint32_t awaited;  /* the member for whose clone it waits; 0 = none */
};

/* ---- delay/replica.c: as a delayed replica ---- */

struct delay {
    uint64_t seeks_until_ms; /* it was seen to hold before this time, so it can be started with it as its target */
    struct {
        uint32_t epoch; /* its WAL cannot be made part of this epoch's history; 0 = TRIM has not refused */
        uint32_t data_id;
        char why[REASON_MAX_LENGTH + 1];
    } refused;
    unsigned trim_failures; /* in a row */
    nsec trim_again_at;
    uint64_t starved_lsn; /* it has replayed up to here, has no more WAL, and gets none */
    nsec starved_since;   /* 0 = not so */
};

/* ---- primary.c: as the primary ---- */

struct primary {
    uint32_t relinquished_epoch;     /* given up: it never writes in it (again) */
    bool stopped_cleanly;            /* PostgreSQL had shut down by then */
    uint32_t promotion_epoch;        /* this daemon has begun to promote it for this epoch */
    uint32_t failed_promotion_epoch; /* and that did not succeed: it is killed, and the epoch given up */
    struct {
        uint64_t lsn;
        nsec at;
    } flushed;                    /* how far WAL is on our disk, and when more of it was last seen to be there */
    nsec standbys_lacked_at;      /* commits were last seen to wait for want of standbys */
    uint32_t first_durable_epoch; /* the first durable write of this epoch ended at `first_durable_lsn` */
    uint64_t first_durable_lsn;
    uint32_t durable_epoch;     /* a durable write of this epoch is on the disks that its rule asks for */
    uint32_t forced_generation; /* the rule that every WAL sender uses since `forced_lsn` */
    uint64_t forced_lsn;
    nsec forced_since; /* the operation that forced it began then: what was overridden before is put right */
    uint32_t acknowledged_generation; /* the standbys of this rule have all that was written before it was in force */
    struct {
        uint32_t epoch;
        nsec at;
    } overridden;                 /* commits were last found to go by other settings than the rule's */
    nsec taken_back_at;           /* the last setting of somebody else's that was taken back, and told */
    uint64_t checkpointed_intent; /* number of the intent for which we made a checkpoint */
    nsec prepared_since;          /* the first checkpoint for that intent began, or last made progress */
    nsec checkpointed_at;         /* the last one ended */
    uint64_t paused_intent;       /* number of the intent for which we paused the poolers */
    uint32_t left_epoch;          /* it was stopped in this epoch, because it took no new clients */
    nsec standby_lost_since;      /* a standby that the drain needs seems lost; 0 = none does */
    struct {
        uint32_t epoch;
        char why[140];
    } killed; /* this member has killed its own primary */
    struct called_off {
        uint64_t intent; /* number of the switchover that we have given up; 0 = none */
        uint32_t lost;   /* the standby that was the reason */
        enum { STOPPED_ANSWERING, STOPPED_STREAMING, STILL_REPLAYS } cause;
    } called_off;
};

#define SWITCHOVER_DEADLINE msec(30000) /* then the coordinator gives a switchover up */

/* ---- handover.c: the daemon was told to stop ---- */

struct handover {
    bool stopping;
    nsec since;
    bool was_primary; /* when it was told */
    bool left;        /* the daemon was asked to end */
};

/* ---- decide.c and trace.c: as the coordinator ---- */

/* When the coordinator saw each step of the failover under way; 0 = not yet. */
struct trace {
    uint32_t epoch; /* that was suspected last */
    nsec suspected;
    nsec answered[MEMBERS_MAX]; /* the seal, by member_place */
    nsec writes;
};

struct coordinator {
    nsec since;        /* leader since */
    nsec assigned_at;  /* when we saw the standing epoch assigned */
    nsec sealed_at;    /* when we saw the standing seal */
    nsec chosen_at;    /* since when a member could be assigned, under the standing seal; 0 = none can */
    unsigned unopened; /* epochs in a row that did not open */
    uint64_t counted_seal;
    uint64_t awaited_epoch; /* this coordinator assigned it and has not seen it open; 0 = none */
    uint64_t intent_number; /* the standing intent, and since when we know it */
    nsec intent_since;
    uint32_t progress_mark; /* the last one of the primary */
    nsec progress_at;       /* when that has changed */
    nsec transfer_again_at;
    nsec change_again_at;      /* a change of who takes part in Raft is under way, or failed */
    nsec full_since;           /* the disk of the primary is full; 0 = it has room */
    uint32_t full_epoch;       /* it was assigned while all disks were full */
    nsec changing_since;       /* a change of the rule is under way; 0 = none is */
    uint64_t window_waited_ms; /* when a healthy cluster last waited only for long work or clients; by the wall clock */
    uint64_t clients_since_ms; /* when the window began to wait for the primary's direct clients */
    nsec stuck_since;          /* the newest rule cannot be met, and no other one can begin; 0 = not so */
    nsec not_streaming_since[MEMBERS_MAX]; /* a standby answers, and does not stream; 0 = it does */
    nsec absent_since[MEMBERS_MAX];        /* a member of the rule does not respond; 0 = it does */
    struct {
        uint64_t lsn;
        nsec at;
    } confirmed[MEMBERS_MAX]; /* what a standby has confirmed to the new primary, and since when */
    struct {
        uint32_t generation;
        uint64_t index;
    } voters; /* the newest rule, and the index of the replicated state when this coordinator first saw it */
    struct trace trace;
    char why[REASON_MAX_LENGTH + 1]; /* what it waits for, or why it does nothing */
};

/* ---- lag.c: how old is what the readers of each standby see ---- */

struct lag {
    nsec closed_at; /* since when there has been no open primary; 0 = there is one */
    struct replayed {
        uint32_t epoch;      /* in which `wanted_lsn` was written */
        uint64_t wanted_lsn; /* how far the primary had written at `wanted_at` */
        nsec wanted_at;      /* 0 = nothing is waited for */
        nsec current_at;     /* its readers see all that was committed by then; 0 = not known */
    } members[MEMBERS_MAX];  /* by member_place */
};

/* ---- sites/isolation.c: how old the data of a remote standby is ---- */

struct isolation {
    struct current_mark current; /* its PostgreSQL has replayed this */
    struct current_mark awaited; /* and has yet to replay this, */
    uint32_t awaited_epoch;      /* which the primary of this epoch has written */
};

/* ---- unreplicated.c: WAL that a standby lacks ---- */

struct unreplicated {
    struct primary_mark awaited; /* what was heard at `awaited_since` */
    nsec awaited_since;
    struct primary_mark stored;
};

/* ---- follow/: while the cluster follows a primary on other hosts ---- */

struct following {
    uint64_t followed;   /* our PostgreSQL was pointed to the source of this Source.number */
    bool has_clone;      /* a finished clone waits beside the data directory */
    SourceReport report; /* of the last look at the source, */
    nsec looked_at;      /* which began then */
    uint64_t wanted_lsn; /* how far the source had written at `wanted_at` */
    nsec wanted_at;
    uint64_t request; /* as the coordinator: the Source.number of the takeover, and since when it knows that */
    nsec request_since;
};

/* ---- upgrade/: this member's part in a major upgrade ---- */

struct upgrading {
    struct task_order order; /* the last one that the daemon has got */
    TaskReport report;
    unsigned failures;      /* of this order, in a row */
    nsec again_at;          /* it is tried again then; 0 = it is not */
    nsec gave_up_at;        /* the last moment with an order that `gives_up`; 0 = there was none */
    uint64_t seen_turn;     /* this daemon had caught up when that phase began */
    nsec held_since;        /* in a switch, clients have waited; 0 = they have not */
    nsec stopped_at;        /* in a switch, the stop began; 0 = it has not */
    nsec sealed_since;      /* a switch has sealed the epoch, and we have known that since then; 0 = it has not */
    uint32_t history_epoch; /* in a switch, our data has no WAL that this epoch's primary lacks; 0 = it may have */
    uint64_t known_turn;    /* as the coordinator: the phase, and since when it knows it */
    nsec known_since;
    nsec silent_since; /* as the coordinator: it has missed the keeper of a sealed switch since then; 0 = it has not */
};

/* ---- request.c: an operator's request that is being recorded ---- */

struct request {
    uint64_t serial;                /* 0 = there is none */
    pb_size_t body;                 /* the command that it became */
    uint32_t to;                    /* of an intent, or the member that it is about */
    uint64_t number;                /* of the job that it ends, or the step of a pause */
    char name[NAME_MAX_LENGTH + 1]; /* of a new member */
    Token token;                    /* added, or revoked */
    char slot[64];                  /* added, or dropped */
};

struct core {
    struct core_config config;
    nsec started_at;

    /* step.c: the time of this step, and what events have told */
    nsec now;
    uint64_t wall_ms;
    nsec wake_at; /* the next step is due by then, whatever happens */
    struct situation situation;
    Topology topology;
    History history;
    uint32_t self;                           /* our member id; 0 = the cluster does not know us yet */
    bool removed;                            /* and will not: it goes on without this member */
    char later_history[NAME_MAX_LENGTH + 1]; /* see struct event; "" = there is none */
    uint32_t rival_epoch;                    /* a member with another history has held this epoch's successor back */
    uint64_t synced_index;                   /* of the topology when `synced` was set */
    bool synced;                             /* we have applied all that was committed when this daemon started */
    bool leader;                             /* we are the coordinator */
    uint64_t term;                           /* of Raft */
    struct raft_members raft;                /* as the coordinator: who takes part in it */
    bool facts_known, looked;                /* the latter: in this step */
    struct facts facts;                      /* about our PostgreSQL */
    nsec heard_at[MEMBERS_MAX];              /* the last observation of each, by member_place; 0 = never */
    int64_t clock_ahead_ms[MEMBERS_MAX];     /* its wall clock before ours, when it was heard: for people */
    struct {
        uint32_t epoch;
        uint64_t lsn;
        uint64_t pause_ended_ms; /* the topology's, when it was heard */
    } primary_wal;               /* the furthest that a primary was heard to have written, in its epoch */
    nsec paused_at;              /* the last step at which the cluster was paused; 0 = none */
    bool archives_nothing;       /* what the last primary that was heard said of its archive; see struct slots */
    Position archived;
    /* backup.c: at its promotion, this member lacked WAL that was not reported as archived */
    struct suspected_gap {
        uint32_t epoch;
        uint64_t lsn; /* where it ends */
        nsec since;
    } suspected_gap;

    /* membership.c */
    uint64_t members_index; /* of the command that changed the members last */
    struct {
        uint32_t member;
        uint64_t raft_id;
    } known[MEMBERS_MAX]; /* of whom the arrays by member_place tell */

    /* core.c */
    bool proposing[2]; /* by enum proposer */
    nsec propose_again_at[2];
    char note[REASON_MAX_LENGTH + 1]; /* for the history; until it is recorded */

    struct voter voter;
    struct silence silence;
    struct suspicion suspicion;
    struct access access;
    struct lease lease;
    struct early_lease early_lease;
    struct overload overload;
    struct restart restart;
    struct pause pause;
    struct hand hand;
    struct claim claim;
    struct setback setback;
    struct server server;
    struct op op;
    struct drain drain;
    struct standby standby;
    struct cloning cloning;
    struct relay relay;
    struct site_clone site_clone;
    struct delay delay;
    struct primary primary;
    struct handover handover;
    struct coordinator coordinator;
    struct lag lag;
    struct isolation isolation;
    struct unreplicated unreplicated;
    struct following following;
    struct upgrading upgrading;
    struct request request;

    struct {
        Room logged;             /* what was last said of our disk */
        nsec full_at;            /* it was last seen to be full; 0 = never */
        nsec filled_at;          /* the same, as the primary */
        uint32_t slots_given_up; /* so many are noted in the history */
    } room;
    struct {
        uint32_t stalls; /* of primaries in a row, up to our own last one */
        nsec stalled_at;
        nsec disk_stalls_since, lacks_wal_since;
        nsec stopping_since;
        nsec disk_hangs_since; /* it stalls, and finishes no other write either */
        nsec data_waits_since; /* as the primary: processes wait for tables */
        uint64_t received_lsn;
        nsec excused_at; /* no failover would have helped */
    } patience;
    struct {
        nsec at;     /* our observation was last sent */
        nsec all_at; /* and to all members, not to voters only */
        Observation last;
    } told; /* observe.c */
    struct {
        nsec told_at;
        uint64_t members_index; /* then */
        uint32_t epoch;         /* then */
        unsigned withheld;      /* then: how many slots must not be made yet */
        nsec abandoned_since;   /* a member has streamed from nobody; 0 = all do */
        bool abandoned;         /* it was told that one does not */
        bool is_news;           /* the list of subscribers' slots has changed */
        bool primary_changes;   /* then */
        bool lags;              /* as a standby, its data was seconds old then */
        uint32_t dropped;       /* the places of the slots that are marked as dropped */
        nsec gone_since;        /* no member has had one of them; 0 = one may have */
        bool wrote_alone;       /* at the last step there was evidence that our PostgreSQL wrote outside the cluster */
        bool owes_report;       /* the list of subscribers' slots does not show that yet */
        uint32_t idle_epoch;    /* its primary did not write during a pause, and no later one has opened; 0 = none */
    } slots;

    /* Last, as only the places of members that there are get touched. */
    Observation seen[MEMBERS_MAX]; /* step.c, and observe.c our own: by member_place */
};

/* `core` is all zeros, or was in use before. `note` is for the history: who has asked for this start, or "". */
void core_init(struct core *core, const struct core_config *config, const char *note, nsec now);

/* ---- time ---- */

/* True once `at` has passed; before that, asks for a step at `at`. */
bool core_due(struct core *core, nsec at);
/* For the coordinator: the primary's long operation has shown no progress for `limit`, counted from `since` at most. */
bool core_primary_lacks_progress(struct core *core, nsec since, nsec limit);
/* True `every` after `last`, or from three quarters of that on if this member is awake anyway: it sends something, or
 * has new facts as the primary. Members that tell two things at once are woken once, not twice. */
bool core_due_about(struct core *core, const struct actions *actions, nsec last, nsec every);
/* True if something began at `since` (0 = it did not) and has lasted for `duration`; asks for a step at that time. */
bool core_has_lasted(struct core *core, nsec since, nsec duration);
/* Keeps in `*since` from when on something holds; 0 while it does not. */
void core_since(const struct core *core, nsec *since, bool holds);

/* ---- actions ---- */

/* Adds an action whose other fields are all zeros. */
struct action *core_action(struct actions *actions, enum action_kind kind);
void core_log(struct actions *actions, bool warning, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Starts a command that is decided on the present epoch. NULL while the last proposal of this proposer is under way. */
Command *core_propose(struct core *core, struct actions *actions, enum proposer proposer, pb_size_t body);
void core_proposed(struct core *core, enum proposer proposer, bool committed); /* it has ended */
void command_set_reason(Command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Has this recorded in the history, as soon as that is possible. */
void core_note(struct core *core, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Says what the coordinator waits for, which `ttorch status` shows. Returns false: nothing was proposed. */
bool core_wait_for(struct core *core, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* An operation that is due, and the reason for the log. */
struct next_op {
    enum operation_kind kind;
    const char *why;
    enum drain_phase drain; /* the phase of drain.h that is due with it */
};
static inline struct next_op next_op(enum operation_kind kind, const char *why) {
    return (struct next_op){kind, why, DRAIN_NONE};
}
static inline struct next_op no_op(void) { return next_op(OP_NONE, ""); }

/* ---- this member ---- */

bool core_is_primary(const struct core *core);  /* of the standing epoch, sealed or not */
bool core_is_witness(const struct core *core);  /* it holds no data */
bool core_is_observer(const struct core *core); /* it has no vote */
#define CORE_HAS_NO_VOTE "%s has no vote; run this command on a voting member"
/* The epoch in which our PostgreSQL is writable, told by its timeline; 0 = it is not. */
uint32_t core_running_epoch(const struct core *core);
/* The newest epoch of which our PostgreSQL can have pledged that it never attaches to its primary again. */
uint32_t core_newest_pledge(const struct core *core);
/* Every host gives its PostgreSQL back. No epoch ends any more, so this member ends nothing, and lets its own go on. */
bool core_is_released(const struct core *core);
/* Our data directory is of another system than this cluster's, or somebody has put it where our side has to go. */
bool core_data_is_foreign(const struct core *core);
/* An Exchange has replaced our data directory, and this member has yet to do the same. */
bool core_must_exchange(const struct core *core);
/* The facts are older than the end of the last operation, and so tell nothing about what that did. */
bool core_facts_are_old(const struct core *core);
/* Our PostgreSQL was started hidden, and may let everybody in now: an epoch is open, so the history that our WAL is
 * part of is on the disks of a rule. */
bool core_may_admit(const struct core *core);

/* ---- all members ---- */

#define HEARD_AGE        msec(1000) /* an older observation says nothing about now */
#define SILENT_AGE       msec(450)  /* two observations were missed: a standby that also lacks WAL may be gone */
#define OBSERVE_EVERY    msec(200)  /* how often voters tell each other what they see, when nothing changes */
#define OBSERVE_SELDOM   msec(1000) /* the same between voters and observers */
#define HEARD_AGE_SELDOM msec(3000) /* HEARD_AGE between them; no lease and no failover rests on it */

/* An observation of this member has come within `age`. */
bool core_has_heard(const struct core *core, uint32_t member, nsec age);
/* The member is heard, and has applied all that was committed when its daemon started. */
bool core_has_caught_up(const struct core *core, const Member *member);
/* What the member said of itself last; all zeros if it was never heard. */
const Observation *core_observation(const struct core *core, uint32_t member);
/* A router follows this member, or another one that is heard. */
bool core_has_routers(const struct core *core);
const char *core_member_name(const struct core *core, uint32_t member); /* "?" if there is none */
static inline const Member *core_self(const struct core *core) { return topology_member(&core->topology, core->self); }
