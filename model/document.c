#include "model/document.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <stdio.h>

#include "base/names.h"
#include "base/redact.h"
#include "base/str.h"
#include "model/formats/change_record.h"

/* ---- lines ---- */

static size_t word(const char *at) { return strcspn(at, " \n"); }

const char *document_next(const char *at, struct document_line *ret_line) {
    size_t scope = word(at);
    if (at[0] == '\0' || at[scope] != ' ')
        return NULL;
    const char *name = at + scope + 1;
    size_t name_length = word(name), line = strcspn(at, "\n");
    STR_SET(ret_line->scope, "%.*s", (int)scope, at);
    STR_SET(ret_line->name, "%.*s", (int)name_length, name);
    ret_line->value = name + name_length + (name[name_length] == ' ');
    ret_line->length = (size_t)(at + line - ret_line->value);
    return at + line + (at[line] == '\n');
}

bool document_counts(const char *scope, const char *member, bool is_primary) {
    return strcmp(scope, "all") == 0 || strcmp(scope, is_primary ? "primary" : "standbys") == 0 ||
           (scope[0] == '@' && strcmp(scope + 1, member) == 0);
}

bool document_is_list(const char *name) { return STR_IS_ONE_OF(name, "pg_hba", HBA_REMOVED_LIST, "pg_ident"); }

/* ---- changes that were made ---- */

/* Forgets the oldest change; false if `last` is the only one. */
static bool forget_change(struct document *document, const char *last) {
    char *next = strstr(document->changes, "\n=");
    if (next == NULL || document->changes == last)
        return false;
    memmove(document->changes, next + 1, strlen(next + 1) + 1);
    return true;
}

/* Where the newest change begins. */
static char *newest_change(struct document *document) {
    char *at = document->changes;
    for (char *next; (next = strstr(at, "\n=")) != NULL;)
        at = next + 1;
    return at;
}

/* Appends a line to the history; the sign "=" begins a change. If one change is larger than the whole history, "!"
 * replaces its lines, so that it is listed but cannot be undone. */
static void note(struct document *document, char sign, const char *line, size_t length) {
    while (strlen(document->changes) + length + 8 > sizeof document->changes)
        if (!forget_change(document, newest_change(document))) {
            char *lines = strchr(document->changes, '\n');
            strcpy(lines != NULL ? lines : document->changes, "\n!\n");
            break;
        }
    char *end = document->changes + strlen(document->changes);
    if (sign != '=' && end > document->changes + 2 && strcmp(end - 3, "\n!\n") == 0)
        return;
    end[0] = sign;
    memcpy(end + 1, line, length);
    strcpy(end + 1 + length, "\n");
}

/* ---- one line of a change ---- */

/* Every line of the draft is compared with every setting, while the daemon's loop waits: so lines are compared as they
 * are, and not taken apart. */
struct wanted {
    const char *line;    /* "SCOPE NAME VALUE" */
    size_t length, head; /* of the line, and of "SCOPE NAME" */
    bool is_list;
};

static size_t line_length(const char *at) { return strcspn(at, "\n"); }

static bool is_same_setting(const char *at, const struct wanted *wanted) {
    return memcmp(at, wanted->line, wanted->head) == 0 && (at[wanted->head] == ' ' || at[wanted->head] == '\n');
}

/* Removes the lines of this setting; of a list only those with this value, if one was given. */
static void take_out(struct document *document, const struct wanted *wanted) {
    const char *end = document->settings + strlen(document->settings);
    for (const char *at = document->settings, *next; *at != '\0'; at = next) {
        next = str_next_line(at);
        bool may_match = (size_t)(end - at) > wanted->head;
        if (!may_match || !is_same_setting(at, wanted) ||
            (wanted->is_list && wanted->length > wanted->head + 1 &&
             (line_length(at) != wanted->length || memcmp(at, wanted->line, wanted->length) != 0)))
            continue;
        note(document, '-', at, line_length(at));
        memmove((char *)at, next, (size_t)(end - next) + 1);
        end -= next - at;
        next = at;
    }
}

