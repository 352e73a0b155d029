/* The settings and secrets with which ttorchd ran last. A settings file with a mistake, or a key with the wrong owner,
 * keeps a daemon from starting; and a configuration tool brings the same mistake to all hosts, and restarts them all.
 * So the daemon goes on with what worked, and says what is wrong. */
#pragma once
#include "config/config.h"
#include "model/problem.h"

/* Keeps copies below `data_directory`. Returns at once: a thread of its own writes, as the disk may hang. */
void last_good_save(const struct config *config);
/* Replaces the copy of the file that `setting` names, if there is one. It waits for the disk. */
void last_good_renew(const char *state_directory, const char *setting, const char *text);
/* For `file`, which cannot be used. FAILED: there are no copies for it. */
status last_good_load(struct config *ret_config, const char *file) must_check;
/* The present settings are such copies: a problem for people. */
void last_good_problem(struct problems *problems, const char *file);
