/* The parts of the daemon that serve requests themselves, by enum host_service. wire/request_table.h says which request
 * goes to which. */
#include "daemon/host_internal.h"
#include "base/memory.h"
#include "executor/calls/kept_directories.h"
#include "executor/tasks/task_namespace.h"
#include "executor/tasks/task_personal.h"
#include "records/personal_job.h"
#include "wire/request_changes.h"

/* Returns 0 for a request that names no task, which no personal token may make here. */
static uint64_t allocation_of(const Clusterd__Wire__Request *request)
{
	const ProtobufCFieldDescriptor *field;
	const uint64_t *id = request_body_field(request, "allocation", &field);
	return id != nullptr ? *id : 0;
}

static bool names_foreign_task(struct host *host, const Clusterd__Wire__Request *request, struct slice prefix)
{
	uint64_t id = allocation_of(request);
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT && id == 0)
		return request->read_output->usage_of_job != 0 &&
		       allocations_job_is_foreign(host->allocations, request->read_output->usage_of_job, prefix);
	for (size_t i = 0; request->body_case == CLUSTERD__WIRE__REQUEST__BODY_DELETE_TASK_FILES &&
	                   i < request->delete_task_files->n_allocations;
	     i++) {
		if (allocation_is_foreign(host->allocations, request->delete_task_files->allocations[i], prefix))
			return true;
	}
	return id != 0 && allocation_is_foreign(host->allocations, id, prefix);
}

/* Refuses a request about a task of another namespace. Personal jobs are in none, and admits_person decides for
 * them. */
static bool admits_namespace(struct host *host, uint64_t connection, uint32_t stream,
                             const Clusterd__Wire__Request *request)
{
	char prefix[NAME_PREFIX_SIZE];
	struct error error;
	if (request_must_spare_personal_jobs(request) &&
	    personal_name_is(allocations_job_name(host->allocations, allocation_of(request), 0))) {
		error_set(&error, ERR_DENIED, EXCLUDES_PERSONAL_JOBS, request->caller->name);
		gatherer_refuse(host->gatherer, connection, stream, error.code, error.text);
		return false;
	}
	if (request->namespace_name[0] == '\0' || (request->caller != NULL && request->caller->user[0] != '\0') ||
	    !names_foreign_task(host, request, namespace_prefix(request->namespace_name, prefix)))
		return true;
	gatherer_refuse(host->gatherer, connection, stream, ERR_NOT_FOUND,
	                "the node has no such allocation in this namespace");
	return false;
}

/* All tasks of a job have one owner, so any of them decides a request for the job's usage. */
static uint64_t personal_allocation_of(struct host *host, const Clusterd__Wire__Request *request)
{
	const Clusterd__Wire__ReadOutput *read = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT
	                                                 ? request->read_output
	                                                 : NULL;
	if (read != NULL && read->allocation == 0 && read->prepared_of_job[0] == '\0')
		return allocations_running_task_of(host->allocations, read->usage_of_job);
	return allocation_of(request);
}

/* Refuses the request of a personal token unless it is about a task of that token's user. A session may outlast its
 * task, so guests.c checks who continues one, and who attaches to a task. */
static bool admits_person(struct host *host, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error refusal = CLUSTERD__WIRE__ERROR__INIT;
	struct error error;
	if (request->caller == NULL || request->caller->user[0] == '\0' ||
	    request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTINUE_EXEC ||
	    request->body_case == CLUSTERD__WIRE__REQUEST__BODY_ATTACH_TASK)
		return true;
	const Clusterd__Wire__Caller *caller = request->caller;
	uint64_t id = personal_allocation_of(host, request);
	if ((caller->group != 0 ? allocations_check_group(host->allocations, id, caller->group, &error)
	                        : allocations_check_person(host->allocations, id, slice_of(caller->user), &error)) == 0)
		return true;
	refusal.code = error.code;
	refusal.text = error.text;
	response.error = &refusal;
	host_answer(host, connection, stream, &response, SLICE(""));
	return false;
}

