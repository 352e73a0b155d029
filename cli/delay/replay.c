/* `ttorch replay`: stops a delayed replica, lets it replay until a time, and gets rows back from it. */
#include <stdio.h>
#include <time.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/delay/replay.sql.h"
#include "client/moment.h"
#include "client/text.h"
#include "model/delay/delay.h"
#include "net/row.h"
#include "postgres/db.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/tables/backup_restore.h"
#include "tasks/backup/tables/tables.h"

#define IDLE_FOR    msec(3000)  /* members tell each other their positions once a second */
#define CONNECTS_BY msec(10000) /* a standby that can stream does so by then */

static struct {
    const char *member, *until;
    struct restore_words words;
    bool stop, resume, serve, yes, dry_run, json;
    double timeout;
} given = {.timeout = 3600};

enum { ONE_ACTION = 1, ONE_OUTPUT = 2 };

static const struct option options[] = {
    {"MEMBER", OPTION_TEXT, NULL, "the delayed replica", &given.member, .required = true},
    {"--stop", OPTION_FLAG, NULL, "replay no further commit", &given.stop, .excludes = ONE_ACTION},
    {"--until", OPTION_TEXT, "TIME", "replay the commits before this time, then stop", &given.until,
     .excludes = ONE_ACTION, .once = true},
    {"--resume", OPTION_FLAG, NULL, "end the stop, and replay with the delay again", &given.resume,
     .excludes = ONE_ACTION},
    {"--table", OPTION_TEXTS, "NAME", "write this table into a file; can be repeated", given.words.tables,
     .maximum = RESTORE_TABLES_MAX},
    {"--database", OPTION_TEXT, "NAME", "the database of the tables; without --table, all of it", &given.words.database,
     .once = true},
    {"--into", OPTION_TEXT, "FILE", "output file for pg_restore, or for psql if its name ends in .sql",
     &given.words.into, .excludes = ONE_OUTPUT, .once = true},
    {"--serve", OPTION_FLAG, NULL, "run a copy of the replica for your own queries", &given.serve,
     .excludes = ONE_OUTPUT},
    {"--accept-weak-sandbox", OPTION_FLAG, NULL,
     "run extensions and --serve even if this host cannot fully isolate the copy", &given.words.accepts_weak_sandbox},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y'},
    {"--dry-run", OPTION_FLAG, NULL, "print the plan, and change nothing", &given.dry_run},
    {"--json", OPTION_FLAG, NULL, "print the replica's state as JSON", &given.json},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the replay", &given.timeout},
    {0}};

static struct client client;
static struct cluster_status *cluster; /* the last status */

static const struct member_status *replica(void) { return status_member(cluster, given.member); }
static int64_t own_number(const char *key) { return number_of(replica()->delay, key); }
static bool has_state(const char *state) { return strcmp(text_of(replica()->delay, "replay"), state) == 0; }
static bool is_closed(void) { return row_where(replica()->problems, "kind", "delay_closed") != NULL; }
static bool wants_rows(void) { return given.words.tables[0] != NULL || given.words.database != NULL || given.serve; }

/* The standard output can be JSON, or the dump. */
static FILE *messages(void) { return given.json || wants_rows() ? stderr : stdout; }

/* ---- times ---- */

/* In a form that --until reads. */
static const char *time_text(int64_t ms, char buffer[static MOMENT_MAX]) {
    char day[TEXT_MAX], zone[TEXT_MAX] = "";
    text_local_time(ms, "%z", zone);
    return str_print(buffer, MOMENT_MAX, "%s.%03d%.3s:%.2s", text_local_time(ms, "%F %T", day), (int)(ms % 1000), zone,
                     zone + 3);
}

/* Digits beyond the milliseconds are dropped, which makes the time earlier. */
static status read_until(int64_t *ret_ms, struct error *error) {
    char moment[MOMENT_MAX];
    uint64_t later_ms;
    time_t now = time(NULL);
    if (moment_read_past(given.until, now, moment, error) != OK) {
        if (moment_read_future(given.until, (uint64_t)now * 1000, &later_ms, NULL) == OK)
            (void)error_hint(error, "Name a time before the mistake. To stop the replay at once, use --stop.");
        return FAILED;
    }
    const char *digit = strchr(moment, '.');
    *ret_ms = moment_seconds(moment) * 1000;
    for (int64_t unit = 100; digit != NULL && unit > 0 && *++digit >= '0' && *digit <= '9'; unit /= 10)
        *ret_ms += (*digit - '0') * unit;
    return *ret_ms > 0 ? OK : error_set(error, "%s is before 1970", given.until);
}

