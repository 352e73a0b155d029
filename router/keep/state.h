/* Asks a server for the state of an idle session, and rebuilds it on the next server. Nothing here changes the session
 * that is asked, and nothing writes a row. These functions only make and read messages.
 *
 *   the old server:  state_ask -> state_judge -> state_ask_shapes -> state_judge_shapes
 *   the next one:    state_rebuild -> state_check
 *   for the status:  state_ask -> state_judge -> state_ask_prospects -> state_judge_prospects
 *
 * A statement's shape is the types of its parameters and columns. A client has stored it, so it must stay the same. */
#pragma once
#include "base/error.h"
#include "router/keep/track.h"

/* What the server has answered so far. Rows are texts, each with its zero. */
struct answer {
    unsigned awaited;       /* ReadyForQuery messages */
    struct buffer settings; /* rows of three columns */
    struct buffer findings; /* rows of four */
    struct buffer shapes;   /* ParameterDescription, and RowDescription or NoData, of each statement */
    size_t whole_shapes_length;
    unsigned shapes_count;
    struct buffer failure; /* the text of the first error */
    bool has_met_lock;
};

struct state {
    struct buffer settings, findings, shapes;
    struct buffer mark;          /* of the functions whose names the track has */
    struct buffer blocker;       /* the function or view that computes a name */
    uint32_t defaults, outdated; /* sums of the role's defaults at the first look, and of statements that did not fit */
};

/* Takes a whole message. Returns true if the answer is complete. */
bool answer_take(struct answer *answer, struct message message);
void answer_clear(struct answer *answer);

/* These add requests to `out`, and prepare `answer`. state_ask_shapes returns false if there is nothing to ask. */
void state_ask(const struct state *state, const struct track *track, bool reads, struct answer *answer,
               struct buffer *out);
bool state_ask_shapes(const struct state *state, const struct track *track, struct answer *answer, struct buffer *out);
void state_ask_prospects(const struct state *state, struct answer *answer, struct buffer *out);
void state_rebuild(const struct state *state, const struct track *track, struct answer *answer, struct buffer *out);

/* These take the complete answer. OBSTACLE_UNASKED: the server has told new names, so ask it again. */
Obstacle state_judge(struct state *state, struct track *track, struct answer *answer);
Obstacle state_judge_shapes(struct state *state, struct track *track, struct answer *answer);
Obstacle state_judge_prospects(struct state *state, const struct answer *answer);
status state_check(const struct state *state, const struct answer *answer, struct error *error) must_check;
/* Frees what only a move needs. */
void state_forget(struct state *state);
