/* `exec`: a child per call, in a fresh working directory; arguments on stdin, the result on stdout. */
#include "base/traceparent.h"
#include "base/arena.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/calls/call.h"
#include "executor/calls/command_line.h"
#include "executor/calls/output.h"
#include "executor/calls/output_files.h"
#include "executor/calls/path_report.h"
#include "executor/calls/piped.h"
#include "executor/calls/prepared.h"
#include "records/path_check.h"
#include "workflow/steps/command_words.h"
#include "workflow/steps/demand.h"
#include "workflow/steps/outputs.h"
#include "workflow/steps/path_checks.h"
#include "workflow/steps/step_key.h"

#include <inttypes.h>

/* The directory, files and pipes of each are made on the loop, which has other things to do in between. */
#define STARTS_PER_TURN 8

struct exec_call {
	struct call call;
	enum stdout_form stdout_form; /* STDOUT_NONE: stdout is not the result */
	enum word_form words;
	char traceparent[TRACEPARENT_SIZE + 1];
	struct piped *child; /* NULL: waits */
	bool placed;         /* its stored files are in its directory */
	bool urgent;
	struct buffer printed;
	struct buffer outputs; /* its evaluated `output`, while it runs */
	struct buffer digests; /* The digests of the given files, taken before the step began. */
	bool too_much;
	char *name;              /* in the log */
	struct complaints complaints;
};

static struct exec_call *exec_call_of(struct call *call)
{
	return (struct exec_call *)call;
}

/* ---- The end ---- */

/* What a failed step has printed is no result, but it often says what went wrong. */
static void log_printed(struct exec_call *call)
{
	call_log(&call->call, call->call.process->name, buffer_slice(&call->printed));
	buffer_finish(&call->printed);
}

static void describe_failure(const struct exec_call *call, const struct runner_exit *how, struct buffer *message)
{
	if (call->too_much) {
		buffer_append_string(message, "printed more than ");
		output_size(message, call->call.executor->options.output_max);
		buffer_append_string(message, " on stdout");
		return;
	}
	output_exit(message, how, piped_complaints(call->child));
}

static int read_value(const struct exec_call *call, struct buffer *scratch, struct slice *ret_value, struct error *error)
{
	struct slice path = call->call.process->settings.result_path;
	if (path.size == 0 && call->stdout_form != STDOUT_NONE &&
	    secret_values_check_result(call->call.secrets, piped_masked_value(call->child), error) != 0)
		return error->code;
	if (path.size == 0)
		return output_value(call->stdout_form, buffer_slice(&call->printed), scratch, ret_value, error);
	char *name = mem_format("%.*s", SLICE_ARGS(path));
	int code = output_file_value(process_output_form(call->call.process), call->call.directory, name,
	                             call->call.executor->options.output_max, call->call.secrets, scratch,
	                             error);
	*ret_value = buffer_slice(scratch);
	mem_free(name);
	return code;
}

/* Adds the declared outputs to `value`, which is in `scratch` if there is a result file. False: it is a message
 * instead. Warnings are appended to `metadata` as {"warnings": LINES}, beside PATH_REPORT_UNUSED. */
static bool add_outputs(struct exec_call *call, struct buffer *scratch, struct slice *value, struct buffer *metadata)
{
	struct buffer warnings = BUFFER_EMPTY;
	if (scratch->size == 0)
		buffer_append_slice(scratch, *value);
	bool is_unused = path_report_is_unused(buffer_slice(&call->outputs), call->call.directory, &warnings);
	bool found = output_files_find(buffer_slice(&call->outputs), call->call.directory, buffer_slice(&call->digests),
	                               secret_values_mask(call->call.secrets), scratch, &warnings);
	*value = buffer_slice(scratch);
	if (warnings.size != 0 || is_unused) {
		struct json_writer json = {.out = metadata};
		json_begin_object(&json, NULL);
		json_write_slice(&json, "warnings", buffer_slice(&warnings));
		if (is_unused)
			json_write_bool(&json, PATH_REPORT_UNUSED, true);
		json_end_object(&json);
	}
	buffer_finish(&warnings);
	return found;
}

