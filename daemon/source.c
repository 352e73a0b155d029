#include "daemon/source.h"

#include <errno.h>
#include <jansson.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/names.h"
#include "orchestrator/follow/follower.h"
#include "worker/worker.h"

#define LOOK_EVERY       msec(3000)
#define LOOK_SOON        msec(1000) /* while this member does not stream */
#define LOOK_DEADLINE_MS 60000

/* ---- the watch ---- */

#define EVERY       msec(10000)
#define DEADLINE_MS 60000
#define WATCHED_S   (7 * 86400)

#define ADDRESS_PATH(daemon) STR_FORMAT("%s/watched_source", (daemon)->config->data_directory)

/* Returns the connection string, which the caller frees; NULL if there is nothing to watch. The file is not flushed,
 * because the loop must not wait for the disk. */
static char *keep_address(const struct daemon *daemon) {
    const struct file_options options = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1, .no_fsync = true};
    const char *path = ADDRESS_PATH(daemon), *followed = daemon->core.history.source.conninfo;
    struct error error;
    struct stat file;
    if (daemon->core.topology.follows) {
        if (file_replace(path, &options, followed, &error) != OK)
            log_warning("%s", error.text);
        return strdup(followed);
    }
    if (stat(path, &file) == 0 && (time_t)(daemon->core.wall_ms / 1000) > file.st_mtime + WATCHED_S)
        (void)unlink(path);
    return file_read(path);
}

static void on_ended(void *user, const struct child_result *result) {
    struct source_watch *watch = user;
    if (result->exit_status == 0)
        STR_SET(watch->host, "%.*s", (int)strcspn(result->output, "\n"), result->output);
}

/* A host of the source can have become a member since. The caller frees the text. */
static char *describe_watch(const struct daemon *daemon, const char *conninfo) {
    const Topology *topology = &daemon->core.topology;
    char place[HOST_MAX_LENGTH + 12];
    json_t *members = json_array();
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        host_place(place, sizeof place, member->postgres_host, member->postgres_port);
        json_array_append_new(members, json_string(place));
    }
    json_auto_t *json = json_pack("{s:s, s:s, s:b, s:o}", "conninfo", conninfo, "passfile",
                                  STR_FORMAT("%s/" SOURCE_PASSWORD_FILE, daemon->config->data_directory), "follows",
                                  topology->follows, "members", members);
    return json_dumps(json, JSON_COMPACT);
}

static void begin_watch(struct daemon *daemon, const char *conninfo) {
    auto_free char *input = describe_watch(daemon, conninfo);
    struct error error;
    const char *const argv[] = WORKER_ARGV(WORKER_SOURCE_DANGER, "", "");
    const struct child_config child = {.argv = argv,
                                       .input = input,
                                       .drops_errors = true,
                                       .deadline_ms = DEADLINE_MS,
                                       .ended = on_ended,
                                       .user = &daemon->source_watch};
    if (child_spawn(&daemon->source_watch.child, daemon->loop, &child, &error) != OK)
        log_warning("could not check the source: %s", error.text);
}

void source_watch_tick(struct daemon *daemon) {
    struct source_watch *watch = &daemon->source_watch;
    const struct core *core = &daemon->core;
    if (!core->synced || daemon->pgctl == NULL || daemon->ending)
        return;
    if (watch->follows != core->topology.follows) {
        child_cancel(&watch->child);
        *watch = (struct source_watch){.follows = core->topology.follows};
    }
    if (watch->child != NULL || time_now() < watch->again_at)
        return;
    auto_free char *conninfo = keep_address(daemon);
    watch->again_at = conninfo != NULL ? time_now() + EVERY : NSEC_NEVER;
    if (conninfo != NULL && (watch->follows ? core->facts.streaming : core_is_primary(core)))
        begin_watch(daemon, conninfo);
    else
        watch->host[0] = '\0';
}

void source_watch_problem(const struct daemon *daemon, struct problems *problems) {
    const struct source_watch *watch = &daemon->source_watch;
    if (watch->host[0] != '\0' && watch->follows)
        problem_add(problems, "source_sync", PROBLEM_WARNING,
                    "replace the * with the names of the source's own standbys", "%s " SOURCE_ANY_STANDBY_WORDS,
                    watch->host);
    else if (watch->host[0] != '\0')
        problem_add(
            problems, "source_runs", PROBLEM_WARNING,
            STR_FORMAT("stop it; if it is meant to run, remove %s on each member", ADDRESS_PATH(daemon)),
            "%s accepts connections again: if that is still the old source, its writes never reach this cluster",
            watch->host);
}

/* ---- the look ---- */

#define OWN_FILE(config, name) STR_FORMAT("%s/" name, (config)->data_directory)

/* ---- files ---- */

status source_read_first(const struct config *config, Source *ret_source, struct error *error) {
    const char *path = OWN_FILE(config, SOURCE_FIRST_FILE), *conninfo, *password, *hosts, *prefix;
    json_int_t version, identifier;
    *ret_source = (Source){0};
    auto_free char *text = file_read(path);
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    json_auto_t *json = json_loads(text, 0, NULL);
    if (json_unpack(json, "{s:s, s:s, s:s, s:s, s:I, s:I}", "conninfo", &conninfo, "password", &password, "hosts",
                    &hosts, "slot_prefix", &prefix, "server_version", &version, "system_identifier", &identifier) != 0)
        return error_set(error, "%s is damaged", path);
    *ret_source = (Source){.server_version = (uint32_t)version, .system_identifier = (uint64_t)identifier};
    STR_SET(ret_source->conninfo, "%s", conninfo);
    STR_SET(ret_source->password, "%s", password);
    STR_SET(ret_source->hosts, "%s", hosts);
    STR_SET(ret_source->slot_prefix, "%s", prefix);
    return source_judge(ret_source, error);
}

