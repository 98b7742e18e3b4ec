/* The requests that change partitions and quotas, and that list the quotas with their use. See records/policy.h. */
#include "base/json_writer.h"
#include "catalog/tables/jobs/policy.h"
#include "catalog/tables/namespaces.h"
#include "node/api/access.h"
#include "node/api/handlers.h"
#include "node/api/namespaces.h"
#include "node/jobs/jobs.h"
#include "workflow/jobs/job.h"

#include <stdio.h>

static bool is_within(int64_t value, int64_t least, int64_t most)
{
	return value == POLICY_NONE || value == POLICY_KEEP || (value >= least && value <= most);
}

static bool is_size(int64_t value)
{
	return is_within(value, JOB_MEMORY_MIN, JOB_MEMORY_MAX);
}

void request_set_partition(const struct request *request)
{
	const Clusterd__Wire__SetPartition *body = request->message->set_partition;
	struct error error;
	Log__Entry command = ENTRY_SET_PARTITION(.name = bytes_of(body->name), .remove = body->remove,
	                                         .tag = bytes_of(body->tag), .is_default = body->is_default,
	                                         .default_time_ms = body->default_time_ms,
	                                         .max_time_ms = body->max_time_ms,
	                                         .memory_per_cpu = body->memory_per_cpu,
	                                         .max_memory = body->max_memory);
	if (partition_check_name(slice_of(body->name), &error) != 0 ||
	    (body->tag[0] != '\0' && partition_check_tag(slice_of(body->tag), &error) != 0))
		request_refuse(request, error.code, "%s", error.text);
	else if (!body->remove && (!is_within(body->default_time_ms, 1, DEADLINE_MAX_MS) ||
	                           !is_within(body->max_time_ms, 1, DEADLINE_MAX_MS) ||
	                           !is_size(body->memory_per_cpu) || !is_size(body->max_memory)))
		request_refuse(
			request, ERR_INVALID,
			"the times of a partition must be from 1ms to 100 years, and its sizes from 1M to 1024T");
	else
		request_propose(request, &command);
}

static int check_owner(struct slice owner, struct error *error)
{
	struct slice name = name_without_prefix(SLICE(OWNER_NAMESPACE), owner);
	if (!owner_is_namespace(owner))
		return slice_is(owner, EVERYONE) ? 0 : personal_check_owner(owner, error);
	if (slice_is(name, NAMESPACE_DEFAULT))
		return error_set(error, ERR_INVALID,
		                 "the namespace default cannot have a quota, because the cluster's own jobs run there");
	if (namespace_is_personal(name))
		return error_set(error, ERR_INVALID,
		                 "the namespace of a person has the quota of that person; give the Unix user instead");
	return namespace_check(name, error);
}

/* Returns 1 if a namespace has this name and the cluster knows no such person, and otherwise 0 or an ERR_. */
static int names_only_namespace(struct catalog *catalog, struct slice owner)
{
	struct catalog_account account;
	struct buffer use = BUFFER_EMPTY;
	int code = slice_is(owner, NAMESPACE_DEFAULT) ? 1 : catalog_namespace_read(catalog, owner, nullptr);
	if (code == 1 && (code = catalog_account_read(catalog, owner, &account)) == 0 &&
	    (code = catalog_account_find_use(catalog, owner, &use)) == 0)
		code = account.uid == 0 && use.size == 0;
	buffer_finish(&use);
	return code;
}

