/* GET /v1/checkup: has all members check their hosts, and says how far they are. The caller repeats the request with
 * the `since` of the first answer, so nothing is kept for it here. */
#pragma once
#include "api/api.h"

/* A `since_ms` of 0 begins a checkup. Returns the answer, malloc'ed. */
char *checkup_json(const struct view *view, uint64_t since_ms, const struct api_callbacks *callbacks, void *user);
