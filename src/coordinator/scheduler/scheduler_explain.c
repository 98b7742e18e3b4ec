/* Explains to a user why the tasks of a job are not placed. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"
#include "records/node_tags.h"
#include "workflow/jobs/image.h"

#include <stdlib.h>


enum reason {
	REASON_ROOM, /* there is nothing against it */
	REASON_DOWN,
	REASON_INELIGIBLE,
	REASON_DATACENTER, /* from here to REASON_LACKS_RESOURCE, the node does not suit the job at all */
	REASON_NOT_LISTED,
	REASON_LACKS_TAG,
	REASON_HAS_TAG,
	REASON_OLD_RELEASE,
	REASON_AVOIDED,
	REASON_OTHER_USER,
	REASON_FAULTY,
	REASON_LACKS_RESOURCE,
	REASON_HAS_ONE,
	REASON_AT_LIMIT,
	REASON_RESOURCE,
	REASON_HELD,
	REASON_RESERVED,
	REASON_CPU,
	REASON_MEMORY,
	REASON_PORT,
	REASON_FREE_PORTS,
	REASON_COUNT,
};

/* A group has the nodes that the job cannot use for the same reason. */
struct group {
	enum reason reason;
	struct slice tag; /* or the name of a resource */
	uint16_t port;
	uint32_t nodes;
	int64_t most; /* cpu, memory, ports or ids that one of them has free */
	bool is_small; /* none of them would have the cpu and memory even if it were empty */
	bool is_outranked; /* their holder has a higher priority than the job */
};

struct groups {
	struct group *items;
	size_t count;
	size_t capacity;
	uint32_t nodes;
};

static uint16_t port_taken(const struct node *node, const struct request *request)
{
	for (uint32_t i = 0; i < request->port_count; i++) {
		size_t cursor = 0;
		if (request->ports[i] != 0 && port_holder(node, request->ports[i], &cursor) != NO_SLOT)
			return request->ports[i];
	}
	return 0;
}

/* Sets `tag` and `most` for the first resource of which the node has too few. */
static bool lacks_resource(const struct node *node, const struct job *job, enum supply_kind kind, struct group *group)
{
	const struct request *request = job_request(job);
	const struct amounts supply = resources_supply(node, request, kind);
	for (uint32_t i = 0; i < supply.count; i++) {
		if (supply.items[i].number >= request->resources.items[i].number)
			continue;
		group->tag = job->settings->resources.items[i].name;
		group->most = supply.items[i].number > 0 ? supply.items[i].number : 0;
		return true;
	}
	return false;
}

/* Returns the first reason why the job cannot use the node. */
static struct group reason_of(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	static const enum reason mismatches[] = {REASON_ROOM, REASON_DATACENTER, REASON_NOT_LISTED, REASON_LACKS_TAG,
	                                         REASON_HAS_TAG, REASON_AVOIDED, REASON_OTHER_USER, REASON_FAULTY};
	const struct node *node = scheduler->nodes[slot];
	const struct request *request = job_request(job);
	struct group group = {.reason = REASON_ROOM, .nodes = 1};
	enum mismatch mismatch = class_match(job->shape->class, node, &group.tag);
	bool distinct = job_is_system(job) || job->settings->placement == JOB_RANDOM;
	group.reason = mismatches[mismatch];
	if (group.reason == REASON_HAS_TAG && group.tag.size > strlen(TAG_BEFORE) &&
	    memcmp(group.tag.data, TAG_BEFORE, strlen(TAG_BEFORE)) == 0)
		group.reason = REASON_OLD_RELEASE;
	if (mismatch != MATCHES)
		return group;
	if (lacks_resource(node, job, SUPPLY_TOTAL, &group))
		group.reason = REASON_LACKS_RESOURCE;
	else if (!node->up)
		group.reason = REASON_DOWN;
	else if (!node->eligible)
		group.reason = REASON_INELIGIBLE;
	else if (distinct && tally(scheduler, job, slot) > 0)
		group.reason = REASON_HAS_ONE;
	else if (own_quota(scheduler, job, slot) == 0)
		group.reason = REASON_AT_LIMIT;
	else if (lacks_resource(node, job, SUPPLY_FREE, &group))
		group.reason = REASON_RESOURCE;
	else if (node->cpu - node->cpu_used < request->cpu)
		group.reason = REASON_CPU;
	else if (node->memory - node->memory_used < request->memory)
		group.reason = REASON_MEMORY;
	else if ((group.port = port_taken(node, request)) != 0)
		group.reason = REASON_PORT;
	else if (!ports_fit(node, request))
		group.reason = REASON_FREE_PORTS;
	if (group.reason == REASON_ROOM && quota(scheduler, job, slot) == 0) {
		const struct restraint restraint = restraint_cause(scheduler, job, slot);
		group.most = (int64_t)restraint.job;
		group.reason = restraint.lasts ? REASON_RESERVED : REASON_HELD;
		group.is_outranked = !restraint.lasts && restraint.outranks;
	}
	group.is_small = node->cpu < request->cpu || node->memory < request->memory;
	if (group.reason == REASON_CPU)
		group.most = node->cpu - node->cpu_used;
	if (group.reason == REASON_MEMORY)
		group.most = node->memory - node->memory_used;
	if (group.reason == REASON_FREE_PORTS)
		group.most = node->ports_free;
	return group;
}

