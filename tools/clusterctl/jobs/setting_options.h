/* Reads the options of `submit` and `job retry` that become settings of a job. */
#ifndef CLUSTERCTL_SETTING_OPTIONS_H
#define CLUSTERCTL_SETTING_OPTIONS_H

#include "command.h"

#include "apps/submit.h"

/* The functions print the error if they return false. The settings point into `arena`. */
bool options_read_settings(const struct arguments *arguments, struct arena *arena, struct submitted_settings *settings);
/* Reads the value of --array, after the other options. */
bool options_read_array(const char *word, struct arena *arena, struct submitted_settings *settings,
                        uint64_t *ret_tasks);
/* Leaves the number as it is if `word` is NULL. */
bool options_read_count(const char *option, const char *word, uint64_t most, uint64_t *number);

#endif
