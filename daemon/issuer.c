#include "daemon/issuer.h"

#include <stdlib.h>

#include "base/checksum.h"
#include "base/file.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/str.h"
#include "config/peer_keys.h"
#include "daemon/propose.h"
#include "daemon/publish/certificate_names.h"
#include "daemon/routers.h"
#include "daemon/stored/late_file.h"
#include "net/certificate.h"
#include "net/pem.h"

#define LOOK_MS          1000    /* a client of a new name waits that long, and then for the reload */
#define JUDGE_MS         10000   /* while neither the CA nor the names change, and nothing is missing */
#define CLOCKS_DIFFER_MS 3600000 /* far less than the day by which a certificate is dated back */
#define PATIENT_LOOKS    5       /* until a key that does not arrive, or a slow write, is a problem */

/* The private keys of the cluster's CA in this member's memory. Keys and roots are lines: see net/certificate.h. */

#define RING_KEYS 4 /* of the root and the next one, and of two that a restore proposes */

struct key_ring {
    char lines[RING_KEYS][AUTHORITY_LINE_MAX];
};

_Static_assert(sizeof((Authority *)0)->root == AUTHORITY_LINE_MAX, "as in ttorch.options");
_Static_assert(sizeof((AuthorityKeys *)0)->lines[0] == AUTHORITY_LINE_MAX, "as in ttorch.options");

/* NULL if the ring lacks the key of that root. */
static const char *key_ring_find(const struct key_ring *ring, const char *root) {
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (certificate_has_key(root, ring->lines[i]))
            return ring->lines[i];
    return NULL;
}

/* Forgets the keys that `authority` does not use. */
static void key_ring_prune(struct key_ring *ring, const Authority *authority) {
    const char *of_root = key_ring_find(ring, authority->root), *of_next = key_ring_find(ring, authority->next);
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (ring->lines[i] != of_root && ring->lines[i] != of_next)
            explicit_bzero(ring->lines[i], sizeof ring->lines[i]);
}

/* Does nothing if the ring is full. */
static void key_ring_add(struct key_ring *ring, const char *key) {
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (ring->lines[i][0] == '\0') {
            STR_SET(ring->lines[i], "%s", key);
            return;
        }
}

struct issuer {
    struct key_ring ring;
    char own[CERTIFICATE_PEM_MAX];       /* what PostgreSQL's file must have: a key, and its certificate */
    char candidate[CERTIFICATE_PEM_MAX]; /* the next key, with a self-signed certificate; "" = none was made yet */
    uint64_t number;                     /* of the Authority at the last look */
    uint32_t names_check;                /* of the certificate's names at the last look */
    uint32_t roots_check;                /* see issuer_check_roots */
    uint32_t passphrase_mark;            /* at the last look; 0 = this member keeps no key */
    bool is_withheld;                    /* backups leave the keys out */
    bool has_new_files;                  /* PgBouncer has yet to read the root or the certificate */
    nsec look_at, judge_at;
    nsec serve_at[MEMBERS_MAX]; /* by member_place: an earlier question of that observer is ignored */
    unsigned looks_without_key, looks_without_root, looks_without_secrets; /* in a row */
    struct asked asked;
};

static const Authority *authority_of(const struct daemon *daemon) { return &daemon->replica.history.authority; }

static const Member *find_member(const struct daemon *daemon, const char *name) {
    return topology_member_named(&daemon->replica.topology, name);
}

/* ---- the files ---- */

static struct late_file root_file = {.failure = "could not write the root of the cluster's CA", .plain_mode = 0644},
                        keys_file = {.failure = "could not store the key of the cluster's CA", .plain_mode = 0600},
                        own_file = {.failure = "could not write PostgreSQL's certificate", .plain_mode = 0600};

/* Returns whether the file has that text. Otherwise it begins to write it. */
static bool keep_file(struct late_file *file, const char *path, const char *text) {
    auto_free char *present = file_read(path);
    bool is_same = present != NULL && strcmp(present, text) == 0;
    if (!is_same)
        (void)late_file_write(file, path, text);
    return is_same;
}

static bool keep_root(const struct daemon *daemon) {
    char roots[AUTHORITY_ROOTS_MAX], pem[CERTIFICATE_PEM_MAX];
    pem_of_lines(authority_list_roots(authority_of(daemon), roots), pem, sizeof pem);
    bool is_kept = keep_file(&root_file, daemon->config->tls.root_file, pem);
    daemon->issuer->roots_check = is_kept ? crc32_of_text(roots) : 0;
    return is_kept;
}

