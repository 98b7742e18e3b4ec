/* See pool_users.h. */
#include "wire/pool_users.h"

#include "workflow/jobs/own_jobs.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

bool request_uses_pool(const Clusterd__Wire__Request *request)
{
	return request->body_case == BODY(QUERY) || request->body_case == BODY(UPLOAD_PROGRAM) ||
	       request->body_case == BODY(BEGIN_EXEC) || request->body_case == BODY(BEGIN_VOLUME) ||
	       request->body_case == BODY(PREPARE_VOLUME) || request->body_case == BODY(FETCH_STEP) ||
	       request->body_case == BODY(FETCH_TASK_FILES);
}

struct pool_user pool_user_of(const Clusterd__Wire__Caller *caller)
{
	/* A job's name alone proves nothing. The task must also have the node's socket, which gives it all rights. */
	if (caller == NULL || (caller->kind == CREDENTIAL_CLUSTER && job_name_is_own(slice_of(caller->job))))
		return POOL_CLUSTER;
	if (caller->job[0] != '\0')
		return pool_user_named("job", slice_of(caller->job));
	if (caller->kind == CREDENTIAL_LINK)
		return POOL_LINKS;
	if (caller->kind == CREDENTIAL_TASK && caller->allocation == 0)
		return POOL_STEPS;
	if (caller->kind == CREDENTIAL_CLUSTER && strcmp(caller->name, LOCAL_TOKEN_NAME) == 0)
		return POOL_USER("the local socket");
	return pool_user_named("token", slice_of(caller->name));
}
