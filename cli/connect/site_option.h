/* The option --site of the commands that set up a way into the cluster. */
#pragma once
#include "client/cluster_status.h"

bool site_option_names(const struct member_status *member, const char *site);
/* Fails unless the cluster has several sites, and a member with PostgreSQL at this one. */
status site_option_check(const struct cluster_status *cluster, const char *site, struct error *error) must_check;