static void groups_add(struct groups *groups, struct group group)
{
	groups->nodes++;
	for (size_t i = 0; i < groups->count; i++) {
		struct group *same = &groups->items[i];
		if (same->reason != group.reason || same->port != group.port || !slice_equal(same->tag, group.tag) ||
		    ((group.reason == REASON_HELD || group.reason == REASON_RESERVED) && same->most != group.most))
			continue;
		same->nodes++;
		same->is_small &= group.is_small;
		same->most = group.most > same->most ? group.most : same->most;
		return;
	}
	mem_grow(groups->items, groups->capacity, groups->count + 1);
	groups->items[groups->count++] = group;
}

static bool is_unsuitable(const struct group *group)
{
	return group->reason >= REASON_DATACENTER && group->reason <= REASON_LACKS_RESOURCE;
}

/* The nodes that could run the job come first, however few they are. */
static int compare(const void *left, const void *right)
{
	const struct group *one = left, *other = right;
	if (is_unsuitable(one) != is_unsuitable(other))
		return is_unsuitable(one) ? 1 : -1;
	if (one->nodes != other->nodes)
		return one->nodes > other->nodes ? -1 : 1;
	if (one->reason != other->reason)
		return one->reason < other->reason ? -1 : 1;
	int order = slice_compare(one->tag, other->tag);
	return order != 0 ? order : (int)one->port - (int)other->port;
}

/* --- words ---------------------------------------------------------------------------------------------------------- */

static void write_cpu(struct buffer *out, int64_t cpu)
{
	int64_t rest = cpu % 1000;
	if (cpu <= 0)
		buffer_append_string(out, "none");
	else if (rest == 0)
		buffer_format(out, "%lld", (long long)(cpu / 1000));
	else
		buffer_format(out,
		              rest % 100 == 0  ? "%lld.%01lld"
		              : rest % 10 == 0 ? "%lld.%02lld"
		                               : "%lld.%03lld",
		              (long long)(cpu / 1000),
		              (long long)(rest % 100 == 0  ? rest / 100
		                          : rest % 10 == 0 ? rest / 10
		                                           : rest));
}

static void write_memory(struct buffer *out, int64_t bytes)
{
	static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB"};
	size_t unit = 0;
	if (bytes <= 0) {
		buffer_append_string(out, "none");
		return;
	}
	while (unit < 4 && bytes >= 1024 && (bytes % 1024 == 0 || bytes >= 100 * 1024)) {
		bytes /= 1024;
		unit++;
	}
	buffer_format(out, "%lld %s", (long long)bytes, units[unit]);
}

