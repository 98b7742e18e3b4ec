/* Applies COMMAND_JOB_CONTROL by passing each action to the file that has its subject. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/cluster/store_replicas.h"
#include "coordinator/state/jobs/awaited_nodes.h"
#include "coordinator/state/jobs/job_arrays.h"
#include "coordinator/state/jobs/networks.h"

int apply_job_control(struct machine *machine, const struct command *command, struct answer *ret_answer)
{
	const struct job_control *control = &command->job_control;
	if (control->action == JOB_ACTION_START)
		return job_start(machine, control, ret_answer);
	if (control->action == JOB_ACTION_RETRY || control->action == JOB_ACTION_RETRY_LATEST)
		return job_retry(machine, control, ret_answer);
	if (job_control_steers(machine, control))
		return job_steer(machine, control, ret_answer);
	if (control->action == JOB_ACTION_PRUNE)
		return job_prune(machine, control, ret_answer);
	if (control->action >= JOB_ACTION_DECLARE_BUILD && control->action <= JOB_ACTION_MOVE_INSTANCE)
		return build_control(machine, control, ret_answer);
	if (control->action == JOB_ACTION_CORRECT_BUILD)
		return build_correct(machine, control, ret_answer);
	if (control->action == JOB_ACTION_SET_TUNNEL)
		return networks_set_tunnel(machine, control);
	if (control->action == JOB_ACTION_SET_RESOURCES)
		return node_use_set_resources(machine, control);
	if (control->action == JOB_ACTION_SET_REPLICA)
		return store_replicas_set(machine, control);
	if (control->action == JOB_ACTION_END_AWAITING)
		return awaited_nodes_remove(machine, control->node_name);
	if (control->action == JOB_ACTION_STAMP_VOLUMES)
		return volumes_stamp(machine, control);
	if (control->action >= JOB_ACTION_BEGIN_MOVE && control->action <= JOB_ACTION_CANCEL_MOVE)
		return volume_move_control(machine, control, ret_answer);
	if (control->action >= JOB_ACTION_FORGET_VOLUME)
		return volume_control(machine, control, ret_answer);
	if (control->action != JOB_ACTION_NODE_RESTARTS)
		return schedule_control(machine, control, ret_answer);
	machine->services_version++;
	return catalog_node_restarts(machine->catalog, control->node, control->generation);
}
