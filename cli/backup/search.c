/* wal_source.c gets the segments, and wal_reader.c their records. losses.c picks the transactions, and names
 * their tables. This file chooses the range, prints the losses, and reports how much of it was read. */
#include "cli/backup/search.h"

#include <time.h>

#include "base/controls.h"
#include "base/names.h"
#include "base/platform/layout.h"
#include "base/time.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "client/moment.h"
#include "client/text.h"
#include "tasks/backup/search/losses.h"
#include "tasks/backup/search/wal_reader.h"
#include "tasks/backup/tables/backup_restore.h"

#define PLACE            "search"
#define DEFAULT_RANGE_US (3600 * USEC_PER_S)
/* The reading begins earlier, for the first records of a transaction, and for the names since the last checkpoint. */
#define LEAD_US          (600 * USEC_PER_S)
#define RECORD_BYTES_MAX (33 * 8192) /* since PostgreSQL 17, VACUUM FULL logs up to 32 pages in one record */
#define GAPS_MAX         10

struct gap {
    int64_t after_us, before_us; /* the commits around it; 0 = there is none */
    char why[200];
};

struct search {
    struct wal_reader reader;
    struct losses losses;
    int64_t until_us;
    int64_t first_us, last_us; /* of the commits that were read */
    struct gap gaps[GAPS_MAX]; /* the last one includes all further ones */
    unsigned gaps_count;
};

static void note_commit(struct search *search, int64_t commit_us) {
    search->first_us = search->first_us != 0 ? search->first_us : commit_us;
    search->last_us = commit_us;
    if (commit_us < search->losses.since_us)
        search->gaps_count = 0;
    if (search->gaps_count > 0 && search->gaps[search->gaps_count - 1].before_us == 0)
        search->gaps[search->gaps_count - 1].before_us = commit_us;
}

static bool take_record(void *user, const struct waldump_record *record) {
    struct search *search = user;
    if (record->commit_us != 0)
        note_commit(search, record->commit_us);
    if (record->commit_us > search->until_us)
        return false;
    if (old_names_are_in(&search->losses.names, record)) {
        static char bytes[RECORD_BYTES_MAX];
        size_t length = wal_reader_copy(&search->reader, record, bytes, sizeof bytes);
        old_names_learn(&search->losses.names, record, bytes, length);
    }
    losses_take(&search->losses, record);
    return true;
}

static void note_gap(void *user, const char *why) {
    struct search *search = user;
    unsigned count = search->gaps_count;
    if (count == 0 || (count < GAPS_MAX && search->gaps[count - 1].before_us != 0)) {
        search->gaps[count].after_us = search->last_us;
        STR_SET(search->gaps[count].why, "%s", why);
        search->gaps_count++;
    }
    search->gaps[search->gaps_count - 1].before_us = 0;
}

/* ---- each loss, and the command that restores the data from just before it ---- */

#define TABLES_MAX    10 /* in the heading of an entry */
#define QUALIFIED_MAX (4 * OLD_NAME_BYTES + 8)
#define PLAIN_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"

struct entry {
    const struct named_loss *first; /* NULL: all its losses are harmless */
    char tables[RESTORE_TABLES_MAX][QUALIFIED_MAX];
    unsigned named, unnamed;
    bool lacks_schema;
};

/* Writes this host's time to the second, or exactly and with its offset. Returns `ret_text`. */
static const char *loss_print_time(int64_t time_us, bool is_exact, char ret_text[static MOMENT_MAX]) {
    char offset[TEXT_MAX] = "";
    text_local_time(time_us / 1000, "%F %T", ret_text);
    text_local_time(time_us / 1000, "%z", offset);
    return is_exact ? str_append(ret_text, MOMENT_MAX, ".%06d%.3s:%s", (int)(time_us % USEC_PER_S), offset, offset + 3)
                    : ret_text;
}

static void append_identifier(char text[static QUALIFIED_MAX], const char *name) {
    const char *quote = name[strspn(name, PLAIN_LETTERS)] != '\0' ? "\"" : "";
    str_append(text, QUALIFIED_MAX, "%s%s", *text != '\0' ? "." : "", quote);
    for (; *name != '\0'; name++)
        str_append(text, QUALIFIED_MAX, "%s%c", *name == '"' ? "\"" : "", *name);
    str_append(text, QUALIFIED_MAX, "%s", quote);
}

static void add_to_entry(struct entry *entry, const struct named_loss *loss) {
    if (loss->is_harmless)
        return;
    entry->first = entry->first != NULL ? entry->first : loss;
    entry->lacks_schema |= loss->lacks_schema;
    if (loss->table[0] == '\0') {
        entry->unnamed += loss->loss.kind != LOSS_DATABASE;
        return;
    }
    if (entry->named < RESTORE_TABLES_MAX) {
        append_identifier(entry->tables[entry->named], loss->schema);
        append_identifier(entry->tables[entry->named], loss->table);
    }
    entry->named++;
}

