/* `ttorch doctor` has all members check their hosts, and prints the causes, grouped by their remedies:
 *
 *     m2  warning  the disk of m2 is slow to write WAL
 *       as a result:
 *         warning  commits on m1 take 2.1 s
 *       remedy, on m2:
 *         vmstat -d 1 5
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/names.h"
#include "base/platform/platform.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "cli/common/checkup.h"
#include "cli/common/cli.h"
#include "cli/common/host_findings.h"
#include "cli/common/incidents.h"
#include "cli/router_host/local.h"
#include "cli/router_host/login_test.h"
#include "cli/router_host/show.h"
#include "client/text.h"
#include "model/job_plans.h"

#define WIDTH 100

struct finding {
    const char *member; /* "" = the whole cluster */
    const char *text, *remedy;
    const char *host; /* on which the remedy works; "" = any, or the remedy says it */
    bool is_critical;
    bool is_consequence; /* of the last cause before it */
};

struct findings {
    struct kept_finding {
        char member[NAME_MAX_LENGTH + 1], host[NAME_MAX_LENGTH + 1], text[ERROR_TEXT_MAX], remedy[ERROR_TEXT_MAX];
        bool is_critical, is_consequence, is_in_group, is_printed;
    } * list;
    unsigned count;
};

static void add_finding(struct finding finding, struct findings *found) {
    struct kept_finding kept = {.is_critical = finding.is_critical, .is_consequence = finding.is_consequence};
    text_clean(STR_SET(kept.text, "%s", finding.text));
    text_clean(STR_SET(kept.remedy, "%s", finding.remedy));
    STR_SET(kept.member, "%s", *finding.member != '\0' ? finding.member : "all");
    STR_SET(kept.host, "%s", finding.host);
    found->list = memory_resize(found->list, found->count + 1, sizeof kept);
    found->list[found->count++] = kept;
}

/* ---- printing ---- */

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

/* The first line of all is never wrapped, so that "head -1" shows the whole cause. */
static void print_finding(const struct kept_finding *finding, bool is_first) {
    const char *severity = finding->is_critical ? "critical" : "warning";
    const char *subject = finding->is_consequence ? "  " : finding->member;
    text_coloured(stdout, text_colours(stdout), BOLD, subject);
    fputs("  ", stdout);
    text_coloured(stdout, text_colours(stdout), finding->is_critical ? RED : YELLOW, severity);
    fputs("  ", stdout);
    if (is_first)
        puts(finding->text);
    else
        print_wrapped(finding->text, strlen(subject) + strlen(severity) + 4);
}

/* Prints the remedy of `first`, with all hosts of its group that need it. */
static void print_remedy(struct kept_finding *first, const struct kept_finding *end) {
    char hosts[1024] = "";
    for (struct kept_finding *each = first; each < end; each++) {
        if (!each->is_in_group || strcmp(each->remedy, first->remedy) != 0)
            continue;
        each->is_printed = true;
        incident_add_host(hosts, sizeof hosts, each->host);
    }
    if (first->remedy[0] != '\0')
        printf("  remedy%s:\n    %s\n", hosts, first->remedy);
}

/* Prints all causes that have the remedy of `first`, then their consequences, and then the remedy. */
static void print_group(struct kept_finding *first, const struct kept_finding *end, bool is_first) {
    const char *heading = "  as a result:\n";
    const struct kept_finding *cause = first;
    for (struct kept_finding *each = first; each < end; each++) {
        cause = each->is_consequence ? cause : each;
        each->is_in_group = strcmp(cause->remedy, first->remedy) == 0;
        if (each->is_in_group && !each->is_consequence)
            print_finding(each, is_first && each == first);
    }
    for (const struct kept_finding *each = first; each < end; each++) {
        if (!each->is_in_group || !each->is_consequence)
            continue;
        fputs(heading, stdout);
        heading = "";
        print_finding(each, false);
    }
    for (struct kept_finding *each = first; each < end; each++)
        if (each->is_in_group && !each->is_printed)
            print_remedy(each, end);
}

static void print_groups(struct findings *found) {
    for (unsigned i = 0; i < found->count; i++) {
        if (found->list[i].is_printed)
            continue;
        if (i > 0)
            putchar('\n');
        print_group(&found->list[i], found->list + found->count, i == 0);
    }
}

/* ---- on a member ---- */

/* The daemon has one row for all problems of one kind at a member. Its `reason` can be cut short. */
static void add_others_of_kind(const json_t *conditions, const struct member_status *member, const char *kind,
                               const struct finding *row, struct findings *found) {
    size_t of_kind = 0;
    EACH_ROW(problem, member->problems)
        of_kind += strcmp(text_of(problem, "kind"), kind) == 0;
    EACH_ROW(problem, member->problems) {
        const char *text = text_of(problem, "text");
        if (of_kind > 1 && strcmp(text_of(problem, "kind"), kind) == 0 && !str_starts_with(text, row->text) &&
            !incident_covers_problem(conditions, member->name, problem))
            add_finding((struct finding){member->name, text, text_of(problem, "remedy"), row->host,
                                         flag_of(problem, "critical")},
                        found);
    }
}

