#include "base/platform/units.h"

#include <ctype.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/memory.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/privilege.h"
#include "base/proc.h"
#include "base/process/subprocess.h"
#include "postgres/files/names.h"

#define OUTPUT_MAX (8 << 20)
#define UNITS_MAX  8192
#define VALUE_MAX  4096
#define KEPT_BLANK '\1' /* stands for a blank that does not end a word */
#define PROPERTIES                                                                                          \
    "--property=Id,ExecStart,Environment,EnvironmentFiles,User,MainPID,ActiveState,UnitFileState,WantedBy," \
    "RequiredBy,RuntimeDirectory"

/* ---- properties ---- */

/* `unit` is the text from a unit's first line on; an empty line ends it. Returns the value in the next line with this
 * name, or NULL. */
static const char *find_property(const char *unit, const char *name) {
    for (const char *line = unit; *line != '\0' && *line != '\n'; line = str_next_line(line))
        if (str_starts_with(line, name) && line[strlen(name)] == '=')
            return line + strlen(name) + 1;
    return NULL;
}

#define FOREACH_PROPERTY(value, unit, name)                                \
    for (const char *(value) = find_property(unit, name); (value) != NULL; \
         (value) = find_property(str_next_line(value), name))

static struct words read_property(const char *unit, const char *name) {
    const char *value = find_property(unit, name);
    return value != NULL ? words_format("%.*s", (int)strcspn(value, "\n"), value) : (struct words){""};
}

/* systemctl prints: A=b "C=d e". The files override that. */
static void read_variable(const char *unit, const char *name, char ret_value[static VALUE_MAX]) {
    const char *at = find_property(unit, "Environment");
    ret_value[0] = '\0';
    while (at != NULL && *at != '\0' && *at != '\n') {
        char word[VALUE_MAX] = "";
        size_t length = 0;
        for (bool is_quoted = false; *at != '\0' && *at != '\n' && (is_quoted || *at != ' '); at++) {
            is_quoted ^= *at == '"';
            if (*at == '"')
                continue;
            at += *at == '\\' && at[1] != '\0';
            if (length + 1 < sizeof word)
                word[length++] = *at;
        }
        word[length] = '\0';
        at += *at == ' ';
        if (str_starts_with(word, name) && word[strlen(name)] == '=')
            str_print(ret_value, VALUE_MAX, "%s", word + strlen(name) + 1);
    }
    FOREACH_PROPERTY(file, unit, "EnvironmentFiles") {
        char *path = STR_FORMAT("%.*s", (int)strcspn(file, "\n"), file), *end = strstr(path, " (ignore_errors=");
        if (end != NULL)
            *end = '\0';
        platform_read_variable(path, name, ret_value, VALUE_MAX);
    }
}

/* ---- the command ---- */

/* systemd splits $NAME into words, but not ${NAME}. */
static void expand(const char *unit, const char *command, char ret_line[static VALUE_MAX]) {
    ret_line[0] = '\0';
    for (const char *at = command; *at != '\0';) {
        char value[VALUE_MAX];
        size_t plain = strcspn(at, "$");
        str_append(ret_line, VALUE_MAX, "%.*s", (int)plain, at);
        at += plain + strspn(at + plain, "$");
        bool has_braces = *at == '{';
        size_t length = 0;
        for (at += has_braces; isalnum((unsigned char)at[length]) || at[length] == '_';)
            length++;
        if (length == 0)
            continue;
        read_variable(unit, STR_FORMAT("%.*s", (int)length, at), value);
        for (char *blank = value; has_braces && (blank = strchr(blank, ' ')) != NULL;)
            *blank = KEPT_BLANK;
        str_append(ret_line, VALUE_MAX, "%s", value);
        at += length + (has_braces && at[length] == '}');
    }
}

struct command {
    bool has_server, has_pg_ctl, has_start, has_pg_ctlcluster;
    char directory[VALUE_MAX], config_file[VALUE_MAX], data_directory[VALUE_MAX], port[VALUE_MAX];
};

static bool is_program(const char *path) {
    struct stat info;
    return path[0] == '/' && stat(path, &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & S_IXUSR) != 0;
}

/* "postgres" is also the name of a user, a database or a directory. */
static void note_program(struct command *command, const char *word, bool is_first) {
    const char *slash = strrchr(word, '/'), *name = slash != NULL ? slash + 1 : word;
    command->has_server |= STR_IS_ONE_OF(name, "postgres", "postmaster") && (is_first || is_program(word));
    command->has_pg_ctl |= STR_IS_ONE_OF(name, "pg_ctl", "postgresql-ctl");
    command->has_pg_ctlcluster |= strcmp(name, "pg_ctlcluster") == 0;
    command->has_start |= command->has_pg_ctl && STR_IS_ONE_OF(word, "start", "restart");
}