static void print_heading(const struct entry *entry) {
    static const char *const verbs[] = {
        [LOSS_DATABASE] = "DROP DATABASE", [LOSS_DROP] = "DROP",     [LOSS_LOCK] = "DROP or ALTER",
        [LOSS_TRUNCATE] = "TRUNCATE",      [LOSS_DELETE] = "DELETE", [LOSS_UPDATE] = "UPDATE"};
    const struct loss *loss = &entry->first->loss;
    char time[MOMENT_MAX], line[(TABLES_MAX + 2) * QUALIFIED_MAX] = "";
    const char *number = STR_FORMAT("with OID %u", loss->database);
    STR_ADD(line, "%s  database %s: %s", loss_print_time(loss->commit_us, false, time),
            entry->first->database[0] != '\0' ? entry->first->database : number, verbs[loss->kind]);
    if (loss->rows > 0)
        STR_ADD(line, " of %llu row%s in", (unsigned long long)loss->rows, plural(loss->rows));
    for (unsigned i = 0; i < entry->named && i < TABLES_MAX; i++)
        STR_ADD(line, "%s %s", i > 0 ? "," : "", entry->tables[i]);
    if (entry->named > TABLES_MAX)
        STR_ADD(line, " and %u more", entry->named - TABLES_MAX);
    if (entry->unnamed > 0)
        STR_ADD(line, "%s %u relation%s of unknown name", entry->named > 0 ? " and" : "", entry->unnamed,
                plural(entry->unnamed));
    text_clean(line);
    puts(line);
}

/* A dump can be loaded only where its tables are gone, so the other kinds get a server from which to copy rows. */
static void print_command(const struct entry *entry) {
    const struct named_loss *first = entry->first;
    char time[MOMENT_MAX];
    printf("    ttorch backup restore --to-time '%s'", loss_print_time(first->loss.whole_us, true, time));
    if (first->loss.kind > LOSS_LOCK || first->database[0] == '\0' || entry->unnamed > 0 ||
        entry->named > RESTORE_TABLES_MAX || entry->lacks_schema) {
        puts(entry->lacks_schema ? " --serve  # then copy the whole schema with pg_dump --schema" : " --serve");
        return;
    }
    printf(" --database=%s", SHELL_WORD(first->database));
    for (unsigned i = 0; i < entry->named; i++)
        printf(" --table=%s", SHELL_WORD(entry->tables[i]));
    const char *name = entry->named == 1 ? first->table : first->database;
    printf(" --into=%s.dump\n", name[strspn(name, PLAIN_LETTERS)] == '\0' ? name : "dropped");
}

static bool share_entry(const struct loss *one, const struct loss *other) {
    return one->commit_lsn == other->commit_lsn && one->kind == other->kind && one->rows == 0;
}

/* Returns how many entries it has printed. The tables that one transaction drops or truncates are one entry. */
static unsigned loss_print_all(const struct named_loss *losses, unsigned count, bool with_commands) {
    unsigned printed = 0;
    for (unsigned i = 0; i < count;) {
        struct entry entry = {0};
        do
            add_to_entry(&entry, &losses[i++]);
        while (i < count && share_entry(&losses[i - 1].loss, &losses[i].loss));
        if (entry.first == NULL)
            continue;
        print_heading(&entry);
        if (with_commands)
            print_command(&entry);
        printed++;
    }
    return printed;
}

/* ---- the search ---- */

#define TIME_TEXT(time_us) loss_print_time(time_us, false, (char[MOMENT_MAX]){0})

static void print_range(const struct search *search) {
    int64_t since_us = search->losses.since_us, until_us = search->until_us;
    if (search->first_us == 0)
        puts("Read no commit.");
    else if (search->first_us > until_us)
        printf("Read no commit of that time: the oldest available one is of %s.\n", TIME_TEXT(search->first_us));
    else if (search->last_us < since_us)
        printf("Read no commit of that time: the last one read is of %s.\n", TIME_TEXT(search->last_us));
    else
        printf("Read the commits from %s%s to %s.\n",
               TIME_TEXT(search->first_us > since_us ? search->first_us : since_us),
               search->first_us > since_us ? " (the oldest available)" : "",
               TIME_TEXT(search->last_us < until_us ? search->last_us : until_us));
    for (const struct gap *gap = search->gaps; gap < search->gaps + search->gaps_count; gap++)
        printf("Could not read the WAL between %s and %s: %s\n",
               gap->after_us != 0 ? TIME_TEXT(gap->after_us) : "its start",
               gap->before_us != 0 ? TIME_TEXT(gap->before_us) : "its end", gap->why);
    if (search->losses.is_incomplete)
        puts("The list is incomplete, because there were too many changes. Use a shorter time, or a higher --rows.");
}