static bool is_there(const struct document *document, const struct wanted *wanted) {
    const char *end = document->settings + strlen(document->settings);
    for (const char *at = document->settings; (size_t)(end - at) > wanted->length; at = str_next_line(at))
        if (at[wanted->length] == '\n' && memcmp(at, wanted->line, wanted->length) == 0)
            return true;
    return false;
}

static void change_line(struct document *document, const char *text, size_t length) {
    struct document_line line;
    if (document_next(text + 1, &line) == NULL)
        return;
    size_t scope = word(text + 1);
    const struct wanted wanted = {.line = text + 1,
                                  .length = length - 1,
                                  .head = scope + 1 + word(text + 1 + scope + 1),
                                  .is_list = document_is_list(line.name)};
    if (text[0] == '~')
        note(document, '~', text + 1, length - 1);
    if (text[0] == '-')
        take_out(document, &wanted);
    if (text[0] != '+')
        return;
    if (is_there(document, &wanted))
        return;
    if (!wanted.is_list)
        take_out(document, &wanted);
    size_t used = strlen(document->settings);
    if (used + length + 1 > sizeof document->settings)
        return;
    memcpy(document->settings + used, text + 1, length - 1);
    strcpy(document->settings + used + length - 1, "\n");
    note(document, '+', text + 1, length - 1);
}

/* ---- commands ---- */

static void begin_note(struct document *document, uint64_t index, const Command *command) {
    char head[REASON_MAX_LENGTH + 64];
    int length = snprintf(head, sizeof head, "%llu %llu %s", (unsigned long long)index,
                          (unsigned long long)command->wall_ms, command->reason);
    note(document, '=', head, (size_t)length);
}

static void note_value(struct document *document, char sign, const char *line) {
    note(document, sign, line, strlen(line));
}

/* Durability, lease, max_loss and failover stand in the Topology. Here is only how they changed. */
static void note_settings(struct document *document, const ChangeSettings *change) {
    const Settings *now = &change->settings, *former = &change->former;
    for (unsigned i = 0; i < 2; i++) {
        const Settings *settings = i == 0 ? former : now;
        char sign = i == 0 ? '-' : '+';
        if (now->durability != former->durability)
            note_value(document, sign, STR_FORMAT("all durability %s", durability_name(settings->durability)));
        if (now->lease_ms != former->lease_ms)
            note_value(document, sign, STR_FORMAT("all lease %ums", settings->lease_ms));
        if (now->max_loss_bytes != former->max_loss_bytes)
            note_value(document, sign, STR_FORMAT("all max_loss %lluB", (unsigned long long)settings->max_loss_bytes));
        if (now->failover != former->failover)
            note_value(document, sign, STR_FORMAT("all failover %s", failover_mode_name(settings->failover)));
    }
}

static void record(struct document *document, uint64_t index, const Command *command) {
    begin_note(document, index, command);
    for (const char *at = document->draft_text; *at != '\0'; at = str_next_line(at))
        change_line(document, at, line_length(at));
    if (command->body.change_document.settings.former.lease_ms != 0)
        note_settings(document, &command->body.change_document.settings);
}

static void drop_draft(struct document *document) {
    document->draft = document->trial = 0;
    document->draft_text[0] = '\0';
}

static void add_to_draft(struct document *document, const ChangeDocument *change) {
    size_t used = strlen(document->draft_text);
    if (used + change->text.size >= sizeof document->draft_text)
        return;
    memcpy(document->draft_text + used, change->text.bytes, change->text.size);
    document->draft_text[used + change->text.size] = '\0';
}

