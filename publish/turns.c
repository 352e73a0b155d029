#include "publish/turns.h"

#include "publish/render.h"

/* A replica that is new here, or back again, starts level with the others: it must not get all new clients. */
static void update_replicas(struct turns *turns, const struct hosts *replicas) {
    bool same = turns->count == replicas->count;
    for (unsigned i = 0; i < replicas->count && same; i++)
        same = turns->list[i].id == replicas->list[i]->id;
    if (same)
        return;
    turns->count = replicas->count;
    for (unsigned i = 0; i < replicas->count; i++) {
        turns->list[i].id = replicas->list[i]->id;
        turns->list[i].readers = 0;
    }
}

void turns_begin_text(struct turns *turns, const struct view *view, unsigned first_turn) {
    struct hosts replicas = hosts_standbys(view);
    update_replicas(turns, &replicas);
    turns->next = turns->count > 0 ? turns->list[place_of_turn(first_turn + turns->turn, turns->count)].id : 0;
}

void turns_replace_text(struct turns *turns) { turns->leader = turns->next; }

void turns_add_readers(struct turns *turns, unsigned readers) {
    turns->recent += readers;
    for (unsigned i = 0; i < turns->count; i++)
        if (turns->list[i].id == turns->leader)
            turns->list[i].readers += readers;
}

void turns_advance(struct turns *turns, unsigned first_turn) {
    unsigned fewest = UINT32_MAX, turn = turns->turn + 1;
    for (unsigned i = 0; i < turns->count; i++)
        fewest = turns->list[i].readers < fewest ? turns->list[i].readers : fewest;
    while (turns->count > 0 && turns->list[place_of_turn(first_turn + turn, turns->count)].readers > fewest)
        turn++; /* ends, as each replica has its turn in each round */
    turns->turn = turn;
    turns->recent = 0;
}
