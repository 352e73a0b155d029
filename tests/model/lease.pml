/* Never two writers: the lease alone, for what no rule protects (`async`, reads, degraded).
 *
 * Member 0 is primary of epoch 1, and votes; so do members 1 and 2, of which one may be a witness: a vote needs no data.
 * Epoch 2 may begin on another member. TICK is one step of real time; the primary's clock may lose a tick once, and
 * one voter's may gain one (two majorities need to share but one voter).
 * With QUICK, epoch 2 may also begin while the primary still runs. Every voter finds its host silent, rightly or
 * not. The primary must then be unable to acknowledge a commit, and must stop within one lease.
 * All that can happen may also not happen, so messages get lost, and are delayed until they are worthless.
 *
 * Bounds, and the safeguard that is left out, come from the environment when the verifier starts: see check.sh.
 */
#define VOTERS 3
#define LEASE  3 /* ticks that a renewal asks for */
#define LONGER 4 /* what it asks for under another recorded setting */
#define RESTART 5 /* ticks of a restart grant */
#define MARGIN (without == DRIFT -> 1 : 2) /* the primary's clock may lose a tick, a voter's gain one */

/* ---- what may be left out, and bounds ---- */
#define REACHED   1 /* no safeguard: shows that a lease runs out and the next epoch begins */
#define PRESEAL   2 /* "has run out" counts only when said after the seal */
#define AMNESIA   3 /* a restarted voter counts itself as promised */
#define STALETOPO 4 /* a restarted voter grants nothing until it knows the newest replicated state */
#define MIXED     5 /* a voter promises the duration in the message */
#define DEADREP   6 /* a PostgreSQL that was reported down is not primary again in its epoch */
#define DRIFT     7 /* the margin covers what clocks may differ by */
#define REPLYTIME 8 /* a lease counts from the sending of the renewal, not from its answer */
#define UNPROMISED 9 /* a voter that knows of a restart grant waits for it */
#define UNLOWERED 10 /* a restart grant ends only after the guard has given up its deadline */
#define LATEGRANT 11 /* a restart grant is void after the seal */
#define UNPROTECTED 12 /* quick: only if a standby has to confirm each commit */
#define ACCEPTED  13 /* quick: an accepted loss does not take the place of the standbys' answers */
#define UNSEALED  14 /* quick: "is silent" counts only when said after the seal */
byte without, restarts /* of voters */, settings /* changes of the lease's length */, grants /* for restarts of the primary's daemon */;
bool quick, confirms /* the rule has k >= 1 */;
c_decl {
    static int from_environment(const char *name, int standard) {
        const char *value = getenv(name);
        return value != 0 ? atoi(value) : standard;
    }
}

/* Primary, on its clock. */
bool writes1 = true, writes2; /* PostgreSQL of epoch 1 and of epoch 2 can write */
bool slow;                    /* its clock has lost its tick */
byte duration;
byte granted[VOTERS];         /* ticks left of what this voter has granted, margin taken off */

/* The renewal under way to a voter and back: 0 none, 1 asks, 2 granted. */
byte renewal[VOTERS], asked[VOTERS], age[VOTERS];

/* Voters, each on its own clock. */
byte promise[VOTERS]; /* ticks left */
bool fast;            /* one voter's clock has gained a tick */
bool sealed[VOTERS];  /* what it has applied of the log */
bool synced[VOTERS];  /* has met the present leader since its start */

/* The restart grant: 0 none, 1 proposed, 2 recorded, 3 the guard has it, 4 the guard has given it up, 5 ended. */
byte stage;
byte stage_left;    /* on the primary's clock, from the proposal on, margin taken off */
bool knows[VOTERS]; /* it has applied the grant, and not its end */
byte kept[VOTERS];  /* ticks left of that */

/* The coordinator. */
bool seal_recorded, released[VOTERS], fell; /* fell: the primary's daemon has said that its PostgreSQL is down */

