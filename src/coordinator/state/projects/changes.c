/* See changes.h. */
#include "coordinator/state/projects/changes.h"

#include "base/memory.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/owners.h"
#include "records/namespace.h"
#include "workflow/jobs/route.h"

#define REFUSALS_SHOWN 50
#define EACH_CHANGE(one, list) \
	for (const struct planned *one = (list).all; one != NULL && one < (list).all + (list).count; one++)

const struct definition *definition_in_effect(const struct machine *machine, struct slice name)
{
	const struct job *job = job_named(machine, name);
	return job != NULL ? job->definition : registry_find(machine->registry, name, 0);
}

void changes_add(struct change_list *list, const struct definition *before, const struct definition *after,
                 const char *word)
{
	mem_grow(list->all, list->capacity, list->count + 1);
	list->all[list->count++] = (struct planned){before, after, word};
}

void changes_add_version(struct changes *changes, const struct definition *before, const struct definition *after)
{
	if (before != after)
		changes_add(&changes->definitions, before, after, before == NULL ? "added" : "changed");
}

void changes_refuse(struct changes *changes, const char *format, ...)
{
	struct error error;
	va_list arguments;
	va_start(arguments, format);
	error_setv(&error, ERR_CONFLICT, format, arguments);
	va_end(arguments);
	if (changes->refusal_count++ <= REFUSALS_SHOWN)
		buffer_format(&changes->refusals, "%s\n",
		              changes->refusal_count > REFUSALS_SHOWN ? "and more" : error.text);
}

void changes_finish(struct changes *changes)
{
	mem_free(changes->definitions.all);
	mem_free(changes->jobs.all);
	mem_free(changes->departed.all);
	buffer_finish(&changes->secrets);
	buffer_finish(&changes->refusals);
}

struct writer {
	const struct machine *machine;
	struct changes *changes;
	struct json_writer *json;
	struct name_map jobs; /* the struct planned of each */
	struct buffer key;
	bool has_job_changes;
};

static const struct definition *subject(const struct planned *change)
{
	return change->after != NULL ? change->after : change->before;
}

static void begin_change(struct json_writer *json, const struct planned *change)
{
	json_begin_object(json, NULL);
	json_write_slice(json, "name", subject(change)->name);
	json_write_string(json, "change", change->word);
	json_write_uint(json, "version", subject(change)->version);
	if (change->before != NULL && change->before != subject(change))
		json_write_uint(json, "previous_version", change->before->version);
}

static void write_definition(const struct writer *writer, const struct planned *change)
{
	begin_change(writer->json, change);
	json_write_string(writer->json, "kind", definition_kind_name(subject(change)->kind));
	if (writer->changes->has_details && change->after != NULL && change->after != change->before)
		change_write_details(change, writer->json);
	json_end_object(writer->json);
}

/* --- tasks --- */

static uint32_t next_count(const struct writer *writer, const struct definition *after)
{
	const struct job *job = job_named(writer->machine, after->name);
	bool keeps = job != NULL && job_kind(job) == JOB_SERVICE && !writer->changes->resets_scales;
	return keeps ? job_next_count(job, after) : after->job->count;
}

static uint32_t count_replaced(const struct writer *writer, const struct job *job, const struct planned *change)
{
	bool restarts = strcmp(change->word, "secret") == 0 || strcmp(change->word, "restarted") == 0 ||
	                strcmp(change->word, "retried") == 0;
	uint32_t kept = job_kind(job) == JOB_SERVICE ? next_count(writer, change->after) : UINT32_MAX;
	uint32_t count = 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next)
		count += one->task < kept &&
		         (restarts || !job_same_tasks(writer->machine, one->definition->job, change->after->job));
	return count;
}