/* Release 0.3 sends no "reason". */
static struct finding read_condition(const json_t *row) {
    const char *consequence = incident_consequence(row);
    const char *text = text_of(row, json_object_get(row, "reason") != NULL ? "reason" : "text");
    return (struct finding){.member = text_of(row, "member"),
                            .text = consequence != NULL ? consequence : text,
                            .remedy = text_of(row, "remedy"),
                            .host = text_of(row, "remedy_host"),
                            .is_critical = strcmp(text_of(row, "severity"), "critical") == 0,
                            .is_consequence = consequence != NULL};
}

/* The daemon has put the worst incident first. */
static void add_conditions(const struct cluster_status *cluster, const json_t *conditions, struct findings *found) {
    EACH_ROW(row, conditions)
        add_finding(read_condition(row), found);
    EACH_ROW(row, conditions) {
        const struct finding finding = read_condition(row);
        if (json_object_get(row, "reason") != NULL)
            add_others_of_kind(conditions, status_member(cluster, finding.member), text_of(row, "kind"), &finding,
                               found);
    }
}

/* Only a router that had clients is a condition. The others start no alert. */
static void add_absent_routers(const struct cluster_status *cluster, const json_t *conditions, struct findings *found) {
    EACH_ROW(router, json_object_get(json_object_get(cluster->json, "routers"), "shown")) {
        const char *name = text_of(router, "name");
        const char *text =
            STR_FORMAT("this router is not connected to %s; if it is gone for good, run \"ttorch router remove %s\"",
                       cluster->self, name);
        if (number_of(router, "processes") == 0 && row_where(conditions, "member", name) == NULL)
            add_finding((struct finding){name, text, "ttorch status --router", "its host", false}, found);
        const char *blocker = STR_FORMAT("the function, view or policy %s has state that this router cannot see, so it "
                                         "moves no session of that database",
                                         text_of(router, "move_blocker"));
        if (*text_of(router, "move_blocker") != '\0')
            add_finding((struct finding){name, blocker,
                                         "call set_config only in functions, with a constant name; see ROUTER.md", "",
                                         false},
                        found);
    }
}

/* A host in maintenance may be off, so this is no condition either: health checks and alerts ignore it. */
static void add_silent_in_maintenance(const struct cluster_status *cluster, struct findings *found) {
    const struct words start = service_advise("start", cli_settings_file());
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        const char *text = STR_FORMAT(
            "%s is in maintenance, and does not answer; when it is back, run \"ttorch maintenance %s --end\"",
            member->name, member->name);
        if (member->maintenance && member_is_silent(member))
            add_finding((struct finding){member->name, text, start.text, member->name, false}, found);
    }
}

/* This is no finding, because a client that lists all members looks the same until the primary changes. */
static void print_direct_clients(const struct cluster_status *cluster) {
    const char *clients = text_of(cluster->json, "unmoved_clients");
    if (*clients == '\0' || cluster->members_end - cluster->members < 2)
        return;
    printf("note: %s has clients without a router: %s\n", cluster->primary, clients);
    printf("  If they name only %s, they can no longer write after a failover.\n  " DIRECT_CLIENTS_ADVICE "\n",
           cluster->primary);
}

static int print_findings(const struct cluster_status *cluster, const json_t *conditions, const json_t *checkup) {
    const char *by = text_of(cluster->takeover, "by");
    struct host_findings own = {.count = 0};
    struct error error;
    struct findings found = {0};
    add_conditions(cluster, conditions, &found);
    add_silent_in_maintenance(cluster, &found);
    add_absent_routers(cluster, conditions, &found);
    if (!checkup_is_futile(conditions) && checkup_check_complete(checkup, &error) != OK)
        add_finding((struct finding){"", error.text, "ttorch why", "", false}, &found);
    if (cli_check_same_cluster(NULL) == OK)
        host_findings_collect(&own, cli_settings_file());
    for (unsigned i = 0; i < own.count; i++)
        add_finding((struct finding){own.member, own.list[i].text, own.list[i].remedy, own.member, false}, &found);
    print_groups(&found);
    free(found.list);
    if (found.count == 0)
        printf(*by != '\0' ? "No problems: %s would take over.\n" : "No problems.\n%s", by);
    print_direct_clients(cluster);
    fputs(own.notes, stdout);
    checkup_print_notes(checkup);
    return found.count == 0 ? EXIT_DONE : EXIT_FAILED;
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
        login_test_run(&state, runs, &error) != OK)
        return cli_failed(&error);
    if (login_test_count_faults() > 0)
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
