/* A change of the cluster's settings, from the first line to the last restart. */
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>

#include "base/str.h"
#include "base/time.h"
#include "cli/common/job.h"
#include "cli/common/plan.h"
#include "cli/config/config_order.h"
#include "cli/config/config_request.h"
#include "cli/operate/restart.h"
#include "client/cluster_status.h"
#include "client/config_core.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "client/waiter.h"
#include "config/config.h"
#include "config/variables.h"
#include "model/document.h"

#define LINES_SHOWN    20 /* of a plan that needs no confirmation */
#define STRICT_WITHIN  (30 * NSEC_PER_SEC)
#define LOADED_WITHIN  (5 * NSEC_PER_SEC)
#define PENDING_WITHIN (10 * NSEC_PER_SEC)
#define RESTART_S      3600

/* ---- durability, lease, max_loss and failover, which have a command of their own ---- */

/* The line is "+all lease 2s". False: it is another setting. */
static bool take_core(const char *line, json_t *core, status *ret_result, struct error *error) {
    struct document_line setting;
    char value[64];
    *ret_result = OK;
    if (document_next(line + 1, &setting) == NULL || !config_is_core(setting.name))
        return false;
    STR_SET(value, "%.*s", (int)setting.length, setting.value);
    if (strcmp(setting.scope, "all") != 0)
        *ret_result =
            error_set(error, "%s is the same for all members; omit --member, --primary and --standbys", setting.name);
    else if (line[0] != '+')
        *ret_result = error_set(error, "%s always has a value; set another one instead", setting.name);
    else
        *ret_result = config_core_read(setting.name, value, core, error);
    return true;
}

static status refuse_long_line(const char *line, struct error *error) {
    struct document_line setting = {.name = ""};
    (void)document_next(line + 1, &setting);
    return error_set(error, "%s: a name and its value can have at most %d bytes", setting.name, DRAFT_PART_BYTES - 40);
}

/* Moves their lines from the text to `ret_core`. Both are to be freed. What is removed comes first: it makes room for
 * what is added. */
static status split_text(const char *text, char **ret_draft, json_t **ret_core, struct error *error) {
    status result = OK;
    FILE *out = STR_STREAM_REQUIRED(ret_draft);
    *ret_core = json_object();
    for (unsigned adds = 0; adds < 2; adds++)
        for (const char *at = text; *at != '\0' && result == OK; at = str_next_line(at))
            if (strcspn(at, "\n") >= DRAFT_PART_BYTES)
                result = refuse_long_line(at, error);
            else if ((at[0] != '-') == adds && !take_core(at, *ret_core, &result, error))
                fprintf(out, "%.*s\n", (int)strcspn(at, "\n"), at);
    fclose(out);
    return result;
}

/* ---- the plan ---- */

/* Observers try nothing. What is for all members is for them, too. */
static void mark_observers(struct cluster_status *cluster) {
    for (struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (strcmp(member->duty, "observer") == 0 && holds_data(member))
            member->pending_restart = true;
    }
}

/* Marks in the status which members would wait for a restart after the change. Returns how many these are. */
static unsigned mark_restarts(struct cluster_status *cluster, const json_t *trials) {
    unsigned restarts = 0;
    for (struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        const json_t *trial = row_where(trials, "member", member->name);
        if (!flag_of(trial, "restarts"))
            continue;
        restarts++;
        member->pending_restart = true;
        member->restart_lowers |= flag_of(trial, "lowers");
    }
    return restarts;
}

/* The command after which the user's archive_command counts; NULL if it does now. */
static const char *find_end_of_archiving(const struct cluster_status *cluster) {
    if (cluster->unclaimed)
        return "ttorch backup claim";
    return json_is_false(json_object_get(cluster->backup, "own_archive")) ? "ttorch backup disable" : NULL;
}

static bool print_variable(const char *member, const char *variable) {
    printf("This has no effect on %s until its ttorchd starts without the value in %s.\n", member, variable);
    return true;
}