static void write_job(struct writer *writer, const struct planned *change)
{
	struct json_writer *json = writer->json;
	const struct job *job = job_named(writer->machine, subject(change)->name);
	enum job_type type = job_declared_type(subject(change)->job);
	uint32_t count = change->after != NULL ? next_count(writer, change->after) : 0;
	bool is_unchanged = strcmp(change->word, "unchanged") == 0;
	bool has_count = job != NULL && type == JOB_SERVICE;
	if (is_unchanged && (!has_count || count == job->count))
		return;
	writer->has_job_changes = true;
	begin_change(json, &(struct planned){change->before, change->after, is_unchanged ? "scaled" : change->word});
	json_write_string(json, "type", job_type_name(type));
	if (type == JOB_SERVICE || type == JOB_BATCH)
		json_write_uint(json, "count", count);
	if (has_count)
		json_write_uint(json, "previous_count", job->count);
	if (job != NULL && change->after != NULL) {
		if (type == JOB_SERVICE || type == JOB_SYSTEM)
			json_write_uint(json, "replaced_tasks", count_replaced(writer, job, change));
		json_write_bool(json, "keeps_scale", has_count && count != change->after->job->count);
		json_write_bool(json, "paused", job->schedule.paused);
	}
	json_end_object(json);
}

/* --- what jobs hold: routes, fixed ports and volumes --- */

/* Appends the key of one of a job's items, or nothing if that item does not count. Returns false after the last one. */
typedef bool item_key(const struct definition *job, uint32_t index, struct buffer *out);

static bool route_key(const struct definition *job, uint32_t index, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	if (index == job->job->route_count)
		return false;
	route_normal_host(job->job->routes[index].host, out);
	route_normal_path(job->job->routes[index].path, true, &path);
	buffer_append_string(out, buffer_string(&path));
	buffer_finish(&path);
	return true;
}

static bool port_key(const struct definition *job, uint32_t index, struct buffer *out)
{
	if (index < job->job->port_count && job->job->ports[index].number != 0)
		buffer_format(out, "%u", job->job->ports[index].number);
	return index < job->job->port_count;
}

static bool volume_key(const struct definition *job, uint32_t index, struct buffer *out)
{
	if (index == job->job->volume_count)
		return false;
	const struct job_volume *volume = &job->job->volumes[index];
	buffer_format(out, "%.*s/%.*s", SLICE_ARGS(volume_job_name(volume, job->name)), SLICE_ARGS(volume->name));
	return true;
}

static bool next_key(struct writer *writer, item_key *key, const struct definition *job, uint32_t index)
{
	buffer_clear(&writer->key);
	return job != NULL && job->kind == DEFINITION_JOB && key(job, index, &writer->key);
}

/* Adds the keys of a job, or only those that `filter` has too. */
static void add_keys(struct writer *writer, item_key *key, const struct definition *job, const struct name_map *filter,
                     struct name_map *map)
{
	for (uint32_t i = 0; next_key(writer, key, job, i); i++) {
		if (writer->key.size > 0 &&
		    (filter == NULL || name_map_get(filter, buffer_slice(&writer->key)) != NULL))
			name_map_add(map, buffer_slice(&writer->key), job);
	}
}

/* Maps each key to a job that has it now, and still has it after the command. */
static struct name_map find_holders(struct writer *writer, item_key *key)
{
	struct name_map holders = {0};
	for (const struct job *job = writer->machine->jobs_by_name; job != NULL; job = job->by_name.next) {
		const struct planned *change = name_map_get(&writer->jobs, job->definition->name);
		struct name_map kept = {0};
		add_keys(writer, key, change != NULL ? change->after : NULL, NULL, &kept);
		add_keys(writer, key, job->definition, change != NULL ? &kept : NULL, &holders);
		name_map_finish(&kept);
	}
	return holders;
}