static void write_restraint(struct buffer *out, const struct group *group)
{
	if (group->is_outranked)
		buffer_format(out, "held for job %lld, which has a higher priority", (long long)group->most);
	else if (group->reason == REASON_HELD)
		buffer_format(out, "held for the larger job %lld, which has been overtaken", (long long)group->most);
	else
		buffer_format(out, "its free room is kept for the next task of job %lld", (long long)group->most);
}

static void write_excluding_tag(struct buffer *out, struct slice tag)
{
	if (slice_is(tag, TAG_NO_IMAGES) || slice_is(tag, TAG_NO_SANDBOX))
		buffer_format(out, "isolation: cannot run %s; the node's log says why",
		              slice_is(tag, TAG_NO_IMAGES) ? "images" : "sandboxes");
	else if (slice_is(tag, TAG_NO_ISOLATION))
		buffer_append_string(out, "isolation: runs only what `admin` has registered; `doctor` says why");
	else if (slice_is(tag, TAG_NO_INBOUND))
		buffer_append_string(out,
		                     "outbound only: `ports`, `network` and `group` need incoming connections");
	else if (slice_is(tag, TAG_ONLY_SELECTED))
		buffer_append_string(out, "only selected: takes only work that selects it with `nodes` or `on`");
	else if (slice_is(tag, TAG_NO_NETWORKS))
		buffer_append_string(out, "network: needs a root daemon with ip, nft and conntrack");
	else
		buffer_format(out, "tags: has \"%.*s\", which the job excludes", SLICE_ARGS(tag));
}

static const char *why_avoided(const struct job_settings *settings)
{
	if (settings_last(settings))
		return "avoided: tasks keep failing there (problem node_failing)";
	return settings->count > 1 ? "avoided for a while: tasks of this job keep failing there"
	                           : "avoided: too little disk space for the inputs, or the last attempt failed there";
}

static void write_reason(struct buffer *out, const struct group *group, const struct job *job)
{
	const struct request *request = job_request(job);
	switch (group->reason) {
	case REASON_CPU:
		buffer_append_string(out, "cpu: ");
		write_cpu(out, request->cpu);
		buffer_append_string(out, group->most > 0 ? " requested, at most " : " requested, ");
		write_cpu(out, group->most);
		buffer_append_string(out, " free");
		break;
	case REASON_MEMORY:
		buffer_append_string(out, "memory: ");
		write_memory(out, request->memory);
		buffer_append_string(out, group->most > 0 ? " requested, at most " : " requested, ");
		write_memory(out, group->most);
		buffer_append_string(out, " free");
		break;
	case REASON_LACKS_RESOURCE:
	case REASON_RESOURCE:
		buffer_format(out, "%.*s: %u requested, at most %lld %s", SLICE_ARGS(group->tag),
		              resource_request_count(&job->settings->resources, group->tag), (long long)group->most,
		              group->reason == REASON_RESOURCE ? "free" : "declared");
		break;
	case REASON_LACKS_TAG:
		buffer_format(out, "tags: without \"%.*s\"", SLICE_ARGS(group->tag));
		break;
	case REASON_HAS_TAG:
		write_excluding_tag(out, group->tag);
		break;
	case REASON_OLD_RELEASE:
		buffer_format(out, "release: older than %.*s", (int)(group->tag.size - strlen(TAG_BEFORE)),
		              group->tag.data + strlen(TAG_BEFORE));
		break;
	case REASON_DATACENTER:
		buffer_format(out, "data centre: not in \"%.*s\"", SLICE_ARGS(job->settings->datacenter));
		break;
	case REASON_PORT:
		buffer_format(out, "ports: %u is taken", group->port);
		break;
	case REASON_FREE_PORTS:
		buffer_format(out, "ports: %u free requested, at most %lld free", request->free_ports,
		              (long long)group->most);
		break;
	case REASON_DOWN:
		buffer_append_string(out, "down");
		break;
	case REASON_INELIGIBLE:
		buffer_append_string(out, "not eligible, being drained, or its disk is nearly full");
		break;
	case REASON_AVOIDED:
		buffer_append_string(out, why_avoided(job->settings));
		break;
	case REASON_OTHER_USER:
		buffer_format(out, "user: cannot run a job as %.*s", SLICE_ARGS(job_person(job->settings)));
		break;
	case REASON_FAULTY:
		buffer_format(out, "fault: could not start a task of %.*s, and will be tried again",
		              SLICE_ARGS(job_person(job->settings)));
		break;
	case REASON_NOT_LISTED:
		buffer_append_string(out, "not among the nodes that the job names");
		break;
	case REASON_HAS_ONE:
		buffer_append_string(out, "already runs a task of this job");
		break;
	case REASON_AT_LIMIT:
		buffer_format(out, "max_per_node: already runs %u of this job's tasks", job->settings->max_per_node);
		break;
	case REASON_HELD:
	case REASON_RESERVED:
		write_restraint(out, group);
		break;
	case REASON_ROOM:
	case REASON_COUNT:
		buffer_append_string(out, "has capacity");
		break;
	}
	buffer_append_char(out, '\n');
}

