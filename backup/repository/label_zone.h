/* pgBackRest names a backup by the local time, and refuses a label that is not later than the latest one. That happens
 * after a backup on a member further east, and at the end of summer time. Such a backup runs again in a time zone that
 * is just far enough east. Only its label changes: the times that a restore compares do not depend on a zone.
 *
 * UTC for all backups would not do. Existing labels can be ahead of it, and older releases and the user's own
 * pgBackRest can be behind it. */
#pragma once
#include <stdbool.h>

#define LABEL_ZONE_MAX 48

/* Finds the value of TZ that avoids this `failure` of pgBackRest, which ran `east_s` ahead of UTC. Returns false for
 * other failures, and if no time zone explains the latest label. */
bool label_zone_find(const char *failure, long east_s, char ret_zone[static LABEL_ZONE_MAX]);
