/* Confines the requests of personal tokens. request_checks.c decides what it can from a request alone, on every node that
 * the request passes. The server that is about to handle the request checks the owner of its job here. A job's owner
 * never changes and its id is never reused, so that check still holds when the command is applied. */
#include "node/api/access.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "catalog/tables/jobs/policy.h"
#include "node/api/request_checks.h"
#include "node/cluster/people.h"
#include "wire/actions.h"
#include "wire/request.h"

#include <inttypes.h>

const char *request_person(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	return caller != NULL && caller->role == TOKEN_ROLE_SUBMIT ? caller->user : NULL;
}

bool request_sees_values(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	return caller == NULL || (caller->role != TOKEN_ROLE_SUBMIT && caller->role != TOKEN_ROLE_VIEW);
}

static bool check(const struct request *request, struct person_claim *ret_claim)
{
	struct error error;
	if (person_check_request(request->message, ret_claim, &error) == 0)
		return true;
	request_refuse(request, error.code, "%s", error.text);
	return false;
}

bool person_check(const struct request *request)
{
	return check(request, &(struct person_claim){0});
}

static bool is_own(const struct request *request, const struct job *job)
{
	const char *person = request_person(request);
	return person != NULL && job != NULL && job_is_personal(job) && slice_is(job->definition->job->owner, person);
}

static bool owns_job(const struct request *request, uint64_t id)
{
	struct catalog *catalog = request->node->catalog;
	struct catalog_personal_job personal = {0};
	struct buffer state = BUFFER_EMPTY, failure = BUFFER_EMPTY;
	if (is_own(request, machine_job(request->node->machine, id)))
		return true;
	int code = id <= INT64_MAX ? catalog_personal_job_read(catalog, id, false, &personal) : ERR_NOT_FOUND;
	struct catalog_account account = {0};
	code = code != 0 ? code : catalog_account_read(catalog, slice_of(request_person(request)), &account);
	bool owns = code == 0 && slice_is(buffer_slice(&personal.owner), request_person(request)) &&
	            id >= account.first_job;
	int exists = code == 0               ? 1
	             : code != ERR_NOT_FOUND ? code
	             : id <= INT64_MAX       ? catalog_job_state(catalog, id, &state, &failure)
	                                     : 0;
	if (exists < 0)
		request_catalog_fails(request);
	else if (exists == 0)
		request_refuse(request, ERR_NOT_FOUND, "there is no job with the id %" PRIu64, id);
	else if (!owns)
		request_refuse(request, ERR_DENIED, "permission denied: job %" PRIu64 " is not a personal job of %s",
		               id, request_person(request));
	catalog_personal_job_finish(&personal);
	buffer_finish(&state);
	buffer_finish(&failure);
	return owns;
}

static bool keeps_priority_down(const struct request *request)
{
	const Clusterd__Wire__ControlSchedule *body = request->message->control_schedule;
	const struct job *job = machine_job(request->node->machine, body->job);
	if (body->action != SCHEDULE_ON_WIRE(SET_PRIORITY) || job == NULL || body->priority <= job_priority(job))
		return true;
	request_refuse(request, ERR_DENIED,
	               "permission denied: a personal token can only lower a priority, and job %" PRIu64 " has %u",
	               job->id, job_priority(job));
	return false;
}

/* A token of release 0.10 has no recorded uid, and neither has one that was created before its user. */
static void bind_account(const struct request *request)
{
	struct node *node = request->node;
	struct catalog_account account;
	if (!node->leader || request_type_of(request->message)->kind != REQUEST_WRITE ||
	    catalog_account_read(node->catalog, slice_of(request_person(request)), &account) != 0 || account.uid != 0)
		return;
	Log__Entry command = ENTRY_BIND_ACCOUNT(.user = bytes_of(request_person(request)),
	                                        .uid = people_find_uid(node, request_person(request)));
	if (command.bind_account->uid != 0)
		node_propose(node, &command, true);
}

bool person_admits(const struct request *request)
{
	struct person_claim claim;
	if (!check(request, &claim) || (claim.names_job && !owns_job(request, claim.job)))
		return false;
	bind_account(request);
	return request->message->body_case != CLUSTERD__WIRE__REQUEST__BODY_CONTROL_SCHEDULE ||
	       keeps_priority_down(request);
}

/* --- why other people's work waits --- */

/* The whole explanation can quote a job's definition, or name its secrets, keys and paths. So a person, like the
 * role `view`, gets only a fixed text for the kind of reason. `explanation` is from plan_explain. */
static const char *public_reason(struct slice explanation)
{
	static const char *const texts[][2] = {
		{"paused", "it is paused"},
		{"other_job", "it waits for another job"},
		{"no_node", "no node can run it"},
		{"pulling", "a node is fetching its image"},
		{"quota", "its owner's quota is used up"},
	};
	struct slice reason;
	long long waiting = json_get_number(explanation, "waiting");
	if (!json_member(explanation, SLICE("reason"), &reason))
		return waiting == 0                                            ? ""
		       : waiting == json_get_number(explanation, "in_backoff") ? "it waits for its next attempt"
		                                                               : "no suitable node has room for it";
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		if (json_is(reason, texts[i][0]))
			return texts[i][1];
	}
	return "something that it needs is not ready";
}

void person_explain_job(const struct request *request, uint64_t id)
{
	struct buffer whole = BUFFER_EMPTY, text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct slice reason;
	plan_explain(request->node, id, &whole);
	json_begin_object(&json, NULL);
	json_write_int(&json, "waiting", json_get_number(buffer_slice(&whole), "waiting"));
	json_write_int(&json, "in_backoff", json_get_number(buffer_slice(&whole), "in_backoff"));
	json_write_string(&json, "why", public_reason(buffer_slice(&whole)));
	if (json_member(buffer_slice(&whole), SLICE("reason"), &reason))
		json_write_raw(&json, "reason", reason);
	json_end_object(&json);
	respond_names(request, buffer_slice(is_own(request, machine_job(request->node->machine, id)) ? &whole : &text));
	buffer_finish(&whole);
	buffer_finish(&text);
}

/* The reasons of steps can quote the values of their workflows, so they are left out. */
void person_explain_workload(const struct request *request, struct slice whole)
{
	struct buffer text = BUFFER_EMPTY, explanation = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct json_iterator jobs;
	struct slice key, reason;
	json_begin_object(&json, NULL);
	json_write_raw(&json, "queues", SLICE("{}"));
	json_begin_object(&json, "jobs");
	for (json_iterate(&jobs, json_get(whole, "jobs")); json_next(&jobs, &key, &reason);) {
		uint64_t id = (uint64_t)json_number(key);
		const struct job *job = machine_job(request->node->machine, id);
		if (request_person(request) == NULL && job != NULL &&
		    !request_sees_name(request, job->definition->name))
			continue;
		json_write_key(&json, key);
		if (is_own(request, job)) {
			json_write_raw(&json, NULL, reason);
			continue;
		}
		buffer_clear(&explanation);
		plan_explain(request->node, id, &explanation);
		json_write_string(&json, NULL, public_reason(buffer_slice(&explanation)));
	}
	json_end_object(&json);
	json_end_object(&json);
	respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
	buffer_finish(&explanation);
}
