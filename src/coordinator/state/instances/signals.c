/* A signal matches a wait if their names are equal and their keys have the same value. Keys are brought into one form
 * for each value, so that the catalog can look them up. */
#include "coordinator/state/instances/signals.h"

#include "base/json.h"
#include "catalog/tables/replay.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/internal.h"
#include "records/events.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/normal_key.h"
#include "workflow/types/sent_values.h"

const struct signal_type *signal_find(const struct definition *workflow, struct slice name)
{
	static const struct type json = {.kind = TYPE_JSON};
	static const struct signal_type any = {.type = &json};
	if (definition_is_function(workflow)) /* Only the function knows what it waits for. */
		return name.size >= 1 && name.size <= 256 ? &any : NULL;
	for (uint32_t i = 0; i < workflow->signal_count; i++) {
		if (slice_equal(workflow->signals[i].name, name))
			return &workflow->signals[i];
	}
	return NULL;
}

/* --- accepting --- */

static int need_json(const char *what, struct slice text, struct error *error)
{
	if (json_check(text, error) == 0)
		return 0;
	return error_prefix(error, "%s is not valid JSON (strings need \"quotes\")", what);
}

/* Appends the number that a string such as "3" holds. */
static bool unquote_number(struct slice key, struct buffer *out)
{
	struct slice inside = {key.data + 1, key.size - 2};
	bool is_number = json_check(inside, NULL) == 0 && json_kind(json_trim(inside)) == JSON_NUMBER;
	if (is_number)
		buffer_append_slice(out, json_trim(inside));
	return is_number;
}

/* `keys` are the kinds of key that the waits have; 0: any. */
static int accept_key(unsigned keys, struct slice key, struct buffer *out, struct error *error)
{
	bool is_json = json_check(key, NULL) == 0;
	if (!is_json && (keys & (SIGNAL_KEY_TEXT | SIGNAL_KEY_OTHER)) == SIGNAL_KEY_TEXT && key.data[0] != '"') {
		json_quote(out, key);
		return 0;
	}
	if (!is_json)
		return need_json("the key", key, error);
	key = json_trim(key);
	enum json_kind kind = json_kind(key);
	unsigned given = kind == JSON_NULL     ? SIGNAL_KEY_NONE
	                 : kind == JSON_STRING ? SIGNAL_KEY_TEXT
	                 : kind == JSON_NUMBER ? SIGNAL_KEY_NUMBER
	                                       : SIGNAL_KEY_OTHER;
	if (keys == 0 || (keys & (given | SIGNAL_KEY_OTHER)) != 0)
		buffer_append_slice(out, key);
	else if (kind == JSON_NULL)
		return error_set(error, ERR_INVALID, "the workflow waits for it only with a key; give the key");
	else if (keys == SIGNAL_KEY_NONE)
		return error_set(error, ERR_INVALID, "the workflow waits for it without a key; omit the key");
	else if ((keys & SIGNAL_KEY_TEXT) != 0 && kind != JSON_ARRAY && kind != JSON_OBJECT)
		json_quote(out, key);
	else if (kind != JSON_STRING || !unquote_number(key, out))
		return error_set(error, ERR_TYPE, "the key must be a %s",
		                 (keys & SIGNAL_KEY_TEXT) != 0 ? "Text" : "Number");
	return 0;
}

int signal_accept(const struct machine *machine, const struct definition *workflow, struct slice name, struct slice key,
                  struct slice value, struct buffer *out_key, struct buffer *out_value, struct error *error)
{
	const struct signal_type *signal = signal_find(workflow, name);
	uint32_t limit = machine->settings.value_max;
	if (signal == NULL)
		return error_set(error, ERR_NOT_FOUND, "workflow %.*s does not accept a signal named \"%.*s\"",
		                 SLICE_ARGS(workflow->name), SLICE_ARGS(name));
	value = value.size != 0 ? value : SLICE("null");
	int code = need_json("the value", value, error);
	if (code == 0)
		code = accept_key(signal->keys, key.size != 0 ? key : SLICE("null"), out_key, error);
	if (code == 0 && !workflow->declared && value_is_encoded(machine->version, value))
		code = error_set(error, ERR_TYPE, "the value " ENCODED_FOR_FLOW);
	if (code == 0)
		code = type_accept_sent(machine->version, signal->type, value, TYPE_ARGUMENT, out_value, error);
	if (code == 0 && out_value->size > limit)
		code = error_set(error, ERR_LIMIT,
		                 "the value has %zu bytes; at most %u are allowed (setting value_max)", out_value->size,
		                 limit);
	return code != 0 ? error_prefix(error, "signal \"%.*s\"", SLICE_ARGS(name)) : 0;
}