static void print_last_commit(void) {
    char text[MOMENT_MAX];
    int64_t commit_ms = own_number("last_commit_ms");
    if (commit_ms > 0 && !(has_state("reached") && commit_ms >= own_number("until_ms"))) /* that one is a rollback */
        fprintf(messages(), " The last commit that it has replayed was made at %s.", time_text(commit_ms, text));
    fputc('\n', messages());
}

/* ---- requests ---- */

/* `otherwise` is what it says if the operator declines. */
static bool is_confirmed(const char *otherwise) {
    if (given.yes || given.dry_run)
        fputc('\n', messages());
    fflush(messages());
    return given.yes || given.dry_run || cli_confirmed_or(otherwise);
}

/* The command cannot wait for these. What it has recorded stays. */
static status check_alive(nsec *well_at, struct error *error) {
    const struct member_status *member = replica();
    if (member->delay == NULL)
        return error_set(error, "%s is no delayed replica any more", given.member);
    const char *recorded =
        given.until != NULL && own_number("until_ms") <= 0 ? "only a stop without the time" : "the request";
    if (status_is_left_behind(cluster, member))
        return error_set_hint(error, "Run \"ttorch rejoin\" there, then run this command again.",
                              "%s is recorded, but \"ttorch recover\" has left %s behind", recorded, given.member);
    if (!member_answers(member))
        return error_set_hint(
            error, "If its PostgreSQL still runs, it replays on. Start its ttorchd, or stop that PostgreSQL.",
            "%s is recorded, but %s does not answer", recorded, given.member);
    const char *stopped = text_of(row_where(member->problems, "kind", "replay_stopped"), "text");
    const char *trouble = *stopped != '\0' && strstr(member->trouble, stopped) != NULL ? "" : member->trouble;
    if (strcmp(member->state, "down") != 0 || (cluster->paused == NULL && *trouble == '\0'))
        *well_at = time_now();
    if (time_now() < *well_at + CONNECTS_BY) /* it restarts for a time */
        return OK;
    return error_set_hint(error,
                          cluster->paused != NULL
                              ? STR_FORMAT("Run \"ttorch start %s\", then run this command again.", given.member)
                              : "See \"ttorch why\".",
                          "%s is recorded, but PostgreSQL on %s is down%s%s", recorded, given.member,
                          *trouble != '\0' ? ": " : "", trouble);
}

/* It has replayed all WAL that it can get, and found no commit at or after the time. */
static bool is_at_end(void) {
    const struct member_status *member = replica();
    if (!has_state("seeking") || is_closed()) /* then nobody can tell */
        return has_state("seeking");
    return !flag_of(replica()->delay, "has_backlog") &&
           (strcmp(member->state, "streaming") != 0 || member->lag_bytes == 0);
}

/* Waits until the replica has carried out the request of that number, or cannot get further. */
static status wait_for(int64_t number, bool resumes, struct error *error) {
    struct waiter waiter = waiter_begin(&client, given.timeout);
    char lsn[TEXT_MAX] = "";
    nsec idle_since = time_now(), well_at = idle_since;
    status_free(cluster);
    cluster = NULL;
    while (waiter_status(&waiter, &cluster)) {
        if (cluster->index < number)
            continue;
        if (check_alive(&well_at, error) != OK)
            return FAILED;
        if (resumes ? own_number("stop") > 0 : own_number("stop") != number)
            return error_set_hint(error, "See \"ttorch history\".", "another request has changed the replay of %s",
                                  given.member);
        if (!is_at_end() || strcmp(lsn, replica()->lsn) != 0)
            idle_since = time_now();
        STR_SET(lsn, "%s", replica()->lsn);
        nsec patience = strcmp(replica()->state, "streaming") == 0 ? IDLE_FOR : CONNECTS_BY;
        if (!has_state("unknown") && (!has_state("seeking") || time_now() >= idle_since + patience))
            return OK;
    }
    return error_set_hint(error, "The request stays recorded. See \"ttorch status\".",
                          "%s has not got there in %g s%s%s", given.member, given.timeout,
                          *waiter.error.text != '\0' ? ": " : "", waiter.error.text);
}

static status request(json_t *body, struct error *error) {
    bool resumes = flag_of(body, "resume");
    int64_t number;
    json_object_set_new(body, "member", json_string(given.member));
    return cli_request(&client, "/v1/replay", body, &number, error) == OK ? wait_for(number, resumes, error) : FAILED;
}

/* ---- stop, until and resume ---- */

