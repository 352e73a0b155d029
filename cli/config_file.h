/* The cluster's settings as one YAML file, for people, git and Ansible:
 *
 *     parameters: {work_mem: 64MB}                 also primary_parameters and standby_parameters
 *     hba: [host shop all 10.0.0.0/8 scram-sha-256]      also primary_hba, ident and so on
 *     ordered_hba: [primary: LINE, LINE, member m2: LINE]    or all access rules in one list
 *     settings: {read.max_lag: 10s, durability: quorum}
 *     members: {m2: {parameters: {shared_buffers: 4GB}}} */
#pragma once
#include <jansson.h>
#include <stdio.h>

#include "base/error.h"

/* `config` is what the daemon answers to GET /v1/config. */
void config_file_print(FILE *out, const json_t *config);
/* What happens to a section that a text does not have. */
enum omitted { OMITTED_STAYS, OMITTED_IS_REMOVED };
/* The change that makes the cluster's settings those of the file, as lines of model/document.h, to be freed. Of a
 * section that is in the file, what the file does not name is removed. */
status config_file_compare(const char *text, const json_t *config, enum omitted omitted, char **ret_change,
                           struct error *error) must_check;
