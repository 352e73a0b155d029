/* `ttorch doctor` has all members check their hosts, and prints each finding with its remedy:
 *
 *     m2  warning  the clock of m2 is 3.0 s behind those of the other members
 *       remedy, on m2:
 *         timedatectl set-ntp true
 */
#include <stdio.h>
#include <string.h>

#include "base/names.h"
#include "base/platform/platform.h"
#include "base/str.h"
#include "cli/common/ask.h"
#include "cli/common/checkup.h"
#include "cli/common/host_findings.h"
#include "cli/common/text.h"
#include "cli/router_host/local.h"
#include "cli/router_host/show.h"
#include "cli/router_host/trial.h"

#define WIDTH 100

struct finding {
    const char *member; /* "" = the whole cluster */
    const char *text, *remedy;
    const char *host; /* on which the remedy works; "" = any, or the remedy says it */
    bool is_critical;
};

/* ---- one finding ---- */

/* Returns the length of the first line. It ends with a clause if it can, and never inside a word, such as a path. */
static size_t measure_line(const char *text, size_t room) {
    size_t word = strcspn(text, " "), clause = 0;
    if (strlen(text) <= room)
        return strlen(text);
    for (size_t at = 1; at <= room; at++) {
        if (text[at] != ' ')
            continue;
        word = at;
        if (strchr(",:;", text[at - 1]) != NULL)
            clause = at;
    }
    return clause > room / 3 ? clause : word;
}

static void print_wrapped(const char *text, size_t indent) {
    for (;;) {
        size_t length = measure_line(text, WIDTH - indent);
        printf("%.*s\n", (int)length, text);
        text += length + strspn(text + length, " ");
        if (*text == '\0')
            return;
        printf("%*s", (int)indent, "");
    }
}

/* A remedy for another host has the form "on PLACE: COMMAND". */
static void print_remedy(const char *remedy, const char *host) {
    const char *colon = str_starts_with(remedy, "on ") ? strstr(remedy, ": ") : NULL;
    if (colon != NULL)
        printf("  remedy, %.*s:\n    %s\n", (int)(colon - remedy), remedy, colon + 2);
    else if (*remedy != '\0')
        printf("  remedy%s%s:\n    %s\n", *host != '\0' ? ", on " : "", host, remedy);
}

static void print_finding(struct finding finding, unsigned *count) {
    char member[NAME_MAX_LENGTH + 1], text[ERROR_TEXT_MAX], remedy[ERROR_TEXT_MAX];
    const char *severity = finding.is_critical ? "critical" : "warning";
    STR_SET(member, "%s", *finding.member != '\0' ? finding.member : "all");
    STR_SET(text, "%s", finding.text);
    STR_SET(remedy, "%s", finding.remedy);
    text_clean(text);
    text_clean(remedy);
    if ((*count)++ > 0)
        putchar('\n');
    text_coloured(stdout, text_colours(stdout), BOLD, member);
    fputs("  ", stdout);
    text_coloured(stdout, text_colours(stdout), finding.is_critical ? RED : YELLOW, severity);
    fputs("  ", stdout);
    print_wrapped(text, strlen(member) + strlen(severity) + 4);
    print_remedy(remedy, finding.host);
}

/* ---- on a member ---- */

/* The daemon has one row for all problems of one kind at a member. Its `reason` can be cut short. */
static void print_others_of_kind(const struct member_status *member, const char *kind, const char *reason,
                                 unsigned *count) {
    size_t i, of_kind = 0;
    const json_t *problem;
    json_array_foreach(member->problems, i, problem) { of_kind += strcmp(text_of(problem, "kind"), kind) == 0; }
    json_array_foreach(member->problems, i, problem) {
        const char *text = text_of(problem, "text");
        if (of_kind > 1 && strcmp(text_of(problem, "kind"), kind) == 0 && !str_starts_with(text, reason))
            print_finding((struct finding){member->name, text, text_of(problem, "remedy"), member->name,
                                           flag_of(problem, "critical")},
                          count);
    }
}

