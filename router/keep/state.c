#include "router/keep/state.h"

#include <stdlib.h>

#include "base/checksum.h"
#include "base/str.h"
#include "router/keep/state.sql.h"
#include "router/keep/words.h"

/* The unnamed statement is the client's, so the router's statement and portal have a name. state.sql has it too. */
#define OWN_NAME         "ttorch-router"
#define ANSWER_BYTES_MAX (64u << 20) /* a thousand long statements have a tenth of that */
/* Settings for speed and for the log, whose defaults can differ after a move. */
#define HARMLESS                                                                                                      \
    "^(log|debug|track|trace|enable|tcp|vacuum|wal|commit|parallel|(max|min)_(parallel|stack|eager))_|^(jit|geqo|lc_" \
    "messages)"                                                                                                       \
    "|_(mem|multiplier|cost|buffers|size|concurrency|limit|target|flush_after|query_id|process_title)$"

struct row {
    const char *kind, *name, *value, *more;
};

/* Begin with `*offset` 0. */
static bool next_row(const struct buffer *rows, unsigned columns, size_t *offset, struct row *ret_row) {
    if (*offset >= rows->length)
        return false;
    struct message list = {.at = rows->bytes + *offset, .left = rows->length - *offset};
    ret_row->kind = message_take_text(&list);
    ret_row->name = message_take_text(&list);
    ret_row->value = message_take_text(&list);
    ret_row->more = columns == 4 ? message_take_text(&list) : "";
    *offset = rows->length - list.left;
    return !list.is_broken;
}

static bool is_statement(const struct row *row) { return STR_IS_ONE_OF(row->kind, "statement", "prepare"); }

/* ---- answers ---- */

static void fail_answer(struct answer *answer, const char *why) {
    if (answer->failure.length == 0)
        buffer_add_fields(&answer->failure, "s", why);
}

static void take_row(struct answer *answer, struct message row) {
    uint32_t columns = message_take_number(&row, 2);
    struct buffer *rows = columns == 3 ? &answer->settings : &answer->findings;
    for (uint32_t i = 0; i < columns && (columns == 3 || columns == 4); i++) {
        size_t length;
        const char *value = (const char *)message_take_value(&row, &length);
        buffer_add_fields(rows, "bc", value, value != NULL ? strnlen(value, length) : 0, 0);
    }
}

bool answer_take(struct answer *answer, struct message message) {
    answer->has_met_lock |= message.type == 'E' && strcmp(message_find_field(message, 'C'), "55P03") == 0;
    if (message.type == 'Z')
        return answer->awaited > 0 && --answer->awaited == 0;
    if (answer->settings.length + answer->findings.length + answer->shapes.length > ANSWER_BYTES_MAX)
        fail_answer(answer, "its state is too large");
    else if (message.type == 'E')
        fail_answer(answer, message_find_field(message, 'M'));
    else if (message.type == 'D')
        take_row(answer, message);
    else if (message.type == 't' || message.type == 'T' || message.type == 'n')
        buffer_add(&answer->shapes, message.start, message.size);
    if (message.type == 'T' || message.type == 'n') {
        answer->whole_shapes_length = answer->shapes.length;
        answer->shapes_count++;
    }
    return false;
}

void answer_clear(struct answer *answer) {
    buffer_clear(&answer->settings);
    buffer_clear(&answer->findings);
    buffer_clear(&answer->shapes);
    buffer_clear(&answer->failure);
    *answer = (struct answer){0};
}

/* ---- requests ---- */

static void add_sync(struct answer *answer, struct buffer *out) {
    message_add(out, 'S', "");
    answer->awaited++;
}

static void add_close(struct buffer *out) {
    message_add(out, 'C', "cs", 'P', OWN_NAME);
    message_add(out, 'C', "cs", 'S', OWN_NAME);
}

static void add_question(struct buffer *out, const char *sql, const char *parameter) {
    message_add(out, 'P', "ssh", OWN_NAME, sql, 0);
    message_add(out, 'B', "sshhvh", OWN_NAME, OWN_NAME, 0, 1, parameter, 0);
    message_add(out, 'E', "si", OWN_NAME, 0);
    add_close(out);
}

static void ask_settings(const struct track *track, struct buffer *out) {
    add_question(out, STATE_TURN_OFF_SQL, "jit");
    add_question(out, STATE_SETTINGS_SQL, buffer_text(&track->names));
}

/* After an error, the server skips everything up to the Sync, so the statement is closed again. */
static void end_questions(struct answer *answer, struct buffer *out) {
    add_sync(answer, out);
    add_close(out);
    add_sync(answer, out);
}

void state_ask(const struct state *state, const struct track *track, bool reads, struct answer *answer,
               struct buffer *out) {
    answer_clear(answer);
    ask_settings(track, out);
    add_question(out, STATE_FINDINGS_SQL, buffer_text(&state->mark));
    add_question(out, STATE_POSITION_SQL, reads ? "t" : "f");
    end_questions(answer, out);
}

