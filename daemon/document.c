#include "daemon/document.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "config/common.h"
#include "daemon/propose.h"
#include "daemon/stored/saved_settings.h"
#include "model/formats/change_record.h"
#include "model/jobs.h"
#include "model/window.h"
#include "orchestrator/suspicion.h"

#define AGAIN_AFTER (1 * NSEC_PER_SEC) /* a full disk may have room again */

void document_changes(struct daemon *daemon, uint64_t index, const Command *command) {
    const ChangeDocument *change = &command->body.change_document;
    uint64_t before = daemon->document->index;
    /* What it hears after a start may be long ago: ALTER SYSTEM may have been typed since. */
    if (daemon->core.synced && command->which_body == Command_change_document_tag && change->step == DOCUMENT_RECORD &&
        change->draft == daemon->document->draft) {
        free(daemon->recorded);
        daemon->recorded = strdup(daemon->document->draft_text);
    }
    document_apply(daemon->document, index, command);
    daemon->document_due |= daemon->document->index != before;
}

void document_replaced(struct daemon *daemon) { daemon->document_due = true; }

static void try_again_later(struct daemon *daemon, const struct error *why) {
    if (strcmp(daemon->document_trouble.text, why->text) != 0)
        log_error("could not apply the cluster's settings: %s", why->text);
    daemon->document_trouble = *why;
    daemon->document_again_at = time_now() + AGAIN_AFTER;
    daemon->document_due = true;
}

/* The file stays when ttorchd ends: a member that starts alone has the settings that it knew last. */
static enum document_news write_settings(struct daemon *daemon) {
    struct error error;
    char path[PATH_MAX_LENGTH + 32];
    config_cluster_path(daemon->config, path, sizeof path);
    auto_free char *before = file_read(path);
    bool is_unreadable = before == NULL && errno != ENOENT;
    const char *former = before != NULL ? before : "", *now = daemon->document->settings;
    enum document_news news = is_unreadable                 ? DOCUMENT_HAS_OURS
                              : strcmp(former, now) == 0    ? DOCUMENT_IS_SAME
                              : common_is_same(former, now) ? DOCUMENT_HAS_PARAMETERS
                                                            : DOCUMENT_HAS_OURS;
    daemon->document_due = false;
    if (news != DOCUMENT_IS_SAME && file_write(path, 0600, now, &error) == FAILED) {
        try_again_later(daemon, &error);
        news = DOCUMENT_IS_SAME;
    } else {
        daemon->document_trouble.text[0] = '\0';
    }
    return news;
}

/* Somebody may have removed the file, or changed its owner. */
static void look_at_file(struct daemon *daemon) {
    char path[PATH_MAX_LENGTH + 32];
    if (daemon->document_due || time_now() < daemon->document_look_at)
        return;
    daemon->document_look_at = time_now() + AGAIN_AFTER;
    config_cluster_path(daemon->config, path, sizeof path);
    daemon->document_due = access(path, R_OK) != 0 && (errno != ENOENT || daemon->document->settings[0] != '\0');
}

enum document_news document_settle(struct daemon *daemon) {
    if (!daemon->core.synced)
        return DOCUMENT_IS_SAME;
    look_at_file(daemon);
    if (daemon->pgctl != NULL && daemon->document->trial != 0 && daemon->document->trial != daemon->tried) {
        daemon->tried = daemon->document->trial;
        pgctl_thread_try(daemon->pgctl, daemon->tried, daemon->document->draft_text);
    }
    return daemon->document_due && time_now() >= daemon->document_again_at ? write_settings(daemon) : DOCUMENT_IS_SAME;
}

static void save_for_backups(struct daemon *daemon) {
    const struct core *core = &daemon->core;
    if (daemon->pgctl == NULL || !core->synced || daemon->saved_index == core->topology.index)
        return;
    daemon->saved_index = core->topology.index;
    auto_free char *text = saved_settings_text(daemon->config, &core->topology, &core->history, daemon->document);
    pgctl_thread_save_settings(daemon->pgctl, text);
    struct error error;
    if (core->history.backup.settings.size > 0 && saved_settings_note_change(daemon->config, text, &error) != OK)
        log_warning("changed settings may wait for the next regular backup: %s", error.text);
}

