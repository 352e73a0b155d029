/* A modelled cluster around the real core: members with their daemon, guard and PostgreSQL, one committed log, a
 * network and a clock for each, all driven by events: the world jumps to whatever is due next. Everything that happens
 * comes from the seed and the plan.
 *
 * PostgreSQL is modelled as records of WAL (timeline, content): it compares timelines and positions, never contents, as
 * the real one does; a receiver's first reply reports what it has as flushed, before any check; each WAL sender and the
 * checkpointer take a new setting at their own time. The real codec carries commands, the real `topology_apply` them.
 *
 *   world.c     time, daemons, actions, network      postgres.c  PostgreSQL, guard, pgctl
 *   log.c       the modelled Raft                    check.c     most invariants
 *   plan.c      settings and faults of a run         sim.c       many seeds, one transcript, one verdict
 *   scenes.c    faults in a certain order            faults.c    what each fault does, with directories.c
 *   stories.c   some runs, word by word              tell.c      the transcript
 *   former.c    hosts that forget that they were members
 *   hands.c     operators who run PostgreSQL behind the back of ttorch
 *   quick.c     knocks, and what `failover: quick` may do
 *   access.h    primaries that clients cannot reach
 *   sites.h     several sites, and the links between them
 *   upgrades/   major upgrades
 *   episodes/   restores, moves in, snapshots, clones and drills */
#pragma once
#include <stdio.h>

#include "model/apply/apply.h"
#include "model/planted.h"
#include "orchestrator/step.h"

#define WORLD_MEMBERS  8 /* at most six of them are full members */
#define WORLD_SITES    3
#define WORLD_WAL      1024
#define WORLD_CONTENTS 8192
#define COMMIT_BIT     0x80000000u /* in a content: it is a client's commit */
#define WORLD_LOG      2048
#define ENTRY_MAX      1024 /* bytes of an encoded command */
#define SETTINGS_KEPT  16
#define MESSAGES_MAX   1024
#define OCCASIONS_MAX  8192
#define FAULTS_MAX     24
#define FIRST_FAULT_AT (NSEC_PER_SEC + msec(2500)) /* by then the cluster is bootstrapped */

/* ---- what a run is made of ---- */

enum fault_kind {
    FAULT_POSTGRES_KILL,
    FAULT_POSTGRES_FREEZE,
    FAULT_POSTGRES_RESTART, /* by somebody else: an administrator, systemd */
    FAULT_DAEMON_KILL,
    FAULT_DAEMON_FREEZE,
    FAULT_DAEMON_STOP, /* asked to hand over and end */
    FAULT_HOST_KILL,
    FAULT_HOST_FREEZE,
    FAULT_GUARD_FREEZE,
    FAULT_DISK_LOST,
    FAULT_RESTORED,    /* an older state of the data directory, sometimes of the daemon's own, too */
    FAULT_COPIED,      /* the host goes on with a copy of the data directory, and later with the one that it had */
    FAULT_MOVED,       /* every host is stopped, its data directory moved, and started again */
    FAULT_ISOLATE,     /* from everyone */
    FAULT_CUT_ONE_WAY, /* what `member` sends to `other` is lost */
    FAULT_CUT_PAIR,    /* between the two, both ways */
    FAULT_MUTE,        /* what it sends to anyone is lost */
    FAULT_LOSS,        /* a part of all messages */
    FAULT_SLOW_NETWORK,
    FAULT_SLOW_APPLY,
    FAULT_LATE_PROPOSALS,
    FAULT_LEADER_CHANGE,
    FAULT_OPERATIONS_FAIL,
    FAULT_PROMOTIONS_FAIL,
    FAULT_SLOW_RELOAD,
    FAULT_SWITCHOVER,
    FAULT_POWER_CUT,      /* the host is killed, and what it had not flushed is gone */
    FAULT_DISK_HANGS,     /* no flush returns, nor does a process end that waits for one */
    FAULT_HOST_PAUSE,     /* a virtual machine, and its clock with it */
    FAULT_UNHEARD,        /* what its daemon tells `other` is lost; Raft and WAL get through */
    FAULT_HELD,           /* commands of the kind `what` land only when this ends */
    FAULT_BUSY,           /* clients write much more */
    FAULT_LACKS,          /* the primary has more of a parameter: replay pauses on all standbys until they restart */
    FAULT_SLOW_REPLAY,    /* a standby replays much slower than it receives */
    FAULT_DISK_BUSY,      /* flushes take seconds, while the disk gets on with other writes */
    FAULT_STARVED,        /* PostgreSQL answers seconds late, for lack of processors */
    FAULT_DISK_FULL,      /* no row can be added, while everything else goes on */
    FAULT_FIXED,          /* libraft refuses to change who takes part in it */
    FAULT_REMOVED,        /* an operator removes the member, and later the host comes again */
    FAULT_ADDRESS,        /* the host comes back at another address */
    FAULT_MISTYPED,       /* its file names an address at which it is not, until somebody corrects that */
    FAULT_OVERRIDDEN,     /* somebody empties synchronous_standby_names, and commits wait for nobody */
    FAULT_JOB,            /* an operator restarts, maintains or clones a member, or all */
    FAULT_PAUSE,          /* an operator pauses the cluster, and later resumes */
    FAULT_SETTINGS,       /* an operator changes durability and lease */
    FAULT_FIREWALL,       /* its PostgreSQL accepts no new connections of other hosts, which may notice that */
    FAULT_BEGUN_ANEW,     /* `ttorch recover` on the one that is left of two; in scenes only */
    FAULT_FORGOTTEN,      /* the host loses ttorchd's own directory, and begins as one that was never a member */
    FAULT_PROMOTED,       /* an operator promotes the running standby */
    FAULT_RUN_BY_HAND,    /* an operator runs PostgreSQL as a primary for a while, maybe from a backup */
    FAULT_RECLONE,        /* an operator has the member cloned again */
    FAULT_UNFIT,          /* its host lacks something that clients need */
    FAULT_BARRED,         /* its host sorts text in another order */
    FAULT_DAEMON_RESTART, /* asked to leave PostgreSQL to the next daemon, which starts when this fault ends */
    FAULT_BLIP,           /* the whole network fails for a moment; in scenes, and in runs with `quick` */
    FAULT_ACCEPTED,       /* an operator accepts any loss of the failover under way; in scenes only */
    FAULT_REPAIRED,       /* all faults of the member, or of everybody, end now; in scenes only */
    FAULT_SITE_CUT,       /* the member's site is cut off from the others; this and the next three only with sites */
    FAULT_SITE_LOST,      /* all hosts of its site lose their power */
    FAULT_MOVE,           /* an operator asks for a switchover to the member, or to its site */
    FAULT_RELABEL,        /* an operator changes the member's site */
    FAULT_UPGRADE,        /* an operator takes the step `other` of an upgrade; only in runs that have one */
    FAULT_ACCESS,         /* clients do not get through, in the way `other` of access.c */
    FAULT_KINDS
};