/* Two jobs can have the same port on different nodes, so only a route is refused. */
static void write_conflict(struct writer *writer, item_key *key, const struct definition *job,
                           const struct definition *holder)
{
	bool is_hidden = writer->machine->version >= FEATURE_HIDDEN_JOBS &&
	                 !names_share_namespace(holder->name, job->name);
	struct slice name = is_hidden ? SLICE("of another namespace") : holder->name;
	struct slice project = is_hidden ? SLICE("") : owner_of_name(writer->machine, holder->name).name;
	json_write_slice(writer->json, "conflicts_with", name);
	if (key == route_key && writer->changes->refuses_routes)
		changes_refuse(writer->changes,
		               "the route %s of job %.*s is also that of job %.*s%s%.*s; give one of them another host "
		               "or path%s",
		               buffer_string(&writer->key), SLICE_ARGS(job->name), SLICE_ARGS(name),
		               project.size != 0 ? " in the project " : "", SLICE_ARGS(project),
		               job->job->project.size != 0
		                       ? ". After `compose stop`, `compose start` gives a service its route back"
		                       : "");
}

/* Writes what `job` has and `other` lacks: as added if there are `holders`, and otherwise as removed. */
static void write_difference(struct writer *writer, item_key *key, const struct definition *job,
                             const struct definition *other, struct name_map *holders)
{
	struct name_map known = {0};
	add_keys(writer, key, other, NULL, &known);
	for (uint32_t i = 0; next_key(writer, key, job, i); i++) {
		struct slice name = buffer_slice(&writer->key);
		if (name.size == 0 || !name_map_add(&known, name, job))
			continue;
		json_begin_object(writer->json, NULL);
		json_write_slice(writer->json, "name", name);
		json_write_slice(writer->json, "job", job->name);
		json_write_string(writer->json, "change", holders != NULL ? "added" : "removed");
		if (holders != NULL && !name_map_add(holders, name, job))
			write_conflict(writer, key, job, name_map_get(holders, name));
		json_end_object(writer->json);
	}
	name_map_finish(&known);
}

static void write_claims(struct writer *writer, const char *member, item_key *key)
{
	struct name_map holders = find_holders(writer, key);
	json_begin_array(writer->json, member);
	EACH_CHANGE (change, writer->changes->jobs) {
		const struct job *job = job_named(writer->machine, subject(change)->name);
		const struct definition *now = job != NULL ? job->definition : NULL;
		if (strcmp(change->word, "unchanged") == 0)
			continue;
		write_difference(writer, key, now, change->after, NULL);
		write_difference(writer, key, change->after, now, &holders);
	}
	json_end_array(writer->json);
	name_map_finish(&holders);
}

/* Writes the volume if it exists for one of the tasks from `first` to before `end`, or with `exists` false is missing. */
static bool write_volume(const struct writer *writer, const struct definition *job, uint32_t index, uint32_t first,
                         uint32_t end, bool exists)
{
	const struct job_volume *volume = &job->job->volumes[index];
	bool is_filled = volume->seed.size != 0 || volume->import.size != 0;
	uint32_t count = 0;
	for (uint32_t task = first; task < (volume->shared ? 1 : end); task++) {
		struct catalog_volume_row row;
		catalog_volume_read(writer->machine->catalog,
		                    &(struct catalog_volume){volume_job_name(volume, job->name), volume->name, task},
		                    &row);
		count += row.created == exists;
	}
	if (count == 0)
		return false;
	json_begin_object(writer->json, NULL);
	json_write_slice(writer->json, "name", volume->name);
	json_write_slice(writer->json, "job", job->name);
	json_write_string(writer->json, "change", exists ? "left" : is_filled ? "filled" : "empty");
	json_write_uint(writer->json, "count", count);
	json_end_object(writer->json);
	return true;
}

const struct job_volume *volume_successor(const struct job_volume *volume, const struct definition *after)
{
	for (uint32_t i = 0; after != NULL && after->kind == DEFINITION_JOB && i < after->job->volume_count; i++) {
		const struct job_volume *other = &after->job->volumes[i];
		if (slice_equal(other->path, volume->path))
			return other->shared != volume->shared || !slice_equal(other->name, volume->name) ? other
			                                                                                  : NULL;
	}
	return NULL;
}

