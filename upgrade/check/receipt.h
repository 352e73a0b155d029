/* A file in the runtime directory records which schemas have passed the slow checks, so that these checks need not run
 * again. If the file is lost, they do. */
#pragma once
#include "upgrade/task.h"

struct receipt {
    char text[96]; /* the versions, the method, the member's role, and a digest of the catalogs */
};

/* Describes the live server as it is now. Call this before the checks, so that DDL during them counts as a change. */
status receipt_make(struct receipt *ret_receipt, const struct task *task, struct databases *databases,
                    struct error *error) must_check;
bool receipt_is_stored(const struct task *task, const struct receipt *receipt);
/* Tells whether the stored receipt is so young that it also stands for the host's programs and libraries. */
bool receipt_is_recent(const struct task *task);
status receipt_store(const struct task *task, const struct receipt *receipt, struct error *error) must_check;
status receipt_remove(const struct task *task, struct error *error) must_check;