/* Faults choose their victim when they happen, so that the minimised plan still means something. */
enum victim {
    VICTIM_MEMBER,
    VICTIM_PRIMARY,
    VICTIM_STANDBY,
    VICTIM_LEADER,
    VICTIM_NEXT /* after the primary */,
    VICTIM_ACTOR /* whose doing gave the cue */,
    VICTIM_EVERYONE,
    VICTIM_REMOTE /* not at the primary's site */
};

/* What a fault may wait for, once the one before it has begun. */
enum cue {
    CUE_NONE,      /* for its time only */
    CUE_THEN,      /* for nothing more */
    CUE_OPERATION, /* a member begins the operation `what` */
    CUE_PROPOSED,  /* somebody proposes the command `what` */
    CUE_RECORDED,  /* it is recorded, and not void */
    CUE_PHASE      /* an upgrade enters the phase `what` */
};

/* Begins at `at`; or before, `after` its cue. */
struct fault {
    nsec at, after, lasts;
    enum cue cue;
    unsigned what; /* operation kind, or tag of a command's body */
    enum fault_kind kind;
    enum victim victim;
    uint8_t member, other; /* by number; meaning depends on the victim */
    bool off;              /* dropped while minimising */
};

enum episode {
    EPISODE_NONE,
    EPISODE_FOUNDING,
    EPISODE_MOVE_IN,
    EPISODE_RESTORE,
    EPISODE_LOSS,
    EPISODE_REVERT,
    EPISODE_RESUME,
    EPISODE_CLONE,
    EPISODE_DRILL,
    EPISODES
};

struct plan {
    enum episode episode; /* it takes the place of the faults */
    uint64_t seed;
    unsigned members;
    unsigned observers; /* the last of the members: they apply the log, and have no vote */
    unsigned witnesses; /* those before them */
    bool spare;         /* the last host is no member yet: it takes the place of the first one that is removed */
    Durability durability;
    uint32_t lease_ms;
    uint32_t priorities[WORLD_MEMBERS];
    int32_t drift_ppm[WORLD_MEMBERS];
    uint8_t sites[WORLD_MEMBERS]; /* where each host stands; 0 = at the first site */
    unsigned round_trip_ms;       /* between two sites; 0 = there is only one */
    unsigned delay_us;            /* of messages, at most */
    unsigned write_ms;            /* between the commits of a client, about */
    unsigned snapshot_every;      /* log entries */
    bool wall_jumps;              /* wall clocks show anything at all */
    bool poolers;
    unsigned drain_ms;      /* routers are connected, and planned stops wait so long; 0 = there are none */
    unsigned hurry;         /* operations take 1 / hurry of their usual time */
    unsigned cloning_ms;    /* a big database: clones and rewinds take up to so much longer */
    unsigned recovery_ms;   /* that a server takes to start; 0 = little */
    unsigned checkpoint_ms; /* that a primary's last checkpoint takes; 0 = mostly little */
    unsigned slowness;      /* the operations in `slow_kinds` take so many times as long; 0 = none does */
    uint32_t slow_kinds;    /* a bit for each enum operation_kind */
    bool no_rewinds;        /* what pg_rewind needs is not there */
    bool lone_recoveries;   /* a PostgreSQL that wrote the newest timeline often has to recover alone */
    unsigned keeps;         /* records of WAL; who lacks more cannot stream. 0 = all */
    uint32_t delay_s;       /* that an operator gives the last observer; 0 = none */
    char upgrade_steps[8];  /* see upgrades/operator.c; "" = the run has no upgrade */
    bool is_logical;        /* wal_level is logical from the start */
    bool tasks_fail;        /* now and then, by themselves */
    bool modern;            /* every member has the next release from the start */
    bool quick;             /* `failover: quick` from the start; operators switch it off and on */
    bool tight_disks;       /* the data takes 80 % of each, so no clone fits beside it */
    bool only_busy;         /* nothing worse happens than busy disks and clients: no primary may lose its place */
    bool only_links;        /* nothing happens but moves between sites, and cuts of their links */
    bool only_access;       /* nothing happens but one FAULT_ACCESS */
    unsigned routers;       /* that report whether they get through */
    bool even;              /* nothing is left to chance: every draw gives the middle */
    unsigned faults_count;
    struct fault faults[FAULTS_MAX];
    nsec ends; /* of all faults */
};

