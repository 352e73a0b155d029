/* The name of a table as people, pg_dump and ORMs write it: orders, sales.Orders, "sales"."a.b", shop.sales.orders, or
 * a pattern with * and ? outside of quotes. */
#pragma once
#include "base/error.h"

#define TABLE_NAME_MAX 255

struct name_part {
    char typed[TABLE_NAME_MAX + 1];       /* without its quotes; "" = the name lacks this part */
    char folded[TABLE_NAME_MAX + 1];      /* as SQL reads it: in lower case outside of quotes */
    char pattern[2 * TABLE_NAME_MAX + 3]; /* the same as a regular expression */
};

struct table_name {
    struct name_part database, schema, table;
    bool is_pattern;
};

status table_name_parse(struct table_name *ret_name, const char *text, struct error *error) must_check;
