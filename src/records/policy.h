/* The administrator's rules for people. They apply to personal jobs, and to the steps in a person's namespace.
 *
 * A partition is a set of nodes with defaults and ceilings for each task. It is applied once, when a job is created or
 * changed (state/jobs/policy.h). A quota limits what one owner runs at a time, and the scheduler enforces it. An
 * owner is a person, or a namespace other than `default`. */
#ifndef CLUSTERD_RECORDS_POLICY_H
#define CLUSTERD_RECORDS_POLICY_H

#include "base/buffer.h"
#include "base/error.h"
#include "records/namespace.h"

#include <stdint.h>

#define PARTITION_NAME_MAX 64
#define PARTITION_TAG_MAX 64
#define PARTITIONS_MAX 100
#define QUOTAS_MAX 10000
#define ALL_NODES "*" /* This is the tag of a partition that has every node except the only-selected ones. */
#define EVERYONE "*"  /* This owner's quota gives each limit that a person's own quota does not. */
/* The name of an owner is this and the name of a namespace, or else that of a Unix user, which has no colon. */
#define OWNER_NAMESPACE "namespace:"
/* Against other owners, the priority of a namespace's job counts as at most this, unless its quota allows more. */
#define NAMESPACE_PRIORITY 50

#define POLICY_NONE (-1) /* The value is not set. */
#define POLICY_KEEP (-2) /* A change leaves the value as it is. */

/* Each number may be POLICY_NONE. */
struct partition {
	char name[PARTITION_NAME_MAX + 1];
	char tag[PARTITION_TAG_MAX + 1];
	bool is_default;
	int64_t default_time_ms, max_time_ms;
	int64_t memory_per_cpu, max_memory;
};

enum quota_resource { QUOTA_CPU, QUOTA_MEMORY, QUOTA_GPUS, QUOTA_RESOURCES };

/* These are limits, each of which may be POLICY_NONE, or amounts that are used. CPUs are counted in thousandths. */
struct quota {
	int64_t of[QUOTA_RESOURCES];
	int64_t max_priority; /* Among the limits of a namespace, this replaces NAMESPACE_PRIORITY if it is higher. */
};

#define NO_QUOTA ((struct quota){{POLICY_NONE, POLICY_NONE, POLICY_NONE}, POLICY_NONE})

#define OWNER_SIZE (sizeof OWNER_NAMESPACE + NAMESPACE_MAX)
struct slice owner_of_namespace(struct slice namespace, char ret_owner[OWNER_SIZE]);
bool owner_is_namespace(struct slice owner);

/* Both return ERR_INVALID with an explanation. */
int partition_check_name(struct slice name, struct error *error);
int partition_check_tag(struct slice tag, struct error *error);

/* Returns the first resource whose limit the two amounts exceed together, or QUOTA_RESOURCES. A resource of which nothing
 * is asked is never exceeded. */
static inline enum quota_resource quota_exceeded(const struct quota *limits, const struct quota *used,
                                                 const struct quota *asked)
{
	enum quota_resource resource = QUOTA_CPU;
	while (resource < QUOTA_RESOURCES && (limits->of[resource] == POLICY_NONE || asked->of[resource] == 0 ||
	                                      used->of[resource] + asked->of[resource] <= limits->of[resource]))
		resource++;
	return resource;
}

#define QUOTA_TEXT_SIZE 48
/* Gives a text such as "2 GPUs", which lives as long as the calling block. */
#define QUOTA_TEXT(resource, amount) quota_text(resource, amount, (char[QUOTA_TEXT_SIZE]){0})
const char *quota_text(enum quota_resource resource, int64_t amount, char text[QUOTA_TEXT_SIZE]);

#endif
