/* Serves /metrics in the Prometheus text format. Most metrics are fields of the node's status under another name. Every
 * label has a fixed set of values, except the names of jobs, workflows and steps, whose numbers are limited.
 * A caller in a namespace gets only the series of that namespace's names. The others add up the work of all. */
#include "base/json_reader.h"
#include "http/internal.h"
#include "node/metrics.h"
#include "records/problem_owner.h"

#define JOBS_MAX 1000

struct status_metric {
	const char *field;
	const char *name; /* A name that ends in _total is a counter. */
	const char *help;
};

/* clang-format off */
static const struct status_metric status_metrics[] = {
	{"ready", "clusterd_ready", "Whether the node is the leader or has caught up with it."},
	{"term", "clusterd_raft_term", "The current Raft term."},
	{"last_index", "clusterd_raft_last_index", "The index of the last entry in this node's log."},
	{"commit_index", "clusterd_raft_commit_index", "The index of the last entry known to be committed."},
	{"applied_index", "clusterd_raft_applied_index", "The index of the last entry applied."},
	{"apply_lag", "clusterd_raft_apply_lag_entries", "Entries that are committed but not yet applied."},
	{"quorum", "clusterd_raft_quorum_voters", "The number of voters that make a majority."},
	{"elections", "clusterd_raft_elections_total", "Elections that this node has started."},
	{"snapshots_installed", "clusterd_raft_snapshots_installed_total", "Snapshots received from a leader."},
	{"log_entries", "clusterd_raft_proposed_entries_total", "Entries that this node has proposed as the leader."},
	{"machine_version", "clusterd_state_machine_version", "The state machine version that the cluster uses."},
	{"members_live", "clusterd_members_live", "Members that this node believes to be alive."},
	{"members_dead", "clusterd_members_gone", "Members that have failed or left and are not yet forgotten."},
	{"gossip_suspicions", "clusterd_gossip_suspicions_total", "Times that this node has suspected a member."},
	{"calls_waiting", "clusterd_calls_waiting", "Calls that wait to be dispatched or for their job, on the leader."},
	{"calls_running", "clusterd_calls_running", "Calls that are running, on the leader."},
	{"tasks", "clusterd_tasks_running", "Tasks of jobs that are running on this node."},
	{"tasks_waiting", "clusterd_tasks_waiting", "Tasks of jobs that wait to be placed, on the leader."},
	{"leases", "clusterd_leases", "Leases in the cluster."},
	{"requests", "clusterd_requests_total", "Requests received, natively or over HTTP."},
	{"requests_busy", "clusterd_requests_rejected_total", "Requests rejected by backpressure."},
	{"requests_waiting", "clusterd_requests_waiting", "Requests that wait for their response."},
	{"log_bytes", "clusterd_raft_log_bytes", "The size of the Raft log on disk."},
	{"catalog_wal_bytes", "clusterd_catalog_wal_bytes", "The size of the catalog's SQLite WAL."},
	{"disk_free_bytes", "clusterd_disk_free_bytes", "Free space in the data directory's file system."},
	{"volume_free_bytes", "clusterd_volume_disk_free_bytes", "Free space in the file system of the volumes."},
	{"resident_bytes", "process_resident_memory_bytes", "Resident memory size in bytes."},
};
/* clang-format on */

