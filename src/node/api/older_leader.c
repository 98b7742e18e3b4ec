/* Keeps requests away from a leader of an earlier release that would misread them. Such a leader refuses an unknown type
 * of request by itself. But it ignores an idempotency key, and takes the declaration of a worker for a .flow file with a
 * syntax error, which would make the worker exit instead of waiting for the upgrade. */
#include "node/api/request.h"

#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"

static bool ignores_key(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return message->idempotency_key[0] != '\0' && versions_is_older(node, member, FEATURE_IDEMPOTENCY_KEYS);
}

static bool misreads_declaration(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return message->body_case == CLUSTERD__WIRE__REQUEST__BODY_REGISTER && message->register_->n_files == 1 &&
	       strcmp(message->register_->files[0]->path, DECLARATION_PATH) == 0 &&
	       versions_is_older(node, member, FEATURE_CODE_WORKFLOWS);
}

static bool misreads_schedule(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return message->body_case == CLUSTERD__WIRE__REQUEST__BODY_REGISTER && message->register_->n_files == 1 &&
	       strcmp(message->register_->files[0]->path, SCHEDULE_PATH) == 0 &&
	       versions_is_older(node, member, FEATURE_CODE_SCHEDULES);
}

/* Release 0.8 would call the action invalid. */
static bool misreads_keep(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return message->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTROL &&
	       (message->control->action == CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_KEEP ||
	        message->control->action == CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_UNKEEP) &&
	       versions_is_older(node, member, FEATURE_KEPT_INSTANCES);
}

static bool misreads_steering(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return ((message->body_case == CLUSTERD__WIRE__REQUEST__BODY_START_JOB && message->start_job->latest) ||
	        (message->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTROL_SCHEDULE &&
	         message->control_schedule->action == CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_SET_PRIORITY)) &&
	       versions_is_older(node, member, FEATURE_STEERING);
}

bool request_understood(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	return !ignores_key(node, message, member) && !misreads_declaration(node, message, member) &&
	       !misreads_schedule(node, message, member) && !misreads_keep(node, message, member) &&
	       !misreads_steering(node, message, member);
}

bool request_refused_for_leader(const struct request *request, uint64_t leader)
{
	if (misreads_declaration(request->node, request->message, leader))
		request_refuse(request, ERR_UNSUPPORTED,
		               "declaring functions needs state machine version %d, but the leader runs an earlier "
		               "release; upgrade all servers first",
		               FEATURE_CODE_WORKFLOWS);
	else if (misreads_schedule(request->node, request->message, leader))
		request_refuse(request, ERR_UNSUPPORTED,
		               "schedules from code need state machine version %d, but the leader runs an earlier "
		               "release; upgrade all servers first",
		               FEATURE_CODE_SCHEDULES);
	else if (misreads_keep(request->node, request->message, leader))
		request_refuse(request, ERR_UNSUPPORTED,
		               "keeping a workflow needs release 0.9 on every server; upgrade all servers first");
	else if (misreads_steering(request->node, request->message, leader))
		request_refuse(request, ERR_UNSUPPORTED,
		               "`job priority` and `job retry --latest` need release 0.9 on every server");
	else if (ignores_key(request->node, request->message, leader))
		refuse_key_during_upgrade(request);
	else
		return false;
	return true;
}