/* ---- PostgreSQL ---- */

struct wal_record {
    uint32_t timeline;
    uint32_t content; /* unique in the run */
};

struct receiver_name {
    uint32_t member, data_id, epoch; /* member 0 = nobody */
};

struct setting {
    bool foreign; /* somebody else's, who has overridden ours */
    uint32_t needed;
    unsigned names_count;
    struct receiver_name names[WORLD_MEMBERS];
};

/* A WAL sender, by the member that it serves. */
struct sender {
    bool live, streaming;
    uint32_t session;
    struct receiver_name name;
    unsigned flushed; /* records, by the replies that came */
    uint32_t uses;    /* version of the setting */
};

/* What the label and standby.signal show: pgctl/host/custody.h. */
struct modelled_custody {
    bool doubted;
    uint32_t timeline;
};

/* A data directory that lies somewhere else. */
struct laid_aside {
    struct modelled_custody custody;
    unsigned length;
    uint32_t data_id;
    uint64_t ticket, former_ticket;
    struct wal_record wal[WORLD_WAL];
};

/* What ttorch.conf says of the replay: delays.c. */
struct modelled_replay {
    struct replay_order order;
    enum seek seek;
    bool has_reached; /* its last run has ended at the target */
};

struct modelled_postgres {
    DataState data;
    uint32_t data_id;
    uint64_t ticket, former_ticket; /* in its label, too */
    uint64_t lost_data_ids;         /* data directories that faults took: bits of 1 << data_id */
    uint32_t pledged;
    struct modelled_custody custody;
    uint32_t slots_withheld, slots_missing; /* a bit for each member */
    bool by_hand;                           /* it runs as a primary, because an operator promoted it */
    bool hidden;                            /* it lets no readers in */
    bool is_quiet, has_no_sessions;         /* in a switch: pgctl writes nothing; nor do clients */
    bool is_logical;                        /* wal_level */
    bool own_read;                          /* since its start readers have seen what it wrote itself */
    unsigned read;                          /* records before this were seen while it stood in the rule */
    ServerState server;
    uint32_t starts;
    nsec rehearses_until; /* true time */
    bool standby_signal;
    unsigned length;     /* records of WAL written */
    unsigned flushed;    /* of them on this disk, power cut or not */
    bool lacks;          /* a parameter: it replays nothing until it restarts */
    bool lowers;         /* it has more connections than the settings say by now */
    unsigned unreplayed; /* the last ones, as a standby */
    struct modelled_replay replay;
    struct wal_record wal[WORLD_WAL];
    /* as a standby */
    int source;                /* in primary_conninfo: index; -1 = nobody */
    uint32_t source_port;      /* and where it was then */
    struct receiver_name name; /* under which it connects */
    char name_text[64];
    bool attached, streaming;
    uint32_t session;
    /* as an upstream */
    struct sender senders[WORLD_MEMBERS];
    struct setting settings[SETTINGS_KEPT];
    uint32_t setting_newest; /* version */
    struct setting ours;     /* what pgctl wrote last */
    bool overridden;         /* somebody else's setting is in force, until pgctl sees that */
    nsec overridden_at;      /* on the member's clock: when they saw it */
    bool commits_wait;       /* the checkpointer's part: the setting is not empty */
    bool exposed;            /* commits do not wait, because of somebody else's setting */
    bool may_be_alone;       /* such a commit may be on no other disk yet */
    /* as a primary */
    unsigned waiting_from; /* records from here on were written in this epoch */
    unsigned acknowledged; /* records before this were acknowledged to clients */
    unsigned durable_at;   /* length that the durable write under way waits for; 0 = none */
    nsec durable_since, durable_next;
    bool durable_seen;
    uint64_t durable_lsn;
    bool closed;                   /* it is being stopped: its sessions have ended, its last checkpoint is under way */
    nsec closed_since, closes_at;  /* its last checkpoint takes until then */
    bool shut_down, lease_ran_out; /* why it is down */
    /* the guard */
    uint32_t guard_epoch;
    nsec guard_deadline; /* on the member's clock */
    nsec armed_at;       /* when a daemon last set it, on the same clock */
    unsigned guard_frozen;
    unsigned frozen;
    nsec frozen_since;
    unsigned disk_hangs, disk_busy, disk_full, starved;
    nsec answers_at; /* while it is starved */
    bool dying;      /* killed, yet not gone before its disk answers */
};

