/* The requests that are open to a personal token. Any other type is refused, including a new one. A request must name
 * its job by id, because a name could mean another person's job by the time the request is applied. */
#include "node/api/person_rules.h"

#include "base/json.h"
#include "node/api/scope_rules.h"
#include "wire/actions.h"
#include "wire/request.h"
#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define PERSON_PRIORITY_MAX 50

static int deny(const Clusterd__Wire__Request *message, const char *what, struct error *error)
{
	return error_set(error, ERR_DENIED, "permission denied: token \"%s\" is a personal token, which excludes %s",
	                 message->caller->name, what);
}

static int claim_job(uint64_t job, struct person_claim *ret_claim)
{
	*ret_claim = (struct person_claim){.names_job = true, .job = job};
	return 0;
}

static int claim_job_in_text(const Clusterd__Wire__Request *message, const char *text, struct person_claim *ret_claim,
                             struct error *error)
{
	long long id;
	if (json_integer(slice_of(text), 0, INT64_MAX, &id) != 0)
		return deny(message, "jobs other than its user's own", error);
	return claim_job((uint64_t)id, ret_claim);
}

static bool steers_batch_job(const Clusterd__Wire__ControlSchedule *body)
{
	return body->action == SCHEDULE_ON_WIRE(PAUSE) || body->action == SCHEDULE_ON_WIRE(RESUME) ||
	       body->action == SCHEDULE_ON_WIRE(SET_PRIORITY) || body->action == SCHEDULE_ON_WIRE(REQUEUE) ||
	       body->action == SCHEDULE_ON_WIRE(REQUEUE_TASK) || body->action == SCHEDULE_ON_WIRE(STOP_TASK) ||
	       body->action == SCHEDULE_ON_WIRE(UPDATE);
}

bool person_request_is_of_pipeline(const Clusterd__Wire__Request *message)
{
	switch (message->body_case) {
	case BODY(REGISTER):
	case BODY(START):
	case BODY(START_WITH):
	case BODY(START_EXTENDED):
	case BODY(START_DEBOUNCED):
	case BODY(START_MANY):
	case BODY(WAIT):
	case BODY(CANCEL):
	case BODY(RETRY):
	case BODY(FORK):
	case BODY(SIGNAL):
	case BODY(ASK):
	case BODY(AWAIT_REPLY):
	case BODY(CONTROL):
	case BODY(EXPLAIN_INSTANCE):
	case BODY(FIND_WAITING):
	case BODY(WATCH):
	case BODY(INSPECT):
	case BODY(READ_LOGS):
	case BODY(PAUSE_PROCESS):
	case BODY(SET_QUEUE_LIMIT):
	case BODY(PUT_SECRET):
	case BODY(DELETE_SECRET):
	case BODY(LIST_SECRETS):
	case BODY(UPLOAD_PROGRAM):
	case BODY(CLAIM_FILE):
	case BODY(OPEN_FILE):
	case BODY(FIND_FILE):
	case BODY(READ_PROGRAM):
		return true;
	default:
		return false;
	}
}

/* The checker refuses jobs in the namespace of a person, and makes all its processes run as that person. */
static int check_pipeline(const Clusterd__Wire__Request *message, struct error *error)
{
	if (!namespace_is_personal(slice_of(message->namespace_name)))
		return deny(message, "workflows outside its user's namespace", error);
	if (message->body_case == BODY(WATCH) && message->watch->instance == 0 && !message->caller->shared_session)
		return deny(message, "watching all instances", error);
	if (scope_is_start(message) && message->start->priority > PERSON_PRIORITY_MAX)
		return deny(message, "priorities above 50", error);
	if (scope_is_start(message) && message->start->keep_failed)
		return deny(message, "--keep-failed, because only an admin can fetch a kept directory", error);
	for (size_t i = 0; message->body_case == BODY(REGISTER) && i < message->register_->n_files; i++) {
		const char *path = message->register_->files[i]->path;
		if (strcmp(path, DECLARATION_PATH) == 0 || strcmp(path, SCHEDULE_PATH) == 0)
			return deny(message, "workers and schedules", error);
	}
	return 0;
}

/* The token of a group's task outlives the token that has submitted the job, so it must not start or change other work.
 * It can find the tasks of its job and run commands beside them. Their nodes check that they belong to that job. */
static bool is_open_to_group(const Clusterd__Wire__Request *message)
{
	return message->body_case == BODY(STATUS) || message->body_case == BODY(QUERY) ||
	       message->body_case == BODY(BEGIN_EXEC) || message->body_case == BODY(CONTINUE_EXEC);
}

int person_check_request(const Clusterd__Wire__Request *message, struct person_claim *ret_claim, struct error *error)
{
	*ret_claim = (struct person_claim){0};
	if (message->caller->group != 0 && !is_open_to_group(message))
		return error_set(error, ERR_DENIED, "permission denied: token \"%s\" can only run the steps of its job",
		                 message->caller->name);
	if (message->n_parts != 0)
		return deny(message, "changes of secrets, tokens and keys", error);
	if (person_request_is_of_pipeline(message))
		return check_pipeline(message, error);
	switch (message->body_case) {
	case BODY(OPEN_SESSION):
	case BODY(CLOSE_SESSION):
	case BODY(KEEP_SESSION):
	case BODY(STATUS):
	case BODY(LIST_QUOTAS):
	case BODY(QUERY):       /* Its handler hides the private columns of other people's work. */
	case BODY(SUBMIT_JOB):  /* Its handler makes the token's user the owner. */
	case BODY(EXPLAIN_JOB): /* The handlers of these two give only the kind of reason for other people's work. */
	case BODY(EXPLAIN_WORKLOAD):
		return 0;
	case BODY(BEGIN_EXEC): /* An agent has no catalog, so the task's own node checks the owner for these five. */
	case BODY(CONTINUE_EXEC):
	case BODY(ATTACH_TASK):
	case BODY(SIGNAL_TASK):
	case BODY(READ_OUTPUT):
		return 0;
	case BODY(MEMBERS):
		return message->members->backups ? deny(message, "backups", error) : 0;
	case BODY(AWAIT_JOB):
		return claim_job(message->await_job->job, ret_claim);
	case BODY(READ_JOB_INPUT):
		return claim_job(message->read_job_input->job, ret_claim);
	case BODY(STOP_JOB):
		return claim_job(message->stop_job->job, ret_claim);
	case BODY(CONTROL_SCHEDULE):
		return steers_batch_job(message->control_schedule)
		               ? claim_job(message->control_schedule->job, ret_claim)
		               : deny(message, "schedules", error);
	case BODY(START_JOB):
		if (!message->start_job->retry || message->start_job->latest)
			return deny(message,
			            "`job start` and `--latest`; run `submit --here` again, or `job retry` for "
			            "unfinished tasks",
			            error);
		return claim_job_in_text(message, message->start_job->job, ret_claim, error);
	default:
		return deny(message, request_type_of(message)->name, error);
	}
}
