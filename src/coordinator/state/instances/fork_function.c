/* Copies the journal of a function up to an operation.
 *
 * The fork gets every entry before that operation, since they led the function to it. Of the later entries it gets the
 * results of earlier operations, but no failure and no timer. A function accepts those results at any point, because
 * whatever it issues from then on is new. The worker replays all of this as new outcomes, and so publishes again. */
#include "coordinator/state/instances/fork.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/code.h"
#include "catalog/tables/forks.h"
#include "coordinator/state/functions/code_internal.h"

#include <inttypes.h>

struct journal_plan {
	struct fork *fork;
	struct code_numbers numbers; /* of the origin */
	bool knows_start;            /* the time at which its function began */
	bool reached;                /* the operation `from` */
	bool cancelled;              /* before that */
	struct catalog_fork_event *events;
	size_t count, capacity;
	uint64_t *copied_seqs; /* of the events, in the fork's history */
};

static bool is_kept(const struct journal_plan *plan, const struct catalog_fork_event *event)
{
	const struct catalog_call *row = &fork_call(plan->fork, event->ref)->row;
	if (slice_is(event->kind, "return"))
		return slice_is(row->state, "done") && (!plan->reached || !slice_is(row->kind, "sleep"));
	return !plan->reached;
}

/* A request that the origin received is a plain signal for the fork, since its sender has had the reply. */
static struct slice keep_detail(struct fork *fork, const struct catalog_fork_event *event)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct slice member;
	if (!json_member(event->detail, SLICE("request"), &member) ||
	    !json_member(event->detail, SLICE("now"), &member))
		return slice_of(arena_string(&fork->arena, event->detail));
	json_begin_object(&json, NULL);
	json_write_raw(&json, "now", member);
	if (json_member(event->detail, SLICE("name"), &member))
		json_write_raw(&json, "name", member);
	json_end_object(&json);
	struct slice detail = slice_of(arena_string(&fork->arena, buffer_slice(&text)));
	buffer_finish(&text);
	return detail;
}

static void note_event(void *context, const struct catalog_fork_event *event)
{
	struct journal_plan *plan = context;
	struct fork *fork = plan->fork;
	if (slice_is(event->kind, "begin") && !plan->knows_start)
		plan->numbers.start_ms = (uint64_t)event->time_ms;
	plan->knows_start = true;
	plan->cancelled |= slice_is(event->kind, "cancel_raised") && !plan->reached;
	if (event->ref == fork->from && !plan->reached)
		fork->from_seq = event->seq;
	plan->reached |= event->ref == fork->from;
	if (event->ref == 0 || event->ref == fork->from || !is_kept(plan, event))
		return;
	struct fork_call *call = fork_call(fork, event->ref);
	call->reused |= !slice_is(event->kind, "call") || slice_is(call->row.kind, "changed") ||
	                call->row.step == CALL_SUPERSEDED;
	if (plan->count == plan->capacity) {
		struct catalog_fork_event *larger = arena_alloc(&fork->arena, 2 * plan->capacity * sizeof *larger);
		plan->events = memcpy(larger, plan->events, plan->count * sizeof *larger);
		plan->capacity *= 2;
	}
	plan->events[plan->count++] = (struct catalog_fork_event){
		.kind = slice_of(arena_string(&fork->arena, event->kind)),
		.ref = event->ref,
		.detail = keep_detail(fork, event),
		.seq = event->seq,
	};
}