int signal_queue_is_full(struct machine *machine, uint64_t instance, struct slice name, struct slice key, size_t size)
{
	return catalog_signals_exceed(machine->catalog, instance, name, key, LINK_SIGNALS_MAX - 1,
	                              size < LINK_SIGNAL_BYTES_MAX ? LINK_SIGNAL_BYTES_MAX - size : 0);
}

int signal_check_room(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct buffer own = BUFFER_EMPTY;
	if (!command->signal->by_link)
		return 0;
	int full = signal_queue_is_full(machine, command->signal->instance, to_slice(command->signal->name),
	                                signal_key(machine, to_slice(command->signal->key), &own),
	                                command->signal->value.len);
	buffer_finish(&own);
	if (full == 1)
		*ret_answer = answer_error(
			ERR_LIMIT,
			"a link can queue at most %d signals and %u MiB; send this signal again when "
			"the workflow has received the earlier ones",
			LINK_SIGNALS_MAX, LINK_SIGNAL_BYTES_MAX >> 20);
	return full < 0 ? full : 0;
}

/* --- matching --- */

struct slice signal_key(const struct machine *machine, struct slice json, struct buffer *own)
{
	enum json_kind kind = json_kind(json);
	if ((kind == JSON_NUMBER && machine->version < FEATURE_SIGNAL_KEY_VALUES) ||
	    ((kind == JSON_OBJECT || kind == JSON_ARRAY) && machine->version < FEATURE_STRUCTURED_KEYS))
		return json;
	return key_normalize(json, own);
}

struct slice signal_stored_key(struct machine *machine, const struct call *wait, struct buffer *own)
{
	struct slice written = text_slice(wait->args);
	struct slice key = signal_key(machine, written, own);
	uint64_t seq = 0;
	/* Earlier versions stored such a key as it was written. A failure of the catalog recurs in the caller's lookup. */
	if (json_kind(written) != JSON_STRING && !slice_equal(key, written) &&
	    catalog_signal_peek(machine->catalog, wait->owner->id, wait->name, written, &seq) == 0 && seq != 0)
		return written;
	return key;
}

bool signal_is_event(const struct machine *machine, struct slice name)
{
	return machine->version >= FEATURE_START_RULES && event_of_signal(name).data != NULL;
}

bool wait_has_several_names(const struct call *wait)
{
	return wait->name.size == 0 && runs_code(wait->owner);
}

static bool next_name(struct json_iterator *names, struct buffer *name)
{
	struct slice key;
	struct slice item;
	buffer_clear(name);
	if (!json_next(names, &key, &item))
		return false;
	json_unquote(name, item);
	return true;
}

bool wait_has_name(const struct call *wait, struct slice name)
{
	struct json_iterator names;
	struct buffer own = BUFFER_EMPTY;
	bool found = false;
	if (!wait_has_several_names(wait))
		return slice_equal(wait->name, name);
	for (json_iterate(&names, text_slice(wait->args)); !found && next_name(&names, &own);)
		found = slice_equal(buffer_slice(&own), name);
	buffer_finish(&own);
	return found;
}

bool wait_matches(const struct machine *machine, const struct call *wait, struct slice name, struct slice key)
{
	struct buffer own = BUFFER_EMPTY;
	struct slice wanted = wait_has_several_names(wait) ? SLICE("null") : text_slice(wait->args);
	bool matches = wait_has_name(wait, name) && slice_equal(signal_key(machine, wanted, &own), key);
	buffer_finish(&own);
	return matches;
}

int signal_peek_several(struct machine *machine, struct call *wait, struct buffer *out_name)
{
	struct json_iterator names;
	struct buffer name = BUFFER_EMPTY;
	int code = 0;
	wait->queued_seq = 0;
	for (json_iterate(&names, text_slice(wait->args)); code == 0 && next_name(&names, &name);) {
		uint64_t seq = 0;
		code = catalog_signal_peek(machine->catalog, wait->owner->id, buffer_slice(&name), SLICE("null"), &seq);
		if (seq == 0 || (wait->queued_seq != 0 && seq > wait->queued_seq))
			continue;
		wait->queued_seq = seq;
		buffer_clear(out_name);
		buffer_append_slice(out_name, buffer_slice(&name));
	}
	buffer_finish(&name);
	return code;
}

/* Not one with a timer: signals that wait come before this one. In a workflow function, a timer is only a timeout. */
struct call *waiting_signal(const struct machine *machine, const struct running *running, struct slice name,
                            struct slice key, uint32_t ref)
{
	struct call *found = NULL;
	for (struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind == INSTANCE_CALL_SIGNAL && call->state == CALL_RUNNING &&
		    (call->due_ms == 0 || runs_code(running)) && (ref == 0 || call->ref == ref) &&
		    wait_matches(machine, call, name, key) && (found == NULL || call->ref < found->ref))
			found = call;
	}
	return found;
}
