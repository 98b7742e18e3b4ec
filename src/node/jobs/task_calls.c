/* The leader's part in the files and results of tasks: it adds the File arguments and the workflow call to a task's
 * order, and holds the report of a result until its files are on a majority of the voters. */
#include "base/json.h"
#include "base/memory.h"
#include "coordinator/assignment.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/calls/calls.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"
#include "workflow/check/check.h"
#include "workflow/steps/command_words.h"
#include "workflow/steps/demand.h"
#include "workflow/steps/outputs.h"
#include "workflow/steps/path_checks.h"
#include "workflow/steps/step_key.h"
#include "workflow/types/file_layout.h"

static void add_inputs(const struct allocation *allocation, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	uint32_t count;
	const struct process_file *inputs = file_values_as_attachments(
		allocation->definition->argument_files, text_slice(allocation->job->args), arena, &count);
	Clusterd__Wire__TaskFile **files = arena_alloc(arena, (order->n_files + count + 1) * sizeof(void *));
	for (size_t i = 0; i < order->n_files; i++)
		files[i] = order->files[i];
	order->files = files;
	for (uint32_t i = 0; i < count; i++) {
		Clusterd__Wire__TaskFile *file = files[order->n_files++] = arena_alloc(arena, sizeof *file);
		clusterd__wire__task_file__init(file);
		file->path = to_bytes(inputs[i].path);
		file->hash = to_bytes(inputs[i].hash);
		file->mode = inputs[i].mode;
	}
}

