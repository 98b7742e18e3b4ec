/* The requests that change what the catalog says about a volume. Its files are handled by the daemon of its node
 * (daemon/services/volume_service.c). */
#include "node/api/handlers.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "wire/actions.h"

#define MOVE_SIZE_MAX (1U << 20)

void request_change_volume(const struct request *request)
{
	const Clusterd__Wire__ChangeVolume *body = request->message->change_volume;
	Log__Entry command = ENTRY_JOB_CONTROL();
	struct gossip_member member;
	*command.job_control = LOG_JOB_CONTROL(.action = request_action_of(request->message)->logged,
	                                       .job_name = bytes_of(body->job), .volume = bytes_of(body->name),
	                                       .task = body->task, .node_name = bytes_of(body->move_to),
	                                       .text = bytes_of(body->stamp));
	if (!volume_name_is_valid(slice_of(body->job)) || !volume_name_is_valid(slice_of(body->name)))
		request_refuse(request, ERR_INVALID, "invalid job or volume name; see `clusterctl volume list`");
	else if (body->move_to[0] != '\0' &&
	         (!cluster_find(request->node, body->move_to, &member) || strcmp(member.name, body->move_to) != 0))
		request_refuse(request, ERR_NOT_FOUND, "there is no node named %.*s", GOSSIP_NAME_MAX, body->move_to);
	else
		request_propose(request, &command);
}

void request_create_volume(const struct request *request)
{
	const Clusterd__Wire__ChangeVolume *body = request->message->create_volume;
	Log__Entry command = ENTRY_JOB_CONTROL();
	struct gossip_member member;
	if (!volume_name_is_valid(slice_of(body->name))) {
		request_refuse(request, ERR_INVALID, "the name of a volume has up to %u letters, digits, _ and -",
		               VOLUME_NAME_SIZE_MAX);
	} else if (!cluster_find(request->node, body->move_to, &member)) {
		request_refuse(request, ERR_NOT_FOUND, "there is no node named %.*s", GOSSIP_NAME_MAX, body->move_to);
	} else {
		*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_CREATE_VOLUME,
		                                       .job_name = BYTES(SHARED_VOLUME_JOB),
		                                       .volume = bytes_of(body->name),
		                                       .node_name = bytes_of(member.name));
		request_propose(request, &command);
	}
}

void request_plan_move(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	struct error error;
	if (!request_catalog_free(request))
		return;
	if (move_plan_print(request->node, request->message->plan_move, slice_is(request->payload, "restore"), &text,
	                    &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

void request_move_volumes(const struct request *request)
{
	const Clusterd__Wire__MoveVolumes *body = request->message->move_volumes;
	const struct request_action *step = request_action_of(request->message);
	const uint32_t cancel = CLUSTERD__WIRE__MOVE_VOLUMES__STEP__CANCEL;
	Log__Entry command = ENTRY_JOB_CONTROL();
	if (step == NULL || (body->id == 0 && body->step != cancel) || body->id > INT64_MAX ||
	    strlen(body->to) > GOSSIP_NAME_MAX || request->payload.size > MOVE_SIZE_MAX) {
		request_refuse(request, ERR_INVALID, "the move has an invalid step, id or node, or too many volumes");
		return;
	}
	bool begins = step->logged == JOB_ACTION_BEGIN_MOVE;
	struct error error;
	if (begins && !request_catalog_free(request))
		return;
	if (begins && move_check_room(request->node, request->payload, body->to, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return;
	}
	*command.job_control = LOG_JOB_CONTROL(.action = step->logged, .node_name = bytes_of(body->to),
	                                       .position = body->id, .task = body->force != 0,
	                                       .text = to_bytes(request->payload));
	request_propose(request, &command);
	if (begins)
		move_note_proposal(request->node, command.stamp);
}

void request_begin_volume(const struct request *request)
{
	struct request decoded = *request;
	struct buffer order = BUFFER_EMPTY;
	if (request->message->begin_volume->action != CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_SURVEY ||
	    request->payload.size == 0) {
		request_local(request);
	} else if (request->payload.size > MOVE_SIZE_MAX || !task_order_read_trial(request->payload, &order)) {
		request_refuse(request, ERR_INVALID, "the settings of the task are malformed");
	} else {
		decoded.payload = buffer_slice(&order);
		request_local(&decoded);
	}
	buffer_finish(&order);
}

/* With an empty path, VOLUME_FIND_PATH asks whether the node could run a service of a project. */
void request_prepare_volume(const struct request *request)
{
	struct slice lacks[ISOLATION_TAGS_MAX];
	const Clusterd__Wire__VolumeFiles *body = request->message->prepare_volume;
	if (body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_FIND_PATH && body->host_path[0] == '\0' &&
	    isolation_level_tags(request->node, request->node->id, lacks) > 0 && slice_is(lacks[0], TAG_NO_IMAGES))
		request_refuse(request, ERR_UNSUPPORTED, "it cannot run images");
	else
		request_local(request);
}
