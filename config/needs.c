/* A line has six fields with tabs between them: kind, name, database, object, state and user. */
#include "config/needs.h"

#include <stdlib.h>
#include <sys/utsname.h>

#include "base/str.h"

#define FIELDS 6

static const char *const words[NEED_KINDS] = {[NEED_LIBC] = "libc",          [NEED_ICU] = "icu",
                                              [NEED_LOCALE] = "locale",      [NEED_DICTIONARY] = "dictionary",
                                              [NEED_LIBRARY] = "library",    [NEED_PRELOAD] = "preload",
                                              [NEED_FILE] = "file",          [NEED_SETTING] = "setting",
                                              [NEED_PROCESSOR] = "processor"};

enum need_kind need_kind_of(const char *word) {
    unsigned kind = 0;
    while (kind < NEED_KINDS && strcmp(words[kind], word) != 0)
        kind++;
    return (enum need_kind)kind;
}

const char *need_read(const char *list, struct need *ret_need) {
    for (const char *at = list; *at != '\0'; at = str_next_line(at)) {
        char *rest = STR_FORMAT("%.*s", (int)strcspn(at, "\n"), at), *fields[FIELDS];
        for (unsigned i = 0; i < FIELDS; i++)
            fields[i] = strsep(&rest, "\t");
        if (fields[FIELDS - 1] == NULL || need_kind_of(fields[0]) == NEED_KINDS)
            continue;
        *ret_need = (struct need){.kind = need_kind_of(fields[0]),
                                  .database = (uint32_t)strtoul(fields[2], NULL, 10),
                                  .object = (uint32_t)strtoul(fields[3], NULL, 10)};
        STR_SET(ret_need->name, "%s", fields[1]);
        STR_SET(ret_need->state, "%s", fields[4]);
        STR_SET(ret_need->user, "%s", fields[5]);
        return str_next_line(at);
    }
    return NULL;
}

const char *need_own_architecture(void) {
    static _Thread_local struct utsname host;
    (void)uname(&host); /* only a wrong address makes it fail */
    return host.machine;
}

bool need_is_other_processor(const struct need *need) {
    return need->kind == NEED_PROCESSOR && strcmp(need->state, need_own_architecture()) != 0;
}

static void print_field(FILE *out, const char *text, char end) {
    for (; *text != '\0'; text++)
        fputc((unsigned char)*text < ' ' ? '?' : *text, out);
    fputc(end, out);
}

void need_print(FILE *out, const struct need *need) {
    print_field(out, words[need->kind], '\t');
    print_field(out, need->name, '\t');
    fprintf(out, "%u\t%u\t", need->database, need->object);
    print_field(out, need->state, '\t');
    print_field(out, need->user, '\n');
}
