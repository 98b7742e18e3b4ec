/* Turns what holds up a topic into a problem of the cluster. A problem is a key under clusterd/problems/ with a lease, so
 * it ends by itself when this node fails or the extension is unloaded. */
#include "bridge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define SETTLE_MS 2000 /* Shorter failures cause no write. */
#define RENEWAL_MS 10000
#define STUCK_TTL_MS 30000 /* outlasts a restart of the bridge */
#define LOSS_TTL_MS (UINT64_C(24) * 3600 * 1000)
#define CAUSE_SIZE 400

#define STUCK_REMEDY "Correct the brokers, the topic or the bridge's properties. The bridge then continues by itself."
#define LOSS_REMEDY "Send those messages again, and keep the topic's retention above the longest outage of the bridge."
#define SLOTS_REMEDY "Check the consumers of that process, and load the bridge with the option process_concurrency."
#define PREFIX_REMEDY                                                                                              \
	"Load the bridge with another prefix. To take this one over, unload the bridge on each node, and load it " \
	"with take_over=%s."
#define OPTIONS_REMEDY "Load the bridge with the same options on each node. See: clusterctl extension list --node %s"

struct report {
	struct bridge *bridge;
	char key[TOPIC_NAME_SIZE + 128];
	char value[(STAGES + 2) * CAUSE_SIZE];
	bool is_stored;
	int64_t due_ms; /* when to write it; 0: not at all */
	struct clusterd_request *request;
};

struct problems {
	char causes[TOPICS][STAGES][CAUSE_SIZE];
	char client_error[CAUSE_SIZE];
	uint64_t lost[INPUT_TOPICS];
	struct report stuck[TOPICS], losses[INPUT_TOPICS], slots, prefix, options;
	bool lacks_slots, lacks_prefix, has_other_options;
};

struct problems *problems_create(struct bridge *bridge)
{
	struct problems *problems = allocated(calloc(1, sizeof *problems));
	for (size_t i = 0; i < TOPICS + INPUT_TOPICS; i++) {
		struct report *report = i < TOPICS ? &problems->stuck[i] : &problems->losses[i - TOPICS];
		report->bridge = bridge;
		report->is_stored = i < TOPICS; /* An earlier bridge may have left it. */
		snprintf(report->key, sizeof report->key, "clusterd/problems/kafka/%s%s",
		         bridge->options.topics[i % TOPICS], i < TOPICS ? "" : "/lost");
	}
	problems->slots = (struct report){.bridge = bridge, .is_stored = true};
	snprintf(problems->slots.key, sizeof problems->slots.key, "clusterd/problems/kafka/%s/slots",
	         bridge->options.topics[TOPIC_ASSIGNMENT]);
	problems->prefix = problems->options = (struct report){.bridge = bridge, .is_stored = true};
	snprintf(problems->prefix.key, sizeof problems->prefix.key, "clusterd/problems/kafka/%s/refused",
	         bridge->options.prefix);
	return problems;
}

void problems_destroy(struct problems *problems)
{
	if (problems == NULL)
		return;
	clusterd_request_cancel(problems->slots.request);
	clusterd_request_cancel(problems->prefix.request);
	clusterd_request_cancel(problems->options.request);
	for (size_t i = 0; i < TOPICS + INPUT_TOPICS; i++)
		clusterd_request_cancel((i < TOPICS ? &problems->stuck[i] : &problems->losses[i - TOPICS])->request);
	free(problems);
}

void problem_begin(struct bridge *bridge, enum topic topic, enum stage stage, const char *format, ...)
{
	char cause[CAUSE_SIZE];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(cause, sizeof cause, format, arguments);
	va_end(arguments);
	memcpy(bridge->problems->causes[topic][stage], cause, sizeof cause);
	bridge_warn(bridge, "%s", cause);
}

void problem_end(struct bridge *bridge, enum topic topic, enum stage stage)
{
	bridge->problems->causes[topic][stage][0] = '\0';
	if (stage == STAGE_LOOKUP)
		bridge->problems->client_error[0] = '\0';
}

bool problem_is_known(const struct bridge *bridge, enum topic topic, enum stage stage)
{
	return bridge->problems->causes[topic][stage][0] != '\0';
}

void problems_note_client_error(struct bridge *bridge, const char *text)
{
	snprintf(bridge->problems->client_error, CAUSE_SIZE, "%s", text);
}

void problems_note_loss(struct bridge *bridge, enum topic topic, const struct loss *loss)
{
	struct report *report = &bridge->problems->losses[topic];
	char cause[CAUSE_SIZE];
	bridge->problems->lost[topic] += loss->count;
	snprintf(
		cause, sizeof cause,
		"%" PRIu64 " messages of %s were deleted before the bridge read them; the last were at offsets %" PRId64
		" to %" PRId64 " of partition %" PRId32,
		bridge->problems->lost[topic], bridge->options.topics[topic], loss->first, loss->last, loss->partition);
	clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING, "%s", cause);
	snprintf(report->value, sizeof report->value, "%s\n" LOSS_REMEDY, cause);
	report->due_ms = bridge->now_ms;
}