/* The second data directory of an upgrade. */
struct modelled_side {
    bool exists; /* its home */
    bool runs;
    uint64_t mark;
    uint64_t linked; /* the copy for which it follows the live data directory, */
    unsigned next;   /* from this record on */
    unsigned length;
    struct wal_record wal[WORLD_WAL];
};

struct modelled_task {
    struct task_order order;
    TaskReport report;
    uint64_t run_id; /* of its daemon, with which it ends */
    uint32_t serial; /* of its next occasion */
    nsec busy_until;
    bool has_begun, converts;
};

/* ---- members ---- */

enum timer {
    TIMER_TICK,
    TIMER_FACTS,
    TIMER_OPERATION,
    TIMER_GUARD,
    TIMER_APPLY,
    TIMER_KNOCK,
    TIMER_LOGIN,
    TIMER_PROPOSAL,
    TIMER_PROPOSAL_MEMBER,
    TIMER_CLIENT,
    TIMER_DURABLE,
    TIMER_RECEIVER,
    TIMER_CHECKPOINTER,
    TIMER_FLUSH,
    TIMER_REPLAY,
    TIMER_RESTART, /* of PostgreSQL, by itself */
    TIMERS
};
enum world_timer { WORLD_TIMER_ELECTION, WORLD_TIMER_FAULT, WORLD_TIMERS };

struct modelled_member {
    struct core_config config;
    struct situation situation;
    uint32_t port; /* where its servers are; its file, in `config`, may say otherwise */
    nsec clock_offset;
    int32_t drift_ppm;
    bool up;         /* its daemon runs */
    unsigned frozen; /* and does nothing */
    nsec thaws_at;
    unsigned pauses;
    nsec paused_local;      /* what its clock showed then */
    nsec clock_wrong_until; /* true time; a lease counted over a pause is none */
    uint32_t starts;
    bool start_noted;
    bool refused;   /* by the cluster: it waits for `ttorch rejoin` */
    bool is_wanted; /* an operator takes its removal back as soon as a majority is there */
    struct {
        nsec since;       /* it has no Raft log, and listens since then; 0 = it has one */
        bool file_is_old; /* its settings file names only itself */
        bool is_known;    /* it has seen that it was a member, and does not forget that while it runs */
    } former;
    bool left_behind;      /* the cluster was begun anew without it, and nobody has told it yet */
    unsigned applied;      /* log entries given to the core */
    unsigned ever_applied; /* before the last crash */
    bool role_due;         /* elected, and not told yet */
    bool role_lost_due;
    bool servers_due; /* as the leader it is told who takes part in Raft */
    struct {
        bool waits;
        unsigned index; /* of the log entry; 0 = rejected, or not known yet */
        uint32_t number;
    } proposals[2];
    unsigned slow_apply, operations_fail, promotions_fail, slow_reload, late_proposals, slow_replay;
    unsigned firewalls;
    struct {
        const struct access_fault *fault; /* NULL = none */
        uint32_t epoch;                   /* in which it began */
        nsec since;                       /* on its own clock */
        struct login_round round;         /* that is under way */
    } access;
    nsec slow_start;          /* its PostgreSQL takes so much longer to start */
    nsec works_until;         /* its operation has slow work until then: slow_steps.h */
    bool knows_later_history; /* it has met a member of another history, and holds */
    uint32_t held_back_epoch; /* its running daemon has known that while this epoch was sealed */
    unsigned host_is_silent;  /* its kernel answers no knock */
    struct knocks round;      /* that is under way */
    unsigned misses;          /* its knocks in a row that the primary's host did not answer, while the network worked */
    uint32_t missed_epoch;    /* the last one in which these were enough for `quick` */
    uint32_t given_up_epoch;  /* the last one, as it has told the others */
    nsec overlaps_until;      /* true time: `quick` has replaced it, and so long it may run beside its successors */
    unsigned unfit, barred;
    uint8_t unreached_by; /* bits of the members that have noticed its firewall */
    struct modelled_drain {
        uint64_t run_id, serial; /* of the last order */
        nsec done_at;            /* true time */
    } drain;
    bool operating;
    struct operation operation;
    nsec operation_began;
    bool carried_out;          /* the operation waits for its effect */
    nsec rewinds_fail_since;   /* of its data directory; 0 = none has failed */
    bool was_seen_without_wal; /* at its last stop, its facts showed that the primary lacks the next WAL */
    bool cloned_in_vain;       /* the last clone was reported as failed, though it may have done its work */
    struct facts facts;
    uint32_t slots_told; /* in the transcript */
    nsec postgres_restart_at;
    bool restart_as_primary;
    bool runs_by_hand; /* a PostgreSQL that an operator has started during a pause; see pauses.c */
    struct modelled_postgres postgres;
    /* Restored, and since then it has less under its number than it had; 0 = not so. */
    struct {
        uint32_t data_id;
        unsigned length;
    } shrunk;
    bool rewind_refused;            /* pg_rewind cannot repair this data directory */
    struct laid_aside aside, clone; /* the second one waits for its REPLACE; length 0 = there is none */
    bool needs_logical;             /* pgctl was told so */
    struct modelled_side side;
    struct modelled_task task;
    struct core core; /* last: of an earlier run until its daemon starts */
};

