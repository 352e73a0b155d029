/* No acknowledged commit is lost when operators let PostgreSQL write behind ttorch's back, and numbers of timelines collide.
 *
 * Each record has a timeline, which PostgreSQL and the members' answers show, and a content, which only a comparison shows.
 * The rule is ANY 1 of the two other members. wal.pml has what this model takes for granted: answers are final, and rules
 * change safely.
 */
#define DATA 3
#define ROOM 5 /* records */

/* ---- what may be left out, and bounds ---- */
#define REACHED    1 /* no safeguard: shows that a member that was run by hand becomes primary, and acknowledges */
#define BYHAND     2 /* a data directory that has written by itself is doubted */
#define RECEIVED   3 /* so is one that has received a timeline which ttorch did not give it */
#define UNVERIFIED 4 /* a doubted member becomes primary only if its WAL contains the highest answer */
#define AMBIGUOUS  5 /* after that, every standby with older WAL is compared by content */
#define REWINDCHK  6 /* the WAL is compared where pg_rewind thinks that the histories part */
byte without, epochs /* still to come */, writes /* of clients */, hands /* runs by an operator */;
c_decl {
    static int from_environment(const char *name, int standard) {
        const char *value = getenv(name);
        return value != 0 ? atoi(value) : standard;
    }
}

/* ---- WAL; a record's content stands for all that came before it ---- */
byte timeline[DATA * ROOM], content[DATA * ROOM], length[DATA], contents;
#define AT(m, n)          ((m) * ROOM + (n) - 1) /* the nth record */
#define LAST(m)           timeline[AT(m, length[m])]
#define POSITION(m, n)    ((n) == 0 -> 0 : 8 * timeline[AT(m, n)] + (n))
#define BY_NUMBERS(m, p)  (length[m] <= length[p] && LAST(m) == timeline[AT(p, length[m])])
#define CONTAINS(p, m, n) ((n) <= length[p] && content[AT(p, n)] == content[AT(m, n)])

/* ---- the replicated state ---- */
byte now_timeline = 1, primary, rule_primary, rule_timeline = 1;
byte clear; /* the timeline of the newest epoch that began with a doubted member */
bool sealed, open = true, runs = true, was_heir;

/* ---- members ---- */
byte given[DATA];   /* the newest timeline that ttorch let it have; 0: nobody knows */
bool wrote[DATA];   /* its standby.signal is not ttorch's */
byte source[DATA];  /* in primary_conninfo, plus 1 */
bool counts[DATA];  /* it follows under the name of the standing epoch */
bool answers[DATA];
byte known[DATA];   /* with `answers`: records that count */
#define DOUBTED(m) (without != BYHAND && (wrote[m] || (LAST(m) > given[m] && without != RECEIVED)))
#define NEEDS_PROOF(m) (DOUBTED(m) || (LAST(m) < clear && without != AMBIGUOUS))

byte acknowledged_length, acknowledged_content;
hidden byte i, n;

inline append(m, on) {
    length[m]++; contents++;
    timeline[AT(m, length[m])] = on; content[AT(m, length[m])] = contents
}
inline copy(m, from) {
    for (i : 1 .. ROOM) { timeline[AT(m, i)] = timeline[AT(from, i)]; content[AT(m, i)] = content[AT(from, i)] }
    length[m] = length[from]
}

/* ---- a failover ---- */

inline answer(m) {
    source[m] = 0; counts[m] = false; answers[m] = true;
    n = 0;
    for (i : 1 .. ROOM) { n = (i <= length[m] && timeline[AT(m, i)] <= given[m] -> i : n) }
    known[m] = (!DOUBTED(m) -> length[m] : (n < length[m] -> n : 0))
}

#define KNOWN(m)    (answers[m] -> POSITION(m, known[m]) : 0)
#define LATER(m)    (KNOWN(m) / 8 > rule_timeline)
#define COVERED \
    (KNOWN(rule_primary) > 0 || (KNOWN((rule_primary + 1) % DATA) > 0 && KNOWN((rule_primary + 2) % DATA) > 0) || \
     LATER(0) || LATER(1) || LATER(2))
#define HIGHEST_BUT(c) (KNOWN((c + 1) % DATA) >= KNOWN((c + 2) % DATA) -> (c + 1) % DATA : (c + 2) % DATA)
#define HAS_ALL_OF(c, o) \
    (KNOWN(o) == 0 || (DOUBTED(c) && without == UNVERIFIED) || \
     ((known[c] == 0 || KNOWN(c) >= KNOWN(o)) && (!DOUBTED(c) || CONTAINS(c, o, known[o]))))
#define MAY_ASSIGN(c) \
    (sealed && answers[c] && length[c] < ROOM && COVERED && (DOUBTED(c) || LAST(c) <= now_timeline) && \
     HAS_ALL_OF(c, HIGHEST_BUT(c)))
