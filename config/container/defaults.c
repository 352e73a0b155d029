#include "config/container/defaults.h"

#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mounted.h"
#include "base/secret.h"
#include "base/str.h"
#include "net/keys.h"

#define SINGLE_MEMBER "single"

status container_read_official(const char *name, char ret_value[static OFFICIAL_VALUE_MAX], struct error *error) {
    const char *value = getenv(name), *path = getenv(STR_FORMAT("%s_FILE", name));
    bool has_value = value != NULL && value[0] != '\0', has_file = path != NULL && path[0] != '\0';
    if (has_value && has_file)
        return error_set_hint(error, "Remove one of them.", "%s and %s_FILE are both set", name, name);
    if (has_file)
        return secret_read(ret_value, OFFICIAL_VALUE_MAX, path, error) == OK ? OK
                                                                             : error_prefix(error, "%s_FILE", name);
    if (has_value && (strlen(value) >= OFFICIAL_VALUE_MAX || strpbrk(value, "\r\n") != NULL))
        return error_set(error, "%s: must be one line of at most %d bytes", name, OFFICIAL_VALUE_MAX - 1);
    str_print(ret_value, OFFICIAL_VALUE_MAX, "%s", has_value ? value : "");
    return OK;
}

static bool has_word_starting(char *const *words, const char *start) {
    while (*words != NULL && !str_starts_with(*words, start))
        words++;
    return *words != NULL;
}

/* Three containers that only lack their list of members must not become three clusters. */
static bool is_meant_alone(char *const *argv) {
    static const char *const of_clusters[] = {"MEMBER",   "CLUSTER",        "KEY",       "PEER_", "JOIN",
                                              "ROUTERS_", "ROUTER_MEMBERS", "ADOPT_DATA"};
    const char *container = getenv(VARIABLE_PREFIX "CONTAINER");
    if (container == NULL || container[0] == '\0' || file_exists(CONFIG_DEFAULT_FILE) ||
        has_word_starting(argv, "--config"))
        return false;
    for (size_t i = 0; i < sizeof of_clusters / sizeof *of_clusters; i++)
        if (has_word_starting(environ, STR_FORMAT(VARIABLE_PREFIX "%s", of_clusters[i])))
            return false;
    return has_word_starting(environ, "POSTGRES_PASSWORD") || getenv("POSTGRES_HOST_AUTH_METHOD") != NULL;
}

/* The name is fixed, because the next container has another host name. So the volume of a larger cluster's member is
 * refused, too. The key only keeps other processes away from the peer port, so each start can have a new one. */
bool container_stand_alone(char *const *argv) {
    uint8_t bytes[KEY_BYTES];
    char key[2 * KEY_BYTES + 1] = "";
    if (!is_meant_alone(argv) || getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        return false;
    for (size_t i = 0; i < sizeof bytes; i++)
        STR_ADD(key, "%02x", bytes[i]);
    setenv(VARIABLE_PREFIX "KEY", key, 1);
    setenv(VARIABLE_PREFIX "MEMBER", SINGLE_MEMBER, 1);
    setenv(VARIABLE_PREFIX "MEMBERS", SINGLE_MEMBER "=127.0.0.1", 1);
    return true;
}

static void add_directories(const char *pgdata) {
    char *data = STR_FORMAT("%s", pgdata);
    for (size_t length = strlen(data); length > 1 && data[length - 1] == '/'; length--)
        data[length - 1] = '\0';
    if (mounted_is_point(MOUNTED_TABLE, data))
        str_append(data, PATH_MAX, "/" CONTAINER_DATA_NAME);
    const char *slash = strrchr(data, '/');
    variables_add_default("PGDATA", "postgresql.data_directory", data);
    variables_add_default("PGDATA", "data_directory",
                          STR_FORMAT("%.*s/ttorch", slash != NULL ? (int)(slash - data) : 0, data));
}

/* ttorchd reports an official variable that cannot be read. */
void container_add_defaults(void) {
    char host[HOST_MAX_LENGTH + 1] = "", value[OFFICIAL_VALUE_MAX];
    const char *pgdata = getenv("PGDATA");
    if (!variables_in_container())
        return;
    variables_add_default(VARIABLE_PREFIX "CLUSTER", "cluster", "main");
    (void)gethostname(host, sizeof host - 1);
    host[strcspn(host, ".")] = '\0';
    variables_add_default("the host's name, as " VARIABLE_PREFIX "MEMBER is not set", "member", host);
    if (pgdata != NULL && pgdata[0] != '\0')
        add_directories(pgdata);
    if (container_read_official("POSTGRES_DB", value, NULL) == OK && value[0] != '\0')
        variables_add_default("POSTGRES_DB", "publish.database", value);
    if (container_read_official("POSTGRES_USER", value, NULL) != OK || value[0] == '\0')
        return;
    variables_add_default("POSTGRES_USER", "postgresql.superuser", value);
    variables_add_default("POSTGRES_USER", "publish.database", value);
}