static void note_option(struct command *command, const char *before, const char *word) {
    const struct {
        const char *start;
        char *value;
    } options[] = {{"-D", command->directory},
                   {"--pgdata=", command->directory},
                   {"--config-file=", command->config_file},
                   {"--config_file=", command->config_file},
                   {"-cconfig_file=", command->config_file},
                   {"--data-directory=", command->data_directory},
                   {"--data_directory=", command->data_directory},
                   {"-cdata_directory=", command->data_directory},
                   {"--port=", command->port},
                   {"-cport=", command->port},
                   {"-p", command->port}};
    const char *joined = STR_IS_ONE_OF(before, "-D", "-c", "-p") && word[0] != '-' ? STR_FORMAT("%s%s", before, word)
                         : strcmp(before, "--pgdata") == 0                         ? STR_FORMAT("-D%s", word)
                                                                                   : word;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (str_starts_with(joined, options[i].start))
            str_print(options[i].value, VALUE_MAX, "%s", joined + strlen(options[i].start));
}

/* systemctl prints: { path=/usr/bin/postgres ; argv[]=/usr/bin/postgres -D ${PGDATA} ; ignore_errors=no ; ... }. It
 * does not show where a word ends, so the words in the text for a shell count like all others. */
static void read_command(struct command *command, const char *unit, const char *value) {
    char line[VALUE_MAX], *rest = line;
    char *words = strstr(STR_FORMAT("%.*s", (int)strcspn(value, "\n"), value), "argv[]=");
    char *end = words != NULL ? strstr(words, " ; ignore_errors=") : NULL;
    if (end == NULL)
        return;
    *end = '\0';
    expand(unit, words + strlen("argv[]="), line);
    const char *before = "";
    for (char *word; (word = strsep(&rest, " \"';")) != NULL;) {
        if (word[0] == '\0')
            continue;
        for (char *blank = word; (blank = strchr(blank, KEPT_BLANK)) != NULL;)
            *blank = ' ';
        note_program(command, word, before[0] == '\0');
        if (command->has_server || command->has_pg_ctl)
            note_option(command, before, word);
        before = word;
    }
}

/* ---- a unit ---- */

/* The directory of -D or PGDATA has the settings, which can name another one for the data. */
static void find_files(struct server *server, const char *unit, struct command *command) {
    char port[VALUE_MAX];
    if (command->directory[0] == '\0')
        read_variable(unit, "PGDATA", command->directory);
    for (size_t length = strlen(command->directory); length > 1 && command->directory[length - 1] == '/'; length--)
        command->directory[length - 1] = '\0';
    if (command->config_file[0] != '\0' || command->directory[0] == '\0')
        STR_SET(server->config_file, "%s", command->config_file);
    else
        path_format(server->config_file, sizeof server->config_file, "%s/" PG_CONF, command->directory);
    STR_SET(server->data_directory, "%s", command->directory);
    platform_read_setting(server->config_file, "data_directory", server->data_directory, sizeof server->data_directory);
    if (command->data_directory[0] != '\0')
        STR_SET(server->data_directory, "%s", command->data_directory);
    read_variable(unit, "PGPORT", port);
    platform_read_setting(server->config_file, "port", port, sizeof port);
    platform_read_setting(STR_FORMAT("%s/" PG_AUTO_CONF, server->data_directory), "port", port, sizeof port);
    server->port = (unsigned)strtoul(isdigit((unsigned char)command->port[0]) ? command->port : port, NULL, 10);
    server->port = server->port != 0 ? server->port : 5432;
}

#define DROP_IN_PATH SERVICE_PERMANENT "/%s.d/" UNITS_DROP_IN ".conf"

struct words units_recall_use(const char *unit) {
    struct words use = {""};
    platform_read_variable(STR_FORMAT(DROP_IN_PATH, unit), UNITS_NOTE_USE, use.text, sizeof use.text);
    return use;
}

/* A unit that runs a script does not tell its data directory. ttorch has noted that when it adopted the server. */
static bool recall_directory(struct server *server) {
    platform_read_variable(STR_FORMAT(DROP_IN_PATH, server->unit), UNITS_NOTE_DATA, server->data_directory,
                           sizeof server->data_directory);
    return server->data_directory[0] != '\0';
}

bool units_is_named_for_postgres(const char *unit) {
    return strstr(unit, "postgres") != NULL || strstr(unit, "pgsql") != NULL;
}

/* A script leaves the unit without a main process, or stays the postmaster's parent. So does a supervisor of many
 * programs, whose unit must not count. */