/* Prints the members on which ttorch or their own settings file overrides the change. Returns whether there are any. */
static bool print_overridden(const struct cluster_status *cluster, const json_t *trials) {
    const char *end = find_end_of_archiving(cluster);
    bool by_file = false, by_variable = false, by_ttorch = false, can_import = true;
    EACH_ROW(trial, trials) {
        char *rest = STR_FORMAT("%s", text_of(trial, "overridden")), names[1024] = "";
        for (const char *name; (name = strsep(&rest, ", ")) != NULL;) {
            if (end != NULL && strcmp(name, "archive_command") == 0)
                by_ttorch = true;
            else if (str_starts_with(name, VARIABLE_PREFIX))
                by_variable = print_variable(text_of(trial, "member"), name);
            else if (*name != '\0')
                STR_ADD(names, "%s%s", *names != '\0' ? ", " : "", name);
        }
        if (*names != '\0') {
            can_import = can_import && strstr(names, "http.listen") == NULL;
            printf("This has no effect on %s, whose own settings file sets %s.\n", text_of(trial, "member"), names);
            by_file = true;
        }
    }
    if (by_ttorch)
        printf("archive_command has no effect yet: ttorch sets it until \"%s\".\n", end);
    if (by_file)
        printf("To use the cluster's values there, remove those lines%s.\n",
               can_import ? ", or run \"ttorch config import\" there first" : ", and reload ttorchd");
    return by_file || by_variable || by_ttorch;
}

/* A change ends what ALTER SYSTEM has set, unless the host's own file overrides it: see pgctl/settings/altered.c. */
static void print_replaced(const json_t *config, const json_t *trials, const char *primary, const char *text) {
    struct document_line line;
    EACH_ROW(entry, json_object_get(config, "altered")) {
        const char *member = text_of(entry, "member"), *name = text_of(entry, "name");
        const char *overridden = STR_FORMAT(" %s,", text_of(row_where(trials, "member", member), "overridden"));
        bool ends = false;
        for (const char *at = text; *at != '\0'; at = str_next_line(at))
            ends |= *at != '~' && document_next(at + 1, &line) != NULL && strcasecmp(line.name, name) == 0 &&
                    document_counts(line.scope, member, strcmp(member, primary) == 0);
        if (ends && strstr(overridden, STR_FORMAT(" %s,", name)) == NULL)
            printf("This replaces %s = %s, which ALTER SYSTEM has set on %s.\n", name, text_of(entry, "value"), member);
    }
}

/* PostgreSQL can run outside of ttorchd's control, as in a pause. Returns whether there is such a member. */
static bool print_unreached(const struct cluster_status *cluster) {
    bool any = false;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        const char *state = member->state;
        bool by_hand = strcmp(state, "started by hand") == 0;
        if (!holds_data(member) || strcmp(state, "invited") == 0 || (member_answers(member) && !by_hand))
            continue;
        printf(
            "%s %s. If its PostgreSQL runs, it keeps its settings and access rules until ttorch controls it again.\n",
            member->name, by_hand ? "was started by hand" : "does not answer");
        any = true;
    }
    return any;
}

/* A witness tries no change, so nobody knows what its own file sets. Returns whether it could override this change. */
static bool print_untried(const struct cluster_status *cluster, const char *text) {
    struct document_line line;
    bool is_ours = false, any = false;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        is_ours = is_ours || (document_next(at + 1, &line) != NULL && config_place_of(line.name) == CONFIG_OF_CLUSTER);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (!is_ours || holds_data(member))
            continue;
        printf("ttorch has not checked whether the settings file of %s overrides this.\n", member->name);
        any = true;
    }
    return any;
}

static bool print_unchecked_tls(const char *text) {
    struct document_line line;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (document_next(at + 1, &line) != NULL && str_starts_with(line.name, "ssl_")) {
            printf("Members check the files that ssl_* settings name. PostgreSQL can still reject a setting when it "
                   "loads it, and then keeps the former ones. Run \"ttorch doctor\" afterwards, which reports that.\n");
            return true;
        }
    return false;
}

/* PostgreSQL cannot tell such a name from a typing mistake. */
static void print_custom_parameters(const json_t *config, const char *text) {
    struct document_line line;
    unsigned count = 0;
    for (const char *at = text; *at != '\0' && count < LINES_SHOWN; at = str_next_line(at))
        if (at[0] == '+' && document_next(at + 1, &line) != NULL && strchr(line.name, '.') != NULL &&
            config_place_of(line.name) == CONFIG_NO_SETTING && config_value(config, line.scope, line.name) == NULL)
            printf("%s%s",
                   count++ == 0 ? "Custom parameters, which only an extension or your application reads: " : ", ",
                   line.name);
    if (count > 0)
        putchar('\n');
}

