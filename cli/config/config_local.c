#include "cli/config/config_local.h"

#include "base/file.h"
#include "base/names.h"
#include "base/str.h"
#include "cli/adopt/running.h"
#include "cli/config/config_local.sql.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "postgres/files/names.h"

/* ---- pg_hba.conf ---- */

/* Reads this host's pg_hba.conf for `ttorch config`. Comments in ttorch's block say where each line comes from. */

#define OF_TTORCH  "ttorch"
#define OF_CLUSTER "cluster"
#define OF_HOST    "settings file"
#define OF_FILE    PG_HBA_CONF
#define NOT_FORCED "does not require TLS"

static void add_line(json_t *lines, char *line, const char *from) {
    text_clean(line);
    for (char *at = line; json_array_append_new(lines, json_pack("{s:s, s:s}", "line", line, "from", from)) != 0;
         at++) {
        if (*at == '\0')
            return;
        if ((unsigned char)*at > 0x7F) /* the line is not UTF-8 */
            *at = '?';
    }
}

/* This host's settings, to be freed; NULL unless it has a PostgreSQL, and `client` asks its member. */
static struct config *config_local_member(const struct client *client) {
    struct config *own = client->url[0] == '\0' && cli_check_same_cluster(NULL) == OK ? config_own() : NULL;
    if (own != NULL && config_member_has_data(&own->members[own->self]))
        return own;
    free(own);
    return NULL;
}

json_t *config_hba_lines(const struct config_request *request) {
    static const char *const marks[][2] = {{MANAGED_BEGIN, OF_TTORCH},
                                           {HBA_OF_HOST, OF_HOST},
                                           {HBA_OF_CLUSTER, OF_CLUSTER},
                                           {HBA_REQUIRES_TLS, OF_TTORCH},
                                           {MANAGED_END, OF_FILE}};
    char line[HBA_LINE_MAX];
    auto_free struct config *own = config_local_member(request->client);
    auto_free char *text =
        own != NULL ? file_read(STR_FORMAT("%s/" PG_HBA_CONF, own->postgresql.data_directory)) : NULL;
    json_t *lines = text != NULL ? json_array() : NULL;
    const char *from = OF_FILE;
    for (const char *at = text; at != NULL && *at != '\0';) {
        for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
            if (str_starts_with(at, marks[i][0]))
                from = marks[i][1];
        bool is_exempt = str_starts_with(at, HBA_EXEMPT);
        bool is_managed = memmem(at, strcspn(at, "\n"), MANAGED_LINE, strlen(MANAGED_LINE)) != NULL;
        at = hba_read_line(at + (is_exempt ? strlen(HBA_EXEMPT) : 0), line);
        if (line[0] != '\0')
            add_line(lines, line, is_exempt ? NOT_FORCED : is_managed ? OF_TTORCH : from);
    }
    return lines;
}

void config_hba_print(const struct config_request *request) {
    static const struct table_column columns[] = {{"From", false}, {"pg_hba.conf on this host", false}, {NULL, false}};
    json_auto_t *lines = config_hba_lines(request);
    const char *last = "";
    if (lines == NULL) {
        printf("\npg_hba.conf has more lines. To see them, run this on a member with PostgreSQL: ttorch config show "
               "hba\n");
        return;
    }
    auto_table struct table *table = table_new(columns);
    EACH_ROW(entry, lines) {
        const char *from = text_of(entry, "from");
        bool is_of_cluster = strcmp(from, OF_CLUSTER) == 0;
        if (strcmp(from, NOT_FORCED) == 0 || (is_of_cluster && strcmp(last, from) == 0))
            continue;
        table_cell(table, PLAIN, from);
        table_cell(table, PLAIN, is_of_cluster ? "(the lines of pg_hba above)" : text_of(entry, "line"));
        last = from;
    }
    puts("");
    table_print(table, stdout, text_colours(stdout));
    printf("The first line that matches decides. To remove one on all members: ttorch config unset hba='LINE'\n");
    EACH_ROW(entry, lines)
        if (strcmp(text_of(entry, "from"), NOT_FORCED) == 0)
            printf("As before the upgrade, later lines can admit these clients without TLS: %s\n",
                   text_of(entry, "line"));
}

status config_hba_find(const struct config_request *request, const char *line, char ret_line[static HBA_LINE_MAX],
                       struct error *error) {
    json_auto_t *lines = config_hba_lines(request);
    bool is_removable = false, is_ours = false;
    (void)hba_read_line(line, ret_line);
    EACH_ROW(entry, lines) {
        const char *from = strcmp(text_of(entry, "line"), ret_line) == 0 ? text_of(entry, "from") : "";
        is_removable = is_removable || strcmp(from, OF_FILE) == 0 || strcmp(from, OF_HOST) == 0;
        is_ours = is_ours || strcmp(from, OF_TTORCH) == 0;
    }
    if (is_removable)
        return OK;
    if (!is_ours)
        return error_set(
            error, "the cluster has no line \"%.200s\", nor has this host; \"ttorch config show pg_hba\" lists them",
            line);
    error_set(error, "ttorch writes the line \"%.200s\" itself", ret_line);
    return error_hint(error, "Its lines protect replication, or require TLS (hostssl, postgresql.require_tls). To "
                             "admit more clients, add a line: "
                             "ttorch config set hba='LINE'");
}

/* ---- the settings ---- */

/* Returns the JSON that the statement selects, or NULL. */
static json_t *ask_server(const struct config *own, const char *sql) {
    static char text[4 * RUNNING_TEXT_MAX];
    struct running running;
    bool answers = own != NULL && running_locate(&running, own->postgresql.data_directory) == OK &&
                   running_ask(&running, own->postgresql.superuser, sql, text, sizeof text, NULL) == OK;
    return answers ? json_loads(text, 0, NULL) : NULL;
}

json_t *config_local_parameters(const struct config_request *request) {
    auto_free struct config *own = config_local_member(request->client);
    return ask_server(own, CONFIG_LOCAL_PARAMETERS_SQL);
}

void config_local_print(const struct config_request *request) {
    static const struct table_column columns[] = {{"postgresql.conf on this host", false}, {"Value", false}, {0}};
    json_auto_t *parameters = config_local_parameters(request);
    const char *name;
    json_t *value;
    if (parameters == NULL)
        return;
    auto_table struct table *table = table_new(columns);
    json_object_foreach(parameters, name, value) {
        if (config_value(request->config, "all", name) != NULL || config_parameter_fault(name, "") != NULL)
            continue; /* ttorch overrides it */
        table_cell(table, BOLD, name);
        table_cell(table, PLAIN, json_string_value(value));
    }
    puts("");
    table_print(table, stdout, text_colours(stdout));
}

int config_local_publish(const struct config_request *request) {
    auto_free struct config *own = config_local_member(request->client);
    json_auto_t *names = ask_server(own, CONFIG_LOCAL_DATABASES_SQL);
    if (names == NULL || strcmp(own->publish.database, "postgres") != 0 ||
        config_value(request->config, "all", "publish.database") != NULL)
        return EXIT_DONE;
    bool is_published = *own->publish.env_file != '\0' || *own->publish.service_file != '\0' ||
                        *own->publish.pgbouncer_file != '\0' || own->publish.templates.count > 0;
    if (json_array_size(names) > 1 || is_published) {
        puts("The router's URLs name the database postgres. For another one: ttorch config set publish.database=NAME");
        return EXIT_DONE;
    }
    fprintf(request->out, "+all publish.database %s\n", json_string_value(json_array_get(names, 0)));
    return config_change_written(request, "the first router was added");
}
