/* The settings of a run, which its row in pi_call keeps as a JSON object in place of arguments. */
#ifndef CLUSTERD_WORKFLOW_CODE_RUN_SETTINGS_H
#define CLUSTERD_WORKFLOW_CODE_RUN_SETTINGS_H

#include "workflow/code/answer.h"
#include "workflow/definitions/definition.h"

#define RUN_LIMIT_BY_MAX 1024 /* bytes of JSON */

/* ERR_INVALID or ERR_LIMIT if the limits of the command cannot be applied. */
int run_settings_check(const struct code_command *command, struct error *error);
/* Appends the settings that a checked command has. */
void run_settings_write(const struct code_command *command, struct buffer *out);

int64_t run_setting_number(struct slice settings, const char *name, int64_t absent);
bool run_is_interruptible(struct slice settings);
/* Sets `concurrency`, the rate and `limit_by`, which names a member of `settings` as it would name a parameter. Returns
 * false, and sets nothing, if the run has no limits. */
bool run_settings_limits(struct slice settings, struct process_settings *ret_limits);

#endif