/* Describe makes the server check a statement against the present tables, as its next execution would. */
static unsigned describe_statements(const struct state *state, struct buffer *out) {
    struct row row;
    unsigned count = 0;
    for (size_t offset = 0; next_row(&state->findings, 4, &offset, &row);) {
        if (is_statement(&row) && out != NULL)
            message_add(out, 'D', "cs", 'S', row.name);
        count += is_statement(&row);
    }
    return count;
}

bool state_ask_shapes(const struct state *state, const struct track *track, struct answer *answer, struct buffer *out) {
    answer_clear(answer);
    if (describe_statements(state, out) == 0 && track->unnamed.length == 0)
        return false;
    if (track->unnamed.length > 0)
        message_add(out, 'D', "cs", 'S', "");
    add_sync(answer, out);
    return true;
}

static uint32_t sum_up_statements(const struct state *state) {
    struct row row;
    uint32_t sum = 0;
    for (size_t offset = 0; next_row(&state->findings, 4, &offset, &row);)
        sum += is_statement(&row) ? crc32_of_text(row.name) ^ crc32_of_text(row.value) : 0;
    return sum;
}

/* An outdated statement is described only once, because the server logs each error. */
void state_ask_prospects(const struct state *state, struct answer *answer, struct buffer *out) {
    answer_clear(answer);
    add_question(out, STATE_EXAMINE_SQL, "1ms");
    if (state->outdated != sum_up_statements(state))
        (void)describe_statements(state, out);
    end_questions(answer, out);
}

static void restore_settings(const struct state *state, struct buffer *out) {
    struct row row;
    message_add(out, 'P', "ssh", "", STATE_RESTORE_SQL, 0);
    for (size_t offset = 0; next_row(&state->settings, 3, &offset, &row);) {
        if (STR_IS_ONE_OF(row.kind, "same", "any"))
            continue;
        message_add(out, 'B', "sshhvvvh", "", "", 0, 3, row.kind, row.name, row.value, 0);
        message_add(out, 'E', "si", "", 0);
    }
}

/* Parse runs nothing, and refuses a text with several commands. So only a lone PREPARE is ever executed. */
static void restore_statement(const struct row *row, struct buffer *out) {
    if (strcmp(row->kind, "prepare") == 0) {
        message_add(out, 'P', "ssh", "", row->value, 0);
        message_add(out, 'B', "sshhh", "", "", 0, 0, 0);
        message_add(out, 'E', "si", "", 0);
        return;
    }
    struct buffer types = {0};
    char *end;
    for (const char *at = row->more; *at >= '0' && *at <= '9'; at = end + (*end == ' '))
        buffer_add_fields(&types, "i", (unsigned)strtoul(at, &end, 10));
    message_add(out, 'P', "sshb", row->name, row->value, (unsigned)(types.length / 4), types.bytes, types.length);
    buffer_clear(&types);
}

static void restore_statements(const struct state *state, const char *kind, struct buffer *out) {
    struct row row;
    for (size_t offset = 0; next_row(&state->findings, 4, &offset, &row);)
        if (strcmp(row.kind, kind) == 0)
            restore_statement(&row, out);
}

void state_rebuild(const struct state *state, const struct track *track, struct answer *answer, struct buffer *out) {
    const char *reader_of = NULL;
    struct row row;
    answer_clear(answer);
    for (size_t offset = 0; next_row(&state->findings, 4, &offset, &row);)
        if (strcmp(row.kind, "position") == 0) {
            add_question(out, STATE_CATCH_UP_SQL, row.value);
            add_sync(answer, out);
            reader_of = row.name;
        }
    restore_settings(state, out);
    ask_settings(track, out);
    if (reader_of != NULL)
        add_question(out, STATE_STAY_READER_SQL, reader_of);
    restore_statements(state, "prepare", out); /* one of the others can be an EXECUTE */
    restore_statements(state, "statement", out);
    message_add(out, 'C', "cs", 'S', "");
    buffer_add(out, track->unnamed.bytes, track->unnamed.length);
    (void)describe_statements(state, out);
    if (track->unnamed.length > 0)
        message_add(out, 'D', "cs", 'S', "");
    add_sync(answer, out);
}

/* ---- judging ---- */

static void take_source(struct state *state, struct track *track, const struct row *row) {
    struct words words = words_scan(row->value, &track->names);
    track->doubts_constants |= words.changes_reading;
    if ((!words.computes_name && words.name_parameters == 0 && *row->more == '\0') || state->blocker.length > 0)
        return;
    buffer_add(&state->blocker, row->name, strlen(row->name));
    track_add_obstacle(track, OBSTACLE_FUNCTION);
}

