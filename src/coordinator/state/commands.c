/* Passes each command to the file that applies it. machine.c has dealt with its session and its idempotency key. */
#include "coordinator/state/cluster/internal.h"
#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/personal_jobs.h"
#include "coordinator/state/keys/internal.h"
#include "coordinator/state/topics/internal.h"

#include "coordinator/state/cluster/namespaces.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/cluster/accounts.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "coordinator/state/cluster/store_replicas.h"
#include "coordinator/state/instances/chunks.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/emitting.h"
#include "coordinator/state/instances/fork.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/instances/queues.h"
#include "coordinator/state/jobs/host_paths.h"
#include "coordinator/state/jobs/images.h"
#include "coordinator/state/jobs/policy.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/cluster/stored_files.h"
#include "coordinator/state/projects/projects.h"

#include <assert.h>

static int apply_node(struct machine *machine, const Log__Entry *command)
{
	struct catalog_node row = {
		.id = command->node->id,
		.name = to_slice(command->node->name),
		.role = to_slice(command->node->role),
		.address = to_slice(command->node->address),
		.datacenter = to_slice(command->node->datacenter),
		.state = to_slice(command->node->state),
		.generation = command->node->generation,
		.tags = to_slice(command->node->tags),
		.cpu = command->node->cpu,
		.memory = command->node->memory,
		.port_low = command->node->port_low,
		.port_high = command->node->port_high,
	};
	bool gone = slice_is(row.state, NODE_GONE);
	int code = gone ? 0 : volumes_follow_name(machine, row.id, row.name);
	if (code == 0)
		code = former_nodes_note(machine, &row);
	if (code == 0)
		code = store_replicas_note_node(machine, &row);
	if (code == 0)
		code = host_paths_note_node(machine, &row);
	if (code != 0)
		return code;
	if (gone)
		return node_use_forget(machine, row.id);
	node_use_set(machine, &row);
	return catalog_node_put(machine->catalog, &row);
}

static int apply_close(struct machine *machine, const Log__Entry *command)
{
	int code = 0;
	for (size_t i = 0; i < command->close_session->n_sessions && code == 0; i++)
		code = session_close(machine, command->close_session->sessions[i]);
	return code == 0 ? owned_sweep(machine) : code;
}

static int execute_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	switch (command_kind(command)) {
	case COMMAND_DISPATCH_JOB:
		return (command->dispatch_job->personal != NULL ? apply_personal_job
		                                                : apply_dispatch_job)(machine, command, ret_answer);
	case COMMAND_STOP_JOB:
		return apply_stop_job(machine, command, ret_answer);
	case COMMAND_SCALE_JOB:
		return apply_scale_job(machine, command, ret_answer);
	case COMMAND_PLACE:
		return apply_place(machine, command);
	case COMMAND_ALLOCATIONS:
		return apply_allocations(machine, command, ret_answer);
	case COMMAND_STOP_ALLOCATIONS:
		apply_stop_allocations(machine, command);
		return 0;
	case COMMAND_ELIGIBLE:
		return apply_eligible(machine, command, ret_answer);
	case COMMAND_DRAIN:
		return apply_drain(machine, command, ret_answer);
	case COMMAND_JOB_DUE:
		return apply_job_due(machine, command);
	case COMMAND_ROLLOUT:
		return apply_rollout(machine, command, ret_answer);
	case COMMAND_JOB_CONTROL:
		return apply_job_control(machine, command, ret_answer);
	default:
		assert(false);
		return ERR_INVALID;
	}
}

static int execute_upkeep(struct machine *machine, const Log__Entry *command)
{
	switch (command_kind(command)) {
	case COMMAND_NOOP:
	case COMMAND_OPEN_SESSION:
		return 0;
	case COMMAND_CORRECT_CLOCK:
		return apply_correct_clock(machine, command->correct_clock->time_ms);
	case COMMAND_CLOSE_SESSION:
		return apply_close(machine, command);
	case COMMAND_COMPARE:
		machine->compared_ms = (uint64_t)machine->now;
		return 0;
	case COMMAND_EXPIRE:
		return apply_expire(machine);
	case COMMAND_STORED_FILES:
		return apply_stored_files(machine, command);
	case COMMAND_IMAGE:
		return apply_image(machine, command);
	case COMMAND_NODE:
		return apply_node(machine, command);
	default:
		assert(command_kind(command) == COMMAND_CONFIGURATION);
		return apply_configuration(machine, command);
	}
}

static int execute_configuration(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	switch (command_kind(command)) {
	case COMMAND_QUEUE_LIMIT:
		return apply_queue_limit(machine, command, ret_answer);
	case COMMAND_PROBLEMS:
		return apply_problems(machine, command, ret_answer);
	case COMMAND_PURGE:
		return apply_purge(machine, ret_answer);
	case COMMAND_DELETE_NAMESPACE:
		return apply_delete_namespace(machine, command, ret_answer);
	case COMMAND_SET_PARTITION:
		return apply_set_partition(machine, command->set_partition, ret_answer);
	case COMMAND_SET_QUOTA:
		return apply_set_quota(machine, command->set_quota, ret_answer);
	case COMMAND_BIND_ACCOUNT:
		return apply_bind_account(machine, command->bind_account);
	case COMMAND_REGISTER:
		if (command->register_->project != NULL)
			return apply_project(machine, command, ret_answer);
		return (command->register_->run_jobs ? apply_run_jobs : apply_register)(machine, command, ret_answer);
	default:
		assert(command_kind(command) == COMMAND_SET_SETTING);
		return apply_setting(machine, command, ret_answer);
	}
}

