/* See doctor.h. One examination runs at a time, and answers all the requests that were waiting when it began. A node that
 * is never asked, and whose rules load, has no thread for this. */
#include "daemon/doctor/doctor.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "daemon/doctor/examination.h"
#include "daemon/services/node_isolation.h"
#include "net/jobs_watch.h"
#include "os/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>

#define REQUESTS_MAX 64 /* of each of the two kinds */
#define START_TRIAL_MS 3000
#define ANSWER_MS 25000
#define MEMBER_LIST_MS 3000
#define RETRY_MS 1000 /* after a trial has failed; it doubles */
#define RETRY_MAX_MS 60000
#define OBSTACLE_SIZE_MAX 200 /* it has to fit into gossip */

struct asker {
	uint64_t connection;
	uint32_t stream;
	uint64_t node; /* the id by which it knows this node */
};

struct askers {
	struct asker all[REQUESTS_MAX];
	size_t count;
};

/* It uses only its own memory, because it may outlive the service. */
struct work {
	struct job job; /* first */
	struct doctor *doctor;
	struct askers askers; /* none: only the rules are tried */
	struct examination examination;
	char *runtime;
	struct buffer report;
};

struct member {
	uint64_t id;
	const char *name;
	bool live;
	bool removed;
	const char *report;  /* a JSON object */
	const char *problem; /* why there is none; both NULL: it has not answered yet */
};

struct collection {
	struct asker asker;
	const char *only; /* a name or an id; "": all members */
	struct arena arena;
	msec deadline;         /* 0: the members have not been asked yet */
	uint32_t first_stream; /* member i is asked on this stream + i; the one before is for the member list */
	struct member *members;
	size_t member_count, member_capacity;
	size_t unanswered;
	TAILQ_ENTRY(collection) link;
};

struct doctor {
	struct loop *loop;
	struct doctor_options options;
	struct jobs *thread;
	struct loop_watch *watch;
	struct loop_timer *examine; /* the node must not be called from within its own callbacks */
	struct loop_timer *collect;
	struct askers waiting;
	bool busy;
	bool again; /* another examination is due after this one */
	msec retry_delay;
	struct error obstacle; /* as it was last logged */
	TAILQ_HEAD(, collection) collections;
	size_t collection_count;
	uint32_t next_stream;
};

static void respond(const struct doctor *doctor, const struct asker *asker, struct slice json)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	doctor->options.answer(doctor->options.context, asker->connection, asker->stream, &response, json);
}

static void refuse(const struct doctor *doctor, const struct asker *asker, struct error *reason)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = reason->code;
	error.text = reason->text;
	response.error = &error;
	doctor->options.answer(doctor->options.context, asker->connection, asker->stream, &response, SLICE(""));
}

/* ---- This node ---- */

static void offer_networks(struct doctor *doctor, const struct router_trial *trial)
{
	const char *reason = trial->obstacle.text;
	if (strcmp(reason, doctor->obstacle.text) != 0 && trial->obstacle.code == 0)
		log_write(LOG_INFO, "network", "this node can run jobs with `network` now");
	else if (strcmp(reason, doctor->obstacle.text) != 0)
		log_write(trial->temporary ? LOG_WARNING : LOG_INFO, "network",
		          "this node cannot run jobs with `network`: %s", reason);
	doctor->obstacle = trial->obstacle;
	node_set_network_obstacle(doctor->options.node,
	                          strlen(reason) <= OBSTACLE_SIZE_MAX
	                                  ? reason
	                                  : "a trial of its network has failed; `clusterctl doctor` shows the cause");
	doctor->retry_delay = trial->temporary ? doctor->retry_delay : RETRY_MS;
	if (!trial->temporary)
		return;
	loop_timer_set(doctor->examine, loop_now(doctor->loop) + doctor->retry_delay);
	doctor->retry_delay = backoff_next(doctor->retry_delay, 0, RETRY_MAX_MS);
}

