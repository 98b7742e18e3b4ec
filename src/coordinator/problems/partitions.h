/* The rule for the problem partition_missing. */
#ifndef CLUSTERD_COORDINATOR_PROBLEMS_PARTITIONS_H
#define CLUSTERD_COORDINATOR_PROBLEMS_PARTITIONS_H

#include "coordinator/problems/list.h"

struct machine;

void rule_partitions(struct problem_list *list, const struct machine *machine);

#endif
