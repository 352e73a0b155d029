/* What pgctl sees of this host's PostgreSQL, several times a second, and at once when something changes. The core makes
 * the member's Observation of it, which the other members are told. Plain data, no pointers. */
#pragma once
#include "base/time.h"
#include "model/problem.h"
#include "model/topology.h"

/* The fullest of the file systems that hold the data directory, its WAL and its tablespaces. */
struct room {
    uint64_t left;     /* bytes that PostgreSQL may still take */
    uint64_t size;     /* 0 = not known */
    bool no_files;     /* it has room, but takes no more files (inodes), which is as bad */
    bool frees_itself; /* temporary files take much of it, and their query ends when it is full */
    uint64_t device;
    char path[128];
    char taker[100], remedy[160]; /* when it runs short: what takes much space, and how to free that; each can be "" */
};

#define ROOM_FULL_BYTES  (32ull << 20)         /* two files of WAL: without the next one PostgreSQL panics */
#define ROOM_AMPLE_BYTES (4 * ROOM_FULL_BYTES) /* more than a member can free by itself on a full disk */

#define SLOW_DISK_PERCENT 25 /* of WalWaits: a disk that is waited for less often is not blamed */

#define CLIENT_GROUPS_MAX 16 /* a sample, as the facts are copied at each look */

/* The sessions of one role from one address. */
struct client_group {
    char address[46]; /* "" = the Unix socket */
    char role[32];
    uint32_t lasting;  /* sessions of all roles from that address that are older than a router's last report */
    uint16_t ports[8]; /* the source ports of some of them; 0 = no more */
    bool is_script;    /* all are psql on the member's own host, as in a cron job */
};

/* What clients meet at this PostgreSQL: the counts are those of the last minute. */
struct client_facts {
    uint32_t sessions, sessions_max; /* taken, and how many clients may have at most; 0 = not known */
    uint32_t refused, errors;        /* logins, statements */
    uint64_t transactions;
    nsec sampled_at;         /* `groups` */
    uint32_t long_writer;    /* as in Observation */
    char log_directory[100]; /* of PostgreSQL's log; "" = not known */
    char long_work[128];     /* what a stop would end, and began more than a minute ago; "" = nothing */
    unsigned groups_count;
    struct client_group groups[CLIENT_GROUPS_MAX]; /* primary: who is connected now */
};

/* The replication slots that hold back most WAL. */
#define SLOTS_SHOWN        8
#define SLOTS_UNLISTED_MAX 32
struct slot_facts {
    char name[64];
    bool active;
    uint64_t wal_bytes;
};

/* The members whose PostgreSQL this host can connect to, and those where that fails. The others were not tried. */
struct reach {
    uint32_t reached_count, unreached_count;
    uint32_t reached[REACH_MAX], unreached[REACH_MAX]; /* ids */
};

/* How far a standby has got with the `until_ms` of a replay_order. ttorch.conf stores these numbers. */
enum seek { SEEK_NONE = 0, SEEK_RUNS = 1, SEEK_REACHED = 2, SEEK_PASSED = 3 };

struct delay_facts {
    uint32_t delay_s; /* these three are in ttorch.conf: see struct replay_order */
    bool holds;
    uint64_t until_ms;
    enum seek seek;
    bool is_loaded;           /* PostgreSQL runs with them */
    bool waits;               /* its replay waits before a commit */
    uint64_t checkpoint_ms;   /* while `replayed_ms` is 0: no commit that it has is later; 0 = unknown */
    uint64_t slot_keep_bytes; /* of this host's settings */
};

struct facts {
    nsec seen_at; /* when pgctl asked PostgreSQL: an answer must never be taken for newer than it is */

