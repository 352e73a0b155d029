/* Makes the text of the file of model/saved_settings.h. */
#pragma once
#include "config/config.h"
#include "model/document.h"

/* The caller frees it. */
char *saved_settings_text(const struct config *config, const Topology *topology, const History *history,
                          const struct document *document);

/* Keeps a hash of that text in ttorchd's own directory, and writes it only when it differs. The file in PostgreSQL's
 * directory cannot tell when the settings changed: each start writes it again, and its disk can hang. */
status saved_settings_note_change(const struct config *config, const char *text, struct error *error) must_check;
/* Returns when that hash was written, by the wall clock; 0 if there is none. */
uint64_t saved_settings_changed_ms(const struct config *config);
