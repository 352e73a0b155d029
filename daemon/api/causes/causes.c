/* The table says which kind of condition explains which other kinds. It only relates rows that were measured, and hides
 * none. Chains end at their first cause: a slow disk explains the lag, and so all that the lag explains. */
#include "daemon/api/causes/causes.h"

#include "base/str.h"
#include "model/sites.h"

enum scope {
    ANYWHERE,
    IN_PARTS,    /* the same, but each of the other rows needs its own remedy */
    SAME_MEMBER, /* both rows are about one member */
    SAME_HOST,   /* the consequence is about the cluster, and has arisen on the member of the cause */
    ON_PRIMARY,  /* the cause is on the primary, or on the last one */
    ON_STANDBY,  /* the cause is on a standby that could confirm commits */
    SAME_TARGET, /* several members report one fault of another host */
    SAME_REMEDY, /* daemon/api/cure.c has taken the remedy of the consequence from the cause */
};

#define REDUNDANCY  "degraded weakened no_takeover commits_wait subscription_at_risk"
#define REPLICATION "not_streaming lag trouble"
#define CONNECTING  "unreachable standby_login"
#define LOGINS      "login logins client_login published_login sessions"
#define SLOW_WAL    "slow_disk slow_network receiver_stopped"

/* The first rule that fits a row decides. Kinds are separated by spaces, and NULL is any kind. */
static const struct rule {
    const char *causes;
    enum scope scope;
    const char *consequences;
    enum severity least; /* of the cause: a disk that is only nearly full explains nothing */
} rules[] = {
    {"disks_full", IN_PARTS, .consequences = "disk"},
    {"disks_full", ANYWHERE, .consequences = "no_primary trouble " REDUNDANCY " " CONNECTING},
    {"disk inodes", SAME_MEMBER,
     "down start clone login errors writes_fail response archive publishing clients_blocked slow_disk "
     "slow_commits " REPLICATION,
     SEVERITY_CRITICAL},
    {"disk inodes", SAME_HOST, CRASHES_KIND, SEVERITY_CRITICAL},
    {"wraparound", SAME_MEMBER, "errors writes_fail", SEVERITY_CRITICAL},
    {"lock_queue", SAME_MEMBER,
     .consequences = "clients_blocked down response errors writes_fail slow_commits " LOGINS},
    {"lock_queue", ANYWHERE, .consequences = "login standby_login " REPLICATION},
    {"sessions", SAME_MEMBER, "clients_blocked", SEVERITY_CRITICAL},
    {"local_only", ANYWHERE, .consequences = "restart clients_blocked router_blocked clone " CONNECTING},
    {"clients_blocked", SAME_MEMBER, .consequences = "response errors writes_fail " LOGINS},
    {"clients_blocked", ANYWHERE,
     .consequences = "router_blocked login slow_network slow_commits " CONNECTING " " REPLICATION " " REDUNDANCY},
    {"no_primary no_majority", ANYWHERE, .consequences = "router_blocked"},
    {"commits_wait", SAME_MEMBER, .consequences = "sessions slow_commits"},
    {"sessions", SAME_MEMBER, "login logins writes_fail", SEVERITY_CRITICAL},
    {"writes_fail", SAME_MEMBER, .consequences = "errors"},
    {"repository", SAME_MEMBER, .consequences = "archive backup"},
    {"link_down", SAME_MEMBER, .consequences = "slow_network " CONNECTING " " REPLICATION},
    {"slow_disk", SAME_MEMBER, .consequences = "response"},
    {SLOW_WAL, SAME_MEMBER, .consequences = REPLICATION},
    {NULL, SAME_REMEDY, .consequences = "down " REPLICATION},
    {"down not_streaming", SAME_MEMBER, .consequences = "lag"},
    {NULL, SAME_REMEDY, .consequences = "no_majority no_primary slow_commits " REDUNDANCY},
    {SLOW_WAL, ON_STANDBY, .consequences = REDUNDANCY},
    {"silent down not_streaming", ON_STANDBY, .consequences = "degraded weakened subscription_at_risk"},
    {"silent down", ON_PRIMARY, .consequences = "not_streaming lag slow_network router_blocked"},
    {"no_primary", ANYWHERE, .consequences = "not_streaming lag"},
    {"silent down not_streaming", SAME_HOST, .consequences = "window_failed"},
    {CONNECTING, SAME_TARGET, .consequences = CONNECTING},
};

/* Among equally severe incidents, those come first that applications notice. */
#define HURTS_CLIENTS \
    "lock_queue clients_blocked router_blocked router_gone slow_commits errors writes_fail wraparound " LOGINS

