/* The table of the daemon's options, which config.c parses and config_help.c describes. For those two files only. */
#ifndef CLUSTERD_DAEMON_CONFIG_OPTIONS_H
#define CLUSTERD_DAEMON_CONFIG_OPTIONS_H

#include "base/suggest.h"

/* What people are told about an option. */
struct option_text {
	const char *name; /* NULL: there are no more options */
	const char *argument;
	const char *help;
};

struct option_text config_option_text(size_t index);

/* Finds the option that a wrong name probably means, whatever its case, its separators and a prefix CLUSTERD_. The name is
 * written with `separator` between its words. Returns false if none is close. */
bool config_nearest_option(struct slice typed, char separator, char ret_name[SUGGEST_NAME_SIZE_MAX + 1]);

/* In config_defaults.c. Call the first before the options are read, and the second afterwards. */
struct config;
void config_defaults(struct config *config);
void config_derive_defaults(struct config *config);

#endif