/* Release 0.3 sends no "reason". */
static void print_conditions(const struct cluster_status *cluster, const json_t *conditions, bool are_critical,
                             unsigned *count) {
    size_t i;
    const json_t *row;
    json_array_foreach(conditions, i, row) {
        bool has_reason = json_object_get(row, "reason") != NULL;
        const struct finding finding = {.member = text_of(row, "member"),
                                        .text = text_of(row, has_reason ? "reason" : "text"),
                                        .remedy = text_of(row, "remedy"),
                                        .host = text_of(row, "remedy_host"),
                                        .is_critical = strcmp(text_of(row, "severity"), "critical") == 0};
        if (finding.is_critical != are_critical)
            continue;
        print_finding(finding, count);
        if (has_reason)
            print_others_of_kind(status_member(cluster, finding.member), text_of(row, "kind"), finding.text, count);
    }
}

/* Applications come and go with their routers, so this is no condition that would start an alert. */
static void print_absent_routers(const struct cluster_status *cluster, unsigned *count) {
    size_t i;
    const json_t *router;
    json_array_foreach(json_object_get(json_object_get(cluster->json, "routers"), "shown"), i, router) {
        const char *name = text_of(router, "name");
        const char *text =
            STR_FORMAT("this router is not connected to %s; if it is gone for good, run \"ttorch router remove %s\"",
                       cluster->self, name);
        if (number_of(router, "processes") == 0)
            print_finding((struct finding){name, text, "ttorch status --router", "its host", false}, count);
    }
}

static int print_findings(const struct cluster_status *cluster, const json_t *conditions, const json_t *checkup) {
    const char *by = text_of(cluster->takeover, "by");
    struct host_findings own = {.count = 0};
    struct error error;
    unsigned count = 0;
    print_conditions(cluster, conditions, true, &count);
    print_conditions(cluster, conditions, false, &count);
    print_absent_routers(cluster, &count);
    if (checkup_check_complete(checkup, &error) != OK)
        print_finding((struct finding){"", error.text, "ttorch why", "", false}, &count);
    if (cli_check_same_cluster(NULL) == OK)
        host_findings_collect(&own, cli_settings_file());
    for (unsigned i = 0; i < own.count; i++)
        print_finding((struct finding){own.member, own.list[i].text, own.list[i].remedy, own.member, false}, &count);
    if (count == 0)
        printf(*by != '\0' ? "No problems: %s would take over.\n" : "No problems.\n%s", by);
    fputs(own.notes, stdout);
    checkup_print_notes(checkup);
    return count == 0 ? EXIT_DONE : EXIT_FAILED;
}

/* A closed port can be the reason why no daemon answers, so this host's findings do not depend on one. */
static int examine_cluster(void) {
    struct client client;
    struct error error;
    json_auto_t *checkup = NULL;
    json_auto_t *alerts = NULL;
    auto_status *cluster = NULL;
    if (cli_connect(&client) == OK) {
        if (checkup_run(&client, time_now() + CHECKUP_WAIT_S * NSEC_PER_SEC, &checkup, &error) == OK &&
            status_get(&client, &cluster, &error) == OK && client_get(&client, "/v1/alerts", &alerts, &error) == OK)
            return print_findings(cluster, json_object_get(alerts, "conditions"), checkup);
        cli_failed(&error);
    }
    if (!cli_names_daemon())
        host_findings_warn(cli_settings_file());
    return EXIT_FAILED;
}

/* ---- on a router's host ---- */

/* No member sees this host's firewall, its copy of the CA, or what pg_hba.conf makes of its address. */
static int examine_router(void) {
    static struct router_state state; /* too large for the stack */
    struct error error;
    bool runs;
    if (router_check_ready(&error) != OK || local_router_read_routes(&state, &runs, &error) != OK ||
        trial_run(&state, runs, &error) != OK)
        return cli_failed(&error);
    if (trial_count_faults() > 0)
        return EXIT_FAILED;
    puts("No problems with this host's router. To check the cluster, run \"ttorch doctor\" on a member.");
    return EXIT_DONE;
}

static int run(void) { return local_router_is_alone() ? examine_router() : examine_cluster(); }

static const struct option options[] = {{0}};

const struct program verb_doctor = {
    .name = "ttorch doctor",
    .synonyms = "check diagnose",
    .summary = "List what is wrong on any member, with the command that solves it.",
    .details = "All members check their hosts first. On a member, it also checks this host's firewalld and SELinux; "
               "that needs root. On a router's host, it tries the way from there to each PostgreSQL instead.\n\nExit "
               "codes: 0 no problems, 1 problems found.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
