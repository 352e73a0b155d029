/* The settings file of a host that joins: those of the member that was asked, with what is this host's own. */
#pragma once
#include "cli/adopt/running.h"
#include "peer.pb.h"

struct newcomer {
    const char *member;
    const char *address;                        /* at which others reach it */
    const char *interface;                      /* the IP address that this host has itself; "" = not known */
    const char *key_file;                       /* where its key comes */
    const char *state_directory;                /* NULL = as there */
    const char *bin_directory, *data_directory; /* of a new PostgreSQL; NULL = as there, if that fits this host */
    unsigned port, peer_port;
    bool from_backup;              /* its data comes from the latest backup */
    const struct running *running; /* the standby that it takes over; NULL = none */
};

/* `ret_text` is to be freed. FAILED: the other member's settings make no sense, or this host lacks a program. */
status join_settings(char **ret_text, const struct newcomer *newcomer, const PeerWelcome *welcome,
                     struct error *error) must_check;
/* Where the password goes with which it streams, if the cluster sends one. Beside the key: what another member's file
 * names might be any file of this host, and root writes it. */
void join_password_path(const char *key_file, char *ret_path, size_t size);
