/* `ttorch why`, `ttorch doctor` and `ttorch log`: answers from what the members say of themselves. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/cli.h"
#include "cli/text.h"

static struct {
    const char *not_member;
    bool follow;
} given;

/* ---- why ---- */

static const struct option why_options[] = {
    {"--not", OPTION_TEXT, "MEMBER", "why this one is not the next primary", &given.not_member, .likely = true}, {0}};

/* Why a member does not take over; "" if it could. The order is that of the coordinator's checks. */
static void explain(const json_t *member, const json_t *next, char *text, size_t size) {
    const char *duty = text_of(member, "duty"), *state = text_of(member, "state");
    int64_t lag = number_of(member, "lag_bytes"), next_lag = number_of(next, "lag_bytes");
    char behind[TEXT_MAX];
    size_t i;
    const json_t *problem;
    text[0] = '\0';
    json_array_foreach(json_object_get(member, "problems"), i,
                       problem) if (json_is_true(json_object_get(problem, "no_takeover")) && text[0] == '\0')
        snprintf(text, size, "%s", text_of(problem, "text"));
    if (strcmp(duty, "witness") == 0)
        snprintf(text, size, "it is a witness and has no data");
    else if (strcmp(duty, "observer") == 0)
        snprintf(text, size, "it is an observer and has no vote");
    else if (json_is_true(json_object_get(member, "maintenance")))
        snprintf(text, size, "it is in maintenance: ttorch maintenance %s --end", text_of(member, "name"));
    else if (number_of(member, "priority") == 0)
        snprintf(text, size, "its priority is 0: ttorch member set %s --priority 100", text_of(member, "name"));
    else if (text[0] == '\0' && strcmp(state, "streaming") != 0)
        snprintf(text, size, "it is %s%s%s", state, *text_of(member, "trouble") != '\0' ? ": " : "",
                 text_of(member, "trouble"));
    else if (text[0] == '\0' && lag > next_lag && next_lag >= 0)
        snprintf(text, size, "its WAL ends %s before that of %s", text_bytes((uint64_t)(lag - next_lag), behind),
                 text_of(next, "name"));
    else if (text[0] == '\0' && number_of(member, "priority") < number_of(next, "priority"))
        snprintf(text, size, "its priority is %lld, and that of %s is %lld", (long long)number_of(member, "priority"),
                 text_of(next, "name"), (long long)number_of(next, "priority"));
}

static int print_why_not(const json_t *cluster, const char *name) {
    const char *by = text_of(json_object_get(cluster, "takeover"), "by"), *primary = text_of(cluster, "primary");
    const json_t *member, *next = NULL;
    struct error error;
    char text[ERROR_TEXT_MAX];
    if (cli_find_member(cluster, name, &member, &error) != OK)
        return cli_failed(&error);
    if (*by != '\0' && cli_find_member(cluster, by, &next, &error) != OK)
        return cli_failed(&error);
    explain(member, next, text, sizeof text);
    if (strcmp(name, primary) == 0)
        printf("%s is the primary now.\n", name);
    else if (strcmp(name, by) == 0)
        printf("%s is the next primary.\n", name);
    else
        printf("%s is not the next primary: %s.\n", name,
               text[0] != '\0' ? text : "another member with as much WAL comes first in the members list");
    return EXIT_DONE;
}

static int print_why(const json_t *cluster) {
    const json_t *takeover = json_object_get(cluster, "takeover"), *member;
    const char *by = text_of(takeover, "by"), *leader = text_of(cluster, "leader");
    size_t i;
    if (json_is_object(json_object_get(cluster, "paused")))
        printf("The cluster is paused: ttorch does nothing until ttorch resume.\n");
    else if (*by != '\0')
        printf("If %s fails, %s takes over.\n", text_of(cluster, "primary"), by);
    else if (json_is_object(takeover))
        printf("If %s fails, no member takes over, because %s.\n", text_of(cluster, "primary"),
               text_of(takeover, "why_nobody"));
    json_array_foreach(json_object_get(cluster, "members"), i, member) {
        const char *activity = text_of(member, "activity"), *trouble = text_of(member, "trouble");
        if (!member_answers(member)) { /* the rest is old */
            bool is_invited = strcmp(text_of(member, "state"), "invited") == 0;
            printf("%s: %s\n", text_of(member, "name"),
                   is_invited ? "it has not joined yet" : "its ttorchd does not answer");
            continue;
        }
        if (*activity != '\0')
            printf("%s%s: %s\n", text_of(member, "name"),
                   strcmp(text_of(member, "name"), leader) == 0 ? " (coordinator)" : "", activity);
        if (*trouble != '\0')
            printf("%s: %s\n", text_of(member, "name"), trouble);
    }
    return EXIT_DONE;
}

static int run_why(void) {
    json_t *cluster = cli_status();
    if (cluster == NULL)
        return EXIT_FAILED;
    int code = given.not_member != NULL ? print_why_not(cluster, given.not_member) : print_why(cluster);
    json_decref(cluster);
    return code;
}

const struct program verb_why = {
    .name = "ttorch why",
    .synonyms = "explain",
    .summary = "Show what ttorch waits for, and why a member is not the next primary.",
    .options = why_options,
    ASKS_DAEMON,
    .run = run_why,
};

/* ---- doctor ---- */