static void describe(struct buffer *out, const char *name, const char *type, const char *help)
{
	buffer_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void write_gauge(struct buffer *out, const char *name, const char *help, double value)
{
	describe(out, name, "gauge", help);
	buffer_format(out, "%s %.15g\n", name, value);
}

static void write_counters(struct buffer *out, const char *name, const char *help, const char *label,
                           const char *const *values, const uint64_t *counts, size_t size)
{
	describe(out, name, "counter", help);
	for (size_t i = 0; i < size; i++)
		buffer_format(out, "%s{%s=\"%s\"} %" PRIu64 "\n", name, label, values[i], counts[i]);
}

/* `label` is empty, or NAME="VALUE". */
static void write_buckets(struct buffer *out, const char *name, const char *label, const struct histogram *histogram)
{
	const char *comma = label[0] != '\0' ? "," : "";
	const char *open = label[0] != '\0' ? "{" : "";
	const char *close = label[0] != '\0' ? "}" : "";
	uint64_t total = 0;
	for (size_t i = 0; i < HISTOGRAM_BOUNDS; i++) {
		total += histogram->counts[i];
		buffer_format(out, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, label, comma,
		              (double)histogram_bounds_us[i] / 1e6, total);
	}
	total += histogram->counts[HISTOGRAM_BOUNDS];
	buffer_format(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, label, comma, total);
	buffer_format(out, "%s_sum%s%s%s %.6f\n", name, open, label, close, (double)histogram->sum_us / 1e6);
	buffer_format(out, "%s_count%s%s%s %" PRIu64 "\n", name, open, label, close, total);
}

static void write_histogram(struct buffer *out, const char *name, const char *help, const struct histogram *histogram)
{
	describe(out, name, "histogram", help);
	write_buckets(out, name, "", histogram);
}

static const char *format_label(struct buffer *text, const char *label, const char *value)
{
	buffer_clear(text);
	buffer_format(text, "%s=\"", label);
	for (; *value != '\0'; value++) {
		if (*value == '\\' || *value == '"' || *value == '\n')
			buffer_append_char(text, '\\');
		buffer_append_char(text, *value == '\n' ? 'n' : *value);
	}
	buffer_append_char(text, '"');
	return buffer_string(text);
}

/* Whether the caller sees the series of this stored name. An empty namespace stands for all. */
static bool has_name(const char *namespace, struct slice name)
{
	return namespace[0] == '\0' ||
	       (slice_equal(name_prefix(name), namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0})) &&
	        !slice_is(name, METRIC_OTHER_NAMES));
}

static struct slice shown_name(const char *namespace, struct slice name)
{
	return namespace[0] != '\0' ? name_short(name) : name;
}

static const char *label_of(struct buffer *text, const char *label, const char *namespace,
                            const struct named_metrics *named)
{
	return format_label(text, label, shown_name(namespace, slice_of(named->name)).data);
}

/* Runs the next statement for each entry of the table that the caller sees. */
#define EACH_NAMED(named, table, namespace)                                                      \
	for (const struct named_metrics *named = (table); named != NULL; named = named->hh.next) \
		if (has_name(namespace, slice_of(named->name)))

/* A counter and a histogram that have a series for each name. */
struct named_family {
	const char *label;
	const char *const *outcomes;
	const char *counter, *counter_help;
	const char *histogram, *histogram_help;
};

static void write_named(struct buffer *out, const char *namespace, const struct named_family *family,
                        const struct named_metrics *table)
{
	struct buffer text = BUFFER_EMPTY;
	describe(out, family->counter, "counter", family->counter_help);
	EACH_NAMED(named, table, namespace)
	{
		const char *label = label_of(&text, family->label, namespace, named);
		for (size_t i = 0; i < METRIC_OUTCOMES; i++)
			buffer_format(out, "%s{%s,outcome=\"%s\"} %" PRIu64 "\n", family->counter, label,
			              family->outcomes[i], named->outcomes[i]);
	}
	describe(out, family->histogram, "histogram", family->histogram_help);
	EACH_NAMED(named, table, namespace)
	write_buckets(out, family->histogram, label_of(&text, family->label, namespace, named), &named->duration);
	buffer_finish(&text);
}

