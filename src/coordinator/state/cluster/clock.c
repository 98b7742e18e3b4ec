/* The state machine's time, its jumps, and its correction. See clock.h. */
#include "coordinator/state/cluster/clock.h"

#include "base/json.h"
#include "catalog/tables/instance_options.h"
#include "catalog/tables/times.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/jobs/internal.h"

#define META_CLOCK "clock" /* [offset, from, to, from, to, ...]; absent until one of them exists */
#define JUMP_MIN_MS 60000
#define RETENTION_PARTS 100 /* a step that is too small to be a jump costs at most this fraction of the history */

msec machine_time(const struct machine *machine)
{
	return stamp_ms(machine->last_stamp) - machine->clock.offset;
}

msec machine_clock_offset(const struct machine *machine)
{
	return machine->clock.offset;
}

msec machine_jump_threshold(const struct machine *machine)
{
	msec part = msec_earlier(machine->settings.retention, machine->settings.audit_retention) / RETENTION_PARTS;
	return part > JUMP_MIN_MS ? part : JUMP_MIN_MS;
}

static msec length_of(const struct clock_jump *jump)
{
	return jump->to - jump->from;
}

msec machine_time_before(const struct machine *machine, msec now, msec age)
{
	const struct machine_clock *clock = &machine->clock;
	msec time = now - age;
	for (uint32_t i = clock->jump_count; i > 0 && clock->jumps[i - 1].to > time; i--)
		time -= length_of(&clock->jumps[i - 1]);
	return time;
}

msec machine_jumped_since(const struct machine *machine, msec time)
{
	const struct machine_clock *clock = &machine->clock;
	msec total = 0;
	for (uint32_t i = 0; i < clock->jump_count; i++)
		total += clock->jumps[i].to > time ? length_of(&clock->jumps[i]) : 0;
	return total;
}

static void remove_jump(struct machine_clock *clock, uint32_t at)
{
	clock->jump_count--;
	memmove(clock->jumps + at, clock->jumps + at + 1, (clock->jump_count - at) * sizeof *clock->jumps);
}

/* When the list is full, the shortest of the earlier jumps makes room. */
static void add_jump(struct machine_clock *clock, msec from, msec to)
{
	uint32_t shortest = 0;
	clock->jumps[clock->jump_count++] = (struct clock_jump){from, to};
	clock->changed = true;
	if (clock->jump_count <= CLOCK_JUMPS_KEPT)
		return;
	for (uint32_t i = 1; i < CLOCK_JUMPS_KEPT; i++) {
		if (length_of(&clock->jumps[i]) < length_of(&clock->jumps[shortest]))
			shortest = i;
	}
	remove_jump(clock, shortest);
}

void machine_clock_advance(struct machine *machine, uint64_t stamp)
{
	msec before = machine_time(machine);
	bool first = machine->last_stamp == 0;
	machine->last_stamp = stamp;
	machine->now = machine_time(machine);
	if (machine->version >= FEATURE_CLOCK_CORRECTION && !first &&
	    machine->now - before > machine_jump_threshold(machine))
		add_jump(&machine->clock, before, machine->now);
}

/* ---- In the catalog ---- */

static bool next_number(struct json_iterator *numbers, msec *ret_number)
{
	struct slice key;
	struct slice value;
	long long number;
	if (!json_next(numbers, &key, &value) || json_integer(value, 0, INT64_MAX, &number) != 0)
		return false;
	*ret_number = number;
	return true;
}

int machine_clock_load(struct machine *machine)
{
	struct machine_clock *clock = &machine->clock;
	struct buffer text = BUFFER_EMPTY;
	struct json_iterator numbers;
	struct clock_jump jump;
	int code = catalog_meta_text(machine->catalog, META_CLOCK, &text);
	if (code == 0 && text.size != 0 && json_check(buffer_slice(&text), NULL) != 0)
		code = ERR_CORRUPT;
	if (code == 0 && text.size != 0) {
		json_iterate(&numbers, buffer_slice(&text));
		next_number(&numbers, &clock->offset);
		while (clock->jump_count < CLOCK_JUMPS_KEPT && next_number(&numbers, &jump.from) &&
		       next_number(&numbers, &jump.to))
			clock->jumps[clock->jump_count++] = jump;
	}
	buffer_finish(&text);
	return code;
}

