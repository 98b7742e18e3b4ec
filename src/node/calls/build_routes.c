/* Sends each call to the tasks of the right build, and tells the job controller what those tasks are doing. A worker that
 * polls with the token of a task joins the dispatcher's group of that task's build. */
#include "node/calls/internal.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/dispatcher/dispatch_slots.h"

/* --- calls --- */

bool build_is_failing(const struct node *node, const struct definition *build)
{
	return table_get(&node->calls->builds.failing, (uintptr_t)build, 0) != 0;
}

void calls_set_build_failing(struct node *node, const struct definition *build, bool failing)
{
	struct calls_builds *builds = &node->calls->builds;
	if (failing == build_is_failing(node, build))
		return;
	table_add(&builds->failing, (uintptr_t)build, failing ? 1 : -1);
	builds->reroute = true;
}

/* Instances do not wait for a build that cannot start. */
const struct build *builds_trial_target(const struct node *node, const struct running *running)
{
	const struct build *target = instance_trial_build(node->machine, running);
	return target != NULL && !build_is_failing(node, target->definition) ? target : NULL;
}

void builds_note_work(struct node *node, const struct definition *definition)
{
	const struct job *child = build_child_job(node->machine, machine_build(node->machine, definition));
	if (child == NULL || child->count == 0)
		node->calls->builds.news = true;
}

struct build_route builds_route(struct node *node, const struct call *call)
{
	struct build_route route = {0};
	if (machine_builds(node->machine) == NULL || call->kind != INSTANCE_CALL_PROCESS || call->state > CALL_RUNNING)
		return route;
	const struct build *build = call_build(node->machine, call);
	if (call->state == CALL_READY && call->process->duty != DUTY_STARTED) {
		route.held = trial_is_open(node, call->owner->id, TRIAL_REF_MOVE);
		const struct build *target = route.held ? NULL : builds_trial_target(node, call->owner);
		if (target != NULL)
			trial_begin(node, call->owner, TRIAL_REF_MOVE, target);
		route.held = route.held || target != NULL;
	}
	route.build = build != NULL ? build->definition : NULL;
	if (build != NULL && !route.held)
		builds_note_work(node, route.build);
	return route;
}

static void reroute(struct node *node)
{
	trials_review(node);
	calls_review_waiting(node);
}

/* The build of a stopped job that would get the call: that of its instance, or else the one that was promoted last. */
static const struct build *stopped_build(const struct node *node, const struct call *call)
{
	const struct build *found = NULL;
	const struct build *build = call->process->declared ? machine_builds(node->machine) : NULL;
	for (; build != NULL; build = build->hh.next) {
		if (build->promoted == 0 || build_name(build, call->process->name) == NULL ||
		    build_worker_job(node->machine, build) != NULL)
			continue;
		if (build->definition == call->owner->build)
			return build;
		if (found == NULL || build->promoted > found->promoted)
			found = build;
	}
	return found;
}

const char *builds_explain(const struct node *node, const struct call *call, struct buffer *message)
{
	const struct build *build = call_build(node->machine, call);
	bool on_trial = trial_is_open(node, call->owner->id, TRIAL_REF_MOVE);
	if (on_trial)
		build = instance_trial_build(node->machine, call->owner);
	if (build == NULL && (build = stopped_build(node, call)) == NULL)
		return NULL;
	struct slice job = build->definition->name;
	bool stopped = build_worker_job(node->machine, build) == NULL;
	buffer_format(message, "waiting for build %u of job %.*s: ", build->definition->version, SLICE_ARGS(job));
	const char *secrets = stopped ? NULL
	                              : secrets_obstacle(node, build->definition->job->secrets, node->id, message);
	if (secrets != NULL)
		return secrets;
	const char *state = stopped                                     ? "that job is stopped"
	                    : build_is_failing(node, build->definition) ? "its tasks keep failing"
	                    : on_trial ? "it replays the workflow first, to see whether that can move"
	                               : "it has no ready task yet";
	buffer_format(message, "%s; see clusterctl job status %.*s", state, SLICE_ARGS(job));
	if (!stopped && build_is_failing(node, build->definition))
		buffer_format(message, ", and clusterctl job logs %.*s --build %u --stderr", SLICE_ARGS(job),
		              build->definition->version);
	return "no_worker";
}

/* --- workers --- */

/* Returns true if that is new. An allocation that has ended keeps what was last known of it. */
static bool note_stop(const struct node *node, struct site_worker *worker)
{
	const struct allocation *allocation = machine_allocation(node->machine, worker->origin.allocation);
	if (worker->stopped || allocation == NULL || !allocation_is_unwanted(allocation))
		return false;
	worker->stopped = true;
	return true;
}

/* A task that the cluster no longer knows joins a group that gets no calls. */
void builds_worker_reported(struct node *node, const struct site *site, struct site_worker *worker, bool is_new)
{
	const struct allocation *allocation = machine_allocation(node->machine, worker->origin.allocation);
	bool of_build = allocation != NULL && job_is_build(allocation->job) && allocation->node == site->member;
	note_stop(node, worker);
	if (!worker->origin.is_task || !is_new)
		return;
	dispatch_place_join(worker->place, of_build ? (const void *)allocation->definition : worker);
	node->calls->builds.news = true;
}

