/* Changes the text of a settings file. Only the value in question changes: comments, order, quotes and line ends stay
 * as they are. Where names (& and *) share that value with others, its section is written anew, or else the whole text.
 *
 * `*text` is on the heap, and is replaced; "" is a new file. A path is that of a setting: "postgresql.data_directory",
 * "members.m2.peer". Sections are made when they are missing. FAILED: the text is as before, and the error says why. */
#pragma once
#include <stddef.h>

#include "base/error.h"

/* One value, which gets quotes if it needs them. */
status settings_set(char **text, const char *path, const char *value, struct error *error) must_check;
/* Any value, written as YAML in one line: "[a, b]", "{peer: \"10.0.0.1:7432\"}". */
status settings_put(char **text, const char *path, const char *yaml, struct error *error) must_check;
/* A section that has nothing else goes, too. OK if there is no such setting. */
status settings_remove(char **text, const char *path, struct error *error) must_check;
/* The value at `path`; a section or a list as YAML in one line. False: there is none. */
bool settings_look(const char *text, const char *path, char *ret_value, size_t size);

/* Only the settings, to go on in another file: without comments between them, markers of documents, or braces around
 * all of them. `left_out` ends with NULL. */
status settings_plain(char **text, const char *const left_out[], struct error *error) must_check;

/* A file of UTF-16 comes as UTF-8. NULL: it cannot be read, or is no text. */
char *settings_read(const char *path, struct error *error);
/* The same for a path from the command line (base/named.h). It also reads a pipe, and standard input for "-". These can
 * be read only once. */
char *settings_read_input(const char *path, struct error *error);
/* Keeps owner and mode, and what a symbolic link leads to. A directory that this user may not write to is no hindrance
 * if the file itself may be written. */
status settings_write(const char *path, const char *text, struct error *error) must_check;
