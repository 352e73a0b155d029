#include "daemon/key_change.h"

#include <glob.h>
#include <libgen.h>
#include <pb_decode.h>
#include <pb_encode.h>
#include <pwd.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/period.h"
#include "base/person.h"
#include "base/platform/layout.h"
#include "base/point.h"
#include "base/process/background.h"
#include "base/str.h"
#include "config/config.h"
#include "config/edit.h"
#include "config/peer_keys.h"
#include "daemon/internal.h"
#include "daemon/propose.h"
#include "daemon/stored/last_good.h"

#define NOTE_WITHIN_MS 4000 /* nobody waits for the note, and the log has the step too */
#define READ_EVERY_MS  5000 /* the file is in the page cache, and each look costs a wake-up's time */

/* Writes the files of a change of the key, in a thread of its own, because the loop must not wait for a disk.
 *
 * The password is written first. So a member that has the new keys after a crash also has their password. */

struct key_files {
    uint64_t serial;                     /* of the order; 0 = there is none */
    struct keys keys;                    /* none: the key file stays */
    bool keeps_key_file;                 /* an operator has written `keys` there */
    bool retires;                        /* `keys` has a retired key that is not stored yet */
    char password[KEY_PASSWORD_MAX + 1]; /* "" = the password file stays */
    uint32_t password_mark;              /* of the key from which it is derived, if this member has done that */
    status result;
    struct error error;
};

enum write_state { WRITE_NONE, WRITE_RUNS, WRITE_ENDED };

/* The thread owns it in the state WRITE_RUNS, and the loop otherwise. */
static struct {
    _Atomic enum write_state state;
    struct key_files files;
    char cluster[NAME_MAX_LENGTH + 1], settings_file[PATH_MAX_LENGTH + 1];
    char state_directory[PATH_MAX_LENGTH + 1], key_path[PATH_MAX_LENGTH + 1], password_path[PATH_MAX_LENGTH + 32];
} job;

/* Its directory can be root's, so that it must be overwritten in place, and its mode can be 0400. */
static status write_secret(const char *setting, const char *path, const char *text) {
    mode_t mode = file_options_of(path).mode;
    bool is_opened = (mode & S_IWUSR) == 0 && chmod(path, mode | S_IWUSR) == 0;
    status result = settings_write(path, text, &job.files.error);
    if (is_opened)
        (void)chmod(path, mode);
    if (result == OK)
        last_good_renew(job.state_directory, setting, text);
    return result;
}

static bool shares_key_file(const char *settings_file) {
    char cluster[NAME_MAX_LENGTH + 1], named[PATH_MAX_LENGTH + 1];
    auto_free char *text = file_read(settings_file);
    if (text == NULL || !settings_look(text, "cluster", cluster, sizeof cluster) || strcmp(cluster, job.cluster) == 0)
        return false;
    return path_is_same(settings_look(text, "key_file", named, sizeof named) ? named : CONFIG_DEFAULT_KEY,
                        job.key_path);
}

/* The member of another cluster on this host would get a key that its peers lack. */
static status check_file_is_own(struct error *error) {
    glob_t found;
    status result = OK;
    if (glob(STR_FORMAT("%s/*.yaml", dirname(STR_FORMAT("%s", job.settings_file))), 0, NULL, &found) != 0)
        return OK;
    for (size_t i = 0; i < found.gl_pathc && result == OK; i++)
        if (shares_key_file(found.gl_pathv[i]))
            result = error_set(error, "%s uses %s too; give that cluster a copy of the file, in key_file",
                               found.gl_pathv[i], job.key_path);
    globfree(&found);
    return result;
}

static status write_retired(const struct keys *keys) {
    char text[RETIRED_MAX * KEY_LINE_MAX + 1] = "";
    for (unsigned i = 0; i < keys->retired_count; i++)
        key_line(&keys->retired[i], text + strlen(text));
    return file_write(RETIRED_KEYS_PATH(job.state_directory), 0600, text, &job.files.error);
}

static void write_files(not_used void *user, not_used void *content) {
    struct key_files *files = &job.files;
    char text[KEYS_TEXT_MAX];
    files->result = files->keys.count > 0 && !files->keeps_key_file ? check_file_is_own(&files->error) : OK;
    if (files->result == OK && files->password[0] != '\0') {
        STR_SET(text, "%s\n", files->password);
        files->result = write_secret("replication.password_file", job.password_path, text);
    }
    if (files->result == OK && files->keys.count > 0) {
        point_reach("key", "write");
        keys_print(&files->keys, text);
        files->result = files->keeps_key_file ? OK : write_secret("key_file", job.key_path, text);
        if (files->result == OK && files->retires)
            files->result = write_retired(&files->keys);
        point_reach("key", "written");
    }
    explicit_bzero(text, sizeof text);
    job.state = WRITE_ENDED;
}

