/* Corrects the environment of a build, such as the address of a database that has moved. A build's definition cannot
 * change, so the corrections are kept beside it, and each task that starts gets them (node/jobs/task_order.c). */
#include "coordinator/state/jobs/internal.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/utf8.h"

#define VARIABLES_MAX 256

static bool is_variable(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		if (c != '_' && !(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(i > 0 && c >= '0' && c <= '9'))
			return false;
	}
	return name.size != 0;
}

static bool is_text(struct slice value)
{
	struct buffer plain = BUFFER_EMPTY;
	if (json_kind(value) != JSON_STRING)
		return false;
	json_unquote(&plain, value);
	bool valid = strlen(buffer_string(&plain)) == plain.size;
	buffer_finish(&plain);
	return valid;
}

static int check_variable(const struct build *build, struct slice name, struct slice value, struct error *error)
{
	const struct secret_uses *secrets = &build->definition->job->secrets;
	struct slice ignored;
	if (!is_variable(name))
		return error_set(error, ERR_INVALID,
		                 "\"%.*s\" is not the name of a variable, which has letters, digits and _",
		                 SLICE_ARGS(utf8_cut(name, 130)));
	if (json_kind(value) == JSON_NULL)
		return build->env != NULL && json_member(text_slice(build->env), name, &ignored)
		               ? 0
		               : error_set(error, ERR_NOT_FOUND, "build %u has no correction of %.*s",
		                           build->definition->version, SLICE_ARGS(name));
	if (!is_text(value))
		return error_set(error, ERR_INVALID, "the value of %.*s must be a string without NUL, or null",
		                 SLICE_ARGS(name));
	if (slice_is(name, "CLUSTERD_URL") || slice_is(name, "CLUSTERD_TOKEN") ||
	    slice_is(name, WORKER_BUILD_VARIABLE) || slice_is(name, "CLUSTERD_SECRET_VARIABLES"))
		return error_set(error, ERR_INVALID, "%.*s cannot be set, because the node gives it to each task",
		                 SLICE_ARGS(name));
	for (uint32_t i = 0; i < secrets->count; i++) {
		if (slice_equal(secrets->items[i].variable, name))
			return error_set(error, ERR_CONFLICT, "%.*s comes from a secret; change that with `secret put`",
			                 SLICE_ARGS(name));
	}
	return 0;
}

static int refuse_size(struct error *error)
{
	return error_set(error, ERR_LIMIT, "the corrections of a build can have at most %d variables and %d bytes",
	                 VARIABLES_MAX, BUILD_ENV_MAX);
}

/* Checks the variables of a request, and appends the corrections that the build then has. */
static int merge_env(const struct build *build, struct slice env, struct buffer *out, struct error *error)
{
	struct json_writer json = {.out = out};
	struct json_iterator members;
	struct slice name;
	struct slice value;
	struct slice ignored;
	int code = 0;
	if (env.size > BUILD_ENV_MAX)
		return refuse_size(error);
	if (json_check(env, NULL) != 0 || json_kind(json_trim(env)) != JSON_OBJECT || json_count(json_trim(env)) == 0)
		return error_set(error, ERR_INVALID,
		                 "env must be a JSON object that names at least one variable, each once");
	env = json_trim(env);
	if (json_count(env) > VARIABLES_MAX)
		return refuse_size(error);
	json_begin_object(&json, NULL);
	json_iterate(&members, build->env != NULL ? text_slice(build->env) : SLICE("{}"));
	while (json_next(&members, &name, &value)) {
		if (json_member(env, name, &ignored))
			continue;
		json_write_key(&json, name);
		json_write_raw(&json, NULL, value);
	}
	json_iterate(&members, env);
	while (code == 0 && json_next(&members, &name, &value)) {
		code = check_variable(build, name, value, error);
		if (code != 0 || json_kind(value) == JSON_NULL)
			continue;
		json_write_key(&json, name);
		json_write_raw(&json, NULL, value);
	}
	json_end_object(&json);
	return code == 0 && (out->size > BUILD_ENV_MAX || json_count(buffer_slice(out)) > VARIABLES_MAX)
	               ? refuse_size(error)
	               : code;
}

/* Tasks that work are replaced once they have finished their calls. Otherwise the job that has the tasks is stopped, and
 * its backoff with it, and the leader creates another as soon as the build has work. */
static int replace_tasks(struct machine *machine, const struct build *build)
{
	if (build_child_job(machine, build) == NULL)
		return 0;
	struct job *child = job_find(machine, build->child);
	for (const struct allocation *one = child->allocations; one != NULL; one = allocation_next(one)) {
		if (one->healthy)
			return rollout_restart_tasks(machine, child);
	}
	return job_stop(machine, child, NULL);
}

int build_correct(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	const struct job *job = job_asked(machine, control->job, false, ret_answer);
	if (job == NULL)
		return 0;
	struct slice name = job->definition->name;
	struct build *build = control->build != 0
	                              ? build_find(machine, registry_find(machine->registry, name, control->build))
	                              : NULL;
	struct buffer env = BUFFER_EMPTY;
	struct error why = {0};
	if (job_kind(job) != JOB_WORKER)
		error_set(&why, ERR_INVALID, "job %.*s is not a worker job, so it has no builds", SLICE_ARGS(name));
	else if (build == NULL)
		error_set(&why, ERR_NOT_FOUND, "job %.*s has no build %u, or has released it", SLICE_ARGS(name),
		          control->build);
	else if (merge_env(build, to_slice(control->text), &env, &why) == 0) {
		text_release(build->env);
		build->env = slice_is(buffer_slice(&env), "{}") ? NULL : text_create(buffer_slice(&env));
	}
	buffer_finish(&env);
	if (why.code != 0) {
		*ret_answer = answer_error(why.code, "%s", why.text);
		return 0;
	}
	ret_answer->number = job->id;
	int code = build_save(machine, build);
	return code != 0 ? code : replace_tasks(machine, build);
}
