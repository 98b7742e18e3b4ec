/* Copies the history of `default` to the Results topic, one page at a time: read the page, produce its events, wait until
 * the broker has all of them, and store the last seq in a replicated key. While the broker is unavailable, the backlog
 * therefore stays in the catalog and not in memory. Events are numbered without gaps, so a jump in seq shows that
 * retention deleted events before they could be published, or that the cluster was restored from a backup. The stored
 * position also tells the cluster which events of a deleted instance to keep (catalog/tables/unpublished.h).
 *
 * An event is produced only when the broker has the previous one with its key. Otherwise librdkafka could send it after
 * that one was refused, and consumers would take the repeated earlier event for a duplicate. */
#include "bridge.h"

#include "catalog/event_queries.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PAGE_EVENTS 500
#define TURN_BYTES (256 << 10) /* converted before the loop gets another turn */
#define IDLE_MS 100
#define RECONNECT_MS 2000
#define RESTORE_STEP (UINT64_C(1) << 20)
#define RESTORE_JUMP (UINT64_C(1) << 32)

enum { SEQ, INSTANCE, TIME_MS, KIND, REF, PROCESS, ARGS, RESULT, ERROR, DETAIL, INSTANCE_KEY, COLUMNS };
static const char *const names[COLUMNS] = {"seq",  "instance", "time_ms", "kind",   "ref",         "process",
                                           "args", "result",   "error",   "detail", "instance_key"};

/* An event, or the gap before one. */
struct message {
	struct slice key;
	struct slice row; /* The row of a gap has no data. */
	uint64_t instance, first_seq, seq;
	const struct message *previous; /* in the page, with the same key; may be NULL */
	enum { WAITING, SENT, STORED } state;
	bool is_too_large; /* for the topic */
	struct delivery delivery;
};

struct results {
	struct bridge *bridge;
	struct connection *connection;
	int64_t connect_ms; /* when to open it again */
	char key[TOPIC_NAME_SIZE + 16];
	enum { LOADING, READING, PUBLISHING, SAVING } step;
	struct clusterd_request *request;
	int64_t due_ms;
	int64_t asked_ms;
	uint64_t position; /* the broker has all events up to this one */
	/* The current page */
	struct clusterd_reply *page;
	struct message messages[2 * PAGE_EVENTS];
	size_t count;
};

static bool answered(struct results *results, const char *action, const struct clusterd_error *error)
{
	results->request = NULL;
	bridge_wake(results->bridge);
	if (error != NULL) {
		problem_begin(results->bridge, TOPIC_RESULTS, STAGE_CLUSTER, "cannot %s, retrying: %s", action,
		              error->text);
		results->due_ms = results->bridge->now_ms + RETRY_MS;
	} else {
		problem_end(results->bridge, TOPIC_RESULTS, STAGE_CLUSTER);
	}
	return error == NULL;
}

static void position_loaded(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct results *results = context;
	struct clusterd_error invalid;
	struct slice text;
	if (error == NULL) {
		text.data = clusterd_reply_value(reply, &text.size);
		if (!message_parse(text, &text) || !value_integer(text, &results->position)) {
			clusterd_error_set(&invalid, CLUSTERD_ERR_INVALID, "the key %s is not a number", results->key);
			error = &invalid;
		}
	} else if (error->code == CLUSTERD_ERR_NOT_FOUND) {
		error = NULL;
	}
	if (!answered(results, "read the position", error))
		return;
	results->bridge->metrics[METRIC_POSITION] = (int64_t)results->position;
	/* The cluster keeps events only for a position that is stored. */
	results->step = results->position != 0 ? READING : SAVING;
}

static void position_saved(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct results *results = context;
	if (!answered(results, "store the position", error))
		return;
	if (clusterd_reply_held(reply))
		results->bridge->metrics[METRIC_POSITION] = (int64_t)results->position;
	else
		results->bridge->failed = true;
	results->step = READING;
}

/* The comparison keeps a node that has lost the election from moving the position. */
static struct clusterd_request *save_position(struct results *results)
{
	struct bridge *bridge = results->bridge;
	struct clusterd_transaction *transaction = clusterd_transaction_create();
	char text[24];
	snprintf(text, sizeof text, "%" PRIu64, results->position);
	clusterd_transaction_compare(transaction, clusterd_contender_key(bridge->contender),
	                             clusterd_contender_token(bridge->contender));
	clusterd_transaction_put(transaction, results->key, text, strlen(text), 0);
	struct clusterd_request *request = clusterd_transaction_commit_begin(
		bridge->client, transaction, REQUEST_TIMEOUT_MS, position_saved, results);
	clusterd_transaction_destroy(transaction);
	return request;
}