/* False: the call lives on while the files of its result are collected. */
static bool tell_result(struct exec_call *call, const struct runner_exit *how)
{
	bool told = true;
	struct buffer scratch = BUFFER_EMPTY;
	struct buffer metadata = BUFFER_EMPTY;
	struct error error;
	struct slice value;
	call->call.usage = how->usage;
	if (call->too_much || how->code != 0) {
		bool fatal = !how->not_started && process_exit_is_fatal(&call->call.process->settings, how->code);
		describe_failure(call, how, &scratch);
		log_printed(call);
		call_fail(&call->call, fatal, buffer_slice(&scratch));
	} else if (read_value(call, &scratch, &value, &error) != 0) {
		log_printed(call);
		call_fail(&call->call, error.code == ERR_DENIED, slice_of(error.text));
	} else if (call->outputs.size != 0 && !add_outputs(call, &scratch, &value, &metadata)) {
		call_fail(&call->call, false, value);
	} else {
		told = !call_collect_files(&call->call, call->call.process->result_files, value,
		                           buffer_slice(&metadata), NULL);
		if (told)
			call_succeed(&call->call, value, buffer_slice(&metadata));
	}
	buffer_finish(&metadata);
	buffer_finish(&scratch);
	return told;
}

static void stop_running(struct exec_call *call)
{
	struct executor *executor = call->call.executor;
	executor->exec_running_count--;
	piped_destroy(call->child);
	buffer_finish(&call->printed);
	buffer_finish(&call->complaints.line);
	if (call->outputs.size != 0)
		buffer_finish(&call->outputs);
	if (call->digests.size != 0)
		buffer_finish(&call->digests);
	mem_free(call->name);
	call->child = NULL;
	call->call.running_in = NULL;
	call->name = NULL;
}

static void remove_directory(struct exec_call *call)
{
	workdirs_remove(call->call.executor->workdirs, call->call.directory);
	call->call.directory = NULL;
	call->placed = false;
}

/* Behind the others: what the machine has refused to one it refuses to them. */
static void wait_again(struct exec_call *call, msec again)
{
	struct executor *executor = call->call.executor;
	TAILQ_INSERT_TAIL(&executor->exec_waiting, &call->call, waiting);
	executor->exec_waiting_count++;
	executor->exec_again = again;
	executor_wake_by(executor, again);
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct exec_call *call = context;
	struct executor *executor = call->call.executor;
	complaints_end(&call->complaints, call->name, &executor->exec_complaints, loop_now(executor->loop));
	msec again = how->refused ? call_again(&call->call) : MSEC_NEVER;
	bool over = true;
	TAILQ_REMOVE(&executor->exec_running, &call->call, waiting);
	if (again != MSEC_NEVER) {
		stop_running(call);
		remove_directory(call);
		wait_again(call, again);
		return;
	}
	if (call->call.abandoned)
		call_forget(&call->call);
	else
		over = tell_result(call, how);
	stop_running(call);
	if (over)
		mem_free(call);
	if (executor->exec_waiting_count > 0)
		executor_turn(executor);
}

static void on_printed(void *context, struct buffer *input)
{
	struct exec_call *call = context;
	if (call->stdout_form == STDOUT_NONE || call->call.failed)
		call_log(&call->call, call->call.process->name, buffer_slice(input));
	else if (!call->too_much)
		buffer_append_slice(&call->printed, buffer_slice(input));
	buffer_consume(input, input->size);
	if (call->too_much || call->printed.size <= call->call.executor->options.output_max)
		return;
	call->too_much = true;
	log_printed(call);
	piped_kill(call->child);
}

static void on_complained(void *context, struct slice bytes)
{
	struct exec_call *call = context;
	struct executor *executor = call->call.executor;
	call_log(&call->call, call->call.process->name, bytes);
	complaints_take(&call->complaints, bytes, call->name, &executor->exec_complaints, loop_now(executor->loop));
}

/* ---- The start ---- */

static const struct piped_handler handler = {.printed = on_printed, .complained = on_complained, .ended = on_ended};

static int choose_stdin(const struct exec_call *call, struct child_options *options, struct arena *arena,
                        struct error *error)
{
	const struct process_settings *settings = &call->call.process->settings;
	const char *path = "";
	int code = command_stdin_path(call->call.process, text_slice(call->call.args), call->words, arena, &path,
	                              error);
	if (settings->stdin_form == STDIN_NONE)
		options->stdin_path = "/dev/null";
	if (path[0] != '\0') {
		char *whole = mem_format("%s/%s", call->call.directory, path);
		options->stdin_path = arena_string(arena, slice_of(whole));
		mem_free(whole);
	}
	return code;
}

