#include "base/platform/layout.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/process/subprocess.h"
#include "postgres/files/control.h"

#define DEBIAN_HOME "/var/lib/postgresql"
#define RPM_HOME    "/var/lib/pgsql"

/* The major version and "/bin" follow these. */
static const char *const prefixes[] = {[LAYOUT_DEBIAN] = "/usr/lib/postgresql/", [LAYOUT_PGDG] = "/usr/pgsql-"};
#define PREFIXES (sizeof prefixes / sizeof *prefixes)

/* ---- programs ---- */

enum layout layout_of(const char *programs) {
    for (unsigned i = 0; i < PREFIXES; i++)
        if (str_starts_with(programs, PLATFORM_PATH("%s", prefixes[i])))
            return (enum layout)i;
    return strcmp(programs, PLATFORM_PATH("%s", "/usr/bin")) == 0 ? LAYOUT_DISTRIBUTION : LAYOUT_OTHER;
}

bool layout_supports(unsigned major) { return major >= LAYOUT_OLDEST_MAJOR && major <= LAYOUT_NEWEST_MAJOR; }

unsigned layout_read_major(const char *data_directory) {
    return data_directory[0] == '/' ? version_file_read(data_directory) : 0;
}

/* Returns the first line that the program prints for that option; "" if it is missing or fails. */
static const char *ask_program(const char *program, const char *option, char ret_line[static PATH_MAX]) {
    if (eaccess(program, X_OK) != 0 ||
        subprocess_ask((const char *const[]){program, option, NULL}, STREAM_DROPPED, ret_line, PATH_MAX, NULL) != 0)
        return "";
    ret_line[strcspn(ret_line, "\n")] = '\0';
    return ret_line;
}

unsigned layout_ask_major(const char *programs) {
    static const char version[] = "postgres (PostgreSQL) ";
    char line[PATH_MAX];
    const char *server = STR_FORMAT("%s/postgres", programs);
    enum layout layout = layout_of(programs);
    const char *number = layout < PREFIXES ? programs + strlen(platform_root) + strlen(prefixes[layout]) : "";
    if (strtoul(number, NULL, 10) != 0)
        return eaccess(server, X_OK) == 0 ? (unsigned)strtoul(number, NULL, 10) : 0;
    return str_starts_with(ask_program(server, "--version", line), version)
               ? (unsigned)strtoul(line + strlen(version), NULL, 10)
               : 0;
}

struct search {
    unsigned wanted, major;
    char programs[PATH_MAX];
};

static bool is_over(const struct search *search) {
    return search->wanted != 0 ? search->major != 0 : layout_supports(search->major);
}

static void consider(struct search *search, const char *programs) {
    unsigned major = programs[0] == '/' ? layout_ask_major(programs) : 0;
    bool is_better =
        layout_supports(major) != layout_supports(search->major) ? layout_supports(major) : major > search->major;
    if (!is_better || (search->wanted != 0 && major != search->wanted))
        return;
    search->major = major;
    STR_SET(search->programs, "%s", programs);
}

/* A pg_config can belong to a package that has no server. RHEL's server has no pg_config. */
static void search_path(struct search *search) {
    char line[PATH_MAX], real[PATH_MAX];
    const char *path = getenv("PATH");
    char *rest =
        STR_FORMAT("%s:%s/usr/bin:%s/usr/local/pgsql/bin", path != NULL ? path : "", platform_root, platform_root);
    for (const char *directory; !is_over(search) && (directory = strsep(&rest, ":")) != NULL;) {
        if (directory[0] != '/')
            continue;
        consider(search, ask_program(STR_FORMAT("%s/pg_config", directory), "--bindir", line));
        if (is_over(search) || realpath(STR_FORMAT("%s/postgres", directory), real) == NULL)
            continue;
        *strrchr(real, '/') = '\0';
        consider(search, real);
    }
}

