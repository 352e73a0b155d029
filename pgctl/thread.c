#include "pgctl/thread.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/panic.h"
#include "base/priority.h"
#include "base/sparse.h"
#include "base/str.h"
#include "guard/process.h"
#include "pgctl/settings/altered.h"
#include "pgctl/state/internal.h"

#define BEHIND_MS 20  /* the thread hears the guard's news too: if it says nothing for longer, it waits for a disk */
#define SILENT_MS 300 /* after so long without facts, the kernel is asked whether the thread waits for a disk */

/* ---- what the two loops send each other ---- */

enum item_kind {
    /* orders */
    ITEM_OPERATE,
    ITEM_DRAIN,
    ITEM_SLOTS,
    ITEM_RELOAD,
    ITEM_REPAIR,
    ITEM_TRY,
    ITEM_CHECK_SETTINGS,
    ITEM_CHECKUP,
    ITEM_ROUTERS,
    ITEM_FORGET_ALTERED,
    ITEM_SAVE_SETTINGS,
    ITEM_CLOSE,
    /* news */
    ITEM_FACTS,
    ITEM_RESULT,
    ITEM_PROGRESS,
    ITEM_NOTICE,
    ITEM_FAILED,
    ITEM_CLOSED,
};

struct item {
    struct item *next;
    enum item_kind kind;
    char *draft; /* belongs to the item; may be NULL */
    union {
        struct operation operation;
        struct drain_order drain;
        struct slots slots;
        struct config *config; /* belongs to the thread */
        struct {
            uint32_t epoch, data_id;
            uint64_t ticket;
        } repair;
        uint64_t index;
        bool keep;
        struct {
            struct facts facts;
            struct guard_state guard; /* as the thread knew it then */
            struct disk disk;
        } seen;
        struct operation_result result;
        struct {
            uint64_t serial;
            char text[ERROR_TEXT_MAX];
        } words;
    };
};

struct mailbox {
    pthread_mutex_t mutex;
    struct item *first, **last;
    uv_async_t arrived; /* on the loop that reads the mailbox */
};

static void mailbox_init(struct mailbox *mailbox, uv_loop_t *loop, uv_async_cb on_arrived, void *user) {
    pthread_mutex_init(&mailbox->mutex, NULL);
    mailbox->first = NULL;
    mailbox->last = &mailbox->first;
    require(uv_async_init(loop, &mailbox->arrived, on_arrived) == 0);
    mailbox->arrived.data = user;
}

static void mailbox_put(struct mailbox *mailbox, struct item *item) {
    pthread_mutex_lock(&mailbox->mutex);
    *mailbox->last = item;
    mailbox->last = &item->next;
    pthread_mutex_unlock(&mailbox->mutex);
    uv_async_send(&mailbox->arrived);
}

/* Takes all items, the oldest first. The caller frees them. */
static struct item *mailbox_take(struct mailbox *mailbox) {
    pthread_mutex_lock(&mailbox->mutex);
    struct item *items = mailbox->first;
    mailbox->first = NULL;
    mailbox->last = &mailbox->first;
    pthread_mutex_unlock(&mailbox->mutex);
    return items;
}

static struct item *item_new(enum item_kind kind) {
    struct item *item = memory_zeroed(sizeof *item);
    item->kind = kind;
    return item;
}

struct pgctl_thread {
    /* the caller's side */
    struct pgctl_callbacks callbacks;
    pgctl_failed *failed;
    void *user;
    struct guard *guard; /* for the lease */
    struct guard_state lease;
    struct facts facts; /* as the thread told them last */
    struct guard_state seen;
    struct disk disk; /* of the WAL */
    nsec strained_at; /* the thread was last seen to wait while that disk finished writes */
    bool facts_known;
    bool told_behind; /* the last facts were not those of the thread, because it waits for a disk */
    char unfenced[REASON_MAX_LENGTH + 1];
    char refusal[GUARD_TEXT_MAX + 1]; /* told last */
    uv_timer_t behind;
    unsigned closing; /* parts that are still open */
    void (*closed)(void *user);
    void *closed_user;