int machine_clock_save(struct machine *machine)
{
	struct machine_clock *clock = &machine->clock;
	struct buffer text = BUFFER_EMPTY;
	if (!clock->changed)
		return 0;
	clock->changed = false;
	buffer_format(&text, "[%lld", (long long)clock->offset);
	for (uint32_t i = 0; i < clock->jump_count; i++)
		buffer_format(&text, ",%lld,%lld", (long long)clock->jumps[i].from, (long long)clock->jumps[i].to);
	buffer_append_char(&text, ']');
	int code = catalog_meta_set_text(machine->catalog, META_CLOCK, buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

/* ---- The correction. What is in memory changes exactly as catalog_shift_times changes its rows. ---- */

static void shift_event(const struct time_shift *shift, msec *time)
{
	*time = time_shifted(shift, *time);
}

static void shift_deadline(const struct time_shift *shift, msec *time)
{
	*time = deadline_shifted(shift, *time);
}

static bool is_earlier_wait(const struct call *call, const struct time_shift *shift)
{
	return call->called_ms <= shift->now &&
	       (call->kind == INSTANCE_CALL_SLEEP ||
	        ((call->kind == INSTANCE_CALL_SIGNAL || call->kind == INSTANCE_CALL_ASK) &&
	         call->due_ms > shift->now + shift->back));
}

/* The activation of a function has no row. Its deadline is in the saved state of its instance, which may not be loaded. */
static int shift_activations(struct machine *machine)
{
	struct buffer timers = BUFFER_EMPTY;
	struct error error;
	int code = catalog_timers_from_ref(machine->catalog, ACTIVATION_REF_FIRST, &timers);
	for (size_t at = 0; at < timers.size && code == 0; at += sizeof(struct catalog_timer)) {
		struct catalog_timer timer;
		struct running *running = NULL;
		memcpy(&timer, timers.data + at, sizeof timer);
		code = machine_load(machine, timer.instance, &running, &error);
		struct call *activation = code == 0 ? machine_call(machine, timer.instance, timer.ref) : NULL;
		if (activation == NULL)
			continue;
		activation->due_ms = timer.due;
		code_dirty(machine, running->code);
	}
	buffer_finish(&timers);
	return code;
}

/* Moves the due time of a delayed start or a call, unless a user gave it as a date. */
static int shift_due(struct machine *machine, const struct time_shift *shift, uint64_t instance, uint32_t ref,
                     msec *due)
{
	const struct catalog_timer timer = {.due = *due, .instance = instance, .ref = ref};
	int given = *due > shift->now ? catalog_date_exists(machine->catalog, &timer) : 0;
	if (given == 0)
		shift_deadline(shift, due);
	return given < 0 ? given : 0;
}

static int shift_instances(struct machine *machine, const struct time_shift *shift)
{
	int code = 0;
	for (struct running *running = machine->instances; running != NULL && code == 0; running = running->hh.next) {
		if (running->started_ms > shift->now && running->phase == PHASE_DELAYED)
			code = shift_due(machine, shift, running->id, 0, &running->due_ms);
		else if (running->started_ms > shift->now)
			shift_deadline(shift, &running->due_ms);
		shift_event(shift, &running->started_ms);
		for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
			if (!is_earlier_wait(call, shift))
				code = shift_due(machine, shift, running->id, call->ref, &call->due_ms);
			shift_event(shift, &call->called_ms);
			shift_event(shift, &call->entry.ready_ms);
			shift_event(shift, &call->started_ms);
			shift_event(shift, &call->returned_ms);
		}
	}
	return code;
}

static void shift_jobs(struct machine *machine, const struct time_shift *shift)
{
	for (struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		shift_event(shift, &job->submitted_ms);
		shift_event(shift, &job->started_ms);
		shift_event(shift, &job->rollout.started_ms);
		shift_event(shift, &job->rollout.finished_ms);
		for (struct job_task *task = job->waiting; task != NULL; task = task->hh.next) {
			shift_event(shift, &task->window_ms);
			shift_deadline(shift, &task->due_ms);
		}
		if (job->next_ms > shift->now) {
			job->next_ms = 0; /* the leader computes it again */
			job_dirty(machine, job);
		}
	}
	for (struct allocation *one = machine->allocations; one != NULL; one = one->hh.next) {
		shift_event(shift, &one->placed_ms);
		shift_event(shift, &one->started_ms);
		shift_event(shift, &one->window_ms);
		shift_event(shift, &one->checked_ms);
	}
	for (struct node_use *use = machine->nodes; use != NULL; use = use->hh.next)
		shift_deadline(shift, &use->drain_until);
}

static void shift_clock(struct machine_clock *clock, const struct time_shift *shift)
{
	clock->offset += shift->back;
	clock->changed = true;
	for (uint32_t i = clock->jump_count; i-- > 0;) {
		shift_event(shift, &clock->jumps[i].from);
		shift_event(shift, &clock->jumps[i].to);
		if (length_of(&clock->jumps[i]) <= 0)
			remove_jump(clock, i);
	}
}

int apply_correct_clock(struct machine *machine, msec time)
{
	struct time_shift shift = {.now = time, .back = machine->now - time};
	if (time <= 0 || shift.back <= 0)
		return 0;
	int code = machine_flush(machine);
	if (code == 0)
		code = jobs_flush(machine);
	if (code == 0)
		code = catalog_shift_times(machine->catalog, &shift);
	if (code == 0)
		code = shift_instances(machine, &shift);
	if (code != 0)
		return code;
	shift_jobs(machine, &shift);
	shift_clock(&machine->clock, &shift);
	machine->compared_ms = (uint64_t)time_shifted(&shift, (msec)machine->compared_ms);
	machine->now = time;
	effect_add(machine, EFFECT_TIMERS_CHANGED, 0);
	effect_add(machine, EFFECT_CLOCK_CORRECTED, 0);
	return shift_activations(machine);
}

int clock_note_date(struct machine *machine, uint64_t instance, uint32_t ref, msec date)
{
	const struct catalog_timer timer = {.due = date, .instance = instance, .ref = ref};
	if (machine->version < FEATURE_GIVEN_DATES || date <= machine->now)
		return 0;
	return catalog_date_put(machine->catalog, &timer, machine->now);
}