enum occasion_kind {
    OCCASION_MESSAGE,
    OCCASION_ACKNOWLEDGE,
    OCCASION_RELOAD,
    OCCASION_SENDER_ENDS,
    OCCASION_PROPOSAL,
    OCCASION_FAULT_ENDS,
    OCCASION_REJOIN,
    OCCASION_TOLD,     /* a member hears that it was left behind */
    OCCASION_FOUNDS,   /* a member without a Raft log asks itself whether it may begin a cluster */
    OCCASION_TIDIES,   /* an operator ends what he has begun */
    OCCASION_WORKS,    /* an operator does something during a pause */
    OCCASION_DELAYS,   /* an operator looks after the delayed replica */
    OCCASION_UPGRADES, /* an operator looks after the upgrade */
    OCCASION_TASK,     /* the task of an upgrade works */
    OCCASION_VOID      /* a fault that was mended before its time */
};

struct occasion {
    nsec at;
    uint32_t order;
    uint8_t kind, from, to;
    uint32_t a, b;
};

struct message_slot {
    Message message;
    uint64_t raft_id; /* of its sender */
    unsigned readers;
};

struct proposal_slot {
    bool used, late, held;
    unsigned what; /* tag of the command's body */
    unsigned member;
    enum proposer proposer;
    uint32_t number;
    size_t length;
    uint8_t bytes[ENTRY_MAX];
};

enum { PROMISED = 1, EXPOSED = 2 };

struct pause_watch {
    bool is_worked_in, runs_out; /* an operator is at work; he will not resume */
    nsec asked_at;
    uint64_t number, term; /* of the pause that was last seen */
    uint32_t primary;
    nsec safe_until;     /* its time is certainly not over before */
    bool hand_was_known; /* the primary's daemon knew of a server that runs by hand, when the end was asked for */
    uint64_t raft_term;
    nsec steady_since, looked_at, counted; /* how long it has lasted with a coordinator that could record that */
    uint32_t unheard_commit; /* the last one that a primary acknowledged in a pause without its daemon; 0 = none */
    unsigned unheard_host;   /* that primary's */
};

struct site_watch {
    char home[sizeof((Member *)0)->site]; /* of the primary that has opened last */
    bool first_is_named;                  /* an operator has renamed the first site */
    unsigned relabelled;                  /* bits of the hosts whose member's site an operator has changed */
    const struct event *request;          /* that a core is working on at this moment; NULL = none */
    uint64_t tried_intent;                /* the last one by which an epoch began at another site */
    Rule rule;                            /* the newest */
    bool is_settled;                      /* the last move has ended, and no operator has asked for another one */
    nsec linked_since;                    /* a primary is open, no move is asked for, and no link is cut */
    nsec lacks_since;                     /* a remote standby lacks a parameter, and nothing keeps it from a restart */
    unsigned acknowledged;                /* records of the primary, */
    nsec confirmed_at;                    /* and since when the next one has waited; 0 = none waits */
};

struct upgrade_watch {
    unsigned next_step;                   /* of the plan */
    unsigned exchanges, exchanges_before; /* so far, and when the operator began that step */
    nsec exchanged_at;
    bool was_lossy;                  /* any of them */
    uint32_t last_commit;            /* before the last switch, until a primary opens; 0 = none is judged */
    uint64_t assigned_turn;          /* a primary was chosen in that phase */
    uint64_t orphaned_copy;          /* another data directory has become the primary's since that side was begun */
    nsec admitted_at[WORLD_MEMBERS]; /* it last let clients in, or could not be expected to */
    uint8_t majors_ahead[WORLD_CONTENTS]; /* of the first version, by system identifier */
};

struct world {
    struct plan plan;
    nsec now; /* true time; no member knows it */
    uint64_t random;
    unsigned members_count;
    nsec timers[WORLD_MEMBERS][TIMERS];
    nsec world_timers[WORLD_TIMERS];
    struct modelled_member members[WORLD_MEMBERS];

    /* network */
    uint8_t cuts[WORLD_MEMBERS][WORLD_MEMBERS];    /* [from][to] */
    uint8_t unheard[WORLD_MEMBERS][WORLD_MEMBERS]; /* [from][to] */
    unsigned losing, slow_network, blips;
    unsigned free_messages_count;
    uint16_t free_messages[MESSAGES_MAX];
    unsigned occasions_count;
    uint32_t next_order;

    /* the log */
    int leader; /* the one that can commit; -1 = none */
    uint64_t term;
    struct raft_members servers; /* who takes part in it */
    unsigned log_length;
    unsigned former_length;     /* of the log as who was left behind knows it; 0 = nobody was */
    Topology topology;          /* all that is committed */
    uint8_t hosts[MEMBERS_MAX]; /* by member_place */
    unsigned spare;             /* the host that is no member, or was replaced; WORLD_MEMBERS = there is none */
    History history;
    unsigned snapshot_index;
    struct proposal_slot proposals[64];
    uint8_t held[128]; /* by tag of the command's body */

