/* Prints each loss, and the command that restores the data from just before it. */
#pragma once
#include "backup/search/loss_names.h"
#include "client/moment.h"

/* Writes this host's time to the second, or exactly and with its offset. Returns `ret_text`. */
const char *loss_print_time(int64_t time_us, bool is_exact, char ret_text[static MOMENT_MAX]);
/* Returns how many entries it has printed. The tables that one transaction drops or truncates are one entry. */
unsigned loss_print_all(const struct named_loss *losses, unsigned count, bool with_commands);
