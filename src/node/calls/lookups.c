/* See lookups.h. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "coordinator/state/instances/lookahead.h"
#include "workflow/code/signature.h"

#include <assert.h>

#define HIT_BYTES_MAX (8U << 20)

struct lookup {
	uint64_t ref;
	uint64_t number; /* tells it from an earlier look-up of the same call */
	struct lookup_group *group;
	struct returned hit; /* without a value while it waits for its search */
	struct step_result row;
	struct file_ids deleted; /* These files of the hit are gone. */
	bool is_aside;
	TAILQ_ENTRY(lookup) link;
	UT_hash_handle hh;
};

/* The look-ups of one instance. When the last has ended, the catalog shows all results that the instance has taken. */
struct lookup_group {
	uint64_t instance;
	struct lookup *lookups;
	struct reuse_search search;
	size_t aside_count;
	bool is_undecided;
	TAILQ_ENTRY(lookup_group) link;
	UT_hash_handle hh;
};

static struct lookup_group *find_group(const struct node *node, uint64_t instance)
{
	struct lookup_group *group;
	WORD_HASH_FIND(node->calls->lookups.groups, &instance, group);
	return group;
}

static struct lookup *find_lookup(const struct node *node, uint64_t instance, uint64_t ref)
{
	const struct lookup_group *group = find_group(node, instance);
	struct lookup *lookup = NULL;
	if (group != NULL)
		WORD_HASH_FIND(group->lookups, &ref, lookup);
	return lookup;
}

/* Queues the group for a lookahead if all its look-ups are set aside, and otherwise takes it out of that queue. */
static void review_group(struct lookups *lookups, struct lookup_group *group)
{
	bool is_undecided = group->aside_count != 0 && group->aside_count == HASH_COUNT(group->lookups);
	if (is_undecided && !group->is_undecided)
		TAILQ_INSERT_TAIL(&lookups->undecided, group, link);
	else if (!is_undecided && group->is_undecided)
		TAILQ_REMOVE(&lookups->undecided, group, link);
	group->is_undecided = is_undecided;
}

static void add_lookup(struct node *node, const struct call *call)
{
	struct lookups *lookups = &node->calls->lookups;
	struct lookup_group *group = find_group(node, call->owner->id);
	if (group == NULL) {
		group = mem_zero(sizeof *group);
		group->instance = call->owner->id;
		WORD_HASH_ADD(lookups->groups, instance, group);
	}
	struct lookup *lookup = mem_alloc(sizeof *lookup);
	*lookup = (struct lookup){.ref = call->ref, .number = ++lookups->last_number, .group = group};
	WORD_HASH_ADD(group->lookups, ref, lookup);
	TAILQ_INSERT_TAIL(&lookups->waiting, lookup, link);
	review_group(lookups, group);
}

/* A hit that is set aside may wait for long, so it must not keep other searches from beginning. */
static void set_aside(struct lookups *lookups, struct lookup *lookup, bool is_aside)
{
	if (lookup->is_aside == is_aside)
		return;
	lookup->is_aside = is_aside;
	lookup->group->aside_count += is_aside ? 1 : -(size_t)1;
	lookups->hit_bytes += is_aside ? -(size_t)lookup->hit.value->size : lookup->hit.value->size;
	review_group(lookups, lookup->group);
}

static void remove_lookup(struct lookups *lookups, struct lookup *lookup)
{
	struct lookup_group *group = lookup->group;
	set_aside(lookups, lookup, false);
	if (lookup->hit.value != NULL)
		lookups->hit_bytes -= lookup->hit.value->size;
	else
		TAILQ_REMOVE(&lookups->waiting, lookup, link);
	text_release(lookup->hit.value);
	file_ids_finish(&lookup->deleted);
	HASH_DELETE(hh, group->lookups, lookup);
	mem_free(lookup);
	review_group(lookups, group);
	if (group->lookups != NULL)
		return;
	reuse_search_finish(&group->search);
	HASH_DELETE(hh, lookups->groups, group);
	mem_free(group);
}

void lookups_clear(struct node *node)
{
	struct lookups *lookups = &node->calls->lookups;
	while (lookups->groups != NULL)
		remove_lookup(lookups, lookups->groups->lookups);
	TAILQ_INIT(&lookups->waiting);
	TAILQ_INIT(&lookups->undecided);
	lookahead_destroy(lookups->lookahead);
	lookups->lookahead = NULL;
	lookups->ahead_of = 0;
}

bool lookups_have(const struct node *node, const struct call *call)
{
	return find_lookup(node, call->owner->id, call->ref) != NULL;
}