static bool keep_secrets(const struct daemon *daemon) {
    const struct issuer *issuer = daemon->issuer;
    char path[PATH_MAX], keys[sizeof issuer->ring + 1] = "";
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (issuer->ring.lines[i][0] != '\0')
            STR_ADD(keys, "%s\n", issuer->ring.lines[i]);
    config_authority_path(daemon->config, path, sizeof path);
    bool has_keys = keys[0] == '\0' || keep_file(&keys_file, path, keys);
    config_certificate_path(daemon->config, path, sizeof path);
    return (issuer->own[0] == '\0' || keep_file(&own_file, path, issuer->own)) && has_keys;
}

void issuer_open(struct daemon *daemon) {
    char path[PATH_MAX];
    struct issuer *issuer = daemon->issuer = memory_zeroed(sizeof *issuer);
    config_authority_path(daemon->config, path, sizeof path);
    char *text = file_read(path);
    for (char *rest = text; rest != NULL;)
        key_ring_add(&issuer->ring, strsep(&rest, "\n"));
    free(text);
    config_certificate_path(daemon->config, path, sizeof path);
    text = file_read(path);
    STR_SET(issuer->own, "%s", text != NULL ? text : "");
    free(text);
}

void issuer_close(struct daemon *daemon) {
    explicit_bzero(daemon->issuer, sizeof *daemon->issuer);
    free(daemon->issuer);
    daemon->issuer = NULL;
}

/* ---- the keys ---- */

/* A member that was an observer can still have an observer's key. And without any key, every user of this machine can
 * connect under a member's name. */
static bool may_get_keys(struct daemon *daemon, const char *name) {
    const struct peer *peer = find_peer_named(daemon, name);
    if (peer == NULL || !peer_is_reachable(peer) || peer->connection->channel == NULL)
        return false;
    return channel_observer(peer->connection->channel)[0] == '\0' && authority_is_kept_by(find_member(daemon, name));
}

static void send_keys(struct daemon *daemon, const char *to) {
    const char *const roots[] = {authority_of(daemon)->root, authority_of(daemon)->next};
    Message message = {.which_body = Message_authority_keys_tag};
    AuthorityKeys *keys = &message.body.authority_keys;
    for (unsigned i = 0; i < sizeof roots / sizeof *roots; i++) {
        const char *key = key_ring_find(&daemon->issuer->ring, roots[i]);
        if (key != NULL)
            strcpy(keys->lines[keys->lines_count++], key);
    }
    if (keys->lines_count > 0)
        send_message(daemon, to, &message);
}

static bool lacks_key(const struct daemon *daemon, const char *root) {
    return root[0] != '\0' && key_ring_find(&daemon->issuer->ring, root) == NULL;
}

static void take_key(struct daemon *daemon, const char *key) {
    const char *const roots[] = {authority_of(daemon)->root, authority_of(daemon)->next};
    for (unsigned i = 0; i < sizeof roots / sizeof *roots; i++)
        if (lacks_key(daemon, roots[i]) && certificate_has_key(roots[i], key)) {
            key_ring_add(&daemon->issuer->ring, key);
            daemon->issuer->look_at = 0;
        }
}

/* Returns whether this member has all keys. */
static bool fetch_keys(struct daemon *daemon) {
    const Topology *topology = &daemon->replica.topology;
    if (!lacks_key(daemon, authority_of(daemon)->root) && !lacks_key(daemon, authority_of(daemon)->next))
        return true;
    EACH_MEMBER(member, topology)
        if (may_get_keys(daemon, member->name))
            send_message(daemon, member->name, &(Message){.which_body = Message_ask_authority_keys_tag});
    return false;
}

/* ---- certificates ---- */

static struct certificate_order make_order(const struct daemon *daemon, const Member *member,
                                           char names[static CERTIFICATE_NAMES_MAX]) {
    certificate_names_list(daemon->config, &daemon->replica.topology, member, routers_census(daemon), names);
    return (struct certificate_order){
        .root = authority_of(daemon)->root, .member = member->name, .names = names, .now_s = time_wall_ms() / 1000};
}

/* With a wrong clock, a good certificate would seem due, and no client would accept the new one. Of two members that
 * differ, neither knows which is right. A member that is cut off cannot tell either. */
