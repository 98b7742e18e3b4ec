/* Replaces some settings of a submitted job for its retry. Only settings that leave the job's program and its tasks as they
 * are can be replaced. Both texts are read by the language's parser, so a value cannot add anything else. */
#ifndef CLUSTERD_WORKFLOW_JOBS_CHANGED_SETTINGS_H
#define CLUSTERD_WORKFLOW_JOBS_CHANGED_SETTINGS_H

#include "base/buffer.h"
#include "base/error.h"

/* `declaration` is that of a job, and `changes` has lines as in a job file. Appends all resulting settings as such lines.
 * Returns ERR_INVALID with an explanation. */
int job_settings_change(struct slice declaration, struct slice changes, struct buffer *out, struct error *error);
/* Returns whether these lines have only settings that `names` lists, each with a space before and after it. */
bool job_settings_are_among(struct slice lines, const char *names);
/* Appends the text of the value of one setting in a job's declaration, unless it has none. */
void job_setting_text(struct slice declaration, const char *name, struct buffer *out);
/* Returns whether `value` is one value in the language, with nothing after it. */
bool job_setting_is_one(struct slice name, struct slice value);

#endif