    struct mailbox orders, news;
    pthread_t thread;
    pid_t task; /* the kernel's id of the thread, which sets it before its first news */

    /* the thread's side */
    uv_loop_t own_loop;
    struct config *config; /* for opening; then that of pgctl */
    char guard_program[PATH_MAX_LENGTH + 32];
    uint64_t daemon;
    struct pgctl *pgctl; /* NULL if it could not be opened */
};

/* ---- in the thread ---- */

static void on_facts(void *user, const struct facts *facts) {
    struct pgctl_thread *thread = user;
    struct item *item = item_new(ITEM_FACTS);
    item->seen.facts = *facts;
    if (thread->pgctl != NULL) {
        item->seen.guard = thread->pgctl->guard_state;
        memcpy(item->seen.disk.counters, thread->pgctl->probe.disk.counters, sizeof item->seen.disk.counters);
    }
    mailbox_put(&thread->news, item);
}

static void on_done(void *user, const struct operation_result *result) {
    struct item *item = item_new(ITEM_RESULT);
    item->result = *result;
    mailbox_put(&((struct pgctl_thread *)user)->news, item);
}

static void tell_words(struct pgctl_thread *thread, enum item_kind kind, uint64_t serial, const char *text) {
    struct item *item = item_new(kind);
    item->words.serial = serial;
    snprintf(item->words.text, sizeof item->words.text, "%s", text);
    mailbox_put(&thread->news, item);
}

static void on_progress(void *user, uint64_t serial, const char *text) {
    tell_words(user, ITEM_PROGRESS, serial, text);
}
static void on_notice(void *user, const char *text) { tell_words(user, ITEM_NOTICE, 0, text); }

static void on_pgctl_closed(void *user) {
    struct pgctl_thread *thread = user;
    uv_close((uv_handle_t *)&thread->orders.arrived, NULL);
}

static void obey(struct pgctl_thread *thread, struct item *item) {
    struct error error;
    switch (item->kind) {
    case ITEM_OPERATE:
        pgctl_operate(thread->pgctl, &item->operation);
        break;
    case ITEM_DRAIN:
        drain_obey(thread->pgctl, &item->drain);
        break;
    case ITEM_SLOTS:
        pgctl_keep_slots(thread->pgctl, &item->slots);
        break;
    case ITEM_RELOAD:
        if (pgctl_reload(thread->pgctl, item->config, &error) == FAILED) {
            (void)error_prefix(&error, "PostgreSQL's settings were not reloaded");
            on_notice(thread, error.text);
        }
        break;
    case ITEM_TRY:
        trial_begin(&thread->pgctl->trial, item->index, item->draft);
        break;
    case ITEM_CHECK_SETTINGS:
        pgctl_check_settings(thread->pgctl, item->index);
        break;
    case ITEM_CHECKUP:
        server_checkup_begin(thread->pgctl, item->index);
        break;
    case ITEM_ROUTERS:
        certificate_take_routers(thread->pgctl, item->draft);
        break;
    case ITEM_FORGET_ALTERED:
        altered_forget(thread->pgctl, item->draft);
        break;
    case ITEM_SAVE_SETTINGS:
        own_files_take_settings(thread->pgctl, item->draft);
        break;
    case ITEM_REPAIR:
        if (pgctl_repair(thread->pgctl, item->repair.epoch, item->repair.data_id, item->repair.ticket, &error) ==
            FAILED) {
            (void)error_prefix(&error, "a damaged file was not replaced");
            on_notice(thread, error.text);
        }
        break;
    default:
        break;
    }
}

static void on_orders(uv_async_t *arrived) {
    struct pgctl_thread *thread = arrived->data;
    for (struct item *item = mailbox_take(&thread->orders), *next; item != NULL; item = next) {
        next = item->next;
        if (thread->pgctl != NULL && item->kind != ITEM_CLOSE)
            obey(thread, item);
        else if (item->kind == ITEM_CLOSE && thread->pgctl != NULL)
            pgctl_close(thread->pgctl, item->keep, on_pgctl_closed, thread);
        else if (item->kind == ITEM_CLOSE)
            on_pgctl_closed(thread);
        else if (item->kind == ITEM_RELOAD)
            free(item->config);
        free(item->draft);
        free(item);
    }
}

