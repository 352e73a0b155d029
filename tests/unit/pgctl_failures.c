/* What fails beside files: processes, the guard and PostgreSQL. */
#include <uv.h>

#include "base/process/child.h"
#include "guard/client.h"
#include "net/session.h"
#include "tests/unit/failures.h"

STANDS_BEFORE(status, guard_start, error_set(error, FAILURE_TEXT),
              (struct guard * guard, const char *const argv[], struct error *error), (guard, argv, error))
STANDS_BEFORE(status, guard_signal, error_set(error, FAILURE_TEXT),
              (struct guard * guard, int signal, struct error *error), (guard, signal, error))
STANDS_BEFORE(status, guard_kill, error_set(error, FAILURE_TEXT), (struct guard * guard, struct error *error),
              (guard, error))

/* libuv has begun with the handle when it finds out. */
int __real_uv_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *options);
int __wrap_uv_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *options);
int __wrap_uv_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *options) {
    uv_process_options_t other = *options;
    if (failures_next("uv_spawn"))
        other.file = "/dev/null/none";
    return __real_uv_spawn(loop, process, &other);
}

/* A program that says what is wrong, and ends. */
status __real_child_spawn(struct child **child, uv_loop_t *loop, const struct child_config *config,
                          struct error *error);
status __wrap_child_spawn(struct child **child, uv_loop_t *loop, const struct child_config *config,
                          struct error *error);
status __wrap_child_spawn(struct child **child, uv_loop_t *loop, const struct child_config *config,
                          struct error *error) {
    static const char *const fails_at_once[] = {"/bin/sh", "-c", "echo '" FAILURE_TEXT "'; exit 1", NULL};
    struct child_config other = *config;
    if (failures_next("a program"))
        other.argv = fails_at_once;
    return __real_child_spawn(child, loop, &other, error);
}

/* A question that PostgreSQL refuses. */
void __real_session_ask(struct session *session, const char *sql, unsigned deadline_ms, session_answered *answered,
                        void *user);
void __wrap_session_ask(struct session *session, const char *sql, unsigned deadline_ms, session_answered *answered,
                        void *user);
void __wrap_session_ask(struct session *session, const char *sql, unsigned deadline_ms, session_answered *answered,
                        void *user) {
    const char *refused = "\"" FAILURE_TEXT "\"";
    __real_session_ask(session, failures_next("a question") ? refused : sql, deadline_ms, answered, user);
}
