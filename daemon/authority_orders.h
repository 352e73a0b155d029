/* Carries out an operator's step with the cluster's CA: see model/authority.h. */
#pragma once
#include "daemon/internal.h"

void authority_take_order(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                          void *context);
