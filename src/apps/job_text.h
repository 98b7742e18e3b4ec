/* Writes the declaration of a job in a .flow file, for every translator in this directory. Settings appear in the order
 * in which they were first set. The text decides whether a job has changed, so a translator must keep its output byte
 * for byte, or an upgrade restarts the job's tasks. */
#ifndef CLUSTERD_APPS_JOB_TEXT_H
#define CLUSTERD_APPS_JOB_TEXT_H

#include "base/arena.h"
#include "base/buffer.h"

struct job_text;

struct job_text *job_text_begin(const char *name);
/* Appends the declaration, and releases the job and all that the functions below have returned. */
void job_text_end(struct job_text *take_job, struct buffer *out);
/* This does the same, but omits the first and last line, which enclose the settings. */
void job_text_end_settings(struct job_text *take_job, struct buffer *out);

/* The value is source text. Text from a user must be quoted by one of the next functions, or be a checked word. */
void job_text_set(struct job_text *job, const char *setting, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
const char *job_text_quote(struct job_text *job, const char *text);
/* Quotes each text, and puts `separator` between them. */
const char *job_text_join(struct job_text *job, const char *const *texts, size_t count, const char *separator);
void job_text_set_list(struct job_text *job, const char *setting, const char *const *texts, size_t count);
/* Each pair is VARIABLE=VALUE, with a checked name. Without pairs, the setting is omitted. */
void job_text_set_variables(struct job_text *job, const char *setting, const char *const *pairs, size_t count);

#endif
