/* Checks the options of `deploy`, and has apps/deploy.c write their job. Private to this directory. */
#ifndef CLUSTERCTL_DEPLOY_OPTIONS_H
#define CLUSTERCTL_DEPLOY_OPTIONS_H

#include "pack/pack.h"

/* These two print an error and return false if an option is invalid. */
bool options_job_name(const struct arguments *arguments, struct buffer *ret_name);
bool options_write_job(const struct arguments *arguments, const char *name, const struct pack *files,
                       struct buffer *out);
/* The path in an --image that names an archive, or NULL. */
const char *options_archive(const struct arguments *arguments);

#endif
