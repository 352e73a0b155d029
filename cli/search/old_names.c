/* A row of each of the three catalogs begins with its OID, and its name padded with zeros. This file looks for that
 * shape, and so needs to know neither the layout of records nor that of pages. Bytes that have the shape by chance give
 * an OID for which nobody asks. */
#include "cli/search/old_names.h"

#include <search.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/str.h"

#define NAMES_MAX 400000 /* 50 MB; further objects stay without a name */

enum { PG_CLASS = 1259, PG_DATABASE = 1262, PG_NAMESPACE = 2615, PUBLIC_SCHEMA = 2200 };
/* Offsets in FormData_pg_class. relkind follows relpersistence. */
enum { NAME_AT = 4, SCHEMA_AT = 68, FILE_AT = 88, PERSISTENCE_AT = 114, PERSISTENCE_AT_SINCE_18 = 118 };

static int compare_keys(const void *one, const void *other) {
    const struct old_name *first = one, *second = other;
    return memcmp(&first->key, &second->key, sizeof first->key);
}

const struct old_name *old_names_find(const struct old_names *names, enum name_key by, uint32_t database,
                                      uint32_t number) {
    struct old_name **found = tfind(&(struct old_name){.key = {by, database, number}}, &names->tree, compare_keys);
    return found != NULL ? *found : NULL;
}

static void store_name(struct old_names *names, const struct old_name *name) {
    struct old_name **found = tfind(name, &names->tree, compare_keys);
    if (found != NULL)
        **found = *name;
    if (found != NULL || names->count >= (name->is_table ? NAMES_MAX : NAMES_MAX / 2))
        return;
    struct old_name *copy = malloc(sizeof *copy);
    require(copy != NULL);
    *copy = *name;
    found = tsearch(copy, &names->tree, compare_keys);
    require(found != NULL);
    names->count++;
}

void old_names_add_file(struct old_names *names, const struct old_name *relation, uint32_t file) {
    struct old_name name = *relation;
    name.key.by = RELATION_BY_FILE;
    name.key.number = file;
    store_name(names, &name);
}

static uint32_t read_oid(const char *bytes) {
    uint32_t oid;
    memcpy(&oid, bytes, sizeof oid);
    return oid;
}

static bool is_padded_name(const char *bytes) {
    static const char zeros[OLD_NAME_BYTES];
    size_t length = strnlen(bytes, OLD_NAME_BYTES);
    return length > 0 && length < OLD_NAME_BYTES && memcmp(bytes + length, zeros, OLD_NAME_BYTES - length) == 0;
}

static void learn_relation(struct old_names *names, struct old_name *name, const char *row, size_t length) {
    size_t at = names->major >= 18 ? PERSISTENCE_AT_SINCE_18 : PERSISTENCE_AT;
    if (at + 1 >= length)
        return;
    char persistence = row[at], kind = row[at + 1];
    if (persistence == '\0' || strchr("put", persistence) == NULL || kind == '\0' || strchr("riStvmcfpI", kind) == NULL)
        return;
    name->schema = read_oid(row + SCHEMA_AT);
    name->is_table = persistence != 't' && (kind == 'r' || kind == 'p');
    store_name(names, name);
    if (!str_starts_with(name->name, "pg_temp_")) /* a rewrite fills such a table, and gives its file to the real one */
        old_names_add_file(names, name, read_oid(row + FILE_AT));
}

bool old_names_are_in(const struct wal_record *record) {
    return record->file == PG_CLASS || record->file == PG_DATABASE || record->file == PG_NAMESPACE;
}

/* A page fills from its end. So the search goes backwards, and a row's newest version comes last. */
void old_names_learn(struct old_names *names, const struct wal_record *record, const char *bytes, size_t length) {
    enum name_key by = record->file == PG_CLASS      ? RELATION_BY_OID
                       : record->file == PG_DATABASE ? DATABASE_BY_OID
                                                     : SCHEMA_BY_OID;
    for (size_t rest = NAME_AT + OLD_NAME_BYTES; rest <= length; rest++) {
        const char *row = bytes + length - rest;
        uint32_t oid = read_oid(row);
        if ((oid < FIRST_USER_OID && oid != PUBLIC_SCHEMA) || !is_padded_name(row + NAME_AT))
            continue;
        struct old_name name = {.key = {by, record->database, oid}};
        memcpy(name.name, row + NAME_AT, sizeof name.name);
        if (by == RELATION_BY_OID)
            learn_relation(names, &name, row, rest);
        else
            store_name(names, &name);
    }
}

void old_names_free(struct old_names *names) { tdestroy(names->tree, free); }
