/* A model of two workflow functions, for the simulator's workers. It keeps nothing between activations, so each answer
 * comes from the journal alone, and it checks the journal against what the activation says. With x as its argument,
 * Function does this:
 *
 *   1. run x; for every third x, then restart, once
 *   2. call Double, and race a wait for a signal against a sleep; the wait is cancelled even if it has got a signal
 *   3. wait for two signals, start Child, and run x again
 *
 * Child runs x and returns it. Runs end within the answer, or fail there, or are started, or are left to the cluster. */
#include "sim/sim_code.h"

#include "base/json.h"
#include "sim/sim_requests.h"

#include <inttypes.h>

enum { FIRST_RUN, DOUBLE, SLEEP, LOSER, SIGNAL_1, SIGNAL_2, CHILD, LAST_RUN, OPERATIONS };

struct model {
	struct sim *sim;
	struct buffer *out;
	uint64_t x;
	uint64_t first_ref;
	uint64_t settled; /* the last outcome before the first failure */
	bool cancelled, failed;
	struct {
		bool recorded, cancelled;
		struct slice value; /* no data: no result */
	} operations[OPERATIONS];
};

struct slice entry_member(struct slice object, const char *name)
{
	struct slice value = {NULL, 0};
	json_member(object, slice_of(name), &value);
	return value;
}

uint64_t entry_number(struct slice object, const char *name)
{
	long long value = 0;
	if (entry_member(object, name).data != NULL)
		json_integer(entry_member(object, name), 0, INT64_MAX, &value);
	return (uint64_t)value;
}

static void take_entry(struct model *model, struct slice entry, uint64_t until)
{
	struct slice type = entry_member(entry, "type");
	uint64_t index = entry_number(entry, "ref") - model->first_ref;
	bool is_operation = slice_is(type, "\"operation\"");
	if (!is_operation && entry_number(entry, "seq") > until)
		return;
	if (slice_is(type, "\"start\"")) {
		model->first_ref = entry_number(entry, "first_ref");
		model->x = entry_number(entry_member(entry, "args"), "x") +
		           entry_number(entry_member(entry, "args"), "y");
	} else if (slice_is(type, "\"cancel\"")) {
		model->cancelled = true;
	} else if (index >= OPERATIONS || model->operations[index].recorded == is_operation ||
	           model->operations[index].value.data != NULL) {
		sim_fail(model->sim, "a journal has the unexpected entry %.*s", SLICE_ARGS(entry));
	} else if (is_operation) {
		model->operations[index].recorded = true;
		model->operations[index].cancelled = entry_member(entry, "cancelled").data != NULL;
	} else {
		model->operations[index].value = entry_member(entry, "value");
		model->failed = model->failed || slice_is(type, "\"failure\"");
	}
	if (!is_operation && !model->failed)
		model->settled = entry_number(entry, "seq");
}

/* What a cached function would be told must be what a replay is told. */
static void check_entries(const struct model *model, struct slice activation, struct slice entries)
{
	struct json_iterator items;
	struct slice key;
	struct slice entry;
	struct slice sent = entry_member(activation, "entries");
	if (sent.data == NULL)
		return;
	json_iterate(&items, sent);
	while (json_next(&items, &key, &entry)) {
		bool given_back = entry_number(entry, "ref") == model->first_ref + LOSER &&
		                  model->operations[LOSER].cancelled;
		if (!given_back && memmem(entries.data, entries.size, entry.data, entry.size) == NULL)
			sim_fail(model->sim, "an activation has %.*s, which its journal lacks", SLICE_ARGS(entry));
	}
	json_iterate(&items, entries);
	while (json_next(&items, &key, &entry)) {
		bool is_new = entry_number(entry, "seq") > entry_number(activation, "after") &&
		              entry_number(entry, "seq") <= entry_number(activation, "until");
		if (is_new && entry_member(entry, "op").data == NULL &&
		    memmem(sent.data, sent.size, entry.data, entry.size) == NULL)
			sim_fail(model->sim, "a journal has %.*s, which its activation lacks", SLICE_ARGS(entry));
	}
}

static void begin_command(struct model *model, const char *op)
{
	buffer_format(model->out, "%s{\"op\":\"%s\"", model->out->data[model->out->size - 1] == '[' ? "" : ",", op);
}

/* Returns whether it has its result. `members` may use x once. */
static bool issue(struct model *model, int index, const char *op, const char *members)
{
	if (!model->operations[index].recorded) {
		const char *x = strchr(members, '#');
		begin_command(model, op);
		buffer_format(model->out, ",\"ref\":%" PRIu64 ",", model->first_ref + (uint64_t)index);
		if (x != NULL)
			buffer_format(model->out, "%.*s%" PRIu64 "%s}", (int)(x - members), members, model->x, x + 1);
		else
			buffer_format(model->out, "%s}", members);
	}
	return model->operations[index].value.data != NULL;
}

