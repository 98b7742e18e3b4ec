/* See left_volumes.h. A survey asks about one volume at a time, so that a large project cannot fill a node's queue. It keeps
 * its answers for a while, because its request may be handled several more times, as when it also waits for files. */
#include "node/api/requests/left_volumes.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "coordinator/state/projects/guard.h"
#include "coordinator/state/projects/projects.h"

constexpr msec MEASURE_TIMEOUT_MS = 3000; /* An empty volume is measured at once, and the client must not give up. */
constexpr msec COMPARE_TIMEOUT_MS = 20000;
constexpr msec ANSWERS_KEPT_MS = 60000;

struct question {
	Clusterd__Wire__VolumeFiles volume;
	bool is_written; /* This stays true unless the node denies it. */
};

struct survey {
	struct survey *next;
	uint64_t connection, session, sequence; /* These identify the request. */
	uint64_t wait;                          /* This is the token of the held request, or 0. */
	uint32_t stream;                        /* This is the stream of the question under way, or 0. */
	msec due;                               /* The survey then asks, resumes its request, or expires. */
	struct question *questions;
	size_t answered, count, capacity;
	struct arena arena;
};

static bool is_shared(const Clusterd__Wire__VolumeFiles *volume)
{
	return strcmp(volume->job, SHARED_VOLUME_JOB) == 0;
}

/* --- asking the nodes --- */

static void ask(struct node *node, struct survey *survey)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__VolumeFiles volume = survey->questions[survey->answered].volume;
	message.timeout_ms = is_shared(&volume) ? COMPARE_TIMEOUT_MS : MEASURE_TIMEOUT_MS;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEASURE_VOLUME;
	message.measure_volume = &volume;
	if (is_shared(&volume)) { /* The files of an import can be brought again, so they do not count. */
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_PREPARE_VOLUME;
		volume.action = CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_IMPORT_STATE;
		volume.compare = true;
	}
	survey->stream = ++node->api->own_stream;
	survey->due = MSEC_NEVER;
	request_to_named_node(&(struct request){node, NODE_SURVEY_CONNECTION, survey->stream, &message, SLICE("")});
}

/* The survey continues in the next turn, because this may be called from the middle of another request. */
void surveys_answered(struct node *node, uint32_t stream, const Clusterd__Wire__Response *response,
                      struct slice payload)
{
	struct survey *survey = node->api->surveys;
	while (survey != nullptr && survey->stream != stream)
		survey = survey->next;
	if (survey == nullptr)
		return;
	struct question *question = &survey->questions[survey->answered++];
	if (response->error == nullptr && json_check(payload, nullptr) == 0)
		question->is_written = is_shared(&question->volume) ? json_get_bool(payload, "changed")
		                                                    : !json_get_bool(payload, "empty");
	survey->stream = 0;
	survey->due = node->host->clock.now(node->context);
}

static void survey_remove(struct survey **link)
{
	struct survey *survey = *link;
	*link = survey->next;
	arena_finish(&survey->arena);
	mem_free(survey->questions);
	mem_free(survey);
}

void surveys_turn(struct node *node, msec now)
{
	for (struct survey **link = &node->api->surveys; *link != nullptr;) {
		struct survey *survey = *link;
		uint64_t wait = survey->wait;
		if (survey->due > now) {
			link = &survey->next;
		} else if (survey->answered < survey->count) {
			ask(node, survey);
		} else if (wait != 0) {
			survey->wait = 0;
			survey->due = now + ANSWERS_KEPT_MS;
			files_resume(node, wait);
		} else {
			survey_remove(link);
		}
	}
}

msec surveys_deadline(const struct node *node)
{
	msec deadline = MSEC_NEVER;
	for (const struct survey *survey = node->api->surveys; survey != nullptr; survey = survey->next)
		deadline = msec_earlier(deadline, survey->due);
	return deadline;
}

void surveys_destroy(struct node *node)
{
	while (node->api->surveys != nullptr)
		survey_remove(&node->api->surveys);
}

/* --- the request --- */

struct inquiry {
	const struct request *request;
	struct survey *survey; /* This is NULL until the guard asks about a volume. */
};

static struct survey *survey_of(const struct request *request)
{
	struct survey **link = &request->node->api->surveys;
	for (; *link != nullptr; link = &(*link)->next) {
		if ((*link)->connection == request->connection && (*link)->session == request->message->session &&
		    (*link)->sequence == request->message->sequence)
			return *link;
	}
	*link = mem_zero(sizeof **link);
	(*link)->connection = request->connection;
	(*link)->session = request->message->session;
	(*link)->sequence = request->message->sequence;
	return *link;
}

