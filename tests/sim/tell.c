/* The transcript of a run. */
#include <stdarg.h>
#include <string.h>

#include "tests/sim/world.h"

static void begin_line(const struct world *world, int member) {
    fprintf(world->trace, "%9.3f ", (double)world->now / 1e6);
    if (member >= 0)
        fprintf(world->trace, "m%d ", member + 1);
    else
        fprintf(world->trace, "-- ");
}

void tell(struct world *world, int member, const char *format, ...) {
    if (world->trace == NULL)
        return;
    begin_line(world, member);
    va_list arguments;
    va_start(arguments, format);
    vfprintf(world->trace, format, arguments);
    va_end(arguments);
    fprintf(world->trace, "\n");
}

static bool is_one_of(enum operation_kind kind, unsigned long kinds) { return kinds >> kind & 1; }
#define OF(kind) (1ul << OP_##kind)

static void tell_rule(FILE *out, const struct rule_setting *rule) {
    fprintf(out, ", rule %u: ANY %u (", rule->generation, rule->needed);
    for (unsigned i = 0; i < rule->names_count; i++)
        fprintf(out, "%s%s", i > 0 ? ", " : "", rule->names[i]);
    fprintf(out, ")");
}

/* What the kind of the operation asks for, see model/operation.h. */
void tell_operation(struct world *world, unsigned member, const struct operation *operation) {
    enum operation_kind kind = operation->kind;
    const struct upstream *upstream = &operation->upstream;
    char lsn[LSN_TEXT_MAX];
    FILE *out = world->trace;
    if (out == NULL)
        return;
    begin_line(world, (int)member);
    fprintf(out, "begins %s within %g s%s", operation_kind_name(kind), operation->deadline_ms / 1000.0,
            operation->hidden ? ", hidden" : "");
    if (is_one_of(kind, OF(DETACH) | OF(FOLLOW) | OF(PROMOTE)))
        fprintf(out, ", epoch %u", operation->epoch);
    if (is_one_of(kind, OF(INITDB) | OF(ADOPT) | OF(REPLACE) | OF(LABEL)))
        fprintf(out, ", data directory %u", operation->data_id);
    if (is_one_of(kind, OF(CLONE) | OF(REWIND) | OF(FOLLOW) | OF(FETCH) | OF(VERIFY)))
        fprintf(out, ", from %s at %s:%u", upstream->name, upstream->host, upstream->port);
    if (is_one_of(kind, OF(FOLLOW) | OF(FETCH)))
        fprintf(out, " as %s", operation->application_name);
    if (is_one_of(kind, OF(PROMOTE) | OF(REWIND) | OF(CLONE) | OF(VERIFY)))
        fprintf(out, ", base %s on timeline %u", lsn_text(operation->base.lsn, lsn), operation->base.timeline);
    if (kind == OP_PROMOTE)
        fprintf(out, ", timeline %u", operation->timeline);
    if (is_one_of(kind, OF(PROMOTE) | OF(RULE)))
        tell_rule(out, &operation->rule);
    for (unsigned i = 0; kind == OP_COMPARE && i < operation->lineage_count; i++)
        fprintf(out, ", timeline %u%s%s", operation->lineage[i].timeline,
                operation->lineage[i].end == UINT64_MAX ? "" : " up to ",
                operation->lineage[i].end == UINT64_MAX ? "" : lsn_text(operation->lineage[i].end, lsn));
    fprintf(out, "\n");
}

/* Whose slots it may advance: told when that changes. */
void tell_slots(struct world *world, unsigned member, const struct slots *slots) {
    uint32_t *told = &world->members[member].slots_told, moved = slots->count;
    for (unsigned i = 0; i < slots->count; i++)
        moved |= (uint32_t)(slots->list[i].lsn != 0) << (i + 8);
    if (world->trace == NULL || moved == *told)
        return;
    *told = moved;
    begin_line(world, (int)member);
    fprintf(world->trace, "keeps slots:");
    for (unsigned i = 0; i < slots->count; i++)
        fprintf(world->trace, "%s %s (%s)", i > 0 ? "," : "", slots->list[i].member,
                slots->list[i].lsn != 0 ? "advances" : "stays");
    fprintf(world->trace, "\n");
}