/* Does nothing unless the last write has been taken. */
static void key_files_write(const struct config *config, const struct key_files *files) {
    static struct background writer = BACKGROUND(write_files, NULL);
    if (job.state != WRITE_NONE)
        return;
    job.files = *files;
    memcpy(job.cluster, config->cluster, sizeof job.cluster);
    memcpy(job.settings_file, config->file, sizeof job.settings_file);
    memcpy(job.state_directory, config->data_directory, sizeof job.state_directory);
    memcpy(job.key_path, config->key_file, sizeof job.key_path);
    config_password_path(config, job.password_path, sizeof job.password_path);
    job.state = WRITE_RUNS;
    if (!background_submit(&writer, NULL))
        background_finish(&writer);
}

/* Returns true once for each write that has ended, with its result. Wipe `ret_files` after use. */
static bool key_files_take(struct key_files *ret_files) {
    if (job.state != WRITE_ENDED)
        return false;
    *ret_files = job.files;
    explicit_bzero(&job.files, sizeof job.files);
    job.state = WRITE_NONE;
    return true;
}

static bool derives_password(const struct daemon *daemon) {
    return daemon->pgctl != NULL && daemon->config->replication.password_file[0] == '\0';
}

static bool has_keys(const struct keys *keys, const uint32_t *marks, unsigned count) {
    for (unsigned i = 0; i < keys->count && i < count; i++)
        if (key_mark(&keys->list[i]) != marks[i])
            return false;
    return keys->count == count;
}

uint32_t key_change_own_mark(const struct daemon *daemon) {
    const struct keys *keys = peers_keys(daemon->peers);
    return keys->count > 0 ? key_mark(&keys->list[0]) : 0;
}

void key_change_reload(struct daemon *daemon, struct keys *keys) {
    const struct keys *former = peers_keys(daemon->peers);
    /* A step of a change keeps one key. It can also bring a retired one back. */
    bool is_step = former->count + keys->count > KEYS_MAX && keys_find(former, key_mark(&keys->list[0])) != NULL;
    if (is_step && (keys_retire(keys, former) || keys->retired_count != former->retired_count))
        key_files_write(daemon->config, &(struct key_files){.keys = *keys, .keeps_key_file = true, .retires = true});
    peers_take_keys(daemon->peers, keys);
    daemon->key_change.password_mark = key_change_own_mark(daemon);
}

/* ---- files that were written ---- */

static void take_written_files(struct daemon *daemon) {
    struct key_change *change = &daemon->key_change;
    struct key_files files;
    if (!key_files_take(&files))
        return;
    if (files.result != OK) {
        if (files.serial != 0 || strcmp(change->failure.text, files.error.text) != 0)
            log_error("could not change the key or the replication password: %s", files.error.text);
        change->failed_serial = files.serial;
        change->failure = files.error;
    } else if (files.keys.count > 0 && !files.keeps_key_file && peers_keys(daemon->peers)->count > 0) {
        peers_take_keys(daemon->peers, &files.keys);
    }
    if (files.result == OK && files.password[0] != '\0') {
        change->password_mark = files.password_mark;
        explicit_bzero(daemon->logins.password, sizeof daemon->logins.password);
        daemon->is_password_due = true;
        inbox_add(&daemon->inbox, EVENT_TICK);
    }
    explicit_bzero(&files, sizeof files);
}

static void derive_password(struct key_files *files, const struct key *key) {
    key_password(key, files->password);
    files->password_mark = key_mark(key);
}

static void use_password_of_primary(struct daemon *daemon) {
    const struct core *core = &daemon->core;
    const struct keys *keys = peers_keys(daemon->peers);
    if (keys->count == 0 || !derives_password(daemon) || core->topology.epoch == 0)
        return;
    const struct key *key =
        core_is_primary(core) ? NULL : keys_find(keys, core_observation(core, core->topology.primary.member)->key_mark);
    struct key_files files = {0};
    derive_password(&files, key != NULL ? key : &keys->list[0]);
    if (files.password_mark != daemon->key_change.password_mark)
        key_files_write(daemon->config, &files);
    explicit_bzero(&files, sizeof files);
}

/* A configuration tool can put the former file back. The next start would then use the last valid settings. */
static bool has_retired_file(const struct daemon *daemon) {
    const struct keys *used = peers_keys(daemon->peers);
    struct keys found = {0};
    bool is_retired = false;
    if (used->retired_count > 0 && used->count == 1 && keys_load(&found, daemon->config->key_file, NULL) == OK)
        for (unsigned i = 0; i < used->retired_count; i++)
            is_retired |= keys_find(&found, key_mark(&used->retired[i])) != NULL;
    explicit_bzero(&found, sizeof found);
    return is_retired;
}

