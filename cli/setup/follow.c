#include <stdio.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/setup/source_setup.h"
#include "client/text.h"
#include "tasks/move_in/copy_settings.h"
#include "tasks/move_in/danger.h"
#include "tasks/move_in/look.h"

static struct {
    const char *action, *word;
    bool yes, dry_run, json;
    double timeout;
} given = {.timeout = 30};

static const char *const actions[] = {"show", "set", "stop", "resume", "run", NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "show, set, stop or resume", &given.action, .choices = actions},
    {"CONNINFO", OPTION_TEXT, NULL, "the source's new connection string", &given.word, .actions = "set"},
    {"--json", OPTION_FLAG, NULL, "print the source as JSON, and nothing else", &given.json},
    {"--dry-run", OPTION_FLAG, NULL, "only check, and print the plan", &given.dry_run},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y', .actions = "stop"},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait until the slots are removed", &given.timeout,
     .actions = "stop"},
    {0}};

static bool is_action(const char *action) { return given.action != NULL && strcmp(given.action, action) == 0; }

/* With --json, stdout is for programs. */
static FILE *for_people(void) { return given.json ? stderr : stdout; }

static void print_source(const struct cluster_status *cluster) {
    const json_t *source = cluster->following;
    const char *step = text_of(source, "step");
    printf("T%s.\nThe names of its slots on the source begin with %s.\n", text_of(source, "text") + 1,
           text_of(source, "slot_prefix"));
    if (*text_of(source, "refusal") != '\0')
        printf("The last takeover was refused: %s\n", text_of(source, "refusal"));
    if (strcmp(step, "follow") == 0)
        puts("To take over, stop PostgreSQL on all hosts of the source, and run: ttorch switchover\n"
             "To give up, run: ttorch follow stop");
    else
        puts("To follow the source again, run: ttorch follow resume");
}

static int set(const struct client *client, const struct cluster_status *cluster) {
    static struct source_check checked;
    const Source *source = &checked.address.source;
    int code = source_check_begin(&checked, given.word, &source_terminal) == OK ? EXIT_DONE : EXIT_FAILED;
    if (code == EXIT_DONE && strcmp(STR_FORMAT("%llu", (unsigned long long)source->system_identifier),
                                    text_of(cluster->following, "system_identifier")) != 0)
        code = cli_fail("To follow that one, create another cluster with \"ttorch init --follow\".",
                        "%s has another database system than the members' copies", checked.primary_host);
    if (code == EXIT_DONE && !given.dry_run)
        code = cli_post(client, "/v1/follow",
                        json_pack("{s:s, s:s, s:s, s:s}", "step", "follow", "conninfo", source->conninfo, "password",
                                  source->password, "hosts", source->hosts));
    if (code == EXIT_DONE)
        fprintf(for_people(), "The source %s %s. \"ttorch status\" shows which members stream.\n",
                given.dry_run ? "would be" : "is now", source->hosts);
    source_check_end(&checked);
    return code;
}

static int resume(const struct client *client) {
    int code = given.dry_run ? EXIT_DONE : cli_post(client, "/v1/follow", json_pack("{s:s}", "step", "follow"));
    if (code == EXIT_DONE)
        fprintf(for_people(), "The members %s to the source again. \"ttorch status\" shows which of them stream.\n",
                given.dry_run ? "would connect" : "connect");
    return code;
}

static int stop(const struct client *client, const struct cluster_status *cluster) {
    const char *hosts = text_of(cluster->following, "hosts"), *prefix = text_of(cluster->following, "slot_prefix");
    if (!given.yes || given.dry_run)
        fprintf(for_people(),
                "The members stop following %s, and remove the slots %s* there. Their data stays, but soon needs WAL "
                "that the source has removed.\n",
                hosts, prefix);
    if (given.dry_run)
        return EXIT_DONE;
    if ((!given.yes && !cli_confirmed()) ||
        cli_post(client, "/v1/follow", json_pack("{s:s}", "step", "give_up")) != EXIT_DONE)
        return EXIT_FAILED;
    struct waiter waiter = waiter_begin(client, given.timeout);
    auto_status *now = NULL;
    while (waiter_status(&waiter, &now))
        if (flag_of(now->following, "slots_removed")) {
            fprintf(for_people(),
                    "The members have stopped following, and %s has no slot of this cluster.\nPatroni creates declared "
                    "slots again. If you have declared them, run this for each: patronictl edit-config --force --set "
                    "slots.%sMEMBER=null\n",
                    hosts, prefix);
            return EXIT_DONE;
        }
    return cli_fail(STR_FORMAT("The members keep trying. Or run this on each host: SELECT pg_drop_replication_slot("
                               "slot_name) FROM pg_replication_slots WHERE starts_with(slot_name, '%s');",
                               prefix),
                    "slots of this cluster may still be on %s", hosts);
}

static int print_json(const struct client *client) {
    auto_status *cluster = ask_cluster(client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (cluster->following != NULL)
        cli_print_json(cluster->following);
    else
        puts("null");
    return EXIT_DONE;
}

static int run(void) {
    struct client client;
    if ((given.word != NULL) != (is_action("set") || is_action("run")))
        return program_complain(&verb_follow, "only set takes a connection string, and needs one: ttorch follow set "
                                              "\"host=db1,db2 user=mover\"");
    if (given.word != NULL && is_action("run"))
        return strcmp(given.word, "look") == 0     ? look_at_source()
               : strcmp(given.word, "danger") == 0 ? danger_find_host()
                                                   : copy_settings_into(given.word);
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (cluster->following == NULL)
        return cli_fail("See \"ttorch status\". Only \"ttorch init --follow\" creates a cluster that does.",
                        "this member knows of no primary on other hosts that the cluster follows");
    int code = is_action("set")      ? set(&client, cluster)
               : is_action("stop")   ? stop(&client, cluster)
               : is_action("resume") ? resume(&client)
                                     : EXIT_DONE;
    if (!given.json && (given.action == NULL || is_action("show")))
        print_source(cluster);
    return code == EXIT_DONE && given.json ? print_json(&client) : code;
}

const struct program verb_follow = {
    .name = "ttorch follow",
    .synonyms = "source migrate",
    .summary = "Show or change the primary on other hosts that a new cluster follows.",
    .details =
        "ttorch follow [show]\n"
        "ttorch follow set CONNINFO\n"
        "ttorch follow stop [--yes]\n"
        "ttorch follow resume\n\n"
        "`set` changes the source's hosts or password. `stop` gives the move up, and removes the cluster's slots "
        "from the source. `resume` undoes `stop`, or cancels a takeover that waits. `run` is for ttorchd.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