void host_serve_files(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                      struct slice payload)
{
	struct host *host = context;
	programs_request(host->programs, connection, stream, request, payload);
}

void host_serve_logs(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                     struct slice payload)
{
	struct host *host = context;
	(void)payload;
	int code = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_USAGE
	                   ? usage_service_request(host->usage, connection, stream, request->read_usage,
	                                           request->namespace_name)
	                   : log_service_request(host->logs, connection, stream, request->read_logs);
	if (code != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_doctor(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                       struct slice payload)
{
	struct host *host = context;
	(void)payload;
	if (doctor_request(host->doctor, connection, stream, request->diagnose) != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_copies(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                       struct slice payload)
{
	struct host *host = context;
	(void)payload;
	if (copy_checks_request(host->copy_checks, connection, stream, request) != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_login(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                      struct slice payload)
{
	struct host *host = context;
	(void)payload;
	host_ask_http(host, connection, stream, request);
}

void host_serve_extensions(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                           struct slice payload)
{
	struct host *host = context;
	extensions_request(host->extensions, connection, stream, request->call_service, payload);
}

void host_serve_exec(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                     struct slice payload)
{
	struct host *host = context;
	if (admits_namespace(host, connection, stream, request) && admits_person(host, connection, stream, request))
		guests_request(host->guests, connection, stream, request, payload);
}

/* Finds the directory that a FetchStep or FetchTaskFiles asks for, which the caller frees. Other requests have none. */
static int find_kept(struct host *host, const Clusterd__Wire__Request *request, char **ret_path)
{
	const char *path = NULL;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_FETCH_TASK_FILES)
		return allocations_find_files(host->allocations, request->fetch_task_files->allocation, ret_path);
	if (request->body_case != CLUSTERD__WIRE__REQUEST__BODY_FETCH_STEP)
		return 0;
	const Clusterd__Wire__FetchStep *step = request->fetch_step;
	int code = kept_directories_find(step_logs_kept_directories(executor_logs(host->executor)), step->instance,
	                                 step->ref, step->attempt, &path);
	*ret_path = mem_string(path);
	return code;
}

static int delete_task_files(struct host *host, const Clusterd__Wire__DeleteTaskFiles *body)
{
	bool is_pending = false;
	for (size_t i = 0; i < body->n_allocations; i++)
		is_pending |= allocations_delete_results(host->allocations, body->job, body->allocations[i]) != 0;
	hold_review_hurry(host->holds);
	return is_pending ? ERR_BUSY : 0;
}

/* While a directory is still in use, the response is {"pending":true}, and the client asks again. For a task without
 * files it is {}, because ERR_NOT_FOUND would also mean that its node is gone. */
void host_serve_volumes(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                        struct slice payload)
{
	struct host *host = context;
	char *kept = NULL;
	if (!admits_namespace(host, connection, stream, request))
		return;
	bool deletes = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_DELETE_TASK_FILES;
	int code = deletes ? delete_task_files(host, request->delete_task_files) : find_kept(host, request, &kept);
	if (code == ERR_NOT_FOUND && request->body_case == CLUSTERD__WIRE__REQUEST__BODY_FETCH_STEP)
		gatherer_refuse(host->gatherer, connection, stream, code, "the node has no directory of that attempt");
	else if (code != 0 || deletes)
		gatherer_respond(host->gatherer, connection, stream,
		                 code == ERR_BUSY ? SLICE("{\"pending\":true}") : SLICE("{}"));
	else if (volume_service_request(host->volumes, kept, connection, stream, request, payload) != 0)
		host_refuse_busy(host, connection, stream);
	mem_free(kept);
}

void host_serve_output(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                       struct slice payload)
{
	struct host *host = context;
	if (admits_namespace(host, connection, stream, request) && admits_person(host, connection, stream, request) &&
	    desk_ask(host->desk, connection, stream, request, payload) != 0)
		host_refuse_busy(host, connection, stream);
}
