#include "wire/commands/command_jobs.h"

#include "wire/commands/command_personal.h"
#include "wire/bytes.h"

#include <assert.h>

/* --- encoding ------------------------------------------------------------------------------------------------------ */

static Clusterd__Log__Place *encode_place(const struct command *command, struct arena *arena)
{
	Clusterd__Log__Place *place = arena_alloc(arena, sizeof *place);
	clusterd__log__place__init(place);
	place->n_placements = command->place.count;
	place->placements = arena_alloc(arena, place->n_placements * sizeof *place->placements);
	for (size_t i = 0; i < place->n_placements; i++) {
		const struct command_placement *from = &command->place.placements[i];
		Clusterd__Log__Placement *to = place->placements[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__placement__init(to);
		to->job = from->job;
		to->task = from->task;
		to->node = from->node;
		to->n_ports = from->port_count;
		to->ports = (uint32_t *)(uintptr_t)from->ports;
		to->replaces = from->replaces;
		to->version = from->version;
	}
	return place;
}

static Clusterd__Log__Allocations *encode_allocations(const struct command *command, struct arena *arena)
{
	Clusterd__Log__Allocations *allocations = arena_alloc(arena, sizeof *allocations);
	clusterd__log__allocations__init(allocations);
	allocations->n_changes = command->allocations.count;
	allocations->changes = arena_alloc(arena, allocations->n_changes * sizeof *allocations->changes);
	for (size_t i = 0; i < allocations->n_changes; i++) {
		const struct command_allocation *from = &command->allocations.changes[i];
		Clusterd__Log__AllocationChange *to = allocations->changes[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__allocation_change__init(to);
		to->id = from->id;
		to->event = (uint32_t)from->event;
		to->healthy = from->healthy;
		to->declined = from->declined && command->machine_version >= FEATURE_CONTAINERS;
		to->backup_stop = from->backup_stop && command->machine_version >= FEATURE_PROBLEMS;
		to->end_cause = command->machine_version >= FEATURE_PEOPLE ? from->end_cause : END_CAUSE_NONE;
		to->exit_code = from->exit_code;
		to->exit_signal = (uint32_t)from->exit_signal;
		to->text = to_bytes(from->text);
		to->output = (uint32_t)from->output;
		to->cause = (uint32_t)from->cause;
		to->value = to_bytes(from->value);
		if (command->machine_version >= FEATURE_USAGE) {
			to->cpu_ms = from->usage.cpu_ms;
			to->peak_memory = from->usage.peak_memory;
		}
	}
	return allocations;
}

static Clusterd__Log__JobControl *encode_control(const struct job_control *from, struct arena *arena)
{
	Clusterd__Log__JobControl *to = arena_alloc(arena, sizeof *to);
	clusterd__log__job_control__init(to);
	to->action = (uint32_t)from->action;
	to->node = from->node;
	to->generation = from->generation;
	to->job = from->job;
	to->times = (uint64_t *)(uintptr_t)from->times;
	to->n_times = from->time_count;
	to->job_name = to_bytes(from->job_name);
	to->volume = to_bytes(from->volume);
	to->task = from->task;
	to->node_name = to_bytes(from->node_name);
	to->build = from->build;
	to->instance = from->instance;
	to->position = from->position;
	to->text = to_bytes(from->text);
	to->tunnel_port = from->tunnel_port;
	to->tunnel_key = to_bytes(from->tunnel_key);
	return to;
}

void command_jobs_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	switch (command->kind) {
	case COMMAND_DISPATCH_JOB:
		clusterd__log__dispatch_job__init(
			entry->dispatch_job = arena_alloc(arena, sizeof *entry->dispatch_job));
		entry->dispatch_job->name = to_bytes(command->dispatch_job.name);
		entry->dispatch_job->version = command->dispatch_job.version;
		entry->dispatch_job->args = to_bytes(command->dispatch_job.args);
		entry->dispatch_job->key = to_bytes(command->dispatch_job.key);
		entry->dispatch_job->personal = command_personal_encode(&command->dispatch_job.personal, arena);
		break;
	case COMMAND_STOP_JOB:
		clusterd__log__stop_job__init(entry->stop_job = arena_alloc(arena, sizeof *entry->stop_job));
		entry->stop_job->job = command->stop_job.job;
		entry->stop_job->reason = to_bytes(command->stop_job.reason);
		break;
	case COMMAND_SCALE_JOB:
		clusterd__log__scale_job__init(entry->scale_job = arena_alloc(arena, sizeof *entry->scale_job));
		entry->scale_job->job = command->scale_job.job;
		entry->scale_job->count = command->scale_job.count;
		entry->scale_job->fits = command->scale_job.fits && command->machine_version >= FEATURE_GROWING_GROUPS;
		break;
	case COMMAND_PLACE:
		entry->place = encode_place(command, arena);
		break;
	case COMMAND_JOB_CONTROL:
		entry->job_control = encode_control(&command->job_control, arena);
		break;
	case COMMAND_ALLOCATIONS:
		entry->allocations = encode_allocations(command, arena);
		break;
	case COMMAND_STOP_ALLOCATIONS:
		clusterd__log__stop_allocations__init(
			entry->stop_allocations = arena_alloc(arena, sizeof *entry->stop_allocations));
		entry->stop_allocations->n_ids = command->stop_allocations.count;
		entry->stop_allocations->ids = (uint64_t *)(uintptr_t)command->stop_allocations.ids;
		entry->stop_allocations->reason = to_bytes(command->stop_allocations.reason);
		break;
	case COMMAND_ELIGIBLE:
		clusterd__log__eligible__init(entry->eligible = arena_alloc(arena, sizeof *entry->eligible));
		entry->eligible->node = command->eligible.node;
		entry->eligible->eligible = command->eligible.eligible;
		entry->eligible->member = to_bytes(command->eligible.member);
		break;
	case COMMAND_DRAIN:
		clusterd__log__drain__init(entry->drain = arena_alloc(arena, sizeof *entry->drain));
		entry->drain->node = command->drain.node;
		entry->drain->state = (uint32_t)command->drain.state;
		entry->drain->within_ms = (uint64_t)command->drain.within;
		entry->drain->member = to_bytes(command->drain.member);
		/* Earlier versions refuse no drain, so there is nothing to force. */
		entry->drain->force = command->drain.force && command->machine_version >= FEATURE_REPLICAS;
		break;
	case COMMAND_JOB_DUE:
		clusterd__log__job_due__init(entry->job_due = arena_alloc(arena, sizeof *entry->job_due));
		entry->job_due->job = command->job_due.job;
		entry->job_due->version = command->job_due.version;
		entry->job_due->due = (uint64_t)command->job_due.due;
		entry->job_due->next = (uint64_t)command->job_due.next;
		entry->job_due->problem = to_bytes(command->job_due.problem);
		entry->job_due->skip_reason = (uint32_t)command->job_due.skipped.reason;
		entry->job_due->skip_first = (uint64_t)command->job_due.skipped.first;
		entry->job_due->skip_last = (uint64_t)command->job_due.skipped.last;
		entry->job_due->skip_count = command->job_due.skipped.count;
		break;
	case COMMAND_ROLLOUT:
		clusterd__log__rollout__init(entry->rollout = arena_alloc(arena, sizeof *entry->rollout));
		entry->rollout->job = command->rollout.job;
		entry->rollout->action = (uint32_t)command->rollout.action;
		entry->rollout->version = command->rollout.version;
		entry->rollout->revision = command->rollout.revision;
		entry->rollout->reason = to_bytes(command->rollout.reason);
		break;
	default:
		assert(false);
	}
}

/* --- decoding ------------------------------------------------------------------------------------------------------ */

static int decode_place(const Clusterd__Log__Place *place, struct arena *arena, struct command *command,
                        struct error *error)
{
	if (place->n_placements > PLACEMENTS_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry places %zu tasks (limit %d)", place->n_placements,
		                 PLACEMENTS_MAX);
	struct command_placement *placements = arena_alloc(arena, place->n_placements * sizeof *placements);
	for (size_t i = 0; i < place->n_placements; i++) {
		const Clusterd__Log__Placement *from = place->placements[i];
		if (from->n_ports > ALLOCATION_PORTS_MAX)
			return error_set(error, ERR_CORRUPT, "a log entry places a task with %zu ports (limit %d)",
			                 from->n_ports, ALLOCATION_PORTS_MAX);
		placements[i] = (struct command_placement){from->job,   from->task,    from->node,
		                                           from->ports, from->n_ports, from->replaces, from->version};
	}
	command->kind = COMMAND_PLACE;
	command->place.placements = placements;
	command->place.count = place->n_placements;
	return 0;
}

static int decode_allocations(const Clusterd__Log__Allocations *allocations, struct arena *arena,
                              struct command *command, struct error *error)
{
	if (allocations->n_changes > PLACEMENTS_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry changes %zu allocations (limit %d)",
		                 allocations->n_changes, PLACEMENTS_MAX);
	struct command_allocation *changes = arena_alloc(arena, allocations->n_changes * sizeof *changes);
	for (size_t i = 0; i < allocations->n_changes; i++) {
		const Clusterd__Log__AllocationChange *from = allocations->changes[i];
		if (from->event >= ALLOCATION_EVENT_END)
			return error_set(error, ERR_VERSION, "a log entry has unknown allocation event %u",
			                 from->event);
		if (from->text.len > ALLOCATION_TEXT_MAX || from->exit_signal > INT8_MAX)
			return error_set(error, ERR_CORRUPT, "a log entry has an invalid allocation exit status");
		if (from->output >= OUTPUT_END || from->cause >= CAUSE_END || from->end_cause >= END_CAUSES)
			return error_set(error, ERR_VERSION, "a log entry has an unknown output kind or failure cause");
		changes[i] = (struct command_allocation){
			.id = from->id,
			.event = (enum command_allocation_event)from->event,
			.healthy = from->healthy != 0,
			.declined = from->declined != 0,
			.backup_stop = from->backup_stop != 0,
			.exit_code = from->exit_code,
			.exit_signal = (int)from->exit_signal,
			.text = to_slice(from->text),
			.output = (enum command_output)from->output,
			.cause = (enum failure_cause)from->cause,
			.value = to_slice(from->value),
			.usage = {from->cpu_ms, from->peak_memory},
			.end_cause = (enum end_cause)from->end_cause,
		};
	}
	command->kind = COMMAND_ALLOCATIONS;
	command->allocations.changes = changes;
	command->allocations.count = allocations->n_changes;
	return 0;
}

static int decode_stop_allocations(const Clusterd__Log__StopAllocations *stop, struct command *command,
                                   struct error *error)
{
	if (stop->n_ids > PLACEMENTS_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry stops %zu allocations (limit %d)", stop->n_ids,
		                 PLACEMENTS_MAX);
	command->kind = COMMAND_STOP_ALLOCATIONS;
	if (stop->reason.len > ALLOCATION_TEXT_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has a reason of %zu bytes (limit %d)",
		                 stop->reason.len, ALLOCATION_TEXT_MAX);
	command->stop_allocations.reason = to_slice(stop->reason);
	command->stop_allocations.ids = stop->ids;
	command->stop_allocations.count = stop->n_ids;
	return 0;
}

static int decode_drain(const Clusterd__Log__Drain *drain, struct command *command, struct error *error)
{
	if (drain->state >= DRAIN_END || drain->within_ms > DRAIN_WITHIN_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid drain");
	command->kind = COMMAND_DRAIN;
	command->drain.node = drain->node;
	command->drain.member = to_slice(drain->member);
	command->drain.state = (enum drain_state)drain->state;
	command->drain.within = (msec)drain->within_ms;
	command->drain.force = drain->force != 0;
	return 0;
}

static int decode_job_due(const Clusterd__Log__JobDue *job_due, struct command *command, struct error *error)
{
	if (job_due->due > INT64_MAX || job_due->next > INT64_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid job timestamp");
	if (job_due->skip_reason >= SKIP_END || job_due->skip_first > INT64_MAX || job_due->skip_last > INT64_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has invalid skipped times");
	command->kind = COMMAND_JOB_DUE;
	command->job_due.skipped = (struct job_skip){(enum skip_reason)job_due->skip_reason, (msec)job_due->skip_first,
	                                             (msec)job_due->skip_last, job_due->skip_count};
	command->job_due.job = job_due->job;
	command->job_due.version = job_due->version;
	command->job_due.due = (msec)job_due->due;
	command->job_due.next = (msec)job_due->next;
	command->job_due.problem = to_slice(job_due->problem);
	return 0;
}

static int decode_rollout(const Clusterd__Log__Rollout *rollout, struct command *command, struct error *error)
{
	if (rollout->action >= ROLLOUT_ACTION_END)
		return error_set(error, ERR_VERSION, "a log entry has unknown rollout action %u", rollout->action);
	command->kind = COMMAND_ROLLOUT;
	command->rollout.job = rollout->job;
	command->rollout.action = (enum rollout_action)rollout->action;
	command->rollout.version = rollout->version;
	command->rollout.revision = rollout->revision;
	command->rollout.reason = to_slice(rollout->reason);
	return 0;
}

static int decode_control(const Clusterd__Log__JobControl *from, struct command *command, struct error *error)
{
	if (from->action >= JOB_ACTION_END)
		return error_set(error, ERR_VERSION, "a log entry has unknown job action %u", from->action);
	for (size_t i = 0; i < from->n_times; i++) {
		if (i == BACKFILL_TIMES_MAX || from->times[i] == 0 || from->times[i] > INT64_MAX)
			return error_set(error, ERR_CORRUPT, "a log entry has an invalid backfill");
	}
	command->kind = COMMAND_JOB_CONTROL;
	command->job_control = (struct job_control){
		.action = (enum job_action)from->action,
		.node = from->node,
		.generation = from->generation,
		.job = from->job,
		.times = from->times,
		.time_count = from->n_times,
		.job_name = to_slice(from->job_name),
		.volume = to_slice(from->volume),
		.task = from->task,
		.node_name = to_slice(from->node_name),
		.build = from->build,
		.instance = from->instance,
		.position = from->position,
		.text = to_slice(from->text),
		.tunnel_port = (uint16_t)from->tunnel_port,
		.tunnel_key = to_slice(from->tunnel_key),
	};
	return 0;
}

bool command_jobs_has(const Clusterd__Log__Entry *entry)
{
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_ROLLOUT ||
	    entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_JOB_CONTROL)
		return true;
	return entry->command_case >= CLUSTERD__LOG__ENTRY__COMMAND_DISPATCH_JOB &&
	       entry->command_case <= CLUSTERD__LOG__ENTRY__COMMAND_DRAIN;
}

int command_jobs_decode(const Clusterd__Log__Entry *entry, struct arena *arena, struct command *command,
                        struct error *error)
{
	switch (entry->command_case) {
	case CLUSTERD__LOG__ENTRY__COMMAND_DISPATCH_JOB:
		command->kind = COMMAND_DISPATCH_JOB;
		command->dispatch_job.name = to_slice(entry->dispatch_job->name);
		command->dispatch_job.version = entry->dispatch_job->version;
		command->dispatch_job.args = to_slice(entry->dispatch_job->args);
		command->dispatch_job.key = to_slice(entry->dispatch_job->key);
		return command_personal_decode(entry->dispatch_job->personal, &command->dispatch_job.personal, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_STOP_JOB:
		command->kind = COMMAND_STOP_JOB;
		command->stop_job.job = entry->stop_job->job;
		command->stop_job.reason = to_slice(entry->stop_job->reason);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_SCALE_JOB:
		command->kind = COMMAND_SCALE_JOB;
		command->scale_job.job = entry->scale_job->job;
		command->scale_job.count = entry->scale_job->count;
		command->scale_job.fits = entry->scale_job->fits != 0;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_PLACE:
		return decode_place(entry->place, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_ALLOCATIONS:
		return decode_allocations(entry->allocations, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_STOP_ALLOCATIONS:
		return decode_stop_allocations(entry->stop_allocations, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_ELIGIBLE:
		command->kind = COMMAND_ELIGIBLE;
		command->eligible.node = entry->eligible->node;
		command->eligible.member = to_slice(entry->eligible->member);
		command->eligible.eligible = entry->eligible->eligible != 0;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_DRAIN:
		return decode_drain(entry->drain, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_ROLLOUT:
		return decode_rollout(entry->rollout, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_JOB_CONTROL:
		return decode_control(entry->job_control, command, error);
	default:
		return decode_job_due(entry->job_due, command, error);
	}
}