static int execute_key(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	switch (command_kind(command)) {
	case COMMAND_PUT:
		return apply_put(machine, command, ret_answer);
	case COMMAND_DELETE_KEY:
		return apply_delete_key(machine, command, ret_answer);
	case COMMAND_TRANSACT:
		return apply_transact(machine, command, ret_answer);
	case COMMAND_GRANT_LEASE:
		return apply_grant_lease(machine, command, ret_answer);
	case COMMAND_END_LEASES:
		return apply_end_leases(machine, command, ret_answer);
	default:
		assert(false);
		return ERR_INVALID;
	}
}

/* What an operator does to workflows. */
static int execute_operation(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                             struct error *error)
{
	switch (command_kind(command)) {
	case COMMAND_RETRY:
		return apply_in_scope(machine, command, apply_retry, ret_answer, error);
	case COMMAND_FORK:
		return apply_fork(machine, command, ret_answer, error);
	case COMMAND_PAUSE_PROCESS:
		return apply_pause_process(machine, command, ret_answer, error);
	default:
		return apply_control(machine, command, ret_answer, error);
	}
}

static int report_unwritten(const struct machine *machine, int code, struct error *error)
{
	return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
}

static int check_written(struct machine *machine, int code, struct error *error)
{
	return code == 0 ? 0 : report_unwritten(machine, code, error);
}

int command_execute(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	switch (command_kind(command)) {
	case COMMAND_START:
		return apply_starts(machine, command, ret_answer, error);
	case COMMAND_RESULTS:
		return apply_results(machine, command, error);
	case COMMAND_CHUNKS:
		return apply_chunks(machine, command, ret_answer, error);
	case COMMAND_ASSIGNED:
		return apply_assigned(machine, command, error);
	case COMMAND_TIMERS:
		return apply_timers(machine, error);
	case COMMAND_CANCEL:
	case COMMAND_CONTROL:
	case COMMAND_RETRY:
	case COMMAND_FORK:
	case COMMAND_PAUSE_PROCESS:
		return execute_operation(machine, command, ret_answer, error);
	case COMMAND_EMIT:
		return apply_emit(machine, command, ret_answer, error);
	case COMMAND_SIGNAL:
		return apply_signal_or_warn(machine, command, ret_answer, error);
	case COMMAND_QUEUE_LIMIT:
	case COMMAND_PROBLEMS:
	case COMMAND_PURGE:
	case COMMAND_DELETE_NAMESPACE:
	case COMMAND_SET_PARTITION:
	case COMMAND_SET_QUOTA:
	case COMMAND_BIND_ACCOUNT:
	case COMMAND_REGISTER:
	case COMMAND_SET_SETTING:
		return check_written(machine, execute_configuration(machine, command, ret_answer), error);
	case COMMAND_TOKEN:
	case COMMAND_REVOKE_LINKS:
	case COMMAND_CLAIM_FILE:
		return check_written(machine, apply_access(machine, command, ret_answer), error);
	case COMMAND_NOOP:
	case COMMAND_OPEN_SESSION:
	case COMMAND_CLOSE_SESSION:
	case COMMAND_COMPARE:
	case COMMAND_CORRECT_CLOCK:
	case COMMAND_EXPIRE:
	case COMMAND_STORED_FILES:
	case COMMAND_IMAGE:
	case COMMAND_NODE:
	case COMMAND_CONFIGURATION:
		return check_written(machine, execute_upkeep(machine, command), error);
	case COMMAND_PUT:
	case COMMAND_DELETE_KEY:
	case COMMAND_TRANSACT:
	case COMMAND_GRANT_LEASE:
	case COMMAND_END_LEASES:
		return check_written(machine, execute_key(machine, command, ret_answer), error);
	case COMMAND_DISPATCH_JOB:
	case COMMAND_STOP_JOB:
	case COMMAND_SCALE_JOB:
	case COMMAND_PLACE:
	case COMMAND_ALLOCATIONS:
	case COMMAND_STOP_ALLOCATIONS:
	case COMMAND_ELIGIBLE:
	case COMMAND_DRAIN:
	case COMMAND_JOB_DUE:
	case COMMAND_ROLLOUT:
	case COMMAND_JOB_CONTROL:
		return check_written(machine, execute_job(machine, command, ret_answer), error);
	case COMMAND_PUT_SECRET:
	case COMMAND_DELETE_SECRET:
	case COMMAND_REENCRYPT:
		return check_written(machine, apply_secrets(machine, command, ret_answer), error);
	case COMMAND_PUBLISH:
	case COMMAND_UNPUBLISH:
	case COMMAND_SUBSCRIBE:
	case COMMAND_UNSUBSCRIBE:
	case COMMAND_SWEEP:
		return check_written(machine, apply_topics(machine, command, ret_answer), error);
	}
	return 0;
}
