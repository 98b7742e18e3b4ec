/* The requests that submit a personal job, change it and read its private input. The node that receives an input encrypts it
 * immediately, so only an envelope is queued, forwarded or proposed. */
#include "catalog/tables/jobs/personal_jobs.h"
#include "coordinator/state/jobs/personal_jobs.h"
#include "coordinator/state/jobs/policy.h"
#include "node/api/access.h"
#include "node/api/handlers.h"
#include "node/cluster/people.h"
#include "node/jobs/jobs.h"
#include "wire/personal_input.h"
#include "workflow/jobs/personal_settings.h"

#include <inttypes.h>
#include <stdio.h>

#define IN_TRANSIT SLICE("") /* This is the name of an envelope until the leader has chosen one. */

static uint64_t next_nonce(const struct node *node)
{
	return (uint64_t)node->host->clock.wall(node->context) << 16 ^ node->counts.requests;
}

bool request_seal_submission(const struct request *request)
{
	struct node *node = request->node;
	Clusterd__Wire__PersonalInput *input;
	struct buffer envelope = BUFFER_EMPTY;
	struct arena arena = {0};
	struct error error;
	if ((request->connection & NODE_PEER_CONNECTION) != 0 || node->secret == NULL)
		return false;
	if (personal_input_unpack(request->payload, &arena, &input, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else {
		struct request sealed = *request;
		envelope_seal(node->secret, PERSONAL_INPUT_PURPOSE, IN_TRANSIT, next_nonce(node), request->payload,
		              &envelope);
		sealed.payload = buffer_slice(&envelope);
		request_to_leader(&sealed);
	}
	buffer_finish(&envelope);
	arena_finish(&arena);
	return true;
}

static int check_job(const struct node *node, const struct personal_job *job, struct buffer *warnings,
                     struct error *error)
{
	struct personal_definition compiled;
	int code = personal_check_label(job->label, error);
	code = code != 0 ? code : personal_definition_compile(versions_current(node), job, &compiled, error);
	if (code != 0)
		return code;
	code = people_check_nodes(node, job->owner, job->is_confined, error);
	code = code != 0 ? code : placing_check(node, &compiled.definition, error);
	if (code == 0 && compiled.definition.job->partition.size != 0)
		code = plan_refuse_misfit(node, compiled.definition.job, error);
	else if (code == 0)
		plan_warn_of_misfit(node, &compiled.definition, compiled.definition.job->count, warnings);
	personal_definition_finish(&compiled);
	return code;
}

/* Replaces the job's settings with those that the policy gives it, which `text` then holds. */
static int settle(const struct node *node, struct personal_job *job, struct buffer *text, struct error *error)
{
	int code = policy_settle_job(node->machine, job, (struct demand){0}, text, error);
	job->settings = slice_of(buffer_string(text));
	return code != 0 ? error_set(error, code, "cannot read the catalog: %s", catalog_error(node->catalog))
	                 : error->code;
}

/* During a rotation the receiving node may have used another key, so the leader encrypts the input with its own. */
static int seal_again(const struct request *request, struct slice name, struct buffer *out, struct error *error)
{
	const struct node *node = request->node;
	struct buffer packed = BUFFER_EMPTY;
	if (node->secret == NULL)
		return error_set(error, ERR_UNSUPPORTED, "a personal job needs a cluster secret");
	int code = envelope_open(node->secret, PERSONAL_INPUT_PURPOSE, IN_TRANSIT, request->payload, &packed, error);
	if (code == 0)
		envelope_seal(node->secret, PERSONAL_INPUT_PURPOSE, name, next_nonce(node), buffer_slice(&packed), out);
	else
		error_prefix(error, "the leader, %s, cannot store the job's input", node->name);
	buffer_finish(&packed);
	return code;
}

void request_submit_job(const struct request *request)
{
	const Clusterd__Wire__SubmitJob *body = request->message->submit_job;
	struct buffer envelope = BUFFER_EMPTY, warnings = BUFFER_EMPTY, settings = BUFFER_EMPTY;
	struct error error = {0};
	char input_name[64];
	const char *person = request_person(request);
	bool by_writer = person == NULL && request_registrar(request) == REGISTRAR_WRITER;
	/* A leader makes each name once, and no two leaders share a term. */
	snprintf(input_name, sizeof input_name, "%" PRIx64 "-%" PRIx64 "-%" PRIx64, raft_term(request->node->raft),
	         (uint64_t)request->node->host->clock.wall(request->node->context), ++request->node->api->submissions);
	struct personal_job job = {.owner = slice_of(person != NULL ? person : body->owner),
	                           .is_confined = person != NULL || by_writer,
	                           .by_writer = by_writer,
	                           .label = slice_of(body->label),
	                           .settings = slice_of(body->settings),
	                           .input_name = slice_of(input_name)};
	if (settle(request->node, &job, &settings, &error) != 0 ||
	    check_job(request->node, &job, &warnings, &error) != 0 ||
	    seal_again(request, job.input_name, &envelope, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else {
		Log__Entry command = ENTRY_DISPATCH_JOB(
				.personal = &LOG_PERSONAL_JOB(.owner = to_bytes(job.owner),
		                                              .label = to_bytes(job.label),
		                                              .settings = to_bytes(job.settings),
		                                              .confined = job.is_confined, .by_writer = job.by_writer,
		                                              .input_name = to_bytes(job.input_name),
		                                              .envelope = to_bytes(buffer_slice(&envelope))));
		request_propose_warning(request, &command, buffer_slice(&warnings));
	}
	buffer_finish(&settings);
	buffer_finish(&warnings);
	buffer_finish(&envelope);
}

bool request_admits_update(const struct request *request, const struct job *job, const Log__JobControl *control)
{
	const struct node *node = request->node;
	struct personal_definition compiled;
	struct personal_job personal;
	struct buffer text = BUFFER_EMPTY;
	struct error refusal = {0}, misfit = {0};
	if (control->text.len > PERSONAL_SETTINGS_MAX)
		error_set(&misfit, ERR_LIMIT, "the new settings can have at most %u bytes", PERSONAL_SETTINGS_MAX);
	else if (job != NULL && job->live == 0 &&
	         personal_job_plan_update(node->machine, job, control, &text, &personal, &refusal) == 0 &&
	         refusal.code == 0 &&
	         personal_definition_compile(versions_current(node), &personal, &compiled, &refusal) == 0) {
		plan_refuse_misfit(node, compiled.definition.job, &misfit);
		personal_definition_finish(&compiled);
	}
	buffer_finish(&text);
	if (misfit.code != 0)
		request_refuse(request, misfit.code, "%s", misfit.text);
	return misfit.code == 0;
}

void request_read_job_input(const struct request *request)
{
	struct node *node = request->node;
	uint64_t id = request->message->read_job_input->job;
	struct catalog_personal_job job = {0};
	struct buffer packed = BUFFER_EMPTY;
	struct error error;
	if (!request_catalog_free(request))
		return;
	int code = catalog_personal_job_read(node->catalog, id, true, &job);
	if (code == ERR_NOT_FOUND || node->secret == NULL)
		request_refuse(request, ERR_NOT_FOUND, "there is no personal job %" PRIu64, id);
	else if (code != 0)
		request_catalog_fails(request);
	else if (envelope_open(node->secret, PERSONAL_INPUT_PURPOSE, buffer_slice(&job.input_name),
	                       buffer_slice(&job.envelope), &packed, &error) != 0)
		request_refuse(request, ERR_CONFLICT, "node %s cannot decrypt the input of job %" PRIu64 ": %s",
		               node->name, id, error.text);
	else
		respond_text(request, buffer_slice(&packed));
	buffer_finish(&packed);
	catalog_personal_job_finish(&job);
}
