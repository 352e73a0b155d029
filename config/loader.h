/* What the steps of loading one file share: the settings so far, where in the file each one stands, and the
 * complaints. The steps, in order: read (the tree), complete (defaults, what is missing), check (what hangs together,
 * and the files named). */
#pragma once
#include <yaml.h>

#include "config/settings.h"
#include "config/variable_values.h"

#define COMPLAINTS_MAX   100 /* a file with more mistakes is something else than a configuration */
#define COMPLAINT_MAX    (PATH_MAX_LENGTH + ERROR_TEXT_MAX + 32)
#define ENTRIES_MAX      256 /* of one section or list: no file needs more, and duplicates are sought in squares */
#define DEPTH_MAX        8   /* ours are 3 deep */
#define NODES_MAX        10000
#define FILE_BYTES_MAX   1048576
#define SECRET_BYTES_MAX 1024

struct place {
    int line, column;  /* from 1; 0 = not in the file */
    unsigned variable; /* the place is in the value of this variable, from 1; 0 = in the file */
};
#define FILE_START ((struct place){1, 1})

/* The lists in which one of config_minimums may stand. */
enum parameter_list { OF_ALL, OF_PRIMARIES, OF_STANDBYS, PARAMETER_LISTS };

struct complaint {
    struct place place;
    char setting[KEY_TEXT_MAX]; /* whose value is wrong; or "" */
    bool is_syntax;             /* the file is not YAML */
    char text[ERROR_TEXT_MAX];
    char hint[ERROR_TEXT_MAX]; /* may list all names of a section */
};

struct loader {
    const char *file;
    const char *bytes; /* of the file */
    size_t length;
    bool outside; /* look at what is beside the file, too: the password file, PostgreSQL's programs */
    const struct variable *variables; /* which override the file */
    unsigned variables_count;
    bool has_no_file; /* the variables are all that there is */
    yaml_document_t document;
    struct config *config;
    struct given {
        struct place key, value;
        bool bad;                       /* complained about: says nothing to later checks */
    } given[SETTINGS_MAX][MEMBERS_MAX]; /* [setting][member], [setting][0] where it is not of a member */
    struct place members;               /* the list itself */
    struct place section[MEMBERS_MAX];  /* of each member; none if it is no section */
    struct place minimums[PARAMETER_LISTS][PARAMETER_MINIMUMS];
    bool has_members; /* the list is there and has a member, good or bad */
    unsigned surplus; /* entries for which the list that is being read has no room */
    struct place first_surplus;
    unsigned complaints_count;
    bool complaints_left_out;
    struct complaint complaints[COMPLAINTS_MAX];
};

/* complaints.c */
void complain(struct loader *loader, struct place place, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Adds a hint to the complaint that was just made: a sentence that says what to write instead. */
void complain_hint(struct loader *loader, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same with a hint without conversions, in one statement. */
#define complain_with_hint(loader, place, hint, ...) \
    (complain(loader, place, __VA_ARGS__), complain_hint(loader, "%s", hint))
/* The same about one setting, whose name begins the message. */
void complain_of(struct loader *loader, struct place place, const char *setting, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
#define complain_of_with_hint(loader, place, hint, setting, ...) \
    (complain_of(loader, place, setting, __VA_ARGS__), complain_hint(loader, "%s", hint))
/* Complains of the value of one setting, which `error` describes. */
void complain_error(struct loader *loader, struct place place, const char *setting, const struct error *error);
struct place place_of_mark(yaml_mark_t mark);
/* Makes place_of_mark name that variable for the nodes of loader->document. */
void mark_nodes_of_variable(struct loader *loader, unsigned variable);
/* The name of the variable or of the file. */
const char *place_source(const struct loader *loader, struct place place);
/* All of them in the order of the file. FAILED if there was any. */
status complaints_tell(struct loader *loader, config_complaint *tell, void *user) must_check;

/* yaml.c */
/* What to do about a problem that libyaml names. `line` is the text from the beginning of that line. NULL: unknown. */
const char *yaml_hint(const char *problem, const char *line, size_t length);
/* Builds loader->document, which the caller deletes. False, with a complaint, if there is none to read. */
bool yaml_load(struct loader *loader, const char *bytes, size_t length);
const char *node_kind(const yaml_node_t *node); /* for "found ..." */
bool node_is_empty(const yaml_node_t *node);    /* nothing was written, or ~ */
/* "<<: *name": the entries of that section are in this one already. */
bool node_is_merge(const yaml_node_t *key, const yaml_node_t *value);
/* The scalar as a string. False, with a complaint, if it is no scalar or holds a zero byte. */
bool node_text(struct loader *loader, const yaml_node_t *node, const char *what, const char *expected,
               const char **ret_text);
/* Complains of texts without quotes that begin or end with a character that looks like another one, unless the text has
 * a complaint already. */
void complain_lookalikes(struct loader *loader);
struct given *given(struct loader *loader, const struct setting *setting, unsigned member);

/* read.c */
/* Fills loader->config from the bytes of a file. False if there is nothing to go on with. */
bool read_document(struct loader *loader, const char *bytes, size_t length);
/* Overrides the fields of loader->config with loader->variables. */
void read_variables(struct loader *loader);

/* lists.c */
/* False: the setting is no list, or is written as a single value. */
bool read_list(struct loader *loader, const struct setting *setting, const yaml_node_t *node);
void check_minimums(struct loader *loader);

/* check.c */
void complete(struct loader *loader);
void check(struct loader *loader);
/* Whether the file has a password that only its owner can read. */
status check_password_path(const char *path, struct error *error) must_check;

/* load.c: the whole way from bytes to a config, without opening `file` */
status config_parse(struct config *ret_config, const char *file, const char *bytes, size_t length, bool outside,
                    config_complaint *tell, void *user) must_check;
/* Up to FILE_BYTES_MAX + 1 bytes of a regular file. */
status file_bytes(const char *file, char *bytes, size_t *ret_length, struct error *error) must_check;
/* Loads the settings as config_load_for_client does, but without complaints, and with the present rights. */
status load_quietly(struct config *ret_config, const char *file) must_check;
