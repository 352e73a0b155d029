#include "cli/config/config_order.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "cli/config/config_sections.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "config/hba.h"
#include "model/document.h"

#define STEP 4 /* between the places of two old lines: a new line can stand behind the one, or before the other */

struct rule {
    struct document_line line;
    long place;    /* in the whole list */
    size_t number; /* decides between equal places */
    bool stays;    /* it is in the list before and after the change */
    bool rejects;  /* its method is "reject"; mark_rejections sets it */
};

struct rules {
    struct rule *list;
    size_t count;
};

bool config_order_has_other_scopes(const json_t *config, const char *scope) {
    EACH_ROW(setting, json_object_get(config, "settings"))
        if (setting_is_access_rule(setting) && strcmp(text_of(setting, "scope"), scope) != 0)
            return true;
    return false;
}

static bool same_scope(const struct rule *a, const struct rule *b) { return strcmp(a->line.scope, b->line.scope) == 0; }

static bool same_rule(const struct rule *a, const struct rule *b) {
    return same_scope(a, b) && a->line.length == b->line.length &&
           memcmp(a->line.value, b->line.value, a->line.length) == 0;
}

static void mark_rejections(struct rules *rules) {
    char line[HBA_LINE_MAX];
    struct hba_field fields[HBA_FIELDS_MAX];
    for (struct rule *rule = rules->list; rule < rules->list + rules->count; rule++) {
        STR_SET(line, "%.*s", (int)rule->line.length, rule->line.value);
        unsigned count = hba_split(line, fields);
        rule->rejects = count > 0 && hba_field_is(&fields[count - 1], "reject");
    }
}

/* ---- the list before and after a change ---- */

/* Whether the line of a change is about access rules. */
static bool read_rule(const char *at, struct rule *ret_rule) {
    *ret_rule = (struct rule){.stays = false};
    return document_next(at + 1, &ret_rule->line) != NULL && strcmp(ret_rule->line.name, "pg_hba") == 0;
}

static void read_old(const json_t *config, struct rules *old) {
    EACH_ROW(setting, json_object_get(config, "settings")) {
        if (!setting_is_access_rule(setting))
            continue;
        struct rule *rule = &old->list[old->count];
        *rule = (struct rule){.line.value = text_of(setting, "value"), .place = STEP * (long)++old->count};
        rule->line.length = strlen(rule->line.value);
        STR_SET(rule->line.scope, "%s", text_of(setting, "scope"));
    }
}

/* With `rule` NULL: whether the change removes the whole list of any scope. */
static bool is_removed(const char *text, const struct rule *rule) {
    struct rule removal;
    for (const char *at = text; *at != '\0'; at = str_next_line(at)) {
        if (at[0] != '-' || !read_rule(at, &removal))
            continue;
        if (removal.line.length == 0 ? rule == NULL || same_scope(&removal, rule)
                                     : rule != NULL && same_rule(&removal, rule))
            return true;
    }
    return false;
}

/* A line that is there already stays where it is. */
static bool has_rule(const struct rules *rules, const struct rule *rule) {
    for (size_t i = 0; i < rules->count; i++)
        if (same_rule(&rules->list[i], rule))
            return true;
    return false;
}

/* Lists the rules that exist after the change. Their order is right only within each scope so far. */
static void read_new(const char *text, struct rules *old, struct rules *new) {
    for (size_t i = 0; i < old->count; i++)
        if (!is_removed(text, &old->list[i]))
            new->list[new->count++] = old->list[i];
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        new->count += at[0] == '+' && read_rule(at, &new->list[new->count]) && !has_rule(new, &new->list[new->count]);
    for (size_t i = 0; i < new->count; i++) {
        new->list[i].number = i;
        for (size_t j = 0; j < old->count && !new->list[i].stays; j++)
            if (!old->list[j].stays && same_rule(&old->list[j], &new->list[i])) {
                old->list[j].stays = new->list[i].stays = true;
            }
    }
}

/* ---- places ---- */

/* The lines that stay get the places that they had, in the order that their scope has now. */
static void place_old_lines(const struct rules *old, struct rules *new) {
    for (size_t i = 0; i < new->count; i++)
        new->list[i].place = 0;
    for (size_t j = 0; j < old->count; j++)
        for (size_t i = 0; i < new->count && old->list[j].stays; i++)
            if (new->list[i].stays &&new->list[i].place == 0 && same_scope(&new->list[i], &old->list[j])) {
                new->list[i].place = old->list[j].place;
                break;
            }
}

/* A line that replaces another one takes its place. Otherwise, and among several such places, a line that rejects
 * comes as early as its own scope allows, and another one as late. */