static void *run(void *user) {
    static const struct pgctl_callbacks callbacks = {on_facts, on_done, on_progress, on_notice};
    struct pgctl_thread *thread = user;
    struct error error;
    priority_raise();
    thread->task = gettid();
    if (pgctl_open(&thread->pgctl, &thread->own_loop, thread->config, thread->guard_program, thread->daemon, &callbacks,
                   thread, &error) == FAILED) {
        thread->pgctl = NULL;
        tell_words(thread, ITEM_FAILED, 0, error.text);
    }
    uv_run(&thread->own_loop, UV_RUN_DEFAULT);
    mailbox_put(&thread->news, item_new(ITEM_CLOSED));
    return NULL;
}

/* ---- news, on the caller's loop ---- */

/* True if the guard has ended PostgreSQL, or is about to, and the thread has not noticed. */
static bool is_behind(const struct pgctl_thread *thread) {
    const struct guard_state *now = &thread->lease, *seen = &thread->seen;
    if (!now->connected || now->server == GUARD_RUNNING || now->guard_pid != seen->guard_pid)
        return false;
    return now->exits > seen->exits || (now->server == GUARD_KILLING && seen->server == GUARD_RUNNING);
}

/* If a busy disk blocks pgctl's thread, the caller's loop checks in its place whether the disk finishes writes. The
 * first reading of the disk's counter only serves as the baseline. */
static nsec find_strain(struct pgctl_thread *thread) {
    struct process task;
    bool has_counted = thread->disk.writes != 0;
    if (time_now() > thread->facts.seen_at + msec(SILENT_MS) && process_look(&task, thread->task) == OK &&
        task.state == 'D' && disk_wrote(&thread->disk) && has_counted)
        thread->strained_at = time_now();
    return thread->strained_at > thread->facts.strained_at ? thread->strained_at : thread->facts.strained_at;
}

static void tell_facts(struct pgctl_thread *thread) {
    struct facts facts = thread->facts;
    facts.strained_at = find_strain(thread);
    if (thread->told_behind) {
        facts_forget_inside(&facts);
        facts.server = thread->lease.server == GUARD_DOWN ? SERVER_DOWN : SERVER_STOPPING;
        facts.seen_at = time_now();
        facts.lease_ran_out = thread->lease.killed_by_deadline;
        facts.shut_down = thread->lease.exit_status == 0 && !facts.lease_ran_out;
    }
    facts.guard = facts.guard && thread->lease.connected;
    if (guard_silent_ms(thread->guard) > facts.guard_silent_ms)
        facts.guard_silent_ms = guard_silent_ms(thread->guard);
    facts.guard_epoch = thread->lease.epoch;
    facts.guard_deadline = thread->lease.deadline;
    memcpy(facts.unfenced, thread->unfenced, sizeof facts.unfenced);
    thread->callbacks.facts(thread->user, &facts);
}

static void on_behind(uv_timer_t *timer) {
    struct pgctl_thread *thread = timer->data;
    thread->told_behind = is_behind(thread);
    if (thread->told_behind)
        tell_facts(thread);
}

static void take_refusal(struct pgctl_thread *thread) {
    const struct guard_state *lease = &thread->lease;
    bool is_news = lease->refusal[0] != '\0' && strcmp(lease->refusal, thread->refusal) != 0;
    if (lease->arming)
        return;
    memcpy(thread->refusal, lease->refusal, sizeof thread->refusal);
    snprintf(thread->unfenced, sizeof thread->unfenced, "%s", lease->lacks_watchdog ? lease->refusal : "");
    const char *what = lease->lacks_watchdog ? "no watchdog, so this member cannot become primary"
                                             : "the guard did not take the lease";
    if (is_news)
        thread->callbacks.notice(thread->user, STR_FORMAT("%s: %s", what, lease->refusal));
}