inline assign(c) {
    now_timeline = (LAST(c) > now_timeline -> LAST(c) : now_timeline) + 1;
    clear = (DOUBTED(c) || LAST(c) < clear -> now_timeline : clear);
    was_heir = DOUBTED(c);
    primary = c; sealed = false; runs = true;
    append(c, now_timeline);
    given[c] = now_timeline; wrote[c] = false;
    for (i : 0 .. DATA - 1) { answers[i] = false; known[i] = 0; counts[i] = false }
    assert(acknowledged_length == 0 || content[AT(c, acknowledged_length)] == acknowledged_content)
}

/* ---- standbys ---- */

#define SERVES        (!sealed && runs)
#define MAY_FOLLOW(m) (SERVES && m != primary && !counts[m])
#define MATCHES(m)    (NEEDS_PROOF(m) -> CONTAINS(primary, m, length[m]) : BY_NUMBERS(m, primary))
inline follow(m) {
    source[m] = primary + 1; counts[m] = true; given[m] = now_timeline; wrote[m] = false
}

/* pg_rewind keeps what has the same numbers on both sides. If the comparison finds that wrong, a clone follows. */
inline rewind(m) {
    n = 0;
    for (i : 1 .. ROOM) {
        n = (n == i - 1 && i <= length[m] && timeline[AT(m, i)] == timeline[AT(primary, i)] -> i : n)
    }
    assert(CONTAINS(primary, m, n) || n == length[m] || LAST(m) == now_timeline ||
           (NEEDS_PROOF(m) && without != REWINDCHK));
    copy(m, primary);
    source[m] = 0; given[m] = now_timeline; wrote[m] = false
}

#define MAY_RECEIVE(m) (counts[m] && runs && length[m] < length[primary] && BY_NUMBERS(m, primary))
inline receive(m) {
    assert(CONTAINS(primary, m, length[m])); /* no timeline has two contents */
    length[m]++;
    timeline[AT(m, length[m])] = timeline[AT(primary, length[m])];
    content[AT(m, length[m])] = content[AT(primary, length[m])]
}

/* PostgreSQL compares nothing but lengths. */
#define CONFIRMS(m) (counts[m] && runs && length[m] >= length[primary])

/* ---- operators ---- */

/* ttorch starts the server once between two runs, and then notes that a run on the same timeline has left no fork. */
#define MAY_RUN(m) (hands > 0 && length[m] < ROOM && !(m == primary && runs))
inline run_by_hand(m, promotes) {
    hands--;
    n = LAST(m) + promotes;
    given[m] = (wrote[m] && LAST(m) <= given[m] -> 0 : given[m]);
    append(m, n);
    wrote[m] = true; source[m] = 0; counts[m] = false; answers[m] = false; known[m] = 0
}
#define STREAMS_FROM_HAND(m, from) \
    (source[m] == from + 1 && wrote[from] && length[m] < length[from] && CONTAINS(from, m, length[m]))

#define MEMBER_STEPS(m) \
    :: d_step { sealed && !answers[m] && !(m == primary && runs) -> answer(m) } \
    :: d_step { MAY_ASSIGN(m) -> assign(m) } \
    :: d_step { MAY_FOLLOW(m) && MATCHES(m) -> follow(m) } \
    :: d_step { MAY_FOLLOW(m) && !MATCHES(m) -> rewind(m) } \
    :: d_step { MAY_RECEIVE(m) -> receive(m) } \
    :: d_step { !sealed && !open && CONFIRMS(m) -> open = true; rule_primary = primary; rule_timeline = now_timeline } \
    :: d_step { open && CONFIRMS(m) -> \
                acknowledged_length = length[primary]; acknowledged_content = content[AT(primary, length[primary])]; \
                assert(!(without == REACHED && was_heir)) } \
    :: d_step { MAY_RUN(m) -> run_by_hand(m, 0) } \
    :: d_step { MAY_RUN(m) -> run_by_hand(m, 1) } \
    :: d_step { STREAMS_FROM_HAND(m, (m + 1) % DATA) -> copy(m, (m + 1) % DATA) } \
    :: d_step { STREAMS_FROM_HAND(m, (m + 2) % DATA) -> copy(m, (m + 2) % DATA) }

init {
    d_step {
        c_code {
            now.without = from_environment("WITHOUT", 0);
            now.epochs = from_environment("EPOCHS", 2);
            now.writes = from_environment("WRITES", 1);
            now.hands = from_environment("HANDS", 1);
        };
        contents = 1;
        for (i : 0 .. DATA - 1) {
            length[i] = 1; timeline[AT(i, 1)] = 1; content[AT(i, 1)] = 1; given[i] = 1;
            source[i] = (i == 0 -> 0 : 1); counts[i] = i != 0
        }
    }
    do
    :: d_step { !sealed && epochs > 0 -> epochs--; sealed = true; open = false; runs = false }
    :: d_step { runs -> runs = false }
    :: d_step { runs && open && writes > 0 && length[primary] < ROOM -> writes--; append(primary, now_timeline) }
    MEMBER_STEPS(0)
    MEMBER_STEPS(1)
    MEMBER_STEPS(2)
    od
}
