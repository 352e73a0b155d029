/* How the last jobs have ended. A job ends in several ways, so `topology_apply` compares the jobs before and after each
 * command: none can vanish without a result. */
#pragma once
#include "model/topology.h"

/* `before` has the `count` jobs that the topology had before this command. */
void job_ends_record(History *history, const Topology *topology, const Job *before, unsigned count,
                     const Command *command);
