/* See request.h. The job's variables that are known now go into its private input, and runner.c adds the others. */
#include "request.h"

#include "jobs/job_query.h"
#include "jobs/submit_here.h"
#include "jobs.h"
#include "runner.h"

#include "apps/job_text.h"
#include "os/clock.h"
#include "records/bytes.h"
#include "workflow/jobs/job_outcomes.h"
#include "workflow/jobs/personal_settings.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"
#define WARNING_SECONDS 60 /* This is Slurm's default for --signal. */
#define HANDLER_SECONDS 5  /* That signal comes no earlier after the start, so that the job can have a handler. */

static void describe(struct slurm_request *request, const char *name, const char *value)
{
	if (value != NULL)
		list_add(&request->variables, slurm_text("%s=%s", name, value));
}

static void describe_count(struct slurm_request *request, const char *name, uint64_t count)
{
	describe(request, name, count != 0 ? DECIMAL(count) : NULL);
}

static bool has_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* --- Settings --- */

static int write_array(struct slurm_request *request, const char *array)
{
	const char *list = slurm_text("%.*s", (int)strcspn(array, "%"), array), *limit = strchr(array, '%');
	struct job_indexes indexes;
	struct error error = {.text = "the limit after % must be a number"};
	uint64_t running = 0;
	if (list[0] == '[' && list[strlen(list) - 1] == ']')
		list = slurm_text("%.*s", (int)strlen(list) - 2, list + 1);
	if (job_indexes_parse(slice_of(list), JOB_COUNT_MAX, &slurm_arena, &indexes, &error) != 0 ||
	    (limit != NULL && !slurm_read_number(limit + 1, JOB_COUNT_MAX, &running))) {
		slurm_error("--array: %s", error.text);
		return slurm_error(SUBMISSION_FAILED "Invalid job array specification");
	}
	request->indexes = indexes;
	job_text_set(request->settings, "indexes", "%s", job_text_quote(request->settings, list));
	job_text_set(request->settings, "max_failures", "%u",
	             indexes.tasks < JOB_FAILURES_MAX ? indexes.tasks : JOB_FAILURES_MAX);
	if (request->resources.nodes > 1)
		return slurm_error(
			"each task of an array runs on one node; submit a job for each task that needs several");
	if (running != 0)
		job_text_set(request->settings, "max_running", "%" PRIu64, running);
	describe_count(request, "SLURM_ARRAY_TASK_COUNT", indexes.tasks);
	describe(request, "SLURM_ARRAY_TASK_MIN", DECIMAL(job_index_of(&indexes, 0)));
	describe(request, "SLURM_ARRAY_TASK_MAX", DECIMAL(job_index_of(&indexes, indexes.tasks - 1)));
	describe_count(request, "SLURM_ARRAY_TASK_STEP",
	               indexes.run_count == 1 && indexes.tasks > 1 ? indexes.runs[0].step : 1);
	return 0;
}

static int read_condition(const char *condition, struct slurm_list ids[OUTCOME_COUNT])
{
	struct slurm_list parts = list_split(condition, ":");
	size_t outcome = 0;
	uint64_t id;
	if (slurm_read_number(condition, UINT32_MAX, &id)) {
		list_add(&ids[AFTER_END], slurm_text("%" PRIu64, id));
		return 0;
	}
	while (parts.count > 1 && outcome < OUTCOME_COUNT && strcmp(parts.all[0], slurm_dependency_names[outcome]) != 0)
		outcome++;
	bool is_valid = parts.count > 1 && outcome < OUTCOME_COUNT;
	for (size_t i = 1; is_valid && i < parts.count; i++) {
		is_valid = slurm_read_number(parts.all[i], UINT32_MAX, &id) && id > 0;
		list_add(&ids[outcome], slurm_text("%" PRIu64, id));
	}
	return is_valid ? 0
	                : slurm_error("--dependency=%s is not supported: use afterok, afternotok, afterany or "
	                              "aftercorr with the ids of whole jobs, or singleton, and join them with commas",
	                              condition);
}

