/* Keeps the rendered files of running tasks up to date. Shortly after one of a job's inputs may have changed, the leader
 * hashes them, which coalesces bursts. If they have changed, it sends the orders of the job's tasks again, as it does
 * after an election or a reconnection.
 *
 * A node compares the files with those that it has. It reports a task that needs a restart as outdated for as long as
 * the task runs, so a new leader needs no record of what its predecessor sent. */
#include "node/jobs/templates.h"

#include "base/memory.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/projects/projects.h"
#include "node/jobs/placing_internal.h"
#include "node/jobs/template_readers.h"

#define COALESCE_MS 200
#define SETTLE_MS 1000 /* from the first outdated task to the restart */

struct templated {
	uint64_t job;
	uint64_t sent;    /* the hash of the inputs with which all tasks were ordered */
	bool mixed;       /* some were ordered with other inputs since */
	uint64_t current; /* the hash of the inputs as they were last read */
	uint64_t wanted;  /* the same for only those inputs that a new task would get */
	struct template_reader reader;
	bool reads_services;
	uint64_t services_version; /* machine_services_version at that time */
	uint64_t outdated;         /* the newest allocation that was reported as such; 0: none */
	msec restart_at;
	uint64_t awaited;        /* the stamp of the last restart that was proposed */
	uint64_t restarted_with; /* The last rollout began with this value of `wanted`. */
	msec restart_seen;       /* The last rollout that was seen began at this time. */
	uint32_t version_seen;   /* the job's version then, which auto_revert changes */
	/* For the restart of single tasks: */
	struct table stale; /* the allocations that were reported as outdated */
	bool restarts_tasks;
	bool has_failed; /* A task has failed with the inputs `failed_with`. */
	uint64_t failed_with;
	struct {
		uint64_t allocation; /* 0: none */
		uint32_t task, attempt, version;
		uint32_t updated; /* allocations of the new version at that time */
	} last;                   /* that was restarted */
	UT_hash_handle hh;
};

struct templates_state {
	struct templated *jobs;
	struct read_key *read_keys;
	msec due;            /* when to read the inputs again */
	uint64_t read_index; /* the log index at which they were last read */
};

static inline struct templates_state *state_of(const struct placing *placing)
{
	return placing->states[PART_TEMPLATES];
}

static struct templated *find(const struct placing *placing, uint64_t id)
{
	struct templated *entry;
	HASH_FIND(hh, state_of(placing)->jobs, &id, sizeof id, entry);
	return entry;
}

static uint64_t read_inputs(const struct node *node, struct templated *entry, const struct definition *definition,
                            uint32_t tasks)
{
	bool reads_count = false;
	const struct job_templates *templates = &definition->job->templates;
	for (uint32_t i = 0; i < templates->count; i++) {
		for (uint32_t k = 0; k < templates->all[i].input_count; k++) {
			const struct template_input *input = &templates->all[i].inputs[k];
			if (input->kind == TEMPLATE_KEY)
				template_reader_add(&state_of(node->placing)->read_keys, &entry->reader, input->name);
			else if (input->kind == TEMPLATE_ENV)
				reads_count = reads_count || slice_is(input->name, "CLUSTERD_TASKS");
			else if (input->kind != TEMPLATE_SECRET)
				entry->reads_services = true;
		}
	}
	return templates_hash_inputs(node, definition) + (reads_count ? tasks : 0);
}

static uint64_t current_inputs(const struct node *node, struct templated *entry, const struct job *job)
{
	uint64_t services_version = machine_services_version(node->machine);
	const struct definition *last = job_placed_definition(job);
	if (entry->reader.up_to_date && (!entry->reads_services || entry->services_version == services_version))
		return entry->current;
	template_reader_clear(&state_of(node->placing)->read_keys, &entry->reader);
	entry->reader.up_to_date = true;
	entry->reads_services = false;
	entry->services_version = services_version;
	entry->wanted = read_inputs(node, entry, last, job->count);
	entry->current = entry->wanted + job->count;
	struct ids seen = {0};
	ids_add(&seen, last->version);
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		size_t at = 0;
		while (at < seen.count && seen.list[at] != one->definition->version)
			at++;
		if (at < seen.count)
			continue;
		ids_add(&seen, one->definition->version);
		entry->current += read_inputs(node, entry, one->definition, job->count);
	}
	ids_finish(&seen);
	return entry->current;
}

static struct templated *find_or_add(struct placing *placing, uint64_t id)
{
	struct templated *entry = find(placing, id);
	if (entry != NULL)
		return entry;
	entry = mem_zero(sizeof *entry);
	entry->job = id;
	HASH_ADD(hh, state_of(placing)->jobs, job, sizeof entry->job, entry);
	return entry;
}

