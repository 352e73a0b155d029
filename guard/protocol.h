/* The messages between ttorchd and ttorch-guard: structs of fixed size over a unix SOCK_SEQPACKET socket. A guard may
 * be older than the daemon that connects to it. So whoever changes the layout raises GUARD_PROTOCOL. A message of
 * another size or protocol ends the connection.
 *
 * The guard answers every request at once with a report that has the serial of the request. It also sends a report with
 * serial 0 to every connection, first when the connection is made, and then after each change of more than the
 * deadline. */
#pragma once
#include <stdint.h>

#define GUARD_PROTOCOL         0x74744702u /* "ttG", 2 */
#define GUARD_SOCKET_PATH_MAX  107         /* sun_path */
#define GUARD_ARGUMENTS_MAX    64
#define GUARD_ARGUMENT_BYTES   8192 /* a path or two and some -c options; a message is sent whole */
#define GUARD_TEXT_MAX         191
#define GUARD_SOCKET_DIRECTORY 0700 /* its mode: whoever can reach the socket can give orders */

enum guard_command {
    GUARD_COMMAND_ATTACH =
        1, /* the guard obeys only the daemon that has sent this last, on all connections of that daemon */
    GUARD_COMMAND_START, /* sent as a guard_start_request */
    GUARD_COMMAND_SIGNAL,
    GUARD_COMMAND_KILL,
    GUARD_COMMAND_ARM,
    GUARD_COMMAND_END, /* kill what runs, then exit */
};

/* Take the deadline although the present one is later: a pause has ended before its time. */
#define GUARD_LOWERS 1

struct guard_request {
    uint32_t protocol;
    uint32_t command;
    uint64_t serial;   /* not 0 */
    uint64_t deadline; /* ARM: CLOCK_BOOTTIME, or NSEC_NEVER. ATTACH: a number that the connections of one daemon share;
                        * 0 = it has no other */
    uint32_t epoch;    /* ARM */
    int32_t signal;    /* SIGNAL. ARM: GUARD_LOWERS, or 0; guards before 0.3.0 do not look at it */
};

struct guard_start_request {
    struct guard_request request;
    uint32_t argument_count;
    char arguments[GUARD_ARGUMENT_BYTES]; /* each ends with NUL; the first is the program's path */
};

/* Daemons before 0.5.0 know GUARD_CAUSE_WATCHDOG only by this beginning of the refusal. */
#define GUARD_NO_WATCHDOG "watchdog: "

/* Why the guard has refused a request. */
enum guard_cause {
    GUARD_CAUSE_UNKNOWN,  /* sent by guards before 0.5.0 */
    GUARD_CAUSE_OTHER,    /* also if the guard has obeyed */
    GUARD_CAUSE_WATCHDOG, /* a watchdog is required and cannot be used. Asking again soon does not help */
};

enum guard_server {
    GUARD_DOWN,
    GUARD_RUNNING,
    GUARD_KILLING /* killed or ended, but some processes are still there */
};

/* As struct guard_state in guard/client.h. */
struct guard_told {
    uint64_t exits;
    uint64_t deadline;
    uint32_t epoch;
    uint32_t server;
    int32_t guard_pid;
    int32_t postmaster_pid;
    int32_t exit_status;
    uint32_t killed_by_deadline;
    char failure[GUARD_TEXT_MAX + 1]; /* why the last start failed; "" = it did not */
};

struct guard_report {
    uint32_t protocol;
    uint32_t cause;  /* enum guard_cause */
    uint64_t serial; /* of the request that this answers, 0 = pushed */
    struct guard_told told;
    char refusal[GUARD_TEXT_MAX + 1]; /* why the guard did not obey the request; "" = it did */
};

_Static_assert(sizeof(struct guard_request) == 32, "no padding");
_Static_assert(sizeof(struct guard_start_request) == 32 + 4 + GUARD_ARGUMENT_BYTES + 4, "layout");
_Static_assert(sizeof(struct guard_told) == 40 + GUARD_TEXT_MAX + 1, "no padding: compared bytewise");
_Static_assert(sizeof(struct guard_report) == 16 + sizeof(struct guard_told) + GUARD_TEXT_MAX + 1, "no padding");
