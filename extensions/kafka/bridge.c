/* The Kafka extension's life cycle. All nodes that load it join an election, and the winner runs the bridge. The bridge
 * keeps nothing on its node: its positions are in Kafka and in the cluster, so any node can take over. If two nodes run
 * it for a moment, the only effect is duplicate messages. */
#include "bridge.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define TICK_MS 100
#define CONFIRMATION_POLL_MS 5
#define WARNING_INTERVAL_MS 5000
#define FAILURE_PAUSE_MS 5000
#define CLUSTER_SQL                                                                                             \
	"SELECT (SELECT 1 FROM setting WHERE name = 'paused' AND value = 'true'), value FROM meta WHERE key = " \
	"'cluster_id'"

static const char *const metric_names[METRICS] = {
	"active",          "position",     "events_missed", "assignments", "commands",
	"results_ignored", "dead_letters", "queued_bytes",  "errors",      "stalls",
};

void bridge_wake(void *bridge)
{
	clusterd_timer_set(((struct bridge *)bridge)->timer, 0);
}

void bridge_warn(struct bridge *bridge, const char *format, ...)
{
	char text[1024];
	va_list arguments;
	bridge->metrics[METRIC_ERRORS]++;
	if (bridge->now_ms < bridge->quiet_ms)
		return;
	bridge->quiet_ms = bridge->now_ms + WARNING_INTERVAL_MS;
	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING, "%s", text);
}

static void election_changed(void *context, enum clusterd_standing standing, uint64_t token,
                             const struct clusterd_error *error)
{
	struct bridge *bridge = context;
	(void)token;
	if (standing == CLUSTERD_LOST)
		clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING, "this node does not run the bridge: %s",
		                       error->text);
	bridge_wake(bridge);
}

static void join_election(struct bridge *bridge)
{
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	struct clusterd_node self;
	char name[TOPIC_NAME_SIZE];
	snprintf(name, sizeof name, "kafka.%s", bridge->options.prefix);
	clusterd_extension_self(bridge->extension, &self);
	options.name = name;
	options.value = self.name;
	options.value_size = strlen(self.name);
	options.ttl_ms = bridge->options.takeover_ms;
	options.changed = election_changed;
	options.context = bridge;
	bridge->contender = clusterd_campaign_create(bridge->client, &options);
}

static void leave_election(struct bridge *bridge)
{
	for (size_t i = 0; i < INPUT_TOPICS; i++) {
		reader_destroy(bridge->readers[i]);
		bridge->readers[i] = NULL;
	}
	calls_destroy(bridge->calls);
	results_destroy(bridge->results);
	connection_close(bridge->connection);
	clusterd_contender_destroy(bridge->contender);
	clusterd_request_cancel(bridge->cluster_query);
	bridge->cluster_query = NULL;
	bridge->cluster = CLUSTER_UNKNOWN;
	bridge->calls = NULL;
	bridge->results = NULL;
	bridge->connection = NULL;
	bridge->contender = NULL;
	bridge->campaign_ms = bridge->now_ms + (bridge->failed ? FAILURE_PAUSE_MS : RETRY_MS);
	bridge->failed = false;
	bridge->is_started = false;
	bridge->metrics[METRIC_ACTIVE] = 0;
}

static void activate(struct bridge *bridge)
{
	bridge->is_started = true;
	if (bridge->options.results)
		bridge->results = results_create(bridge);
	if (bridge->options.consumes[TOPIC_COMMAND])
		bridge->readers[TOPIC_COMMAND] = reader_create(bridge, TOPIC_COMMAND, command_handle);
}

/* A bridge that cannot use its prefix takes no calls, because their attempts would time out. */
static void serve_calls(struct bridge *bridge)
{
	bridge->calls = calls_create(bridge);
	if (bridge->calls != NULL)
		bridge->readers[TOPIC_SEQUENCE_REQUEST] = reader_create(bridge, TOPIC_SEQUENCE_REQUEST, calls_handle);
	else
		bridge->failed = true;
}

