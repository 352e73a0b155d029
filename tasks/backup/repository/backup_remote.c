#include "tasks/backup/repository/backup_remote.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/str.h"
#include "config/peer_keys.h"
#include "net/conversation.h"
#include "net/tls.h"
#include "worker/worker.h"

#define ANSWER_S 60 /* of silence, also on a busy host; its ttorchd sends empty frames while the work progresses */

struct call {
    struct conversation *conversation;
    struct keys keys;
};

static void hang_up(struct call *call) {
    conversation_close(call->conversation);
    tls_leave(call->keys.certificate);
}

/* `request`: see daemon/backup_server.c. */
static status dial(struct call *call, const struct config *config, const char *host, const char *request,
                   struct error *error) {
    const struct config_member *member = config_find_member(config, host);
    if (member == NULL || member->peer_port == 0)
        return error_set(error, "the settings file does not say where ttorchd of %s listens", host);
    call->conversation = NULL;
    if (config_load_keys(config, &call->keys, error) != OK)
        return FAILED;
    const char *text = STR_FORMAT("%s %s %s", config->cluster, config->member, request);
    if (conversation_open(&call->conversation, member->peer_host, member->peer_port, &call->keys, error) == OK &&
        conversation_send(call->conversation, FRAME_PROGRAM, text, strlen(text), error) == OK)
        return OK;
    hang_up(call);
    return error_prefix(error, "%s", host);
}

static status wait_for_frame(const struct call *call, struct frame *ret_frame, struct error *error) {
    bool found;
    while (conversation_next(call->conversation, ret_frame, &found, error) == OK) {
        if (found)
            return OK;
        if (conversation_receive(call->conversation, error) != OK)
            break;
    }
    return FAILED;
}

/* Only the first line of the answer counts. */
status backup_remote_ask_line(const struct config *config, const char *member, const char *request,
                              char ret_line[static ERROR_TEXT_MAX], struct error *error) {
    char line[ERROR_TEXT_MAX] = "";
    struct call call;
    struct frame frame;
    if (dial(&call, config, member, request, error) != OK)
        return FAILED;
    conversation_wait_up_to(call.conversation, ANSWER_S); /* its host may die: a restore must go on */
    status result = OK;
    while (strchr(line, '\n') == NULL && strlen(line) + 1 < sizeof line &&
           (result = wait_for_frame(&call, &frame, error)) == OK)
        STR_ADD(line, "%.*s", (int)frame.length, (const char *)frame.payload);
    hang_up(&call);
    if (result == OK)
        str_print(ret_line, ERROR_TEXT_MAX, "%.*s", (int)strcspn(line, "\n"), line);
    return result;
}

status backup_remote_ask(const struct config *config, const char *primary, const char *request, struct error *error) {
    char line[ERROR_TEXT_MAX];
    if (backup_remote_ask_line(config, primary, request, line, error) != OK)
        return FAILED;
    return strcmp(line, "done") == 0 ? OK : error_set(error, "%s: %s", primary, line);
}

status backup_remote_ask_place(const struct config *config, const char *primary,
                               char ret_options[static BACKUP_REMOTE_PLACE_MAX], struct error *error) {
    struct call call;
    struct frame frame;
    if (dial(&call, config, primary, "place", error) != OK)
        return FAILED;
    status result = wait_for_frame(&call, &frame, error);
    if (result == OK)
        str_print(ret_options, BACKUP_REMOTE_PLACE_MAX, "%.*s", (int)frame.length, (const char *)frame.payload);
    hang_up(&call);
    return result;
}

status backup_remote_ask_rules(const struct config *config, const char *primary, const char *name, char **ret_text,
                               struct error *error) {
    struct call call;
    struct frame frame;
    if (dial(&call, config, primary, name, error) != OK)
        return FAILED;
    FILE *out = STR_STREAM_REQUIRED(ret_text);
    status result = OK;
    for (bool is_complete = false; result == OK && !is_complete;) {
        result = wait_for_frame(&call, &frame, error);
        if (result == OK && fwrite(frame.payload, 1, frame.length, out) > 0)
            is_complete = frame.payload[frame.length - 1] == '\0';
    }
    fclose(out);
    hang_up(&call);
    return result;
}

/* ---- in the place of ssh ---- */

static status write_all(const uint8_t *bytes, size_t length, struct error *error) {
    while (length > 0) {
        ssize_t written = write(STDOUT_FILENO, bytes, length);
        if (written < 0 && errno != EINTR)
            return error_set(error, "%s", strerror(errno));
        bytes += written > 0 ? written : 0;
        length -= written > 0 ? (size_t)written : 0;
    }
    return OK;
}

static status hand_on(struct conversation *conversation, struct error *error) {
    struct frame frame;
    bool found = true;
    while (found) {
        if (conversation_next(conversation, &frame, &found, error) != OK ||
            (found && write_all(frame.payload, frame.length, error) != OK))
            return FAILED;
    }
    return OK;
}

/* Until pgBackRest closes its end. */
static status carry(struct conversation *conversation, struct error *error) {
    char bytes[16384];
    struct pollfd polled[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                              {.fd = conversation_socket(conversation), .events = POLLIN}};
    conversation_be_patient(conversation);
    while (hand_on(conversation, error) == OK) {
        if (poll(polled, 2, -1) < 0 && errno != EINTR)
            return error_set(error, "%s", strerror(errno));
        if (polled[1].revents != 0 && conversation_receive(conversation, error) != OK)
            return FAILED;
        if (polled[0].revents == 0)
            continue;
        ssize_t length = read(STDIN_FILENO, bytes, sizeof bytes);
        if (length <= 0)
            return OK;
        if (conversation_send(conversation, FRAME_PROGRAM, bytes, (size_t)length, error) != OK)
            return FAILED;
    }
    return FAILED;
}

/* Of "pgbackrest --exec-id=9515-68a2da11 ... --process=0 ... backup:remote" the words that the other side takes. */
static void shorten(char *command, char *ret_request, size_t size) {
    char *rest = NULL, *last = NULL, options[256] = "";
    for (char *word = strtok_r(command, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        last = word;
        if ((str_starts_with(word, "--exec-id=") || str_starts_with(word, "--process=")) &&
            strlen(options) + strlen(word) + 2 < sizeof options)
            STR_ADD(options, " %s", word);
    }
    str_print(ret_request, size, "%s%s", last != NULL ? last : "", options);
}

int backup_remote_run(const char *settings_file, char **argv) {
    char request[512];
    const char *host = NULL;
    struct call call;
    struct error error;
    unsigned count = 0;
    for (; argv[count] != NULL; count++)
        if (strchr(argv[count], '@') != NULL && argv[count + 1] != NULL)
            host = strchr(argv[count], '@') + 1;
    auto_free struct config *config = host != NULL ? backups_load_config(settings_file) : NULL;
    if (config == NULL)
        return EXIT_FAILURE;
    shorten(argv[count - 1], request, sizeof request);
    status result = dial(&call, config, host, request, &error);
    if (result == OK) {
        result = carry(call.conversation, &error);
        hang_up(&call);
    }
    return result == OK ? EXIT_SUCCESS : worker_failed(&error);
}