/* A replica that is stopped already stays as it is. */
static status stop(struct error *error) {
    bool is_stopped =
        own_number("stop") > 0 && (own_number("until_ms") <= 0 || has_state("reached") || has_state("passed"));
    return is_stopped ? wait_for(own_number("stop"), false, error) : request(json_object(), error);
}

static status refuse_passed(int64_t until_ms, struct error *error) {
    char until[MOMENT_MAX], past[MOMENT_MAX];
    int64_t commit_ms = own_number("last_commit_ms");
    error_set(error, "%s has already replayed beyond %s%s%s", given.member, time_text(until_ms, until),
              commit_ms >= until_ms ? ", up to " : "", commit_ms >= until_ms ? time_text(commit_ms, past) : "");
    return error_hint(error,
                      "%sIf its present data is good, use --stop instead of --until; otherwise: ttorch backup "
                      "restore --to-time TIME",
                      own_number("stop") > 0 ? "Its replay is stopped. " : "");
}

static status refuse_unreached(int64_t until_ms, struct error *error) {
    char until[MOMENT_MAX];
    error_set(error, "%s has not reached %s yet: %s", given.member, time_text(until_ms, until),
              is_closed()                                  ? "it admits no session, so its progress is not known"
              : strcmp(replica()->state, "streaming") == 0 ? "the primary has made no commit since then"
                                                           : "its WAL has no later commit, and it gets no more now");
    return error_hint(error,
                      "It stops before the first such commit. To use its present data, use --stop instead of --until.");
}

/* The stop comes before the question, because the mistake gets closer with each second. `ret_is_declined`: the operator
 * has said no. */
static status replay_until(int64_t until_ms, bool *ret_is_declined, struct error *error) {
    char until[MOMENT_MAX];
    bool is_recorded = own_number("stop") > 0 && own_number("until_ms") == until_ms;
    if (!is_recorded && !given.dry_run && stop(error) != OK)
        return FAILED;
    if (!is_recorded && own_number("past_ms") >= until_ms)
        return refuse_passed(until_ms, error);
    if (!is_recorded) {
        fprintf(messages(),
                "%s %s. Its PostgreSQL restarts, and replays the commits before %s. It cannot go back "
                "afterwards.\nA DROP DATABASE near that time can remove that database here, too; get its rows with "
                "--stop first. ",
                given.member, given.dry_run ? "stops at once" : "is stopped now", time_text(until_ms, until));
        *ret_is_declined = !is_confirmed("the replay stays stopped where it is");
    }
    if (*ret_is_declined || given.dry_run)
        return OK;
    if ((is_recorded ? wait_for(own_number("stop"), false, error)
                     : request(json_pack("{s:I}", "until_ms", (json_int_t)until_ms), error)) != OK)
        return FAILED;
    if (!has_state("reached"))
        return has_state("passed") ? refuse_passed(until_ms, error) : refuse_unreached(until_ms, error);
    fprintf(messages(), "%s has the commits before %s, and replays no further one.", given.member,
            time_text(until_ms, until));
    print_last_commit();
    return OK;
}

static status stop_now(struct error *error) {
    if (given.dry_run) {
        fprintf(messages(), "%s stops at once, and replays no further commit.\n", given.member);
        return OK;
    }
    if (stop(error) != OK)
        return FAILED;
    fprintf(messages(), "%s replays no further commit.", given.member);
    print_last_commit();
    return OK;
}

static status resume(bool *ret_is_declined, struct error *error) {
    char delay[DELAY_TEXT_MAX];
    if (own_number("stop") <= 0) {
        fprintf(messages(), "The replay of %s is not stopped.\n", given.member);
        return OK;
    }
    delay_text((uint32_t)own_number("delay_s"), delay);
    fprintf(messages(), "%s replays each commit that is older than %s, and its present data is then gone. ",
            given.member, delay);
    *ret_is_declined = !is_confirmed("nothing was changed");
    if (*ret_is_declined || given.dry_run)
        return OK;
    if (request(json_pack("{s:b}", "resume", true), error) != OK)
        return FAILED;
    if (has_state("delayed"))
        fprintf(messages(), "%s replays again, with a delay of %s.\n", given.member, delay);
    else
        fprintf(messages(),
                "The stop has ended. %s replays again when it follows the primary; see \"ttorch status\".\n",
                given.member);
    return OK;
}

/* ---- rows ---- */

/* Gets tables back from the delayed replica of this host, whose replay is stopped.
 *
 * pg_dump reads the replica itself if it can. But the replica has replayed all that a transaction did before its
 * commit, and holds its locks: so a table whose DROP comes next cannot be read there. Then the rows come from a copy of
 * the replica, which ends its recovery and so rolls that transaction back. */

