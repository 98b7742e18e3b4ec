/* Reads the options of `deploy` and `submit` that set variables, such as --env VARIABLE=VALUE. */
#ifndef CLUSTERCTL_VARIABLE_OPTIONS_H
#define CLUSTERCTL_VARIABLE_OPTIONS_H

#include "command.h"

#include "apps/deploy.h"

/* Whether the text has only letters, digits and _, and starts with no digit. It must be a part of a C string. */
bool is_identifier(struct slice text);
/* `first` precedes the values of the option, unless it is empty. Prints the error if it returns false. */
bool options_read_pairs(const struct arguments *arguments, const char *option, const char *first, struct arena *arena,
                        struct deploy_texts *pairs);

#endif