static void note_end(struct templated *entry, const struct effect *effect)
{
	bool was_stale = table_get(&entry->stale, effect->allocation, 0) != 0;
	table_remove(&entry->stale, effect->allocation);
	if (entry->restarts_tasks && !was_stale && entry->last.allocation != 0 && effect->task == entry->last.task &&
	    slice_is(slice_of(effect->state), allocation_phase_names[ALLOCATION_FAILED])) {
		entry->has_failed = true;
		entry->failed_with = entry->wanted;
	}
	entry->restarts_tasks = entry->restarts_tasks && entry->stale.count > 0 && !entry->has_failed;
}

bool templates_need_restart(const struct placing *placing, const struct allocation *allocation)
{
	const struct templated *entry = find(placing, allocation->job->id);
	return entry != NULL && entry->restarts_tasks && job_mixes_versions(allocation->job) &&
	       table_get(&entry->stale, allocation->id, 0) != 0;
}

static uint32_t count_updated(const struct job *job)
{
	uint32_t count = 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
		count += one->definition == job->definition;
	return count;
}

void templates_note_restart(struct placing *placing, const struct allocation *old)
{
	struct templated *entry = find(placing, old->job->id);
	entry->last.allocation = old->id;
	entry->last.task = old->task;
	entry->last.updated = count_updated(old->job);
	entry->last.attempt = old->attempt;
	entry->last.version = old->definition->version;
}

bool templates_restart_new_version(const struct placing *placing, const struct job *job)
{
	const struct templated *entry = job_mixes_versions(job) ? find(placing, job->id) : NULL;
	const struct job_task *waiting = NULL;
	if (entry != NULL && entry->last.version == job->definition->version)
		HASH_FIND(hh, job->waiting, &entry->last.task, sizeof entry->last.task, waiting);
	/* Another task that was waiting for room may have taken its place. */
	return waiting != NULL && waiting->attempts == entry->last.attempt && count_updated(job) < entry->last.updated;
}

void templates_effect(struct node *node, const struct effect *effect)
{
	struct placing *placing = node->placing;
	if (state_of(placing)->jobs == NULL)
		return;
	struct templated *entry = effect->job != 0 ? find(placing, effect->job) : NULL;
	if (entry != NULL) /* Its count, or the versions that its tasks have, may have changed. */
		entry->reader.up_to_date = false;
	if (entry != NULL && effect->kind == EFFECT_ALLOCATION_ENDED)
		note_end(entry, effect);
	if (effect->kind == EFFECT_KEY_CHANGED)
		template_readers_outdate(state_of(placing)->read_keys, text_slice(effect->key));
	if (effect->kind != EFFECT_SECRETS_CHANGED)
		return;
	for (entry = state_of(placing)->jobs; entry != NULL; entry = entry->hh.next)
		entry->reader.up_to_date = false;
}

void templates_watch(struct node *node, const struct job *job)
{
	if (job_placed_definition(job)->job->templates.count > 0)
		find_or_add(node->placing, job->id);
}

void templates_ordered(struct node *node, const struct job *job)
{
	struct templated *entry = find_or_add(node->placing, job->id);
	entry->mixed = entry->mixed || current_inputs(node, entry, job) != entry->sent;
}

void templates_outdated(struct node *node, const struct allocation *allocation)
{
	struct placing *placing = node->placing;
	if (allocation->definition->job->templates.on_change == TEMPLATE_CHANGE_NONE ||
	    job_kind(allocation->job) == JOB_BATCH)
		return;
	struct templated *entry = find_or_add(placing, allocation->job->id);
	if (entry->outdated == 0 || entry->stale.count == 0)
		entry->restart_at = node->host->clock.now(node->context) + SETTLE_MS;
	table_put(&entry->stale, allocation->id, 1);
	if (allocation->id > entry->outdated)
		entry->outdated = allocation->id;
	state_of(placing)->due = msec_earlier(state_of(placing)->due, entry->restart_at);
}

static void send_again(struct node *node, struct templated *entry, const struct job *job)
{
	entry->sent = entry->current;
	entry->mixed = false;
	job_review_hold(node, job);
	updates_wake(node->placing, job->id);
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (one->definition->job->templates.count > 0 && group_is_placed(job) && !allocation_is_unwanted(one))
			ids_add(&tenant_of(node->placing, one->node)->orders, one->id);
	}
}

/* A restart would disturb a rollout in progress, and would try a failed update again. A failed rollout is repeated only
 * with new inputs. They are also new if a task that this rollout has started is outdated. */
static bool may_restart(const struct templated *entry, const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	if (rollout->state != ROLLOUT_FAILED)
		return rollout->state == ROLLOUT_COMPLETED || rollout->state == ROLLOUT_REVERTED;
	return job_placed_definition(job) == job->definition &&
	       (entry->restarted_with != entry->wanted || entry->outdated >= rollout->first_allocation);
}

