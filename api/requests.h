/* The bodies of POST: what an operator asks for. Each function reads one; FAILED says what the body must be. */
#pragma once
#include "api/api.h"
#include "api/http.h"

typedef status request_reader(const struct http_exchange *exchange, struct api_request *ret_request,
                              struct error *error);

request_reader read_switchover, read_failover, read_rejoin, read_recover, read_release, read_add_token,
    read_revoke_token, read_add_member, read_remove_member, read_set_member, read_add_slot, read_drop_slot,
    read_resolve_slot, read_set_backup, read_ask_backup, read_backup_done, read_restore;
