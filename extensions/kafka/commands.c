/* Starts, signals and cancels workflows for the messages of the Command topic. Each request carries an idempotency key, so
 * a message that is consumed again after a takeover has no second effect. */
#include "bridge.h"

#include <clusterd_workflows.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* Each command comes before the members that only it takes. */
enum { START, ARGUMENTS, LABELS, PRIORITY, SIGNAL, INSTANCE, KEY, VALUE, CANCEL, ID, MEMBERS };
static const char *const names[] = {"start", "arguments", "labels", "priority", "signal", "instance",
                                    "key",   "value",     "cancel", "id",       NULL};

#define ID_MAX_BYTES 200    /* leaves room for a prefix in an idempotency key */
#define NAME_MAX_BYTES 2048 /* above the cluster's limits, and far below the size of a request */

/* Without an id, the key is the message's position and timestamp, as in release 0.5. A topic that was created again can
 * repeat those, since a producer may set the timestamp. If the key turns out to be another message's, a hash is added. */
static char *message_id(struct input *input, struct slice id)
{
	char key[ID_MAX_BYTES + 1];
	if (id.size != 0) {
		input->key_form = KEY_ID;
		return value_unquote(id);
	}
	int size = snprintf(key, sizeof key, "kafka:%s:%" PRId32 ":%" PRId64 ":%" PRId64, input->bridge->options.prefix,
	                    input->partition, input->identity.offset, input->timestamp);
	if (input->key_form == KEY_CONTENT)
		snprintf(key + size, sizeof key - (size_t)size, ":%" PRIx64, input->identity.hash);
	return allocated(strdup(key));
}

static void applied(struct input *input)
{
	input->state = INPUT_DONE;
	input->bridge->metrics[METRIC_COMMANDS]++;
}

static void started(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	if (!input_answered(input, error))
		return;
	if (clusterd_reply_other_arguments(reply)) {
		if (input->key_form == KEY_POSITION)
			input->key_form = KEY_CONTENT;
		else
			input_reject(input, "an instance with this id was started with other arguments");
	} else if (input->bridge->options.outcomes && input->key_form == KEY_ID && clusterd_reply_existed(reply)) {
		input->bridge->metrics[METRIC_COMMANDS]++;
		input->instance = clusterd_reply_instance(reply);
		input->repeated = true;
	} else {
		applied(input);
	}
}

/* The idempotency keys that release 0.5 has stored have no fingerprint, so a key that is in use is first tried without one. */
static void signalled(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	bool tries_next = error != NULL && error->code == CLUSTERD_ERR_REUSED && input->key_form < KEY_CONTENT;
	(void)reply;
	if (!input_answered(input, tries_next ? NULL : error))
		return;
	if (tries_next)
		input->key_form++;
	else
		applied(input);
}

/* Cuts @VERSION off the name, if it has that. Returns false if the version is invalid. */
static bool take_version(char *name, uint64_t *version)
{
	char *at = strchr(name, '@');
	if (at == NULL)
		return true;
	*at++ = '\0';
	return value_integer((struct slice){at, strlen(at)}, version) && *version >= 1 && *version <= UINT32_MAX;
}

/* An absent priority is 0. The cluster checks the range. */
static bool read_priority(struct slice value, int *ret_priority)
{
	bool is_negative = value.size != 0 && value.data[0] == '-';
	uint64_t size = 0;
	if (value.size != 0 &&
	    !value_integer((struct slice){value.data + is_negative, value.size - is_negative}, &size))
		return false;
	size = size < INT_MAX ? size : INT_MAX;
	*ret_priority = is_negative ? -(int)size : (int)size;
	return true;
}

static void start_workflow(struct input *input, const struct slice *members)
{
	struct clusterd_start_options options = CLUSTERD_START_OPTIONS;
	char *workflow = value_unquote(members[START]);
	char *arguments = value_copy(members[ARGUMENTS]);
	char *id = message_id(input, members[ID]);
	char *labels = value_copy(members[LABELS]);
	options.key = id;
	options.labels = labels;
	if (!read_priority(members[PRIORITY], &options.priority))
		input_reject(input, "\"priority\" must be an integer");
	else if (take_version(workflow, &options.version))
		input_await(input, clusterd_workflow_start_with_begin(input->bridge->client, workflow, arguments,
		                                                      &options, REQUEST_TIMEOUT_MS, started, input));
	else
		input_reject(input, "the version after @ in \"start\" must be a positive integer");
	free(labels);
	free(id);
	free(arguments);
	free(workflow);
}

static void instance_found(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct input *input = context;
	struct slice rows;
	if (!input_answered(input, error))
		return;
	rows.data = clusterd_reply_value(reply, &rows.size);
	if (!value_integer(json_at(json_at(rows, 0), 0), &input->instance))
		input_reject(input, "no instance has this key");
}