void document_apply(struct document *document, uint64_t index, const Command *command) {
    if (command->which_body == Command_change_settings_tag) {
        if (command->body.change_settings.former.lease_ms == 0)
            return;
        begin_note(document, index, command);
        note_settings(document, &command->body.change_settings);
        return;
    }
    const ChangeDocument *change = &command->body.change_document;
    if (change->step == DOCUMENT_RECORD)
        document->index = index; /* as in the Topology, even if another draft has taken the place of this one */
    if (change->draft != document->draft && change->step != DOCUMENT_ADD)
        return;
    switch (change->step) {
    case DOCUMENT_ADD:
        if (change->draft != document->draft && change->was != 0)
            return; /* another draft has taken the place of the one that this goes on with */
        if (change->draft != document->draft)
            drop_draft(document);
        document->draft = change->draft;
        document->trial = 0;
        add_to_draft(document, change);
        break;
    case DOCUMENT_TRY:
        document->trial = index;
        break;
    case DOCUMENT_RECORD:
        record(document, index, command);
        drop_draft(document);
        break;
    default:
        drop_draft(document);
        break;
    }
}

/* Returns the first line of the change that was recorded at `index`; "" if it is forgotten. */
static const char *find_change(const struct document *document, uint64_t index) {
    char head[32];
    size_t length = (size_t)snprintf(head, sizeof head, "=%llu ", (unsigned long long)index);
    for (const char *at = document != NULL ? document->changes : ""; *at != '\0'; at = str_next_line(at))
        if (strncmp(at, head, length) == 0)
            return str_next_line(at);
    return "";
}

/* `at` is the first line of a change. */
static bool is_only_of_topology(const char *at) {
    struct document_line line;
    const char *first = at;
    for (; *at != '\0' && *at != '='; at = str_next_line(at))
        if (document_next(at + 1, &line) == NULL ||
            !STR_IS_ONE_OF(line.name, "durability", "lease", "max_loss", "failover"))
            return false;
    return at != first;
}

void document_public_reason(const struct document *document, uint64_t index, const char *reason,
                            char ret_text[static REASON_MAX_LENGTH + 1]) {
    struct document_line line, last = {.name = ""};
    str_print(ret_text, REASON_MAX_LENGTH + 1, "%s", reason);
    size_t head_length = change_record_decode(ret_text).head_length;
    const char *at = head_length != 0 ? find_change(document, index) : "";
    if (head_length == 0 || is_only_of_topology(at)) {
        redact_text(ret_text);
        return;
    }
    ret_text[head_length] = '\0';
    for (; *at != '\0' && *at != '=' && document_next(at + 1, &line) != NULL; at = str_next_line(at)) {
        if (strcmp(line.name, last.name) != 0)
            str_append(ret_text, REASON_MAX_LENGTH + 1, "%s %s", *last.name == '\0' ? ":" : ",", line.name);
        last = line;
    }
}

bool document_set_text(ChangeDocument *change, const char *text) {
    size_t length = strlen(text);
    if (length > sizeof change->text.bytes)
        return false;
    memcpy(change->text.bytes, text, length);
    change->text.size = (pb_size_t)length;
    return true;
}

/* Anything else would break the JSON that shows it. */
static bool is_utf8(const char *text) {
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        unsigned more = *at < 0x80                  ? 0
                        : *at >= 0xC2 && *at < 0xE0 ? 1
                        : (*at & 0xF0) == 0xE0      ? 2
                        : *at >= 0xF0 && *at < 0xF5 ? 3
                                                    : 4;
        bool is_low = (at[0] == 0xE0 && at[1] < 0xA0) || (at[0] == 0xF0 && at[1] < 0x90);
        bool is_high = (at[0] == 0xED && at[1] > 0x9F) || (at[0] == 0xF4 && at[1] > 0x8F);
        if (more == 4 || is_low || is_high)
            return false;
        for (; more > 0; more--)
            if ((*++at & 0xC0) != 0x80)
                return false;
    }
    return true;
}

