/* The names of tables, schemas and databases that may no longer exist, from the catalog rows in the WAL.
 *
 * pg_waldump prints no names. But the first change of a page after a checkpoint logs the whole page, so the row that a
 * DROP deletes is in the WAL since that checkpoint. It is not found with wal_compression, or after VACUUM FULL has
 * moved the catalog to another file. A rename can log only the bytes that differ, and the earlier name then stays. */
#pragma once
#include <stddef.h>

#include "cli/search/wal_record.h"

#define OLD_NAME_BYTES 64 /* NAMEDATALEN */

enum name_key { RELATION_BY_OID, RELATION_BY_FILE, SCHEMA_BY_OID, DATABASE_BY_OID };

struct old_name {
    struct {
        uint32_t by, database, number;
    } key;
    char name[OLD_NAME_BYTES];
    uint32_t schema;
    bool is_table; /* and not an index, a view, a TOAST table or a temporary table */
};

struct old_names {
    unsigned major; /* of PostgreSQL; the other fields begin as zero */
    unsigned count;
    void *tree;
};

bool old_names_are_in(const struct wal_record *record);
/* `bytes` are those of such a record. */
void old_names_learn(struct old_names *names, const struct wal_record *record, const char *bytes, size_t length);
/* Notes another file of a known relation. */
void old_names_add_file(struct old_names *names, const struct old_name *relation, uint32_t file);
/* Returns NULL if it is unknown. For a database, `database` is 0. */
const struct old_name *old_names_find(const struct old_names *names, enum name_key by, uint32_t database,
                                      uint32_t number);
void old_names_free(struct old_names *names);
