/* Deletes a namespace with all that it has.
 *
 * The first command revokes its tokens and records the deletion, after which writes to the namespace are refused. The leader
 * then proposes further commands, each of which does a bounded part: it stops the work, deletes what the state machine has
 * in memory, deletes the other rows, and at last the definitions. Each of them looks for work again, because a waiting step of
 * a project or a held event can still start some.
 *
 * The namespace is then empty, and each node removes its files (node/jobs/namespace_deletions.c). The last command frees the
 * name. If one of the namespace's own tokens has asked for the deletion, only that command revokes it. Its client can thus
 * follow the deletion, and knows that the name is free when the token is refused. */
#include "coordinator/state/cluster/namespace_deletion.h"

#include "base/memory.h"
#include "catalog/tables/access.h"
#include "catalog/tables/namespaces.h"
#include "catalog/tables/unit_positions.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/keys/internal.h"
#include "coordinator/state/topics/internal.h"
#include "workflow/registry/forgotten.h"

#include <stdio.h>

constexpr int AT_ONCE = 256;          /* One command handles this many jobs, keys, leases or publications. */
constexpr int INSTANCES_AT_ONCE = 64; /* It handles this many instances, but ends after a large one. */

/* Each function with this argument returns 1 if the command has done enough, 0 if nothing was left to do, or an ERR_. */
struct step {
	struct machine *machine;
	struct slice name, prefix;
	struct error *error;
};

const struct deletion_summary *machine_deletions(const struct machine *machine)
{
	return &machine->deletions;
}

int machine_is_deleting(const struct machine *machine, struct slice name)
{
	struct namespace_deletion row;
	int found = machine->deletions.open != 0 ? catalog_deletion_read(machine->catalog, name, &row) : 0;
	return found == 1 ? row.state != DELETION_FINISHED : found;
}

int machine_deletion_awaits_tasks(const struct machine *machine, struct slice name)
{
	bool has_jobs = false;
	uint64_t id;
	for (const struct job *job = machine->jobs; job != nullptr; job = job->hh.next) {
		if (!slice_equal(name_namespace(job->definition->name), name))
			continue;
		if (job->state != JOB_STOPPING)
			return 0;
		has_jobs = true;
	}
	int open = has_jobs ? catalog_namespace_ids(machine->catalog, name, IDS_OF_OPEN_INSTANCES, 1, &id) : 1;
	return open < 0 ? open : open == 0;
}

static int save(struct machine *machine, const struct namespace_deletion *row)
{
	int code = catalog_deletion_put(machine->catalog, row);
	return code != 0 ? code : catalog_deletions_summarize(machine->catalog, &machine->deletions);
}

int deletion_begin(struct machine *machine, struct slice name, struct slice author)
{
	struct namespace_deletion row;
	int code = catalog_deletion_read(machine->catalog, name, &row);
	if (code < 0 || (code = catalog_tokens_delete_of(machine->catalog, name, author)) != 0)
		return code;
	snprintf(row.name, sizeof row.name, "%.*s", SLICE_ARGS(name));
	row.state = DELETION_EMPTYING;
	return save(machine, &row);
}

/* --- stopping the work --- */

static int stop_jobs(const struct step *step)
{
	uint64_t ids[AT_ONCE];
	int count = 0, code = 0;
	for (const struct job *job = step->machine->jobs; job != nullptr && count < AT_ONCE; job = job->hh.next) {
		if (job->state != JOB_STOPPING && name_has_prefix(job->definition->name, step->prefix))
			ids[count++] = job->id;
	}
	for (int i = 0; i < count && code == 0; i++) {
		struct job *job = job_find(step->machine, ids[i]); /* It may have ended with its parent. */
		if (job != nullptr && job->state != JOB_STOPPING)
			code = job_stop(step->machine, job, nullptr);
	}
	return code != 0 ? code : count > 0;
}

static int terminate_instances(const struct step *step)
{
	uint64_t ids[INSTANCES_AT_ONCE];
	int count = catalog_namespace_ids(step->machine->catalog, step->name, IDS_OF_OPEN_INSTANCES, INSTANCES_AT_ONCE,
	                                  ids);
	int code = count < 0 ? count : 0;
	for (int i = 0; i < count && code == 0; i++) {
		struct answer answer = {};
		code = apply_control(step->machine, &ENTRY_CONTROL(.instance = ids[i], .action = CONTROL_TERMINATE),
		                     &answer, step->error);
		text_release(answer.text);
		code = code != 0 ? code : code_settle(step->machine, step->error);
	}
	return code != 0 ? code : count > 0;
}

static int await_jobs(const struct step *step)
{
	const struct job *job = step->machine->jobs;
	while (job != nullptr && !name_has_prefix(job->definition->name, step->prefix))
		job = job->hh.next;
	return job != nullptr;
}

/* --- deleting what is also in memory --- */

static int delete_instances(const struct step *step)
{
	struct machine *machine = step->machine;
	uint64_t ids[INSTANCES_AT_ONCE];
	int count = catalog_namespace_ids(machine->catalog, step->name, IDS_OF_INSTANCES, INSTANCES_AT_ONCE, ids);
	int code = count < 0 ? count : 0;
	for (int i = 0; i < count && code == 0; i++) {
		uint64_t before = machine->finished_count;
		code = retention_delete(machine, ids[i]);
		if (machine->finished_count == before) /* It has more rows than one command deletes. */
			break;
	}
	return code != 0 ? code : count > 0;
}

static int delete_jobs(const struct step *step)
{
	return catalog_namespace_delete_jobs(step->machine->catalog, step->name);
}

struct found_keys {
	struct arena arena;
	struct slice all[AT_ONCE];
	int count;
};