static void write_by_name(struct buffer *out, const char *namespace, const struct node_metrics *metrics)
{
	static const struct named_family workflows = {
		"workflow",
		workflow_outcomes,
		"clusterd_workflow_instances_total",
		"Instances of a workflow that finished while this node led.",
		"clusterd_workflow_duration_seconds",
		"The time from the start of an instance to its end.",
	};
	static const struct named_family steps = {
		"step",
		call_outcomes,
		"clusterd_step_attempts_total",
		"Attempts of a step that finished while this node led.",
		"clusterd_step_duration_seconds",
		"The time from dispatching an attempt of a step to applying its result.",
	};
	static const struct named_family runs = {
		"run",
		call_outcomes,
		"clusterd_run_attempts_total",
		"Attempts of a ctx.run that finished while this node led.",
		"clusterd_run_duration_seconds",
		"The time from dispatching an attempt of a ctx.run to applying its result.",
	};
	write_named(out, namespace, &workflows, metrics->by_workflow);
	write_named(out, namespace, &steps, metrics->by_step);
	write_named(out, namespace, &runs, metrics->by_run);
}

static bool field_is(struct slice status, const char *field, const char *json)
{
	struct slice value;
	return json_member(status, slice_of(field), &value) && slice_is(value, json);
}

static void write_status(struct buffer *out, struct slice status)
{
	for (size_t i = 0; i < sizeof status_metrics / sizeof status_metrics[0]; i++) {
		const struct status_metric *metric = &status_metrics[i];
		struct slice value;
		if (!json_member(status, slice_of(metric->field), &value) || json_kind(value) == JSON_NULL)
			continue;
		if (json_kind(value) != JSON_NUMBER)
			value = json_kind(value) == JSON_TRUE ? SLICE("1") : SLICE("0");
		describe(out, metric->name, strstr(metric->name, "_total") != NULL ? "counter" : "gauge", metric->help);
		buffer_format(out, "%s %.*s\n", metric->name, SLICE_ARGS(value));
	}
	write_gauge(out, "clusterd_server", "Whether the node is a server rather than an agent.",
	            field_is(status, "role", "\"server\""));
	write_gauge(out, "clusterd_raft_is_leader", "Whether the node is the leader.",
	            field_is(status, "state", "\"primary\""));
	write_gauge(out, "clusterd_raft_has_leader", "Whether the node knows a leader.",
	            !field_is(status, "state", "\"inactive\""));
	write_gauge(out, "clusterd_problem", "Whether `clusterctl status` reports a problem.",
	            !field_is(status, "problem", "\"\""));
}

static void write_versions(struct buffer *out, struct slice status)
{
	struct json_iterator versions;
	struct slice key;
	struct slice value = SLICE("\"\"");
	json_member(status, SLICE("version"), &value);
	describe(out, "clusterd_build_info", "gauge", "Always 1; the label is the version that this node runs.");
	buffer_format(out, "clusterd_build_info{version=%.*s} 1\n", SLICE_ARGS(value));
	if (!json_member(status, SLICE("member_versions"), &value))
		return;
	describe(out, "clusterd_members_by_version", "gauge", "Live members, by the version that they run.");
	json_iterate(&versions, value);
	while (json_next(&versions, &key, &value))
		buffer_format(out, "clusterd_members_by_version{version=\"%.*s\"} %.*s\n", SLICE_ARGS(key),
		              SLICE_ARGS(value));
}

/* Extensions name their own metrics, and do not say which are counters. */
static void write_extensions(struct buffer *out, struct slice status)
{
	const struct slice prefix = SLICE("extension_");
	struct json_iterator fields;
	struct slice key;
	struct slice value;
	json_iterate(&fields, status);
	while (json_next(&fields, &key, &value)) {
		if (key.size <= prefix.size || memcmp(key.data, prefix.data, prefix.size) != 0)
			continue;
		char *name = mem_format("clusterd_%.*s", SLICE_ARGS(key));
		describe(out, name, "untyped", "Reported by an extension.");
		buffer_format(out, "%s %.*s\n", name, SLICE_ARGS(value));
		mem_free(name);
	}
}