static void print_end_of_archiving(const struct cluster_status *cluster, const char *text) {
    struct document_line line;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (at[0] == '+' && document_next(at + 1, &line) != NULL && strcmp(line.name, "archive_mode") == 0 &&
            strncasecmp(line.value, "on", 2) != 0 && strncasecmp(line.value, "always", 6) != 0 &&
            cluster->backup != NULL)
            printf("Backups are enabled, and need archive_mode = on. With off, no restore reaches a time after the "
                   "next restart.\n");
}

static void print_waiting_commits(const struct cluster_status *cluster, const char *text) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (strcmp(member->duty, "standby") == 0 && strcmp(member->state, "streaming") == 0)
            return;
    }
    if (config_lines_have(text, "+all durability strict\n"))
        printf("No standby streams now. With durability = strict, every commit waits until one does.\n");
}

static bool sets_quick(const char *text) {
    struct document_line line;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (at[0] == '+' && document_next(at + 1, &line) != NULL && strcmp(line.name, "failover") == 0)
            return strncasecmp(line.value, "quick", strlen("quick")) == 0;
    return false;
}

static void print_lost_guarantees(const struct cluster_status *cluster, const char *text) {
    const char *why_not = text_of(cluster->quick, "why_not");
    if (!sets_quick(text))
        return;
    printf("With failover = quick, a standby takes over about 0.5 s after the primary's host falls silent. No "
           "acknowledged commit is lost, but you give up these guarantees:\n"
           "  A primary that is only cut off still answers reads until its lease ends, while its successor writes.\n"
           "  For that time, members can publish two primaries, and jobs or advisory locks can exist on both.\n"
           "  A host that pauses for 0.5 s, such as a virtual machine that is moved, is replaced. All sessions end.\n");
    if (*why_not != '\0')
        printf("At present a failover would still wait for the lease, because %s.\n", why_not);
}

/* Prints what changes, and who restarts in which order. `trials` is NULL if no member had to try anything. Returns how
 * many members have to restart. */
static unsigned print_plan(const struct config_request *request, const char *text, const json_t *trials,
                           bool *ret_lowers) {
    auto_status *cluster = NULL;
    config_lines_print(stdout, text, request->config, request->yes ? LINES_SHOWN : UINT_MAX);
    config_order_print(stdout, request->config, text);
    print_custom_parameters(request->config, text);
    if (status_get(request->client, &cluster, NULL) != OK)
        return 0;
    print_replaced(request->config, trials, cluster->primary, text);
    bool is_for_all = !print_overridden(cluster, trials);
    bool is_reached = !print_unreached(cluster);
    is_for_all = !print_untried(cluster, text) && is_for_all;
    is_for_all = !print_unchecked_tls(text) && is_for_all;
    print_waiting_commits(cluster, text);
    print_lost_guarantees(cluster, text);
    print_end_of_archiving(cluster, text);
    unsigned restarts = mark_restarts(cluster, trials);
    *ret_lowers = status_member(cluster, cluster->primary)->restart_lowers;
    if (restarts > 0 && strstr(text, "+all ") != NULL)
        mark_observers(cluster);
    if (restarts > 0) {
        printf("PostgreSQL reads some of this only when it starts:\n");
        plan_print_restarts(request->client, cluster, request->in_place);
    } else if (!is_reached)
        printf("No member that answers has to restart. For the others, see \"ttorch status\" when they are back.\n");
    else
        printf(is_for_all ? "All members apply this at once, without a restart.\n" : "No member has to restart.\n");
    return restarts;
}

/* ---- the question ---- */

struct answer {
    bool records, restarts;
    uint64_t at_ms; /* of the restart; 0 = now */
};

static bool is_word(const char *text, const char *word) {
    return strcasecmp(text, word) == 0 || (strlen(text) == 1 && strncasecmp(text, word, 1) == 0);
}

