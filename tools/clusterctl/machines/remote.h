/* Runs the scripts of this directory on a machine through the system's ssh. Scripts, secret and package all travel on
 * standard input, so the remote command line is always the same. These functions print their errors, and return exit codes. */
#ifndef CLUSTERCTL_MACHINES_REMOTE_H
#define CLUSTERCTL_MACHINES_REMOTE_H

#include "command.h"

/* These are the texts of the files NAME.sh. */
extern const char script_common[], script_add[], script_upgrade[];

struct package {
	struct buffer ordinary;       /* becomes ./clusterd.deb */
	struct buffer self_contained; /* becomes ./self-contained.deb; may be empty */
};

struct remote_call {
	const char *const *settings; /* names and values of shell variables in turn; a NULL name ends them */
	const char *script;          /* follows script_common */
	struct slice secret;         /* becomes ./secret */
	struct package package;
};

/* What a script has printed, in the context's arena. */
struct remote_report {
	struct slice json;
	const char *rest; /* the lines after it */
	const char *host; /* the name or address to which ssh connects */
	bool refused;     /* the script has failed before it changed anything */
};

/* Asks ssh, which connects to nothing for this. `ret_checks_keys` may be NULL. */
int remote_host(struct context *context, const char *target, const char **ret_host, bool *ret_checks_keys);
const char *remote_script(struct context *context, const struct remote_call *call);
int remote_run(struct context *context, const char *target, const struct remote_call *call,
               struct remote_report *ret_report);

#endif
