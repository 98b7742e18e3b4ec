/* Writes the job that the options of `deploy` describe. Private to this directory. */
#ifndef CLUSTERCTL_DEPLOY_JOB_TEXT_H
#define CLUSTERCTL_DEPLOY_JOB_TEXT_H

#include "pack/pack.h"

/* These two print an error and return false if an option is invalid. */
bool job_text_name(const struct arguments *arguments, struct buffer *ret_name);
bool job_text_write(const struct arguments *arguments, const char *name, const struct pack *files, struct buffer *out);
/* The path in an --image that names an archive, or NULL. */
const char *job_text_archive(const struct arguments *arguments);

#endif