static void on_lease(void *user, const struct guard_state *state) {
    struct pgctl_thread *thread = user;
    thread->lease = *state;
    if (thread->closing > 0)
        return;
    take_refusal(thread);
    if (!thread->facts_known)
        return;
    if (is_behind(thread) && !thread->told_behind && !uv_is_active((uv_handle_t *)&thread->behind))
        uv_timer_start(&thread->behind, on_behind, BEHIND_MS, 0);
    else if (!is_behind(thread) || thread->told_behind)
        tell_facts(thread);
}

static void on_closed(uv_handle_t *handle) {
    struct pgctl_thread *thread = handle->data;
    if (--thread->closing > 0)
        return;
    void (*closed)(void *user) = thread->closed;
    void *user = thread->closed_user;
    pthread_mutex_destroy(&thread->orders.mutex);
    pthread_mutex_destroy(&thread->news.mutex);
    free(thread);
    closed(user);
}

/* The thread has left its loop. */
static void end_thread(struct pgctl_thread *thread) {
    pthread_join(thread->thread, NULL);
    bool is_closed = uv_loop_close(&thread->own_loop) == 0;
    if (!is_closed)
        uv_print_all_handles(&thread->own_loop, stderr); /* the core dump would not say which part has left one */
    require(is_closed);
    uv_close((uv_handle_t *)&thread->news.arrived, on_closed);
}

static void take(struct pgctl_thread *thread, const struct item *item) {
    if (item->kind == ITEM_CLOSED)
        end_thread(thread);
    if (thread->closing > 0)
        return;
    switch (item->kind) {
    case ITEM_FACTS:
        thread->facts = item->seen.facts;
        thread->seen = item->seen.guard;
        thread->disk = item->seen.disk;
        thread->facts_known = true;
        thread->told_behind = thread->told_behind && is_behind(thread);
        if (thread->facts.guard && !thread->lease.connected)
            guard_connect(thread->guard);
        tell_facts(thread);
        break;
    case ITEM_RESULT:
        thread->callbacks.done(thread->user, &item->result);
        break;
    case ITEM_PROGRESS:
        thread->callbacks.progress(thread->user, item->words.serial, item->words.text);
        break;
    case ITEM_NOTICE:
        thread->callbacks.notice(thread->user, item->words.text);
        break;
    case ITEM_FAILED:
        thread->failed(thread->user, item->words.text);
        break;
    default:
        break;
    }
}

static void on_news(uv_async_t *arrived) {
    struct pgctl_thread *thread = arrived->data;
    for (struct item *item = mailbox_take(&thread->news), *next; item != NULL; item = next) {
        next = item->next;
        take(thread, item);
        free(item);
    }
}

/* ---- the interface ---- */

void pgctl_thread_operate(struct pgctl_thread *thread, const struct operation *operation) {
    struct item *item = item_new(ITEM_OPERATE);
    item->operation = *operation;
    mailbox_put(&thread->orders, item);
    if (operation->kind == OP_KILL)
        (void)!guard_kill(thread->guard, NULL); /* if this fails, the thread tries again */
}

void pgctl_thread_drain(struct pgctl_thread *thread, const struct drain_order *order) {
    struct item *item = item_new(ITEM_DRAIN);
    item->drain = *order;
    mailbox_put(&thread->orders, item);
}

void pgctl_thread_keep_slots(struct pgctl_thread *thread, const struct slots *slots) {
    struct item *item = item_new(ITEM_SLOTS);
    item->slots = *slots;
    mailbox_put(&thread->orders, item);
}

void pgctl_thread_reload(struct pgctl_thread *thread, const struct config *config) {
    struct item *item = item_new(ITEM_RELOAD);
    item->config = sparse_clone(config, sizeof *config);
    mailbox_put(&thread->orders, item);
}

void pgctl_thread_repair(struct pgctl_thread *thread, uint32_t epoch, uint32_t data_id, uint64_t ticket) {
    struct item *item = item_new(ITEM_REPAIR);
    item->repair.epoch = epoch;
    item->repair.data_id = data_id;
    item->repair.ticket = ticket;
    mailbox_put(&thread->orders, item);
}

void pgctl_thread_arm(struct pgctl_thread *thread, uint32_t epoch, nsec deadline) {
    guard_arm(thread->guard, epoch, deadline);
}

