#include "pgctl/settings/pgconf_state.h"

#include <string.h>

#define MARK   "# state: "
#define FIELDS "primary=%d replay_first=%d relay=%d upgrade=%d copies=%d"

void pgconf_state_print(FILE *out, const struct pgconf *pgconf) {
    bool is_standby = !pgconf->primary;
    fprintf(out, MARK FIELDS "\n", pgconf->primary, is_standby && pgconf->replay_first,
            is_standby && pgconf->passes_feedback, pgconf->keeps_logical, (int)pgconf->copies);
}

/* Releases up to 0.4 wrote only these sentences. */
static void convert_former_comments(struct pgconf *pgconf, const char *text) {
    pgconf->primary = strstr(text, " As a primary.\n") != NULL;
    pgconf->replay_first = strstr(text, " As a standby, and replay goes before queries.\n") != NULL;
    pgconf->passes_feedback = strstr(text, "# This relay passes the feedback of its standbys on.\n") != NULL;
    pgconf->keeps_logical = strstr(text, "# A major upgrade needs logical replication.\n") != NULL;
    pgconf->copies = strstr(text, " of subscribers are copied by ttorch.\n") != NULL       ? COPY_BY_TTORCH
                     : strstr(text, " of subscribers are copied by PostgreSQL.\n") != NULL ? COPY_BY_POSTGRESQL
                                                                                           : COPY_NONE;
}

void pgconf_state_read(struct pgconf *pgconf, const char *text) {
    const char *line = strstr(text, "\n" MARK);
    int primary, replay_first, passes_feedback, keeps_logical, copies;
    if (line == NULL ||
        sscanf(line + 1, MARK FIELDS, &primary, &replay_first, &passes_feedback, &keeps_logical, &copies) != 5 ||
        copies < COPY_NONE || copies > COPY_BY_POSTGRESQL) {
        convert_former_comments(pgconf, text);
        return;
    }
    pgconf->primary = primary != 0;
    pgconf->replay_first = replay_first != 0;
    pgconf->passes_feedback = passes_feedback != 0;
    pgconf->keeps_logical = keeps_logical != 0;
    pgconf->copies = (enum slot_copies)copies;
}
