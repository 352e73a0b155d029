/* The stored record of a change of settings: "AUTHOR changed settings: [undo NUMBER]SUMMARY". The Raft log, the
 * document and the API have only this one field for the three facts, so it is a format and must never be reworded. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define CHANGE_RECORD_MARK " changed settings"
#define CHANGE_RECORD_HEAD "%s" CHANGE_RECORD_MARK ": " /* for printf, with the author */
#define CHANGE_RECORD_UNDO "undo "

struct change_record {
    size_t author_length; /* the author is at the start of the text */
    size_t head_length;   /* of the author and the mark; 0 = the text is not such a record */
    const char *summary;  /* points into the text; the whole text if it has no author and summary */
    int64_t undoes;       /* the number of the change that this one undid, or 0 */
};

struct change_record change_record_decode(const char *text);
