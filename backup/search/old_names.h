/* Collects the names of tables, schemas and databases from the catalog rows in the WAL.
 *
 * pg_waldump prints only numbers, and PostgreSQL no longer knows the name of a dropped table. But the first change to a
 * page after a checkpoint writes the whole page to the WAL, so the WAL contains the row that a DROP deletes.
 *
 * This module cannot read pages that wal_compression has compressed. It also misses a rename for which PostgreSQL has
 * logged only the changed bytes, and then keeps the previous name. */
#pragma once
#include <stddef.h>

#include "postgres/files/waldump.h"

#define OLD_NAME_BYTES 64 /* NAMEDATALEN */

enum name_key { RELATION_BY_OID, RELATION_BY_FILE, SCHEMA_BY_OID, DATABASE_BY_OID, CATALOG_BY_FILE };

struct old_name {
    struct {
        uint32_t by, database, number;
    } key;
    char name[OLD_NAME_BYTES];
    uint32_t schema;
    bool is_table;             /* false for indexes, views, TOAST tables and temporary tables */
    uint32_t catalog;          /* CATALOG_BY_FILE: the OID of the catalog that this file stores */
    uint32_t xid;              /* RELATION_BY_OID: the first transaction that was seen to write this name */
    struct old_name *previous; /* RELATION_BY_OID: the entry before RENAME or SET SCHEMA, or NULL */
};

/* Set `major` to PostgreSQL's major version, and the other fields to zero. */
struct old_names {
    unsigned major;
    unsigned count;
    void *tree;
};

/* Records the file to which VACUUM FULL has moved a catalog. `database` is 0 for pg_database. */
void old_names_add_catalog(struct old_names *names, uint32_t database, uint32_t catalog, uint32_t file);
/* Returns true if the record changes pg_class, pg_namespace or pg_database. */
bool old_names_are_in(const struct old_names *names, const struct waldump_record *record);
/* Stores the names in a record that old_names_are_in() accepts. `bytes` is the raw record, including its header. */
void old_names_learn(struct old_names *names, const struct waldump_record *record, const char *bytes, size_t length);
/* Records that `file` belongs to `relation` too, for example after a TRUNCATE. */
void old_names_add_file(struct old_names *names, const struct old_name *relation, uint32_t file);
/* Looks up an OID or a file number, and returns NULL if it is unknown. With DATABASE_BY_OID, pass 0 as `database`. */
const struct old_name *old_names_find(const struct old_names *names, enum name_key by, uint32_t database,
                                      uint32_t number);
void old_names_free(struct old_names *names);