static void cluster_read(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct bridge *bridge = context;
	struct slice rows;
	bridge->cluster_query = NULL;
	bridge->cluster_query_ms = bridge->now_ms + RETRY_MS;
	bridge_wake(bridge);
	if (error != NULL) {
		bridge_warn(bridge, "cannot read the id of the cluster and the setting paused, retrying: %s",
		            error->text);
		return;
	}
	rows.data = clusterd_reply_value(reply, &rows.size);
	struct slice row = json_at(rows, 0);
	if (!value_is_string(json_at(row, 1)))
		return;
	char *id = value_unquote(json_at(row, 1));
	snprintf(bridge->cluster_id, sizeof bridge->cluster_id, "%s", id);
	free(id);
	bool paused = !slice_is(json_at(row, 0), "null");
	if (paused && bridge->cluster != CLUSTER_PAUSED)
		clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING,
		                       "the cluster is paused; the bridge starts when the setting paused is false");
	bridge->cluster = paused ? CLUSTER_PAUSED : CLUSTER_RUNNING;
}

/* A backup that is restored for a drill must not use the topics and offsets of the cluster that it was taken from. */
static bool may_start(struct bridge *bridge)
{
	if (bridge->cluster == CLUSTER_RUNNING)
		return true;
	if (bridge->cluster_query == NULL && bridge->now_ms >= bridge->cluster_query_ms)
		bridge->cluster_query = clusterd_query_begin(bridge->client, CLUSTER_SQL, NULL, 0, REQUEST_TIMEOUT_MS,
		                                             cluster_read, bridge);
	return false;
}

static void run_flows(struct bridge *bridge)
{
	if (bridge->connection == NULL)
		bridge->connection = connection_open(bridge, false);
	if (bridge->connection == NULL) {
		bridge->failed = true;
		return;
	}
	bool open = connection_run(bridge->connection);
	bridge->failed = connection_is_broken(bridge->connection);
	if (!open || bridge->failed)
		return;
	bridge->metrics[METRIC_ACTIVE] = !connection_meets_other_cluster(bridge->connection);
	if (bridge->metrics[METRIC_ACTIVE] == 0)
		return;
	if (!bridge->is_started)
		activate(bridge);
	if (bridge->calls == NULL && connection_may_use(bridge->connection, TOPIC_SEQUENCE_REQUEST))
		serve_calls(bridge);
	for (size_t i = 0; i < INPUT_TOPICS; i++) {
		if (bridge->readers[i] != NULL)
			reader_run(bridge->readers[i]);
	}
	if (bridge->results != NULL)
		results_run(bridge->results);
	if (bridge->calls != NULL)
		calls_run(bridge->calls);
}

static void run(void *context)
{
	struct bridge *bridge = context;
	bool confirming = bridge->calls != NULL && calls_unconfirmed(bridge->calls);
	bridge->now_ms = clusterd_extension_now_ms(bridge->extension);
	clusterd_timer_set(bridge->timer, confirming ? CONFIRMATION_POLL_MS : TICK_MS);
	if (bridge->contender == NULL && bridge->now_ms >= bridge->campaign_ms)
		join_election(bridge);
	if (bridge->contender != NULL) {
		enum clusterd_standing standing = clusterd_contender_standing(bridge->contender);
		if (standing == CLUSTERD_HOLDS && !bridge->failed && may_start(bridge))
			run_flows(bridge);
		standby_run(bridge);
		problems_run(bridge, standing == CLUSTERD_HOLDS);
		if (standing == CLUSTERD_LOST || bridge->failed)
			leave_election(bridge);
	}
	for (size_t i = 0; i < METRICS; i++)
		clusterd_extension_metric(bridge->extension, metric_names[i], bridge->metrics[i]);
}

static void stop(void *state)
{
	struct bridge *bridge = state;
	leave_election(bridge);
	clusterd_request_cancel(bridge->standby.request);
	problems_destroy(bridge->problems);
	options_finish(&bridge->options);
	free(bridge);
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	struct bridge *bridge = allocated(calloc(1, sizeof *bridge));
	bridge->extension = extension;
	int code = options_read(&bridge->options, extension, error);
	if (code == 0 && (bridge->client = clusterd_extension_client(extension)) == NULL)
		code = clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot create a client of this node");
	if (code != 0) {
		stop(bridge);
		return code;
	}
	const char *key; /* No option is a secret, because passwords belong in the properties file. */
	for (size_t i = 0; (key = clusterd_extension_option_key(extension, i)) != NULL; i++)
		clusterd_extension_show_option(extension, key);
	bridge->problems = problems_create(bridge);
	bridge->timer = clusterd_timer_create(extension, run, bridge);
	bridge_wake(bridge);
	*ret_state = bridge;
	return 0;
}

CLUSTERD_EXTENSION("1.0", start, stop);