    /* the data directory */
    DataState data;
    uint32_t data_id;           /* its number, from our label in it; 0 = it has no label */
    uint64_t ticket;            /* also in the label: of the daemon that wrote it, */
    uint64_t former_ticket;     /* and the one that the cluster knew then; see orchestrator/data/claim.h */
    uint64_t system_identifier; /* from pg_control; 0 if unknown */
    uint32_t server_version;    /* as 150020; the minor part is that of the server that answered last */
    bool standby_signal;
    bool doubted;            /* it may have written WAL outside of ttorch's control; see orchestrator/proof.h */
    bool only_fetched;       /* it is doubted only for WAL from the archive */
    uint32_t given_timeline; /* the newest timeline that ttorch let it have; 0 = not recorded */
    bool hidden;             /* pg_hba.conf lets nobody in but ttorch */
    uint32_t pledged_epoch;  /* it never attaches to a primary of this epoch, or an older one, again; on disk */
    char refused[REASON_MAX_LENGTH + 1]; /* why data is DATA_REFUSED */
    char damaged[REASON_MAX_LENGTH +
                 1]; /* why the label or the pledge cannot be trusted; "" = both can. Until an operator
                      * gives it up, `data` is refused, or `pledged_epoch` as high as can be */

    Hand hand;                /* what somebody else runs in it; `data` is refused meanwhile */
    uint64_t hand_started_ms; /* HAND_SERVER: when it started, by this host's wall clock */
    char hand_command[160];   /* HAND_SERVER: stops it, when root types it */

    char stranger_at_boot[REASON_MAX_LENGTH +
                          1]; /* what will be in the way of PostgreSQL after the next boot; "" = nothing */

    bool has_side;      /* an upgrade has left a second data directory, or a part of one */
    uint64_t side_mark; /* the Upgrade.copy in its mark; 0 = it has none */
    bool is_logical;    /* PostgreSQL runs with wal_level = logical */

    uint32_t promotion_ms; /* see pgctl/rehearsal/promotion_time.h */
    struct room room;
    bool wal_is_short;        /* slots that hold much WAL must go */
    nsec side_lacked_room_at; /* the last look, if it left too little room for the side of an upgrade; else 0 */
    DataSizes sizes;
    uint64_t wal_left;      /* free bytes on the disk of the WAL; 0 = unknown */
    uint64_t wal_disk_left; /* 0 = the WAL has no disk of its own */
    struct running_copy {   /* an earlier daemon has begun this clone, and it can go on */
        uint32_t epoch;     /* 0 = there is none */
        char source[NAME_MAX_LENGTH + 1];
        bool is_asked, keeps_old; /* as in its operation */
    } copy;
    uint32_t checkpoints_wanted;            /* how often this standby has needed one of the primary, to remove WAL */
    uint32_t slots_given_up;                /* how often this daemon has dropped a member's slot for lack of space, */
    char given_up_for[NAME_MAX_LENGTH + 1]; /* and whose the last one was */
    struct client_facts clients;
    uint64_t drained; /* serial of the last drain_order that has nothing left to wait for */
    uint32_t
        slots_ready; /* a bit for each slot of a subscriber: it can go on here; of a dropped one: it is still there */
    uint32_t slots_syncing; /* primary: of those, a subscription copies a table through a slot that no standby has */
    uint32_t slots_unlisted[SLOTS_UNLISTED_MAX]; /* slot_name_hash() of the slots that ttorch has not adopted */
    uint16_t slots_unlisted_count;
    uint32_t slots_absent; /* of the list: the last round has not found them */
    Slot slot_found;       /* primary: it is there, and the cluster's list does not say so yet; name "" = none */
    char slot_waits[64];   /* standby: this slot can be copied here at the next start of PostgreSQL; "" = none */
    struct reach reach;
    struct slot_facts slots[SLOTS_SHOWN]; /* up to the first without a name */
    struct problems problems;             /* that pgctl found, and an operator has to solve */

