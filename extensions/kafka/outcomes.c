/* Answers a repeated start in the Outcome topic. Such a start adds nothing to the history, so a client that follows
 * Results from now on would never learn of an instance that has already finished.
 *
 * The answer is the instance's present state. Waiting for an unfinished one would hold up the offsets of all later
 * commands, and its last event is still to come in Results. The offset is committed once the broker has the answer. */
#include "bridge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define OUTCOMES_MAX 8 /* that are being read or wait for the producer; each can be as large as a message */

/* The message for the instance ?1 with the key ?2, without values if it would exceed ?3 bytes. The result is appended as
 * text, to keep its bytes. Retention may have deleted the instance since the start. */
#define OUTCOME_SQL                                                                                        \
	"SELECT head || iif(length(CAST(head || tail AS BLOB)) <= CAST(?3 AS INTEGER), tail,"              \
	" ',\"result\":null,\"error\":null,\"truncated\":true}')"                                          \
	" FROM (SELECT rtrim(json_object('instance', wanted, 'instance_key', ?2, 'process', process,"      \
	" 'version', version, 'state', coalesce(state, 'expired')), '}') AS head,"                         \
	" ',\"result\":' || coalesce(result, 'null') || ',\"error\":' || json_quote(error) || '}' AS tail" \
	" FROM (SELECT CAST(?1 AS INTEGER) AS wanted) LEFT JOIN pi_instance ON id = wanted)"

static void outcome_read(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	struct slice rows;
	if (!input_answered(input, error))
		return;
	rows.data = clusterd_reply_value(reply, &rows.size);
	struct slice text = json_at(json_at(rows, 0), 0);
	if (value_is_string(text)) {
		input->outcome = value_unquote(text);
		flatten_lines(input->outcome);
	} else {
		input->copy_max = 0; /* The row exceeds the limit of a query. */
	}
}

static void read_outcome(struct input *input, const char *key)
{
	char instance[24];
	char size_max[24];
	const char *parameters[] = {instance, key, size_max};
	snprintf(instance, sizeof instance, "%" PRIu64, input->instance);
	snprintf(size_max, sizeof size_max, "%zu", input->copy_max);
	input_await(input, clusterd_query_begin(input->bridge->client, OUTCOME_SQL, parameters, 3, REQUEST_TIMEOUT_MS,
	                                        outcome_read, input));
}

static void outcome_delivered(void *context, enum outcome outcome)
{
	struct input *input = context;
	input->state = outcome == OUTCOME_STORED ? INPUT_DONE : INPUT_PENDING;
	if (outcome == OUTCOME_TOO_LARGE)
		input->copy_max = 0;
}

static void send_outcome(struct input *input, const char *key)
{
	struct output output = {TOPIC_OUTCOME,
	                        {key, strlen(key)},
	                        {input->outcome, strlen(input->outcome)},
	                        NULL,
	                        &input->outcome_delivery};
	input->outcome_delivery = (struct delivery){.done = outcome_delivered, .context = input};
	if (!connection_send(input->bridge->connection, &output))
		return;
	free(input->outcome);
	input->outcome = NULL;
	input->due_ms = input->bridge->now_ms + RETRY_MS;
	input->state = INPUT_FORWARDING;
}

static size_t count_outcomes(const struct reader *reader)
{
	const struct input *input;
	size_t count = 0;
	TAILQ_FOREACH (input, &reader->inputs, entry)
		count += input->repeated && (input->request != NULL || input->outcome != NULL);
	return count;
}

void outcome_handle(struct input *input, struct slice id)
{
	char *key = value_unquote(id);
	if (input->outcome != NULL)
		send_outcome(input, key);
	else if (count_outcomes(input->bridge->readers[TOPIC_COMMAND]) < OUTCOMES_MAX)
		read_outcome(input, key);
	free(key);
}
