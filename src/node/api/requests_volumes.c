/* The request that changes what the catalog says about a volume. Its files are handled by the daemon of its node
 * (daemon/services/volume_service.c). */
#include "node/api/handlers.h"

#include "coordinator/state/jobs/jobs.h"

void request_change_volume(const struct request *request)
{
	const Clusterd__Wire__ChangeVolume *body = request->message->change_volume;
	struct command command = {.kind = COMMAND_JOB_CONTROL};
	struct gossip_member member;
	command.job_control = (struct job_control){
		.action = JOB_ACTION_FORGET_VOLUME,
		.job_name = slice_of(body->job),
		.volume = slice_of(body->name),
		.task = body->task,
		.node_name = slice_of(body->move_to),
	};
	if (body->move_to[0] != '\0')
		command.job_control.action = JOB_ACTION_ASSIGN_VOLUME;
	else if (body->only_unused)
		command.job_control.action = JOB_ACTION_DELETE_VOLUME;
	if (!request_supported(request, FEATURE_VOLUMES, "a volume"))
		return;
	if (!volume_name_is_valid(slice_of(body->job)) || !volume_name_is_valid(slice_of(body->name)))
		request_refuse(request, ERR_INVALID, "invalid job or volume name; see `clusterctl volume list`");
	else if (body->move_to[0] != '\0' &&
	         (!cluster_find(request->node, body->move_to, &member) || strcmp(member.name, body->move_to) != 0))
		request_refuse(request, ERR_NOT_FOUND, "there is no node named %.*s", GOSSIP_NAME_MAX, body->move_to);
	else
		request_propose(request, &command);
}