/* As in Slurm, aftercorr means afterok unless both jobs are arrays. */
static int check_counterparts(struct context *context, const struct slurm_request *request,
                              struct slurm_list ids[OUTCOME_COUNT])
{
	struct slurm_list arrays = {0};
	LIST_EACH (id, ids[AFTER_EACH]) {
		struct slurm_rows rows;
		if (slurm_rows_of_job(context, strtoull(id, NULL, 10), &rows) != 0)
			return EXIT_FAILED;
		bool are_arrays = request->indexes.tasks != 0 && rows.count > 0 && rows.all->job->is_array;
		for (uint32_t i = 0; are_arrays && i < request->indexes.tasks; i++) {
			const struct job_settings *other = rows.all->job->settings;
			uint32_t index = job_index_of(&request->indexes, i);
			if (job_task_at(&other->indexes, index) >= other->count)
				return slurm_error("--dependency=aftercorr: job %s has no task %u; use afterok to wait "
				                   "for the whole array",
				                   id, index);
		}
		list_add(are_arrays ? &arrays : &ids[AFTER_SUCCESS], id);
	}
	ids[AFTER_EACH] = arrays;
	return 0;
}

static int write_dependencies(struct context *context, struct slurm_request *request, const char *text)
{
	struct slurm_list ids[OUTCOME_COUNT] = {0}, members = {0};
	const char *type = NULL;
	LIST_EACH (condition, list_split(text, ",")) {
		if (strchr(condition, ':') != NULL)
			type = slurm_text("%.*s", (int)strcspn(condition, ":"), condition);
		else if (type != NULL && strcmp(condition, "singleton") != 0)
			condition = slurm_text("%s:%s", type,
			                       condition); /* In afterok:1,2 the type applies to both ids. */
		if (strcmp(condition, "singleton") != 0 && read_condition(condition, ids) != 0)
			return slurm_error(SUBMISSION_FAILED "Job dependency problem");
	}
	if (check_counterparts(context, request, ids) != 0)
		return slurm_error(SUBMISSION_FAILED "Job dependency problem");
	if (list_has(list_split(text, ","), "singleton"))
		job_text_set(request->settings, "serial", "true");
	for (size_t i = 0; i < OUTCOME_COUNT; i++) {
		if (ids[i].count > 0)
			list_add(&members, slurm_text("%s: [%s]", job_outcome_names[i], list_join(ids[i], ", ")));
	}
	if (members.count > 0)
		job_text_set(request->settings, "after", "{%s}", list_join(members, ", "));
	return 0;
}

static void write_resources(struct slurm_request *request)
{
	const struct slurm_resources *resources = &request->resources;
	struct slurm_list members = {0};
	job_text_set(request->settings, "cpu", "%" PRIu64, resources->cpus);
	if (resources->megabytes != 0)
		job_text_set(request->settings, "memory", "%" PRIu64, resources->megabytes * MEBIBYTE);
	if (resources->gpus != 0)
		job_text_set(request->settings, "gpus", "%" PRIu64, resources->gpus);
	if (request->time_limit != 0 && (request->time_limit != NO_TIME_LIMIT || request->is_in_policy))
		job_text_set(request->settings, "timeout", "%s", DURATION_WORD(request->time_limit));
	for (size_t i = 0; i < resources->other_names.count;
	     i++) /* A node has each of these names, so they are valid. */
		list_add(&members, slurm_text("%s: %s", resources->other_names.all[i], resources->other_counts.all[i]));
	if (members.count > 0)
		job_text_set(request->settings, "resources", "{%s}", list_join(members, ", "));
	job_text_set(request->settings, "stop_grace", "%ds", KILL_WAIT_SECONDS);
	if (resources->nodes <= 1)
		return;
	job_text_set(request->settings, "count", "%" PRIu64, resources->nodes);
	job_text_set(request->settings, "max_per_node", "1");
	job_text_set(request->settings, "group", "stop");
}