/* Advises what to do about the reason. */
static void write_help(struct buffer *out, const struct group *group)
{
	static const char *const help[REASON_COUNT] = {
		[REASON_DOWN] = "restarting the nodes that are down",
		[REASON_INELIGIBLE] = "making a node eligible again",
		[REASON_DATACENTER] = "a node in that data centre, or a job that may run in another",
		[REASON_NOT_LISTED] = "more names in the job's nodes",
		[REASON_LACKS_TAG] = "a node with that tag, or a job that does not ask for it",
		[REASON_HAS_TAG] = "a node without that tag",
		[REASON_OLD_RELEASE] = "upgrading those nodes",
		[REASON_OTHER_USER] = "a node that runs as root, without --sandbox-strict",
		[REASON_FAULTY] = "repairing the cause, which `clusterctl problems` tells the administrator",
		[REASON_HAS_ONE] = "more nodes, or fewer tasks",
		[REASON_AT_LIMIT] = "more nodes, fewer tasks, or a higher max_per_node",
		[REASON_LACKS_RESOURCE] = "a node that declares enough of it with --resource",
		[REASON_RESOURCE] = "more nodes with that resource, or asking for less of it",
		[REASON_CPU] = "more nodes, or asking for less cpu",
		[REASON_MEMORY] = "more nodes, or asking for less memory",
		[REASON_PORT] = "another port, or a free one",
		[REASON_FREE_PORTS] = "a larger range of ports on the nodes",
	};
	if (group->is_small && (group->reason == REASON_CPU || group->reason == REASON_MEMORY))
		buffer_append_string(out, "What would help: a larger node, or a smaller request.\n");
	else if (help[group->reason] != NULL)
		buffer_format(out, "What would help: %s.\n", help[group->reason]);
}

/* Batch work is meant to wait for its turn, so it gets this advice only if it has asked to go first. */
static void write_priority(struct buffer *out, const struct scheduler *scheduler, const struct job *job)
{
	const struct owner *owner = job->owner;
	if ((!settings_last(job->settings) && job->priority <= NAMESPACE_PRIORITY) ||
	    !preemption_lacks_priority(scheduler, job))
		return;
	buffer_append_string(out, "priority: to preempt another namespace, the job needs a `priority` 10 above that work");
	if (owner->max_priority < JOB_PRIORITY_MAX)
		buffer_format(out, ", but is capped at %u until an administrator runs `quota set %s --max-priority N`",
		              owner->max_priority, owner->name);
	buffer_append_string(out, ".\n");
}

static const char *tasks(uint32_t count)
{
	return count == 1 ? "task" : "tasks";
}

