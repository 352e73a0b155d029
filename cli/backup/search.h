/* `ttorch backup search`: searches the WAL for the time of a mistake. */
#pragma once

#define SEARCH_ROWS_DEFAULT 100

struct search_words {
    const char *since; /* NULL = an hour before `until` */
    const char *until; /* NULL = the end of the WAL */
    unsigned rows;
};

/* Returns the exit status. */
int search_run(const struct search_words *words);
