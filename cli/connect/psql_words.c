/* The options are those of psql 14 to 19. ttorch must know which have a value, because a value can look like an option
 * or like a member's name. */
#include "cli/connect/psql_words.h"

#include <libpq-fe.h>

#include "base/memory.h"
#include "base/str.h"

#define LETTERS_WITH_VALUE "cdfFhLopPRTUv"

/* A name stands before the longer ones that begin with it. */
static const struct long_option {
    const char *name;
    char letter; /* 0: the next word is not its value */
} long_options[] = {{"command", 'c'},
                    {"dbname", 'd'},
                    {"file", 'f'},
                    {"field-separator", 'F'},
                    {"host", 'h'},
                    {"log-file", 'L'},
                    {"output", 'o'},
                    {"port", 'p'},
                    {"pset", 'P'},
                    {"record-separator", 'R'},
                    {"table-attr", 'T'},
                    {"username", 'U'},
                    {"set", 'v'},
                    {"variable", 'v'},
                    {"csv", 0},
                    {"echo-all", 0},
                    {"echo-errors", 0},
                    {"echo-hidden", 0},
                    {"echo-queries", 0},
                    {"expanded", 0},
                    {"field-separator-zero", 0},
                    {"help", 0},
                    {"html", 0},
                    {"list", 0},
                    {"no-align", 0},
                    {"no-password", 0},
                    {"no-psqlrc", 0},
                    {"no-readline", 0},
                    {"password", 0},
                    {"quiet", 0},
                    {"record-separator-zero", 0},
                    {"single-line", 0},
                    {"single-step", 0},
                    {"single-transaction", 0},
                    {"tuples-only", 0},
                    {"version", 0}};

struct found_option {
    bool is_known;
    char letter;       /* 0: it takes no value */
    const char *value; /* NULL: the value is not in this word */
};

/* psql accepts the beginning of a long name, and several letters in one word. */
static struct found_option read_option(const char *word) {
    if (word[1] != '-') {
        const char *at = word + strcspn(word, LETTERS_WITH_VALUE);
        return (struct found_option){true, *at, *at != '\0' && at[1] != '\0' ? at + 1 : NULL};
    }
    const char *name = word + 2;
    size_t length = strcspn(name, "=");
    for (size_t i = 0; i < sizeof long_options / sizeof *long_options; i++)
        if (strncmp(long_options[i].name, name, length) == 0)
            return (struct found_option){true, long_options[i].letter, name[length] == '=' ? name + length + 1 : NULL};
    return (struct found_option){0};
}

static void note_connection_string(struct psql_words *taken, const char *text) {
    static char role[64];
    PQconninfoOption *parts = PQconninfoParse(text, NULL);
    for (const PQconninfoOption *part = parts; part != NULL && part->keyword != NULL; part++) {
        if (part->val == NULL)
            continue;
        taken->names_server |= STR_IS_ONE_OF(part->keyword, "host", "hostaddr", "port", "service");
        if (strcmp(part->keyword, "user") == 0)
            taken->role = STR_SET(role, "%s", part->val);
    }
    PQconninfoFree(parts);
}

static bool is_connection_string(const char *text) {
    PQconninfoOption *parts = strchr(text, '=') != NULL ? PQconninfoParse(text, NULL) : NULL;
    bool is_valid = parts != NULL;
    PQconninfoFree(parts);
    return is_valid || str_starts_with(text, "postgresql://") || str_starts_with(text, "postgres://");
}

/* Returns how many words the option has. */
static unsigned take_option(struct psql_words *taken, char *const *words) {
    struct found_option option = read_option(words[0]);
    bool takes_next = option.letter != 0 && option.value == NULL && words[1] != NULL;
    taken->options[taken->count++] = words[0];
    if (takes_next)
        taken->options[taken->count++] = option.value = words[1];
    taken->names_server |= option.letter == 'h' || option.letter == 'p';
    taken->names_database |= option.letter == 'd';
    if (option.letter == 'U')
        taken->role = option.value;
    if (option.letter == 'd' && option.value != NULL)
        note_connection_string(taken, option.value);
    return takes_next ? 2 : 1;
}

/* Returns how many words ttorch reads itself, 0 if psql gets this option. An unknown one gets a suggestion. */
static unsigned count_own_words(char *const *words) {
    if (STR_IS_ONE_OF(words[0], "-d", "--database") && words[1] != NULL)
        return words[0][1] == 'd' && is_connection_string(words[1]) ? 0 : 2;
    bool is_help = strcmp(words[0], "--help") == 0 || (strcmp(words[0], "-h") == 0 && words[1] == NULL);
    return is_help || strcmp(words[0], "-y") == 0 || !read_option(words[0]).is_known;
}

struct psql_words psql_words_take(char **words) {
    size_t count = 0;
    while (words[count] != NULL)
        count++;
    struct psql_words taken = {.options = memory_zeroed((2 * count + 1) * sizeof *taken.options)};
    char **kept = words;
    for (bool is_all_for_psql = false; *words != NULL;) {
        if (strcmp(*words, "--") == 0) {
            is_all_for_psql = true;
            words++;
            continue;
        }
        bool is_option = words[0][0] == '-' && words[0][1] != '\0';
        if (!is_option && is_connection_string(*words)) {
            take_option(&taken, (char *[]){(char *)"-d", *words++, NULL});
            continue;
        }
        unsigned own = !is_option ? 1 : is_all_for_psql ? 0 : count_own_words(words);
        if (own == 0)
            words += take_option(&taken, words);
        for (; own > 0; own--)
            *kept++ = *words++;
    }
    *kept = NULL;
    return taken;
}
