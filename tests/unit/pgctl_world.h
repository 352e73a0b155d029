/* Two PostgreSQL instances on loopback, `a` and `b`, each with its own guard, driven by pgctl as the daemon drives it.
 * What happens to them is a life: each part builds on the one before. Run as root it becomes `postgres`, as PostgreSQL
 * does not run as root. */
#pragma once
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <limits.h>
#include <uv.h>

#include "base/time.h"
#include "config/config.h"
#include "pgctl/thread.h"

#define PASSWORD    "s3cret:\\word" /* of the replication login */
#define PATIENCE_MS 30000

struct host {
    char name[8];
    char data[64], state[64], socket[64];
    uint16_t port;
    uint64_t serial;
    struct pgctl_thread *pgctl;
    struct facts facts;
    struct operation_result results[4];
    unsigned results_count;
    char notices[16384];
    char progress[256];
    char not_opened[ERROR_TEXT_MAX]; /* why */
    bool closed;
    bool told;           /* facts, since the last result */
    bool wrote_its_last; /* a primary that was being stopped has told so */
    bool kill_when_down;
    uint32_t first_primary_timeline; /* told since it was set to 0 */
};

extern char top[32];                 /* the directory of everything; it goes at the end */
extern char bin_directory[PATH_MAX]; /* of the PostgreSQL that is tested */
extern unsigned postgres_major;
extern uv_loop_t loop;
extern struct host a, b;

/* ---- a life ---- */

struct part {
    void (*run)(void);
};
void run_part(void **state);

#define LIFE(function)                                               \
    {                                                                \
#function, run_part, NULL, NULL, &(struct part) { function } \
    }

/* At the beginning of main; false if the tests cannot run here. */
bool world_make(void);
int world_begin(void **state); /* before the first test, and after the last one */
int world_end(void **state);

/* ---- hosts ---- */

void host_open(struct host *host);            /* its daemon starts */
const char *host_try_open(struct host *host); /* NULL, or why it ended at once */
void host_close(struct host *host, bool keep);
struct config *config_of(const struct host *host); /* valid until the next call */
void add_parameter(struct config_parameters *parameters, const char *name, const char *value);
extern bool allows_two_phases; /* for hosts that are opened afterwards */
void keep_slot_of(struct host *host, const struct host *peer, uint64_t slot_lsn);
/* Runs the loop until `holds`, or fails with `what`. */
void until(bool (*holds)(const struct host *host), const struct host *host, const char *what);
void run_loop(unsigned milliseconds);
/* After initdb: the data directory becomes one that has been in use for years, with WAL positions above 2^32. */
void grow_old(const struct host *host);
/* One question, asked as a client would; the test may block. The answer is valid until the next one. */
char *sql(const struct host *host, const char *question);
char *sql_in(const char *database, const struct host *host, const char *question);

/* The beginning of what somebody is told who comes over the network; `who` is in words of libpq. */
char *refusal(const struct host *host, const char *who);
#define CLIENT "user=admin dbname=postgres sslmode=disable"

/* ---- operations ---- */

/* Runs it to its end and until facts tell what it did; prints how long it took. */
struct operation_result run(struct host *host, struct operation operation);
struct operation_result must(struct host *host, struct operation operation);
void must_refuse(struct host *host, struct operation operation, const char *why);

struct operation simple(enum operation_kind kind);
struct operation from(enum operation_kind kind, const struct host *upstream, uint32_t data_id);
struct operation follow(const struct host *upstream, const char *name, uint32_t epoch);
struct operation rule(enum operation_kind kind, unsigned needed, const char *name);
struct operation promote(Position base, uint32_t timeline, uint32_t epoch, unsigned needed, const char *name);
struct operation detach(uint32_t epoch);

/* Fails if `host` has logged a notice. Call it before the first fault: afterwards, the notices depend on whether a
 * periodic check happened to run during a fault. */
void must_be_quiet(const struct host *host);
/* Fails if `host` has reverted other settings than these. */
void must_revert_only(const struct host *host, const char *const *texts);

/* ---- what may hold ---- */

bool has_result(const struct host *host);
bool is_standby(const struct host *host);
bool is_streaming(const struct host *host);
bool is_durable(const struct host *host);
bool is_down(const struct host *host);
bool is_primary(const struct host *host);
bool sends(const struct host *host);
bool has_login(const struct host *host); /* for replication */

void flip(const char *path, long at); /* one bit there */
