/* See problems.h. */
#include "coordinator/state/cluster/problems.h"

#include "catalog/tables/problems.h"
#include "coordinator/problems/notice.h"
#include "coordinator/state/instances/starts.h"

#define NOTICE_PRIORITY 1000
#define SAMPLE_PROBLEM \
	"[{\"kind\":\"\",\"subject\":\"\",\"severity\":\"\",\"cause\":\"\",\"remedy\":\"\",\"since_ms\":1}]"
#define SAMPLE_NOTICE "{\"notice\":{\"text\":\"\",\"began\":" SAMPLE_PROBLEM ",\"ended\":" SAMPLE_PROBLEM "}}"

void call_note_trouble(struct machine *machine, struct call *call)
{
	if (call->trouble_link.le_prev == NULL)
		LIST_INSERT_HEAD(&machine->troubled_calls, call, trouble_link);
}

const struct call *machine_troubled_calls(const struct machine *machine)
{
	return LIST_FIRST(&machine->troubled_calls);
}

const struct definition *machine_accept_notice(const struct machine *machine, struct slice workflow, struct slice args,
                                               struct buffer *out, struct error *error)
{
	const struct definition *definition = registry_find(machine->registry, workflow, 0);
	if (definition == NULL || definition->kind != DEFINITION_WORKFLOW) {
		error_set(error, ERR_NOT_FOUND, "there is no workflow %.*s", SLICE_ARGS(workflow));
		return NULL;
	}
	if (definition_accept_args(definition, args, out, error) == 0)
		return definition;
	error_prefix(error, "workflow %.*s must take the one parameter `notice`", SLICE_ARGS(workflow));
	return NULL;
}

/* A new receiver has heard of none of the current problems. */
int problems_set_notice_workflow(struct machine *machine, struct slice name, struct answer *ret_answer)
{
	struct buffer unused = BUFFER_EMPTY;
	struct error why = {0};
	bool fits = name.size == 0 || machine_accept_notice(machine, name, SLICE(SAMPLE_NOTICE), &unused, &why) != NULL;
	buffer_finish(&unused);
	if (!fits) {
		*ret_answer = answer_error(why.code, "%s", why.text);
		return 0;
	}
	int code = catalog_setting_set(machine->catalog, SLICE(NOTICE_WORKFLOW_SETTING),
	                               name.size != 0 ? name : SLICE(""));
	return code != 0 ? code : catalog_problems_unannounce(machine->catalog);
}

static struct problem_row row_of(const Log__ProblemRow *row)
{
	return (struct problem_row){
		to_slice(row->kind),   to_slice(row->subject), to_slice(row->severity), to_slice(row->cause),
		to_slice(row->remedy), row->since_ms,          row->instance,           row->job,
		row->ended_ms,         row->announced,         .deleted = row->deleted};
}

static int acknowledge(struct machine *machine, struct problem_row row, msec until, struct answer *ret_answer)
{
	int found = catalog_problem_acknowledge(machine->catalog, row.kind, row.subject, until);
	if (found == 0 && machine->version >= FEATURE_PROBLEM_ALIAS && slice_is(row.kind, "job_failed"))
		found = catalog_problem_acknowledge(machine->catalog, SLICE("service_failed"), row.subject, until);
	if (found == 0)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no problem %.*s %.*s; see `clusterctl problems`",
		                           SLICE_ARGS(row.kind), SLICE_ARGS(row.subject));
	return found < 0 ? found : 0;
}

/* If the workflow has just changed and cannot take the notice, no problem is marked as announced. */
int apply_problems(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	if (command->problems->acknowledged_until_ms != 0)
		return acknowledge(machine, row_of(command->problems->rows[0]),
		                   command->problems->acknowledged_until_ms, ret_answer);
	bool lasting = machine->version >= FEATURE_LASTING_PROBLEMS;
	struct buffer args = BUFFER_EMPTY;
	struct error unused;
	struct instance_origin origin = {.queue = SLICE(NOTICE_QUEUE), .priority = NOTICE_PRIORITY};
	bool has_notice = command->problems->workflow.len != 0;
	uint64_t id;
	int code = 0;
	if (has_notice)
		origin.workflow = machine_accept_notice(machine, to_slice(command->problems->workflow),
		                                        to_slice(command->problems->args), &args, &unused);
	origin.args = buffer_slice(&args);
	if (origin.workflow != NULL)
		code = machine_start_instance(machine, &origin, &id);
	for (size_t i = 0; i < command->problems->n_rows && code == 0 && (!has_notice || origin.workflow != NULL);
	     i++) {
		struct problem_row row = row_of(command->problems->rows[i]);
		row.announced_ms = has_notice && lasting ? machine->now : 0;
		/* The failure of a one-off job is no state, so it may expire with the job. */
		bool keeps_job = lasting && row.ended_ms == 0 && !slice_is(row.kind, "job_failed");
		code = catalog_problem_change(machine->catalog, &row, keeps_job);
	}
	buffer_finish(&args);
	return code;
}