static bool is_clock_doubtful(const struct daemon *daemon) {
    const struct core *core = &daemon->core;
    unsigned heard = 0, differing = 0;
    EACH_MEMBER(other, &core->topology) {
        if (other->id == core->self || other->observer || !core_has_heard(core, other->id, HEARD_AGE_SELDOM))
            continue;
        uint64_t theirs_ms = core_observation(core, other->id)->wall_ms;
        heard++;
        differing += llabs((int64_t)(theirs_ms - time_wall_ms())) > CLOCKS_DIFFER_MS;
    }
    return heard > 0 ? 2 * differing > heard : !core->leader;
}

/* Returns whether `ret_answer` has a new certificate. */
static bool answer_renewal(const struct daemon *daemon, const Member *member, const Renewal *asked,
                           Renewal *ret_answer) {
    char names[CERTIFICATE_NAMES_MAX], present[CERTIFICATE_PEM_MAX];
    struct certificate_order order = make_order(daemon, member, names);
    struct error error;
    if (!certificate_is_due(pem_of_lines(asked->certificate, present, sizeof present), &order) ||
        (order.key = key_ring_find(&daemon->issuer->ring, order.root)) == NULL)
        return false;
    if (certificate_issue(&order, asked->candidate, ret_answer->certificate, sizeof ret_answer->certificate, &error) !=
        OK) {
        log_error("for %s: %s", member->name, error.text);
        return false;
    }
    log_notice("issued a certificate for %s, with the names %.*s", member->name, (int)strlen(names) - 1, names);
    return true;
}

/* Each question costs this loop a millisecond, so an observer gets only so many answers. */
static void serve_observer(struct daemon *daemon, const Member *observer, const Renewal *asked) {
    Message answer = {.which_body = Message_renewal_tag};
    nsec *serve_at = &daemon->issuer->serve_at[member_place(observer->id)];
    if (time_now() < *serve_at || is_clock_doubtful(daemon))
        return;
    *serve_at = time_now() + msec(LOOK_MS / 2);
    if (answer_renewal(daemon, observer, asked, &answer.body.renewal))
        send_message(daemon, observer->name, &answer);
}

/* An answer to an earlier question is for another key. */
static void take_certificate(struct issuer *issuer, const char *line) {
    char pem[CERTIFICATE_PEM_MAX];
    const char *key_end = strstr(issuer->candidate, PEM_CERTIFICATE_BEGIN);
    if (key_end == NULL || !pem_has_certificate(pem_of_lines(line, pem, sizeof pem)) ||
        pem_key_differs(pem, issuer->candidate))
        return;
    STR_SET(issuer->own, "%.*s", (int)(key_end - issuer->candidate), issuer->candidate);
    STR_ADD(issuer->own, "%s", pem);
    explicit_bzero(issuer->candidate, sizeof issuer->candidate);
    issuer->look_at = issuer->judge_at = 0;
}

/* Members can differ on the names, so an observer that asked several ones would renew without end. */
static const Member *choose_signer(const Topology *topology) {
    const Member *signer = topology_member(topology, topology->primary.member);
    for (unsigned i = 0; i < topology->members_count && !authority_is_kept_by(signer); i++)
        signer = &topology->members[i];
    return signer;
}

/* An observer asks even if its certificate seems right, because it does not know the routers' addresses. Returns
 * whether the certificate is right. */
static bool renew(struct daemon *daemon, const Member *self, const struct certificate_order *order) {
    struct issuer *issuer = daemon->issuer;
    Message question = {.which_body = Message_ask_renewal_tag};
    Renewal *asked = &question.body.ask_renewal, answer;
    struct error error;
    if (issuer->candidate[0] == '\0' && certificate_make(issuer->candidate, self->name, &error) != OK) {
        log_error("%s", error.text);
        issuer->candidate[0] = '\0';
        return false;
    }
    pem_to_line(issuer->own, asked->certificate, sizeof asked->certificate);
    pem_to_line(issuer->candidate, asked->candidate, sizeof asked->candidate);
    if (self->observer)
        send_message(daemon, choose_signer(&daemon->replica.topology)->name, &question);
    else if (answer_renewal(daemon, self, asked, &answer))
        take_certificate(issuer, answer.certificate);
    return !certificate_is_due(issuer->own, order);
}

/* ---- for the daemon ---- */

