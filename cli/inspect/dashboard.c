/* `ttorch dashboard`: the page of this host's ttorchd on localhost, without any setting.
 *
 * The daemon gives this process the rights of its user, who is often root. So the address has a secret that other users
 * and web pages cannot guess, only the page's own resources are passed on, and no byte of a request reaches the daemon.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/process/fork.h"
#include "base/str.h"
#include "cli/common/cli.h"

#define SECRET_BYTES 16
#define CHILDREN_MAX 32
#define REQUEST_S    5

static unsigned port;

static const struct option options[] = {
    {"--port", OPTION_NUMBER, "PORT", "port on 127.0.0.1 (default: any free one)", &port, .maximum = 65535}, {0}};

/* ---- one request ---- */

static bool send_all(int fd, const char *bytes, size_t length) {
    for (ssize_t sent; length > 0; bytes += sent, length -= (size_t)sent)
        if ((sent = send(fd, bytes, length, MSG_NOSIGNAL)) <= 0)
            return false;
    return true;
}

static void answer(int browser, const char *status_line, const char *json) {
    dprintf(browser, "HTTP/1.0 %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s", status_line,
            strlen(json), json);
}

/* Reads to the end of the head: unread bytes would make the kernel reset the connection when it is closed. */
static bool read_request(int browser, char *ret_head, size_t size) {
    size_t length = 0;
    ssize_t more;
    ret_head[0] = '\0';
    while (strstr(ret_head, "\r\n\r\n") == NULL && length + 1 < size &&
           (more = read(browser, ret_head + length, size - 1 - length)) > 0) {
        length += (size_t)more;
        ret_head[length] = '\0';
    }
    return strstr(ret_head, "\r\n\r\n") != NULL;
}

/* Returns the daemon's path; NULL if the page does not need what is asked for. */
static const char *find_path(const char *head, const char *secret) {
    static const char *const paths[] = {"/",           "/dashboard.css",   "/dashboard.js",       "/v1/rights",
                                        "/v1/history", "/v1/measurements", "/v1/dashboard/stream"};
    for (unsigned i = 0; i < sizeof paths / sizeof *paths; i++) {
        char line[128];
        int length = snprintf(line, sizeof line, "GET /%s%s ", secret, paths[i]);
        unsigned char difference = 0; /* the time that this takes must not tell how much of the secret is right */
        for (int at = 0; at < length; at++)
            difference |= (unsigned char)(head[at] ^ line[at]);
        if (difference == 0)
            return paths[i];
    }
    return NULL;
}

static void pass_on(int browser, const char *socket_path, const char *path) {
    char bytes[16384];
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    STR_SET(address.sun_path, "%.*s", (int)sizeof address.sun_path - 1, socket_path);
    int daemon = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (daemon < 0 || connect(daemon, (struct sockaddr *)&address, sizeof address) != 0) {
        answer(browser, "502 Bad Gateway", "{\"error\": \"ttorchd does not answer\"}");
        return;
    }
    dprintf(daemon, "GET %s HTTP/1.0\r\nAccept: text/html\r\n\r\n", path);
    for (ssize_t length; (length = read(daemon, bytes, sizeof bytes)) > 0 && send_all(browser, bytes, (size_t)length);)
        continue;
}

static void serve(int browser, const char *socket_path, const char *secret) {
    char head[16384] = "";
    alarm(REQUEST_S);
    const char *path = read_request(browser, head, sizeof head) ? find_path(head, secret) : NULL;
    alarm(0);
    if (path == NULL)
        answer(browser, "404 Not Found", "{\"error\": \"open the address that ttorch dashboard has printed\"}");
    else if (strcmp(path, "/v1/rights") == 0)
        answer(browser, "200 OK", "{\"right\": \"read\", \"is_fixed\": true}");
    else
        pass_on(browser, socket_path, path);
}

/* ---- the listener ---- */

static status listen_here(int *ret_fd, struct error *error) {
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, length) != 0 || listen(fd, CHILDREN_MAX) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &length) != 0)
        return error_set_hint(error, "Use another --port, or omit it.", "could not listen on 127.0.0.1:%u: %s", port,
                              strerror(errno));
    port = ntohs(address.sin_port);
    *ret_fd = fd;
    return OK;
}

static status make_secret(char ret_secret[static 2 * SECRET_BYTES + 1], struct error *error) {
    unsigned char bytes[SECRET_BYTES];
    if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        return error_set(error, "could not get random bytes: %s", strerror(errno));
    for (size_t i = 0; i < sizeof bytes; i++)
        str_print(ret_secret + 2 * i, 3, "%02x", bytes[i]);
    return OK;
}

/* Each connection gets a process, which ends with this one. */
static int accept_browsers(int listener, const char *socket_path, const char *secret) {
    unsigned children = 0;
    for (int browser; (browser = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0 || errno == ECONNABORTED;) {
        while (fork_reap(FORK_ANY_CHILD, NULL) > 0)
            children--;
        pid_t child =
            browser >= 0 && children < CHILDREN_MAX ? fork_process((struct fork_options){.death_signal = SIGKILL}) : -1;
        if (child == 0) {
            close(listener);
            serve(browser, socket_path, secret);
            _exit(0);
        }
        children += child > 0;
        if (browser >= 0)
            close(browser);
    }
    perror("ttorch: could not accept a connection");
    return EXIT_FAILED;
}

static int run(void) {
    struct client client;
    struct error error;
    char secret[2 * SECRET_BYTES + 1];
    int listener = -1;
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (client.url[0] != '\0') {
        printf("That member serves the dashboard itself: %s/\n", client.url);
        return EXIT_DONE;
    }
    if (make_secret(secret, &error) != OK || listen_here(&listener, &error) != OK)
        return cli_failed(&error);
    printf("Dashboard: http://127.0.0.1:%u/%s/\n"
           "From another machine, first run there: ssh -L %u:127.0.0.1:%u THIS-HOST\n"
           "The page changes nothing. Press Ctrl-C to end it.\n",
           port, secret, port, port);
    fflush(stdout);
    return accept_browsers(listener, client.socket_path, secret);
}

const struct program verb_dashboard = {
    .name = "ttorch dashboard",
    .synonyms = "ui web gui",
    .summary = "Serve the dashboard on localhost, and print its address.",
    .details = "It needs no setting, and runs until you press Ctrl-C. Only who knows the address can see the page.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