static void write_work(struct buffer *out, const struct node *node)
{
	const struct node_metrics *metrics = node_metrics(node);
	write_counters(out, "clusterd_workflows_finished_total",
	               "Workflow instances that finished while this node led.", "outcome", workflow_outcomes,
	               metrics->workflows, METRIC_OUTCOMES);
	write_counters(out, "clusterd_workflow_requests_total",
	               "Requests to workflow instances that were settled while this node led.", "outcome",
	               request_outcomes, metrics->requests, METRIC_REQUEST_OUTCOMES);
	write_counters(out, "clusterd_call_attempts_total", "Attempts of calls that finished while this node led.",
	               "outcome", call_outcomes, metrics->calls, METRIC_OUTCOMES);
	write_counters(out, "clusterd_tasks_finished_total", "Tasks of jobs that finished while this node led.",
	               "outcome", task_outcomes, metrics->tasks, METRIC_OUTCOMES);
	write_histogram(out, "clusterd_call_duration_seconds",
	                "The time from dispatching an attempt to applying its result.", &metrics->call_duration);
}

static void write_waits(struct buffer *out, const char *namespace, struct node *node)
{
	struct buffer text = BUFFER_EMPTY;
	msec longest = node_measure_waits(node);
	if (namespace[0] == '\0') {
		write_gauge(out, "clusterd_calls_oldest_wait_seconds",
		            "How long the oldest queued call has waited, on the leader.", (double)longest / 1000);
		write_gauge(out, "clusterd_jobs_oldest_wait_seconds",
		            "How long the oldest batch job that runs no step has waited to start, on the leader.",
		            (double)node_longest_job_wait(node) / 1000);
	}
	const struct named_metrics *table = node_metrics(node)->by_wait;
	describe(out, "clusterd_step_calls_waiting", "gauge", "Calls of a step that wait to start, on the leader.");
	EACH_NAMED(named, table, namespace)
	buffer_format(out, "clusterd_step_calls_waiting{%s} %" PRIu64 "\n", label_of(&text, "step", namespace, named),
	              named->waiting);
	describe(out, "clusterd_step_oldest_wait_seconds", "gauge", "How long the oldest of them has waited.");
	EACH_NAMED(named, table, namespace)
	buffer_format(out, "clusterd_step_oldest_wait_seconds{%s} %.3f\n", label_of(&text, "step", namespace, named),
	              (double)named->longest_wait / 1000);
	buffer_finish(&text);
}

static void write_backlogs(struct buffer *out, const char *namespace, struct node *node)
{
	struct buffer text = BUFFER_EMPTY;
	node_measure_backlogs(node);
	describe(out, "clusterd_workflow_backlog", "gauge", "Instances that are delayed or queued, on the leader.");
	EACH_NAMED(named, node_metrics(node)->by_backlog, namespace)
	{
		const char *label = label_of(&text, "workflow", namespace, named);
		buffer_format(out, "clusterd_workflow_backlog{%s,phase=\"delayed\"} %" PRIu64 "\n", label,
		              named->delayed);
		buffer_format(out, "clusterd_workflow_backlog{%s,phase=\"queued\"} %" PRIu64 "\n", label,
		              named->queued);
	}
	buffer_finish(&text);
}

static void write_events(struct buffer *out, const struct node *node)
{
	describe(out, "clusterd_events_emitted_total", "counter", "Events that the cluster has logged, on the leader.");
	buffer_format(out, "clusterd_events_emitted_total %" PRIu64 "\n", node_events_emitted(node));
}