    /* faults */
    unsigned next_fault;
    nsec cue_came; /* for it; NSEC_NEVER = not yet */
    unsigned cue_member;
    unsigned busy, fixed;
    bool quiet; /* no fault is under way or to come */
    nsec quiet_since;
    struct pause_watch pause;
    struct site_watch sites;
    struct upgrade_watch upgrade;
    struct {
        uint32_t given_up_timeline; /* no further commit on this timeline or an earlier one is promised */
        bool is_restored;
        bool is_second;    /* this world has split off from the first one */
        bool has_kept_wal; /* a standby has stopped with WAL that the cluster had forgotten */
        bool was_helped;   /* the cluster has waited for an operator */
    } episode;
    struct hearing {
        struct primary_mark recent, long_ago; /* what its core knew at `since`, and before it ran on for seconds */
        nsec since;
        uint64_t run_id;
    } hearings[WORLD_MEMBERS]; /* see losses.c */
    /* The furthest WAL of which those members knew that took part in `ttorch recover`. */
    struct primary_mark survivors_heard;

    /* contents and what was promised about them */
    uint32_t next_content, next_session, next_ticket, moves;
    uint8_t acknowledged[WORLD_CONTENTS]; /* PROMISED, or EXPOSED: while the rule was overridden, not recorded yet */
    uint32_t made_ms[WORLD_CONTENTS];     /* when a primary wrote it */
    bool was_always_strict;
    bool votes_were_heard;        /* a majority of the newest rule's voters, when it was recorded */
    bool has_two_voters;          /* in Raft */
    unsigned needed_voters;       /* the hosts of those two whose daemons ran when Raft came to have two */
    bool weakened;                /* the log says that the rule was overridden, and not yet that it holds again */
    uint8_t seen[WORLD_CONTENTS]; /* PROMISED: by readers, where it is promised that it stays */
    uint32_t acknowledged_count;
    /* for each set of members: since when they could serve clients, and no client was served; and what those wait for
     */
    nsec idle_since[1 << WORLD_MEMBERS], served_at, looked_at;
    const char *awaited;
    uint32_t awaited_epoch;
    uint32_t failed_epochs; /* in a row, that ended before they opened */
    int awaited_leader;
    nsec changing_since;               /* two rules stand, and nothing is in the way of the new one */
    uint32_t changing;                 /* its generation */
    nsec unnamed_since[WORLD_MEMBERS]; /* a standby that streams, and no rule names it */
    uint32_t timeline_owner[256];      /* promotion that made it */
    uint32_t promotions;
    uint32_t published_primary[256]; /* by epoch; member id */
    uint32_t promoted_epoch[256];    /* by epoch; member id that was writable in it */
    struct {
        uint64_t seal;
        uint32_t data_id;
        unsigned length;
    } claimed[WORLD_MEMBERS]; /* the position told in prepare */
    char violation[256];      /* the first broken invariant; empty = none */
    bool untold;              /* a restored directory counted, and nobody who was asked can have known what it lacks */

    uint64_t core_steps, events;
    unsigned failovers, quick_failovers, opened;
    unsigned operations[OP_KINDS]; /* that were begun, by kind */
    FILE *trace;                   /* what happens is told there; NULL = nowhere */

    /* from here on nothing is read before it is written: a new run need not clear it */
    struct actions actions;
    Snapshot snapshot; /* of the log, up to snapshot_index */
    Command command;   /* decoded, for the moment */
    Command bootstrapping;
    struct message_slot messages[MESSAGES_MAX];
    struct occasion occasions[OCCASIONS_MAX];
    uint16_t log_bytes[WORLD_LOG];
    uint8_t log[WORLD_LOG][ENTRY_MAX];
    nsec committed_at[WORLD_LOG];
    uint64_t log_hash[WORLD_LOG + 1]; /* of the topology after each entry */
    uint16_t former_bytes[WORLD_LOG];
    uint8_t former_log[WORLD_LOG][ENTRY_MAX];
};

/* ---- world.c ---- */
void world_init(struct world *world, const struct plan *plan);
/* Runs until `until` holds or `limit` passes; false if it does not come to hold, or an invariant broke. */
bool world_run(struct world *world, bool (*until)(const struct world *), nsec limit);
void world_advance(struct world *world, nsec time);
uint64_t roll(uint64_t *dice, uint64_t below); /* 0 to below - 1 */
uint64_t draw(struct world *world, uint64_t below);
bool chance(struct world *world, unsigned in_thousand);
/* A duration that is mostly short. */
nsec draw_time(struct world *world, nsec most);
void occasion_add(struct world *world, struct occasion occasion);
void timer_at_latest(struct world *world, unsigned member, enum timer timer, nsec at);
nsec local_time(const struct world *world, unsigned member);
nsec true_time(const struct world *world, unsigned member, nsec local);
bool linked(const struct world *world, unsigned from, unsigned to);
bool connected(const struct world *world, unsigned a, unsigned b); /* both ways */
bool daemon_runs(const struct world *world, unsigned member);
#define NOWHERE 1 /* a port at which nobody is */
/* Its servers are at another address from now on; and what its file says about that, which may be wrong. */
void host_move(struct world *world, unsigned member);
void host_describe(struct world *world, unsigned member, bool mistyped);
/* Under which id a host is a member; 0 = it is none now. And which host a member is, or was. */
uint32_t id_of(const struct world *world, unsigned member);
unsigned host_of(const struct world *world, uint32_t id);
bool is_witness_member(const struct world *world, unsigned member);
bool is_observer_member(const struct world *world, unsigned member);
bool has_data(const struct world *world, unsigned member);
void host_pause(struct world *world, unsigned member, bool paused);
void give(struct world *world, unsigned member, struct event *event);
void rejoin_later(struct world *world, unsigned member);
void daemon_start(struct world *world, unsigned member);
void daemon_kill(struct world *world, unsigned member);
void daemon_freeze(struct world *world, unsigned member, bool frozen);

