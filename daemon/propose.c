#include "daemon/propose.h"

#include "base/str.h"

void propose_command(struct daemon *daemon, const Command *command, unsigned deadline_ms, consensus_done *done) {
    uint8_t bytes[COMMAND_BYTES_MAX];
    size_t length = command_encode(command, bytes, sizeof bytes);
    consensus_propose(daemon->consensus, bytes, length, deadline_ms, done, daemon);
}

void answer_text(api_answer_callback *answer, void *context, int http_status, const char *text) {
    struct api_answer said = {.http_status = http_status};
    STR_SET(said.text, "%s", text);
    answer(context, &said);
}