/* Explains what all tasks of the job need together. Returns false if the job waits for that, and not for a node. */
static bool write_whole(struct buffer *out, const struct job *job, uint32_t room)
{
	const struct job_settings *settings = job->settings;
	if (settings->group && !job_wants(job)) {
		buffer_format(out, "The group starts when all of its %u tasks are ready; %u are.\n", job->whole,
		              job->ready);
		return false;
	}
	if (job->replacement != NULL && job->replacement->asked.group_tasks > 0)
		buffer_format(out, "The group is stopped only when all of its %u new tasks have room.\n", job_demand(job));
	else if (settings->placement == JOB_RANDOM && room > 0)
		buffer_format(out, "%u %s need a different node each; %u nodes have capacity.\n", job->ready,
		              tasks(job->ready), room);
	else if (settings->group && room > 0)
		buffer_format(out, "All %u tasks of the group must be placed together, but only some of them fit.\n",
		              job->ready);
	return true;
}

static void write_pins(struct buffer *out, const struct scheduler *scheduler, const struct job *job)
{
	for (uint32_t i = 0; i < job->settings->node_count; i++) {
		struct slice name = job->settings->nodes[i];
		uint32_t slot = 0;
		while (slot < scheduler->slot_count &&
		       (scheduler->nodes[slot] == NULL || !scheduler->nodes[slot]->known ||
		        !node_is_named(scheduler->nodes[slot], name)))
			slot++;
		if (slot == scheduler->slot_count && task_is_ready(job, i))
			buffer_format(out, "Task %u is pinned to \"%.*s\", which is not a node of this cluster.\n", i,
			              SLICE_ARGS(name));
	}
}

/* Such a job has no task that could wait. Nodes that are down or drained do match. */
static bool is_system_without_nodes(const struct scheduler *scheduler, const struct job *job)
{
	return job != NULL && job->settings != NULL && job_is_system(job) &&
	       bits_next(job->shape->class->bits, 0, scheduler->slot_count) >= scheduler->slot_count;
}

void scheduler_explain(const struct scheduler *scheduler, uint64_t id, struct buffer *out)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	struct groups groups = {0};
	uint32_t waiting = scheduler_waiting(scheduler, id), room = 0;
	if (waiting == 0 && !is_system_without_nodes(scheduler, job))
		return;
	if (!job_is_system(job) && job->ready == 0) {
		buffer_format(out, "%u %s %s until the time of the next attempt.\n", waiting, tasks(waiting),
		              waiting == 1 ? "waits" : "wait");
		return;
	}
	if (job_is_at_limit(job)) {
		buffer_format(out, "max_running: at most %u of its tasks run at a time.\n", job->settings->max_running);
		return;
	}
	if (scheduler_is_over_quota(scheduler, id)) {
		enum quota_resource resource = owner_exceeded_by(scheduler, job);
		buffer_format(out, "quota: %s may reserve %s at a time, and has reserved %s.\n", job->owner->name,
		              QUOTA_TEXT(resource, job->owner->limits.of[resource]),
		              QUOTA_TEXT(resource, job->owner->used.of[resource]));
		return;
	}
	if (scheduler->known_nodes == 0) {
		buffer_append_string(out, "There is no node yet that could run it.\n");
		return;
	}
	hold_explain(scheduler, job, out);
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		if (scheduler->nodes[slot] != NULL && scheduler->nodes[slot]->known)
			groups_add(&groups, reason_of(scheduler, job, slot));
	}
	if (groups.count > 1)
		qsort(groups.items, groups.count, sizeof *groups.items, compare);
	for (size_t i = 0; i < groups.count; i++) {
		if (groups.items[i].reason == REASON_ROOM)
			room = groups.items[i].nodes;
	}
	const struct group *first = NULL;
	if (!job_is_system(job) && !write_whole(out, job, room))
		groups.count = 0;
	if (groups.count > 0 && job->settings->placement == JOB_PINNED)
		write_pins(out, scheduler, job);
	for (size_t i = 0; i < groups.count; i++) {
		if (groups.items[i].reason == REASON_ROOM)
			continue;
		buffer_format(out, "%u of %u nodes: ", groups.items[i].nodes, groups.nodes);
		write_reason(out, &groups.items[i], job);
		if (first == NULL)
			first = &groups.items[i];
	}
	if (first != NULL && room == 0)
		write_priority(out, scheduler, job);
	bool takes_any_room = job->settings->placement != JOB_RANDOM && job->settings->placement != JOB_PINNED;
	if (room > 0 && groups.count > 0 && takes_any_room && !job->settings->group && job_demand(job) <= 1)
		buffer_format(out, "%u of %u nodes: enough capacity; it will be placed next\n", room, groups.nodes);
	else if (first != NULL)
		write_help(out, first);
	mem_free(groups.items);
}

