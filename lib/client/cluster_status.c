#include "client/cluster_status.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "client/text.h"
#include "model/jobs.h"

/* ---- jobs ---- */

status job_check_not_paused(const struct cluster_status *cluster, struct error *error) {
    if (cluster->paused == NULL)
        return OK;
    return error_set(error, PAUSED_WORDS);
}

json_t *job_find_end(const struct client *client, int64_t number, struct error *error) {
    json_auto_t *jobs = NULL;
    if (client_get(client, "/v1/jobs/results", &jobs, error) != OK)
        return NULL;
    return json_incref((json_t *)row_numbered(json_object_get(jobs, "ended"), number));
}

/* ---- the status ---- */

bool flag_of(const json_t *json, const char *key) { return json_is_true(json_object_get(json, key)); }

const json_t *row_where(const json_t *rows, const char *key, const char *text) {
    EACH_ROW(row, rows)
        if (strcmp(text_of(row, key), text) == 0)
            return row;
    return NULL;
}

const json_t *row_numbered(const json_t *rows, int64_t number) {
    EACH_ROW(row, rows)
        if (number_of(row, "number") == number)
            return row;
    return NULL;
}

bool texts_have(const json_t *texts, const char *text) {
    for (size_t i = 0; i < json_array_size(texts); i++)
        if (strcmp(json_string_value(json_array_get(texts, i)), text) == 0)
            return true;
    return false;
}

/* NULL also for JSON's null. */
static const json_t *part_of(const json_t *json, const char *key) {
    const json_t *part = json_object_get(json, key);
    return json_is_null(part) ? NULL : part;
}

static struct member_status decode_member(const json_t *json) {
    return (struct member_status){
        .name = text_of(json, "name"),
        .host = text_of(json, "host"),
        .hostaddr = text_of(json, "hostaddr"),
        .zone = text_of(json, "zone"),
        .site = text_of(json, "site"),
        .duty = text_of(json, "duty"),
        .state = text_of(json, "state"),
        .sync = text_of(json, "sync"),
        .upstream = text_of(json, "upstream"),
        .lsn = text_of(json, "lsn"),
        .activity = text_of(json, "activity"),
        .trouble = text_of(json, "trouble"),
        .long_work = text_of(json, "long_work"),
        .why_no_readers = text_of(json, "why_no_readers"),
        .why_not_next = text_of(json, "why_not_next"),
        .why_not_remedy = text_of(json, "why_not_remedy"),
        .without_it = text_of(json, "without_it"),
        .id = number_of(json, "id"),
        .port = number_of(json, "port"),
        .priority = number_of(json, "priority"),
        .protocol = number_of(json, "protocol"),
        .timeline = number_of(json, "timeline"),
        .lag_bytes = number_of(json, "lag_bytes"),
        .lag_ms = number_of(json, "lag_ms"),
        .server_version = number_of(json, "server_version"),
        .age_ms = number_of(json, "age_ms"),
        .backup_bytes = number_of(json, "backup_bytes"),
        .progress_mark = number_of(json, "progress_mark"),
        .votes = flag_of(json, "votes"),
        .leaves = flag_of(json, "leaves"),
        .maintenance = flag_of(json, "maintenance"),
        .majority_needs_it = flag_of(json, "majority_needs_it"),
        .pending_restart = flag_of(json, "pending_restart"),
        .restart_lowers = flag_of(json, "restart_lowers"),
        .archive_off = flag_of(json, "archive_off"),
        .backs_up = flag_of(json, "backs_up"),
        .lacks_unarchived_wal = flag_of(json, "lacks_unarchived_wal"),
        .hidden = flag_of(json, "hidden"),
        .problems = part_of(json, "problems"),
        .reached_by = part_of(json, "reached_by"),
        .not_reached_by = part_of(json, "not_reached_by"),
        .delay = part_of(json, "delay"),
        .slots_not_ready = part_of(json, "slots_not_ready"),
    };
}

