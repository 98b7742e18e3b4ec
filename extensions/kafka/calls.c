/* Serves processes through Kafka. The bridge is an ordinary worker of the cluster: it publishes each call that it gets
 * on the Assignment topic, and answers it with the matching message of the SequenceRequest topic.
 *
 * The id of a call is INSTANCE.REF.ATTEMPT.CLUSTER. A new or restored cluster has a new id, so it ignores the answers to
 * the calls of another one. Release 0.10 left the cluster out. Such an id counts only for a call that this cluster had
 * made before its upgrade.
 *
 * An output is accepted from any attempt of a call, so work that was done during a takeover is kept. An error or a
 * heartbeat counts only for its own attempt, so that a duplicate cannot use up the retries. So does a malformed
 * result, which fails its attempt.
 *
 * The cluster limits the calls of a worker as a whole. With process_concurrency, each process therefore has its own. */
#include "bridge.h"

#include "catalog/event_queries.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#define UNMATCHED_WAIT_MS 30000    /* for an open call to reach this worker */
#define ATTEMPT_NUMBER_MASK 0xFFFF /* the higher bits of an attempt are the term of the leader */

enum { CALL, OUTPUT, METADATA, ERROR, RETRY, HEARTBEAT, MEMBERS };
static const char *const names[] = {"call", "output", "metadata", "error", "retry", "heartbeat", NULL};

struct call_key {
	uint64_t instance;
	uint64_t ref;
};

/* Exists until the call has ended and the producer no longer refers to `delivery`. */
struct assignment {
	struct calls *calls;
	struct call_key key;
	size_t process;             /* its index in `offers` */
	struct clusterd_call *call; /* NULL: it has ended */
	enum { UNSENT, SENDING, SENT } state;
	int64_t due_ms;
	struct delivery delivery;
	TAILQ_ENTRY(assignment) entry;
	UT_hash_handle hh;
};

struct worker {
	struct calls *calls;
	struct clusterd_worker *handle;
	bool is_failing;
};

struct calls {
	struct bridge *bridge;
	struct worker *workers;
	size_t worker_count;
	struct slots slots;
	TAILQ_HEAD(, assignment) assignments;
	struct assignment *open; /* by key */
};

static void assignment_free(struct assignment *assignment)
{
	TAILQ_REMOVE(&assignment->calls->assignments, assignment, entry);
	free(assignment);
}

/* Returns the call, for the caller to answer. */
static struct clusterd_call *assignment_end(struct assignment *assignment)
{
	struct clusterd_call *call = assignment->call;
	HASH_DELETE(hh, assignment->calls->open, assignment);
	assignment->calls->slots.held[assignment->process]--;
	assignment->call = NULL;
	if (assignment->state != SENDING)
		assignment_free(assignment);
	return call;
}

static void assignment_delivered(void *context, enum outcome outcome)
{
	struct assignment *assignment = context;
	assignment->state = outcome == OUTCOME_STORED ? SENT : UNSENT;
	assignment->calls->bridge->metrics[METRIC_ASSIGNMENTS] += outcome == OUTCOME_STORED;
	if (assignment->call == NULL)
		assignment_free(assignment);
	else if (outcome == OUTCOME_TOO_LARGE)
		clusterd_call_fail(assignment_end(assignment),
		                   "the arguments do not fit in a Kafka message; raise the topic's max.message.bytes",
		                   true);
}

/* Returns false if the producer takes no more for now. */
static bool assignment_send(struct assignment *assignment)
{
	struct bridge *bridge = assignment->calls->bridge;
	const struct clusterd_call *call = assignment->call;
	char key[48];
	char *value;
	snprintf(key, sizeof key, "%" PRIu64 ".%" PRIu64, assignment->key.instance, assignment->key.ref);
	int size = asprintf(
		&value,
		"{\"call\":\"%s.%" PRIu64 ".%s\",\"instance\":%" PRIu64 ",\"ref\":%" PRIu64 ",\"attempt\":%" PRIu64
		",\"process\":\"%s\",\"timeout_ms\":%" PRIu64 ",\"heartbeat_ms\":%" PRIu64 ",\"input\":%s}",
		key, clusterd_call_attempt(call), bridge->cluster_id, assignment->key.instance, assignment->key.ref,
		clusterd_call_attempt(call) & ATTEMPT_NUMBER_MASK, clusterd_call_process(call),
		clusterd_call_timeout_ms(call), clusterd_call_heartbeat_ms(call), clusterd_call_arguments(call, NULL));
	if (size < 0)
		abort();
	struct output output = {
		TOPIC_ASSIGNMENT, {key, strlen(key)}, {value, (size_t)size}, NULL, &assignment->delivery};
	bool accepted = true;
	flatten_lines(value);
	if (output.value.size > bridge->options.value_max) {
		clusterd_call_fail(assignment_end(assignment),
		                   "the arguments do not fit in a Kafka message; raise the property message.max.bytes",
		                   true);
	} else if (connection_send(bridge->connection, &output)) {
		assignment->state = SENDING;
		assignment->due_ms = bridge->now_ms + RETRY_MS;
	} else {
		accepted = false;
	}
	free(value);
	return accepted;
}