static int write_begin(struct slurm_request *request, const char *text)
{
	msec time, now;
	if (!slurm_read_begin(text, &time)) {
		slurm_error("Invalid --begin specification");
		return EXIT_BAD_VALUE;
	}
	if (time > (now = wall_ms()))
		job_text_set(request->settings, "delay", "%" PRId64 "s", (time - now + 999) / 1000);
	return 0;
}

/* The two options replace each other, and --no-requeue wins if they come from the same source. */
static void write_flags(struct slurm_request *request)
{
	enum option_source never = slurm_option_source(request->arguments, "no-requeue");
	if (slurm_option_source(request->arguments, "requeue") > never)
		job_text_set(request->settings, "on_lost", "restart");
	else if (never != NOT_GIVEN)
		job_text_set(request->settings, "requeue", "false");
	if (slurm_option(request->arguments, "hold") != NULL)
		job_text_set(request->settings, "paused", "true");
	if (request->script.size == 0)
		job_text_set(request->settings, "attached", "true");
}

/* --- Variables --- */

static int describe_warning(struct slurm_request *request, const char *text)
{
	const char *colon = strchr(text, ':'), *start = colon != NULL ? colon + 1 : text, *at = strchr(start, '@');
	uint64_t seconds = WARNING_SECONDS;
	int number = signal_named(slurm_text("%.*s", (int)strcspn(start, "@"), start));
	if ((colon != NULL && text + strspn(text, "BR") != colon) ||
	    (at != NULL && !slurm_read_number(at + 1, 65535, &seconds)) || number == 0)
		return slurm_error("Invalid --signal specification");
	bool is_for_script = colon != NULL && strchr(text, 'B') != NULL && strchr(text, 'B') < colon;
	if (request->time_limit == 0 && request->partition->default_time_ms != POLICY_NONE)
		request->time_limit = request->partition->default_time_ms;
	if (request->time_limit < 1000 * (msec)(HANDLER_SECONDS + 1) || request->time_limit == NO_TIME_LIMIT) {
		slurm_warn(request->arguments, "--signal has no effect without --time");
		return 0;
	}
	uint64_t most = (uint64_t)request->time_limit / 1000 - HANDLER_SECONDS;
	describe(request, VARIABLE_WARNING, slurm_text("%d %d", is_for_script ? TO_SCRIPT : TO_STEPS, number));
	job_text_set(request->settings, "timeout_signal", "{signal: \"%s\", before: %" PRIu64 "s}",
	             sigabbrev_np(RUNNER_WARNING_SIGNAL),
	             seconds == 0     ? 1
	             : seconds < most ? seconds
	                              : most);
	return 0;
}

static void describe_limits(struct slurm_request *request)
{
	const char *option = slurm_option(request->arguments, "propagate");
	struct slurm_list names = list_split(option != NULL && option[0] != '\0' ? option : "ALL", ","), values = {0};
	struct rlimit limit;
	LIST_EACH (name, names) {
		if (!is_among(name, "ALL,NONE," RUNNER_LIMIT_NAMES))
			slurm_warn(
				request->arguments,
				slurm_text("--propagate=%s has no effect; the limits are " RUNNER_LIMIT_NAMES, name));
	}
	LIST_EACH (name, list_split(RUNNER_LIMIT_NAMES, ",")) {
		bool is_wanted = (list_has(names, name) || list_has(names, "ALL")) &&
		                 getrlimit(runner_limits[values.count], &limit) == 0;
		list_add(&values, is_wanted ? slurm_text("%" PRIu64, (uint64_t)limit.rlim_cur) : "-");
	}
	describe(request, VARIABLE_LIMITS, list_join(values, " "));
}