    uint64_t tried;      /* the last draft of the cluster's settings that PostgreSQL's program has read; 0 = none */
    bool tried_restarts; /* they take effect only at the next start, */
    bool tried_lowers;   /* which has fewer connections or the like */
    char tried_overridden[100]; /* names of those for which this host's own file has another value: "a, b" */
    char tried_fault[160];      /* why it did not take them; "" = it did */

#define ALTERED_END ";;" /* a line end would not survive the way to other members */
    char altered[300];   /* what ALTER SYSTEM has set: "NAME VALUE;;NAME VALUE;;", as far as there is room */
    char overrides[300]; /* in the same form: what this host's settings file sets instead of the cluster */

    bool awaits_primary; /* its last start has reached consistent data, replayed all WAL, and admitted no session */

    /* the processes: what the guard says */
    bool guard;         /* a guard answers; without one nothing runs, and no lease is renewed */
    ServerState server; /* SERVER_DOWN only once the postmaster and all its descendants are reaped */
    bool taken_over;    /* somebody else started it, and an operator gave it to ttorch while it ran */
    bool closed;        /* a primary that is being stopped has ended its last session: it acknowledges nothing any more,
                         * but its last checkpoint may take minutes */
    bool finished;      /* and it has written its last record, which its standbys have: only its archiver still works */
    bool is_killed;     /* stopping: a signal has ended the postmaster, and its children have got SIGKILL */
    bool shut_down;     /* down: it ended cleanly */
    bool lease_ran_out; /* down: the guard killed it at the end of its lease */
    uint32_t guard_epoch;
    uint64_t guard_silent_ms;             /* for so long it has left a request unanswered */
    char unfenced[REASON_MAX_LENGTH + 1]; /* why it took no lease: a watchdog is required and cannot be used */
    bool is_reached;                      /* PostgreSQL answers at the address in our file; pgctl tries that only while
                                           * the other members know another address */
    char not_reached[REASON_MAX_LENGTH + 1]; /* and why it does not */
    nsec guard_deadline;                     /* at which the guard kills; NSEC_NEVER if none is set (a standby) */

    uint64_t checkup; /* serial of the last one whose findings these facts have: pgctl/rehearsal/rehearse.h */

    /* what ttorchd adds: see daemon/repository_watch.h */
    bool lists_archive;
    uint32_t archive_timeline;