static void called(void *context, struct clusterd_call *call)
{
	struct calls *calls = ((struct worker *)context)->calls;
	struct assignment *assignment = allocated(calloc(1, sizeof *assignment));
	struct input *input;
	assignment->calls = calls;
	assignment->key = (struct call_key){clusterd_call_instance(call), clusterd_call_reference(call)};
	assignment->call = call;
	assignment->process = options_find_process(&calls->bridge->options, clusterd_call_process(call));
	assert(assignment->process < calls->bridge->options.offer_count);
	calls->slots.held[assignment->process]++;
	assignment->delivery = (struct delivery){.done = assignment_delivered, .context = assignment};
	clusterd_call_set_data(call, assignment);
	TAILQ_INSERT_TAIL(&calls->assignments, assignment, entry);
	HASH_ADD(hh, calls->open, key, sizeof assignment->key, assignment);
	/* Its output may be here already. The reader runs first, so the call is then not published again. */
	TAILQ_FOREACH (input, &calls->bridge->readers[TOPIC_SEQUENCE_REQUEST]->inputs, entry) {
		if (input->state == INPUT_PENDING && input->instance == assignment->key.instance)
			input->due_ms = 0;
	}
	bridge_wake(calls->bridge);
}

static void abandoned(void *context, struct clusterd_call *call)
{
	(void)context;
	assignment_end(clusterd_call_data(call));
}

static void connection_changed(void *context, const struct clusterd_error *error)
{
	struct worker *worker = context;
	struct calls *calls = worker->calls;
	bool any_fails = false;
	worker->is_failing = error != NULL;
	for (size_t i = 0; i < calls->worker_count; i++)
		any_fails |= calls->workers[i].is_failing;
	if (error != NULL)
		problem_begin(calls->bridge, TOPIC_ASSIGNMENT, STAGE_CLUSTER, "cannot serve calls: %s", error->text);
	else if (!any_fails)
		problem_end(calls->bridge, TOPIC_ASSIGNMENT, STAGE_CLUSTER);
}

static void ignore(struct input *input)
{
	input->state = INPUT_DONE;
	input->bridge->metrics[METRIC_IGNORED]++;
}

static void call_found(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	struct slice rows;
	if (!input_answered(input, error))
		return;
	rows.data = clusterd_reply_value(reply, &rows.size);
	if (slice_is(json_at(rows, 0), "null"))
		ignore(input);
	else if (input->bridge->now_ms - input->received_ms > UNMATCHED_WAIT_MS)
		ignore(input); /* The call is still open, so it will be published again. */
	else
		input->due_ms = input->bridge->now_ms + RETRY_MS;
}

/* An output for a call that this worker does not have is either a duplicate, or ahead of the call's next attempt. */
static void find_call(struct input *input, struct call_key key)
{
	char sql[192];
	snprintf(sql, sizeof sql,
	         "SELECT 1 FROM pi_call WHERE instance = %" PRIu64 " AND ref = %" PRIu64
	         " AND kind = 'process' AND state IN ('ready', 'running', 'backoff')",
	         key.instance, key.ref);
	input->instance = key.instance;
	input_await(input,
	            clusterd_query_begin(input->bridge->client, sql, NULL, 0, REQUEST_TIMEOUT_MS, call_found, input));
}

static void old_call_found(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	struct slice rows;
	if (!input_answered(input, error))
		return;
	rows.data = clusterd_reply_value(reply, &rows.size);
	input->is_own = !slice_is(json_at(rows, 0), "null");
	if (!input->is_own)
		ignore(input);
}

/* Kafka can still have the answer to a call that release 0.10 or earlier has published. */
static void find_old_call(struct input *input, struct call_key key)
{
	char sql[384];
	snprintf(sql, sizeof sql,
	         "SELECT 1 FROM pi_history WHERE instance = %" PRIu64 " AND ref = %" PRIu64
	         " AND seq <= (SELECT CAST(value AS INTEGER) FROM meta WHERE key = '" META_LAST_OLD_EVENT "')"
	         " LIMIT 1",
	         key.instance, key.ref);
	input_await(input, clusterd_query_begin(input->bridge->client, sql, NULL, 0, REQUEST_TIMEOUT_MS, old_call_found,
	                                        input));
}