/* ---- tell.c ---- */
void tell(struct world *world, int member, const char *format, ...) __attribute__((format(printf, 3, 4)));
void tell_operation(struct world *world, unsigned member, const struct operation *operation);
void tell_slots(struct world *world, unsigned member, const struct slots *slots);

/* ---- log.c ---- */
void log_bootstrap(struct world *world);
bool log_readmit(struct world *world, unsigned member);
void log_propose(struct world *world, unsigned member, const struct action *action);
void log_land(struct world *world, unsigned slot);
void log_land_held(struct world *world);
void log_apply(struct world *world, unsigned member);
void log_proposal_ends(struct world *world, unsigned member, enum proposer proposer);
void log_elect(struct world *world);
void log_disturbed(struct world *world); /* somebody came, went or was cut off */
void log_transfer(struct world *world, unsigned from, unsigned to);
void log_change(struct world *world, unsigned member, const struct action *action);
/* An operator removes a member, and lets the host come again as a new one. */
void log_remove(struct world *world, unsigned member);
bool log_needs_everybody(const struct world *world, unsigned except); /* for a majority, but `except` */
void log_add(struct world *world, unsigned member);
void log_replace(struct world *world, unsigned member);
/* Of an operator. False: the others are no majority now. */
bool log_commit(struct world *world, Command *command);
void log_drop_leader(struct world *world);
/* `ttorch recover` on the member that is left of two. The other one, who had the only vote, knows of nothing. */
void log_begin_anew(struct world *world);

/* ---- postgres.c ---- */
#define LSN_OF(length) (1000 + 8 * (uint64_t)(length))
Position position_of(const struct modelled_postgres *postgres);
uint64_t system_of(const struct modelled_postgres *postgres); /* which initdb made it; 0 = it has no data */
bool postgres_serves(const struct modelled_postgres *postgres);
/* Records of WAL that it has removed. */
unsigned postgres_oldest(const struct world *world, const struct modelled_postgres *postgres);
/* Replaces the WAL of the data directory, which is in custody on this timeline afterwards. */
void postgres_take_wal(struct modelled_postgres *to, const struct wal_record *wal, unsigned length, uint32_t timeline);
void postgres_stop(struct world *world, unsigned member);
/* PostgreSQL ends without a shutdown. Within `restart_within` somebody else starts it again; 0 = nobody does. */
void postgres_kill(struct world *world, unsigned member, nsec restart_within);
void host_stop(struct world *world, unsigned member); /* its daemon, too */
void postgres_freeze(struct world *world, unsigned member, bool frozen);
void postgres_guard(struct world *world, unsigned member);
void postgres_arm(struct world *world, unsigned member, const struct action *action);
void postgres_client(struct world *world, unsigned member);
void postgres_durable(struct world *world, unsigned member);
void postgres_keeps_slots(struct world *world, unsigned member, const struct slots *slots);
void postgres_receive(struct world *world, unsigned member);
void postgres_acknowledged(struct world *world, unsigned member, unsigned from, uint32_t session, unsigned length);
void postgres_sender_reloads(struct world *world, unsigned member, unsigned to, uint32_t session, uint32_t version);
void postgres_checkpointer(struct world *world, unsigned member);
void postgres_sender_ends(struct world *world, unsigned member, unsigned to, uint32_t session);
void postgres_flush(struct world *world, unsigned member);
void postgres_lacks(struct world *world, unsigned member);
void postgres_replay(struct world *world, unsigned member); /* a record, or all if it is not slow */
void postgres_disk(struct world *world, unsigned member, bool hangs);
void postgres_override(struct world *world, unsigned member);
void postgres_restarts(struct world *world, unsigned member);
void postgres_runs_by_hand(struct world *world, unsigned member);
void pgctl_begin(struct world *world, unsigned member, const struct operation *operation);
void pgctl_end(struct world *world, unsigned member);
void pgctl_die(struct world *world, unsigned member);  /* with their daemon */
void pgctl_tell(struct world *world, unsigned member); /* facts */
void facts_changed(struct world *world, unsigned member);

/* ---- check.c ---- */
/* A planted bug has to do harm, so I44 does not count then. */
extern bool is_any_bug_planted;
extern bool judges_time; /* I13 to I15, I19 and I31, too */
void violated(struct world *world, const char *format, ...) __attribute__((format(printf, 2, 3)));
void check_step(struct world *world);
/* I16, for a member that proposes its new address. One that has just joined has no PostgreSQL yet which could answer.
 */