static Obstacle judge_finding(struct state *state, struct track *track, const struct row *row) {
    static const struct {
        const char *kind;
        Obstacle obstacle;
    } obstacles[] = {{"lock", OBSTACLE_LOCK},     {"temporary", OBSTACLE_TEMPORARY}, {"listens", OBSTACLE_LISTENS},
                     {"cursor", OBSTACLE_CURSOR}, {"unlogged", OBSTACLE_UNLOGGED},   {"script", OBSTACLE_STATEMENT}};
    for (size_t i = 0; i < sizeof obstacles / sizeof *obstacles; i++)
        if (strcmp(row->kind, obstacles[i].kind) == 0)
            return obstacles[i].obstacle;
    if (is_statement(row)) {
        struct words words = words_scan(row->value, &track->names);
        bool is_doubted = words.has_constant && track->doubts_constants;
        return words.has_moment || words.fetches || is_doubted ? OBSTACLE_STATEMENT : OBSTACLE_NONE;
    }
    if (strcmp(row->kind, "source") == 0)
        take_source(state, track, row);
    if (strcmp(row->kind, "name") == 0)
        words_note_setting(&(struct words){0}, &track->names, row->name, strlen(row->name));
    if (strcmp(row->kind, "mark") == 0) {
        buffer_clear(&state->mark);
        buffer_add(&state->mark, row->value, strlen(row->value));
    }
    return OBSTACLE_NONE;
}

Obstacle state_judge(struct state *state, struct track *track, struct answer *answer) {
    size_t known = track->names.length;
    Obstacle found = OBSTACLE_NONE;
    struct row row;
    if (answer->failure.length > 0 || answer->settings.length == 0 || answer->findings.length == 0)
        return OBSTACLE_FAILED;
    for (size_t offset = 0; next_row(&answer->findings, 4, &offset, &row);) {
        Obstacle obstacle = judge_finding(state, track, &row);
        found = found != OBSTACLE_NONE ? found : obstacle;
    }
    if (track->names.length > WORDS_NAMES_MAX)
        track_add_obstacle(track, OBSTACLE_UNREAD);
    buffer_move(&state->settings, &answer->settings);
    buffer_move(&state->findings, &answer->findings);
    buffer_clear(&state->shapes);
    if (track->obstacle != OBSTACLE_NONE)
        return track->obstacle;
    return found == OBSTACLE_NONE && track->names.length > known ? OBSTACLE_UNASKED : found;
}

/* If only the unnamed statement fails, the client's next use of it gets an error, with or without a move. */
Obstacle state_judge_shapes(struct state *state, struct track *track, struct answer *answer) {
    if (answer->shapes_count < describe_statements(state, NULL))
        return OBSTACLE_STATEMENT;
    if (answer->failure.length > 0)
        buffer_clear(&track->unnamed);
    buffer_add(&state->shapes, answer->shapes.bytes, answer->whole_shapes_length);
    return OBSTACLE_NONE;
}

Obstacle state_judge_prospects(struct state *state, const struct answer *answer) {
    uint32_t defaults = crc32_update(0, answer->findings.bytes, answer->findings.length);
    bool is_described = answer->shapes_count == describe_statements(state, NULL);
    if (answer->findings.length == 0)
        return OBSTACLE_FAILED;
    state->defaults = state->defaults != 0 ? state->defaults : defaults;
    state->outdated = is_described || answer->has_met_lock ? 0 : sum_up_statements(state);
    return !is_described ? OBSTACLE_STATEMENT : defaults != state->defaults ? OBSTACLE_DEFAULTS : OBSTACLE_NONE;
}

/* Returns the name of a setting that differs, or NULL. Both lists are sorted, so at the first place where their names
 * differ, the lower name is missing from the other list. */
static const char *find_other_value(const struct buffer *before, const struct buffer *now) {
    struct row old, new;
    for (size_t old_offset = 0, new_offset = 0;;) {
        bool has_old = next_row(before, 3, &old_offset, &old), has_new = next_row(now, 3, &new_offset, &new);
        if (!has_old || !has_new)
            return has_old ? old.name : has_new ? new.name : NULL;
        if (strcmp(old.name, new.name) != 0 ||
            (strcmp(old.value, new.value) != 0 && !STR_IS_ONE_OF("any", old.kind, new.kind)))
            return strcmp(old.name, new.name) < 0 ? old.name : new.name;
    }
}

status state_check(const struct state *state, const struct answer *answer, struct error *error) {
    if (answer->failure.length > 0)
        return error_set(error, "%s", buffer_text(&answer->failure));
    if (answer->findings.length > 0)
        return error_set(error, "the next replica has older data");
    const char *other = find_other_value(&state->settings, &answer->settings);
    if (other != NULL)
        return error_set(error, "it would have other settings on the next server, such as %s", other);
    if (!buffer_equals(&state->shapes, &answer->shapes))
        return error_set(error, "a prepared statement would have other types on the next server");
    return OK;
}

void state_forget(struct state *state) {
    buffer_clear(&state->settings);
    buffer_clear(&state->findings);
    buffer_clear(&state->shapes);
}