static void answer(struct input *input, struct clusterd_call *call, const struct slice *members)
{
	if (members[METADATA].size != 0)
		clusterd_call_set_metadata(call, members[METADATA].data, members[METADATA].size);
	if (members[ERROR].size != 0) {
		char *reason = value_unquote(members[ERROR]);
		clusterd_call_fail(call, reason, slice_is(members[RETRY], "false"));
		free(reason);
	} else {
		clusterd_call_complete(call, members[OUTPUT].data, members[OUTPUT].size);
	}
	input->state = INPUT_COMMITTING;
	bridge_wake(input->bridge);
}

enum origin { ORIGIN_INVALID, ORIGIN_THIS_CLUSTER, ORIGIN_OTHER_CLUSTER, ORIGIN_UNNAMED };

/* Parses the id of a call, and returns the cluster that it names. */
static enum origin parse_call(const struct bridge *bridge, struct slice call, struct call_key *ret_key,
                              uint64_t *ret_attempt)
{
	uint64_t *parts[] = {&ret_key->instance, &ret_key->ref, ret_attempt};
	if (!value_is_string(call))
		return ORIGIN_INVALID;
	const char *at = call.data + 1;
	const char *quote = call.data + call.size - 1;
	for (size_t i = 0; i < 3; i++) {
		size_t size = strcspn(at, ".\"");
		if (!value_integer((struct slice){at, size}, parts[i]) || (i < 2 && at[size] != '.'))
			return ORIGIN_INVALID;
		at += size + 1;
	}
	if (at > quote)
		return ORIGIN_UNNAMED;
	struct slice cluster = {at, (size_t)(quote - at)};
	if (slice_is(cluster, bridge->cluster_id))
		return ORIGIN_THIS_CLUSTER;
	return cluster.size == strlen(bridge->cluster_id) ? ORIGIN_OTHER_CLUSTER : ORIGIN_INVALID;
}

/* Returns what is wrong with the message, or NULL. */
static const char *check(const struct slice *members)
{
	if (members[ERROR].size != 0 && !value_is_string(members[ERROR]))
		return "\"error\" must be a string";
	if (members[ERROR].size != 0 && members[OUTPUT].size != 0 && !slice_is(members[OUTPUT], "null"))
		return "a result cannot have both \"output\" and \"error\"";
	if (members[ERROR].size == 0 && members[OUTPUT].size == 0 && !slice_is(members[HEARTBEAT], "true"))
		return "a result must have \"output\", \"error\" or \"heartbeat\":true";
	if (members[METADATA].size != 0 && !value_is_object(members[METADATA]))
		return "\"metadata\" must be an object";
	if (members[RETRY].size != 0 && !slice_is(members[RETRY], "true") && !slice_is(members[RETRY], "false"))
		return "\"retry\" must be true or false";
	return NULL;
}

/* The consumer believes that it has answered, so the call would otherwise wait for its timeout. */
static void fail_rejected(const struct input *input, const struct slice *members)
{
	char reason[sizeof input->reason + 64];
	struct assignment *assignment;
	struct call_key key = {0};
	uint64_t attempt = 0;
	if (parse_call(input->bridge, members[CALL], &key, &attempt) != ORIGIN_THIS_CLUSTER)
		return;
	HASH_FIND(hh, input->bridge->calls->open, &key, sizeof key, assignment);
	if (assignment == NULL || clusterd_call_attempt(assignment->call) != attempt)
		return;
	snprintf(reason, sizeof reason, "the result from Kafka is malformed: %s", input->reason);
	clusterd_call_fail(assignment_end(assignment), reason,
	                   members[ERROR].size != 0 && slice_is(members[RETRY], "false"));
}

static bool is_heartbeat(const struct slice *members)
{
	return members[ERROR].size == 0 && slice_is(members[HEARTBEAT], "true") &&
	       (members[OUTPUT].size == 0 || slice_is(members[OUTPUT], "null"));
}

static bool is_result(const struct slice *members)
{
	return (members[OUTPUT].size != 0 || members[ERROR].size != 0) && !is_heartbeat(members);
}

void calls_handle_invalid(struct input *input)
{
	static const struct slice unreadable = {"?", 1};
	struct slice members[MEMBERS] = {{0}};
	struct slice value;
	for (size_t i = 0; i < MEMBERS; i++) {
		if (message_salvage(input->value.data, names[i], &value) && (i == OUTPUT || !slice_is(value, "null")))
			members[i] = value.size != 0 ? value : unreadable;
	}
	if (is_result(members))
		fail_rejected(input, members);
}

