/* Tells an operator why PostgreSQL does not let ttorchd in, and what to type. */
#pragma once
#include "model/problem.h"
#include "net/session.h"

struct pgctl;

/* `session` has failed to log in, with `error`. */
void login_tell_refusal(const struct pgctl *pgctl, struct problems *problems, const char *kind,
                        enum problem_weight weight, const struct session *session, const struct error *error);
/* The role of ttorchd may log in, but is no superuser. */
void login_tell_rights(const struct pgctl *pgctl, struct problems *problems, enum problem_weight weight);