static bool count_look(unsigned *failures, bool is_right) {
    *failures = is_right ? 0 : *failures + 1;
    return is_right;
}

/* Returns whether nothing is missing. */
static bool judge(struct daemon *daemon, const Member *self, const struct certificate_order *order) {
    struct issuer *issuer = daemon->issuer;
    bool has_root = count_look(&issuer->looks_without_root, keep_root(daemon));
    if (daemon->pgctl == NULL)
        return has_root;
    bool has_keys = self->observer || count_look(&issuer->looks_without_key, fetch_keys(daemon));
    bool is_renewed = !is_clock_doubtful(daemon) && renew(daemon, self, order);
    bool is_stored = count_look(&issuer->looks_without_secrets, keep_secrets(daemon)) && has_root;
    issuer->is_withheld =
        !self->observer &&
        !config_may_store_authority(daemon->config, authority_repository_is_shared(&daemon->replica.topology),
                                    authority_of(daemon)->spent_mark);
    issuer->passphrase_mark = self->observer ? 0 : config_passphrase_mark(daemon->config);
    if (is_stored && issuer->has_new_files)
        publish_reload_poolers(daemon->publish);
    issuer->has_new_files = !is_stored;
    return is_stored && has_keys && is_renewed;
}

void issuer_settle(struct daemon *daemon) {
    struct issuer *issuer = daemon->issuer;
    const Authority *authority = authority_of(daemon);
    char names[CERTIFICATE_NAMES_MAX];
    bool has_changed = authority->number != issuer->number;
    if (!authority_exists(authority) || !daemon->core.synced || (!has_changed && time_now() < issuer->look_at))
        return;
    const Member *self = find_member(daemon, daemon->config->member);
    if (self == NULL)
        return;
    if (has_changed) /* only then, because a proposal can have a key that is not recorded yet */
        key_ring_prune(&issuer->ring, authority);
    const struct certificate_order order = make_order(daemon, self, names);
    uint32_t names_check = crc32_of_text(names);
    if (has_changed || names_check != issuer->names_check || time_now() >= issuer->judge_at)
        issuer->judge_at = judge(daemon, self, &order) ? time_now() + msec(JUDGE_MS) : 0;
    issuer->number = authority->number;
    issuer->names_check = names_check;
    issuer->look_at = time_now() + msec(LOOK_MS);
}

bool issuer_hear(struct daemon *daemon, const char *from, const Message *message) {
    const Member *member = daemon->core.synced ? find_member(daemon, from) : NULL;
    switch (message->which_body) {
    case Message_ask_authority_keys_tag:
        if (member != NULL && may_get_keys(daemon, from))
            send_keys(daemon, from);
        return true;
    case Message_authority_keys_tag:
        for (unsigned i = 0; i < message->body.authority_keys.lines_count; i++)
            take_key(daemon, message->body.authority_keys.lines[i]);
        return true;
    case Message_ask_renewal_tag:
        if (member != NULL && member->observer && !member->witness)
            serve_observer(daemon, member, &message->body.ask_renewal);
        return true;
    case Message_renewal_tag:
        if (authority_is_kept_by(member))
            take_certificate(daemon->issuer, message->body.renewal.certificate);
        return true;
    default:
        return false;
    }
}

uint32_t issuer_check_roots(const struct daemon *daemon) { return daemon->issuer->roots_check; }

uint32_t issuer_passphrase_mark(const struct daemon *daemon) { return daemon->issuer->passphrase_mark; }

/* Each backup locks the key with the passphrase of the member that makes it. Returns the first member that has a usable
 * passphrase, if this member has another one. */
static const Member *find_other_passphrase(const struct daemon *daemon) {
    const Topology *topology = &daemon->core.topology;
    uint32_t own = daemon->issuer->passphrase_mark;
    for (const Member *member = topology->members; own != 0 && member < topology->members + topology->members_count;
         member++) {
        uint32_t mark =
            member->id == daemon->core.self ? own : core_observation(&daemon->core, member->id)->passphrase_mark;
        if (mark > NO_PASSPHRASE && mark != authority_of(daemon)->spent_mark && authority_is_kept_by(member))
            return mark != own ? member : NULL;
    }
    return NULL;
}