/* One question for both: whether to record the settings, and when to restart. */
static struct answer ask_about_restart(void) {
    char text[80];
    struct error error;
    struct answer answer = {.records = true, .restarts = true};
    for (;;) {
        printf("Start now? [y/N, \"later\" to restart nothing yet, or a time such as 22:00] ");
        fflush(stdout);
        bool answered = fgets(text, sizeof text, stdin) != NULL;
        text[answered ? strcspn(text, "\r\n") : 0] = '\0';
        if (text[0] == '\0' || is_word(text, "no")) {
            fprintf(stderr, answered
                                ? "ttorch: cancelled; nothing was changed\n"
                                : "\nttorch: no answer; nothing was changed\nhint: To skip the question, use --yes.\n");
            return (struct answer){0};
        }
        if (is_word(text, "yes"))
            return answer;
        if (is_word(text, "later"))
            return (struct answer){.records = true};
        if (job_read_time(text, &answer.at_ms, &error) == OK)
            return answer;
        printf("%s\n", error.text);
    }
}

static void interrupted(int number) { (void)number; /* that fgets returns is enough */ }

/* --yes agrees to the settings: a script restarts nothing that it did not name. */
static struct answer ask(const struct config_request *request, unsigned restarts) {
    if (request->yes || request->dry_run)
        return (struct answer){.records = !request->dry_run};
    return restarts > 0 ? ask_about_restart() : (struct answer){.records = cli_confirmed()};
}

/* ---- after it was recorded ---- */

/* The next command of a script can need the new value or access rule on any member. */
static void wait_loaded(const struct client *client) {
    for (struct waiter waiter = waiter_within(LOADED_WITHIN);;) {
        json_auto_t *config = NULL;
        if (client_get(client, "/v1/config", &config, NULL) != OK)
            return; /* the change may have moved the address of the API */
        const json_t *loading = json_object_get(config, "loading");
        if (json_array_size(loading) > 0 && waiter_again(&waiter))
            continue;
        for (size_t i = 0; i < json_array_size(loading); i++)
            printf("%s has not confirmed the new settings yet; see \"ttorch status\".\n",
                   json_string_value(json_array_get(loading, i)));
        return;
    }
}

/* `lowers`: nothing counts until the primary knows that it must restart first. */
static unsigned count_pending(const struct client *client, bool lowers) {
    auto_status *cluster = NULL;
    unsigned pending = 0;
    if (status_get(client, &cluster, NULL) != OK)
        return 0;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        pending += member->pending_restart && !lowers;
        if (member->restart_lowers)
            pending = UINT_MAX / 2; /* standbys wait for the primary, and then restart, too */
    }
    return pending;
}

/* Members need a moment to read the new settings, and to notice that they need a restart. Returns whether any does. */
static bool wait_for_pending(const struct client *client, unsigned restarts, bool lowers) {
    auto_status *cluster = NULL;
    for (struct waiter waiter = waiter_within(PENDING_WITHIN); waiter_next(&waiter);)
        if (count_pending(client, lowers) >= restarts)
            break;
    if (status_get(client, &cluster, NULL) != OK)
        return false;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (member->pending_restart)
            return true;
    return false;
}

/* A degraded primary gets its new rule a moment after the setting is recorded. Without a primary nothing commits. */
static status wait_for_strict(const struct client *client, struct error *error) {
    for (struct waiter waiter = waiter_within(STRICT_WITHIN); waiter_next(&waiter);) {
        auto_status *cluster = NULL;
        if (status_get(client, &cluster, error) != OK)
            return FAILED;
        if (strcmp(cluster->durability, "strict") == 0 &&
            (!cluster->open || (!cluster->degraded && json_array_size(cluster->rules) == 1)))
            return OK;
    }
    (void)error_set(error, "durability = strict is recorded, but commits may still return without a standby");
    return error_hint(error, "Run \"ttorch status\" to see when this ends.");
}

