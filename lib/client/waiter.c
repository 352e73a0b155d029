#include "client/waiter.h"

#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "base/str.h"

#define USUAL_INTERVAL msec(100)
#define TIMEOUT_S_MAX  1e9 /* a longer time could overflow the clock */

struct waiter waiter_begin(const struct client *client, double timeout_s) {
    return (struct waiter){.client = client, .began = time_now(), .timeout = timeout_s};
}

struct waiter waiter_within(nsec limit) {
    return waiter_begin(NULL, (double)limit / (double)NSEC_PER_SEC);
}

nsec waiter_deadline(const struct waiter *waiter) {
    if (waiter->timeout > TIMEOUT_S_MAX)
        return NSEC_NEVER;
    return (waiter->progress_at != 0 ? waiter->progress_at : waiter->began) +
           (nsec)(waiter->timeout * (double)NSEC_PER_SEC);
}

bool waiter_is_late(const struct waiter *waiter) { return time_now() >= waiter_deadline(waiter); }

void waiter_note_progress(struct waiter *waiter, int64_t mark) {
    if (waiter->has_mark && mark != waiter->mark)
        waiter->progress_at = time_now();
    waiter->mark = mark;
    waiter->has_mark = true;
}

void waiter_pause(nsec duration) {
    struct timespec span = {.tv_sec = (time_t)(duration / NSEC_PER_SEC), .tv_nsec = (long)(duration % NSEC_PER_SEC)};
    nanosleep(&span, NULL);
}

bool waiter_again(const struct waiter *waiter) {
    if (waiter_is_late(waiter))
        return false;
    waiter_pause(waiter->interval != 0 ? waiter->interval : USUAL_INTERVAL);
    return true;
}

bool waiter_next(struct waiter *waiter) {
    bool is_first = !waiter->has_looked;
    waiter->has_looked = true;
    return (is_first || waiter_again(waiter)) && !waiter_is_late(waiter);
}

/* ---- asking the daemon ---- */

bool waiter_get(struct waiter *waiter, const char *path, json_t **answer) {
    nsec silent_since = time_now();
    while (waiter_next(waiter)) {
        json_t *next = NULL;
        if (client_get(waiter->client, path, &next, &waiter->error) == OK) {
            json_decref(*answer);
            *answer = next;
            waiter->error.text[0] = '\0';
            return true;
        }
        if (waiter->silence_max != 0 && time_now() >= silent_since + waiter->silence_max)
            break;
    }
    return false;
}

bool waiter_status(struct waiter *waiter, struct cluster_status **cluster) {
    json_t *answer = NULL;
    waiter->has_looked = *cluster != NULL;
    if (!waiter_get(waiter, "/v1/status", &answer))
        return false;
    status_free(*cluster);
    *cluster = status_decode(answer);
    return true;
}

/* ---- Ctrl-C ---- */

static const char *volatile interrupt_hint;

static void write_words(const char *words) {
    ssize_t ignored = write(STDERR_FILENO, words, strlen(words));
    (void)ignored;
}

static void on_interrupt(int number) {
    write_words("\nttorch: interrupted; the cluster continues in the background\nhint: ");
    write_words(interrupt_hint);
    write_words("\n");
    signal(number, SIG_DFL);
    raise(number);
}

void waiter_on_interrupt(const char *hint) {
    static void (*former)(int);
    bool is_installed = interrupt_hint != NULL;
    if (is_installed && hint == NULL)
        signal(SIGINT, former);
    interrupt_hint = hint;
    if (!is_installed && hint != NULL)
        former = signal(SIGINT, on_interrupt);
}

/* ---- phases ---- */

bool waiter_phase_is_due(struct waiter_phase *phase, const char *text, nsec after) {
    struct waiter_phase next = {.since = time_now()};
    if (strcmp(STR_SET(next.text, "%s", text), phase->text) != 0)
        *phase = next;
    if (phase->is_printed || *text == '\0' || time_now() < phase->since + after)
        return false;
    phase->is_printed = true;
    return true;
}