void issuer_add_problems(const struct daemon *daemon, struct problems *problems) {
    const struct issuer *issuer = daemon->issuer;
    const struct config *config = daemon->config;
    if (issuer->looks_without_key > PATIENT_LOOKS)
        problem_add(problems, "ca", PROBLEM_WARNING, "start the other members; if the key is lost: ttorch tls replace",
                    "no other member has sent the key of the cluster's CA, so certificates cannot be renewed here");
    if (issuer->looks_without_root > PATIENT_LOOKS)
        problem_add(problems, "ca", PROBLEM_WARNING,
                    "restart ttorchd; or see its log, and set tls.root_file in the settings file",
                    "could not write the root of the cluster's CA to %.120s", config->tls.root_file);
    if (issuer->looks_without_secrets > PATIENT_LOOKS)
        problem_add(problems, "ca", PROBLEM_WARNING, "see ttorchd's log",
                    "could not write PostgreSQL's certificate or the CA's key to %.120s", config->data_directory);
    if (daemon->replica.history.backup.settings.size == 0)
        return;
    const Member *other = find_other_passphrase(daemon);
    if (other != NULL)
        problem_add(problems, "ca_backup", PROBLEM_WARNING,
                    STR_FORMAT("copy the tls.passphrase_file of %s, name it in the settings file, and reload ttorchd",
                               other->name),
                    "this member lacks the passphrase with which %s protects the key of the cluster's CA in backups",
                    other->name);
    else if (issuer->is_withheld)
        problem_add(problems, "ca_backup", PROBLEM_WARNING,
                    "give tls.passphrase_file a new passphrase as TLS.md describes, and run: ttorch backup now",
                    "backups leave out the key of the cluster's CA, because %s could read it",
                    authority_of(daemon)->spent_mark != 0 ? "a host from before \"ttorch tls replace\"" : "observers");
}

/* Carries out an operator's step with the cluster's CA: see model/authority.h. */

#define PROPOSE_DEADLINE_MS 4000 /* `ttorch` waits 5 s for the answer */

/* The time in its name tells the roots of a replacement apart, for people and for clients. */
static status make_root(struct daemon *daemon, char ret_root[static AUTHORITY_LINE_MAX], struct error *error) {
    char key[AUTHORITY_LINE_MAX];
    const char *name = STR_FORMAT("ttorch CA %s %llu", daemon->config->cluster, (unsigned long long)time_wall_ms());
    if (certificate_make_root(name, ret_root, key, error) != OK)
        return FAILED;
    key_ring_prune(&daemon->issuer->ring, &daemon->replica.history.authority);
    key_ring_add(&daemon->issuer->ring, key);
    explicit_bzero(key, sizeof key);
    return OK;
}

/* After the loss of all Raft logs, this host still has the CA that the clients know. */
static status create(struct daemon *daemon, Authority *authority, struct error *error) {
    auto_free char *kept = file_read(daemon->config->tls.root_file);
    pem_to_line(kept != NULL ? kept : "", authority->root, sizeof authority->root);
    return key_ring_find(&daemon->issuer->ring, authority->root) != NULL ? OK
                                                                         : make_root(daemon, authority->root, error);
}

static status restore(struct key_ring *ring, const struct authority_order *order, Authority *authority,
                      struct error *error) {
    if (!certificate_has_key(order->restored.root, order->keys.lines[0]))
        return error_set(error, "the first key is not that of the root");
    key_ring_prune(ring, authority);
    for (unsigned i = 0; i < order->keys.lines_count; i++)
        key_ring_add(ring, order->keys.lines[i]);
    *authority = order->restored;
    return OK;
}

/* A replacement begins again only if the new key is lost. The members then still show the older root's certificates. */
static status replace(struct daemon *daemon, Authority *authority, struct error *error) {
    bool has_switched = authority->former[0] != '\0';
    if (key_ring_find(&daemon->issuer->ring, has_switched ? authority->root : authority->next) != NULL)
        return error_set(error, "the CA is being replaced already; continue with \"ttorch tls finish\"");
    if (has_switched)
        memcpy(authority->root, authority->former, sizeof authority->root);
    memset(authority->former, 0, sizeof authority->former);
    if (daemon->replica.history.backup.settings.size > 0 || daemon->config->tls.passphrase_file[0] != '\0')
        authority->spent_mark = config_passphrase_mark(daemon->config);
    return make_root(daemon, authority->next, error);
}