/* A worker in a plain service only claims its allocation, and stops taking calls by itself. */
uint32_t builds_worker_credit(const struct site *site, const struct site_worker *worker)
{
	return site->reported && !worker->relieved && !(worker->origin.is_task && worker->stopped) ? worker->credit : 0;
}

static void review_workers(struct node *node)
{
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		for (struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
			if (note_stop(node, worker))
				dispatch_place_credit(node->calls->dispatch, worker->place,
				                      builds_worker_credit(site, worker));
		}
	}
}

void calls_tasks_changed(struct node *node)
{
	node->calls->builds.tasks_changed = true;
}

/* The next attempt replaces one that is recorded as running, which the state machine counts as lost. */
bool builds_repeat_if_stopped(struct node *node, const struct call *call, struct call_id id)
{
	const struct place *place = dispatch_where(node->calls->dispatch, id);
	const struct spot *spot = place != NULL ? dispatch_place_context(place) : NULL;
	if (spot == NULL || spot->place == 0 || !((const struct site_worker *)spot)->stopped ||
	    call->state > CALL_RUNNING)
		return false;
	dispatch_close(node->calls->dispatch, id);
	node_calls_offer(node, call, false);
	return true;
}

bool builds_describe_answer(const struct node *node, struct text *metadata, struct text **ret_metadata)
{
	struct slice member;
	struct slice worker = SLICE("0");
	long long id = 0;
	if (metadata == NULL || json_check(text_slice(metadata), NULL) != 0 ||
	    json_kind(text_slice(metadata)) != JSON_OBJECT ||
	    !json_member(text_slice(metadata), SLICE("allocation"), &member)) {
		*ret_metadata = text_hold(metadata);
		return true;
	}
	json_integer(member, 1, INT64_MAX, &id);
	const struct allocation *allocation = machine_allocation(node->machine, (uint64_t)id);
	const struct build *build = allocation != NULL ? machine_build(node->machine, allocation->definition) : NULL;
	if (build == NULL || build->declaration == NULL)
		return false;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_member(text_slice(metadata), SLICE("worker"), &worker);
	json_begin_object(&json, NULL);
	json_write_raw(&json, "worker", worker);
	json_write_slice(&json, "job", build->definition->name);
	json_write_uint(&json, "build", build->definition->version);
	if (build->declaration->scope.data != NULL)
		json_write_slice(&json, "workflows", build->declaration->scope);
	json_end_object(&json);
	*ret_metadata = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return true;
}

/* --- for the job controller --- */

struct task_load calls_task_load(const struct node *node, const struct allocation *allocation, bool take_peak)
{
	const struct site *site = site_of(node, allocation->node);
	struct task_load load = {.known = site != NULL && site->reported && node->calls->sites.settled};
	if (!load.known)
		return load;
	/* The calls of a worker that is reconnecting, or that a new leader has not loaded, are at no place. */
	load.busy = node->calls->scanning || site->runs != NULL || !TAILQ_EMPTY(&site->worker_orphans.head);
	for (const struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
		if (!worker->origin.is_task || worker->origin.allocation != allocation->id)
			continue;
		load.retiring = worker->origin.retiring && (load.retiring || !load.polls);
		load.polls = true;
		load.slots += worker->credit;
		load.busy = load.busy ||
		            dispatch_place_running(worker->place) + dispatch_place_activations(worker->place) > 0;
		if (take_peak)
			load.peak += dispatch_place_take_peak(worker->place);
	}
	return load;
}

void calls_task_workers(const struct node *node, const struct allocation *allocation, struct place_list *list)
{
	const struct site *site = site_of(node, allocation->node);
	for (const struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
		if (!worker->origin.is_task || worker->origin.allocation != allocation->id)
			continue;
		mem_grow(list->items, list->capacity, list->count + 1);
		list->items[list->count++] = worker->place;
	}
}

void calls_relieve_task(struct node *node, const struct allocation *allocation, bool relieved)
{
	const struct site *site = site_of(node, allocation->node);
	struct site_worker *worker = site != NULL ? site->workers : NULL;
	for (; worker != NULL; worker = worker->hh.next) {
		const struct worker_origin *origin = &worker->origin;
		if (!origin->is_task || origin->allocation != allocation->id || !origin->retiring)
			continue;
		worker->relieved = relieved;
		dispatch_place_credit(node->calls->dispatch, worker->place, builds_worker_credit(site, worker));
	}
}

bool calls_take_build_news(struct node *node)
{
	bool news = node->calls->builds.news;
	node->calls->builds.news = false;
	return news;
}

/* --- turns --- */

void builds_turn(struct node *node)
{
	struct calls_builds *builds = &node->calls->builds;
	if (!node->ready)
		return;
	if (builds->tasks_changed)
		review_workers(node);
	builds->tasks_changed = false;
	if (builds->adoption.promoted == 0 || builds->revision != machine_builds_revision(node->machine))
		adoptions_review(node);
	if (builds->reroute || builds->revision != machine_builds_revision(node->machine)) {
		builds->reroute = false;
		builds->revision = machine_builds_revision(node->machine);
		reroute(node);
	}
	trials_turn(node);
	adoptions_turn(node);
	build_checks_turn(node);
}

void builds_clear(struct node *node)
{
	build_checks_clear(node);
	trials_clear(node);
	table_finish(&node->calls->builds.failing);
	node->calls->builds.reroute = false;
	buffer_finish(&node->calls->builds.adoption.group);
	node->calls->builds.adoption = (struct adoption){0};
}