static int restart(const struct config_request *request, unsigned restarts, bool lowers, const struct answer *answer) {
    const struct client *client = request->client;
    if (!wait_for_pending(client, restarts, lowers)) {
        printf("Recorded. No member reports that it waits for a restart: hosts' own files, or ALTER SYSTEM, may have "
               "other values (ttorch config show --why).\n");
        return EXIT_DONE;
    }
    bool in_place = request->in_place && plan_primary_is_pending(client);
    const struct words advice = plan_advise_restart(client, in_place);
    printf("Recorded.%s\n", answer->restarts ? "" : STR_FORMAT(" To restart the members: %s", advice.text));
    if (!answer->restarts)
        return EXIT_DONE;
    int code = restart_run(
        client, &(struct restart){.pending = true, .in_place = in_place, .at_ms = answer->at_ms, .timeout = RESTART_S});
    if (code != EXIT_DONE)
        fprintf(stderr, "The settings are recorded. To restart the members: %s\n", advice.text);
    return code;
}

/* ---- the whole ---- */

/* Release 0.3 needs a second request for durability, lease and max_loss. */
static bool can_record_core(const struct client *client) {
    auto_status *cluster = NULL;
    return status_get(client, &cluster, NULL) == OK && cluster->protocol >= PROTOCOL_OF_GRANTS;
}

/* `text` is the whole change. `core` has its durability, lease, max_loss and failover, and `lines` the rest, which can
 * be "". */
static int run_parts(const struct config_request *request, const char *text, const char *reason, const char *lines,
                     json_t *core) {
    const struct client *client = request->client;
    struct error error;
    json_auto_t *config = NULL;
    int64_t draft = 0;
    bool raced = false;
    if (lines[0] != '\0' && draft_try(client, &draft, lines, &config, &raced, &error) != OK)
        return raced ? EXIT_RACED : cli_failed(&error);
    int64_t was = number_of(config, "index");
    if (draft != 0 && was != number_of(request->config, "index")) {
        draft_drop(client, draft);
        return EXIT_RACED;
    }
    bool lowers = false;
    unsigned restarts = print_plan(request, text, json_object_get(config, "trials"), &lowers);
    /* Ctrl-C is an answer, too: nothing is recorded, and the draft goes. */
    (void)sigaction(SIGINT, &(struct sigaction){.sa_handler = interrupted}, NULL);
    struct answer answer = ask(request, restarts);
    (void)signal(SIGINT, SIG_DFL);
    if (!answer.records) {
        draft_drop(client, draft);
        return request->dry_run ? EXIT_DONE : EXIT_FAILED;
    }
    bool has_core = json_object_size(core) > 0, is_joined = has_core && draft != 0 && can_record_core(client);
    if (draft != 0 && draft_record(client, draft, was, reason, is_joined ? core : NULL, &raced, &error) != OK)
        return raced && request->yes ? EXIT_RACED : cli_failed(&error);
    if (has_core && !is_joined) {
        json_object_set_new(core, "undoes", json_integer((json_int_t)request->undoes));
        if (cli_post(client, "/v1/settings", json_incref(core)) != EXIT_DONE)
            return EXIT_FAILED;
    }
    if (strcmp(text_of(core, "durability"), "strict") == 0 && wait_for_strict(client, &error) != OK)
        return cli_failed(&error);
    if (draft != 0)
        wait_loaded(client);
    if (restarts > 0)
        return restart(request, restarts, lowers, &answer);
    printf("Recorded.\n");
    return EXIT_DONE;
}

/* With an older protocol, the other settings of the change would be recorded before the daemon refuses this one. */
static status check_quick_is_known(const struct client *client, const char *text, struct error *error) {
    auto_status *cluster = NULL;
    if (!sets_quick(text))
        return OK;
    if (status_get(client, &cluster, error) != OK)
        return FAILED;
    return cluster->protocol >= PROTOCOL_OF_GRANTS
               ? OK
               : error_set_hint(error, "Upgrade all hosts first.",
                                "failover cannot be quick, because a member still runs an older ttorchd");
}

int config_change_run(const struct config_request *request, const char *text, const char *reason) {
    struct error error;
    auto_free char *draft = NULL;
    json_auto_t *core = NULL;
    if (text[0] == '\0') {
        printf("Nothing changes.\n");
        return EXIT_DONE;
    }
    return split_text(text, &draft, &core, &error) == OK && check_quick_is_known(request->client, text, &error) == OK
               ? run_parts(request, text, reason, draft, core)
               : cli_failed(&error);
}