static bool runs_postmaster(const char *unit, const char *id, const struct unit_process *postmaster) {
    long main_pid = strtol(read_property(unit, "MainPID").text, NULL, 10);
    if (postmaster->pid == 0 || strcmp(id, postmaster->unit) != 0 || str_starts_with(id, "ttorchd@") ||
        strcmp(read_property(unit, "ActiveState").text, "active") != 0)
        return false;
    bool is_for_postgres =
        units_is_named_for_postgres(id) || strcmp(read_property(unit, "User").text, LAYOUT_USER) == 0;
    return main_pid == postmaster->pid || (is_for_postgres && (main_pid == 0 || main_pid == postmaster->parent));
}

static void read_unit(const char *unit, const struct unit_process *postmaster, server_visitor *visit, void *user) {
    struct server server = {.port = 0};
    struct command command = {.has_server = false};
    STR_SET(server.unit, "%s", read_property(unit, "Id").text);
    const char *suffix = strrchr(server.unit, '.');
    FOREACH_PROPERTY(value, unit, "ExecStart") { read_command(&command, unit, value); }
    if (suffix == NULL || (command.has_pg_ctlcluster && str_starts_with(server.unit, "postgresql@")))
        return;
    server.runs = runs_postmaster(unit, server.unit, postmaster);
    if (command.has_server || command.has_start)
        find_files(&server, unit, &command);
    else if (!recall_directory(&server) && !server.runs)
        return;
    STR_SET(server.name, "%.*s", (int)(suffix - server.unit), server.unit);
    STR_SET(server.runtime_directories, "%s", read_property(unit, "RuntimeDirectory").text);
    server.starts_at_boot = strcmp(read_property(unit, "UnitFileState").text, "enabled") == 0 ||
                            read_property(unit, "WantedBy").text[0] != '\0' ||
                            read_property(unit, "RequiredBy").text[0] != '\0';
    visit(user, &server);
}

void units_parse(const char *text, const struct unit_process *postmaster, server_visitor *visit, void *user) {
    for (const char *unit = text; unit != NULL; unit = strstr(unit, "\n\n")) {
        unit += strspn(unit, "\n");
        read_unit(unit, postmaster, visit, user);
    }
}

/* ---- all units ---- */

struct question {
    const char *argv[UNITS_MAX + 1];
    unsigned count;
    char loaded[OUTPUT_MAX / 8], files[OUTPUT_MAX / 8], answer[OUTPUT_MAX];
};

/* A template is no unit. */
static void add_unit(struct question *question, const char *name) {
    if (strstr(name, ".service") != NULL && strstr(name, "@.") == NULL && question->count < UNITS_MAX &&
        !str_is_among(name, question->argv))
        question->argv[question->count++] = name;
}

static status add_listed(struct question *question, const char *verb, char *text, struct error *error) {
    const char *const argv[] = {"systemctl", verb, "--type=service", "--all", "--plain", "--no-legend", "--full", NULL};
    if (subprocess_ask(argv, STREAM_DROPPED, text, OUTPUT_MAX / 8, error) != 0)
        return FAILED;
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        line += strspn(line, " ");
        add_unit(question, strsep(&line, " "));
    }
    return OK;
}

/* Without D-Bus, systemd answers only root. */
static bool ask_systemd(struct question *question, struct error *error) {
    AS_ROOT;
    return add_listed(question, "list-units", question->loaded, error) == OK &&
           add_listed(question, "list-unit-files", question->files, error) == OK &&
           subprocess_ask(question->argv, STREAM_DROPPED, question->answer, OUTPUT_MAX, error) == 0;
}

/* Neither list has a disabled instance of a template, which gets its data directory from a drop-in. */
static void add_configured(struct question *question, glob_t *ret_found) {
    if (glob(PLATFORM_PATH("%s", SERVICE_PERMANENT "/*@*.service.d"), 0, NULL, ret_found) != 0)
        return;
    for (size_t i = 0; i < ret_found->gl_pathc; i++) {
        *strrchr(ret_found->gl_pathv[i], '.') = '\0';
        add_unit(question, strrchr(ret_found->gl_pathv[i], '/') + 1);
    }
}

status units_visit_servers(pid_t postmaster, server_visitor *visit, void *user, struct error *error) {
    static const char *const show[] = {"systemctl", "show", PROPERTIES, "--"};
    glob_t configured = {0};
    if (!service_has_systemd())
        return OK;
    auto_free struct question *question = memory_zeroed(sizeof *question);
    memcpy(question->argv, show, sizeof show);
    question->count = sizeof show / sizeof *show;
    add_configured(question, &configured);
    bool has_answer = ask_systemd(question, error);
    const struct words unit = service_of_process(postmaster);
    if (has_answer)
        units_parse(question->answer, &(struct unit_process){postmaster, proc_find_parent(postmaster), unit.text},
                    visit, user);
    globfree(&configured);
    return has_answer ? OK : error_prefix(error, "could not ask systemd which units start PostgreSQL");
}