static void print_result(const struct search *search, bool has_finished, bool has_archive) {
    const struct losses *losses = &search->losses;
    bool has_all_later = has_finished && search->last_us <= search->until_us && search->gaps_count == 0;
    auto_free struct named_loss *named = loss_names_find(losses, search->reader.place, has_all_later);
    if (loss_print_all(named, losses->count, has_archive) == 0)
        printf("Found no DROP or TRUNCATE of a table, and no DELETE or UPDATE of at least %u row%s.\n",
               losses->rows_min, plural(losses->rows_min));
    print_range(search);
    puts("To find more, use an earlier --since, such as \"5 hours ago\", or a lower --rows.");
}

static status open_source(struct wal_source *ret_source, const struct backups *backups, bool has_backups,
                          struct error *error) {
    const struct client client = backups_client(backups);
    const char *member = backups->config->member;
    auto_status *own = NULL;
    if (status_get(&client, &own, NULL) != OK)
        own = status_decode(NULL);
    if (strcmp(own->primary, member) != 0 && strcmp(status_member(own, member)->state, "streaming") != 0)
        fprintf(stderr, "ttorch: warning: %s is not known to follow a primary, so it can lack the newest WAL\n",
                member);
    return wal_source_open(ret_source, backups, has_backups, own, error);
}

static status search_wal(struct search search, const struct backups *backups, bool has_backups, struct error *error) {
    struct wal_source source;
    struct restored place;
    char size[TEXT_MAX];
    if (restored_lock(backups, PLACE, error) != OK || open_source(&source, backups, has_backups, error) != OK ||
        restored_begin_live(&place, backups, PLACE, error) != OK)
        return FAILED;
    search.reader = (struct wal_reader){&source, &place, take_record, note_gap, &search};
    search.losses.names.major = layout_read_major(backups->config->postgresql.data_directory);
    loss_names_locate_catalogs(&search.losses.names, &place);
    uint64_t first = wal_reader_seek(&search.reader, search.losses.since_us - LEAD_US);
    fprintf(stderr, "Reading up to %s of WAL. Ctrl-C shows what was found so far.\n",
            text_bytes((source.last + 1 - first) * source.segment_size, size));
    status result = wal_reader_run(&search.reader, first, source.last, error);
    restored_remove(&place);
    if (result == OK || search.first_us != 0)
        print_result(&search, result == OK, source.has_archive);
    fflush(stdout);
    losses_free(&search.losses);
    return result;
}

/* Leaves `ret_us` unchanged if the option is not given. "2h" means "2h ago". */
static status read_option(const char *option, const char *text, int64_t now_s, int64_t *ret_us, struct error *error) {
    char moment[MOMENT_MAX];
    if (text == NULL)
        return OK;
    if (moment_read_past(text, now_s, moment, error) != OK &&
        moment_read_past(STR_FORMAT("%.100s ago", text), now_s, moment, NULL) != OK) {
        (void)error_prefix(error, "%s", option);
        return error_hint(error,
                          "Leave it out, or name a past time, such as \"3 hours ago\" or \"2026-12-20 09:12+01\".");
    }
    *ret_us = moment_seconds(moment) * USEC_PER_S;
    return OK;
}

static status read_range(struct search *search, const struct search_words *words, struct error *error) {
    int64_t now_s = (int64_t)(time_wall_ms() / 1000), end_us = now_s * USEC_PER_S;
    if (read_option("--until", words->until, now_s, &end_us, error) != OK)
        return FAILED;
    search->until_us = words->until != NULL ? end_us + USEC_PER_S - 1 : INT64_MAX;
    search->losses.since_us = end_us - DEFAULT_RANGE_US;
    if (read_option("--since", words->since, now_s, &search->losses.since_us, error) != OK)
        return FAILED;
    return search->losses.since_us <= end_us ? OK : error_set(error, "--since is later than --until");
}

/* Without ttorch's backups, the time still helps with another archive or a delayed replica. */
int search_run(const struct search_words *words) {
    struct search search = {.losses.rows_min = words->rows};
    auto_close_backups struct backups backups = {0};
    struct error error, no_backups;
    if (read_range(&search, words, &error) != OK)
        return cli_failed(&error);
    bool has_backups = cli_open_backups(&backups, &no_backups) == OK;
    if (!has_backups && cli_open_host(&backups, &error) != OK)
        return cli_failed(&error);
    if (!has_backups)
        fprintf(stderr, "ttorch: warning: reading only this host's pg_wal: %s\n", no_backups.text);
    return search_wal(search, &backups, has_backups, &error) == OK ? EXIT_DONE : cli_failed(&error);
}
