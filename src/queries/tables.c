/* Describes each table and view of the catalog in a few words, and finds the one that a wrong name may have meant.
 * The test cluster/sql fails if the catalog has a table that is missing here. */
#include "queries/tables.h"

#include "base/suggest.h"

#include <assert.h>

#define COMMON_TABLES 10 /* the first rows, which most queries need; the others are in alphabetical order */
#define SYNONYMS_MAX 3
#define WORKFLOW_PREFIX "pi_"

static const struct table {
	const char *name;
	const char *description;
	const char *synonyms[SYNONYMS_MAX];
} tables[] = {
	{"pi_instance", "Workflow instances", {"workflow", "run", "execution"}},
	{"pi_call", "Steps, sleeps and signal waits of instances", {"step"}},
	{"pi_event", "History of instances, with the values", {NULL}},
	{"process", "Versions of definitions", {"definition"}},
	{"job", "Jobs and periodic runs", {"service"}},
	{"allocation", "Attempts of tasks on nodes", {"task", "container"}},
	{"node", "Members of the cluster", {"member", "machine", "server"}},
	{"problem", "Current problems", {"alert"}},
	{"kv", "Keys and their values", {"key"}},
	{"audit", "Administrative changes and their authors", {"audit_log"}},

	{"applied_revision", "Outcomes of the revisions of applied projects", {NULL}},
	{"attempt_usage", "CPU and memory used by attempts", {"attempt"}},
	{"awaited_service", "Services whose last command has no outcome yet", {NULL}},
	{"build", "Builds of worker jobs", {NULL}},
	{"call_entry", "Internal: the index of open steps", {NULL}},
	{"call_indexing", "Internal: the state of the index of open steps", {NULL}},
	{"call_lane", "Internal: the groups in the index of open steps", {NULL}},
	{"call_queue", "Numbers of open steps by process and state", {NULL}},
	{"call_share", "Internal: the waiting steps of each token", {NULL}},
	{"definition_reference", "Secrets, files and names that definitions use", {NULL}},
	{"early_expiry", "Workflows whose keys retention_count has deleted", {NULL}},
	{"encrypted_value", "Which cluster secret encrypts each value", {NULL}},
	{"endpoint", "Addresses and ports of healthy tasks", {NULL}},
	{"executor", "Nodes as places to run tasks", {NULL}},
	{"expired_job", "Outcomes of jobs that retention has deleted", {NULL}},
	{"file", "Registered source files", {NULL}},
	{"file_owner", "Workflows and steps that were given a file", {NULL}},
	{"file_reference", "References to stored files", {NULL}},
	{"file_release", "Instances that release their intermediate files", {NULL}},
	{"file_upload", "Files uploaded by tokens with a scope", {NULL}},
	{"guard_change", "Internal: detects rows changed by other programs", {NULL}},
	{"guard_schema", "Internal: detects a changed schema", {NULL}},
	{"idempotency_key", "Keys that deduplicate requests", {NULL}},
	{"image", "Digests of images in registries", {NULL}},
	{"incomplete_task", "Tasks that batch jobs have not completed", {NULL}},
	{"instance_date", "Starts and sleeps that were given a date", {NULL}},
	{"instance_deadline", "Deadlines of instances", {"deadline"}},
	{"instance_fork", "Forks and their origins", {"fork"}},
	{"instance_label", "Labels of instances", {"label"}},
	{"instance_parent", "Children that workflow functions await", {NULL}},
	{"job_port", "Ports of active jobs", {"port"}},
	{"job_setting", "Settings of the versions of jobs", {NULL}},
	{"job_task", "Tasks waiting to be placed again", {NULL}},
	{"kv_change", "Changes of keys, retained for watches", {NULL}},
	{"lease", "Leases and their owners", {NULL}},
	{"lease_key", "Keys attached to leases", {NULL}},
	{"link_revocation", "Revoked links", {NULL}},
	{"lock_queue", "Holders and waiters of locks and elections", {"lock", "election"}},
	{"meta", "Cluster id, schema version and log position", {NULL}},
	{"network_address", "Addresses in use in cluster networks", {NULL}},
	{"network_service", "Active jobs in cluster networks", {"network"}},
	{"network_task", "Tasks in cluster networks", {NULL}},
	{"network_tunnel", "WireGuard ports and keys of nodes", {NULL}},
	{"node_restart", "Nodes whose daemon has stopped on purpose", {NULL}},
	{"node_room", "What is reserved and free on each node", {NULL}},
	{"outdated_result", "Keys whose earlier results --no-cache has replaced", {NULL}},
	{"paused_process", "Paused processes", {NULL}},
	{"pi_checkpoint", "Last checkpoints of instances", {NULL}},
	{"pi_history", "History of instances, without the values", {NULL}},
	{"pi_usage", "CPU and memory used by attempts of steps", {NULL}},
	{"private_file", "Files of deploy and Compose", {NULL}},
	{"problem_record", "Problems, and whether they were announced", {NULL}},
	{"project", "Compose and applied projects", {NULL}},
	{"project_definition", "Names that applied projects own", {NULL}},
	{"project_revision", "Last ten revisions of each project", {"revision"}},
	{"project_service", "Services of projects", {NULL}},
	{"project_source", "Files of the revisions of applied projects", {NULL}},
	{"publication", "Published topics and partitions", {"publisher"}},
	{"published", "Values that instances have published", {NULL}},
	{"queue_entry", "Unfinished instances in queues", {"queue"}},
	{"queue_limit", "Concurrency limits of queues", {NULL}},
	{"rate_value_window", "Recent starts of processes with limit_by", {NULL}},
	{"rate_window", "Recent starts of processes with a rate", {NULL}},
	{"released_version", "Versions of jobs whose files were deleted", {NULL}},
	{"request", "Requests to instances, and their replies", {NULL}},
	{"rerun", "Processes whose earlier results are outdated", {NULL}},
	{"reused_call", "Calls that have reused a result", {NULL}},
	{"reverted_version", "Versions of jobs that were reverted", {NULL}},
	{"rollout", "Latest rollouts of active jobs", {"deployment"}},
	{"route", "Ingress routes of active jobs", {NULL}},
	{"route_order", "Age of the routes of restarted services", {NULL}},
	{"schedule", "Paused, backfilled or waiting periodic jobs", {NULL}},
	{"schedule_queue", "Scheduled times that wait for their run", {NULL}},
	{"schedule_skip", "Scheduled times that got no run", {NULL}},
	{"secret", "Secrets, encrypted", {NULL}},
	{"session", "Sessions of clients", {NULL}},
	{"setting", "Cluster settings that were changed", {NULL}},
	{"signal", "Signals that no wait has consumed", {NULL}},
	{"step_result", "Results that can be reused", {NULL}},
	{"stored_file", "Stored files", {NULL}},
	{"stream", "Output streams of instances", {NULL}},
	{"stream_chunk", "Chunks of output streams", {NULL}},
	{"stream_writer", "Attempts that have written to output streams", {NULL}},
	{"subscription", "Subscriptions to topics", {"subscriber"}},
	{"task_build", "Builds that run plain tasks", {NULL}},
	{"task_request", "Internal: what the tasks of a definition ask for", {NULL}},
	{"timer", "Sleeps, pending retries and delayed starts", {NULL}},
	{"token", "Named tokens", {NULL}},
	{"topic", "Topics and their schemas", {NULL}},
	{"topic_client", "Publishers and subscribers, with their jobs", {NULL}},
	{"unit", "Sets of source files registered together", {NULL}},
	{"verdict", "Verdicts on the latest rollouts", {NULL}},
	{"volume", "Volumes and their nodes", {NULL}},
	{"waiting_part", "Writes that wait for a rollout", {NULL}},
	{"worker_build", "Builds with their numbers of tasks and instances", {NULL}},
	{"workflow_activity", "Instance counts by workflow and minute", {NULL}},
	{"workload", "Tasks and steps that run or wait", {NULL}},
	{NULL, NULL, {NULL}},
};

