#include "model/problem.h"

#include "base/redact.h"
#include "base/str.h"

static int weight_of(const Problem *problem) {
    return problem->no_takeover ? 4 : problem->critical + problem->unfit + problem->barred;
}

/* The place for a problem of this weight: the next free one, or that of the least important problem. NULL if all are
 * more important. */
static Problem *find_place(struct problems *problems, int weight) {
    if (problems->count < PROBLEMS_MAX)
        return &problems->list[problems->count++];
    Problem *least = &problems->list[0];
    for (unsigned i = 1; i < PROBLEMS_MAX; i++)
        if (weight_of(&problems->list[i]) <= weight_of(least))
            least = &problems->list[i];
    return weight_of(least) < weight ? least : NULL;
}

void problem_add_at(struct problems *problems, const char *kind, enum problem_weight weight, RemedyPlace remedy_place,
                    const char *remedy, const char *format, ...) {
    Problem problem = {.remedy_place = remedy_place,
                       .critical = weight >= PROBLEM_CRITICAL,
                       .unfit = weight == PROBLEM_UNFIT || weight == PROBLEM_BARRED,
                       .barred = weight == PROBLEM_BARRED,
                       .no_takeover = weight == PROBLEM_NO_TAKEOVER};
    Problem *place = find_place(problems, weight_of(&problem));
    if (place == NULL)
        return;
    STR_FORMAT_ARGUMENTS(problem.text, sizeof problem.text, format);
    redact_text(problem.text);
    STR_SET(problem.kind, "%s", kind);
    STR_SET(problem.remedy, "%s", remedy);
    *place = problem;
}

RemedyPlace convert_former_remedy(const char *remedy) {
    return str_starts_with(remedy, "on ") ? REMEDY_AT_NAMED_HOST : REMEDY_AT_PROBLEM;
}

bool problem_names_host(const Problem *problem) {
    bool is_former = problem->remedy_place == REMEDY_PLACE_UNKNOWN;
    return (is_former ? convert_former_remedy(problem->remedy) : problem->remedy_place) == REMEDY_AT_NAMED_HOST;
}

void problems_join(struct problems *problems, const struct problems *more) {
    for (unsigned i = 0; i < more->count; i++) {
        Problem *place = find_place(problems, weight_of(&more->list[i]));
        if (place != NULL)
            *place = more->list[i];
    }
}

const Problem *problem_of_kind(const Problem *list, unsigned count, const char *kind) {
    for (unsigned i = 0; i < count; i++)
        if (strcmp(list[i].kind, kind) == 0)
            return &list[i];
    return NULL;
}

void problem_put(struct problems *problems, const Problem *problem) {
    Problem *same = (Problem *)problem_of_kind(problems->list, problems->count, problem->kind);
    Problem *place = same != NULL ? same : find_place(problems, weight_of(problem));
    if (place != NULL)
        *place = *problem;
}

const Problem *problem_against_failover(const Problem *list, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        if (list[i].no_takeover)
            return &list[i];
    return NULL;
}