static void write_arguments(struct exec_call *call)
{
	struct buffer input = BUFFER_EMPTY;
	struct slice args = text_slice(call->call.args);
	if (call->call.process->argument_files.size != 0)
		file_values_as_paths(call->call.process->argument_files, args, "", &input);
	const struct slice line[] = {input.size != 0 ? buffer_slice(&input) : args, SLICE("\n")};
	piped_write(call->child, line, 2);
	buffer_finish(&input);
}

/* Errors are for people: why it could not be started. */
static int execute(struct exec_call *call, struct error *error)
{
	struct executor *executor = call->call.executor;
	const struct process_settings *settings = &call->call.process->settings;
	struct slice args = text_slice(call->call.args);
	struct arena arena = {0};
	struct child_options options = {0};
	struct isolation_request *isolation = NULL;
	int result = attachments_place(executor->attachments, settings->files, settings->file_count, call->call.directory,
	                               error);
	if (result == 0)
		result = command_words(call->call.process, settings->exec, settings->exec_count, args, call->words, &arena,
		                       &options.argv, error);
	bool has_files = settings->file_count != 0 || settings->result_path.size != 0 || settings->prepare.size != 0 ||
	                 call->call.process->argument_files.size != 0 || call->call.process->result_files.size != 0;
	if (result == 0)
		result = isolation_choose_step(&executor->options.isolation, &settings->isolation, has_files, &arena, &isolation,
		                               error);
	options.isolation = isolation;
	struct slice outputs = SLICE("");
	if (result == 0)
		result = step_demand_of(call->call.process, args, call->call.key.attempt & EXECUTOR_ATTEMPT_MASK,
		                        &(struct step_demand){0}, error);
	if (result == 0)
		result = outputs_evaluate(call->call.process, args, call->words, &arena, &outputs, error);
	options.outputs = output_files_list(outputs, process_output_form(call->call.process) != STDOUT_NONE,
	                                    settings->result_path, &arena);
	if (isolation != NULL)
		isolation->outputs = options.outputs;
	if (result == 0 && settings->output != NULL)
		result = output_files_begin(outputs, call->call.directory, &arena, &call->digests, &options.stdout_path, error);
	if (result == 0)
		result = choose_stdin(call, &options, &arena, error);
	const struct process_variable *env = NULL;
	if (result == 0)
		result = command_variables(call->call.process, settings->env, settings->env_count, args, call->words, &arena,
		                           &env, error);
	if (result == 0) {
		const struct environment environment = {call->call.directory, executor->node_name, call->call.process->name,
		                                        &call->call.key, env, settings->env_count,
		                                        settings->isolation.image.name.size != 0, call->traceparent,
		                                        executor->lineage, executor->options.has_gpus,
		                                        isolation != NULL && isolation->user.size != 0};
		options.env = command_line_environment(&environment, &arena);
	}
	if (result == 0 && settings->prepare.size != 0)
		result = prepared_enter(executor->volume_directory, settings->prepare,
		                        slice_of(step_prepare_hash(call->call.process, args, call->words, &arena)),
		                        (struct prepared_launch){&options.argv, &options.env, isolation}, &arena,
		                        error);
	if (result == 0) {
		outputs = path_checks_add(outputs, call->call.process, args, call->words, &arena);
		options.argv = path_report_command(outputs, options.outputs, options.argv, &arena);
		options.env = secret_values_environment(call->call.secrets, options.env, &arena);
		options.no_core_dumps = call->call.secrets != NULL;
		options.expendable = true;
		options.directory = call->call.directory;
		result = piped_start(executor->loop, executor->runners, &options, executor->options.stderr_max,
		                     &handler, call, &call->child, error);
	}
	if (result == 0) {
		if (outputs.size != 0)
			buffer_append_slice(&call->outputs, outputs);
		piped_mask(call->child, secret_values_mask(call->call.secrets), true);
		call->name = mem_format("%.*s of workflow %" PRIu64, SLICE_ARGS(call->call.process->name), call->call.key.instance);
		if (options.stdin_path == NULL)
			write_arguments(call);
		piped_finish(call->child);
	}
	arena_finish(&arena);
	return result;
}

static bool place_files(struct call *call)
{
	const struct process_settings *settings = &call->process->settings;
	bool any = call->process->argument_files.size != 0 || attachments_are_stored(settings->files, settings->file_count);
	return (any || settings->isolation.image.name.size != 0) && call_place_files(call, settings->files, settings->file_count);
}