static void message_delivered(void *context, enum outcome outcome)
{
	struct message *message = context;
	message->state = outcome == OUTCOME_STORED ? STORED : WAITING;
	message->is_too_large |= outcome == OUTCOME_TOO_LARGE;
}

static void add_message(struct results *results, struct message message)
{
	struct message *added = &results->messages[results->count++];
	*added = message;
	added->delivery = (struct delivery){.done = message_delivered, .context = added};
	for (const struct message *other = added; other != results->messages && added->previous == NULL;) {
		if ((--other)->instance == added->instance)
			added->previous = other;
	}
}

static void list_messages(struct results *results, struct slice rows)
{
	uint64_t last = results->position;
	struct slice row = {0};
	results->count = 0;
	for (size_t i = 0; i < PAGE_EVENTS && json_step(rows, &row); i++) {
		struct message event = {.key = json_at(row, 1), .row = row};
		if (!value_integer(json_at(row, 0), &event.seq))
			continue;
		value_integer(event.key, &event.instance);
		if (event.seq > last + 1)
			add_message(results, (struct message){{"gap", 3}, .first_seq = last + 1, .seq = event.seq - 1});
		if (slice_is(json_at(row, COLUMNS), "1")) /* It is of another namespace, so only the position moves. */
			event.state = STORED;
		add_message(results, event);
		last = event.seq;
	}
}

static void page_read(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct results *results = context;
	struct bridge *bridge = results->bridge;
	struct slice rows;
	if (!answered(results, "read the history", error))
		return;
	rows.data = clusterd_reply_value(reply, &rows.size);
	list_messages(results, rows);
	if (results->count == 0) {
		if (clusterd_reply_truncated(reply))
			problem_begin(bridge, TOPIC_RESULTS, STAGE_CLUSTER,
			              "cannot read the event after %" PRIu64 ": it is too large", results->position);
		/* Slow queries become rarer. */
		int64_t now_ms = clusterd_extension_now_ms(bridge->extension);
		int64_t took_ms = now_ms - results->asked_ms;
		results->due_ms = now_ms + IDLE_MS + 4 * (took_ms < IDLE_MS ? took_ms : IDLE_MS);
		return;
	}
	results->page = clusterd_reply_hold(reply);
	results->step = PUBLISHING;
}

/* A restore advances seq to a multiple of RESTORE_STEP that depends on the time, or else by RESTORE_JUMP. */
static bool is_restore(const struct message *gap)
{
	return gap->seq - gap->first_seq + 1 >= RESTORE_JUMP ||
	       (gap->seq >= RESTORE_JUMP && gap->seq % RESTORE_STEP == 0);
}

static char *format_gap(const struct message *gap, size_t *ret_size)
{
	const size_t size = 128;
	char *text = allocated(malloc(size));
	*ret_size = (size_t)snprintf(text, size, "{\"seq\":%" PRIu64 ",\"kind\":\"gap\",\"first_seq\":%" PRIu64 "%s}",
	                             gap->seq, gap->first_seq, is_restore(gap) ? ",\"restored\":true" : "");
	return text;
}

/* The catalog stores JSON as text, which the event embeds. */
static void write_embedded(FILE *out, struct slice column)
{
	struct slice value;
	char *text = value_is_string(column) ? value_unquote(column) : NULL;
	if (text == NULL || !message_parse(slice_of(text), &value))
		value = column;
	fwrite(value.data, 1, value.size, out);
	free(text);
}

static char *format_event(const char *cluster, const struct slice *columns, bool truncated, size_t *ret_size)
{
	char *text = NULL;
	FILE *out = allocated(open_memstream(&text, ret_size));
	for (size_t i = 0; i < COLUMNS; i++) {
		fprintf(out, "%c\"%s\":", i == 0 ? '{' : ',', names[i]);
		if (truncated && i >= ARGS && i <= DETAIL)
			fputs("null", out);
		else if (i == ARGS || i == RESULT || i == DETAIL)
			write_embedded(out, columns[i]);
		else
			fwrite(columns[i].data, 1, columns[i].size, out);
		if (i == 0) /* A recreated cluster numbers its events and instances from 1 again. */
			fprintf(out, ",\"cluster\":\"%s\"", cluster);
	}
	fputs(truncated ? ",\"truncated\":true}" : "}", out);
	if (ferror(out) != 0 || fclose(out) != 0)
		abort();
	flatten_lines(text);
	return text;
}