    /* what PostgreSQL says, while it answers; position.timeline is that of its last WAL record */
    Position position;               /* standby: end of replay. primary: end of flushed WAL */
    uint32_t response_ms;            /* how long it took to answer last */
    uint32_t former_response_ms;     /* and the time before */
    uint64_t receive_lsn;            /* standby: end of what the receiver flushed; 0 if none */
    bool rehearsing;                 /* something has changed lately, and the rehearsal after that has not ended */
    uint64_t started_ms;             /* when the postmaster started, by this host's wall clock */
    uint64_t replayed_ms;            /* standby: when the last commit that it replayed was made; 0 = it replayed none */
    uint64_t transactions;           /* primary: the number of the next transaction that writes */
    uint64_t client_transactions;    /* it rises when a transaction with an id ends, except for a test write */
    uint64_t committed_lsn;          /* as in Observation */
    uint32_t sessions, sessions_max; /* of clients, and max_connections */
    uint32_t write_us;               /* primary: how long the last durable write took; 0 = none yet */
    WalWaits wal_waits;              /* without write_ms */
    bool restart_unchecked;          /* pending_restart is not known yet */
    uint64_t restart_checked_for;    /* it holds for the cluster's settings of this index */
    bool pending_restart;            /* a changed parameter takes effect only at the next start */
    bool restart_lowers;             /* and it then has fewer connections, or less of what a standby needs as much of */
    uint32_t settings_read;          /* when it last read them: another number each time */
    uint32_t needs_written;          /* primary: how often its list of needs has changed (config/needs.h) */
    uint32_t sort_changes;           /* by the list here: how often the primary's sort order has changed */
    bool sort_unchecked;             /* this daemon has yet to compare the sort order with that list */
    bool refused_settings;           /* it did not start with its settings, and runs with the former ones */
    bool replay_paused; /* standby: an operator paused it, or it has less of a parameter than its primary: */
    char lacks[REASON_MAX_LENGTH + 1]; /* "max_connections is 100 here, and 200 on the primary"; or empty */
    bool replay_waits;                 /* for a query, at this look */
    ReplayHold replay_hold;            /* replay has waited for a while */
    bool replay_first;                 /* by ttorch's settings, replay waits for no query */
    struct delay_facts delay;
    bool receiver;  /* a WAL receiver process exists */
    bool streaming; /* and it streams */
    bool feedback;  /* hot_standby_feedback is on */
    struct upstream_address {
        char host[HOST_MAX_LENGTH + 1];
        uint32_t port;
        bool tls;           /* it is reached over TLS only */
    } upstream;             /* in the primary_conninfo in force */
    char upstream_name[64]; /* application_name in the primary_conninfo in force: `<member>_<copy>_<epoch>`; or empty */
    bool durable_seen;      /* primary: a durable write has completed since promotion or start */
    uint64_t durable_lsn;   /* end of the last one */
    nsec durable_pending;   /* since when the one under way has been waiting; 0 if none */
    nsec disk_busy_at;      /* WAL was last seen to wait for our disk while that got on with other writes; 0 = never */
    nsec strained_at;       /* it was last seen to be late for lack of processors, memory or disk; 0 = never */
    nsec progress_at;       /* an operation that takes long was last seen to make progress; 0 = never */
    nsec locked_at;         /* it was last seen to be late because ttorchd waits for a lock there; 0 = never */
    bool waits_for_data;    /* at this look, a process reads or writes a table or an index */
    bool has_stopped_process; /* when it was last late, a signal had stopped one of its processes */
    nsec answer_pending;      /* since when it has been silent; 0 if it answers */
    nsec admission_pending;   /* since when a new session has been waiting to be let in; 0 if none is */
    nsec taken_back_at;       /* when a setting of somebody else was last found in the place of ours; 0 = never */
    nsec overridden_at;       /* the same, if commits may have been acknowledged by that setting instead of the rule */
    char taken_back[REASON_MAX_LENGTH + 1]; /* which setting it was, and what to do instead, for people */
    nsec commits_waiting; /* primary: since when the oldest commit has been waiting for standbys; 0 = none does */
    char
        unwaited[REASON_MAX_LENGTH + 1]; /* primary: "role app, database shop": those with a lower synchronous_commit */
    char unwaited_remedy[REASON_MAX_LENGTH + 1];  /* the command for the first of them */
    bool has_subscriptions, has_no_subscriptions; /* primary: neither = it has not read the catalogs yet */
    char unlogged[100];                           /* primary: "public.cache in shop and 2 more" */
    Position shutdown;   /* where the last record begins of the last clean stop as a primary; zeros = none was seen */
    uint64_t oldest_lsn; /* primary: start of the oldest WAL segment that it has; 0 = unknown */
    bool prepares_stop;  /* standby: a STOP is still making the restartpoint, and WAL is received as before */
    uint64_t kept_from;  /* standby: start of the oldest WAL segment that it has; 0 = unknown */
    bool archives;       /* archive_command, or a library, keeps its WAL */
    bool archiver_unset; /* it `archives`, but with neither a command nor a library, so its WAL waits */
    bool archives_late;  /* archive_timeout is 0, so a segment waits until it is full */
    bool archives_elsewhere; /* not with the command that ttorch writes for its backups, or not at all */
    Checksums checksums;
    bool archive_off;  /* archive_mode is off: it can archive only after a restart */
    Position archived; /* as primary: the archive has all WAL before this lsn, and the history files up to this
                        * timeline; lsn 0 = unknown. Stays when the server has ended */
    uint16_t senders_count;
    Sender senders[SENDERS_MAX];
};
