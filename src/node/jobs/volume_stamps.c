/* The leader's part in the stamps of volumes (records/volume_stamp.h). It keeps each node's latest list of directories,
 * records their newer stamps in one log entry for each node, and reports the volumes whose node has something else,
 * or of which another node may have a newer copy. */
#include "node/jobs/placing_internal.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/problems/list.h"
#include "cron/calendar.h"

#include <inttypes.h>
#include <stdio.h>

#define LABEL_SIZE (2 * VOLUME_NAME_SIZE_MAX + 16)
#define MINUTES_OF_DAY 1440

struct listed_copy {
	struct catalog_volume volume;
	struct volume_copy copy;
	struct slice entry; /* of the node's list */
	UT_hash_handle hh;  /* by label */
};

static struct slice label_of(const struct catalog_volume *volume, char ret_label[LABEL_SIZE])
{
	snprintf(ret_label, LABEL_SIZE, "%.*s/%.*s.%u", SLICE_ARGS(volume->job), SLICE_ARGS(volume->name),
	         volume->task);
	return slice_of(ret_label);
}

void volume_stamps_clear(struct listed_copies *copies)
{
	HASH_CLEAR(hh, copies->all);
	arena_finish(&copies->arena);
	*copies = (struct listed_copies){0};
}

void volume_stamps_take(struct listed_copies *copies, struct slice list)
{
	char text[LABEL_SIZE];
	copies->current = false;
	if (json_check(list, NULL) != 0 || json_kind(list) != JSON_ARRAY) /* null: the node has withdrawn its list */
		return;
	volume_stamps_clear(copies);
	copies->current = true;
	JSON_EACH (entry, slice_of(arena_string(&copies->arena, list))) {
		struct listed_copy *one = arena_alloc(&copies->arena, sizeof *one);
		one->volume = catalog_volume_of_entry(&copies->arena, entry);
		one->copy = volume_copy_parse(entry);
		one->entry = entry;
		const char *label = arena_string(&copies->arena, label_of(&one->volume, text));
		HASH_ADD_KEYPTR(hh, copies->all, label, strlen(label), one);
	}
}

static void propose_stamps(struct node *node, struct tenant *tenant)
{
	const struct node_use *use = machine_node(node->machine, tenant->member);
	struct buffer list = BUFFER_EMPTY;
	if (use == NULL)
		return;
	tenant->copies.reviewed = true;
	for (const struct listed_copy *one = tenant->copies.all; one != NULL; one = one->hh.next) {
		struct catalog_volume_row row;
		if (one->copy.outdated && !json_get_bool(one->entry, "superseded"))
			volume_copies_supersede(node, tenant->member, &one->volume);
		if (catalog_volume_read(node->catalog, &one->volume, &row) == 0 && row.created &&
		    volume_stamp_advances(row.stamp.versions[0], &one->copy, strcmp(row.node, use->name) == 0))
			buffer_format(&list, "%c%.*s", list.size == 0 ? '[' : ',', SLICE_ARGS(one->entry));
	}
	if (list.size != 0) {
		Log__Entry command = ENTRY_JOB_CONTROL();
		buffer_append_char(&list, ']');
		*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_STAMP_VOLUMES,
		                                       .node_name = bytes_of(use->name),
		                                       .text = to_bytes(buffer_slice(&list)));
		node_propose(node, &command, true);
	}
	buffer_finish(&list);
}

/* A task that waits for its volume has the former stamp in its order. */
static void order_again(struct node *node, struct tenant *tenant)
{
	const struct node_use *use = machine_node(node->machine, tenant->member);
	const struct allocation *one = use != NULL ? TAILQ_FIRST(&use->allocations) : NULL;
	for (; one != NULL; one = TAILQ_NEXT(one, of_node)) {
		if (one->phase == ALLOCATION_PLACED && one->definition->job->volume_count > 0 &&
		    group_is_placed(one->job))
			ids_add(&tenant->orders, one->id);
	}
}

struct volume_stamps_state {
	bool is_due;
	bool assigned; /* A volume has got another copy since the last turn. */
};

static inline struct volume_stamps_state *state_of(const struct placing *placing)
{
	return placing->states[PART_VOLUME_STAMPS];
}

