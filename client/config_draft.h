/* Changes the cluster's settings: a draft is sent, tried by every member, and recorded. Nothing here asks or prints.
 * `ret_raced` says that another user has changed the settings at the same time. */
#pragma once
#include "client/client.h"

#define DRAFT_PART_BYTES 3500 /* of one request */

/* Asks every member to test the settings in `text`. The caller frees `ret_config`. A failure drops the draft. */
status draft_try(const struct client *client, int64_t *ret_draft, const char *text, json_t **ret_config,
                 bool *ret_raced, struct error *error) must_check;
/* Accepts 0. */
void draft_drop(const struct client *client, int64_t draft);
/* `was` is the index of the settings on which the draft builds. `core` is NULL, or changes in the same moment. */
status draft_record(const struct client *client, int64_t draft, int64_t was, const char *reason, json_t *core,
                    bool *ret_raced, struct error *error) must_check;
/* Tries and records the lines, which must not have durability, lease or max_loss. The caller frees `ret_trials`, which
 * is "trials" of GET /v1/config. */
status config_change_quietly(const struct client *client, const char *lines, const char *reason, json_t **ret_trials,
                             struct error *error) must_check;