/* Each ttorchd writes the file again, so it is not flushed. */
static status write_password(const struct daemon *daemon, struct error *error) {
    const Source *source = &daemon->core.history.source;
    const struct file_options options = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1, .no_fsync = true};
    char line[2 * sizeof source->password + 16] = "*:*:*:*:";
    for (const char *at = source->password; *at != '\0'; at++)
        STR_ADD(line, "%s%c", *at == ':' || *at == '\\' ? "\\" : "", *at);
    STR_ADD(line, "\n");
    status result = file_replace(OWN_FILE(daemon->config, SOURCE_PASSWORD_FILE), &options, line, error);
    explicit_bzero(line, sizeof line);
    return result;
}

/* ---- looks ---- */

static void tell_core(struct daemon *daemon, SourceReport *report) {
    report->number = daemon->source.number;
    text_clean(report->reason);
    struct event *event = &inbox_add(&daemon->inbox, EVENT_LOOKED)->event;
    event->looked.report = *report;
    event->looked.began_at = daemon->source.began_at;
    daemon->source.again_at = time_now() + (daemon->core.facts.streaming ? LOOK_EVERY : LOOK_SOON);
}

static void tell_failure(struct daemon *daemon, const struct error *error) {
    SourceReport report = {.state = SOURCE_UNREACHABLE, .has_slots = true};
    STR_SET(report.reason, "it could not be checked: %.150s", error->text);
    tell_core(daemon, &report);
}

static void on_looked(void *user, const struct child_result *result) {
    struct error error = {"\"ttorch\" is of another release"};
    json_auto_t *json = json_loads(result->output, 0, NULL);
    int state, ends_cleanly, is_shut_out, has_slots;
    json_int_t timeline, lsn;
    const char *reason;
    if (child_succeeded(result, &error) == FAILED ||
        json_unpack(json, "{s:i, s:I, s:I, s:b, s:b, s:b, s:s}", "state", &state, "timeline", &timeline, "lsn", &lsn,
                    "ends_cleanly", &ends_cleanly, "is_shut_out", &is_shut_out, "has_slots", &has_slots, "reason",
                    &reason) != 0) {
        tell_failure(user, &error);
        return;
    }
    SourceReport report = {.state = (SourceState)state,
                           .newest = {(uint32_t)timeline, (uint64_t)lsn},
                           .ends_cleanly = ends_cleanly != 0,
                           .was_shut_out = is_shut_out != 0,
                           .has_slots = has_slots != 0};
    STR_SET(report.reason, "%s", reason);
    tell_core(user, &report);
}

/* The caller frees the text. */
static char *describe_look(const struct daemon *daemon) {
    const struct core *core = &daemon->core;
    const struct config *config = daemon->config;
    const Source *source = &core->history.source;
    Position end = core->standby.detached.position;
    char slot[SOURCE_SLOT_MAX];
    json_t *kept = json_array();
    for (unsigned i = 0; i < core->topology.members_count && source->step != SOURCE_GIVEN_UP; i++)
        json_array_append_new(kept, json_string(source_slot_name(source, core->topology.members[i].name, slot)));
    json_auto_t *json = json_pack(
        "{s:s, s:s, s:I, s:i, s:s, s:s, s:o, s:s, s:s, s:I, s:I}", "conninfo", source->conninfo, "passfile",
        OWN_FILE(config, SOURCE_PASSWORD_FILE), "system_identifier", (json_int_t)source->system_identifier, "step",
        (int)source->step, "slot_prefix", source->slot_prefix, "slot", source_slot_name(source, config->member, slot),
        "kept", kept, "programs", config->postgresql.bin_directory, "data_directory", config->postgresql.data_directory,
        "timeline", (json_int_t)end.timeline, "lsn", (json_int_t)end.lsn);
    return json_dumps(json, JSON_COMPACT);
}

static status begin_look(struct daemon *daemon, struct error *error) {
    const char *const argv[] = WORKER_ARGV(WORKER_SOURCE_LOOK, "", "");
    bool is_new = daemon->source.number != daemon->core.history.source.number;
    daemon->source.number = daemon->core.history.source.number;
    daemon->source.began_at = time_now();
    if (is_new || daemon->core.following.report.state != SOURCE_WRITES)
        if (write_password(daemon, error) == FAILED)
            return FAILED;
    auto_free char *input = describe_look(daemon);
    const struct child_config config = {.argv = argv,
                                        .input = input,
                                        .drops_errors = true,
                                        .deadline_ms = LOOK_DEADLINE_MS,
                                        .ended = on_looked,
                                        .user = daemon};
    return child_spawn(&daemon->source.child, daemon->loop, &config, error);
}

void source_settle(struct daemon *daemon) {
    const struct core *core = &daemon->core;
    struct error error;
    if (core->synced && !daemon->source.has_read_first) {
        (void)unlink(OWN_FILE(daemon->config, SOURCE_FIRST_FILE));
        daemon->source.has_read_first = true;
    }
    if (core->synced && !core->topology.follows && !daemon->source.has_ended) {
        (void)unlink(OWN_FILE(daemon->config, SOURCE_PASSWORD_FILE));
        child_cancel(&daemon->source.child);
        daemon->source.has_ended = true;
    }
    if (daemon->source.child != NULL || !follower_may_look(core))
        return;
    bool is_due = daemon->source.number != core->history.source.number || time_now() >= daemon->source.again_at;
    if (is_due && begin_look(daemon, &error) == FAILED)
        tell_failure(daemon, &error);
}