static void describe_job(struct slurm_request *request, const char *directory)
{
	const struct slurm_resources *resources = &request->resources;
	char host[HOST_NAME_MAX + 1] = "";
	gethostname(host, sizeof host - 1);
	describe(request, "SLURM_SUBMIT_DIR", directory);
	describe(request, "SLURM_SUBMIT_HOST", host);
	describe(request, "SLURM_JOB_PARTITION", request->partition->name);
	describe_count(request, "SLURM_NTASKS", resources->has_tasks ? resources->tasks : 0);
	describe_count(request, "SLURM_NPROCS", resources->has_tasks ? resources->tasks : 0);
	uint64_t room = resources->cpus / (resources->cpus_per_task != 0 ? resources->cpus_per_task : 1) *
	                resources->nodes;
	describe(request, "SLURM_TASKS_PER_NODE",
	         slurm_shares_text(resources->has_tasks ? resources->tasks : room, resources->nodes));
	describe(request, "SLURM_PRIO_PROCESS", slurm_text("%d", getpriority(PRIO_PROCESS, 0)));
	describe_count(request, "SLURM_MEM_PER_GPU", resources->megabytes_per_gpu);
	describe_count(request, "SLURM_CPUS_PER_TASK", resources->cpus_per_task);
	describe_count(request, "SLURM_MEM_PER_CPU", resources->megabytes_per_cpu);
	static const char *const copied[][2] = {
		{"SLURM_NTASKS_PER_NODE", "ntasks-per-node"},
		{"SLURM_NTASKS_PER_GPU", "ntasks-per-gpu"},
		{"SLURM_CPUS_PER_GPU", "cpus-per-gpu"},
		{"SLURM_GPUS", "gpus"},
		{"SLURM_GPUS_PER_NODE", "gpus-per-node"},
		{"SLURM_GPUS_PER_TASK", "gpus-per-task"},
		{"SLURM_JOB_DEPENDENCY", "dependency"},
		{VARIABLE_COMMENT, "comment"},
		{"SLURM_OPEN_MODE", "open-mode"},
		{"SLURM_JOB_ACCOUNT", "account"},
		{"SLURM_JOB_QOS", "qos"},
		{"SLURM_EXPORT_ENV", "export"},
	};
	for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
		describe(request, copied[i][0], slurm_option(request->arguments, copied[i][1]));
	describe(request, VARIABLE_INPUT, request->script.size != 0 ? slurm_option(request->arguments, "input") : NULL);
	describe(request, VARIABLE_COMMAND, request->command);
	describe(request, VARIABLE_CPUS, DECIMAL(resources->cpus));
	if (resources->nodes > 1 || request->arguments->command == SALLOC)
		describe(request, VARIABLE_KEY, slurm_text("%" PRIx64 "%" PRIx64, random_id(), random_id()));
	describe_limits(request);
}

/* Removes the variables for which `is_kept` returns false. */
static void filter_variables(bool (*is_kept)(const char *name, struct slurm_list), struct slurm_list names)
{
	struct slurm_list unwanted = {0};
	for (char **entry = environ; *entry != NULL; entry++) {
		const char *name = slurm_text("%.*s", (int)strcspn(*entry, "="), *entry);
		if (!is_kept(name, names))
			list_add(&unwanted, name);
	}
	LIST_EACH (name, unwanted)
		unsetenv(name);
}

/* A job always keeps what a login would give it, and its connection, so that Slurm's commands work inside it. */
static bool is_exported(const char *name, struct slurm_list names)
{
	return list_has(names, name) || has_prefix(name, "SLURM") || has_prefix(name, "CLUSTERD_") ||
	       is_among(name,
	                "HOME,USER,LOGNAME,SHELL,XDG_CONFIG_HOME,OMPI_MCA_hwloc_base_binding_policy," GPU_VARIABLES);
}

static bool is_not_of_a_job(const char *name, struct slurm_list unused)
{
	(void)unused;
	return !has_prefix(name, "CLUSTERD_SLURM_") && !is_among(name, GPU_VARIABLES) &&
	       (!has_prefix(name, "SLURM_") || getenv(VARIABLE_CPUS) == NULL);
}

