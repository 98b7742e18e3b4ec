/* See lookups.h. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "workflow/code/signature.h"

#define HIT_BYTES_MAX (8U << 20)

struct lookup {
	uint64_t ref;
	uint64_t number; /* tells it from an earlier look-up of the same call */
	struct lookup_group *group;
	struct returned hit; /* without a value while it waits for its search */
	TAILQ_ENTRY(lookup) link;
	UT_hash_handle hh;
};

/* The look-ups of one instance. When the last has ended, the catalog shows all results that the instance has taken. */
struct lookup_group {
	uint64_t instance;
	struct lookup *lookups;
	struct reuse_search search;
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
}

static void remove_lookup(struct lookups *lookups, struct lookup *lookup)
{
	struct lookup_group *group = lookup->group;
	if (lookup->hit.value != NULL)
		lookups->hit_bytes -= lookup->hit.value->size;
	else
		TAILQ_REMOVE(&lookups->waiting, lookup, link);
	text_release(lookup->hit.value);
	HASH_DELETE(hh, group->lookups, lookup);
	mem_free(lookup);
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
	file_ids_add_values(&files, required_result_files(call->process), text_slice(lookup->hit.value));
	file_ids_add_mentions(&files, text_slice(lookup->hit.value));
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
	check_files(node, lookup, call);
}

bool lookups_are_due(const struct node *node)
{
	const struct lookups *lookups = &node->calls->lookups;
	return !TAILQ_EMPTY(&lookups->waiting) && lookups->hit_bytes < HIT_BYTES_MAX && node->ready && !node->failed &&
	       !catalog_committing(node->catalog) && !machine_settings(node->machine)->paused &&
	       !result_room_is_short(node);
}

void lookups_run(struct node *node, long long until_us)
{
	while (lookups_are_due(node)) {
		search(node, TAILQ_FIRST(&node->calls->lookups.waiting));
		if (node->host->clock.now_us(node->context) >= until_us)
			return;
	}
}
