#include "daemon/left_behind.h"

#include <stdio.h>

#include "daemon/propose.h"
#include "model/sites.h"
#include "model/sites/rejoiners.h"

#define PROPOSE_DEADLINE_MS 4000 /* `ttorch` waits 5 s for the answer */

enum consensus_verdict left_behind_judge(void *user, const char *name, uint64_t cluster_id) {
    const struct daemon *daemon = user;
    const Member *member = topology_member_named(&daemon->replica.topology, name);
    if (daemon->replica.topology.cluster_id != cluster_id || cluster_id == 0)
        return CONSENSUS_UNDECIDED;
    return member != NULL && rejoiners_have(&daemon->replica.history, member) ? CONSENSUS_FOLLOWS : CONSENSUS_WAITS;
}

/* A member that rejoins stops no PostgreSQL before it is accepted. So a primary is stopped first, as a replaced one. */
bool left_behind_rejoin(void *user, const char *why) {
    struct daemon *daemon = user;
    ServerState server = daemon->core.facts.server;
    if (daemon->pgctl != NULL && (!daemon->core.facts_known || (server != SERVER_STANDBY && server != SERVER_DOWN)))
        return false;
    daemon->rejoin_asked = true;
    (void)error_set(&daemon->told, "%s", why);
    return true;
}

static void on_recorded(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    struct daemon *daemon = user;
    api_answer_callback *answer = daemon->follow_asked.answer;
    (void)why;
    daemon->follow_asked.answer = NULL;
    if (outcome == CONSENSUS_COMMITTED)
        answer(daemon->follow_asked.context, &(struct api_answer){.http_status = 202, .number = index});
    else
        answer(daemon->follow_asked.context,
               &(struct api_answer){.http_status = 503,
                                    .text = "the request may not have been recorded; run \"ttorch rejoin\" again"});
}

void left_behind_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                         void *context) {
    const Topology *topology = &daemon->replica.topology;
    const Member *self = topology_member_named(topology, daemon->config->member);
    struct api_answer refusal = {.http_status = 409};
    if (!daemon->core.synced || self == NULL || daemon->follow_asked.answer != NULL)
        refusal =
            (struct api_answer){.http_status = 429, .text = "this member is busy or still catching up; try again"};
    else if (self->observer)
        snprintf(refusal.text, sizeof refusal.text, CORE_HAS_NO_VOTE, self->name);
    else if (!topology_has_sites(topology))
        snprintf(refusal.text, sizeof refusal.text, "the cluster has no sites; run \"ttorch rejoin\" on each member");
    if (refusal.text[0] != '\0') {
        answer(context, &refusal);
        return;
    }
    Command *command = &(Command){.version = topology->protocol,
                                  .epoch = topology->epoch,
                                  .wall_ms = daemon->core.wall_ms,
                                  .which_body = Command_let_follow_tag};
    LetFollow *let = &command->body.let_follow;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (member_is_left_behind(member) && members_share_site(member, self))
            rejoiners_add(let->followers.bytes, &let->followers.size, member);
    command_set_reason(command, "%s let the members of site %s rejoin", request->by, site_name(self->site));
    daemon->follow_asked.answer = answer;
    daemon->follow_asked.context = context;
    propose_command(daemon, command, PROPOSE_DEADLINE_MS, on_recorded);
}