void request_set_quota(const struct request *request)
{
	const Clusterd__Wire__SetQuota *body = request->message->set_quota;
	struct error error;
	Log__Entry command = ENTRY_SET_QUOTA(.owner = bytes_of(body->owner), .remove = body->remove, .cpu = body->cpu,
	                                     .memory = body->memory, .gpus = body->gpus,
	                                     .max_priority = body->max_priority);
	bool is_namespace = owner_is_namespace(slice_of(body->owner));
	int lacks_prefix = body->remove ? 0 : names_only_namespace(request->node->catalog, slice_of(body->owner));
	if (check_owner(slice_of(body->owner), &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (lacks_prefix < 0)
		request_catalog_fails(request);
	else if (lacks_prefix == 1)
		request_refuse(request, ERR_INVALID,
		               "%s is a namespace, and no person has that name; give " OWNER_NAMESPACE
		               "%s, or create that person's token first",
		               body->owner, body->owner);
	else if (!is_within(body->cpu, 0, INT32_MAX) || !is_within(body->memory, 0, JOB_MEMORY_MAX) ||
	         !is_within(body->gpus, 0, INT32_MAX))
		request_refuse(request, ERR_INVALID, "a limit of a quota is negative or too large");
	else if (body->max_priority != 0 &&
	         (!is_namespace || !is_within(body->max_priority, NAMESPACE_PRIORITY, JOB_PRIORITY_MAX)))
		request_refuse(request, ERR_INVALID, "only a namespace has a highest priority, which is from %d to %u",
		               NAMESPACE_PRIORITY, JOB_PRIORITY_MAX);
	else if (!is_namespace || request_supported(request, FEATURE_TEAM_QUOTAS, "the quota of a namespace"))
		request_propose(request, &command);
}

static void write_amount(struct json_writer *json, const char *key, enum quota_resource resource, int64_t amount)
{
	char cores[32];
	snprintf(cores, sizeof cores, "%.10g", (double)amount / 1000);
	if (amount == POLICY_NONE)
		json_write_null(json, key);
	else if (resource == QUOTA_CPU)
		json_write_raw(json, key, slice_of(cores));
	else
		json_write_int(json, key, amount);
}

static int write_owner(struct node *node, const char *owner, struct json_writer *json)
{
	static const char *const keys[QUOTA_RESOURCES][2] = {
		{"cpu", "reserved_cpu"}, {"memory", "reserved_memory"}, {"gpus", "reserved_gpus"}};
	struct quota limits = NO_QUOTA;
	const struct quota used = strcmp(owner, EVERYONE) != 0 ? quotas_used_by(node, slice_of(owner)) : NO_QUOTA;
	int code = catalog_quota_of(node->catalog, slice_of(owner), &limits);
	json_begin_object(json, NULL);
	json_write_string(json, "owner", owner);
	for (enum quota_resource resource = QUOTA_CPU; resource < QUOTA_RESOURCES; resource++) {
		write_amount(json, keys[resource][0], resource, limits.of[resource]);
		write_amount(json, keys[resource][1], resource, used.of[resource]);
	}
	if (limits.max_priority == POLICY_NONE)
		json_write_null(json, "max_priority");
	else
		json_write_int(json, "max_priority", limits.max_priority);
	json_end_object(json);
	return code;
}

static bool has_name(struct slice names, const char *name)
{
	size_t at = 0;
	while (at < names.size && strcmp(names.data + at, name) != 0)
		at += strlen(names.data + at) + 1;
	return at < names.size;
}

/* A confined token sees only the quota of its namespace. A person shares the machines with all owners, and sees them. */
static bool sees_owner(const struct request *request, struct slice owner)
{
	return !request_is_confined(request) || request_person(request) != nullptr ||
	       (owner_is_namespace(owner) &&
	        slice_is(name_without_prefix(SLICE(OWNER_NAMESPACE), owner), request->message->namespace_name));
}

/* The owners with a row come first. If there is a quota for everyone, the other people with unfinished jobs follow. */
void request_list_quotas(const struct request *request)
{
	struct buffer owners = BUFFER_EMPTY, text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	int code = catalog_quota_owners(request->node->catalog, &owners);
	size_t stored = owners.size;
	if (has_name(buffer_slice(&owners), EVERYONE))
		quotas_list_people(request->node, &owners);
	json_begin_array(&json, NULL);
	for (size_t at = 0; at < owners.size && code == 0; at += strlen(owners.data + at) + 1) {
		if (sees_owner(request, slice_of(owners.data + at)) &&
		    (at < stored || !has_name((struct slice){owners.data, stored}, owners.data + at)))
			code = write_owner(request->node, owners.data + at, &json);
	}
	json_end_array(&json);
	if (code != 0)
		request_catalog_fails(request);
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&owners);
	buffer_finish(&text);
}