void problem_begin_slots(struct bridge *bridge, const char *holder, size_t held, const char *waiting)
{
	struct report *report = &bridge->problems->slots;
	bridge->problems->lacks_slots = true;
	snprintf(report->value, sizeof report->value,
	         "calls of %s hold %zu of the bridge's %" PRIu64 " slots, and none is free for %s\n" SLOTS_REMEDY,
	         holder, held, bridge->options.concurrency, waiting);
}

void problem_end_slots(struct bridge *bridge)
{
	bridge->problems->lacks_slots = false;
}

void problem_begin_prefix(struct bridge *bridge, const char *owner)
{
	struct report *report = &bridge->problems->prefix;
	snprintf(report->value, sizeof report->value,
	         "the bridge does not run, because another cluster, %s, uses the prefix %s\n" PREFIX_REMEDY, owner,
	         bridge->options.prefix, owner);
	if (!bridge->problems->lacks_prefix) {
		const char *remedy = strchr(report->value, '\n');
		clusterd_extension_log(bridge->extension, CLUSTERD_LOG_ERROR, "%.*s. %s", (int)(remedy - report->value),
		                       report->value, remedy + 1);
	}
	bridge->problems->lacks_prefix = true;
}

void problem_end_prefix(struct bridge *bridge)
{
	bridge->problems->lacks_prefix = false;
}

void problem_begin_options(struct bridge *bridge, struct slice own, struct slice other)
{
	struct report *report = &bridge->problems->options;
	struct clusterd_node self;
	clusterd_extension_self(bridge->extension, &self);
	bridge->problems->has_other_options = true;
	snprintf(report->value, sizeof report->value,
	         "%s would take the bridge over with %.*s, but it runs with %.*s\n" OPTIONS_REMEDY, self.name,
	         (int)(own.size < CAUSE_SIZE ? own.size : CAUSE_SIZE), own.data,
	         (int)(other.size < CAUSE_SIZE ? other.size : CAUSE_SIZE), other.data, self.name);
}

void problem_end_options(struct bridge *bridge)
{
	bridge->problems->has_other_options = false;
}

static void written(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct report *report = context;
	(void)reply;
	report->request = NULL;
	if (error != NULL && report->is_stored)
		report->due_ms = report->bridge->now_ms + RETRY_MS;
}

static void granted(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct report *report = context;
	if (error != NULL)
		written(report, reply, error);
	else
		report->request = clusterd_key_put_begin(report->bridge->client, report->key, report->value,
		                                         strlen(report->value), clusterd_reply_lease(reply),
		                                         CLUSTERD_ALWAYS, REQUEST_TIMEOUT_MS, written, report);
}

static void store_if_due(struct report *report, uint64_t ttl_ms, int64_t next_ms)
{
	if (report->request != NULL || report->due_ms == 0 || report->bridge->now_ms < report->due_ms)
		return;
	report->due_ms = next_ms;
	report->is_stored = true;
	report->request = clusterd_lease_grant_begin(report->bridge->client, ttl_ms, "kafka", REQUEST_TIMEOUT_MS,
	                                             granted, report);
}

static void update_key(struct report *report, bool is_problem)
{
	struct bridge *bridge = report->bridge;
	if (is_problem) {
		report->due_ms = report->due_ms != 0 ? report->due_ms : bridge->now_ms + SETTLE_MS;
		store_if_due(report, STUCK_TTL_MS, bridge->now_ms + RENEWAL_MS);
	} else if (report->request == NULL) {
		if (report->is_stored)
			report->request = clusterd_key_delete_begin(bridge->client, report->key, CLUSTERD_ALWAYS,
			                                            REQUEST_TIMEOUT_MS, written, report);
		report->is_stored = false;
		report->due_ms = 0;
	}
}

static void review_topic(struct bridge *bridge, enum topic topic)
{
	struct problems *problems = bridge->problems;
	struct report *report = &problems->stuck[topic];
	int size = 0;
	for (enum stage stage = 0; stage < STAGES; stage++)
		if (problem_is_known(bridge, topic, stage))
			size += sprintf(report->value + size, "%s%s", size != 0 ? "; " : "",
			                problems->causes[topic][stage]);
	if (size != 0) {
		sprintf(report->value + size, "%s%s\n" STUCK_REMEDY,
		        problems->client_error[0] != '\0' ? "; the client's last error: " : "", problems->client_error);
	}
	update_key(report, size != 0);
}

/* Each node has its own key for this problem. */
static void review_options(struct bridge *bridge)
{
	struct report *report = &bridge->problems->options;
	struct clusterd_node self;
	clusterd_extension_self(bridge->extension, &self);
	snprintf(report->key, sizeof report->key, "clusterd/problems/kafka/%s/options/%s", bridge->options.prefix,
	         self.name);
	update_key(report, bridge->problems->has_other_options);
}

void problems_run(struct bridge *bridge, bool holds_election)
{
	for (enum topic topic = 0; topic < TOPICS && holds_election; topic++)
		review_topic(bridge, topic);
	if (holds_election) {
		problem_end_options(bridge);
		update_key(&bridge->problems->slots, bridge->problems->lacks_slots);
		update_key(&bridge->problems->prefix, bridge->problems->lacks_prefix);
	}
	review_options(bridge);
	for (size_t i = 0; i < INPUT_TOPICS; i++)
		store_if_due(&bridge->problems->losses[i], LOSS_TTL_MS, 0);
}