bool lookups_hold(struct node *node, const struct call *call)
{
	if (!step_has_keys(call->process) || call->looked_up || call->state != CALL_READY)
		return false;
	if (lookups_have(node, call))
		return true;
	if (call->owner->paused || reuse_why_not(node->machine, call) != NULL)
		return false;
	add_lookup(node, call);
	return true;
}

void lookups_offer_job(struct node *node, const struct call *call)
{
	if (!call->owner->paused && !lookups_hold(node, call))
		admissions_add(node, (struct call_id){call->owner->id, call->ref, 0});
}

static void end_lookup(struct node *node, struct lookup *lookup)
{
	struct call *call = machine_call(node->machine, lookup->group->instance, (uint32_t)lookup->ref);
	remove_lookup(&node->calls->lookups, lookup);
	if (call == NULL || call->state > CALL_RUNNING)
		return;
	call->looked_up = true;
	if (call->process->settings.job == NULL)
		node_calls_review(node, call);
	else if (call->state == CALL_READY)
		lookups_offer_job(node, call);
}

void calls_hit_applied(struct node *node, uint64_t instance, uint32_t ref)
{
	struct lookup *lookup = find_lookup(node, instance, ref);
	if (lookup != NULL && lookup->hit.value != NULL)
		end_lookup(node, lookup);
}

static void propose_hit(struct node *node, const struct lookup *lookup)
{
	text_hold(lookup->hit.value);
	sequencer_add(node->calls->sequencer, lookup->group->instance, &lookup->hit);
}

static void files_checked(struct node *node, const struct file_wait *wait, const struct error *failure)
{
	struct lookup *lookup = find_lookup(node, wait->call.instance, wait->call.ref);
	if (lookup == NULL || lookup->number != wait->call.attempt)
		return;
	if (failure != NULL)
		end_lookup(node, lookup);
	else
		propose_hit(node, lookup);
}

static void check_files(struct node *node, const struct lookup *lookup, const struct call *call)
{
	struct file_ids files = {0};
	size_t kept = 0;
	file_ids_add_values(&files, required_result_files(call->process), text_slice(lookup->hit.value));
	file_ids_add_mentions(&files, text_slice(lookup->hit.value));
	for (size_t i = 0; i < files.count; i++) {
		struct file_id file = files.all[i];
		file.size = FILE_SIZE_UNKNOWN;
		if (!file_ids_contain(&lookup->deleted, &file))
			files.all[kept++] = files.all[i];
	}
	files.count = kept;
	if (files_needed(node, &files)) {
		const struct file_wait wait = {.resume = files_checked,
		                               .member = node->id,
		                               .call = {call->owner->id, call->ref, lookup->number},
		                               .message = text_create(SLICE("")),
		                               .payload = text_create(SLICE(""))};
		files_hold(node, &files, &wait);
	} else {
		propose_hit(node, lookup);
	}
	file_ids_finish(&files);
}

static void take_hit(struct node *node, struct lookup *lookup, const struct call *call)
{
	struct lookups *lookups = &node->calls->lookups;
	if (node->host->calls.replicate != NULL)
		lookahead_list_deleted(node->machine, call->process, &lookup->row, text_slice(lookup->hit.value),
		                       node_time(node), &lookup->deleted);
	/* With `cache`, a result can also serve calls that the lookahead has not seen. */
	if (lookup->deleted.count != 0 && (call->process->settings.cache != 0 ||
	                                   !lookahead_has_cleared(lookups->lookahead, call->owner->id, &lookup->row)))
		set_aside(lookups, lookup, true);
	else
		check_files(node, lookup, call);
}

static void search(struct node *node, struct lookup *lookup)
{
	struct lookups *lookups = &node->calls->lookups;
	const struct call *call = machine_call(node->machine, lookup->group->instance, (uint32_t)lookup->ref);
	struct step_key key;
	struct step_result row;
	struct text *value;
	int found = 0;
	if (call != NULL && call->state == CALL_READY && reuse_key_now(node->machine, call, &key))
		found = reuse_search(&lookup->group->search, node->machine, call, &key, node_time(node), &row, &value);
	if (found != 1) {
		end_lookup(node, lookup);
		calls_catalog_ok(node, found);
		return;
	}
	TAILQ_REMOVE(&lookups->waiting, lookup, link);
	lookups->hit_bytes += value->size;
	lookup->hit = (struct returned){.ref = call->ref,
	                                .attempt = call->process->version,
	                                .value = value,
	                                .reused_instance = row.instance,
	                                .reused_ref = row.ref};
	lookup->row = row;
	if (!shape_has_path(call->process->result_files))
		take_hit(node, lookup, call);
	else if (node->host->calls.compare_paths == NULL)
		end_lookup(node, lookup);
	else
		node->host->calls.compare_paths(node->context,
		                                (struct call_id){call->owner->id, call->ref, lookup->number},
		                                call->process, value);
}