unsigned layout_find_programs(unsigned major, char *ret_programs, size_t size) {
    struct search search = {.wanted = major};
    for (unsigned i = 0; i < PREFIXES; i++) {
        glob_t found;
        if (glob(PLATFORM_PATH("%s[0-9]*/bin", prefixes[i]), 0, NULL, &found) != 0)
            continue;
        for (size_t k = 0; k < found.gl_pathc; k++)
            consider(&search, found.gl_pathv[k]);
        globfree(&found);
    }
    search_path(&search);
    if (search.major != 0)
        str_print(ret_programs, size, "%s", search.programs);
    return search.major;
}

struct words layout_name_programs(unsigned major) {
    return words_format("%s%u/bin", prefixes[distribution_find_family() == FAMILY_RHEL ? LAYOUT_PGDG : LAYOUT_DEBIAN],
                        major);
}

/* Every installation has pgoutput. */
void layout_find_libraries(const char *programs, char ret_directory[static PATH_MAX]) {
    static const char *const places[] = {"lib",       "lib64/pgsql",      "lib/postgresql",
                                         "lib/pgsql", "lib64/postgresql", "lib64"};
    const char *found = NULL;
    for (size_t i = 0; i < sizeof places / sizeof *places && found == NULL; i++)
        if (file_exists(STR_FORMAT("%s/../%s/pgoutput.so", programs, places[i])))
            found = places[i];
    path_format(ret_directory, PATH_MAX, "%s/../%s", programs, found != NULL ? found : places[0]);
}

/* ---- data ---- */

static bool host_has(const char *path) { return file_exists(PLATFORM_PATH("%s", path)); }

const char *layout_home(const char *programs) {
    enum layout layout = layout_of(programs);
    if (layout == LAYOUT_DEBIAN || layout == LAYOUT_PGDG)
        return layout == LAYOUT_DEBIAN ? DEBIAN_HOME : RPM_HOME;
    if (host_has(DEBIAN_HOME) != host_has(RPM_HOME))
        return host_has(RPM_HOME) ? RPM_HOME : DEBIAN_HOME;
    return distribution_find_family() == FAMILY_RHEL ? RPM_HOME : DEBIAN_HOME;
}

bool layout_is_foreign(const char *path, const char *programs) {
    return str_starts_with(path, strcmp(layout_home(programs), RPM_HOME) == 0 ? DEBIAN_HOME "/" : RPM_HOME "/");
}

bool layout_lacks_socket_directory(const char *directory) {
    return STR_IS_ONE_OF(directory, LAYOUT_SOCKET_DIRECTORY, "/run/postgresql") && !host_has(directory);
}

/* Packages create the first one at each boot. PostgreSQL's own default is the second. */
const char *layout_find_socket_directory(void) {
    return host_has(LAYOUT_SOCKET_DIRECTORY) ? LAYOUT_SOCKET_DIRECTORY : "/tmp";
}

/* ---- neighbours ---- */

const char *layout_find_ca_file(void) {
    static const char *const files[] = {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                                        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (host_has(files[i]))
            return files[i];
    return files[0];
}

/* Debian runs PgBouncer as postgres, and the RPM packages as a user of its own. */
struct pgbouncer_files layout_find_pgbouncer_files(void) {
    static const char certificate[] = "/etc/ssl/certs/ssl-cert-snakeoil.pem";
    static const char key[] = "/etc/ssl/private/ssl-cert-snakeoil.key";
    if (distribution_find_family() == FAMILY_RHEL)
        return (struct pgbouncer_files){"/var/run/pgbouncer", "/var/log/pgbouncer/pgbouncer.log", NULL, NULL};
    bool can_read = access(certificate, R_OK) == 0 && access(key, R_OK) == 0;
    return (struct pgbouncer_files){LAYOUT_SOCKET_DIRECTORY, "/var/log/postgresql/pgbouncer.log",
                                    can_read ? certificate : NULL, can_read ? key : NULL};
}

void layout_find_catalogs(const char *bin_directory, char *ret_path, size_t size) {
    path_format(ret_path, size, "%s/../share/locale", bin_directory);
    if (!file_exists(ret_path))
        path_format(ret_path, size, "/usr/share/locale");
}