void key_change_tick(struct daemon *daemon) {
    struct key_change *change = &daemon->key_change;
    take_written_files(daemon);
    if (time_now() >= change->read_at) {
        change->has_retired_file = has_retired_file(daemon);
        change->read_at = time_now() + msec(READ_EVERY_MS);
    }
    use_password_of_primary(daemon);
    if (peers_keys(daemon->peers)->count < KEYS_MAX)
        change->has_two_since = 0;
    else if (change->has_two_since == 0)
        change->has_two_since = time_now();
}

void key_change_add_problem(const struct daemon *daemon, struct problems *problems) {
    nsec since = daemon->key_change.has_two_since;
    const struct passwd *user = daemon->key_change.has_retired_file ? getpwuid(geteuid()) : NULL;
    if (daemon->key_change.has_retired_file) /* root must not follow a link of that user */
        problem_add(
            problems, "retired_key", PROBLEM_WARNING,
            STR_FORMAT("runuser -u %s -- cp %s %s", user != NULL ? user->pw_name : LAYOUT_USER,
                       SHELL_WORD(STR_FORMAT("%s/last_good/key_file", daemon->config->data_directory)),
                       SHELL_WORD(daemon->config->key_file)),
            "the key file has a retired key again; if a configuration tool writes it, give that the present key");
    if (since != 0 && time_now() > since + msec(period_ms(PERIOD_KEY_CHANGE)))
        problem_add(problems, "two_keys", PROBLEM_WARNING, "ttorch key rotate",
                    "a change of the cluster's key is not finished, so the old key is still accepted");
}

/* ---- an order ---- */

static status make_files(const struct daemon *daemon, const KeyOrder *order, struct key_files *files,
                         struct error *error) {
    const struct keys *keys = peers_keys(daemon->peers);
    struct key given = {0};
    if (keys->count == 0 || !has_keys(keys, order->expected, order->expected_count))
        return error_set(error, "its keys have changed meanwhile, as by another \"ttorch key\"");
    if (daemon->is_last_good)
        return error_set(error, "its settings file is invalid; \"ttorch doctor\" says why");
    memcpy(given.observer, keys->list[0].observer, sizeof given.observer);
    memcpy(given.bytes, order->key.bytes, order->key.size);
    for (unsigned i = 0; i < order->wanted_count; i++) {
        const struct key *key = keys_find(keys, order->wanted[i]);
        if (key == NULL && (i == 0 || key_mark(&given) != order->wanted[i]))
            return error_set(error, "it lacks the key that it is to use");
        files->keys.list[files->keys.count++] = key != NULL ? *key : given;
    }
    explicit_bzero(&given, sizeof given);
    files->retires = keys_retire(&files->keys, keys);
    if (derives_password(daemon))
        derive_password(files, &files->keys.list[0]);
    else if (daemon->pgctl != NULL)
        memcpy(files->password, order->password, sizeof files->password);
    return OK;
}

static const char *name_step(const KeyOrder *order) {
    return order->wanted_count > order->expected_count   ? "accept a new key too"
           : order->wanted_count < order->expected_count ? "reject the other key"
                                                         : "use the other key";
}

static void ignore_outcome(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    (void)user, (void)outcome, (void)index, (void)why;
}

/* Each member logs each step. The history gets one line. */
static void record_step(struct daemon *daemon, const KeyOrder *order, const char *origin) {
    const char *by = STR_FORMAT(
        "%s%s", origin, order->person[0] != '\0' ? STR_FORMAT(" (sudo: %s)", person_read(order->person).name) : "");
    log_notice("audit: key rotate (%s) by %s", name_step(order), by);
    if (order->wanted_count != order->expected_count || !core_is_primary(&daemon->core))
        return;
    Command *command = &(Command){.version = daemon->replica.topology.protocol,
                                  .wall_ms = daemon->core.wall_ms,
                                  .which_body = Command_note_tag,
                                  .body.note.member = daemon->core.self};
    command_set_reason(command, "the cluster's key is changed by %s", by);
    propose_command(daemon, command, NOTE_WITHIN_MS, ignore_outcome);
}

