/* Tells the user of a command that publishes or announces a name when the cluster stops listing it, and decides
 * whether the command can continue. */
#ifndef CLUSTERCTL_DATA_LISTED_NAME_H
#define CLUSTERCTL_DATA_LISTED_NAME_H

#include "client/clusterd.h"

#define LISTED_NAME_HINT "; with --keep-running, this is only a warning"

struct listed_name {
	const char *text;
	bool keeps_running; /* when another program has taken the name */
	bool was_listed;
	int reported; /* the code of the last warning; 0: the name is listed */
};

/* Takes the library's news, in which NULL means that the name is listed. Returns false if the command must fail. */
bool listed_name_update(struct listed_name *name, const struct clusterd_error *news, struct clusterd_error *error);

#endif