struct cluster_status *status_decode(json_t *json) {
    const json_t *members = json_object_get(json, "members");
    struct cluster_status *cluster = memory_zeroed(sizeof *cluster);
    *cluster = (struct cluster_status){
        .json = json,
        .cluster = text_of(json, "cluster"),
        .cluster_id = text_of(json, "cluster_id"),
        .self = text_of(json, "self"),
        .version = text_of(json, "version"),
        .leader = text_of(json, "leader"),
        .site = text_of(json, "site"),
        .remote_votes = flag_of(json, "remote_votes"),
        .primary = text_of(json, "primary"),
        .waiting = text_of(json, "waiting"),
        .durability = text_of(json, "durability"),
        .failover_mode = text_of(json, "failover_mode"),
        .unwaited = text_of(json, "unwaited"),
        .unwaited_remedy = text_of(json, "unwaited_remedy"),
        .direct_clients = text_of(json, "direct_clients"),
        .unlogged = text_of(json, "unlogged"),
        .libraries = text_of(json, "libraries"),
        .superuser = text_of(json, "superuser"),
        .tls_options = text_of(json, "tls_options"),
        .protocol = number_of(json, "protocol"),
        .index = number_of(json, "index"),
        .term = number_of(json, "term"),
        .epoch = number_of(json, "epoch"),
        .timeline = number_of(json, "timeline"),
        .newest_timeline = number_of(json, "newest_timeline"),
        .time_ms = number_of(json, "time_ms"),
        .since_ms = number_of(json, "since_ms"),
        .lease_ms = number_of(json, "lease_ms"),
        .standbys_needed = number_of(json, "standbys_needed"),
        .commits_wait_ms = number_of(json, "commits_wait_ms"),
        .max_loss_bytes = number_of(json, "max_loss_bytes"),
        .possible_loss_bytes = number_of(json, "possible_loss_bytes"),
        .fresh = flag_of(json, "fresh"),
        .side = json_object_get(json, "side"),
        .stranded = flag_of(json, "stranded"),
        .open = flag_of(json, "open"),
        .sealed = flag_of(json, "sealed"),
        .restoring = flag_of(json, "restoring"),
        .released = flag_of(json, "released"),
        .staging = json_object_get(json, "staging"),
        .unclaimed = flag_of(json, "unclaimed"),
        .lease_ended = flag_of(json, "lease_ended"),
        .degraded = flag_of(json, "degraded"),
        .weakened = flag_of(json, "weakened"),
        .own_archive = flag_of(json, "own_archive"),
        .raft_log_lost = flag_of(json, "raft_log_lost"),
        .file_damaged = flag_of(json, "file_damaged"),
        .lacks_vote = json_is_false(json_object_get(json, "voter")),
        .backup = part_of(json, "backup"),
        .following = part_of(json, "following"),
        .upgrade = part_of(json, "upgrade"),
        .paused = part_of(json, "paused"),
        .takeover = part_of(json, "takeover"),
        .switchover = part_of(json, "switchover"),
        .failover = part_of(json, "failover"),
        .quick = part_of(json, "quick"),
        .jobs = part_of(json, "jobs"),
        .rules = part_of(json, "rules"),
        .conditions = part_of(json, "conditions"),
        .publishing = part_of(json, "publishing"),
        .members = memory_resize(NULL, json_array_size(members) + 1, sizeof *cluster->members),
    };
    cluster->members_end = cluster->members;
    for (size_t i = 0; i < json_array_size(members); i++)
        *cluster->members_end++ = decode_member(json_array_get(members, i));
    *cluster->members_end = decode_member(NULL);
    return cluster;
}

status status_get(const struct client *client, struct cluster_status **ret_cluster, struct error *error) {
    json_t *json;
    if (client_get(client, "/v1/status", &json, error) != OK)
        return FAILED;
    *ret_cluster = status_decode(json);
    return OK;
}

void status_free(struct cluster_status *cluster) {
    if (cluster == NULL)
        return;
    json_decref(cluster->json);
    free(cluster->members);
    free(cluster);
}

const struct member_status *status_member(const struct cluster_status *cluster, const char *name) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (strcmp(member->name, name) == 0)
            return member;
    return cluster->members_end;
}

bool status_has_sites(const struct cluster_status *cluster) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (strcmp(member->site, cluster->members->site) != 0)
            return true;
    return false;
}

bool status_is_remote(const struct cluster_status *cluster, const struct member_status *member) {
    return *cluster->site != '\0' && strcmp(member->site, cluster->site) != 0;
}

bool status_admits_clients(const struct cluster_status *cluster) {
    return cluster->open && !status_member(cluster, cluster->primary)->hidden;
}

bool status_accepts_writes(const struct cluster_status *cluster) {
    return status_admits_clients(cluster) && strcmp(status_member(cluster, cluster->primary)->state, "running") == 0;
}

const char *status_slot_not_ready(const struct cluster_status *cluster, const char *name) {
    return json_string_value(json_array_get(status_member(cluster, name)->slots_not_ready, 0));
}

bool status_is_left_behind(const struct cluster_status *cluster, const struct member_status *member) {
    return row_where(json_object_get(cluster->json, "left_behind"), "name", member->name) != NULL;
}

bool member_is_silent(const struct member_status *member) {
    return STR_IS_ONE_OF(member->state, "unreachable", "unknown");
}

bool member_answers(const struct member_status *member) {
    return !member_is_silent(member) && strcmp(member->state, "invited") != 0;
}

bool member_sorts_otherwise(const struct member_status *member) {
    return strcmp(member->duty, "primary") != 0 && row_where(member->problems, "kind", "sort_order") != NULL;
}

bool member_follows(const struct member_status *member) {
    return STR_IS_ONE_OF(member->state, "streaming", "replaying", "replay stopped");
}

bool holds_data(const struct member_status *member) {
    return strcmp(member->duty, "witness") != 0 && *member->host != '\0';
}