static status carry_out_order(struct daemon *daemon, const KeyOrder *order, const char *origin, struct error *error) {
    struct key_change *change = &daemon->key_change;
    struct key_files files = {.serial = order->serial};
    take_written_files(daemon);
    if (order->wanted_count == 0 || has_keys(peers_keys(daemon->peers), order->wanted, order->wanted_count))
        return OK;
    if (order->serial == change->failed_serial)
        return error_set(error, "%s", change->failure.text);
    status result = make_files(daemon, order, &files, error);
    if (result == OK)
        key_files_write(daemon->config, &files);
    if (result == OK && order->serial != change->logged_serial)
        record_step(daemon, order, origin);
    change->logged_serial = order->serial;
    explicit_bzero(&files, sizeof files);
    return result;
}

static KeyReport answer_order(struct daemon *daemon, const KeyOrder *order, const char *origin) {
    KeyReport report = {.serial = order->serial, .derives_password = derives_password(daemon)};
    struct error error;
    if (carry_out_order(daemon, order, origin, &error) != OK)
        STR_SET(report.refusal, "%.*s", (int)sizeof report.refusal - 1, error.text);
    const struct keys *keys = peers_keys(daemon->peers);
    for (; report.marks_count < keys->count; report.marks_count++)
        report.marks[report.marks_count] = key_mark(&keys->list[report.marks_count]);
    report.programs = peers_count_programs(daemon->peers);
    report.has_withdrawn_link = peers_have_withdrawn_link(daemon->peers);
    return report;
}

bool key_change_hear(struct daemon *daemon, const char *from, Message *message) {
    if (message->which_body != Message_key_order_tag && message->which_body != Message_key_report_tag)
        return false;
    const Member *sender = topology_member_named(&daemon->core.topology, from);
    if (sender == NULL || daemon->ending)
        return true;
    if (message->which_body == Message_key_report_tag) {
        daemon->key_change.observers[member_place(sender->id)] = message->body.key_report;
    } else if (!sender->observer && daemon->config->members[daemon->config->self].observer) {
        KeyReport report =
            answer_order(daemon, &message->body.key_order, STR_FORMAT("member %s on %s", from, daemon->config->member));
        send_message(daemon, from, &(Message){.which_body = Message_key_report_tag, .body.key_report = report});
        explicit_bzero(&message->body.key_order, sizeof message->body.key_order);
    }
    return true;
}

static KeyReport locate(const Peer *peer, const KeyOrder *order) {
    KeyReport report = {.serial = order->serial, .port = peer != NULL ? peer->peer_port : 0};
    STR_SET(report.host, "%s", peer != NULL ? peer->peer_host : "");
    return report;
}

/* An observer's report is its last one. The command repeats its order until the serial fits. */
static KeyReport serve_order(struct daemon *daemon, const struct connection *connection, const KeyOrder *order) {
    const Member *target = topology_member_named(&daemon->core.topology, order->member);
    KeyReport refused = {.serial = order->serial};
    if (daemon->ending || !(daemon->core.synced || daemon->core.removed))
        return (KeyReport){0};
    if (order->cluster_id != daemon->core.topology.cluster_id) { /* a copy has the same key and the same names */
        STR_SET(refused.refusal, "another cluster answers at its address");
        return refused;
    }
    if (target == NULL || target->id != order->member_id || daemon->core.removed) {
        STR_SET(refused.refusal, "a host that was removed or replaced answers for it");
        return refused;
    }
    if (order->locates)
        return locate(topology_peer(&daemon->core.topology, target->id), order);
    if (target->id == daemon->core.self)
        return answer_order(daemon, order,
                            STR_FORMAT("member %s on %s from %s", connection->caller, order->member, connection->name));
    if (!target->observer) {
        STR_SET(refused.refusal, "%s answers at its address", daemon->config->member);
        return refused;
    }
    send_message(daemon, target->name, &(Message){.which_body = Message_key_order_tag, .body.key_order = *order});
    return daemon->key_change.observers[member_place(target->id)];
}

status key_change_serve(struct daemon *daemon, struct connection *connection, const uint8_t *bytes, size_t length,
                        struct error *error) {
    KeyOrder order = KeyOrder_init_zero;
    uint8_t answer[KeyReport_size];
    pb_istream_t input = pb_istream_from_buffer(bytes, length);
    pb_ostream_t output = pb_ostream_from_buffer(answer, sizeof answer);
    if (connection->of_observer || connection->channel == NULL)
        return error_set(error, "only a voter's host may change the key");
    if (!pb_decode(&input, KeyOrder_fields, &order))
        return error_set(error, "malformed order to change the key");
    KeyReport report = serve_order(daemon, connection, &order);
    explicit_bzero(&order, sizeof order);
    bool is_encoded = pb_encode(&output, KeyReport_fields, &report);
    require(is_encoded);
    connection_send(connection, FRAME_PROGRAM, answer, output.bytes_written);
    connection_refuse(connection);
    return OK;
}