/* `failover: quick`. */
bool silent[VOTERS]; /* it has said so after the seal */
bool fenced;   /* so many standbys have answered the seal that the rule cannot be met */
bool accepted; /* an operator has accepted a loss; with its safeguard, that only forbids the quick step */
byte overlap;  /* ticks for which both have run */
#define IS_ASKED(v) (!quick || duration < LONGER || v < 2) /* this keeps the search of the longer lease small */
#define ACKNOWLEDGES (writes1 && !(confirms && fenced))
#define GAVE_UP(v) (released[v] || silent[v] || without == UNSEALED)
#define MAY_BE_QUICK \
    (quick && !STANDS && (confirms || without == UNPROTECTED) && (fenced || accepted || !confirms) && \
     MAJORITY(GAVE_UP(0), GAVE_UP(1), GAVE_UP(2)))

#define GOES_ON (writes1 || without == REACHED) /* what comes after cannot hurt */
#define MAJORITY(a, b, c) ((a) + (b) + (c) >= 2)
#define HAS_GRANT ((stage == 3 || stage > 3 && without == UNLOWERED) && stage_left > 0)
#define HOLDS_LEASE (MAJORITY(granted[0] > 0, granted[1] > 0, granted[2] > 0) || HAS_GRANT)
#define RENEWS (grants == 0 && stage == 0) /* a search with a restart grant has no renewals, which keeps it small */
#define STANDS (stage >= 2 && stage <= 4)

inline send_renewal(v) {
    renewal[v] = 1; asked[v] = duration; age[v] = 0
}

#define MAY_GRANT(v) (renewal[v] == 1 && !sealed[v] && (synced[v] || without == STALETOPO))
#define PROMISED(v) (without == MIXED -> LEASE : asked[v])
inline grant(v) {
    renewal[v] = 2;
    promise[v] = (PROMISED(v) > promise[v] -> PROMISED(v) : promise[v])
}

#define SINCE(v) (without == REPLYTIME -> 0 : age[v])
#define LEFT(v) (asked[v] > MARGIN + SINCE(v) -> asked[v] - MARGIN - SINCE(v) : 0)
inline hear_grant(v) {
    granted[v] = (LEFT(v) > granted[v] -> LEFT(v) : granted[v]);
    forget_renewal(v)
}
inline forget_renewal(v) {
    renewal[v] = 0; asked[v] = 0; age[v] = 0
}

#define PASS(ticks) ticks = (ticks > 0 -> ticks - 1 : 0)
inline pass_on_primary() {
    PASS(granted[0]); PASS(granted[1]); PASS(granted[2]); PASS(stage_left);
    age_renewal(0); age_renewal(1); age_renewal(2)
}
inline age_renewal(v) {
    if
    :: renewal[v] != 0 -> age[v]++
    :: else
    fi;
    if /* whose answer would grant nothing; as a request it could only lengthen a promise */
    :: renewal[v] != 0 && LEFT(v) == 0 || age[v] > LONGER -> forget_renewal(v)
    :: else
    fi
}

/* Real time goes on; whose clock errs is chosen by which of these steps it is. The guard acts at its deadline. */
inline tick(primary_ticks) {
    PASS(promise[0]); PASS(promise[1]); PASS(promise[2]);
    PASS(kept[0]); PASS(kept[1]); PASS(kept[2]);
    if
    :: primary_ticks -> pass_on_primary()
    :: else -> slow = true
    fi;
    if
    :: !HOLDS_LEASE -> end_epoch_1()
    :: else
    fi;
    if
    :: writes1 && writes2 -> overlap++; assert(overlap < duration)
    :: else
    fi;
    if
    :: without == PRESEAL ->
        released[0] = released[0] || promise[0] == 0;
        released[1] = released[1] || promise[1] == 0;
        released[2] = released[2] || promise[2] == 0
    :: else
    fi
}
inline end_epoch_1() {
    writes1 = false;
    forget_renewal(0); forget_renewal(1); forget_renewal(2);
    granted[0] = 0; granted[1] = 0; granted[2] = 0; stage_left = 0
}

