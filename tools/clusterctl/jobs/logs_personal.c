/* The cluster does not keep the output of a personal job, so `job logs` prints the paths of the files that have it. */
#include "logs.h"

#include "ask.h"
#include "jobs/job_query.h"
#include "workflows/registration.h"

#include "queries/personal_tasks.h"
#include "records/personal_task.h"
#include "records/version.h"
#include "records/bytes.h"
#include "wire/personal_input.h"
#include "workflow/jobs/personal_settings.h"

#include <stdlib.h>

static int read_input(struct context *context, uint64_t job, Clusterd__Wire__PersonalInput **ret_input)
{
	int code = try_send(context, REQUEST(read_job_input, ReadJobInput, .job = job), SLICE(""));
	if (code == 0)
		code = personal_input_unpack(context->last_reply.payload, &context->arena, ret_input, &context->error);
	if (code == ERR_DENIED)
		error_prefix(&context->error,
		             "the output of a personal job is in files, by default in the directory in which it was "
		             "submitted; only its owner's personal token and administrators can ask for their names");
	return code != 0 ? report(context) : 0;
}

static int print_path(struct context *context, const Clusterd__Wire__PersonalInput *input, bool is_errors,
                      const struct personal_task_names *names)
{
	struct slice pattern = to_slice(is_errors ? input->errors : input->output);
	struct buffer path = BUFFER_EMPTY;
	if (pattern.size == 0 || pattern.data[0] != '/')
		buffer_format(&path, "%.*s%s", SLICE_ARGS(to_slice(input->directory)),
		              input->directory.len > 1 ? "/" : "");
	int code = personal_output_name(pattern, is_errors, names, &path, &context->error) != 0 ? report(context) : 0;
	if (code == 0)
		printf("%s\n", buffer_string(&path));
	buffer_finish(&path);
	return code;
}

/* Returns 0 unless the job has the setting `task_ids`. */
static uint64_t find_task_id(struct context *context, struct slice row, const struct personal_task_names *names)
{
	struct personal_definition compiled;
	const struct personal_job job = {.owner = names->owner, .settings = slice_of(cell_text(context, row, 5))};
	if (personal_definition_compile(MACHINE_VERSION, &job, &compiled, &context->error) != 0)
		return 0;
	const struct job_settings *settings = compiled.definition.job;
	uint64_t id = settings->task_ids ? personal_task_id(names->job, job_task_at(&settings->indexes, names->task))
	                                 : 0;
	personal_definition_finish(&compiled);
	return id;
}

int print_personal_logs(struct context *context, const struct arguments *arguments, const struct job_ref *job,
                        bool *ret_is_personal)
{
	const char *task = flag_or(arguments, "--task", "");
	Clusterd__Wire__PersonalInput *input = NULL;
	struct slice rows = SLICE("[]");
	int code = ask_json(context, SQL(PERSONAL_TASKS, job->text, task), &rows);
	*ret_is_personal = code == 0 && json_count(rows) != 0;
	if (!*ret_is_personal || (code = read_input(context, job->id, &input)) != 0)
		return code;
	print_error("job %s is a personal job, which writes to files; read them with cat or tail -f", job->text);
	JSON_EACH (row, rows) {
		bool is_placed = json_kind(json_at(row, 2)) != JSON_NULL;
		struct personal_task_names names = {.job = job->id,
		                                    .task = is_placed ? (uint32_t)cell_number(row, 2)
		                                                      : (uint32_t)strtoul(task, NULL, 10),
		                                    .label = slice_of(cell_text(context, row, 1)),
		                                    .owner = slice_of(cell_text(context, row, 0)),
		                                    .node = slice_of(is_placed ? cell_text(context, row, 3) : "%N")};
		names.task_id = find_task_id(context, row, &names);
		if (!is_placed)
			print_error("this job has not run the task, so the file may not exist; if the task had "
			            "completed before a retry, give the id of that earlier job");
		code = print_path(context, input, flag_given(arguments, "--stderr"), &names);
		if (code != 0 || !flag_given(arguments, "--all"))
			break;
	}
	return code;
}