/* A volume without an answer counts as unwritten, so that the guard goes on to the others. Its result is then ignored. */
static bool is_written(void *context, const struct catalog_volume *volume, const char *node)
{
	struct inquiry *inquiry = context;
	struct gossip_member member;
	if (!cluster_find(inquiry->request->node, node, &member) || strcmp(member.name, node) != 0)
		return true;
	struct survey *survey = inquiry->survey = survey_of(inquiry->request);
	for (size_t i = 0; i < survey->count; i++) {
		const Clusterd__Wire__VolumeFiles *known = &survey->questions[i].volume;
		if (slice_is(volume->job, known->job) && slice_is(volume->name, known->name) &&
		    volume->task == known->task)
			return i < survey->answered && survey->questions[i].is_written;
	}
	mem_grow(survey->questions, survey->capacity, survey->count + 1);
	struct question *question = &survey->questions[survey->count++];
	*question = (struct question){CLUSTERD__WIRE__VOLUME_FILES__INIT, true};
	question->volume.node = member.id;
	question->volume.job = arena_string(&survey->arena, volume->job);
	question->volume.name = arena_string(&survey->arena, volume->name);
	question->volume.task = volume->task;
	if (survey->stream == 0)
		survey->due = 0;
	return false;
}

static void hold(const struct request *request, struct survey *survey)
{
	if (survey->wait != 0)
		request_refuse(request, ERR_BUSY,
		               "an earlier copy of this request is waiting for the nodes of its volumes");
	else if (files_held_bytes(request->node) > REQUEST_HELD_BYTES_MAX)
		request_refuse(request, ERR_BUSY, "too many requests are waiting for files or volumes");
	else
		survey->wait = request_hold(request);
}

static void read_consent(const Clusterd__Wire__Register *files, const Clusterd__Wire__ProjectChange *project,
                         struct guard *guard)
{
	if (project == nullptr) {
		guard->abandoned = (struct guard_names){files->abandon_volumes, files->n_abandon_volumes};
	} else if (project->action == PROJECT_APPLY) {
		guard->abandoned = (struct guard_names){project->remove, project->n_remove};
		if (files->n_files ==
		    0) /* `project remove` is to an applied project what `down` is to one of Compose. */
			guard->is_written = nullptr;
	} else if (project->volume_check != nullptr) {
		const Clusterd__Wire__VolumeCheck *check = project->volume_check;
		guard->abandoned = (struct guard_names){check->abandoned, check->n_abandoned};
		guard->renewed = (struct guard_names){check->renewed, check->n_renewed};
		guard->dropped = (struct guard_names){check->dropped, check->n_dropped};
	} else {
		guard->is_written = nullptr; /* A client of release 0.11 has checked them itself. */
	}
}

bool request_passes_guard(const struct request *request, const Log__Entry *command, const struct registration *trial,
                          struct buffer *warnings)
{
	struct node *node = request->node;
	bool has_files = request->message->body_case != CLUSTERD__WIRE__REQUEST__BODY_CHANGE_PROJECT;
	const Clusterd__Wire__Register *files = has_files ? request->message->register_ : nullptr;
	const Clusterd__Wire__ProjectChange *project = command->register_->project == nullptr ? nullptr
	                                               : has_files ? files->project
	                                                           : request->message->change_project;
	struct inquiry inquiry = {.request = request};
	struct guard guard = {node->machine, is_written, &inquiry,
	                      .is_dry_run = project != nullptr && project->dry_run};
	struct buffer plan = BUFFER_EMPTY;
	struct error error = {0};
	bool passes = false;
	read_consent(files, project, &guard);
	if (project == nullptr)
		guard_registration(&guard, trial, files->run_jobs, warnings);
	else
		project_plan(node->machine, command, trial, &guard, warnings, guard.is_dry_run ? &plan : nullptr,
		             &error);
	/* A command that declares nothing for an unknown project takes nothing away, so the state machine refuses it. */
	if (error.code == ERR_NOT_FOUND && trial->count == 0 && !guard.is_dry_run)
		passes = true;
	else if (error.code != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (inquiry.survey != nullptr && inquiry.survey->answered < inquiry.survey->count)
		hold(request, inquiry.survey);
	else if (guard.is_dry_run)
		respond_names(request, buffer_slice(&plan));
	else if (guard.refusal.size > 0)
		respond_error(node, request->connection, request->stream, ERR_CONFLICT, buffer_slice(&guard.refusal));
	else
		passes = true;
	guard_finish(&guard);
	buffer_finish(&plan);
	return passes;
}
