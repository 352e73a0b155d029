/* Makes the text of the file of model/saved_settings.h. */
#pragma once
#include "config/config.h"
#include "model/document.h"

/* The caller frees it. */
char *saved_settings_text(const struct config *config, const Topology *topology, const History *history,
                          const struct document *document);
