/* Names the database and the table of each loss: by this host's PostgreSQL, or else by the WAL. */
#pragma once
#include "backup/restore/restored.h"
#include "backup/search/losses.h"

struct named_loss {
    struct loss loss;
    char database[OLD_NAME_BYTES], schema[OLD_NAME_BYTES], table[OLD_NAME_BYTES]; /* "" = unknown */
    bool lacks_schema; /* a dump of the table could not be loaded */
    bool is_harmless;  /* it is known to be no table, or to have been only locked */
};

/* Asks each database where VACUUM FULL has moved its catalogs. Call it before reading the WAL. It skips a database that
 * does not answer; loss_names_find() warns about those that matter. */
void loss_names_locate_catalogs(struct old_names *names, const struct restored *live);
/* Returns one for each loss, in the same order; the caller frees them. A LOSS_LOCK becomes a LOSS_DROP if its table is
 * gone, and `has_all_later` says that no later transaction can have dropped it unseen. */
struct named_loss *loss_names_find(const struct losses *losses, const struct restored *live, bool has_all_later);