static bool issue_run(struct model *model, int index)
{
	bool is_new = !model->operations[index].recorded;
	bool done = issue(model, index, "run",
	                  "\"name\":\"#\",\"retries\":500,\"backoff_ms\":20,\"backoff_max_ms\":300");
	if (!is_new)
		return done;
	uint64_t how = sim_below(model->sim, index == LAST_RUN ? 6 : 5);
	model->out->size--;
	if (how < 2)
		buffer_format(model->out, ",\"output\":%" PRIu64, model->x);
	else if (how == 2)
		buffer_append_string(model->out, ",\"started\":true");
	else if (how > 3)
		buffer_format(model->out, ",\"error\":\"no luck\",\"retry\":%s", how == 4 ? "true" : "false");
	buffer_append_char(model->out, '}');
	return false;
}

static void run_function(struct model *model)
{
	static const char wait[] = "\"name\":\"turn\",\"key\":\"k\"";
	if (!issue_run(model, FIRST_RUN))
		return;
	if (model->x % 3 == 0 && model->first_ref == 1) {
		begin_command(model, "restart");
		buffer_format(model->out, ",\"args\":{\"x\":%" PRIu64 "}}", model->x);
		return;
	}
	bool done = issue(model, DOUBLE, "call", "\"name\":\"Double\",\"args\":{\"n\":#}");
	bool slept = issue(model, SLEEP, "sleep", "\"ms\":100");
	issue(model, LOSER, "signal", wait);
	if (!slept)
		return;
	if (!model->operations[LOSER].cancelled) {
		begin_command(model, "cancel");
		buffer_format(model->out, ",\"ref\":%" PRIu64 "}", model->first_ref + LOSER);
	}
	done &= issue(model, SIGNAL_1, "signal", wait);
	done &= issue(model, SIGNAL_2, "signal", wait);
	done &= issue(model, CHILD, "start", "\"name\":\"Child\",\"args\":{\"y\":#}");
	done &= issue_run(model, LAST_RUN);
	if (!done)
		return;
	begin_command(model, "return");
	for (int i = 0; i < OPERATIONS; i++) {
		if (i != SLEEP && i != LOSER)
			buffer_format(model->out, "%s%.*s", i == 0 ? ",\"value\":[" : ",",
			              SLICE_ARGS(model->operations[i].value));
	}
	buffer_append_string(model->out, "]}");
}

static void run_child(struct model *model)
{
	if (!issue_run(model, FIRST_RUN))
		return;
	begin_command(model, "return");
	buffer_format(model->out, ",\"value\":%.*s}", SLICE_ARGS(model->operations[FIRST_RUN].value));
}

void code_model_answer(struct sim *sim, struct slice workflow, struct slice input, struct slice journal,
                       struct buffer *out)
{
	struct model model = {.sim = sim, .out = out};
	struct slice activation = entry_member(input, "activation");
	struct slice entries = entry_member(journal, "entries");
	struct json_iterator items;
	struct slice key;
	struct slice entry;
	/* Another attempt has been answered meanwhile, so this answer must be ignored. */
	if (entry_number(journal, "answered") != entry_number(activation, "after")) {
		buffer_append_string(out, "{\"commands\":[{\"op\":\"return\",\"value\":\"stale\"}]}");
		return;
	}
	if (sim_faulty(sim, SIM_CALLS) && sim_chance(sim, 6)) {
		buffer_append_string(out, sim_chance(sim, 50)
		                                  ? "{\"blocked\":{\"reason\":\"mismatch\"}}"
		                                  : "{\"commands\":[{\"op\":\"return\"},{\"op\":\"fly\"}]}");
		return;
	}
	if (slice_is(workflow, "Cart") || slice_is(workflow, "Till")) {
		buffer_append_string(out, "{\"commands\":[");
		(slice_is(workflow, "Cart") ? cart_answer : till_answer)(entries, entry_number(activation, "until"),
		                                                         out);
		buffer_append_string(out, "]}");
		return;
	}
	json_iterate(&items, entries);
	while (json_next(&items, &key, &entry))
		take_entry(&model, entry, entry_number(activation, "until"));
	if (entry_member(activation, "token").data != NULL)
		check_entries(&model, activation, entries);
	buffer_append_string(out, "{\"token\":\"t\",\"commands\":[");
	if (model.cancelled)
		buffer_append_string(out, "{\"op\":\"cancelled\"}");
	else if (model.failed)
		buffer_format(out, "{\"op\":\"fail\",\"error\":\"no luck\",\"settled\":%" PRIu64 "}", model.settled);
	else if (slice_is(workflow, "Child"))
		run_child(&model);
	else
		run_function(&model);
	buffer_append_string(out, "]}");
}

void code_model_run(struct slice input, struct buffer *out)
{
	struct slice name = entry_member(entry_member(input, "run"), "name");
	buffer_append(out, name.data + 1, name.size - 2);
}
