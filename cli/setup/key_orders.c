#include "cli/setup/key_orders.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "base/panic.h"
#include "base/str.h"
#include "client/waiter.h"
#include "config/peer_keys.h"
#include "net/conversation.h"

#define ASK_EVERY msec(20) /* members have different passwords until all are done */

static status exchange(struct conversation *conversation, const struct config *own, const KeyOrder *order,
                       KeyReport *ret_report, struct error *error) {
    uint8_t request[HELLO_BYTES_MAX];
    struct frame answer;
    bool found = false;
    size_t start =
        (size_t)snprintf((char *)request, sizeof request, "%s %s " KEY_ORDER_REQUEST, own->cluster, own->member);
    pb_ostream_t output = pb_ostream_from_buffer(request + start, sizeof request - start);
    bool is_encoded = pb_encode(&output, KeyOrder_fields, order);
    require(is_encoded);
    status result = conversation_send(conversation, FRAME_PROGRAM, request, start + output.bytes_written, error);
    explicit_bzero(request, sizeof request);
    while (result == OK && !found)
        if (conversation_receive(conversation, error) != OK ||
            conversation_next(conversation, &answer, &found, error) != OK)
            result = error_set(error, "its ttorchd gave no answer");
    if (result != OK)
        return FAILED;
    pb_istream_t input = pb_istream_from_buffer(answer.payload, answer.length);
    return pb_decode(&input, KeyReport_fields, ret_report) ? OK : error_set(error, "its answer is malformed");
}

/* The key file is read each time, because this host's ttorchd changes it too. */
static status ask_at(const char *host, uint16_t port, const struct config *own, const KeyOrder *order,
                     KeyReport *ret_report, struct error *error) {
    struct conversation *conversation = NULL;
    struct keys keys;
    status result = config_load_keys(own, &keys, error);
    if (result == OK && conversation_open(&conversation, host, port, &keys, error) != OK)
        result = error_prefix(error, "could not connect to %s:%u", host, port);
    if (result == OK)
        result = exchange(conversation, own, order, ret_report, error);
    conversation_close(conversation);
    explicit_bzero(&keys, sizeof keys);
    if (result == OK && ret_report->serial != order->serial)
        return error_set(error, "it has not answered");
    return result;
}

/* This host's ttorchd knows where a voter is. The settings file can still have the address of a host that was replaced.
 */
static status ask(struct key_holder *holder, const struct config *own, KeyReport *ret_report, struct error *error) {
    const struct config_member *self = &own->members[own->self];
    KeyOrder question = {.serial = holder->order.serial,
                         .cluster_id = holder->order.cluster_id,
                         .member_id = holder->order.member_id,
                         .locates = true};
    if (holder->is_observer || strcmp(holder->order.member, own->member) == 0)
        return ask_at(self->peer_host, self->peer_port, own, &holder->order, ret_report, error);
    memcpy(question.member, holder->order.member, sizeof question.member);
    if (holder->address.port == 0 &&
        ask_at(self->peer_host, self->peer_port, own, &question, &holder->address, error) != OK)
        return FAILED;
    if (holder->address.port == 0)
        return error_set(error, "the cluster has not recorded its address");
    return ask_at(holder->address.host, (uint16_t)holder->address.port, own, &holder->order, ret_report, error);
}

static status check_done(const KeyOrder *order, const KeyReport *report, struct error *error) {
    if (order->wanted_count == 0)
        return OK;
    if (report->marks_count != order->wanted_count ||
        memcmp(report->marks, order->wanted, order->wanted_count * sizeof *order->wanted) != 0)
        return error_set(error, "it has not written its key file yet");
    if (report->has_withdrawn_link && order->wanted_count == 1)
        return error_set(error, "it still has a connection with the old key");
    return OK;
}

status key_orders_send(struct key_holders *holders, const struct config *own, unsigned patience_s,
                       struct error *error) {
    bool is_done[MEMBERS_MAX] = {false}, has_first_begun = false;
    unsigned done = 0;
    uint64_t serial;
    require(getrandom(&serial, sizeof serial, 0) == sizeof serial);
    struct waiter waiter = waiter_begin(NULL, patience_s);
    waiter.interval = ASK_EVERY;
    do {
        for (unsigned i = 0; i < holders->count && (i == 0 || has_first_begun); i++) {
            struct key_holder *holder = &holders->list[i];
            KeyReport report = KeyReport_init_zero;
            if (is_done[i])
                continue;
            holder->order.serial = serial | 1; /* 0 stands for no order */
            status result = ask(holder, own, &report, error);
            holders->has_refused = result == OK && report.refusal[0] != '\0';
            if (holders->has_refused)
                return error_set(error, "%s: %s", holder->order.member, report.refusal);
            if (result == OK) {
                holder->report = report;
                report.has_withdrawn_link = false; /* its links end when the others are done too */
                has_first_begun |= check_done(&holder->order, &report, error) == OK;
                result = check_done(&holder->order, &holder->report, error);
            }
            is_done[i] = result == OK;
            done += is_done[i];
            if (result != OK)
                (void)error_prefix(error, "%s", holder->order.member);
        }
        waiter_note_progress(&waiter, done);
    } while (done < holders->count && waiter_again(&waiter));
    return done == holders->count ? OK : FAILED;
}
