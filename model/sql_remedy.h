/* Turns SQL into a remedy that an operator can paste into a shell. */
#pragma once
#include "model/problem.h"

struct remedy_text {
    char text[sizeof((Problem *)NULL)->remedy];
};

/* Returns "ttorch psql WORDS -d DATABASE -c SQL". `words` names a member or has options, and is not quoted; NULL means
 * the primary. A `database` of NULL means postgres. If the line would be too long or contain a control character, it
 * only opens psql. */
struct remedy_text sql_remedy(const char *words, const char *database, const char *sql);
/* Returns the name of a role or a database in SQL's double quotes. */
struct remedy_text sql_remedy_name(const char *name);
/* PostgreSQL allows only letters, digits and underscores in `slot`. */
struct remedy_text sql_remedy_drop_slot(const char *member, const char *slot);