static int collect_key(void *context, const struct catalog_key *key)
{
	struct found_keys *keys = context;
	keys->all[keys->count++] = (struct slice){arena_string(&keys->arena, key->key), key->key.size};
	return keys->count == AT_ONCE;
}

static int delete_keys(const struct step *step)
{
	struct found_keys keys = {};
	struct catalog_key before;
	int code = catalog_keys(step->machine->catalog, step->prefix, SLICE(""), collect_key, &keys);
	for (int i = 0; i < keys.count && code >= 0; i++) {
		if ((code = key_stat(step->machine, keys.all[i], &before)) == 0 && before.version != 0)
			code = key_delete(step->machine, keys.all[i], &before);
	}
	if (code >= 0 && keys.count > 0)
		code = changes_drop(step->machine);
	arena_finish(&keys.arena);
	return code < 0 ? code : keys.count > 0;
}

static int end_leases(const struct step *step)
{
	uint64_t ids[AT_ONCE];
	int count = catalog_namespace_ids(step->machine->catalog, step->name, IDS_OF_LEASES, AT_ONCE, ids);
	if (count <= 0)
		return count;
	int code = apply_end_leases(step->machine, &ENTRY_END_LEASES(.n_leases = (size_t)count, .leases = ids),
	                            &(struct answer){});
	return code != 0 ? code : 1;
}

/* A topic ends with its last publication. Servers have the topics in different orders, so the lowest id is taken. */
static int end_topics(const struct step *step)
{
	struct topic *first = nullptr;
	int code = 0;
	for (struct topic *topic = step->machine->topics; topic != nullptr; topic = topic->hh.next) {
		if (name_has_prefix(text_slice(topic->name), step->prefix) &&
		    (first == nullptr || topic->id < first->id))
			first = topic;
	}
	if (first == nullptr)
		return 0;
	for (int left = first->publication_count < AT_ONCE ? (int)first->publication_count : AT_ONCE;
	     left > 0 && code == 0; left--)
		code = publication_remove(step->machine, TAILQ_FIRST(&first->publications));
	code = code != 0 ? code : owned_sweep(step->machine);
	return code != 0 ? code : 1;
}

/* These tables are small. Their rows must go together with the copies in memory, or a restart would bring some back. */
static int delete_cached_rows(const struct step *step)
{
	static const char *const tables[] = {"build", "secret", "paused_process"};
	int code = 0;
	builds_forget_namespace(step->machine, step->prefix);
	secrets_forget_namespace(step->machine, step->prefix);
	paused_processes_forget_namespace(step->machine, step->prefix);
	for (size_t i = 0; i < sizeof tables / sizeof *tables && code == 0; i++)
		code = catalog_namespace_clear(step->machine->catalog, step->name, tables[i]);
	return code;
}

/* --- the commands --- */

/* A row that a later commit wrote would stay for ever, and servers commit at different times. */
static int flush(struct machine *machine)
{
	int code = machine_flush(machine);
	if (code == 0)
		code = call_queues_commit(machine);
	return code != 0 ? code : jobs_flush(machine);
}

static void forget_definitions(const struct step *step)
{
	struct machine *machine = step->machine;
	process_facts_forget_namespace(machine, step->prefix);
	table_finish(&machine->written_requests);
	registry_forget(machine->registry, step->prefix);
	effect_add(machine, EFFECT_NAMESPACE_EMPTIED, 0)->key = text_create(step->prefix);
	effect_add(machine, EFFECT_VOLUME_CHOSEN, 0);
}

static int delete_some(const struct step *step, struct namespace_deletion *row)
{
	static int (*const parts[])(const struct step *) = {
		stop_jobs,   terminate_instances, await_jobs, delete_instances,   delete_jobs,
		delete_keys, end_leases,          end_topics, delete_cached_rows,
	};
	struct machine *machine = step->machine;
	int code = flush(machine);
	for (size_t i = 0; i < sizeof parts / sizeof *parts && code == 0; i++)
		code = parts[i](step);
	if (code == 1) /* The sweep must start again, because that work may have written to any table. */
		return catalog_deletion_put(machine->catalog, row);
	if (code == 0 && (code = catalog_namespace_sweep(machine->catalog, step->name)) == 0) {
		forget_definitions(step);
		code = catalog_namespace_delete_units(machine->catalog, step->name, machine->now);
	}
	if (code != 0)
		return code < 0 ? code : 0;
	row->state = DELETION_EMPTIED;
	row->stamp = machine->last_stamp;
	row->emptied_ms = machine->now;
	code = catalog_unit_next_position(machine->catalog, &row->next_unit);
	return code != 0 ? code : save(machine, row);
}

/* The leader can record a problem without the namespace. */
static int finish(const struct step *step, struct namespace_deletion *row)
{
	struct catalog *catalog = step->machine->catalog;
	int code = catalog_namespace_clear(catalog, step->name, "problem_record");
	if (code == 0)
		code = catalog_tokens_delete_of(catalog, step->name, SLICE(""));
	if (code == 0)
		code = catalog_namespace_delete(catalog, step->name);
	row->state = DELETION_FINISHED;
	return code != 0 ? code : save(step->machine, row);
}

int deletion_continue(struct machine *machine, const Log__DeleteNamespace *command, struct error *error)
{
	char prefix[NAME_PREFIX_SIZE];
	struct namespace_deletion row;
	int found = catalog_deletion_read(machine->catalog, to_slice(command->name), &row);
	if (found != 1 || row.state != (command->finishes ? DELETION_EMPTIED : DELETION_EMPTYING))
		return found < 0 ? found : 0;
	const struct step step = {machine, slice_of(row.name), namespace_prefix(row.name, prefix), error};
	return command->finishes ? finish(&step, &row) : delete_some(&step, &row);
}