void table_listing_write(bool for_terminal, struct buffer *sql)
{
	buffer_append_string(sql, "WITH described(name, description, position) AS (VALUES ");
	for (int i = 0; tables[i].name != NULL; i++) {
		assert(strchr(tables[i].description, '\'') == NULL);
		buffer_format(sql, "%s('%s', '%s', %d)", i > 0 ? ", " : "", tables[i].name, tables[i].description, i);
	}
	buffer_format(sql,
	              "), listed AS (SELECT s.name, s.type,"
	              " (SELECT group_concat(name, ', ') FROM pragma_table_info(s.name)) AS columns"
	              " FROM (SELECT name, type FROM sqlite_schema"
	              "  UNION SELECT 'file_reference', 'view' FROM pragma_table_info('file_reference')) AS s"
	              " WHERE s.type IN ('table', 'view') AND s.name NOT LIKE 'sqlite%%')"
	              " SELECT name, type, %s FROM listed LEFT JOIN described USING (name)"
	              " ORDER BY iif(position < %d, position, NULL) NULLS LAST, name",
	              for_terminal ? "description, columns" : "columns, description", for_terminal ? COMMON_TABLES : 0);
}

/* Returns whether the word is the nearest so far. Its plural counts as the word itself. */
static bool is_nearer(struct suggestion *suggestion, const char *word)
{
	struct slice wanted = suggestion->wanted;
	uint32_t before = suggestion->distance;
	if (slice_is(wanted, word) ||
	    (wanted.data[wanted.size - 1] == 's' && slice_is((struct slice){wanted.data, wanted.size - 1}, word)))
		suggestion->distance = 0;
	else
		suggestion_try(suggestion, slice_of(word));
	return suggestion->distance < before;
}

const char *table_suggest(struct slice unknown)
{
	char lower[SUGGEST_NAME_SIZE_MAX];
	struct suggestion suggestion;
	const char *nearest = NULL;
	if (unknown.size == 0 || unknown.size > sizeof lower)
		return NULL;
	for (size_t i = 0; i < unknown.size; i++) {
		char letter = unknown.data[i];
		lower[i] = (char)(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter);
	}
	suggestion_init(&suggestion, (struct slice){lower, unknown.size});
	for (const struct table *table = tables; table->name != NULL; table++) {
		if (slice_is(suggestion.wanted, table->name))
			return NULL; /* The name is right, but the node is of an older release. */
		bool nearer = is_nearer(&suggestion, table->name);
		if (strncmp(table->name, WORKFLOW_PREFIX, strlen(WORKFLOW_PREFIX)) == 0)
			nearer |= is_nearer(&suggestion, table->name + strlen(WORKFLOW_PREFIX));
		for (size_t i = 0; i < SYNONYMS_MAX && table->synonyms[i] != NULL; i++)
			nearer |= is_nearer(&suggestion, table->synonyms[i]);
		if (nearer)
			nearest = table->name;
	}
	return nearest;
}