static void run_work(struct job *job)
{
	struct work *work = (struct work *)job;
	struct json_writer json = {.out = &work->report, .comma = true};
	if (work->askers.count == 0) {
		router_try(EXAMINATION_PROGRAM_MS, false, &work->examination.networks);
		return;
	}
	examination_run(&work->examination, &json);
	json_end_object(&json);
}

static void drop_work(struct job *job)
{
	struct work *work = (struct work *)job;
	buffer_finish(&work->report);
	task_trial_finish(&work->examination.task);
	mem_free(work->runtime);
	mem_free(work);
}

static void begin_report(struct json_writer *json, uint64_t id, const char *name, const char *problem)
{
	json_begin_object(json, NULL);
	json_write_uint(json, "id", id);
	json_write_string(json, "name", name);
	json_write_string(json, "problem", problem);
}

static void end_work(struct job *job)
{
	struct work *work = (struct work *)job;
	struct doctor *doctor = work->doctor;
	doctor->busy = false;
	offer_networks(doctor, &work->examination.networks);
	if (work->examination.isolation_is_known)
		node_set_isolation_level(doctor->options.node, work->examination.isolation);
	for (size_t i = 0; i < work->askers.count; i++) {
		struct buffer text = BUFFER_EMPTY;
		begin_report(&(struct json_writer){.out = &text}, work->askers.all[i].node,
		             doctor->options.config->name, NULL);
		buffer_append_slice(&text, buffer_slice(&work->report));
		respond(doctor, &work->askers.all[i], buffer_slice(&text));
		buffer_finish(&text);
	}
	if (doctor->again || doctor->waiting.count > 0)
		doctor_review(doctor);
	drop_work(job);
}

static bool open_thread(struct doctor *doctor)
{
	struct error error = {0};
	if (doctor->thread != NULL)
		return true;
	if (jobs_create("doctor", &doctor->thread) != 0) {
		error_set(&error, ERR_IO, "the daemon cannot start a thread to examine the machine");
		log_write(LOG_ERROR, "node", "%s", error.text);
		while (doctor->waiting.count > 0)
			refuse(doctor, &doctor->waiting.all[--doctor->waiting.count], &error);
		return false;
	}
	doctor->watch = jobs_watch(doctor->loop, doctor->thread);
	return true;
}

static void on_examine(void *context)
{
	struct doctor *doctor = context;
	doctor->again = doctor->busy;
	if (doctor->busy || !open_thread(doctor))
		return;
	const struct isolation_runtime runtime = node_isolation_runtime(doctor->options.config);
	struct work *work = mem_zero(sizeof *work);
	work->job = (struct job){.run = run_work, .done = end_work};
	work->doctor = doctor;
	work->askers = doctor->waiting;
	work->runtime = mem_format("%.*s", SLICE_ARGS(runtime.program));
	work->examination.runtime = (struct isolation_runtime){slice_of(work->runtime), runtime.required};
	work->examination.has_cgroup_limits = doctor->options.config->cgroup_limits;
	work->examination.hiding_obstacle = node_isolation_obstacle(doctor->options.config);
	work->examination.trusts_all = doctor->options.config->trust_all;
	task_trial_init(&work->examination.task, doctor->options.config, doctor->options.address);
	doctor->waiting.count = 0;
	doctor->busy = true;
	jobs_give(doctor->thread, &work->job);
}

void doctor_start(struct doctor *doctor)
{
	struct router_trial trial;
	router_try(START_TRIAL_MS, false, &trial);
	offer_networks(doctor, &trial);
}

void doctor_review(struct doctor *doctor)
{
	loop_timer_set(doctor->examine, loop_now(doctor->loop));
}

/* ---- Collecting ---- */