static struct slice warn_of_inputs(const struct allocation *allocation, struct arena *arena)
{
	struct file_layout layout;
	struct buffer text = BUFFER_EMPTY;
	file_layout_init(&layout, allocation->definition->argument_files, text_slice(allocation->job->args));
	if (file_layout_warn(&layout, &text))
		buffer_append_char(&text, '\n');
	const char *warning = arena_string(arena, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	file_layout_finish(&layout);
	return slice_of(warning);
}

static const struct call *call_of(struct node *node, const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return job->call.of.instance != 0 ? node_calls_look(node, job->call.of.instance, (uint32_t)job->call.of.ref)
	                                  : NULL;
}

/* A step with resources runs as such even if its call has just been closed, because the stop may come too late. */
static void describe_step(struct node *node, const struct allocation *allocation, const struct call *call,
                          Clusterd__Wire__TaskCall *packed, struct arena *arena)
{
	struct buffer input = BUFFER_EMPTY;
	struct slice args = text_slice(allocation->job->args);
	const struct definition *process = allocation->definition->job->step_of;
	enum word_form form = machine_job_word_form(node->machine, allocation->job);
	if (allocation->definition->argument_files.size != 0)
		file_values_as_paths(allocation->definition->argument_files, args, "", &input);
	else
		buffer_append_slice(&input, args);
	buffer_append_char(&input, '\n');
	links_unseal(node->secret, input.data, input.size, LINKS_OF_ALL);
	if (process->settings.stdin_form <= STDIN_ARGUMENTS)
		packed->input = bytes_of(arena_string(arena, buffer_slice(&input)));
	buffer_finish(&input);
	packed->lineage = bytes_of(node_lineage(node));
	struct slice outputs = SLICE("");
	struct error error;
	const char *stdin_path = "";
	if (step_demand_of(process, args, attempt_number(allocation->job->call.attempt), &(struct step_demand){0},
	                   &error) != 0 ||
	    outputs_evaluate(process, args, form, arena, &outputs, &error) != 0 ||
	    command_stdin_path(process, args, form, arena, &stdin_path, &error) != 0)
		packed->failure = bytes_of(arena_string(arena, slice_of(error.text)));
	if (allocation->definition->job->refusal.size != 0)
		packed->failure = to_bytes(allocation->definition->job->refusal);
	if (check_path_fault(slice_of(stdin_path)) == NULL) /* An invalid File makes the step fail when it is placed. */
		packed->stdin_path = bytes_of(stdin_path);
	packed->prepare = to_bytes(process->settings.prepare);
	if (packed->prepare.len != 0)
		packed->prepare_hash = bytes_of(step_prepare_hash(process, args, form, arena));
	packed->keep_failed = call != NULL && running_keeps_failed(node->machine, call->owner);
	if (call != NULL && packed->keep_failed)
		outputs = outputs_add_type(outputs, call->process->result, arena);
	packed->outputs = to_bytes(outputs);
	if (call != NULL)
		packed->traceparent = to_bytes(
			slice_of(arena_string(arena, running_traceparent(node->machine, call->owner))));
}

/* The entry point of an image is not known here, so no check can precede it. */
static void add_path_checks(struct node *node, const struct allocation *allocation, const struct definition *process,
                            Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	if (order->call == NULL)
		clusterd__wire__task_call__init(order->call = arena_alloc(arena, sizeof *order->call));
	if (!slice_is(to_slice(order->argv[0]), IMAGE_ENTRY_POINT))
		order->call->outputs = to_bytes(
			path_checks_add(to_slice(order->call->outputs), process, text_slice(allocation->job->args),
		                        machine_job_word_form(node->machine, allocation->job), arena));
	else if (shape_has_path(process->argument_files))
		order->call->failure = bytes_of(
			"a job that takes a Path cannot use the entry point of its image; set `exec`");
}

void task_order_complete(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                         struct arena *arena)
{
	task_order_add_secrets(node, allocation, order, arena);
	task_order_add_personal(node, allocation, order, arena);
	templates_pack(node, allocation, order, arena);
	if (order->templates != NULL)
		templates_ordered(node, allocation->job);
	bool has_inputs = allocation->definition->argument_files.size != 0 && allocation->job->args != NULL;
	if (has_inputs)
		add_inputs(allocation, order, arena);
	const struct call *call = call_of(node, allocation);
	const struct definition *process = call != NULL ? call->process : allocation->definition->job->step_of;
	if (process == NULL && has_inputs && shape_has_path(allocation->definition->argument_files))
		add_path_checks(node, allocation, allocation->definition, order, arena);
	if (process == NULL)
		return;
	if (order->call == NULL)
		clusterd__wire__task_call__init(order->call = arena_alloc(arena, sizeof *order->call));
	Clusterd__Wire__TaskCall *packed = order->call;
	if (packed->is_step)
		describe_step(node, allocation, call, packed, arena);
	if (allocation->job->args != NULL)
		add_path_checks(node, allocation, process, order, arena);
	packed->instance = allocation->job->call.of.instance;
	packed->ref = (uint32_t)allocation->job->call.of.ref;
	packed->attempt = attempt_number(allocation_call_attempt(allocation));
	packed->process = to_bytes(process->name);
	packed->result_path = to_bytes(process->settings.result_path);
	packed->result_files = to_bytes(process->result_files);
	if (has_inputs)
		packed->warning = to_bytes(warn_of_inputs(allocation, arena));
	packed->output = (uint32_t)process_output_form(process) + 1;
	/* A node that does not know `call` must not take stdout for the result; it reports none instead. */
	order->output = packed->result_path.len == 0 ? packed->output : TASK_OUTPUT_NONE;
}

static void resume(struct node *node, const struct file_wait *wait, const struct error *failure)
{
	Clusterd__Wire__TaskReports reports = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__TaskReport *report = clusterd__wire__task_report__unpack(NULL, wait->message->size,
	                                                                         (const uint8_t *)wait->message->data);
	struct slice output = text_slice(wait->payload);
	if (report == NULL)
		return;                                                /* the node reports it again */
	if (failure != NULL && report->output == TASK_OUTCOME_VALUE) { /* A task that has failed keeps its own error. */
		report->output = TASK_OUTCOME_FAULT;
		output = slice_of(failure->text);
	}
	report->output_size = output.size;
	reports.term = wait->term;
	reports.reports = &report;
	reports.n_reports = 1;
	placing_reports(node, wait->member, &reports, output);
	clusterd__wire__task_report__free_unpacked(report, NULL);
}

bool task_report_held(struct node *node, const struct allocation *allocation, const Clusterd__Wire__TaskReport *report,
                      struct slice output)
{
	struct file_ids files = {0};
	const struct call *call = call_of(node, allocation);
	if (call != NULL && report->output == TASK_OUTCOME_VALUE && call->process->result_files.size != 0 &&
	    json_check(output, NULL) == 0)
		file_ids_add_values(&files, call->process->result_files, output);
	if (call != NULL)
		file_ids_add_mentions(&files, output);
	file_ids_add_mentions(&files, to_slice(report->text));
	bool held = files_needed(node, &files);
	if (held) {
		size_t size = clusterd__wire__task_report__get_packed_size(report);
		char *packed = mem_alloc(size + 1);
		clusterd__wire__task_report__pack(report, (uint8_t *)packed);
		const struct file_wait wait = {
			.resume = resume,
			.member = allocation->node,
			.call = call != NULL ? (struct call_id){call->owner->id, call->ref, call->attempt}
		                             : (struct call_id){0},
			.message = text_create((struct slice){packed, size}),
			.payload = text_create(output),
		};
		mem_free(packed);
		files_hold(node, &files, &wait);
	}
	file_ids_finish(&files);
	return held;
}
