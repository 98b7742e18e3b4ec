/* Refuses the requests that need a newer version of the state machine (wire/request_needs.h). The leader compares a request
 * with the cluster's version. A forwarding node keeps it away from an older leader that would misread it, and leaves an
 * unknown type of request to that leader, which refuses it. */
#include "node/api/request.h"

#include "wire/request_needs.h"
#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"

#define KEY_REFUSAL "idempotency keys need state machine version %d; finish upgrading the servers, or omit the key"

/* --- on the leader --- */

bool request_supported(const struct request *request, uint64_t feature, const char *what)
{
	uint64_t version = versions_current(request->node);
	if (version < feature)
		request_refuse(
			request, ERR_UNSUPPORTED,
			"%s needs state machine version %u, but the cluster runs version %u; upgrade all servers first",
			what, (unsigned)feature, (unsigned)version);
	return version >= feature;
}

bool request_needs_are_met(const struct request *request)
{
	static const struct need_wording wordings[] = {
		{"Request.rollout_job", "rollouts need state machine version 3; upgrade all servers first"},
		{"Request.correct_time", "the time cannot be corrected until all servers are upgraded"},
		{.name = NULL},
	};
	if (request->node->agent) /* An agent has no state machine, and never leads. */
		return true;
	const struct request_need *need = request_next_need(request->message, versions_current(request->node), NULL);
	if (need == NULL)
		return true;
	const char *text = request_need_wording(need, wordings);
	if (text == NULL)
		return request_supported(request, need->since, need->subject);
	request_refuse(request, ERR_UNSUPPORTED, "%s", text);
	return false;
}

void refuse_key_during_upgrade(const struct request *request)
{
	request_refuse(request, ERR_VERSION, KEY_REFUSAL, FEATURE_IDEMPOTENCY_KEYS);
}

/* --- on a forwarding node --- */

/* An older leader takes such a file for a .flow file with a syntax error. A worker would then exit instead of waiting. */
static bool registers_only(const Clusterd__Wire__Request *message, const char *path)
{
	return message->body_case == CLUSTERD__WIRE__REQUEST__BODY_REGISTER && message->register_->n_files == 1 &&
	       strcmp(message->register_->files[0]->path, path) == 0;
}

static int refuse_file(const char *subject, int version, struct error *error)
{
	return error_set(
		error, ERR_UNSUPPORTED,
		"%s state machine version %d, but the leader runs an earlier release; upgrade all servers first",
		subject, version);
}

static int check_member(const struct node *node, const Clusterd__Wire__Request *message, uint64_t id,
                        struct error *error)
{
	static const char steering[] = "`job priority` and `job retry --latest` need release 0.9 on every server";
	static const struct need_wording wordings[] = {
		{"StartJob.latest", steering},
		{"SCHEDULE_SET_PRIORITY", steering},
		{.name = NULL},
	};
	struct gossip_member member;
	unsigned version = gossip_find(node->gossip, id, &member) ? versions_of_member(&member) : MACHINE_VERSION;
	if (version < FEATURE_CODE_WORKFLOWS && registers_only(message, DECLARATION_PATH))
		return refuse_file("declaring functions needs", FEATURE_CODE_WORKFLOWS, error);
	if (version < FEATURE_CODE_SCHEDULES && registers_only(message, SCHEDULE_PATH))
		return refuse_file("schedules from code need", FEATURE_CODE_SCHEDULES, error);
	for (const struct request_need *need = NULL; (need = request_next_need(message, version, need)) != NULL;) {
		if (request_need_is_misread(need, message))
			return request_need_error(need, wordings, error);
	}
	if (version < FEATURE_IDEMPOTENCY_KEYS && message->idempotency_key[0] != '\0')
		return error_set(error, ERR_VERSION, KEY_REFUSAL, FEATURE_IDEMPOTENCY_KEYS);
	return 0;
}

bool request_understood(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	struct error ignored;
	return check_member(node, message, member, &ignored) == 0;
}

bool request_refused_for_leader(const struct request *request, uint64_t leader)
{
	struct error error;
	int code = check_member(request->node, request->message, leader, &error);
	if (code != 0)
		request_refuse(request, code, "%s", error.text);
	return code != 0;
}
