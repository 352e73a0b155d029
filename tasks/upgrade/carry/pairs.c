#include "tasks/upgrade/carry/pairs.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"

#define STALLED_ROUNDS_MAX 3 /* a statement can remove facts that depend on it, which the next round restores */

/* A version quotes a name only if it is one of its own keywords, and each version adds some. So all names that the
 * other server gets, or that are compared with its names, are asked for with quotes. Rows must not be computed that
 * way. */

PGresult *names_ask(PGconn *connection, const char *sql, const char *const *parameters, struct error *error) {
    if (db_run(connection, "SET " QUOTE_ALL, error) != OK)
        return NULL;
    PGresult *rows = db_ask(connection, sql, parameters, error);
    /* If a transaction has failed, its rollback does this. */
    if (db_run(connection, "RESET quote_all_identifiers", rows != NULL ? error : NULL) == OK)
        return rows;
    PQclear(rows);
    return NULL;
}

/* `quote` begins a name, in which two quotes stand for one. */
static size_t find_quoted_length(const char *quote) {
    const char *end = quote;
    while (*end == '"') {
        end = strchrnul(end + 1, '"');
        end += *end == '"';
    }
    return (size_t)(end - quote);
}

const char *names_make_plain(const char *text, char buffer[static NAMES_PLAIN_MAX]) {
    buffer[0] = '\0';
    for (size_t length; *text != '\0'; text += length) {
        length = *text == '"' ? find_quoted_length(text) : strcspn(text, "\"");
        bool is_plain = *text == '"' && strspn(text + 1, "abcdefghijklmnopqrstuvwxyz_0123456789") + 2 == length;
        str_append(buffer, NAMES_PLAIN_MAX, "%.*s", (int)length - 2 * is_plain, text + is_plain);
    }
    return buffer;
}

status answers_collect(struct answers *ret_answers, const struct database *database, struct error *error) {
    struct answers answers = {.side = db_collect(database->side, error)};
    answers.live = db_collect(database->live, error);
    if (answers.live == NULL || answers.side == NULL) {
        answers_clear(&answers);
        return FAILED;
    }
    *ret_answers = answers;
    return OK;
}

status answers_ask(struct answers *ret_answers, const struct database *database, const char *sql,
                   const char *const *parameters, struct error *error) {
    /* A session that cannot send has no result either. */
    (void)db_send(database->live, sql, parameters);
    (void)db_send(database->side, sql, parameters);
    return answers_collect(ret_answers, database, error);
}

status answers_ask_names(struct answers *ret_answers, const struct database *database, const char *sql,
                         struct error *error) {
    struct answers answers = {.live = names_ask(database->live, sql, NULL, error)};
    if (answers.live == NULL || (answers.side = names_ask(database->side, sql, NULL, error)) == NULL) {
        answers_clear(&answers);
        return FAILED;
    }
    *ret_answers = answers;
    return OK;
}

void answers_clear(struct answers *answers) {
    PQclear(answers->live);
    PQclear(answers->side);
    *answers = (struct answers){0};
}

status both_run(const struct database *database, const char *sql, struct error *error) {
    return db_run(database->live, sql, error) == OK ? db_run(database->side, sql, error) : FAILED;
}

void both_roll_back(const struct database *database) {
    if (PQtransactionStatus(database->live) != PQTRANS_IDLE)
        db_run_unchecked(database->live, "ROLLBACK");
    if (PQtransactionStatus(database->side) != PQTRANS_IDLE)
        db_run_unchecked(database->side, "ROLLBACK");
}

/* ---- pairs ---- */

static int compare_pairs(const void *one, const void *other) {
    const struct pair *a = one, *b = other;
    int order = strcmp(a->key, b->key);
    return order != 0 ? order : (a->live == ABSENT) - (b->live == ABSENT);
}