static void find_instance(struct input *input, struct slice quoted)
{
	char *key = value_unquote(quoted);
	const char *parameters[] = {key};
	input_await(input, clusterd_query_begin(input->bridge->client, "SELECT id FROM pi_instance WHERE key = ?1",
	                                        parameters, 1, REQUEST_TIMEOUT_MS, instance_found, input));
	free(key);
}

static void send_signal(struct input *input, const struct slice *members)
{
	char scoped[ID_MAX_BYTES + 48];
	char fingerprint[24] = "";
	char *name = value_unquote(members[SIGNAL]);
	char *key = value_copy(members[KEY]);
	char *value = value_copy(members[VALUE]);
	char *id = message_id(input, members[ID]);
	/* All clients of the cluster share one set of keys, but an id need be unique only within its instance. */
	snprintf(scoped, sizeof scoped, "kafka-signal:%" PRIu64 ":%s", input->instance, id);
	if (input->key_form == KEY_POSITION)
		snprintf(fingerprint, sizeof fingerprint, "%" PRIx64, input->identity.hash);
	input_await(input,
	            clusterd_workflow_signal_checked_begin(input->bridge->client, input->instance, name, key, value,
	                                                   scoped, fingerprint, REQUEST_TIMEOUT_MS, signalled, input));
	free(id);
	free(value);
	free(key);
	free(name);
}

static void cancelled(void *context, [[maybe_unused]] struct clusterd_reply *reply, const struct clusterd_error *error)
{
	if (input_answered(context, error))
		applied(context);
}

static void cancel_instance(struct input *input, const struct slice *members)
{
	char scoped[ID_MAX_BYTES + 48];
	char *id = message_id(input, members[ID]);
	snprintf(scoped, sizeof scoped, "kafka-cancel:%" PRIu64 ":%s", input->instance, id);
	input_await(input, clusterd_workflow_cancel_once_begin(input->bridge->client, input->instance, scoped,
	                                                       REQUEST_TIMEOUT_MS, cancelled, input));
	free(id);
}

static bool is_name(struct slice value)
{
	return value_is_string(value) && value.size > 2 && value.size <= NAME_MAX_BYTES;
}

static bool is_id(struct slice value)
{
	char *id = value_is_string(value) ? value_unquote(value) : NULL;
	bool valid = id != NULL && id[0] != '\0' && strlen(id) <= ID_MAX_BYTES;
	free(id);
	return valid;
}

static bool has_any(const struct slice *members, int first, int last)
{
	return first <= last && (members[first].size != 0 || has_any(members, first + 1, last));
}

/* Returns the id or key of the instance that a signal or a cancellation is for. */
static struct slice target_of(const struct slice *members)
{
	return members[members[CANCEL].size != 0 ? CANCEL : INSTANCE];
}

/* Returns what is wrong with the message, or NULL. */
static const char *check(struct input *input, const struct slice *members)
{
	if ((members[START].size != 0) + (members[SIGNAL].size != 0) + (members[CANCEL].size != 0) != 1)
		return "a command must have either \"start\" or \"signal\" or \"cancel\"";
	if (members[ID].size != 0 && !is_id(members[ID]))
		return "\"id\" must be a string of 1 to 200 bytes";
	if (members[SIGNAL].size == 0 && has_any(members, INSTANCE, VALUE))
		return "only a signal takes \"instance\", \"key\" and \"value\"";
	if (members[START].size != 0)
		return is_name(members[START]) ? NULL : "\"start\" must be the name of a workflow";
	if (has_any(members, ARGUMENTS, PRIORITY))
		return "only a start takes \"arguments\", \"labels\" and \"priority\"";
	if (!is_name(target_of(members)) && !value_integer(target_of(members), &input->instance))
		return "\"instance\" or \"cancel\" must be the number or the key of an instance";
	return members[CANCEL].size != 0 || is_name(members[SIGNAL]) ? NULL : "\"signal\" must be the name of a signal";
}

void command_handle(struct input *input)
{
	struct slice members[MEMBERS] = {{0}};
	if (input->ordered && input_has_predecessor(input))
		return;
	struct slice unexpected = message_members(input->object, names, "", members);
	const char *problem = check(input, members);
	if (unexpected.size != 0)
		input_reject(input, "unknown or repeated member %.*s", SLICE_ARGS(unexpected));
	else if (problem != NULL)
		input_reject(input, "%s", problem);
	else if (input->repeated)
		outcome_handle(input, members[ID]);
	else if (members[START].size != 0)
		start_workflow(input, members);
	else if (input_has_predecessor(input))
		input->ordered = true; /* The command must follow the start of its instance, and earlier signals. */
	else if (input->instance == 0 && value_is_string(target_of(members)))
		find_instance(input, target_of(members));
	else if (members[CANCEL].size != 0)
		cancel_instance(input, members);
	else
		send_signal(input, members);
}
