/* An image with another C library, such as Alpine's, sorts text differently. Its indexes would be wrong here. */
#pragma once
#include "config/config.h"

/* Fails for data that ttorch has never run, unless it has recorded the sort order of this image, or the user accepts
 * it. It runs PostgreSQL in single-user mode, so the caller must have claimed the volume. */
status origin_check(const struct config *config, struct error *error) must_check;