struct pairs pairs_make(const struct answers *answers) {
    int live = PQntuples(answers->live), side = PQntuples(answers->side);
    struct pairs pairs = {.list = memory_zeroed(((size_t)live + (size_t)side) * sizeof *pairs.list)};
    for (int i = 0; i < live; i++)
        pairs.list[i] = (struct pair){row_text(answers->live, i, "key"), i, ABSENT};
    for (int i = 0; i < side; i++)
        pairs.list[live + i] = (struct pair){row_text(answers->side, i, "key"), ABSENT, i};
    qsort(pairs.list, (size_t)live + (size_t)side, sizeof *pairs.list, compare_pairs);
    for (int i = 0; i < live + side; i++) {
        struct pair next = pairs.list[i], *last = pairs.count > 0 ? &pairs.list[pairs.count - 1] : NULL;
        if (last != NULL && next.live == ABSENT && last->side == ABSENT && strcmp(last->key, next.key) == 0)
            last->side = next.side;
        else
            pairs.list[pairs.count++] = next;
    }
    return pairs;
}

bool pair_agrees(const struct answers *answers, const struct pair *pair, const char *column) {
    return pair->live != ABSENT && pair->side != ABSENT &&
           strcmp(row_text(answers->live, pair->live, column), row_text(answers->side, pair->side, column)) == 0;
}

/* ---- mirrors ---- */

#define NOT_IN_ENCODING "22021" /* an SQLSTATE */

/* A name in a shared catalog has the encoding of the database in which it was typed, and only such a one accepts it. */
static PGresult *run_in_any_encoding(const struct mirror *mirror, const char *sql) {
    PGresult *result = db_try(mirror->side, sql);
    for (unsigned i = 0;
         mirror->others != NULL && i < mirror->others->count && strcmp(db_state(result), NOT_IN_ENCODING) == 0; i++) {
        PGconn *other = mirror->others->list[i].side;
        const char *encoding = pg_encoding_to_char(PQclientEncoding(other));
        (void)PQsetClientEncoding(other, "SQL_ASCII");
        PQclear(result);
        result = db_try(other, sql);
        (void)PQsetClientEncoding(other, encoding);
    }
    return result;
}

/* Keeps the first complaint. It never quotes the statement, which can contain a password. */
static void run_for_fact(const struct mirror *mirror, const char *key, const char *sql, struct error *complaint) {
    auto_clear PGresult *result = run_in_any_encoding(mirror, sql);
    const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    if (!db_has_succeeded(result) && complaint->text[0] == '\0')
        (void)error_set(complaint, "PostgreSQL %d refuses %s: %s", PQserverVersion(mirror->side) / 10000,
                        NAMES_PLAIN(key + 1), text != NULL ? text : "the connection was lost");
}

/* Returns how many facts have differed, and describes one of them. */
static unsigned mend_facts(const struct mirror *mirror, const struct answers *answers, struct error *complaint) {
    auto_pairs struct pairs pairs = pairs_make(answers);
    unsigned count = 0;
    const char *first = NULL;
    EACH_PAIR(pair, pairs) {
        bool can_undo = pair->side != ABSENT && !row_is_null(answers->side, pair->side, "undo");
        if (pair_agrees(answers, pair, "value") || (pair->live == ABSENT && !can_undo))
            continue;
        first = count++ == 0 ? pair->key : first;
        if (can_undo)
            run_for_fact(mirror, pair->key, row_text(answers->side, pair->side, "undo"), complaint);
        if (pair->live != ABSENT)
            run_for_fact(mirror, pair->key, row_text(answers->live, pair->live, "make"), complaint);
    }
    if (first != NULL && complaint->text[0] == '\0')
        (void)error_set(complaint, "PostgreSQL %d cannot represent %s", PQserverVersion(mirror->side) / 10000,
                        NAMES_PLAIN(first + 1));
    return count;
}

status mirror_facts(const struct mirror *mirror, PGresult *wanted, struct error *error) {
    struct error complaint = {""};
    for (unsigned fewest = UINT_MAX, stalled = 0; stalled < STALLED_ROUNDS_MAX;) {
        struct answers answers = {wanted, names_ask(mirror->side, mirror->sql, mirror->parameters, error)};
        if (answers.side == NULL)
            return FAILED;
        complaint.text[0] = '\0';
        unsigned count = mend_facts(mirror, &answers, &complaint);
        PQclear(answers.side);
        if (count == 0)
            return OK;
        stalled = count < fewest ? 0 : stalled + 1;
        fewest = count < fewest ? count : fewest;
    }
    return error_set_hint(error, "Undo that, and try again.", "%s", complaint.text);
}