static char *format_row(const char *cluster, struct slice row, size_t size_max, size_t *ret_size)
{
	struct slice columns[COLUMNS];
	struct slice column = {0};
	for (size_t i = 0; i < COLUMNS; i++)
		columns[i] = json_step(row, &column) ? column : SLICE("null");
	char *text = format_event(cluster, columns, false, ret_size);
	if (*ret_size <= size_max)
		return text;
	free(text);
	return format_event(cluster, columns, true, ret_size);
}

static bool produce(struct results *results, struct message *message)
{
	size_t size;
	size_t size_max = message->is_too_large ? 0 : results->bridge->options.value_max;
	char *text = message->row.data != NULL ? format_row(results->bridge->cluster_id, message->row, size_max, &size)
	                                       : format_gap(message, &size);
	struct output output = {TOPIC_RESULTS, message->key, {text, size}, NULL, &message->delivery};
	if (connection_send(results->connection, &output))
		message->state = SENT;
	free(text);
	return message->state == SENT;
}

/* Returns whether the broker has the whole page. */
static bool produce_page(struct results *results)
{
	bool stored = true;
	size_t bytes = 0;
	for (struct message *message = results->messages; message < results->messages + results->count; message++) {
		stored &= message->state == STORED;
		if (message->state != WAITING || (message->previous != NULL && message->previous->state != STORED))
			continue;
		if (!produce(results, message))
			return false;
		if ((bytes += message->row.size) >= TURN_BYTES) {
			bridge_wake(results->bridge);
			return false;
		}
	}
	return stored;
}

static void publish(struct results *results)
{
	struct bridge *bridge = results->bridge;
	uint64_t missed = 0;
	if (!produce_page(results))
		return;
	for (const struct message *one = results->messages; one < results->messages + results->count; one++) {
		if (one->row.data == NULL && is_restore(one))
			clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING,
			                       "the cluster was restored from a backup; commands that were consumed "
			                       "after the backup are not read again unless you change group.id");
		else if (one->row.data == NULL)
			missed += one->seq - one->first_seq + 1;
		results->position = one->seq;
	}
	clusterd_reply_destroy(results->page);
	results->page = NULL;
	if (missed != 0)
		clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING,
		                       "%" PRIu64 " events before event %" PRIu64
		                       " were deleted before they were published",
		                       missed, results->position);
	bridge->metrics[METRIC_EVENTS_MISSED] += (int64_t)missed;
	results->step = SAVING;
}

/* Returns whether events can be produced. After a refusal, a new connection starts the page again. */
static bool run_connection(struct results *results)
{
	struct bridge *bridge = results->bridge;
	if (results->connection == NULL && bridge->now_ms >= results->connect_ms) {
		results->connection = connection_open(bridge, true);
		bridge->failed |= results->connection == NULL;
	}
	if (results->connection == NULL)
		return false;
	bool open = connection_run(results->connection);
	if (!connection_is_broken(results->connection))
		return open;
	connection_close(results->connection);
	results->connection = NULL;
	results->connect_ms = bridge->now_ms + RECONNECT_MS;
	if (results->step == PUBLISHING) {
		clusterd_reply_destroy(results->page);
		results->page = NULL;
		results->step = READING;
	}
	return false;
}

static struct clusterd_request *read_page(struct results *results)
{
	struct bridge *bridge = results->bridge;
	char after[24];
	char limit[24];
	const char *parameters[] = {after, limit};
	snprintf(after, sizeof after, "%" PRIu64, results->position);
	snprintf(limit, sizeof limit, "%d", PAGE_EVENTS);
	return clusterd_query_begin(bridge->client, EVENTS_TO_PUBLISH, parameters, 2, REQUEST_TIMEOUT_MS, page_read,
	                            results);
}

void results_run(struct results *results)
{
	struct bridge *bridge = results->bridge;
	if (run_connection(results) && results->step == PUBLISHING &&
	    connection_may_use(bridge->connection, TOPIC_RESULTS))
		publish(results);
	if (results->request != NULL || bridge->now_ms < results->due_ms)
		return;
	results->asked_ms = bridge->now_ms;
	if (results->step == LOADING)
		results->request = clusterd_key_get_begin(bridge->client, results->key, REQUEST_TIMEOUT_MS,
		                                          position_loaded, results);
	else if (results->step == READING)
		results->request = read_page(results);
	else if (results->step == SAVING)
		results->request = save_position(results);
}

struct results *results_create(struct bridge *bridge)
{
	struct results *results = allocated(calloc(1, sizeof *results));
	results->bridge = bridge;
	snprintf(results->key, sizeof results->key, "kafka/%s/position", bridge->options.prefix);
	return results;
}

void results_destroy(struct results *results)
{
	if (results == NULL)
		return;
	connection_close(results->connection);
	clusterd_request_cancel(results->request);
	clusterd_reply_destroy(results->page);
	free(results);
}