static void start(struct exec_call *call)
{
	struct executor *executor = call->call.executor;
	struct error error = {0};
	executor->exec_started++;
	int code = call->placed ? 0 : workdirs_add(executor->workdirs, &call->call.directory, &error);
	if (code == 0 && !call->placed && place_files(&call->call))
		return;
	if (code == 0)
		code = execute(call, &error);
	if (code == 0) {
		TAILQ_INSERT_TAIL(&executor->exec_running, &call->call, waiting);
		executor->exec_running_count++;
		call_started(&call->call, call->child);
		return;
	}
	remove_directory(call);
	msec again = code == ERR_BUSY ? call_again(&call->call) : MSEC_NEVER;
	if (again != MSEC_NEVER)
		wait_again(call, again);
	else
		call_fail_soon(&call->call, error.text);
}

void exec_mark_environments(const struct executor *executor)
{
	struct arena arena = {0};
	struct call *call;
	TAILQ_FOREACH (call, &executor->exec_running, waiting) {
		if (call->process->settings.prepare.size != 0)
			prepared_mark_used(executor->volume_directory,
			                   slice_of(step_prepare_hash(call->process, text_slice(call->args),
			                                              exec_call_of(call)->words, &arena)));
	}
	arena_finish(&arena);
}

void exec_pump(struct executor *executor)
{
	struct call *call;
	while (loop_now(executor->loop) >= executor->exec_again && (call = TAILQ_FIRST(&executor->exec_waiting)) != NULL &&
	       executor->exec_running_count < executor->options.exec_slots + exec_call_of(call)->urgent) {
		if (executor->exec_started >= STARTS_PER_TURN) {
			executor_turn(executor);
			return;
		}
		TAILQ_REMOVE(&executor->exec_waiting, call, waiting);
		executor->exec_waiting_count--;
		start(exec_call_of(call));
	}
	if (executor->exec_started > 0)
		executor_turn(executor); /* counts anew */
}

void executor_expedite(struct executor *executor, struct executor_key key)
{
	struct call *call = call_find(executor, key);
	struct call *waiting = TAILQ_FIRST(&executor->exec_waiting);
	while (waiting != NULL && waiting != call)
		waiting = TAILQ_NEXT(waiting, waiting);
	if (waiting == NULL)
		return;
	exec_call_of(call)->urgent = true;
	TAILQ_REMOVE(&executor->exec_waiting, call, waiting);
	TAILQ_INSERT_HEAD(&executor->exec_waiting, call, waiting);
	exec_pump(executor);
}

void exec_placed(struct call *call)
{
	exec_call_of(call)->placed = true;
	TAILQ_INSERT_HEAD(&call->executor->exec_waiting, call, waiting);
	call->executor->exec_waiting_count++;
	exec_pump(call->executor);
}

void exec_submit(struct executor *executor, struct executor_key key, const struct definition *process,
                 struct text *args, enum word_form words, struct slice traceparent, struct secret_values *take_secrets)
{
	struct exec_call *call = mem_zero(sizeof *call);
	call->call.secrets = take_secrets;
	call->call.process = process;
	call->words = words;
	traceparent = traceparent_accept(traceparent);
	memcpy(call->traceparent, traceparent.data, traceparent.size);
	call->stdout_form = process->settings.result_path.size == 0 ? process_output_form(process) : STDOUT_NONE;
	call_init(&call->call, executor, CALL_EXEC, key, args);
	TAILQ_INSERT_TAIL(&executor->exec_waiting, &call->call, waiting);
	executor->exec_waiting_count++;
	exec_pump(executor);
}

/* ---- Before its end ---- */

void exec_abandon(struct call *call)
{
	struct exec_call *running = exec_call_of(call);
	if (running->child == NULL) {
		TAILQ_REMOVE(&call->executor->exec_waiting, call, waiting);
		call->executor->exec_waiting_count--;
		call_forget(call);
		mem_free(call);
		return;
	}
	if (call->failed)
		log_printed(running);
	piped_terminate(running->child);
	call_start_grace(call);
}

void exec_grace_over(struct call *call)
{
	piped_kill(exec_call_of(call)->child);
}

void exec_destroy_all(struct executor *executor)
{
	struct call *call;
	while ((call = TAILQ_FIRST(&executor->exec_waiting)) != NULL) {
		TAILQ_REMOVE(&executor->exec_waiting, call, waiting);
		call_forget(call);
		mem_free(call);
	}
	while ((call = TAILQ_FIRST(&executor->exec_running)) != NULL) {
		TAILQ_REMOVE(&executor->exec_running, call, waiting);
		stop_running(exec_call_of(call));
		call_forget(call);
		mem_free(call);
	}
}