void document_settled(struct daemon *daemon) {
    save_for_backups(daemon);
    if (daemon->pgctl == NULL || daemon->document_due)
        return;
    if (daemon->checked != daemon->document->index) {
        daemon->checked = daemon->document->index;
        pgctl_thread_check_settings(daemon->pgctl, daemon->checked);
    }
    if (daemon->recorded == NULL)
        return;
    pgctl_thread_forget_altered(daemon->pgctl, daemon->recorded);
    free(daemon->recorded);
    daemon->recorded = NULL;
}

/* ---- operators ---- */

static void recorded(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    struct daemon *daemon = user;
    api_answer_callback *answer = daemon->document_asked.answer;
    struct api_answer said = {.http_status = outcome == CONSENSUS_COMMITTED ? 202 : 503, .number = index};
    if (outcome != CONSENSUS_COMMITTED)
        STR_SET(said.text, "the settings %s: %.200s",
                outcome == CONSENSUS_UNKNOWN ? "may not have been recorded, see \"ttorch config history\""
                                             : "could not be recorded",
                why != NULL ? why : "check that a majority of the members is running");
    daemon->document_asked.answer = NULL;
    answer(daemon->document_asked.context, &said);
}

/* Returns what release 0.3.0 would silently leave undone of this change; NULL = nothing. */
static const char *find_unknown_to_older(const ChangeDocument *change) {
    static const char *const names[][2] = {{" " HBA_REMOVED_LIST " ", "remove this line of pg_hba.conf"},
                                           {" drain_timeout ", "use drain_timeout"},
                                           {" http.listen ", "take http.listen from the cluster"},
                                           {" publish.router_host ", "use publish.router_host"}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (memmem(change->text.bytes, change->text.size, names[i][0], strlen(names[i][0])) != NULL)
            return names[i][1];
    return NULL;
}

/* Older releases would take it for a parameter of PostgreSQL. */
static bool names_window(const ChangeDocument *change) {
    static const char name[] = " maintenance_window ";
    return memmem(change->text.bytes, change->text.size, name, strlen(name)) != NULL;
}

static bool changes_cluster_settings(const struct api_request *request) {
    return request->has_durability || request->settings.lease_ms != 0 || request->has_max_loss || request->has_failover;
}

static status check_request(const struct daemon *daemon, const struct api_request *request, struct error *error) {
    uint32_t protocol = daemon->replica.topology.protocol;
    if (daemon->document_asked.answer != NULL || !daemon->core.synced || protocol < 2)
        return error_set(error, "this member cannot change settings now: it has no contact with the majority, or "
                                "another host still runs an older ttorchd");
    if (core_is_observer(&daemon->core))
        return error_set(error, CORE_HAS_NO_VOTE, daemon->config->member);
    const char *ignored = protocol < PROTOCOL_OF_GRANTS ? find_unknown_to_older(&request->document) : NULL;
    if (ignored != NULL)
        return error_set(error, "another host still runs an older ttorchd, which cannot %s; upgrade all members first",
                         ignored);
    if (protocol < PROTOCOL_OF_WINDOWS && names_window(&request->document))
        return error_set(
            error,
            "another host still runs an older ttorchd, which has no maintenance window; upgrade all members first");
    if (protocol < PROTOCOL_OF_GRANTS && changes_cluster_settings(request))
        return error_set(error, "another host still runs an older ttorchd; use /v1/settings");
    if (suspicion_check_setting(&daemon->core, request->settings.failover, error) != OK)
        return FAILED;
    return document_has_room(daemon->document, &request->document, error);
}

void document_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                      void *context) {
    const Topology *topology = &daemon->replica.topology;
    struct error error;
    if (check_request(daemon, request, &error) != OK) {
        answer_text(answer, context, daemon->document_asked.answer != NULL ? 429 : 409, error.text);
        return;
    }
    Command *command = &(Command){.wall_ms = time_wall_ms(), .which_body = Command_change_document_tag};
    command->version = topology->protocol;
    command->epoch = topology->epoch;
    command->body.change_document = request->document;
    if (changes_cluster_settings(request))
        command->body.change_document.settings = settings_ask(topology, &request->settings, request->has_durability,
                                                              request->has_max_loss, request->has_failover);
    if (request->document.step == DOCUMENT_RECORD)
        command_set_reason(command, CHANGE_RECORD_HEAD "%.120s", request->by, request->reason);
    daemon->document_asked = (struct asked){answer, context};
    propose_command(daemon, command, 5000, recorded);
}
