/* Prepares a PostgreSQL that runs for ttorch, without touching what serves. Each step may be done again, and after each
 * one a power cut leaves a PostgreSQL that starts at the next boot. */
#pragma once
#include "cli/adopt/patroni.h"
#include "cli/adopt/running.h"

/* Fails if its user cannot replace its settings, or `ttorch release` could not give them back to its unit. Changes
 * nothing. */
status takeover_check_unit(const struct running *running, struct error *error) must_check;
/* Prints what runs, and what becomes of the unit that has started it. */
void takeover_say_found(const struct running *running);

/* Writes into the text of a settings file what it needs to stay what it is: see config/edit.h. */
status takeover_describe(char **text, const struct running *running, struct error *error) must_check;
/* Only where it is: its directories and programs. */
status takeover_describe_place(char **text, const struct running *running, struct error *error) must_check;

/* Pauses the cluster of that Patroni, which can be NULL, and checks that the server has kept its role. This comes
 * before ttorch may start here: two systems that choose a primary would choose two. `has_led`: an earlier call has
 * succeeded. */
status takeover_pause_patroni(const struct running *running, const struct patroni *patroni, bool has_led,
                              struct error *error) must_check;
/* Afterwards ttorchd is to be started, and takes it over. The settings file is there already. `named` is the
 * Patroni that the operator has named, or NULL. Its cluster is paused even if it does not run on this host. */
status takeover_prepare(const struct running *running, const char *settings_file, const struct patroni *named,
                        struct error *error) must_check;

/* A command that was typed again. */
struct repeat {
    const char *cluster, *member; /* `cluster` can be NULL */
    const struct patroni *named;
    bool adopts; /* its options name a server to adopt */
    bool joins;  /* it adopts a standby, not a primary */
};
/* The same if an earlier try has written that settings file, and was broken off before ttorchd had taken it over. Does
 * nothing if the file is another member's. */
status takeover_go_on(const char *settings_file, const struct repeat *repeat, struct error *error) must_check;

/* For a standby that streams under ttorch now: the slot from which it streamed before would keep WAL for ever. */
void takeover_drop_slot(const char *settings_file);
