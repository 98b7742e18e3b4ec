/* Tells the user of a command that publishes or announces a name when the cluster does not list it, and decides
 * whether the command can continue.
 *
 * A killed leader can lose its lock before its session loses the name. So a command that runs under `lock` or
 * `election campaign` waits for a taken name, for as long as that lock is held. */
#ifndef CLUSTERCTL_DATA_LISTED_NAME_H
#define CLUSTERCTL_DATA_LISTED_NAME_H

#include "client/clusterd.h"

#define LISTED_NAME_HINT "; with --keep-running, this is only a warning"

struct listed_name {
	const char *text;
	bool keeps_running; /* when another program has taken the name */
	bool was_listed;
	int reported;                  /* the code of the last warning; 0: the name is listed */
	struct clusterd_error refusal; /* the news that listed_name_check has not seen; code 0: none */
};

/* Takes the library's news, in which NULL means that the name is listed. */
void listed_name_update(struct listed_name *name, const struct clusterd_error *news);
/* Call it after each dispatch. It may block to look at the lock. Returns false if the command must fail. */
bool listed_name_check(struct listed_name *name, struct clusterd_client *client, struct clusterd_error *error);

#endif
