#include "cli/backup/loss_print.h"

#include <time.h>

#include "backup/tables/backup_restore.h"
#include "base/controls.h"
#include "base/names.h"

#define TABLES_MAX    10 /* in the heading of an entry */
#define QUALIFIED_MAX (4 * OLD_NAME_BYTES + 8)
#define PLAIN_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"

struct entry {
    const struct named_loss *first; /* NULL: all its losses are harmless */
    char tables[RESTORE_TABLES_MAX][QUALIFIED_MAX];
    unsigned named, unnamed;
    bool lacks_schema;
};

const char *loss_print_time(int64_t time_us, bool is_exact, char ret_text[static MOMENT_MAX]) {
    time_t seconds = (time_t)(time_us / USEC_PER_S);
    struct tm local;
    char offset[8];
    strftime(ret_text, MOMENT_MAX, "%Y-%m-%d %H:%M:%S", localtime_r(&seconds, &local));
    strftime(offset, sizeof offset, "%z", &local);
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
    str_append(line, sizeof line, "%s  database %s: %s", loss_print_time(loss->commit_us, false, time),
               entry->first->database[0] != '\0' ? entry->first->database : number, verbs[loss->kind]);
    if (loss->rows > 0)
        str_append(line, sizeof line, " of %llu row%s in", (unsigned long long)loss->rows, plural(loss->rows));
    for (unsigned i = 0; i < entry->named && i < TABLES_MAX; i++)
        str_append(line, sizeof line, "%s %s", i > 0 ? "," : "", entry->tables[i]);
    if (entry->named > TABLES_MAX)
        str_append(line, sizeof line, " and %u more", entry->named - TABLES_MAX);
    if (entry->unnamed > 0)
        str_append(line, sizeof line, "%s %u relation%s of unknown name", entry->named > 0 ? " and" : "",
                   entry->unnamed, plural(entry->unnamed));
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

unsigned loss_print_all(const struct named_loss *losses, unsigned count, bool with_commands) {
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