/* No character in the name of a job needs escaping. */
static void write_jobs(struct buffer *out, const char *namespace, const struct node *node)
{
	static const char *const families[][2] = {
		{"clusterd_job_tasks_desired", "Tasks that a service or system job should have."},
		{"clusterd_job_tasks_healthy", "Tasks of a service or system job that are running and healthy."},
		{"clusterd_job_task_failures_total", "Tasks of a service or system job that have failed."},
		{"clusterd_job_last_run_failed", "Whether the last finished run of a periodic job failed."},
		{"clusterd_job_last_success_timestamp_seconds", "When a run of a periodic job last completed, or 0."},
	};
	struct job_metrics *jobs = mem_array(JOBS_MAX, sizeof *jobs);
	size_t total = node_job_metrics(node, jobs, JOBS_MAX);
	size_t count = total < JOBS_MAX ? total : JOBS_MAX;
	for (size_t family = 0; family < sizeof families / sizeof *families; family++) {
		describe(out, families[family][0], family == 2 ? "counter" : "gauge", families[family][1]);
		for (const struct job_metrics *job = jobs; job < jobs + count; job++) {
			const int64_t values[] = {job->desired, job->healthy, job->failures, job->last_failed,
			                          job->last_success_ms / 1000};
			if (job->periodic == (family >= 3) && has_name(namespace, job->name))
				buffer_format(out, "%s{name=\"%.*s\"} %" PRId64 "\n", families[family][0],
				              SLICE_ARGS(shown_name(namespace, job->name)), values[family]);
		}
	}
	write_gauge(out, "clusterd_jobs_omitted", "Jobs without metrics of their own, because there are too many.",
	            (double)(total - count));
	mem_free(jobs);
}

static void write_usage(struct buffer *out, const char *namespace, struct slice usage)
{
	/* The list and member of the response, the metric, and its help. */
	static const char *const families[][4] = {
		{"nodes", "cpu", "clusterd_node_cpu_cores", "CPU cores in use on this machine."},
		{"nodes", "memory", "clusterd_node_memory_bytes", "Memory in use on this machine, without caches."},
		{"nodes", "disk", "clusterd_node_disk_bytes", "Used space in the data directory's file system."},
		{"jobs", "cpu", "clusterd_job_cpu_cores", "CPU cores that a job's tasks use on this node."},
		{"jobs", "memory", "clusterd_job_memory_bytes", "Memory that a job's tasks use on this node."},
		{"jobs", "disk", "clusterd_job_disk_bytes", "The size of a job's files and volumes on this node."},
	};
	struct buffer name = BUFFER_EMPTY;
	for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
		bool is_of_job = strcmp(families[i][0], "jobs") == 0;
		if (!is_of_job && namespace[0] != '\0')
			continue;
		describe(out, families[i][2], "gauge", families[i][3]);
		JSON_EACH (row, json_get(usage, families[i][0])) {
			struct slice job = slice_of(json_text(json_get(row, "job"), &name));
			struct slice value = json_get(row, families[i][1]);
			if (!is_of_job)
				buffer_format(out, "%s %.*s\n", families[i][2], SLICE_ARGS(value));
			else if (has_name(namespace, job))
				buffer_format(out, "%s{name=\"%.*s\"} %.*s\n", families[i][2],
				              SLICE_ARGS(shown_name(namespace, job)), SLICE_ARGS(value));
		}
	}
	buffer_finish(&name);
}

struct problem_series {
	struct buffer *out;
	const char *namespace;
	bool of_acknowledgements;
	size_t count;
};

static void write_problem_series(const struct problem_series *series, const struct problem_row *row)
{
	struct buffer label = BUFFER_EMPTY;
	msec time = series->of_acknowledgements ? row->acknowledged_until_ms : row->since_ms;
	if (row->ended_ms != 0 || (series->of_acknowledgements && time == 0))
		return;
	struct buffer subject = BUFFER_EMPTY;
	namespace_omit(namespace_prefix(series->namespace, (char[NAME_PREFIX_SIZE]){0}), row->subject, &subject);
	buffer_format(series->out, "clusterd_problem_%s_seconds{kind=\"%.*s\",%s,severity=\"%.*s\"} %" PRId64 "\n",
	              series->of_acknowledgements ? "acknowledged_until" : "start_time", SLICE_ARGS(row->kind),
	              format_label(&label, "subject", buffer_string(&subject)), SLICE_ARGS(row->severity), time / 1000);
	buffer_finish(&subject);
	buffer_finish(&label);
}