/* Changes `authority` to what it must be after the step. */
static status take_step(struct daemon *daemon, const struct authority_order *order, Authority *authority,
                        struct error *error) {
    bool begins = order->step == AUTHORITY_CREATE || order->step == AUTHORITY_RESTORE;
    if (begins == authority_exists(authority))
        return error_set(error, begins ? "the cluster has a CA already"
                                       : "the cluster has no CA; create one with \"ttorch tls enable\"");
    switch (order->step) {
    case AUTHORITY_CREATE:
        return create(daemon, authority, error);
    case AUTHORITY_RESTORE:
        return restore(&daemon->issuer->ring, order, authority, error);
    case AUTHORITY_REPLACE:
        return replace(daemon, authority, error);
    case AUTHORITY_SWITCH:
        if (key_ring_find(&daemon->issuer->ring, authority->next) == NULL)
            return error_set(error, "this member has no key of a new CA; see \"ttorch tls\"");
        memcpy(authority->former, authority->root, sizeof authority->former);
        memcpy(authority->root, authority->next, sizeof authority->root);
        memset(authority->next, 0, sizeof authority->next);
        return OK;
    default:
        if (authority->former[0] == '\0')
            return error_set(error, "the cluster has no former CA");
        memset(authority->former, 0, sizeof authority->former);
        return OK;
    }
}

static status check_member(const struct daemon *daemon, struct error *error) {
    const Topology *topology = &daemon->replica.topology;
    if (!authority_is_kept_by(topology_member_named(topology, daemon->config->member)))
        return error_set(error, "witnesses and observers do not get the key of the CA; run this on another member");
    if (topology->follows && topology->protocol < PROTOCOL_OF_AUTHORITY)
        return error_set(error, "a cluster gets a CA only when it has a primary; run this after \"ttorch switchover\"");
    if (topology->protocol < PROTOCOL_OF_AUTHORITY)
        return error_set(error, "a CA needs ttorch 0.6 on every voting member; upgrade the others first, and see "
                                "\"ttorch member list\"");
    if (daemon->config->key_file[0] == '\0' && daemon->certificate == NULL && topology->members_count > 1)
        return error_set(error, "the members have no key, so any user of this machine could get that of the CA; "
                                "run \"ttorch key\", and set key_file");
    return OK;
}

/* A committed command is applied here by now. It was void if another change came first. */
static void on_recorded(void *user, enum consensus_outcome outcome, uint64_t index, not_used const char *why) {
    struct daemon *daemon = user;
    api_answer_callback *answer = daemon->issuer->asked.answer;
    daemon->issuer->asked.answer = NULL;
    if (outcome == CONSENSUS_COMMITTED && daemon->replica.history.authority.number == index)
        answer(daemon->issuer->asked.context, &(struct api_answer){.http_status = 202, .number = index});
    else
        answer_text(answer, daemon->issuer->asked.context, 503,
                    "the change may not have been recorded; see \"ttorch tls\"");
}

void authority_take_order(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                          void *context) {
    static const char *const deeds[] = {[AUTHORITY_CREATE] = "created the cluster's CA",
                                        [AUTHORITY_RESTORE] = "restored the cluster's CA from the backups",
                                        [AUTHORITY_REPLACE] = "added the root of a new CA",
                                        [AUTHORITY_SWITCH] = "let the new CA sign the certificates",
                                        [AUTHORITY_DROP] = "removed the root of the former CA"};
    const Authority *recorded = &daemon->replica.history.authority;
    Command *command = &(Command){.version = daemon->replica.topology.protocol,
                                  .wall_ms = time_wall_ms(),
                                  .which_body = Command_change_authority_tag,
                                  .body.change_authority = *recorded};
    struct error error;
    if (!daemon->core.synced || daemon->issuer->asked.answer != NULL) {
        answer(context, &(struct api_answer){.http_status = 429, .text = "this member is busy; try again"});
        return;
    }
    issuer_settle(daemon); /* after a change, that would forget the key which this step adds */
    if (check_member(daemon, &error) != OK ||
        take_step(daemon, &request->authority, &command->body.change_authority, &error) != OK) {
        answer_text(answer, context, 409, error.text);
        return;
    }
    command->body.change_authority.number = recorded->number;
    command_set_reason(command, "%s %s", request->by, deeds[request->authority.step]);
    daemon->issuer->asked = (struct asked){answer, context};
    propose_command(daemon, command, PROPOSE_DEADLINE_MS, on_recorded);
}