void node_paths_compared(struct node *node, struct call_id id, bool is_unchanged)
{
	struct lookup *lookup = find_lookup(node, id.instance, id.ref);
	if (lookup == NULL || lookup->number != id.attempt)
		return;
	const struct call *call = machine_call(node->machine, id.instance, id.ref);
	if (is_unchanged && call != NULL && call->state == CALL_READY && call->process->version == lookup->hit.attempt)
		take_hit(node, lookup, call);
	else
		end_lookup(node, lookup);
}

/* --- hits whose files have been deleted --- */

void lookups_call_closed(struct node *node, uint64_t instance)
{
	struct lookup_group *group = find_group(node, instance);
	if (group != NULL)
		review_group(&node->calls->lookups, group);
}

/* Whether a step of the instance will end even if no look-up does. */
static bool has_other_work(struct node *node, const struct lookup_group *group)
{
	const struct running *running = machine_find(node->machine, group->instance);
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next) {
		if (call->kind == INSTANCE_CALL_PROCESS && !lookups_have(node, call) &&
		    (call->state == CALL_RUNNING || call->state == CALL_BACKOFF || call->offered))
			return true;
	}
	return false;
}

static void decide(struct node *node, struct lookup_group *group, const struct lookahead *lookahead)
{
	struct lookup *lookup, *next;
	bool can_wait = group->is_undecided || has_other_work(node, group); /* A step may have ended meanwhile. */
	HASH_ITER (hh, group->lookups, lookup, next)
		can_wait |= !lookup->is_aside ||
		            lookahead_need(lookahead, text_slice(lookup->hit.value)) != CONTENT_IN_DOUBT;
	HASH_ITER (hh, group->lookups, lookup, next) {
		const struct call *call = machine_call(node->machine, group->instance, (uint32_t)lookup->ref);
		if (!lookup->is_aside)
			continue;
		enum content_need need = lookahead_need(lookahead, text_slice(lookup->hit.value));
		if (call == NULL || call->state != CALL_READY || need == CONTENT_NEEDED ||
		    (need == CONTENT_IN_DOUBT && !can_wait)) {
			end_lookup(node, lookup);
		} else if (need == CONTENT_UNNEEDED) {
			set_aside(&node->calls->lookups, lookup, false);
			check_files(node, lookup, call);
		}
	}
}

static void begin_lookahead(struct node *node, struct lookup_group *group)
{
	struct lookups *lookups = &node->calls->lookups;
	TAILQ_REMOVE(&lookups->undecided, group, link);
	group->is_undecided = false;
	lookahead_destroy(lookups->lookahead);
	lookups->lookahead = lookahead_create(node->machine, group->instance);
	if (lookups->lookahead == NULL) {
		decide(node, group, NULL);
		return;
	}
	lookups->ahead_of = group->instance;
	for (const struct lookup *lookup = group->lookups; lookup != NULL; lookup = lookup->hh.next) {
		assert(lookup->is_aside);
		lookahead_assume(lookups->lookahead, (uint32_t)lookup->ref, &lookup->row, lookup->hit.value);
	}
}

static void continue_lookahead(struct node *node)
{
	struct lookups *lookups = &node->calls->lookups;
	if (lookahead_advance(lookups->lookahead, node->machine, node_time(node)))
		return;
	struct lookup_group *group = find_group(node, lookups->ahead_of);
	lookups->ahead_of = 0;
	if (group != NULL)
		decide(node, group, lookups->lookahead);
}

bool lookups_are_due(const struct node *node)
{
	const struct lookups *lookups = &node->calls->lookups;
	return (!TAILQ_EMPTY(&lookups->waiting) || !TAILQ_EMPTY(&lookups->undecided) || lookups->ahead_of != 0) &&
	       lookups->hit_bytes < HIT_BYTES_MAX && node->ready && !node->failed &&
	       !catalog_committing(node->catalog) && !machine_settings(node->machine)->paused &&
	       !result_room_is_short(node);
}

void lookups_run(struct node *node, long long until_us)
{
	struct lookups *lookups = &node->calls->lookups;
	while (lookups_are_due(node)) {
		if (lookups->ahead_of != 0)
			continue_lookahead(node);
		else if (!TAILQ_EMPTY(&lookups->waiting))
			search(node, TAILQ_FIRST(&lookups->waiting));
		else
			begin_lookahead(node, TAILQ_FIRST(&lookups->undecided));
		if (node->host->clock.now_us(node->context) >= until_us)
			return;
	}
}