int fork_plan_function(struct fork *fork)
{
	struct journal_plan *plan = fork->plan = arena_alloc(&fork->arena, sizeof *plan);
	struct code_numbers *numbers = &plan->numbers;
	*plan = (struct journal_plan){.fork = fork, .capacity = 16};
	plan->events = arena_alloc(&fork->arena, plan->capacity * sizeof *plan->events);
	*numbers = (struct code_numbers){
		.first_ref = 1, .start_seq = FIRST_START_SEQ, .start_ms = (uint64_t)fork->origin.started_ms};
	int code = code_read_numbers(fork->machine, fork->origin.id, numbers);
	if (code < 0)
		return code;
	plan->knows_start = code == 1;
	fork->compensated = numbers->compensated != 0;
	/* A function that has completed after a failure has handled it, perhaps by undoing its earlier steps. */
	if (fork->machine->version >= FEATURE_SETTLED_ENDS && slice_is(fork->origin.state, "completed")) {
		if ((code = catalog_has_failed_work(fork->machine->catalog, fork->origin.id, fork->from)) < 0)
			return code;
		fork->compensated |= code == 1;
	}
	if (fork->from < numbers->first_ref) {
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "workflow %" PRIu64
		                             " has restarted, and can be forked only from operation %u or a later one",
		                             fork->origin.id, (uint32_t)numbers->first_ref);
		return 0;
	}
	/* The call before a later journal holds its arguments. */
	code = fork_read_calls(fork, (uint32_t)numbers->first_ref - (numbers->first_ref > 1));
	if (code != 0 || fork->answer->code != 0)
		return code;
	code = catalog_fork_events(fork->machine->catalog, fork->origin.id, numbers->start_seq, fork->first, fork->from,
	                           note_event, plan);
	if (plan->cancelled)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "workflow %" PRIu64
		                             " was cancelled before operation %u; fork it from an earlier operation",
		                             fork->origin.id, fork->from);
	return code;
}

struct round_plan {
	struct fork *fork;
	uint64_t child; /* The journal is that of this descendant, or of the origin if this is 0. */
	struct buffer repeated;
	uint32_t unlisted;
};

static bool note_outcome(void *context, const struct catalog_journal_row *row)
{
	struct round_plan *plan = context;
	struct fork *fork = plan->fork;
	if (!slice_is(row->event, "return") || (plan->child == 0 && row->ref < fork->from) ||
	    !slice_is(row->state, "done"))
		return true;
	bool is_empty = json_get_bool(row->detail, "batch")
	                        ? json_count(row->value) == 0
	                        : row->name.size == 0 && json_kind(json_get(row->detail, "name")) != JSON_STRING;
	if (plan->child == 0 && slice_is(row->kind, "signal") && !is_empty)
		buffer_append(&fork->waits, &row->ref, sizeof row->ref);
	if (!fork_has_effect(row->kind, row->name))
		return true;
	if (!fork_list_effect(&plan->repeated, row->name, row->ref))
		plan->unlisted++;
	else if (plan->child != 0)
		buffer_format(&plan->repeated, " of workflow %" PRIu64, plan->child);
	return true;
}

/* The fork starts a child that has no result from its beginning, and so repeats that child's steps too. */
static int note_children(struct round_plan *plan, uint32_t first_ref)
{
	struct catalog *catalog = plan->fork->machine->catalog;
	struct buffer ids = BUFFER_EMPTY;
	int code = catalog_incomplete_descendants(catalog, plan->fork->origin.id, first_ref, &ids);
	for (size_t at = 0; at < ids.size && code == 0; at += sizeof plan->child) {
		memcpy(&plan->child, ids.data + at, sizeof plan->child);
		code = catalog_journal(catalog, plan->child, 0, false, note_outcome, plan);
	}
	buffer_finish(&ids);
	return code;
}

/* State machine 12 passed on only the signals that the function had not read. */
static int list_unread(struct fork *fork)
{
	struct buffer refs = BUFFER_EMPTY;
	int code = code_read_refs(fork->machine, fork->origin.id, "unread", &refs);
	JSON_EACH (item, buffer_slice(&refs)) {
		uint32_t ref = (uint32_t)json_number(item);
		if (ref >= fork->from)
			buffer_append(&fork->waits, &ref, sizeof ref);
	}
	buffer_finish(&refs);
	return code;
}