static void write_left_volumes(struct writer *writer, const struct planned *change, struct name_map *used)
{
	const struct definition *before = change->before;
	for (uint32_t i = 0; next_key(writer, volume_key, before, i); i++) {
		const struct job *job = job_named(writer->machine, before->name);
		uint32_t end = job != NULL && job->count > 0 ? job->count : before->job->count;
		if (!name_map_add(used, buffer_slice(&writer->key), before) &&
		    volume_successor(&before->job->volumes[i], change->after) == NULL) {
			if (job != NULL && change->after != NULL && !before->job->volumes[i].shared)
				write_volume(writer, before, i, next_count(writer, change->after), job->count, true);
		} else if (write_volume(writer, before, i, 0, end, true) && writer->changes->leaves_volume != NULL) {
			writer->changes->leaves_volume(writer->changes->context, change, &before->job->volumes[i]);
		}
	}
}

static void write_volumes(struct writer *writer)
{
	struct name_map used = find_holders(writer, volume_key);
	struct name_map written = {0};
	struct change_list all = {0};
	EACH_CHANGE (change, writer->changes->jobs)
		changes_add(&all, change->before, change->after, change->word);
	EACH_CHANGE (change, writer->changes->definitions) { /* for the jobs that are only registered */
		if (name_map_get(&writer->jobs, subject(change)->name) == NULL && strcmp(change->word, "released") != 0)
			changes_add(&all, change->before, change->after, change->word);
	}
	EACH_CHANGE (change, writer->changes->departed)
		changes_add(&all, change->before, change->after, change->word);
	json_begin_array(writer->json, "volumes");
	EACH_CHANGE (change, all) {
		add_keys(writer, volume_key, change->after, NULL, &used);
		for (uint32_t i = 0; next_key(writer, volume_key, change->after, i); i++) {
			if (strcmp(change->word, "unchanged") != 0 &&
			    name_map_add(&written, buffer_slice(&writer->key), change))
				write_volume(writer, change->after, i, 0, next_count(writer, change->after), false);
		}
	}
	EACH_CHANGE (change, all)
		write_left_volumes(writer, change, &used);
	json_end_array(writer->json);
	mem_free(all.all);
	name_map_finish(&written);
	name_map_finish(&used);
}

/* --- the whole plan --- */

static void write_lines(struct json_writer *json, const char *member, struct buffer *text)
{
	json_begin_array(json, member);
	for (const char *line = buffer_string(text); *line != '\0'; line += strcspn(line, "\n") + 1)
		json_write_slice(json, NULL, (struct slice){line, strcspn(line, "\n")});
	json_end_array(json);
}

void changes_write(const struct machine *machine, struct changes *changes, struct json_writer *json)
{
	struct writer writer = {.machine = machine, .changes = changes, .json = json};
	json_begin_object(json, "plan");
	json_begin_array(json, "definitions");
	EACH_CHANGE (change, changes->definitions)
		write_definition(&writer, change);
	json_end_array(json);
	json_begin_array(json, "jobs");
	EACH_CHANGE (change, changes->jobs) {
		name_map_add(&writer.jobs, subject(change)->name, change);
		write_job(&writer, change);
	}
	json_end_array(json);
	write_volumes(&writer);
	write_claims(&writer, "routes", route_key);
	write_claims(&writer, "ports", port_key);
	write_lines(json, "secrets", &changes->secrets);
	if (changes->conclude != NULL)
		changes->conclude(changes->context);
	write_lines(json, "refusals", &changes->refusals);
	json_end_object(json);
	json_write_bool(json, "changes",
	                writer.has_job_changes || changes->definitions.count > 0 || changes->secrets.size > 0);
	name_map_finish(&writer.jobs);
	buffer_finish(&writer.key);
}
