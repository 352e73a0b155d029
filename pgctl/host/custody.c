#include "pgctl/host/custody.h"

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "pgctl/state/internal.h"
#include "postgres/files/names.h"

#define MARK        "ttorch.writes"
#define SIGNAL_TEXT "ttorchd wrote this file. With it, PostgreSQL starts as a standby. Do not remove or empty it.\n"

static bool is_signed(const char *path) {
    auto_free char *text = file_read(STR_FORMAT("%s/" PG_STANDBY_SIGNAL, path));
    return text != NULL && strcmp(text, SIGNAL_TEXT) == 0;
}

/* This notices an operator who moved standby.signal away, and put it back afterwards. */
static bool ran_as_primary(const char *path) {
    struct control control;
    return control_read(&control, path, NULL) == OK && control.state != CONTROL_SHUT_DOWN_IN_RECOVERY &&
           control.state != CONTROL_IN_ARCHIVE_RECOVERY;
}

bool custody_is_others_standby(const char *path) {
    return datadir_has(path, PG_RECOVERY_SIGNAL) || (datadir_has(path, PG_STANDBY_SIGNAL) && !is_signed(path));
}

bool custody_is_broken(const struct datadir *datadir, const char *path) {
    if (datadir->state != DATA_COMPLETE)
        return false;
    switch (datadir->custody.kind) {
    case CUSTODY_UNRECORDED:
        return !datadir->standby_signal;
    case CUSTODY_LOST:
    case CUSTODY_FETCHED:
        return true;
    case CUSTODY_STANDBY:
        return !is_signed(path) || ran_as_primary(path);
    default:
        return !is_signed(path) && !datadir_has(path, MARK);
    }
}

void custody_look(struct datadir *datadir, const char *path) {
    datadir->doubted = custody_is_broken(datadir, path);
    datadir->only_fetched = datadir->doubted && datadir->custody.kind == CUSTODY_FETCHED && is_signed(path);
}

status custody_sign(const char *path, struct error *error) {
    if (!is_signed(path) && file_write(STR_FORMAT("%s/" PG_STANDBY_SIGNAL, path), 0600, SIGNAL_TEXT, error) == FAILED)
        return FAILED;
    return path_remove(STR_FORMAT("%s/" MARK, path), error);
}

/* A directory without our label has no custody yet. */
static status record(struct pgctl *pgctl, struct custody custody, struct error *error) {
    struct datadir *data = &pgctl->data;
    struct label label = {
        .data_id = data->data_id, .ticket = data->ticket, .former_ticket = data->former_ticket, .custody = custody};
    if (data->data_id == 0 || (custody.kind == data->custody.kind && custody.timeline == data->custody.timeline))
        return OK;
    if (label_write(pgctl->config->postgresql.data_directory, pgctl->config->member, &label, error) == FAILED)
        return FAILED;
    data->custody = custody;
    return OK;
}

static bool look(struct pgctl *pgctl) {
    custody_look(&pgctl->data, pgctl->config->postgresql.data_directory);
    return pgctl->data.doubted;
}

status custody_begin(struct pgctl *pgctl, struct custody custody, struct error *error) {
    if (custody_sign(pgctl->config->postgresql.data_directory, error) == FAILED ||
        record(pgctl, custody, error) == FAILED)
        return FAILED;
    pgctl->data.standby_signal = true;
    (void)look(pgctl);
    return OK;
}

status custody_extend(struct pgctl *pgctl, uint32_t timeline, struct error *error) {
    struct custody custody = pgctl->data.custody;
    if ((custody.kind != CUSTODY_HELD && custody.kind != CUSTODY_STANDBY) ||
        !is_signed(pgctl->config->postgresql.data_directory))
        return OK;
    custody = (struct custody){CUSTODY_STANDBY, timeline > custody.timeline ? timeline : custody.timeline};
    return record(pgctl, custody, error);
}

status custody_lose(struct pgctl *pgctl, struct error *error) {
    if (record(pgctl, (struct custody){.kind = CUSTODY_LOST}, error) == FAILED)
        return FAILED;
    (void)look(pgctl);
    return OK;
}

status custody_before_writing(struct pgctl *pgctl, uint32_t timeline, struct error *error) {
    struct custody custody = {CUSTODY_HELD, timeline != 0 ? timeline : pgctl->data.custody.timeline};
    if (look(pgctl))
        return OK;
    return file_touch(STR_FORMAT("%s/" MARK, pgctl->config->postgresql.data_directory), error) == OK
               ? record(pgctl, custody, error)
               : FAILED;
}

/* A promotion writes a history file, so WAL on a new timeline shows where the operator's work began. */
static bool has_newer_history(const struct pgctl *pgctl) {
    return history_newest(pgctl->config->postgresql.data_directory) > pgctl->data.custody.timeline;
}

/* A doubt is recorded for good, so it must not come from a read that failed once. */
status custody_before_start(struct pgctl *pgctl, struct error *error) {
    const char *path = pgctl->config->postgresql.data_directory;
    bool is_doubted = look(pgctl);
    if (is_doubted)
        is_doubted = look(pgctl);
    if ((!is_doubted && pgctl->data.custody.kind != CUSTODY_UNRECORDED) || pgctl->data.only_fetched)
        return custody_sign(path, error);
    if (is_doubted && (is_signed(path) || !has_newer_history(pgctl)) &&
        record(pgctl, (struct custody){.kind = CUSTODY_LOST}, error) == FAILED)
        return FAILED;
    return datadir_make_standby(path, error);
}

Position custody_find_fork(const struct pgctl *pgctl, Position end) {
    uint32_t given = pgctl->data.custody.timeline;
    struct timelines timelines;
    if (given == 0 || end.timeline <= given)
        return (Position){0};
    history_read(&timelines, pgctl->config->postgresql.data_directory, end.timeline);
    return timelines_left_at(&timelines, given);
}