void volume_stamps_turn(struct node *node)
{
	struct placing *placing = node->placing;
	if (!state_of(placing)->is_due)
		return;
	bool assigned = state_of(placing)->assigned;
	state_of(placing)->is_due = state_of(placing)->assigned = false;
	for (struct tenant *tenant = placing->tenants; tenant != NULL && !node->failed; tenant = tenant->hh.next) {
		if (tenant->copies.current && (assigned || !tenant->copies.reviewed))
			propose_stamps(node, tenant);
		if (assigned)
			order_again(node, tenant);
	}
}

bool volume_stamps_write_copies(const struct node *node, const struct node_use *use, struct json_writer *json)
{
	const struct listed_copies *copies = &tenant_of(node->placing, use->id)->copies;
	for (const struct listed_copy *one = copies->all; one != NULL; one = one->hh.next) {
		struct catalog_volume_row row;
		bool known = catalog_volume_read(node->catalog, &one->volume, &row) == 0 && row.created;
		const char *state = one->copy.outdated ? "outdated" : "unused";
		if (known && (strcmp(row.node, use->name) == 0 || strcmp(row.moving_to, use->name) == 0))
			continue;
		if (known && volume_may_be_newer(&row.stamp, &one->copy))
			state = "may be newer";
		json_begin_object(json, NULL);
		catalog_volume_write(json, &one->volume);
		json_write_string(json, "state", state);
		json_end_object(json);
	}
	return copies->current;
}

/* --- problems ----------------------------------------------------------------------------------------------------- */

struct search {
	struct node *node;
	struct problem_list *list;
};

static const struct volume_copy *copy_on(const struct node *node, const struct node_use *use, struct slice label)
{
	static const struct volume_copy none;
	const struct listed_copy *all = tenant_of(node->placing, use->id)->copies.all;
	const struct listed_copy *one;
	HASH_FIND(hh, all, label.data, label.size, one);
	return one != NULL ? &one->copy : &none;
}

void volume_stamps_offer_copies(const struct node *node, const struct definition *definition, uint32_t task,
                                const char *except, struct buffer *why)
{
	char text[LABEL_SIZE];
	for (uint32_t i = 0; i < definition->job->volume_count; i++) {
		const struct job_volume *own = &definition->job->volumes[i];
		const struct catalog_volume volume = {volume_job_name(own, definition->name), own->name,
		                                      volume_task(own, task)};
		for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
			const struct volume_copy *copy = copy_on(node, use, label_of(&volume, text));
			if (copy->exists && use->alive && strcmp(use->name, except) != 0)
				buffer_format(
					why,
					"; %s has %s copy: `clusterctl volume adopt %.*s %.*s --task %u --node %s`",
					use->name, copy->outdated ? "an outdated" : "a", SLICE_ARGS(volume.job),
					SLICE_ARGS(volume.name), volume.task, use->name);
		}
	}
}

static void append_last_use(struct buffer *text, const struct volume_stamp *stamp)
{
	uint64_t minute = stamp->used_ms / 60000;
	struct date date = calendar_date((int64_t)(minute / MINUTES_OF_DAY));
	if (minute == 0)
		buffer_append_string(text, "unknown");
	else
		buffer_format(text, "%" PRId64 "-%02u-%02u %02" PRIu64 ":%02" PRIu64 " UTC", date.year, date.month,
		              date.day, minute / 60 % 24, minute % 60);
}

bool volume_stamps_is_ahead(const struct node *node, const struct node_use *use, const struct catalog_volume *volume,
                            const struct volume_stamp *stamp)
{
	char text[LABEL_SIZE];
	const struct volume_copy *copy = copy_on(node, use, label_of(volume, text));
	for (size_t i = 1; i < VOLUME_STAMP_VERSIONS; i++) {
		if (stamp->versions[i].id == copy->stamp.versions[0].id && volume_may_be_newer(stamp, copy))
			return true;
	}
	return stamp->versions[0].id != 0 && volume_judge(stamp->versions[0], copy) == VOLUME_CURRENT;
}

static bool has_current_list(const struct node *node, const struct node_use *use)
{
	return use != NULL && use->alive && tenant_of(node->placing, use->id)->copies.current;
}

/* The name of another node than `own` whose copy may be newer, or NULL. */
static const char *find_newer_copy(const struct node *node, struct slice label, const char *own,
                                   const struct volume_stamp *stamp)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (has_current_list(node, use) && strcmp(use->name, own) != 0 &&
		    volume_may_be_newer(stamp, copy_on(node, use, label)))
			return use->name;
	}
	return NULL;
}