/* --- requests that never fit -------------------------------------------------------------------------------------- */

static struct group reason_if_empty(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	const struct request *request = job_request(job);
	struct group group = reason_of(scheduler, job, slot);
	int64_t ports = node->port_low != 0 ? node->port_high - node->port_low + 1 : 0;
	if (is_unsuitable(&group) && group.reason != REASON_FAULTY)
		return group;
	if (node->cpu < request->cpu)
		return (struct group){.reason = REASON_CPU, .nodes = 1, .most = node->cpu, .is_small = true};
	if (node->memory < request->memory)
		return (struct group){.reason = REASON_MEMORY, .nodes = 1, .most = node->memory, .is_small = true};
	return (struct group){
		.reason = ports < request->free_ports ? REASON_FREE_PORTS : REASON_ROOM, .nodes = 1, .most = ports};
}

/* How many tasks an empty node can run that has room for one, but at most `most`. */
static int64_t capacity_if_empty(const struct job *job, const struct node *node, int64_t most)
{
	const struct request *request = job_request(job);
	const int64_t limits[] = {
		request->cpu > 0 ? node->cpu / request->cpu : most,
		request->memory > 0 ? node->memory / request->memory : most,
		resources_capacity(node, request, SUPPLY_TOTAL),
		job->settings->max_per_node != 0 ? job->settings->max_per_node : most,
		job->settings->placement == JOB_RANDOM || request->port_count > request->free_ports ? 1 : most,
	};
	for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
		most = limits[i] < most ? limits[i] : most;
	return most;
}

static bool fits_if_empty(struct scheduler *scheduler, const struct job_settings *settings, uint32_t wanted,
                          struct buffer *why)
{
	struct random random = scheduler->random;
	struct job *job = job_open(scheduler, PLANNED_JOB);
	struct groups groups = {0};
	int64_t room = 0;
	job_take_settings(scheduler, job, settings);
	for (uint32_t slot = 0; slot < scheduler->slot_count && room < wanted; slot++) {
		if (scheduler->nodes[slot] == NULL || !scheduler->nodes[slot]->known)
			continue;
		struct group group = reason_if_empty(scheduler, job, slot);
		room += group.reason == REASON_ROOM ? capacity_if_empty(job, scheduler->nodes[slot], wanted) : 0;
		groups_add(&groups, group);
	}
	if (room > 0 && room < wanted) {
		buffer_format(why, "the nodes have room for only %lld of its %u tasks\n", (long long)room, wanted);
	} else if (room == 0 && groups.count > 0) {
		qsort(groups.items, groups.count, sizeof *groups.items, compare);
		for (size_t i = 0; i < groups.count; i++) {
			buffer_format(why, "%u of %u nodes: ", groups.items[i].nodes, groups.nodes);
			write_reason(why, &groups.items[i], job);
		}
		write_help(why, &groups.items[0]);
	}
	mem_free(groups.items);
	scheduler->random = random;
	job_close(scheduler, job);
	job_let_go(scheduler, job);
	return room >= wanted || groups.count == 0;
}

bool scheduler_can_ever_fit(struct scheduler *scheduler, const struct job_settings *settings, uint32_t wanted,
                            struct buffer *why)
{
	if (settings->placement != JOB_PINNED)
		return fits_if_empty(scheduler, settings, wanted, why);
	struct job_settings one = *settings;
	one.node_count = 1;
	while (one.nodes < settings->nodes + settings->node_count && fits_if_empty(scheduler, &one, 1, why))
		one.nodes++;
	return one.nodes == settings->nodes + settings->node_count;
}
