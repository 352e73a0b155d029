/* Lets a host come as a new member: for `ttorch member add` and `ttorch init`. */
#pragma once
#include "client/client.h"

/* `body` says the name and what else is known of the member, and is freed. Prints what to type on its host; the token
 * in that line is made of the key that the settings file names. Returns the exit status. */
int invite(const struct client *client, const char *settings_file, json_t *body);

/* Id of the member with that name; 0 = there is none, or nobody answers. */
uint32_t invite_id(const struct client *client, const char *name);
/* It has come, and needs no invitation. */
bool invite_is_member(const struct client *client, const char *name);
