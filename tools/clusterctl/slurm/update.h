/* `scontrol update` changes the time limit of an unfinished job, and the resources and the partition of a waiting one. */
#ifndef CLUSTERCTL_SLURM_UPDATE_H
#define CLUSTERCTL_SLURM_UPDATE_H

#include "options.h"

/* The words after the first are NAME=VALUE. Returns an exit code. */
int slurm_update(struct context *context, const struct slurm_arguments *arguments);

#endif