#define PLACE "restored"

static status has_rows(const struct restored *replica, const char *database, const char *sql, bool *ret_has,
                       struct error *error) {
    auto_clear PGresult *found = restored_ask(replica, database, sql, error);
    if (found == NULL)
        return FAILED;
    *ret_has = PQntuples(found) > 0;
    return OK;
}

/* pg_dump also opens other tables than those that it dumps, so any lock in their database counts. */
static status needs_copy(const struct restored *replica, const struct restore_words *words, bool *ret_needs,
                         struct error *error) {
    struct tables tables = {.names = NULL};
    *ret_needs = words->into == NULL;
    if (!*ret_needs && has_rows(replica, "postgres", REPLAY_CANNOT_BE_SEARCHED_SQL, ret_needs, error) != OK)
        return FAILED;
    if (*ret_needs)
        return OK;
    status result = tables_find(&tables, replica, words, error);
    PQclear(tables.names);
    return result == OK ? has_rows(replica, tables.database, REPLAY_LOCKS_SQL, ret_needs, error) : FAILED;
}

/* The tablespaces of the copy lie beside its directory, too. */
static status announce_copy(const struct restored *replica, const struct restore_words *words, struct error *error) {
    char needed[TEXT_MAX], left[TEXT_MAX];
    auto_clear PGresult *found =
        restored_ask(replica, "postgres", "SELECT sum(pg_database_size(oid)) FROM pg_database", error);
    if (found == NULL)
        return FAILED;
    uint64_t bytes = row_number(found, 0, ONLY_COLUMN), room = disks_measure_room(replica->directory);
    if (bytes > room)
        return error_set_hint(error, "Free some space there, and run this command again. The replay stays stopped.",
                              "this needs a copy of the replica, which takes %s in %s, and only %s can be used",
                              text_bytes(bytes, needed), replica->directory, text_bytes(room, left));
    fprintf(stderr, "%sCopying %s into %s, isolated from the cluster and the network.\n",
            words->into != NULL ? "The replica itself cannot be read: an unfinished transaction locks a table, or a "
                                  "database is closed. "
                                : "",
            text_bytes(bytes, needed), replica->directory);
    return OK;
}

/* ttorchd can have an old session, while new ones wait for a lock on a catalog. */
static status check_session(const struct restored *replica, struct error *error) {
    bool has_any;
    return has_rows(replica, "postgres", "SET lock_timeout = '10s'; " REPLAY_CANNOT_BE_SEARCHED_SQL, &has_any, error);
}

/* A copy of the replica's files ends where it last stopped cleanly, or later. So it needs the stop at the time of
 * --until, or the problem delay_closed. */
static status copy_if_needed(struct restored *replica, const struct restore_words *words, struct error *error) {
    char after[MOMENT_MAX];
    bool is_needed = true, admits_sessions = !is_closed() && check_session(replica, error) == OK;
    if (restored_is_interrupted())
        return FAILED;
    if (!admits_sessions && !is_closed() && !has_state("reached")) {
        (void)error_prefix(error, "the replica admits no session");
        return error_hint(error, "To restart it and read a copy of its files, use --until \"%s\" instead of --stop.",
                          time_text(own_number("past_ms") + 1, after));
    }
    if (!admits_sessions)
        fprintf(
            stderr,
            "The replica admits no session. Copying its files into %s, isolated from the cluster and the network.\n",
            replica->directory);
    else if (needs_copy(replica, words, &is_needed, error) != OK ||
             (is_needed && announce_copy(replica, words, error) != OK))
        return FAILED;
    return is_needed ? restored_copy_live(replica, admits_sessions, error) : OK;
}

static status rescue_run(const struct backups *host, struct dump_file *file, const struct restore_words *words,
                         struct error *error) {
    struct restored restored;
    if (restored_begin_live(&restored, host, PLACE, error) != OK)
        return FAILED;
    status result = copy_if_needed(&restored, words, error);
    if (result == OK)
        result = restore_hand_out(&restored, words, file, error);
    restored_remove(&restored);
    return result != OK && restored_is_interrupted() ? error_set(error, "interrupted; the replay stays stopped")
                                                     : result;
}

static status check_still_stopped(struct error *error) {
    auto_status *now = NULL;
    if (status_get(&client, &now, NULL) != OK ||
        number_of(status_member(now, given.member)->delay, "stop") == own_number("stop"))
        return OK;
    return error_set_hint(error, "Check the rows before you use them. See \"ttorch history\".",
                          "another request has changed the replay of %s meanwhile, so the rows can be of a later time",
                          given.member);
}

