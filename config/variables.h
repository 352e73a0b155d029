/* Settings from environment variables. Each row of the table of settings has one: probe.interval is
 * TTORCH_PROBE_INTERVAL. They override one settings file, or replace it if TTORCH_MEMBERS is set.
 *
 * A program reads them once, before it starts a thread. Without that call there are none. */
#pragma once
#include "config/config.h"

#define VARIABLE_PREFIX    "TTORCH_"
#define VARIABLE_NAME_MAX  128
#define VARIABLE_BYTES_MAX 65536 /* of a value: more than the longest list */
#define VARIABLES_MAX      1024  /* more than the table has with the most members */

struct setting;

struct variable {
    char name[VARIABLE_NAME_MAX];     /* as the user has written it */
    const struct setting *setting;    /* NULL for the list of members, and for an unknown name */
    char member[NAME_MAX_LENGTH + 1]; /* whose setting it is; "" = of no member */
    char *value;                      /* NULL for an unknown name */
    bool names_file;                  /* `value` is the path of a file that has the value */
    bool is_content;                  /* `value` is the content of the file that the setting names */
    bool is_default;                  /* the settings file and the cluster's settings override it */
    struct error fault;               /* why it cannot be used; "" = it can */
};

/* Reads `environment`, which has texts of the form NAME=VALUE and ends with NULL, and forgets earlier variables.
 * `file` returns the name of the settings file to which they apply. */
void variables_read(char *const *environment, const char *(*file)(void));
/* Calls variables_read for this process, and moves secrets out of its environment with variable_hide. */
void variables_take(const char *(*file)(void));
/* Forgets all variables, and removes them from the environment. */
void variables_drop(void);
/* Adds a value that only counts if nothing else gives one. Complaints about it begin with `name`. */
void variables_add_default(const char *name, const char *path, const char *value);

/* Moves the value of the environment's variable `name` to a file in this process's memory, and sets NAME_FILE instead.
 * So no program inherits the secret, and ttorch's own programs still find it while this process runs. */
status variable_hide(const char *name, struct error *error) must_check;
/* Makes such a file. */
status variable_store(char *ret_path, size_t size, const char *text, struct error *error) must_check;

/* The variables that apply to this settings file, in the order in which they are applied. */
const struct variable *variables_of(const char *file, unsigned *ret_count);
/* The name of the variable that overrides this setting of `file`, or any setting if `path` is NULL. NULL: none does. */
const char *variables_find(const char *file, const char *path);
/* Whether the variables are complete without `file`. */
bool variables_replace_file(const char *file);
/* Whether the entry NAME=VALUE of an environment gives a setting. */
bool variable_is_setting(const char *entry);
/* TTORCH_CONTAINER is set: see config/container/defaults.h. */
bool variables_in_container(void);
/* "members.db-1.peer" -> "TTORCH_MEMBERS_DB_1_PEER". */
const char *variable_name(const char *path, char ret_name[static VARIABLE_NAME_MAX]);
/* "members", "probe.interval" or "members.m1.peer". */
const char *variable_path(const struct variable *variable, char *ret_path, size_t size);

/* Reports the TTORCH_ variables that ttorchd ignores, although the user may have meant a setting. */
void variables_tell_ignored(config_complaint *tell, void *user);