void check_address(struct world *world, unsigned proposer, const Command *command);
void check_committed(struct world *world, const Command *command, enum applied applied, const char *why);
void check_applied(struct world *world, unsigned member);
void check_operation(struct world *world, unsigned member, const struct operation *operation);
/* I21: the member's data directory is about to give way to `next`; NULL = to nothing yet. */
void check_discard(struct world *world, unsigned member, const struct laid_aside *next);
void check_exit(struct world *world, unsigned member, const struct action *action);
void check_chosen(struct world *world, unsigned coordinator);
void check_accepted(struct world *world, unsigned member);
void check_promoted(struct world *world, unsigned member, uint32_t epoch, uint32_t timeline);
/* `exposed`: without standbys, against the rule. */
void check_acknowledged(struct world *world, unsigned member, uint32_t content, bool exposed);
/* A client was served, or has nothing more to write. */
void check_served(struct world *world);
void check_received(struct world *world, unsigned to, unsigned from);
void check_read(struct world *world, unsigned member);
void check_told(struct world *world, unsigned member, const Observation *told);
void check_published(struct world *world, unsigned member);
void check_end(struct world *world);
uint64_t topology_hash(const Topology *topology);
/* The primary of the open epoch, if it is really writable; -1 = there is none. */
int world_primary(const struct world *world);
/* One open primary, and every other member with a running daemon streams from it and counts in its one rule. */
bool world_is_redundant(const struct world *world);

/* ---- plan.c ---- */
/* A run without faults: `members` of them, default settings. */
void plan_plain(struct plan *plan, unsigned members, uint64_t seed, Durability durability);
/* What the seed says. With a bug planted (-1 = none), a run in which it would show sooner. */
void plan_draw(struct plan *plan, uint64_t seed, int bug);
extern bool plans_are_quick; /* all of them, instead of one in three */
const char *planted_name(unsigned bug);

/* ---- scenes.c ---- */
/* The faults of the scene that this bug has, and the cluster that it needs; false if it has none. */
bool scene_play(struct plan *plan, int bug, uint64_t *dice);

/* ---- faults.c ---- */
extern const struct fault_usual {
    const char *name;
    unsigned weight, most_ms; /* how often it comes, and how long it lasts at most; 0 = it has no end */
} fault_usual[FAULT_KINDS];
void fault_begin(struct world *world, const struct fault *fault);
void fault_end(struct world *world, enum fault_kind kind, unsigned member, unsigned other, unsigned what);
/* Begins the fault that is due, and looks for the next one. After the last it ends those that are left. */
void fault_next(struct world *world);
/* `member` has done something that the next fault may be waiting for. */
void fault_cue(struct world *world, enum cue cue, unsigned what, unsigned member);

/* ---- former.c: a host that forgot that it was a member ---- */
void former_begins(struct world *world, unsigned member);
void former_judges(struct world *world, unsigned member);

/* ---- operator.c ---- */
void operator_asks_for_job(struct world *world, unsigned member);
void operator_reclones(struct world *world, unsigned member);
void operator_pauses(struct world *world);
void operator_resumes(struct world *world);
void operator_sets(struct world *world);
void operator_tidies(struct world *world);

/* ---- hands.c ---- */
void hand_promotes(struct world *world, unsigned member);
void hand_runs(struct world *world, unsigned member);
bool hands_were_at_work(const struct world *world); /* some data directory is doubted */
/* Records that two servers have in common: in truth, and as pg_rewind sees it. */
unsigned wal_common_length(const struct modelled_postgres *a, const struct modelled_postgres *b);
unsigned wal_common_by_numbers(const struct modelled_postgres *a, const struct modelled_postgres *b);
Position wal_fork(const struct modelled_postgres *postgres);
WalVerdict wal_compare(const struct world *world, const struct modelled_postgres *a, const struct modelled_postgres *b,
                       uint64_t lsn);

/* ---- pauses.c: work during a pause ---- */
void pause_is_asked_for(struct world *world);
void pause_work(struct world *world);
void pause_fill_facts(struct world *world, unsigned member, struct facts *facts);
/* True if the operation is about a server that runs by hand, or is refused because of one. */
bool pause_carries_out(struct world *world, unsigned member, struct operation_result *result);
void check_paused_operation(struct world *world, unsigned member, enum operation_kind kind);
void check_pause(struct world *world);
void pause_acknowledged(struct world *world, unsigned member, uint32_t content);
void check_assigned_after_pause(struct world *world);

/* ---- quick.c ---- */
void quick_knock(struct world *world, unsigned member, const struct knocks *round);
void quick_note_assignment(struct world *world, const Assign *assign); /* that was just committed */
void check_quick_seal(struct world *world, unsigned coordinator);      /* that is being proposed */
void check_one_is_published(struct world *world, uint32_t epoch);      /* a member publishes the primary of `epoch` */

/* ---- losses.c ---- */
void losses_watch(struct world *world);
void losses_note_survivor(struct world *world, struct primary_mark heard);
void check_loss(struct world *world, const Assign *assign);

/* ---- drains.c ---- */
void drains_obey(struct world *world, unsigned member, const struct drain_order *order);
uint64_t drains_find_done(const struct world *world, unsigned member); /* for facts.drained */
void check_drain(struct world *world, unsigned member);                /* after each step of its core */

/* ---- directories.c: faults of data directories ---- */
/* A member whose Raft log is older than before, or gone, may rejoin. */
bool others_remember(const struct world *world, unsigned member);
void directory_lose(struct world *world, unsigned member);
void directory_move_foreign(struct world *world, unsigned member); /* if it is not of the cluster's database system */
void directory_move_away(struct world *world, unsigned member);
void directory_restore(struct world *world, unsigned member);
/* The host goes on with a copy, and gets the original back later. */
void directory_copy(struct world *world, unsigned member);
void directory_put_back(struct world *world, unsigned member);