static int fetch_rows(void) {
    auto_close_backups struct backups host = {0};
    struct dump_file file = {.fd = -1};
    struct error error;
    if (restore_check_output(&file, &given.words, &error) != OK || cli_open_host(&host, &error) != OK)
        return cli_failed(&error);
    if (strcmp(host.config->member, given.member) != 0)
        return cli_fail("Run the same command there.", "rows can be fetched only on the host of %s", given.member);
    if (restored_lock(&host, PLACE, &error) != OK)
        return cli_failed(&error);
    if (file.has_data && !given.yes) {
        fprintf(messages(), "%s exists. The dump will replace it. ", given.words.into);
        if (!is_confirmed("the file is unchanged, and the replay stays stopped"))
            return EXIT_FAILED;
    }

    status result = rescue_run(&host, &file, &given.words, &error);
    return result == OK && check_still_stopped(&error) == OK ? EXIT_DONE : cli_failed(&error);
}

/* ---- the command line ---- */

static int check_words(void) {
    static char into[64];
    struct restore_words *words = &given.words;
    time_t now = time(NULL);
    struct tm local;
    if (!given.stop && !given.resume && given.until == NULL)
        return program_complain(&verb_replay, "--stop, --until TIME or --resume is required");
    if (given.resume && (wants_rows() || words->into != NULL))
        return program_complain(&verb_replay, "--resume fetches no rows; use --stop or --until for that");
    if (given.serve && (words->tables[0] != NULL || words->database != NULL))
        return program_complain(&verb_replay, "--serve has all tables; omit --table and --database");
    if (words->into != NULL && !wants_rows())
        return program_complain(&verb_replay, "--into needs --table or --database");
    if (wants_rows() && !given.serve && words->into == NULL && localtime_r(&now, &local) != NULL &&
        strftime(into, sizeof into, "replay-%Y%m%d-%H%M%S.dump", &local) != 0)
        words->into = into;
    return EXIT_DONE;
}

static status find_replica(struct error *error) {
    const struct member_status *member;
    if (cli_find_member(cluster, given.member, &member, error) != OK)
        return FAILED;
    if (member->delay != NULL)
        return OK;
    return error_set_hint(
        error, "To get rows from a backup, run: ttorch backup restore --to-time TIME --table NAME --into FILE",
        "%s is not a delayed replica", given.member);
}

static int act(int64_t until_ms) {
    struct error error;
    bool is_declined = false;
    if (find_replica(&error) != OK)
        return cli_failed(&error);
    status result = given.resume ? resume(&is_declined, &error)
                    : given.stop ? stop_now(&error)
                                 : replay_until(until_ms, &is_declined, &error);
    int code = result != OK ? cli_failed(&error) : is_declined ? EXIT_FAILED : EXIT_DONE;
    if (code == EXIT_DONE && wants_rows() && !given.dry_run)
        code = fetch_rows();
    if (cluster != NULL && own_number("stop") > 0 && !given.resume && !given.dry_run)
        fprintf(code == EXIT_DONE ? messages() : stderr, "The stop stays until you run: ttorch replay %s --resume\n",
                given.member);
    if (given.json && cluster != NULL && replica()->delay != NULL)
        cli_print_json(replica()->delay);
    return code;
}

static int run(void) {
    struct error error;
    int64_t until_ms = 0;
    if (given.member == NULL)
        return cli_want_member(&verb_replay, "");
    if (check_words() != EXIT_DONE)
        return EXIT_USAGE;
    if (given.until != NULL && read_until(&until_ms, &error) != OK) {
        (void)cli_failed(&error);
        return EXIT_USAGE;
    }
    cluster = ask_status(&client);
    int code = cluster != NULL ? act(until_ms) : EXIT_FAILED;
    status_free(cluster);
    return code;
}

const struct program verb_replay = {
    .name = "ttorch replay",
    .synonyms = "undelete undrop delay",
    .summary = "Stop a delayed replica before a mistake, and get tables back from it.",
    .details =
        "ttorch replay MEMBER --stop [--table NAME]...\n"
        "ttorch replay MEMBER --until TIME [--table NAME]...\n"
        "ttorch replay MEMBER --resume\n\n"
        "TIME is a time in the past, such as 14:02, \"2026-12-24 14:02:30\" or \"10 min ago\". --until stops the "
        "replay at once, before it asks. To fetch rows, run the command on the replica's host. Without --into, "
        "the dump is a new file in the current directory.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