/* Returns the directory in which the caller has found this command. */
static const char *find_commands(const char *program)
{
	const char *slash = strrchr(program, '/');
	LIST_EACH (
		directory,
		list_split(slash != NULL ? slurm_text("%.*s", (int)(slash - program), program) : getenv("PATH"), ":")) {
		char path[PATH_MAX];
		if (access(slurm_text("%s/%s", directory, slurm_name), X_OK) == 0 && realpath(directory, path) != NULL)
			return slurm_text("%s:", path);
	}
	return "";
}

/* As in Slurm, a comma between quotation marks belongs to the value, and so do those marks. */
static struct slurm_list split_exports(const char *text)
{
	struct slurm_list entries = {0};
	for (const char *at = text; at != NULL && *at != '\0'; at += *at == ',') {
		const char *start = at;
		for (; *at != '\0' && *at != ','; at++) {
			if ((*at == '"' || *at == '\'') && strchr(at + 1, *at) != NULL)
				at = strchr(at + 1, *at);
		}
		if (at > start)
			list_add(&entries, slurm_text("%.*s", (int)(at - start), start));
	}
	return entries;
}

/* Returns whether only the named variables are exported. */
static bool is_selection(struct slurm_list names)
{
	return names.count > 0 && !list_has(names, "ALL") && !list_has(names, "all");
}

static void describe_login(struct slurm_request *request)
{
	struct slurm_list names = split_exports(slurm_option(request->arguments, "export"));
	bool has_path = !is_selection(names);
	LIST_EACH (name, names)
		has_path |= strcmp(name, "PATH") == 0 || has_prefix(name, "PATH=");
	if (slurm_option(request->arguments, "get-user-env") != NULL)
		describe(request, VARIABLE_LOGIN, has_path ? "" : "PATH");
}

void slurm_export(const struct slurm_arguments *arguments)
{
	struct slurm_list names = split_exports(slurm_option(arguments, "export"));
	const char *path = getenv("PATH") != NULL ? slurm_text("%s", getenv("PATH")) : NULL;
	if (is_selection(names)) {
		path = list_has(names, "PATH") ? path
		                               : slurm_text("%s" DEFAULT_PATH, find_commands(arguments->argv[0]));
		filter_variables(is_exported, names);
		setenv("PATH", path != NULL ? path : DEFAULT_PATH, 1);
	}
	LIST_EACH (entry, names) {
		if (strchr(entry, '=') != NULL)
			putenv(unconst(entry));
	}
}

/* --- The request --- */

static int name_files(const struct slurm_request *request, Clusterd__Wire__PersonalInput *input)
{
	const struct slurm_arguments *arguments = request->arguments;
	const char *output = slurm_option(arguments, "output"), *errors = slurm_option(arguments, "error");
	const char *mode = slurm_option(arguments, "open-mode");
	bool is_array = slurm_option(arguments, "array") != NULL;
	const struct file_fields fields = {.job = is_array ? "%J" : "%j",
	                                   .array_job = "%j",
	                                   .array_task = is_array ? "%t" : NO_ARRAY_TASK,
	                                   .step = "batch",
	                                   .rank = "0",
	                                   .position = "0",
	                                   .node = "%N",
	                                   .user = "%u",
	                                   .name = "%x",
	                                   .for_node = true};
	if (mode != NULL && (mode[0] == '\0' || strchr("aAtT", mode[0]) == NULL))
		return slurm_error("Invalid --open-mode specification");
	output = output == NULL || output[0] == '\0' ? (is_array ? "slurm-%A_%a.out" : "slurm-%j.out") : output;
	errors = errors == NULL || errors[0] == '\0' ? output : errors;
	input->output = to_bytes(
		slice_of(strcmp(output, "none") == 0 ? "/dev/null" : slurm_file_name(output, &fields)));
	input->errors = to_bytes(
		slice_of(strcmp(errors, "none") == 0 ? "/dev/null" : slurm_file_name(errors, &fields)));
	input->appends = mode != NULL && strchr("aA", mode[0]) != NULL;
	return 0;
}