static bool is_good_line(const char *at, size_t length) {
    struct document_line line;
    char clean[sizeof((ChangeDocument *)0)->text.bytes + 1];
    memcpy(clean, at, length);
    clean[length] = '\0';
    text_clean(clean);
    if (strncmp(clean, at, length) != 0 || !is_utf8(clean))
        return false; /* no UTF-8, or control characters */
    if (strchr("+-~", at[0]) == NULL || document_next(at + 1, &line) == NULL || line.scope[0] == '\0' ||
        line.name[0] == '\0' || line.name[strspn(line.name, "abcdefghijklmnopqrstuvwxyz0123456789_.$")] != '\0')
        return false;
    return STR_IS_ONE_OF(line.scope, "all", "primary", "standbys") || line.scope[0] == '@';
}

status document_judge(const ChangeDocument *change, struct error *error) {
    if (change->draft == 0 || change->step > DOCUMENT_DROP)
        return error_set(error, "a change of settings that cannot be");
    char text[sizeof change->text.bytes + 1];
    memcpy(text, change->text.bytes, change->text.size);
    text[change->text.size] = '\0';
    if (strlen(text) != change->text.size)
        return error_set(error, "settings with a zero byte");
    for (const char *at = text; *at != '\0'; at = str_next_line(at)) {
        size_t line = line_length(at);
        if (at[line] != '\n' || !is_good_line(at, line))
            return error_set(error, "not a setting: \"%.80s\"", at);
    }
    return OK;
}

/* ---- snapshots ---- */

#define SNAPSHOT_FIELD_DOCUMENT 4
enum document_field { FIELD_INDEX = 1, FIELD_DRAFT, FIELD_TRIAL, FIELD_SETTINGS, FIELD_CHANGES, FIELD_DRAFT_TEXT };

static bool encode_text(pb_ostream_t *stream, uint32_t field, const char *text) {
    return pb_encode_tag(stream, PB_WT_STRING, field) &&
           pb_encode_string(stream, (const pb_byte_t *)text, strlen(text));
}

static bool encode_fields(pb_ostream_t *stream, const struct document *document) {
    return pb_encode_tag(stream, PB_WT_VARINT, FIELD_INDEX) && pb_encode_varint(stream, document->index) &&
           pb_encode_tag(stream, PB_WT_VARINT, FIELD_DRAFT) && pb_encode_varint(stream, document->draft) &&
           pb_encode_tag(stream, PB_WT_VARINT, FIELD_TRIAL) && pb_encode_varint(stream, document->trial) &&
           encode_text(stream, FIELD_SETTINGS, document->settings) &&
           encode_text(stream, FIELD_CHANGES, document->changes) &&
           encode_text(stream, FIELD_DRAFT_TEXT, document->draft_text);
}

size_t document_encode(const struct document *document, uint8_t *buffer, size_t size) {
    pb_ostream_t sizing = PB_OSTREAM_SIZING, stream = pb_ostream_from_buffer(buffer, size);
    bool complete = encode_fields(&sizing, document) && pb_encode_tag(&stream, PB_WT_STRING, SNAPSHOT_FIELD_DOCUMENT) &&
                    pb_encode_varint(&stream, sizing.bytes_written) && encode_fields(&stream, document);
    return complete ? stream.bytes_written : 0;
}

static bool decode_text(pb_istream_t *stream, char *ret_text, size_t size) {
    uint32_t length;
    if (!pb_decode_varint32(stream, &length) || length >= size || !pb_read(stream, (pb_byte_t *)ret_text, length))
        return false;
    ret_text[length] = '\0';
    return strlen(ret_text) == length;
}

static bool decode_field(pb_istream_t *stream, pb_wire_type_t type, uint32_t field, struct document *document) {
    uint64_t *number = field == FIELD_INDEX   ? &document->index
                       : field == FIELD_DRAFT ? &document->draft
                       : field == FIELD_TRIAL ? &document->trial
                                              : NULL;
    if (number != NULL && type == PB_WT_VARINT)
        return pb_decode_varint(stream, number);
    if (field == FIELD_SETTINGS && type == PB_WT_STRING)
        return decode_text(stream, document->settings, sizeof document->settings);
    if (field == FIELD_CHANGES && type == PB_WT_STRING)
        return decode_text(stream, document->changes, sizeof document->changes);
    if (field == FIELD_DRAFT_TEXT && type == PB_WT_STRING)
        return decode_text(stream, document->draft_text, sizeof document->draft_text);
    return pb_skip_field(stream, type);
}

