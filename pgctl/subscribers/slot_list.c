#include "pgctl/subscribers/slot_list.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/str.h"
#include "net/row.h"
#include "pgctl/state/services.h"
#include "pgctl/subscribers/slot_files.h"

#define APART_MS       60000 /* a new logical slot waits for the transactions that are open */
#define FIRST_OWN_COPY 17    /* PostgreSQL's version that copies logical slots itself */

/* ---- the statements that this round of pgctl/watch/slots.c still has to run, in their order ---- */

void statements_add(struct statements *round, const char *format, ...) {
    va_list arguments;
    if (round->count == SLOTS_STATEMENTS_MAX)
        return;
    va_start(arguments, format);
    require(vasprintf(&round->list[round->count++], format, arguments) >= 0);
    va_end(arguments);
}

void statements_take(struct statements *round, char *sql) {
    statements_add(round, "%s", sql);
    explicit_bzero(sql, strlen(sql));
    free(sql);
}

void statements_forget(struct statements *round) {
    for (unsigned i = 0; i < round->count; i++) {
        explicit_bzero(round->list[i], strlen(round->list[i]));
        free(round->list[i]);
    }
    round->count = round->running = 0;
}

bool subscribers_are_synchronized(const struct subscribers *all) {
    return all->server_version / 10000 >= FIRST_OWN_COPY;
}

int found_row(const PGresult *found, const char *name) {
    for (int row = 0; row < PQntuples(found); row++)
        if (strcmp(row_text(found, row, "name"), name) == 0)
            return row;
    return -1;
}

bool subscribers_list_has(const struct slots *wanted, const char *name) {
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        if (strcmp(wanted->subscribers[i].name, name) == 0)
            return true;
    return false;
}

/* The places of slots that are gone are used again. */
struct subscriber *subscriber_of(struct subscribers *all, const char *name) {
    struct subscriber *unused = &all->list[0];
    for (unsigned i = 0; i < SUBSCRIBERS_MAX; i++) {
        if (strcmp(all->list[i].name, name) == 0)
            return &all->list[i];
        if (!subscribers_list_has(&all->slots->wanted, all->list[i].name))
            unused = &all->list[i];
    }
    *unused = (struct subscriber){0};
    STR_SET(unused->name, "%s", name);
    return unused;
}

/* ---- statements in a session of their own ---- */

static void ask_next(struct subscribers *all);

static void on_answered(void *user, const PGresult *result, const struct error *error) {
    struct subscribers *all = user;
    const char *reason = result == NULL ? strstr(error->text, ":  ") : NULL; /* behind the address, and ERROR */
    if (subscribers_list_has(&all->slots->wanted, all->running)) {
        struct subscriber *known = subscriber_of(all, all->running);
        if (result == NULL && known->failed_at == 0)
            pgctl_notice(all->pgctl, "slots: %s", error->text);
        STR_SET(known->why, "%.99s", result != NULL ? "" : reason != NULL ? reason + 3 : error->text);
        known->failed_at = result == NULL ? time_now() : 0;
    }
    pgctl_end_session(&all->session);
    ask_next(all);
}

/* The slots take turns, so that a busy one does not keep the others waiting. */
static void ask_next(struct subscribers *all) {
    unsigned last = 0;
    while (last < SUBSCRIBERS_MAX - 1 && strcmp(all->list[last].name, all->running) != 0)
        last++;
    for (unsigned i = 1; i <= SUBSCRIBERS_MAX && all->session == NULL; i++) {
        struct subscriber *known = &all->list[(last + i) % SUBSCRIBERS_MAX];
        if (known->sql[0] == '\0')
            continue;
        memcpy(all->running, known->name, sizeof all->running);
        all->session = known->database[0] != '\0' ? pgctl_session_in(all->pgctl, known->database)
                                                  : pgctl_session(all->pgctl, true);
        session_ask(all->session, known->sql, APART_MS, on_answered, all);
        known->sql[0] = '\0';
    }
}

void subscriber_ask(struct subscribers *all, const char *name, const char *database, const char *format, ...) {
    struct subscriber *known = subscriber_of(all, name);
    va_list arguments;
    if (all->session != NULL && strcmp(all->running, name) == 0)
        return;
    va_start(arguments, format);
    int length = vsnprintf(known->sql, sizeof known->sql, format, arguments);
    va_end(arguments);
    require(length >= 0 && (size_t)length < sizeof known->sql);
    STR_SET(known->database, "%s", database);
    ask_next(all);
}

void subscriber_set_mark(struct subscribers *all, const char *name, const char *mark, bool set) {
    struct error error;
    if (slot_set_mark(all->config->postgresql.data_directory, name, mark, set, &error) == FAILED)
        pgctl_notice(all->pgctl, "slots: %s", error.text);
}