/* The kind "unreachable" is a member's problem with another one's port, and also a member that does not answer. */
static bool is_among(const struct alert *row, const char *kinds) {
    bool is_silent = row->role == ROLE_SILENCE && row->member[0] != '\0';
    return kinds == NULL ||
           strstr(STR_FORMAT(" %s ", kinds), STR_FORMAT(" %s ", is_silent ? "silent" : row->kind)) != NULL;
}

static const char *get_subject(const struct alert *row) { return row->cause[0] != '\0' ? row->cause : row->member; }

static bool is_in_scope(const struct view *view, enum scope scope, const struct alert *cause, const struct alert *row) {
    const Member *member = topology_member_named(view->topology, cause->member);
    if (scope == ANYWHERE || scope == IN_PARTS)
        return true;
    if (member == NULL)
        return false;
    if (scope == SAME_TARGET)
        return cause < row && row->names_host && strcmp(cause->remedy, row->remedy) == 0;
    if (scope == SAME_MEMBER)
        return strcmp(cause->member, row->member) == 0;
    if (scope == SAME_HOST)
        return strcmp(cause->member, row->cause) == 0;
    if (scope == SAME_REMEDY) /* a member's rows are found in the order of cause and effect */
        return strcmp(cause->member, get_subject(row)) == 0 && strcmp(cause->remedy, row->remedy) == 0 &&
               (cause < row || row->cause[0] != '\0');
    if (member->id == view->topology->primary.member)
        return scope == ON_PRIMARY;
    return scope == ON_STANDBY && !member->witness && !member->observer && !member_is_remote(view->topology, member);
}

/* For each place in the list. */
struct link {
    unsigned cause; /* its own place if nothing explains it */
    bool keeps_remedy;
    unsigned weight; /* of a cause: that of the worst row of its incident */
};

static unsigned find_root(const struct link *links, unsigned at) {
    while (links[at].cause != at)
        at = links[at].cause;
    return at;
}

static void apply_rule(const struct rule *rule, const struct conditions *found, const struct view *view,
                       struct link *links) {
    for (unsigned at = 0; at < found->count; at++) {
        if (!is_among(&found->list[at], rule->consequences))
            continue;
        for (unsigned i = 0; i < found->count && links[at].cause == at; i++) {
            const struct alert *cause = &found->list[i];
            if (cause->severity >= rule->least && find_root(links, i) != at &&
                is_in_scope(view, rule->scope, cause, &found->list[at]) && is_among(cause, rule->causes))
                links[at] = (struct link){.cause = i, .keeps_remedy = rule->scope == IN_PARTS};
        }
    }
}

static void make_consequence(struct alert *row, const struct alert *root, bool keeps_remedy) {
    memcpy(row->root_kind, root->kind, sizeof row->root_kind);
    memcpy(row->root_member, root->member, sizeof row->root_member);
    row->keeps_remedy = keeps_remedy && strcmp(row->member, root->cause) != 0;
    if (row->keeps_remedy)
        return;
    memcpy(row->remedy, root->remedy, sizeof row->remedy);
    memcpy(row->cause, get_subject(root), sizeof row->cause);
    row->names_host = root->names_host;
}

#define WEIGHT_MAX (4 * SEVERITY_CRITICAL + 3)

static unsigned weigh(const struct alert *row) {
    unsigned harm = row->role == ROLE_OUTAGE ? 3 : is_among(row, HURTS_CLIENTS) ? 2 : row->is_quiet ? 0 : 1;
    return 4 * row->severity + harm;
}

static void order_rows(struct conditions *found, const struct link *links) {
    unsigned count = 0;
    for (unsigned weight = WEIGHT_MAX + 1; weight-- > 0;)
        for (unsigned root = 0; root < found->count; root++) {
            if (links[root].cause != root || links[root].weight != weight)
                continue;
            found->order[count++] = root;
            for (unsigned i = 0; i < found->count; i++)
                if (i != root && find_root(links, i) == root)
                    found->order[count++] = i;
        }
}

void causes_link(struct conditions *found, const struct view *view) {
    struct link links[ALERTS_MAX];
    for (unsigned i = 0; i < ALERTS_MAX; i++)
        links[i] = (struct link){.cause = i};
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        apply_rule(&rules[i], found, view, links);
    for (unsigned i = 0; i < found->count; i++) {
        unsigned root = find_root(links, i), weight = weigh(&found->list[i]);
        if (weight > links[root].weight)
            links[root].weight = weight;
        if (root != i)
            make_consequence(&found->list[i], &found->list[root], links[i].keeps_remedy);
    }
    order_rows(found, links);
}