int fork_plan_round(struct fork *fork, bool force, struct buffer *warning)
{
	struct round_plan plan = {.fork = fork};
	struct code_numbers numbers = {.first_ref = 1, .start_seq = FIRST_START_SEQ};
	if (fork->machine->version < FEATURE_ROUNDS)
		return list_unread(fork);
	int code = code_read_numbers(fork->machine, fork->origin.id, &numbers);
	if (code < 0)
		return code;
	code = catalog_journal(fork->machine->catalog, fork->origin.id, numbers.start_seq, false, note_outcome, &plan);
	if (code == 0)
		code = note_children(&plan, (uint32_t)numbers.first_ref);
	if (plan.unlisted != 0)
		buffer_format(&plan.repeated, " and %u more", plan.unlisted);
	bool can_retry = slice_is(fork->origin.state, "failed") && !numbers.compensated;
	if (plan.repeated.size != 0 && fork->from == 0 && !force)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "a fork of workflow %" PRIu64
		                             " would repeat these steps, which have succeeded: %s; use %s`fork --from` "
		                             "a later operation to keep them, or --force to repeat them",
		                             fork->origin.id, buffer_string(&plan.repeated),
		                             can_retry ? "`retry` or " : "");
	else if (plan.repeated.size != 0)
		buffer_format(warning, "%sthe fork repeats these steps, which have succeeded: %s",
		              warning->size != 0 ? "; " : "", buffer_string(&plan.repeated));
	buffer_finish(&plan.repeated);
	return code;
}

/* The fork never owns a child of its origin. It awaits one that goes on without its parent, and otherwise starts its own. */
static int copy_link(struct fork *fork, const struct running *running, const struct fork_call *call)
{
	struct machine *machine = fork->machine;
	struct catalog_link link;
	struct catalog_instance child;
	int code = catalog_link_of_parent(machine->catalog, fork->origin.id, call->row.ref, &link);
	if (code != 0 || link.child == 0 || (code = catalog_instance_read(machine->catalog, link.child, &child)) != 0)
		return code == ERR_NOT_FOUND ? 0 : code;
	bool goes_on = (!link.started || link.detached) &&
	               (child.finished_ms == 0 || slice_is(child.state, "completed"));
	if (!call->reused && !goes_on)
		return 0;
	link.parent = running->id;
	link.started = false;
	return catalog_link_put(machine->catalog, &link);
}

static int save_state(struct fork *fork, struct running *running, uint64_t start_seq)
{
	const struct code_numbers *old = &((const struct journal_plan *)fork->plan)->numbers;
	struct code_state *state = code_create(running);
	running->step = 1;
	state->is = (struct code_numbers){
		.first_ref = old->first_ref,
		.next_ref = fork->from,
		.start_seq = start_seq,
		.start_ms = old->start_ms,
		.seed_instance = old->seed_instance != 0 ? old->seed_instance : fork->origin.id,
		.latest = fork->machine->history_seq,
		.settled = fork->machine->history_seq,
	};
	int code = code_save_finished(fork->machine, state, true);
	code_release(running);
	running->code = NULL;
	return code;
}

int fork_copy_function(struct fork *fork, struct running *running)
{
	struct journal_plan *plan = fork->plan;
	struct machine *machine = fork->machine;
	uint64_t start_seq = FIRST_START_SEQ;
	int code = 0;
	plan->copied_seqs = arena_alloc(&fork->arena, plan->capacity * sizeof *plan->copied_seqs);
	for (uint32_t ref = fork->first; ref < fork->from && code == 0; ref++) {
		const struct fork_call *call = fork_call(fork, ref);
		code = fork_write_call(fork, running, call->row, call->reused);
		for (enum value_kind kind = VALUE_ARGS; kind <= VALUE_RESULT && code == 0; kind++)
			code = types_copy(machine, (struct value_place){fork->origin.id, kind, ref}, running, kind,
			                  ref);
		if (code == 0 && slice_is(call->row.kind, "child"))
			code = copy_link(fork, running, call);
	}
	for (size_t i = 0; i < plan->count && code == 0; i++) {
		const struct catalog_fork_event *event = &plan->events[i];
		code = history(machine, running->id, event->kind.data, event->ref, event->detail);
		plan->copied_seqs[i] = machine->history_seq;
		if (slice_is(event->kind, "restarted"))
			start_seq = machine->history_seq;
	}
	return code != 0 ? code : save_state(fork, running, start_seq);
}

uint64_t fork_function_seq(const struct fork *fork, uint64_t seq)
{
	const struct journal_plan *plan = fork->plan;
	size_t low = 0;
	for (size_t high = plan->count; low < high;) {
		size_t middle = low + (high - low) / 2;
		if (plan->events[middle].seq <= seq)
			low = middle + 1;
		else
			high = middle;
	}
	return seq < plan->numbers.start_seq ? 0 : low == 0 ? FIRST_START_SEQ : plan->copied_seqs[low - 1];
}