static void write_problem(void *context, const struct problem_row *row)
{
	struct problem_series *series = context;
	struct problem_row alias;
	struct slice prefix = namespace_prefix(series->namespace, (char[NAME_PREFIX_SIZE]){0});
	if (series->namespace[0] != '\0' &&
	    (!slice_equal(problem_prefix(row->subject), prefix) || problem_is_of_cluster(row->kind, row->subject)))
		return;
	series->count += row->ended_ms == 0;
	write_problem_series(series, row);
	if (problem_row_alias(row, &alias))
		write_problem_series(series, &alias);
}

static void write_problems(struct buffer *out, const char *namespace, const struct node *node)
{
	struct problem_series series = {.out = out, .namespace = namespace};
	describe(out, "clusterd_problem_acknowledged_until_seconds", "gauge", "Until when a problem is acknowledged.");
	node_visit_problems(node, write_problem, &(struct problem_series){out, namespace, .of_acknowledgements = true});
	describe(out, "clusterd_problem_start_time_seconds", "gauge", "When each problem of the cluster began.");
	if (node_visit_problems(node, write_problem, &series))
		write_gauge(out, "clusterd_problems", "Problems of the cluster, on a server that is ready.",
		            (double)series.count);
}

static void write_node(struct buffer *out, const struct http *http, struct slice status)
{
	static const char *const classes[] = {"2xx", "3xx", "4xx", "5xx"};
	write_status(out, status);
	write_versions(out, status);
	write_extensions(out, status);
	write_work(out, http->node);
	write_events(out, http->node);
	write_histogram(out, "clusterd_problem_search_duration_seconds",
	                "The time that the leader takes to find the problems.",
	                &node_metrics(http->node)->problem_looks);
	write_histogram(out, "clusterd_raft_fsync_duration_seconds",
	                "The time to write and sync a batch of log entries.", http->options.sync_times);
	write_histogram(out, "clusterd_raft_apply_duration_seconds",
	                "The time to apply a batch of entries, or to start a commit of the catalog.",
	                http->options.apply_times);
	write_histogram(out, "clusterd_loop_stall_duration_seconds",
	                "How long the event loop was busy without a break.", loop_stalls(http->loop));
	write_counters(out, "clusterd_http_responses_total", "HTTP responses sent.", "status", classes,
	               http->responses + 2, 4);
	write_gauge(out, "clusterd_http_connections", "Open HTTP connections.", listener_connections(http));
	write_gauge(out, "clusterd_http_event_streams", "Open event streams.",
	            (uint32_t)http->pools.event_streams.used);
	write_gauge(out, "clusterd_http_workers", "Workers that poll this node over HTTP.", workers_count(http));
}

static void reply_metrics(struct exchange *exchange, const Clusterd__Wire__Response *, struct slice payload)
{
	const struct http *http = exchange->http;
	const char *namespace = exchange->namespace;
	struct buffer *out = &exchange->out;
	if (namespace[0] == '\0')
		write_node(out, http, payload);
	write_waits(out, namespace, http->node);
	write_backlogs(out, namespace, http->node);
	write_by_name(out, namespace, node_metrics(http->node));
	write_jobs(out, namespace, http->node);
	write_usage(out, namespace, buffer_slice(http->options.usage));
	write_problems(out, namespace, http->node);
	reply_bytes(exchange, 200, "text/plain; version=0.0.4; charset=utf-8", buffer_slice(out));
}

static void get_metrics(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_metrics);
}

/* clang-format off */
const struct route metrics_routes[] = {
	{"GET", "/metrics", "getMetrics", "Read this node's metrics in the Prometheus text format", get_metrics,
	 .request = BODY(STATUS), .permission = PERMISSION_VIEW, .response = "text/plain"},
	{.method = NULL},
};
/* clang-format on */