static bool decode_document(pb_istream_t *stream, struct document *document) {
    pb_istream_t part;
    pb_wire_type_t type;
    uint32_t field;
    bool ended = false;
    if (!pb_make_string_substream(stream, &part))
        return false;
    while (pb_decode_tag(&part, &type, &field, &ended) && decode_field(&part, type, field, document))
        continue;
    return ended && pb_close_string_substream(stream, &part);
}

status document_decode(struct document *ret_document, const uint8_t *bytes, size_t length, struct error *error) {
    pb_istream_t stream = pb_istream_from_buffer(bytes, length);
    pb_wire_type_t type;
    uint32_t field;
    bool ended = false;
    ret_document->index = ret_document->draft = ret_document->trial = 0;
    ret_document->settings[0] = ret_document->changes[0] = ret_document->draft_text[0] = '\0';
    while (pb_decode_tag(&stream, &type, &field, &ended) &&
           (field == SNAPSHOT_FIELD_DOCUMENT && type == PB_WT_STRING ? decode_document(&stream, ret_document)
                                                                     : pb_skip_field(&stream, type)))
        continue;
    return ended ? OK : error_set(error, "malformed settings in a snapshot of %zu bytes", length);
}

/* ---- a change that has no room is refused before it is recorded ---- */

/* Whether a line of a draft takes this line of the settings out, for good or to write it anew. `head` is the length of
 * its "SCOPE NAME". */
static bool takes_out(const char *draft, const char *line, size_t head, bool is_list) {
    if (draft[0] == '~' || strncmp(draft + 1, line, head) != 0)
        return false;
    char end = draft[1 + head];
    if (is_list && end == ' ')
        return draft[0] == '-' && line_length(draft + 1) == line_length(line) &&
               strncmp(draft + 1, line, line_length(line)) == 0;
    return (end == '\n' || end == ' ') && (draft[0] == '-' || !is_list);
}

/* How many bytes of the settings this line of the draft takes out, if no earlier one has done so. */
static size_t taken_out_by(const struct document *document, const char *draft) {
    struct document_line line;
    size_t bytes = 0;
    for (const char *at = document->settings; document_next(at, &line) != NULL; at = str_next_line(at)) {
        size_t head = strlen(line.scope) + 1 + strlen(line.name);
        bool is_list = document_is_list(line.name), is_gone = false;
        if (!takes_out(draft, at, head, is_list))
            continue;
        for (const char *earlier = document->draft_text; earlier < draft && !is_gone; earlier = str_next_line(earlier))
            is_gone = takes_out(earlier, at, head, is_list);
        bytes += is_gone ? 0 : line_length(at) + 1;
    }
    return bytes;
}

/* In the order in which change_line would carry it out. */
static bool draft_fits(const struct document *document) {
    size_t size = strlen(document->settings);
    for (const char *at = document->draft_text; *at != '\0'; at = str_next_line(at)) {
        size -= taken_out_by(document, at);
        size += at[0] == '+' ? line_length(at) : 0;
        if (size >= sizeof document->settings)
            return false;
    }
    return true;
}

status document_has_room(const struct document *document, const ChangeDocument *change, struct error *error) {
    bool continues = document->draft == change->draft;
    size_t drafted = change->step == DOCUMENT_ADD && continues ? strlen(document->draft_text) : 0;
    if (drafted + change->text.size < sizeof document->draft_text &&
        (change->step != DOCUMENT_TRY || !continues || draft_fits(document)))
        return OK;
    return error_set(error,
                     "the settings are too large: %d kB are possible, which is enough for 1,000 lines of pg_hba.conf "
                     "and 500 parameters",
                     DOCUMENT_BYTES_MAX / 1024);
}
