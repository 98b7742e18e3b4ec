/* Applies COMMAND_JOB_CONTROL by passing each action to the file that has its subject. The switch has no default, so
 * the compiler refuses a new action that has no case. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/cluster/store_replicas.h"
#include "coordinator/state/jobs/awaited_nodes.h"
#include "coordinator/state/jobs/host_paths.h"
#include "coordinator/state/jobs/job_arrays.h"
#include "coordinator/state/jobs/job_retry.h"
#include "coordinator/state/jobs/networks.h"
#include "coordinator/state/jobs/personal_jobs.h"
#include "coordinator/state/jobs/task_steering.h"

#include <stdlib.h>

int apply_job_control(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	const Log__JobControl *control = command->job_control;
	switch ((enum job_action)control->action) {
	case JOB_ACTION_NODE_RESTARTS:
		machine->services_version++;
		return catalog_node_restarts(machine->catalog, control->node, control->generation);
	case JOB_ACTION_START:
		return job_start(machine, control, ret_answer);
	case JOB_ACTION_RETRY:
	case JOB_ACTION_RETRY_LATEST:
		return job_retry(machine, control, ret_answer);
	case JOB_ACTION_PRUNE:
		return job_prune(machine, control, ret_answer);
	case JOB_ACTION_SET_PRIORITY:
		return job_steer(machine, control, ret_answer);
	case JOB_ACTION_UPDATE:
		return personal_job_update(machine, control, ret_answer);
	case JOB_ACTION_REQUEUE:
	case JOB_ACTION_REQUEUE_TASK:
	case JOB_ACTION_STOP_TASK:
		return tasks_steer(machine, control, ret_answer);
	case JOB_ACTION_PAUSE:
	case JOB_ACTION_RESUME:
		return (job_pauses_as_batch(machine, control) ? job_steer : schedule_control)(machine, control,
		                                                                              ret_answer);
	case JOB_ACTION_BACKFILL:
	case JOB_ACTION_CANCEL_BACKFILL:
	case JOB_ACTION_RUN_NOW:
	case JOB_ACTION_DEQUEUE:
		return schedule_control(machine, control, ret_answer);
	case JOB_ACTION_DECLARE_BUILD:
	case JOB_ACTION_SCALE_BUILD:
	case JOB_ACTION_RELEASE_BUILD:
	case JOB_ACTION_END_CHECK:
	case JOB_ACTION_FAIL_CHECK:
		return build_control(machine, control, ret_answer);
	case JOB_ACTION_END_TRIAL:
	case JOB_ACTION_MOVE_INSTANCE:
		return instance_build_control(machine, control, ret_answer);
	case JOB_ACTION_CORRECT_BUILD:
		return build_correct(machine, control, ret_answer);
	case JOB_ACTION_FORGET_VOLUME:
	case JOB_ACTION_DELETE_VOLUME:
	case JOB_ACTION_ASSIGN_VOLUME:
	case JOB_ACTION_CREATE_VOLUME:
		return volume_control(machine, control, ret_answer);
	case JOB_ACTION_BEGIN_MOVE:
	case JOB_ACTION_FINISH_MOVE:
	case JOB_ACTION_CANCEL_MOVE:
		return volume_move_control(machine, control, ret_answer);
	case JOB_ACTION_STAMP_VOLUMES:
		return volumes_stamp(machine, control);
	case JOB_ACTION_END_AWAITING:
		return awaited_nodes_remove(machine, to_slice(control->node_name));
	case JOB_ACTION_SET_TUNNEL:
		return networks_set_tunnel(machine, control);
	case JOB_ACTION_SET_RESOURCES:
		return node_use_set_resources(machine, control);
	case JOB_ACTION_STAMP_PATH:
	case JOB_ACTION_ADOPT_PATH:
	case JOB_ACTION_FORGET_PATH:
		return host_path_control(machine, control, ret_answer);
	case JOB_ACTION_SET_REPLICA:
		return store_replicas_set(machine, control);
	case JOB_ACTION_END:
		break;
	}
	abort(); /* The decoder refuses any other action. */
}