static void finding(struct table *table, const char *who, const char *what, bool critical, const char *remedy) {
    table_cell(table, BOLD, who);
    table_cell(table, PLAIN, what);
    table_cell(table, critical ? RED : YELLOW, critical ? "critical" : "warning");
    table_cell(table, PLAIN, remedy);
}

/* The alerts have the same text. Their member has a column here. */
static unsigned list_conditions(struct table *table, const json_t *conditions) {
    size_t i;
    const json_t *condition;
    json_array_foreach(conditions, i, condition) {
        const char *member = text_of(condition, "member"), *text = text_of(condition, "text");
        size_t length = strlen(member);
        if (length > 0 && strncmp(text, member, length) == 0 && strncmp(text + length, ": ", 2) == 0)
            text += length + 2;
        finding(table, length > 0 ? member : "all", text, strcmp(text_of(condition, "severity"), "critical") == 0,
                text_of(condition, "remedy"));
    }
    return (unsigned)json_array_size(conditions);
}

/* What is no alert, but what somebody who looks for problems should know. */
static unsigned list_weaknesses(struct table *table, const json_t *cluster) {
    const json_t *takeover = json_object_get(cluster, "takeover");
    bool is_alone = json_array_size(json_object_get(cluster, "members")) == 1;
    if (json_is_object(json_object_get(cluster, "paused")))
        finding(table, "all", "the cluster is paused: no member takes over", true, "ttorch resume");
    else if (!json_is_true(json_object_get(cluster, "fresh")) || !json_is_object(takeover))
        finding(table, "all", "this member knows of no primary that serves clients", true, "ttorch status");
    else if (*text_of(takeover, "by") == '\0')
        finding(table, "all", text_of(takeover, "why_nobody"), true, is_alone ? "ttorch member add m2" : "ttorch why");
    else
        return 0;
    return 1;
}

static int print_findings(const json_t *cluster, const json_t *conditions) {
    static const struct table_column columns[] = {
        {"Member", false}, {"Finding", false}, {"Weight", false}, {"Remedy", false}, {NULL, false}};
    struct table *table = table_new(columns);
    unsigned found = list_conditions(table, conditions);
    if (found == 0 || json_is_object(json_object_get(cluster, "paused")))
        found += list_weaknesses(table, cluster);
    if (found > 0)
        table_print(table, stdout, text_colours(stdout));
    else
        printf("No problems: all members answer, and %s would take over.\n",
               text_of(json_object_get(cluster, "takeover"), "by"));
    table_free(table);
    return found > 0 ? EXIT_FAILED : EXIT_DONE;
}

static int run_doctor(void) {
    struct client client;
    struct error error;
    json_t *cluster = cli_status(), *answer;
    if (cluster == NULL || cli_connect(&client) != OK) {
        json_decref(cluster);
        return EXIT_FAILED;
    }
    int code = EXIT_FAILED;
    if (client_get(&client, "/v1/alerts", &answer, &error) == OK) {
        code = print_findings(cluster, json_object_get(answer, "conditions"));
        json_decref(answer);
    } else {
        cli_failed(&error);
    }
    json_decref(cluster);
    return code;
}

static const struct option no_options[] = {{0}};

const struct program verb_doctor = {
    .name = "ttorch doctor",
    .synonyms = "check diagnose",
    .summary = "List what is wrong on any member, with the command that solves it.",
    .details = "Exit codes: 0 no problems, 1 problems found.",
    .options = no_options,
    ASKS_DAEMON,
    .run = run_doctor,
};

/* ---- log ---- */

static const struct option log_options[] = {
    {"--follow", OPTION_FLAG, NULL, "wait for more", &given.follow, .letter = 'f'}, {0}};

/* Prints what is newer than `index`; returns the newest. */
static int64_t print_news(const json_t *history, int64_t index) {
    size_t i;
    const json_t *entry;
    char when[TEXT_MAX];
    struct tm local;
    json_array_foreach(json_object_get(history, "history"), i, entry) {
        if (number_of(entry, "index") <= index)
            continue;
        index = number_of(entry, "index");
        time_t seconds = (time_t)(number_of(entry, "time_ms") / 1000);
        if (localtime_r(&seconds, &local) == NULL || strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &local) == 0)
            when[0] = '\0';
        printf("%s.%03d  %-8s %s\n", when, (int)(number_of(entry, "time_ms") % 1000), text_of(entry, "member"),
               text_of(entry, "reason"));
    }
    fflush(stdout);
    return index;
}

static int run_log(void) {
    struct client client;
    struct error error;
    int64_t index = 0;
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    do {
        json_t *history;
        if (client_get(&client, "/v1/history", &history, &error) == OK) {
            index = print_news(history, index);
            json_decref(history);
        } else if (!given.follow)
            return cli_failed(&error);
        if (given.follow)
            cli_wait();
    } while (given.follow && !ferror(stdout));
    return EXIT_DONE;
}

const struct program verb_log = {
    .name = "ttorch log",
    .synonyms = "logs events tail",
    .summary = "Print what all members decided and did, in one order.",
    .details = "Entries are in the order in which the cluster recorded them, whatever the members' clocks show. For "
               "the log of one ttorchd, use \"journalctl -u ttorchd@ttorch\".",
    .options = log_options,
    ASKS_DAEMON,
    .run = run_log,
};
