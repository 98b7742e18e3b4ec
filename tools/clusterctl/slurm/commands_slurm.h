/* Slurm's commands, which are this program under other names. Include command.h instead of this file. */
#ifndef CLUSTERCTL_SLURM_COMMANDS_SLURM_H
#define CLUSTERCTL_SLURM_COMMANDS_SLURM_H

#include <stdbool.h>

extern const struct command_topic commands_slurm;

/* Returns false unless the program was started as one of Slurm's commands, or as the first process of their jobs. */
bool slurm_main(int argc, char **argv, int *ret_code);

#endif