static void add_member(void *context, uint64_t id, const char *name, bool live)
{
	struct collection *collection = context;
	char digits[24];
	snprintf(digits, sizeof digits, "%" PRIu64, id);
	if (collection->only[0] != '\0' && strcmp(collection->only, name) != 0 && strcmp(collection->only, digits) != 0)
		return;
	mem_grow(collection->members, collection->member_capacity, collection->member_count + 1);
	collection->members[collection->member_count++] = (struct member){
		.id = id,
		.name = arena_string(&collection->arena, slice_of(name)),
		.live = live,
		.problem = live ? NULL : "it is unreachable, and has been declared failed",
	};
	collection->unanswered += live;
}

static int by_name(const void *left, const void *right)
{
	return strcmp(((const struct member *)left)->name, ((const struct member *)right)->name);
}

/* Gossip remembers a failed member even if an operator has removed it. Only `member list` knows, also on an agent. */
static void ask_for_member_list(const struct doctor *doctor, struct collection *collection)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Members body = CLUSTERD__WIRE__MEMBERS__INIT;
	request.timeout_ms = MEMBER_LIST_MS;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEMBERS;
	request.members = &body;
	collection->unanswered++;
	node_request(doctor->options.node, DOCTOR_CONNECTION, collection->first_stream - 1, &request, SLICE(""));
}

static void mark_removed(struct collection *collection, struct slice member_list)
{
	for (struct member *one = collection->members; one < collection->members + collection->member_count; one++) {
		one->removed = !one->live;
		JSON_EACH (listed, member_list)
			one->removed = one->removed && (uint64_t)json_get_number(listed, "id") != one->id;
	}
}

static void ask_members(struct doctor *doctor, struct collection *collection)
{
	collection->deadline = loop_now(doctor->loop) + ANSWER_MS;
	node_visit_members(doctor->options.node, add_member, collection);
	if (collection->member_count > 0)
		qsort(collection->members, collection->member_count, sizeof *collection->members, by_name);
	collection->first_stream = doctor->next_stream + 1;
	doctor->next_stream += (uint32_t)collection->member_count + 1;
	if (collection->unanswered < collection->member_count)
		ask_for_member_list(doctor, collection);
	for (size_t i = 0; i < collection->member_count; i++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		Clusterd__Wire__Diagnose body = CLUSTERD__WIRE__DIAGNOSE__INIT;
		body.node = collection->members[i].id;
		request.timeout_ms = ANSWER_MS;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_DIAGNOSE;
		request.diagnose = &body;
		if (collection->members[i].live)
			node_request(doctor->options.node, DOCTOR_CONNECTION, collection->first_stream + (uint32_t)i,
			             &request, SLICE(""));
	}
}

static void take_answer(struct collection *collection, struct member *member, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	const Clusterd__Wire__Error *error = response->error;
	if (error != NULL)
		member->problem = arena_string(&collection->arena, slice_of(error->text));
	else if (json_check(payload, NULL) != 0 || json_kind(payload) != JSON_OBJECT)
		member->problem = "its report is malformed";
	else
		member->report = arena_string(&collection->arena, payload);
}

void doctor_answered(struct doctor *doctor, uint32_t stream, const Clusterd__Wire__Response *response,
                     struct slice payload)
{
	struct collection *collection;
	if (doctor == NULL)
		return;
	TAILQ_FOREACH (collection, &doctor->collections, link) {
		uint32_t index = stream - collection->first_stream;
		struct member *member = index < collection->member_count ? &collection->members[index] : NULL;
		if (member != NULL && member->report == NULL && member->problem == NULL)
			take_answer(collection, member, response, payload);
		else if (stream + 1 != collection->first_stream)
			continue;
		else if (response->error == NULL)
			mark_removed(collection, payload);
		if (--collection->unanswered == 0)
			loop_timer_set(doctor->collect, loop_now(doctor->loop));
	}
}