static void place_new_line(const struct rules *old, struct rules *new, size_t at) {
    struct rule *rule = &new->list[at];
    long replaced = 0, after = 0, before = STEP * (long)(old->count + 1);
    unsigned followers = 0; /* new lines that need one of those places, too */
    for (size_t i = 0; i < at; i++)
        if (same_scope(&new->list[i], rule))
            after = new->list[i].place;
    for (size_t i = at + 1; i < new->count; i++) {
        if (!same_scope(&new->list[i], rule))
            continue;
        if (new->list[i].stays) {
            before = new->list[i].place;
            break;
        }
        followers += !new->list[i].rejects;
    }
    for (size_t j = old->count; j-- > 0;) {
        const struct rule *gone = &old->list[j];
        if (gone->stays || !same_scope(gone, rule) || gone->place <= after || gone->place >= before ||
            gone->rejects != rule->rejects)
            continue;
        replaced = gone->place;
        if (!rule->rejects && followers-- == 0)
            break;
    }
    rule->place = replaced != 0 ? replaced : rule->rejects ? after + (after % STEP == 0) : before - 1;
}

static int compare_places(const void *first, const void *second) {
    const struct rule *a = first, *b = second;
    return a->place != b->place ? (a->place < b->place ? -1 : 1) : a->number < b->number ? -1 : a->number > b->number;
}

static void put_in_order(struct rules *old, struct rules *new) {
    mark_rejections(old);
    mark_rejections(new);
    place_old_lines(old, new);
    for (size_t i = 0; i < new->count; i++)
        if (!new->list[i].stays)
            place_new_line(old, new, i);
    qsort(new->list, new->count, sizeof *new->list, compare_places);
}

/* ---- the result ---- */

static bool is_first_of_scope(const struct rules *rules, size_t at) {
    for (size_t i = 0; i < at; i++)
        if (same_scope(&rules->list[i], &rules->list[at]))
            return false;
    return true;
}

/* If lines are only added at the end, nothing is removed, so that an undo can take them back. */
static void print_change(FILE *out, const char *text, const struct rules *old, const struct rules *new) {
    struct rule unused;
    bool only_grows = new->count >= old->count;
    for (size_t i = 0; i < old->count && only_grows; i++)
        only_grows = same_rule(&old->list[i], &new->list[i]);
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (!read_rule(at, &unused))
            fprintf(out, "%.*s\n", (int)strcspn(at, "\n"), at);
    for (size_t i = 0; i < old->count && !only_grows; i++)
        if (is_first_of_scope(old, i))
            fprintf(out, "-%s pg_hba\n", old->list[i].line.scope);
    for (size_t i = only_grows ? old->count : 0; i < new->count; i++)
        fprintf(out, "+%s pg_hba %.*s\n", new->list[i].line.scope, (int)new->list[i].line.length,
                new->list[i].line.value);
}

/* Both lists are to be freed. */
static void read_both(const json_t *config, const char *text, struct rules *old, struct rules *new) {
    size_t most = json_array_size(json_object_get(config, "settings")) + 1;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        most++;
    *old = (struct rules){memory_zeroed(most * sizeof *old->list), 0};
    *new = (struct rules){memory_zeroed(most * sizeof *new->list), 0};
    read_old(config, old);
    read_new(text, old, new);
}

char *config_order_write(const json_t *config, const char *text, enum config_order order) {
    char *whole = NULL;
    struct rules old, new;
    read_both(config, text, &old, &new);
    if (order == ORDER_KEPT && is_removed(text, NULL))
        put_in_order(&old, &new);

    FILE *out = STR_STREAM_REQUIRED(&whole);
    print_change(out, text, &old, &new);
    fclose(out);
    free(old.list);
    free(new.list);
    return whole;
}

static bool has_access_rule(const char *text) {
    struct rule unused;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (read_rule(at, &unused))
            return true;
    return false;
}

void config_order_print(FILE *out, const json_t *config, const char *text) {
    struct rules old, new;
    char place[CONFIG_SCOPE_SIZE];
    read_both(config, text, &old, &new);
    if (has_access_rule(text) && new.count > 1) {
        fputs("The cluster's lines of hba will stand in this order, behind any postgresql.hba of a host's own file. "
              "The first line that matches a client decides:\n",
              out);
        for (size_t i = 0; i < new.count; i++) {
            const struct document_line *line = &new.list[i].line;
            const char *scope = config_lines_scope(line->scope, place);
            fprintf(out, "  %.*s%s%s\n", (int)line->length, line->value, *scope != '\0' ? "    #" : "", scope);
        }
        fputs("To change the order, run \"ttorch config edit\" afterwards.\n", out);
    }
    free(old.list);
    free(new.list);
}