void calls_handle(struct input *input)
{
	struct slice members[MEMBERS] = {{0}};
	struct assignment *assignment;
	struct call_key key = {0};
	uint64_t attempt = 0;
	message_members(input->object, names, "output", members); /* A worker may echo the assignment's members. */
	enum origin origin = parse_call(input->bridge, members[CALL], &key, &attempt);
	const char *problem = origin != ORIGIN_INVALID ? check(members) : "\"call\" must be copied from an assignment";
	if (problem != NULL) {
		input_reject(input, "%s", problem);
		if (is_result(members))
			fail_rejected(input, members);
		return;
	}
	HASH_FIND(hh, input->bridge->calls->open, &key, sizeof key, assignment);
	bool failure = members[ERROR].size != 0;
	bool heartbeat = is_heartbeat(members);
	bool is_present_attempt = origin == ORIGIN_THIS_CLUSTER && assignment != NULL &&
	                          clusterd_call_attempt(assignment->call) == attempt;
	if (origin == ORIGIN_OTHER_CLUSTER || ((failure || heartbeat) && !is_present_attempt)) {
		ignore(input);
	} else if (origin == ORIGIN_UNNAMED && !input->is_own) {
		find_old_call(input, key);
	} else if (assignment == NULL) {
		find_call(input, key);
	} else if (heartbeat) {
		clusterd_call_heartbeat(assignment->call);
		input->state = INPUT_DONE;
	} else {
		answer(input, assignment_end(assignment), members);
	}
}

bool calls_unconfirmed(const struct calls *calls)
{
	for (size_t i = 0; i < calls->worker_count; i++) {
		if (clusterd_worker_results(calls->workers[i].handle) != 0)
			return true;
	}
	return false;
}

void calls_run(struct calls *calls)
{
	struct bridge *bridge = calls->bridge;
	struct assignment *next;
	struct input *input;
	for (struct assignment *assignment = TAILQ_FIRST(&calls->assignments); assignment != NULL; assignment = next) {
		next = TAILQ_NEXT(assignment, entry);
		if (assignment->state == UNSENT && assignment->due_ms <= bridge->now_ms && !assignment_send(assignment))
			break;
	}
	slots_run(&calls->slots);
	/* Under constant load this still ends, because the reader's window fills up. */
	if (calls_unconfirmed(calls))
		return;
	TAILQ_FOREACH (input, &bridge->readers[TOPIC_SEQUENCE_REQUEST]->inputs, entry) {
		if (input->state == INPUT_COMMITTING) {
			input->state = INPUT_DONE;
			bridge_wake(bridge);
		}
	}
}

static bool add_worker(struct calls *calls, const struct clusterd_offer *offers, size_t count, uint64_t slots)
{
	struct worker *worker = &calls->workers[calls->worker_count];
	struct clusterd_worker_options options = CLUSTERD_WORKER_OPTIONS;
	struct clusterd_error error;
	worker->calls = calls;
	options.offers = offers;
	options.offer_count = count;
	options.credit = (uint32_t)slots;
	options.called = called;
	options.abandoned = abandoned;
	options.told = connection_changed;
	options.context = worker;
	if (clusterd_worker_create(calls->bridge->client, &options, &worker->handle, &error) != 0) {
		connection_changed(worker, &error);
		return false;
	}
	calls->worker_count++;
	return true;
}

struct calls *calls_create(struct bridge *bridge)
{
	const struct options *options = &bridge->options;
	struct calls *calls = allocated(calloc(1, sizeof *calls));
	bool shared = options->process_concurrency == 0;
	size_t per_worker = shared ? options->offer_count : 1;
	uint64_t slots = shared ? options->concurrency : options->process_concurrency;
	calls->bridge = bridge;
	calls->workers = allocated(calloc(options->offer_count / per_worker, sizeof *calls->workers));
	TAILQ_INIT(&calls->assignments);
	slots_init(&calls->slots, bridge);
	for (size_t i = 0; i < options->offer_count; i += per_worker) {
		if (!add_worker(calls, &options->offers[i], per_worker, slots)) {
			calls_destroy(calls);
			return NULL;
		}
	}
	return calls;
}

void calls_destroy(struct calls *calls)
{
	struct assignment *next;
	if (calls == NULL)
		return;
	for (size_t i = 0; i < calls->worker_count; i++)
		clusterd_worker_destroy(calls->workers[i].handle);
	free(calls->workers);
	slots_finish(&calls->slots);
	HASH_CLEAR(hh, calls->open);
	for (struct assignment *assignment = TAILQ_FIRST(&calls->assignments); assignment != NULL; assignment = next) {
		next = TAILQ_NEXT(assignment, entry);
		free(assignment);
	}
	free(calls);
}