inline restart(v) {
    restarts--;
    sealed[v] = false; synced[v] = false; knows[v] = false; kept[v] = 0;
    promise[v] = (without == AMNESIA -> 0 : LONGER)
}

/* A voter applies the log in order, so it knows the grant before the seal. Learning of it earlier ends its wait
 * earlier, so it can do that at any time. */
inline learn_grant(v) {
    if
    :: knows[v] != STANDS -> knows[v] = STANDS; kept[v] = (STANDS && without != UNPROMISED -> RESTART : 0)
    :: else
    fi
}

#define VOTER_STEPS(v) \
    :: d_step { writes1 && RENEWS && IS_ASKED(v) && renewal[v] == 0 -> send_renewal(v) } \
    :: d_step { MAY_GRANT(v) -> grant(v) } \
    :: d_step { renewal[v] == 2 -> hear_grant(v) } \
    :: d_step { renewal[v] != 0 -> forget_renewal(v) } \
    :: d_step { writes1 && !fast && (promise[v] > 1 || kept[v] > 1) -> fast = true; PASS(promise[v]); PASS(kept[v]); tick(true) } \
    :: d_step { GOES_ON && seal_recorded && !sealed[v] -> learn_grant(v); sealed[v] = true; silent[v] = quick } \
    :: d_step { GOES_ON && knows[v] != STANDS -> learn_grant(v) } \
    :: d_step { GOES_ON && !synced[v] && sealed[v] == seal_recorded -> synced[v] = true } \
    :: d_step { GOES_ON && sealed[v] && promise[v] == 0 && kept[v] == 0 && !released[v] -> released[v] = true }

init {
    d_step {
        c_code {
            now.without = from_environment("WITHOUT", 0);
            now.restarts = from_environment("RESTARTS", 1);
            now.settings = from_environment("SETTINGS", 1);
            now.grants = from_environment("GRANTS", 0);
            now.duration = from_environment("LEASE", 3);
            now.quick = from_environment("QUICK", 0);
            now.confirms = from_environment("CONFIRMS", 1);
        };
        promise[0] = duration; promise[1] = duration; promise[2] = duration;
        granted[0] = duration - MARGIN; granted[1] = granted[0]; granted[2] = granted[0];
        synced[0] = true; synced[1] = true; synced[2] = true
    }
    do
    VOTER_STEPS(0)
    VOTER_STEPS(1)
    VOTER_STEPS(2)
    :: d_step { writes1 && restarts > 0 -> restart(0) } /* the voters are alike */
    :: d_step { GOES_ON -> tick(true) }
    :: d_step { writes1 && !slow -> tick(false) }
    :: d_step { writes1 && settings > 0 -> settings--; duration = LONGER }
    :: d_step { writes1 && grants > 0 && stage == 0 -> grants--; stage = 1; stage_left = RESTART - MARGIN }
    :: d_step { writes1 && stage == 1 && (!seal_recorded || without == LATEGRANT) -> stage = 2 }
    :: d_step { writes1 && stage == 2 -> stage = 3 }
    :: d_step { writes1 && stage == 3 -> stage = 4; if :: !HOLDS_LEASE && without != UNLOWERED -> end_epoch_1() :: else fi }
    :: d_step { writes1 && stage == 4 -> stage = 5 }
    :: d_step { GOES_ON && !seal_recorded -> seal_recorded = true }
    :: d_step { writes1 && !fell -> fell = true; if :: without != DEADREP -> end_epoch_1() :: else fi }
    :: d_step { GOES_ON && !writes2 && seal_recorded && (fell || MAJORITY(released[0], released[1], released[2])) -> writes2 = true; assert(!writes1) }
    :: d_step { quick && writes1 && confirms && seal_recorded && !fenced -> fenced = true }
    :: d_step { without == ACCEPTED && seal_recorded && !accepted -> accepted = true }
    :: d_step { writes1 && !writes2 && seal_recorded && MAY_BE_QUICK -> writes2 = true; assert(!ACKNOWLEDGES) }
    :: d_step { without == REACHED && writes2 && writes1 == quick && !fell -> assert(false) }
    od
}
