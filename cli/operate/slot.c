/* `ttorch slot`: replication slots of subscribers, kept across failovers. */
#include <stdio.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "client/text.h"

static struct {
    const char *action, *name, *plugin, *database;
    bool yes;
} given;

static const char *const actions[] = {"list", "add", "drop", "resolve", NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "list, add, drop or resolve", &given.action, .choices = actions},
    {"NAME", OPTION_TEXT, NULL, "name of the slot", &given.name},
    {"--logical", OPTION_TEXT, "PLUGIN", "output plugin of a logical slot, such as pgoutput (default: a physical slot)",
     &given.plugin, .actions = "add"},
    {"--database", OPTION_TEXT, "NAME", "database of a logical slot", &given.database, .once = true, .actions = "add"},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y', .actions = "drop, resolve"},
    {0}};

static int complain(const char *text) { return program_complain(&verb_slot, "%s", text); }

/* "m1 m2 m3" */
static void ready_cell(struct table *table, const json_t *slot) {
    char text[1024] = "";
    size_t i;
    const json_t *name;
    json_array_foreach(json_object_get(slot, "ready"), i, name)
        STR_ADD(text, "%s%s", i > 0 ? " " : "", json_string_value(name));
    table_cell(table, *text != '\0' ? PLAIN : YELLOW, *text != '\0' ? text : "nowhere yet");
}

/* PostgreSQL copies a new logical slot to a standby only after its subscriber has read as far as the standby was then.
 */
static void explain_waiting(const struct client *client, const json_t *slots) {
    auto_status *cluster = NULL;
    if (status_get(client, &cluster, NULL) != OK)
        return;
    EACH_ROW(slot, slots) {
        unsigned missing = 0;
        if (number_of(slot, "gap_epoch") > 0)
            printf("\nThe subscriber of %s can have missed rows; see \"ttorch status\".\n", text_of(slot, "name"));
        if (!flag_of(slot, "made"))
            continue;
        for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
            const char *name = member->name;
            if (!holds_data(member) || strcmp(member->duty, "observer") == 0 ||
                texts_have(json_object_get(slot, "ready"), name))
                continue;
            if (missing++ == 0)
                printf("\n%s is not ready yet on %s", text_of(slot, "name"), name);
            else
                printf(", %s", name);
        }
        if (missing > 0)
            puts(". This can last until its subscriber has copied its tables and read more changes, or until a restart "
                 "that \"ttorch status\" asks for.");
    }
}

static int list(const struct client *client, const json_t *slots) {
    static const struct table_column columns[] = {
        {"Slot", false}, {"Kind", false}, {"Database", false}, {"Ready on", false}, {NULL, false}};
    auto_table struct table *table = table_new(columns);
    EACH_ROW(slot, slots) {
        const char *plugin = text_of(slot, "plugin");
        table_cell(table, BOLD, text_of(slot, "name"));
        table_cell(table, PLAIN, *plugin != '\0' ? plugin : text_of(slot, "kind"));
        table_cell(table, PLAIN, text_of(slot, "database"));
        ready_cell(table, slot);
    }
    if (json_array_size(slots) > 0) {
        table_print(table, stdout, text_colours(stdout));
        explain_waiting(client, slots);
    } else
        puts("The cluster has no slots. To add one: ttorch slot add NAME");
    return EXIT_DONE;
}

/* A script may add the same slot at each of its runs. */
static int say_existing(const json_t *slot) {
    const char *plugin = text_of(slot, "plugin"), *database = text_of(slot, "database");
    if (strcmp(plugin, given.plugin != NULL ? given.plugin : "") == 0 &&
        strcmp(database, given.database != NULL ? given.database : "") == 0) {
        printf("The cluster already keeps the slot %s.\n", given.name);
        return EXIT_DONE;
    }
    const char *hint = STR_FORMAT("Choose another name, or drop it first: ttorch slot drop %s", given.name);
    if (*plugin == '\0')
        return cli_fail(hint, "%s is a physical slot", given.name);
    return cli_fail(hint, "%s is a logical slot with %s in the database %s", given.name, plugin, database);
}

static int add(const struct client *client, const json_t *slot) {
    if (slot != NULL)
        return say_existing(slot);
    json_t *body = json_pack("{s:s}", "name", given.name);
    if (given.plugin != NULL)
        json_object_set_new(body, "plugin", json_string(given.plugin));
    if (given.database != NULL)
        json_object_set_new(body, "database", json_string(given.database));
    int code = cli_post(client, "/v1/slots/add", body);
    if (code == EXIT_DONE)
        printf("Added the slot %s. \"ttorch slot list\" shows on which members it is ready.\n"
               "If the primary did not have this slot, it begins now: a subscriber that has used this name before must "
               "copy all data again.\n",
               given.name);
    return code;
}

