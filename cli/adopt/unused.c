#include "cli/adopt/unused.h"

#include <signal.h>
#include <unistd.h>

#include "base/platform/servers.h"
#include "base/platform/starter.h"
#include "base/privilege.h"
#include "base/time.h"
#include "cli/adopt/running.h"
#include "cli/adopt/unused.sql.h"
#include "cli/common/cli.h"
#include "client/waiter.h"

#define STOP_MS 60000

/* What PostgreSQL makes itself has smaller numbers than 16384. */
static const char question[] = UNUSED_SERVER_SQL;

/* RPM packages start no server, so one that runs there is somebody's choice. */
static bool find_unused(unsigned port, struct server *ret_server, struct running *ret_running) {
    char data_directory[PATH_MAX_LENGTH + 1], answer[16];
    *ret_server = (struct server){.name = ""};
    running_on_port(port, data_directory);
    return privilege_has_root() && data_directory[0] != '\0' && running_locate(ret_running, data_directory) == OK &&
           servers_find(ret_server, data_directory, ret_running->pid, NULL) == OK && ret_server->is_debians &&
           running_ask(ret_running, RUNNING_USER, question, answer, sizeof answer, NULL) == OK && answer[0] == 't';
}

status unused_find(unsigned port, struct server *ret_server) {
    struct running running;
    return find_unused(port, ret_server, &running) ? OK : FAILED;
}

/* The server can run outside of its unit. */
status unused_set_aside(unsigned port, struct server *ret_server) {
    struct running running;
    if (!find_unused(port, ret_server, &running) || starter_switch_off(ret_server, NULL) == FAILED)
        return FAILED;
    if (running_is_up(running.data_directory))
        kill(running.pid, SIGINT);
    for (struct waiter waiter = waiter_within(msec(STOP_MS)); running_is_up(running.data_directory);)
        if (!waiter_again(&waiter))
            return FAILED;
    return OK;
}
