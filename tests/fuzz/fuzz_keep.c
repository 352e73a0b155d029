/* Any bytes as the messages of a kept session. The input is a list of records, each of which ends with RECORD_END. A
 * record is a letter for its reader, the type of a message, and its body. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "router/keep/scram.h"
#include "router/keep/state.h"
#include "router/keep/words.h"

#define RECORD_END '\x1e'

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length);

struct readers {
    struct track track;
    struct state state;
    struct answer answer;
    struct scram scram;
    struct channel_binding channel;
    bool login_has_ended;
};

/* Whatever the two sides have sent, the router writes only whole messages of these types. */
static void check_written(struct buffer *out, const char *types) {
    struct message message;
    size_t offset = 0;
    for (; message_find(out, offset, &message); offset += message.size)
        require(message.is_whole && !message.is_broken && message.type != '\0' && strchr(types, message.type) != NULL);
    require(offset == out->length);
    buffer_clear(out);
}

/* The names go into a question as one parameter, with a space after each. */
static void check_words(const char *text) {
    struct buffer names = {0};
    (void)words_scan(text, &names);
    size_t known = names.length;
    (void)words_scan(text, &names);
    require(names.length == known && strlen(buffer_text(&names)) == known);
    require(strstr(buffer_text(&names), "  ") == NULL && (known == 0 || names.bytes[known - 1] == ' '));
    buffer_clear(&names);
}

static void take_login(struct readers *all, struct message request) {
    struct buffer out = {0};
    struct error error;
    bool is_admitted = false, is_halfway = all->scram.step == SCRAM_BEGUN || all->scram.step == SCRAM_PROVED;
    if (all->login_has_ended)
        return;
    if (scram_lacks_password(&all->scram, request))
        buffer_add_fields(&all->scram.password, "s", "the password");
    all->login_has_ended = scram_answer(&all->scram, request, &all->channel, &out, &is_admitted, &error) != OK;
    all->login_has_ended |= is_admitted;
    require(!is_admitted || !is_halfway);
    check_written(&out, "p");
    /* A recorded input cannot know random bytes. */
    strcpy(all->scram.nonce, "nonce");
    memset(all->scram.signature, 0, sizeof all->scram.signature);
}

/* The steps of a move, in any order. */
static void take_step(struct readers *all, char step) {
    struct buffer out = {0};
    struct error error;
    if (step == 'a')
        state_ask(&all->state, &all->track, true, &all->answer, &out);
    else if (step == 'j')
        (void)state_judge(&all->state, &all->track, &all->answer);
    else if (step == 'd')
        (void)state_ask_shapes(&all->state, &all->track, &all->answer, &out);
    else if (step == 's')
        (void)state_judge_shapes(&all->state, &all->track, &all->answer);
    else if (step == 'p')
        state_ask_prospects(&all->state, &all->answer, &out);
    else if (step == 'q')
        (void)state_judge_prospects(&all->state, &all->answer);
    else if (step == 'r' || step == 'w')
        state_rebuild(&all->state, &all->track, &all->answer, &out);
    else if (step == 'c' && state_check(&all->state, &all->answer, &error) == OK)
        state_forget(&all->state);
    else if (step == 'b')
        buffer_add(&all->channel.hash, "hash", 4);
    else if (step == 'B')
        all->channel.is_required = true;
    else if (step == 'l')
        all->scram.step = SCRAM_UNASKED, all->login_has_ended = false;
    check_written(&out, "PBEDCS");
}

static void take_message(struct readers *all, char reader, struct message message) {
    Obstacle before = all->track.obstacle;
    if (reader == 'c' && (message.is_whole || !track_reads_request(&all->track, &message)))
        track_request(&all->track, message);
    else if (reader == 's' && (message.is_whole || !track_reads_answer(&message)))
        track_answer(&all->track, message);
    else if (reader == 'o' && message.is_whole)
        (void)answer_take(&all->answer, message);
    else if (reader == 'l' && message.is_whole)
        take_login(all, message);
    else if (reader == 'm')
        take_step(all, message.type);
    require(before == OBSTACLE_NONE || all->track.obstacle == before);
}

/* With a capital letter, the record also has the message's length, which can be wrong. The message gets memory of its
 * exact size, so that the sanitizer sees each read after its end. */
static void take_record(struct readers *all, const uint8_t *record, size_t length) {
    struct buffer framed = {0};
    struct message message;
    if (record[0] >= 'a')
        message_add(&framed, (char)record[1], "b", record + 2, length - 2);
    else
        buffer_add(&framed, record + 1, length - 1);
    framed.bytes = memory_resize(framed.bytes, framed.length, 1);
    if (message_find(&framed, 0, &message) && !message.is_broken)
        take_message(all, (char)(record[0] | 0x20), message);
    buffer_clear(&framed);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    struct readers all = {0};
    auto_free char *text = length > 0 ? strndup((const char *)bytes, length) : strdup("");
    check_words(text);
    for (size_t start = 0, end = 0; end < length; end++) {
        if (bytes[end] == RECORD_END && end - start >= 2)
            take_record(&all, bytes + start, end - start);
        start = bytes[end] == RECORD_END ? end + 1 : start;
    }
    struct buffer *owned[] = {&all.track.names, &all.track.unnamed, &all.track.binders,
                              &all.state.mark,  &all.state.blocker, &all.scram.password,
                              &all.scram.keys,  &all.scram.binding, &all.channel.hash};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++)
        buffer_clear(owned[i]);
    state_forget(&all.state);
    answer_clear(&all.answer);
    return 0;
}