void pgctl_thread_replace_guard(struct pgctl_thread *thread) {
    thread->facts.guard_silent_ms = 0;
    guard_replace(thread->guard);
}

static void order_draft(struct pgctl_thread *thread, enum item_kind kind, uint64_t index, const char *draft) {
    struct item *item = item_new(kind);
    item->index = index;
    item->draft = memory_copy_text(draft);
    mailbox_put(&thread->orders, item);
}

void pgctl_thread_try(struct pgctl_thread *thread, uint64_t index, const char *draft) {
    order_draft(thread, ITEM_TRY, index, draft);
}

void pgctl_thread_check_settings(struct pgctl_thread *thread, uint64_t index) {
    order_draft(thread, ITEM_CHECK_SETTINGS, index, "");
}

void pgctl_thread_begin_checkup(struct pgctl_thread *thread, uint64_t serial) {
    order_draft(thread, ITEM_CHECKUP, serial, "");
}

void pgctl_thread_name_routers(struct pgctl_thread *thread, const char *addresses) {
    order_draft(thread, ITEM_ROUTERS, 0, addresses);
}

void pgctl_thread_forget_altered(struct pgctl_thread *thread, const char *draft) {
    order_draft(thread, ITEM_FORGET_ALTERED, 0, draft);
}

void pgctl_thread_save_settings(struct pgctl_thread *thread, const char *text) {
    order_draft(thread, ITEM_SAVE_SETTINGS, 0, text);
}

void pgctl_thread_lower(struct pgctl_thread *thread, uint32_t epoch, nsec deadline) {
    guard_lower(thread->guard, epoch, deadline);
}

static void on_guard_closed(void *user) {
    struct pgctl_thread *thread = user;
    uv_close((uv_handle_t *)&thread->behind, on_closed);
}

void pgctl_thread_close(struct pgctl_thread *thread, bool keep, void (*closed)(void *user), void *user) {
    struct item *item = item_new(ITEM_CLOSE);
    thread->closing = 2; /* the timer, which closes after the connection to the guard, and the mailbox, which closes
                            after the thread */
    thread->closed = closed;
    thread->closed_user = user;
    item->keep = keep;
    mailbox_put(&thread->orders, item);
    guard_close(thread->guard, true, on_guard_closed, thread);
}

static status open_lease(struct pgctl_thread *thread, uv_loop_t *loop, const struct config *config,
                         struct error *error) {
    char socket_path[GUARD_SOCKET_PATH_MAX + 1];
    const struct guard_config guard = {
        .daemon = thread->daemon, .socket_path = socket_path, .data_directory = "", .log_file = "", .fences = true};
    if (pgctl_guard_socket(socket_path, sizeof socket_path, config, error) == FAILED)
        return FAILED;
    return guard_open(&thread->guard, loop, &guard, on_lease, thread, error);
}

status pgctl_thread_open(struct pgctl_thread **ret_thread, uv_loop_t *loop, const struct config *config,
                         const char *guard_program, const struct pgctl_callbacks *callbacks, pgctl_failed *failed,
                         void *user, struct error *error) {
    struct pgctl_thread *thread = memory_zeroed(sizeof *thread);
    thread->callbacks = *callbacks;
    thread->failed = failed;
    thread->user = user;
    thread->daemon = (uint64_t)getpid() << 32 ^ time_now() ^ 1;
    if (open_lease(thread, loop, config, error) == FAILED) {
        free(thread);
        return FAILED;
    }
    thread->config = sparse_clone(config, sizeof *config);
    snprintf(thread->guard_program, sizeof thread->guard_program, "%s", guard_program);
    uv_timer_init(loop, &thread->behind);
    thread->behind.data = thread;
    require(uv_loop_init(&thread->own_loop) == 0);
    mailbox_init(&thread->orders, &thread->own_loop, on_orders, thread);
    mailbox_init(&thread->news, loop, on_news, thread);
    require(pthread_create(&thread->thread, NULL, run, thread) == 0);
    *ret_thread = thread;
    return OK;
}

pid_t pgctl_thread_postmaster(const struct pgctl_thread *thread) {
    return thread->lease.server != GUARD_DOWN ? thread->lease.postmaster_pid : 0;
}