/* A user, a project or an earlier leader may have begun the rollout. Repeating it with the same inputs would stop another
 * task that works. */
static void note_rollout(const struct node *node, struct templated *entry, const struct job *job)
{
	struct buffer newer = BUFFER_EMPTY;
	if (entry->restart_seen == job->rollout.started_ms && entry->version_seen == job->definition->version)
		return;
	entry->version_seen = job->definition->version;
	entry->restart_seen = job->rollout.started_ms;
	if (job_new_secrets(node->machine, job, job->rollout.started_ms, &newer) == 0 && newer.size == 0) {
		entry->restarted_with = entry->wanted;
		if (job->verdict.secrets != NULL) {
			entry->failed_with = entry->wanted;
			entry->has_failed = true;
		}
	}
	buffer_finish(&newer);
}

/* A project that changes a secret restarts its services in their order. If a failed dependency has blocked that, the
 * secret may be the cause, so the old tasks serve until the next command. */
static bool awaits_project(const struct node *node, const struct job *job)
{
	struct project project;
	if (job->definition->job->project.size == 0)
		return false;
	catalog_project_read(node->catalog, job->definition->job->project, &project);
	const struct project_service *service = project_service_of(&project, job->definition->name);
	bool awaits = service != NULL && (service->state == STEP_WAITING ||
	                                  (service->state == STEP_BLOCKED && service->step == STEP_RECREATE));
	project_finish(&project);
	return awaits;
}

static void restart_if_due(struct node *node, struct templated *entry, const struct job *job, msec now)
{
	Log__Entry command = ENTRY_ROLLOUT();
	if (entry->outdated == 0 || machine_last_stamp(node->machine) < entry->awaited || !may_restart(entry, job) ||
	    awaits_project(node, job))
		return;
	if (now < entry->restart_at) {
		state_of(node->placing)->due = msec_earlier(state_of(node->placing)->due, entry->restart_at);
		return;
	}
	const struct allocation *allocation = machine_allocation(node->machine, entry->outdated);
	entry->outdated = 0;
	if (allocation == NULL || allocation_is_unwanted(allocation)) {
		send_again(node, entry, job); /* older tasks report again if they are still outdated */
		return;
	}
	command.rollout->job = job->id;
	command.rollout->action = ROLLOUT_RESTART;
	node_propose(node, &command, true);
	entry->awaited = command.stamp;
	entry->restarted_with = entry->wanted;
}

static void restart_tasks_if_due(struct node *node, struct templated *entry, const struct job *job, msec now)
{
	entry->has_failed = entry->has_failed && entry->failed_with == entry->wanted;
	bool is_needed = entry->stale.count > 0 && !entry->has_failed &&
	                 job_placed_definition(job) != job->definition && !awaits_project(node, job);
	entry->restarts_tasks = is_needed && now >= entry->restart_at;
	if (entry->restarts_tasks)
		updates_wake(node->placing, job->id);
	else if (is_needed)
		state_of(node->placing)->due = msec_earlier(state_of(node->placing)->due, entry->restart_at);
}

static void forget(struct placing *placing, struct templated *entry)
{
	template_reader_clear(&state_of(placing)->read_keys, &entry->reader);
	HASH_DELETE(hh, state_of(placing)->jobs, entry);
	table_finish(&entry->stale);
	mem_free(entry);
}

void templates_turn(struct node *node)
{
	struct placing *placing = node->placing;
	struct templated *next;
	if (state_of(placing)->jobs == NULL)
		return;
	msec now = node->host->clock.now(node->context);
	if (state_of(placing)->read_index != machine_applied_index(node->machine))
		state_of(placing)->due = msec_earlier(state_of(placing)->due, now + COALESCE_MS);
	if (now < state_of(placing)->due)
		return;
	state_of(placing)->due = MSEC_NEVER;
	state_of(placing)->read_index = machine_applied_index(node->machine);
	for (struct templated *entry = state_of(placing)->jobs; entry != NULL; entry = next) {
		const struct job *job = machine_job(node->machine, entry->job);
		next = entry->hh.next;
		if (job == NULL || job->state == JOB_STOPPING) {
			forget(placing, entry);
			continue;
		}
		if (current_inputs(node, entry, job) != entry->sent || entry->mixed)
			send_again(node, entry, job);
		note_rollout(node, entry, job);
		restart_if_due(node, entry, job, now);
		restart_tasks_if_due(node, entry, job, now);
	}
}

void templates_clear(struct placing *placing)
{
	while (state_of(placing)->jobs != NULL)
		forget(placing, state_of(placing)->jobs);
}

void *templates_create(void)
{
	struct templates_state *state = mem_zero(sizeof *state);
	state->due = MSEC_NEVER;
	return state;
}

msec templates_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}