/* An additional #! line tells the node which program runs the script. */
static void describe_command(const struct slurm_request *request, Clusterd__Wire__PersonalInput *input)
{
	const struct slurm_arguments *arguments = request->arguments;
	if (request->script.size != 0) {
		input->script = to_bytes(
			slice_of(slurm_text("#!%s " RUNNER_ARGUMENT "\n%s", slurm_program(), request->script.data)));
		input->words = to_bytes(slurm_pack_list(arguments->words + (arguments->word_count > 0 ? 1 : 0)));
		return;
	}
	input->words = to_bytes(slurm_pack_list(unconst(runner_step_command(arguments).all)));
}

static int send_request(struct context *context, struct slurm_request *request, const char *settings, uint64_t *ret_job)
{
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	const char *directory = request->script.size != 0 ? slurm_option(request->arguments, "chdir") : NULL;
	char here[PATH_MAX];
	if (getcwd(here, sizeof here) == NULL)
		return slurm_error("cannot find the current directory");
	if (strpbrk(slurm_program(), " \t\n") != NULL)
		return slurm_error(
			"the path %s has white space, so the nodes cannot start it; install clusterctl elsewhere",
			slurm_program());
	if (name_files(request, &input) != 0)
		return EXIT_FAILED;
	input.directory = to_bytes(slice_of(directory == NULL     ? here
	                                    : directory[0] == '/' ? directory
	                                                          : slurm_text("%s/%s", here, directory)));
	describe_job(request, here);
	describe_login(request);
	describe_command(request, &input);
	filter_variables(is_not_of_a_job, (struct slurm_list){0});
	slurm_export(request->arguments);
	LIST_EACH (entry, request->variables)
		putenv(unconst(entry));
	input.variables = to_bytes(slurm_pack_list(environ));
	*ret_job = 0;
	if (slurm_option(request->arguments, "test-only") != NULL)
		fprintf(stderr, "%s: the job would use %" PRIu64 " processors in partition %s\n", slurm_name,
		        request->resources.cpus * request->resources.nodes, request->partition->name);
	else if (submit_personal(context, request->name, settings, &input, ret_job) != 0)
		return slurm_error(SUBMISSION_FAILED "%s%s",
		                   context->error.code == ERR_NOT_FOUND ? "Job dependency problem: " : "",
		                   context->error.text);
	return 0;
}

int slurm_request_submit(struct context *context, struct slurm_request *request, uint64_t *ret_job)
{
	const struct slurm_arguments *arguments = request->arguments;
	const char *array = slurm_option(arguments, "array"), *warning = slurm_option(arguments, "signal");
	const char *name = slurm_option(arguments, "job-name"), *begin = slurm_option(arguments, "begin");
	struct buffer settings = BUFFER_EMPTY;
	request->name = name != NULL && name[0] != '\0' ? name : request->name;
	request->settings = job_text_begin("personal");
	int code = slurm_options_check(arguments);
	code = code != 0 ? code : slurm_resources_read(arguments, 0, 1, &request->resources);
	if (slurm_option(arguments, "time") != NULL)
		request->time_limit = slurm_time_limit(request->resources.minutes);
	code = code != 0 || array == NULL ? code : write_array(request, array);
	code = code != 0 || begin == NULL ? code : write_begin(request, begin);
	code = code != 0 ? code : slurm_request_place(context, request);
	code = code != 0 || warning == NULL ? code : describe_warning(request, warning);
	if (array != nullptr)
		job_text_set(request->settings, "task_ids", "true");
	job_text_set(request->settings, "stop_children", "false");
	code = code != 0 ? code : write_dependencies(context, request, slurm_option(arguments, "dependency"));
	if (code == 0 && slurm_option(arguments, "nodes") != NULL &&
	    request->resources.nodes < strtoull(slurm_option(arguments, "nodes"), NULL, 10))
		slurm_warn(arguments,
		           "the job has fewer tasks than --nodes asks for, so it gets one node for each task");
	write_resources(request);
	write_flags(request);
	job_text_end_settings(request->settings, &settings);
	const char *text = slurm_keep(&settings);
	return code != 0 ? code : send_request(context, request, text, ret_job);
}