static void respond_collected(const struct doctor *doctor, const struct collection *collection)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct error error = {0};
	if (collection->member_count == 0) {
		error_set(&error, ERR_NOT_FOUND, "there is no member \"%s\"; see `clusterctl member list`",
		          collection->only);
		refuse(doctor, &collection->asker, &error);
		return;
	}
	json_begin_object(&json, NULL);
	json_begin_array(&json, "nodes");
	for (size_t i = 0; i < collection->member_count; i++) {
		const struct member *member = &collection->members[i];
		if (member->removed && collection->only[0] == '\0')
			continue;
		if (member->report != NULL) {
			json_write_raw(&json, NULL, slice_of(member->report));
			continue;
		}
		begin_report(&json, member->id, member->name,
		             member->problem != NULL ? member->problem : "it did not answer in time");
		json_end_object(&json);
	}
	json_end_array(&json);
	json_end_object(&json);
	respond(doctor, &collection->asker, buffer_slice(&text));
	buffer_finish(&text);
}

static void destroy_collection(struct doctor *doctor, struct collection *collection)
{
	TAILQ_REMOVE(&doctor->collections, collection, link);
	doctor->collection_count--;
	arena_finish(&collection->arena);
	mem_free(collection->members);
	mem_free(collection);
}

static void on_collect(void *context)
{
	struct doctor *doctor = context;
	struct collection *next;
	for (struct collection *collection = TAILQ_FIRST(&doctor->collections); collection != NULL; collection = next) {
		if (collection->deadline == 0)
			ask_members(doctor, collection);
		bool over = collection->unanswered == 0 || loop_now(doctor->loop) >= collection->deadline;
		if (over)
			respond_collected(doctor, collection);
		next = TAILQ_NEXT(collection, link);
		if (over)
			destroy_collection(doctor, collection);
	}
	if (!TAILQ_EMPTY(&doctor->collections)) /* the first is the oldest */
		loop_timer_set(doctor->collect, TAILQ_FIRST(&doctor->collections)->deadline);
}

/* ---- The service ---- */

int doctor_request(struct doctor *doctor, uint64_t connection, uint32_t stream, const Clusterd__Wire__Diagnose *request)
{
	const struct asker asker = {connection, stream, request->node};
	if ((request->node != 0 ? doctor->waiting.count : doctor->collection_count) == REQUESTS_MAX)
		return ERR_BUSY;
	if (request->node != 0) {
		doctor->waiting.all[doctor->waiting.count++] = asker;
		doctor_review(doctor);
		return 0;
	}
	struct collection *collection = mem_zero(sizeof *collection);
	collection->asker = asker;
	collection->only = arena_string(&collection->arena, slice_of(request->member));
	TAILQ_INSERT_TAIL(&doctor->collections, collection, link);
	doctor->collection_count++;
	loop_timer_set(doctor->collect, loop_now(doctor->loop));
	return 0;
}

struct doctor *doctor_create(struct loop *loop, const struct doctor_options *options)
{
	struct doctor *doctor = mem_zero(sizeof *doctor);
	*doctor = (struct doctor){.loop = loop, .options = *options, .retry_delay = RETRY_MS, .next_stream = 1};
	TAILQ_INIT(&doctor->collections);
	doctor->examine = loop_timer_create(loop, on_examine, doctor);
	doctor->collect = loop_timer_create(loop, on_collect, doctor);
	return doctor;
}

void doctor_destroy(struct doctor *doctor)
{
	if (doctor == NULL)
		return;
	struct collection *next;
	for (struct collection *collection = TAILQ_FIRST(&doctor->collections); collection != NULL; collection = next) {
		next = TAILQ_NEXT(collection, link);
		destroy_collection(doctor, collection);
	}
	loop_timer_destroy(doctor->examine);
	loop_timer_destroy(doctor->collect);
	loop_watch_destroy(doctor->watch);
	if (doctor->thread != NULL)
		jobs_abandon(doctor->thread, drop_work);
	mem_free(doctor);
}