/* PostgreSQL may have more slots than those that the cluster keeps. */
static int drop(const struct client *client, const json_t *slot) {
    if (slot == NULL && str_starts_with(given.name, "ttorch_"))
        return cli_fail("To remove a member with its slot: ttorch member remove NAME",
                        "%s belongs to ttorch, which creates and drops it itself", given.name);
    if (slot == NULL)
        return cli_fail(STR_FORMAT("\"ttorch slot list\" shows those that it keeps. To drop one that only PostgreSQL "
                                   "has: ttorch psql --command \"SELECT pg_drop_replication_slot('%s')\"",
                                   given.name),
                        "ttorch keeps no slot %s, and dropped nothing", given.name);
    if (!given.yes) {
        printf("This drops %s on every member. Its subscriber must then copy all data again. ", given.name);
        if (!cli_confirmed())
            return EXIT_FAILED;
    }
    int code = cli_post(client, "/v1/slots/drop", json_pack("{s:s}", "name", given.name));
    if (code == EXIT_DONE)
        printf("%s is dropped. Each member removes it within seconds, or when it runs again.\n", given.name);
    return code;
}

static int resolve(const struct client *client, const json_t *slot) {
    json_int_t epoch = number_of(slot, "gap_epoch");
    if (epoch <= 0)
        return cli_fail("\"ttorch slot list\" shows the slots and their reports.",
                        "there is no report of missed rows for the slot %s", given.name);
    if (!given.yes) {
        printf("This ends the report that the subscriber of %s can have missed rows. It sends no row again: compare or "
               "copy the subscriber's data first. ",
               given.name);
        if (!cli_confirmed())
            return EXIT_FAILED;
    }
    int code = cli_post(client, "/v1/slots/resolve", json_pack("{s:s, s:I}", "name", given.name, "gap_epoch", epoch));
    if (code == EXIT_DONE)
        printf("The report about %s has ended.\n", given.name);
    return code;
}

static int run(void) {
    bool adds = given.action != NULL && strcmp(given.action, "add") == 0;
    bool drops = given.action != NULL && strcmp(given.action, "drop") == 0;
    bool resolves = given.action != NULL && strcmp(given.action, "resolve") == 0;
    struct client client;
    if (resolves && given.name == NULL)
        return complain("a name is required, such as \"ttorch slot resolve debezium\"");
    if (adds && given.name == NULL)
        return complain("a name is required, such as \"ttorch slot add debezium --logical pgoutput --database shop\"");
    if (drops && given.name == NULL)
        return complain("a name is required, such as \"ttorch slot drop debezium\"");
    if (!adds && given.name != NULL && !drops && !resolves)
        return complain("ttorch slot list takes no name");
    if (!adds && (given.plugin != NULL || given.database != NULL))
        return complain("--logical and --database are options of \"ttorch slot add\"");
    if (given.yes && !drops && !resolves)
        return complain("--yes is an option of \"ttorch slot drop\" and \"ttorch slot resolve\"");
    if ((given.plugin != NULL) != (given.database != NULL))
        return complain("a logical slot requires both --logical and --database");
    json_auto_t *answer = cli_connect(&client) == OK ? ask_json(&client, "/v1/slots") : NULL;
    if (answer == NULL)
        return EXIT_FAILED;
    const json_t *slots = json_object_get(answer, "slots");
    if (given.name == NULL)
        return list(&client, slots);
    const json_t *slot = row_where(slots, "name", given.name); /* NULL: the cluster keeps none */
    return adds ? add(&client, slot) : drops ? drop(&client, slot) : resolve(&client, slot);
}

const struct program verb_slot = {
    .name = "ttorch slot",
    .synonyms = "slots subscriber",
    .summary = "Keep replication slots of subscribers across failovers.",
    .details = "ttorch slot list\n"
               "ttorch slot add NAME [--logical PLUGIN --database NAME]\n"
               "ttorch slot drop NAME [--yes]\n"
               "ttorch slot resolve NAME [--yes]\n\n"
               "`add` creates the slot, or adopts an existing one with this name. `resolve` ends the report that its "
               "subscriber can have missed rows.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
