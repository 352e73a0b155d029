/* Keeps the replicated list of routers, records operators' changes of it, and gives the routers' thread what it sends.
 * That thread starts when the first router connects. */
#pragma once
#include "daemon/internal.h"

/* `fill_view` gets the daemon. */
void routers_open(struct daemon *daemon, void (*fill_view)(void *user, struct view *ret_view));
/* The loop must run once more. */
void routers_close(struct daemon *daemon);

/* As libraft has applied it. */
struct router_list *routers_replica(const struct daemon *daemon);
/* For peers_callbacks; `user` is the daemon. */
void routers_take(void *user, int socket);
/* Tells the routers what has changed. It is called when the events that there are have been handled. */
void routers_send_changes(struct daemon *daemon);
void routers_fill(const struct daemon *daemon, struct view *view);
/* An operator adds or removes a router. */
void routers_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                     void *context);
/* Reads the token of routers.token_file again. */
void routers_load_token(struct daemon *daemon);
/* Proposes the next step that gives the cluster that token, if one is missing. Call it every second. */
void routers_record_token(struct daemon *daemon);
/* The routers that follow this member now. */
const struct router_census *routers_census(const struct daemon *daemon);