static void look_at_volume(void *context, const struct catalog_volume *volume, const char *name,
                           const struct volume_stamp *stamp)
{
	const struct search *search = context;
	const struct node_use *use = homes_live_node(search->node, name);
	char text[LABEL_SIZE];
	struct slice label = label_of(volume, text);
	const char *newer = find_newer_copy(search->node, label, name, stamp);
	enum volume_verdict verdict = VOLUME_CURRENT;
	if (has_current_list(search->node, use))
		verdict = volume_judge(stamp->versions[0], copy_on(search->node, use, label));
	if (verdict == VOLUME_CURRENT && newer == NULL)
		return;
	struct buffer uses = BUFFER_EMPTY;
	append_last_use(&uses, stamp);
	for (use = machine_nodes(search->node->machine); use != NULL; use = use->hh.next) {
		const struct volume_copy *copy = copy_on(search->node, use, label);
		if (!copy->exists || (!use->alive && homes_live_node(search->node, use->name) != NULL))
			continue;
		buffer_format(&uses, "; of the copy on %s%s: ", use->name, use->alive ? "" : " (away)");
		append_last_use(&uses, &copy->stamp);
	}
	struct problem *problem = problem_add(
		search->list, PROBLEM_VOLUME_IN_DOUBT, label, "the directory on %s %s. Last use of the volume: %s",
		name, verdict != VOLUME_CURRENT ? volume_verdict_text(verdict) : "may be older than another copy",
		buffer_string(&uses));
	char *words = mem_format("%.*s %.*s --task %u", SLICE_ARGS(volume->job), SLICE_ARGS(volume->name),
	                         volume->task);
	if (newer != NULL)
		problem_remedy(
			search->list, problem,
			"Compare the copies with `clusterctl volume export` and --node. To use the one on %s, stop the "
			"job, and choose it with `clusterctl volume adopt %s --node %s`. To give it up, adopt another.",
			newer, words, newer);
	else if (verdict != VOLUME_MISSING)
		problem_remedy(
			search->list, problem,
			"Put the right disk back, or choose a copy with `clusterctl volume adopt %s` and --node. If a "
			"backup or another replica has newer data, discard this copy with `clusterctl volume delete %s "
			"--in-doubt`.",
			words, words);
	mem_free(words);
	buffer_finish(&uses);
}

int volume_stamps_find_problems(struct node *node, struct problem_list *list)
{
	return catalog_volumes_each(node->catalog, look_at_volume, &(struct search){node, list});
}

/* --- the inventory ------------------------------------------------------------------------------------------------ */

struct counting {
	struct node *node;
	struct copy_inventory *inventory;
};

/* A node that has not sent its list yet is believed to have its volumes. */
static void add_to_inventory(void *context, const struct catalog_volume *volume, const char *name,
                             const struct volume_stamp *stamp)
{
	const struct counting *counting = context;
	const struct node_use *use = homes_live_node(counting->node, name);
	struct catalog_volume_row row;
	char text[LABEL_SIZE];
	struct slice label = label_of(volume, text);
	bool is_on_disk = !has_current_list(counting->node, use) ||
	                  volume_judge(stamp->versions[0], copy_on(counting->node, use, label)) != VOLUME_MISSING;
	catalog_volume_read(counting->node->catalog, volume, &row);
	char expected[VOLUME_STAMP_SIZE];
	inventory_add_volume(counting->inventory, label, name, is_on_disk, row.moving_to)->stamp = arena_string(
		&counting->inventory->arena, slice_of(volume_stamp_print(stamp, expected)));
}

int volume_stamps_add_to_inventory(struct node *node, struct copy_inventory *inventory)
{
	return catalog_volumes_each(node->catalog, add_to_inventory, &(struct counting){node, inventory});
}

void volume_stamps_wake(struct placing *placing, bool assigned)
{
	state_of(placing)->is_due = true;
	state_of(placing)->assigned |= assigned;
}

void *volume_stamps_create(void)
{
	return mem_zero(sizeof(struct volume_stamps_state));
}

msec volume_stamps_deadline(const struct node *node)
{
	return state_of(node->placing)->is_due ? 0 : MSEC_NEVER;
}
