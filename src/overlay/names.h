/* The names that a task sees in its networks:
 *
 *   NAME          the address of the job that has this name or alias
 *   NAME-INDEX    the address of one task of that job
 *   ….NETWORK     either of them, in one network only
 *
 * The name of a job comes first, then JOB-INDEX, then an alias, and then ALIAS-INDEX.
 * Case does not matter. A hyphen matches an underscore, which host names should not contain. */
#ifndef CLUSTERD_OVERLAY_NAMES_H
#define CLUSTERD_OVERLAY_NAMES_H

#include "base/buffer.h"
#include "overlay/map.h"

#define NAMES_ADDRESSES_MAX 16

struct name_answer {
	/* It is not a name of the cluster's, so the host's name servers should be asked. Otherwise a name without addresses
	 * does not exist. */
	bool foreign;
	size_t count; /* more than one if jobs share an alias */
	uint32_t addresses[NAMES_ADDRESSES_MAX];
};

/* `client` is the address of the task that asks. `name` has no final dot. */
struct name_answer names_resolve(const struct network_map *map, uint32_t client, const char *name);

char names_fold(char c); /* two names match if they are equal after this */

/* Whether `name` is JOB-INDEX. */
bool names_is_of_task(struct slice name, struct slice job);

/* Derives the resolv.conf of tasks from that of the host. */
void names_resolv_conf(struct slice host_file, struct buffer *out);

#endif
