/* Derives the state of each copy from the facts about its member, and answers which members the data depends on. */
#include "coordinator/copies/inventory.h"

#include "base/memory.h"

#include <assert.h>

struct member_facts *inventory_add_member(struct copy_inventory *inventory, uint64_t id, struct slice name)
{
	/* Copies point into the array of members, so that array must not move once they exist. */
	assert(inventory->first == NULL);
	mem_grow(inventory->members, inventory->member_capacity, inventory->member_count + 1);
	struct member_facts *member = &inventory->members[inventory->member_count++];
	*member = (struct member_facts){.id = id, .name = arena_string(&inventory->arena, name)};
	return member;
}

struct member_facts *inventory_find_member(const struct copy_inventory *inventory, uint64_t id)
{
	for (size_t i = 0; i < inventory->member_count; i++) {
		if (inventory->members[i].id == id)
			return &inventory->members[i];
	}
	return NULL;
}

/* Prefers a member that runs to one that is down, and that to one that has gone. */
static const struct member_facts *find_named(const struct copy_inventory *inventory, const char *name)
{
	const struct member_facts *found = NULL;
	for (size_t i = 0; i < inventory->member_count; i++) {
		const struct member_facts *member = &inventory->members[i];
		if (strcmp(member->name, name) == 0 && (found == NULL || member->presence < found->presence))
			found = member;
	}
	return found;
}

const struct member_facts *inventory_successor(const struct copy_inventory *inventory,
                                               const struct member_facts *member)
{
	const struct member_facts *named = find_named(inventory, member->name);
	return member->presence != MEMBER_LIVE && named != NULL && named->presence == MEMBER_LIVE ? named : NULL;
}

void inventory_finish(struct copy_inventory *inventory)
{
	mem_free(inventory->members);
	arena_finish(&inventory->arena);
	*inventory = (struct copy_inventory){0};
}

/* ---- The state of each copy ---- */

static struct data_set *add_data(struct copy_inventory *inventory, enum data_kind kind, struct slice name,
                                 size_t copies_max)
{
	struct data_set *data = arena_alloc(&inventory->arena, sizeof *data);
	*data = (struct data_set){.kind = kind,
	                          .name = arena_string(&inventory->arena, name),
	                          .stamp = "",
	                          .copies = arena_alloc(&inventory->arena, copies_max * sizeof *data->copies)};
	*(inventory->last != NULL ? &inventory->last->next : &inventory->first) = data;
	inventory->last = data;
	return data;
}

static void add_copy(struct data_set *data, const struct member_facts *member, enum copy_state if_live, bool has_data)
{
	static const enum copy_state absent[] = {[MEMBER_DOWN] = COPY_DOWN, [MEMBER_GONE] = COPY_GONE};
	data->copies[data->count++] = (struct data_copy){
		member, member->presence == MEMBER_LIVE ? if_live : absent[member->presence], has_data};
}

static bool stores_log(const struct member_facts *member)
{
	return member->is_server && member->presence != MEMBER_GONE;
}

static bool knows_of_files(const struct member_facts *member)
{
	return stores_log(member) && (member->has_files || member->missing.files > 0 || member->backlog.files > 0);
}

/* A server that is behind the log cannot know which files the later entries refer to. */
static bool has_all_files(const struct member_facts *member)
{
	return member->has_log && !member->is_joining && member->missing.files == 0 && member->backlog.files == 0;
}

/* The replica of a member that is not live counts only if the catalog has a record of it. */
static bool is_replica(const struct copy_inventory *inventory, const struct member_facts *member)
{
	if (member->presence != MEMBER_LIVE) {
		const struct member_facts *successor = inventory_successor(inventory, member);
		if (successor != NULL && replica_is_filled(successor))
			return false;
		return member->record != RECORD_NONE;
	}
	return member->store != REPLICA_NONE || member->record != RECORD_NONE;
}

static void count_store(struct copy_inventory *inventory)
{
	static const enum copy_state states[] = {
		[REPLICA_NONE] = COPY_MISSING, [REPLICA_UNLOADED] = COPY_UNLOADED, [REPLICA_DAMAGED] = COPY_DAMAGED,
		[REPLICA_NEW] = COPY_ARRIVING, [REPLICA_COPYING] = COPY_ARRIVING,  [REPLICA_BEHIND] = COPY_BEHIND,
		[REPLICA_WHOLE] = COPY_WHOLE,
	};
	struct data_set *store = NULL;
	for (size_t i = 0; i < inventory->member_count; i++) {
		const struct member_facts *member = &inventory->members[i];
		if (!is_replica(inventory, member))
			continue;
		if (store == NULL)
			store = add_data(inventory, DATA_STORE, SLICE("store"), inventory->member_count);
		/* A replica accepts writes before it has its first copy. */
		add_copy(store, member, replica_is_lost(inventory, member) ? COPY_MISSING : states[member->store],
		         true);
	}
}

void inventory_count(struct copy_inventory *inventory)
{
	const struct member_facts *const end = inventory->members + inventory->member_count;
	struct data_set *single = inventory->first;
	struct data_set *last = inventory->last;
	while (single != NULL && single->kind < DATA_VOLUME)
		single = single->next;
	inventory->first = inventory->last = NULL;
	struct data_set *catalog = add_data(inventory, DATA_CATALOG, SLICE("catalog"), inventory->member_count);
	struct data_set *files = NULL;
	for (const struct member_facts *member = inventory->members; member < end && files == NULL; member++) {
		if (knows_of_files(member))
			files = add_data(inventory, DATA_STORED_FILES, SLICE("stored files"), inventory->member_count);
	}
	for (const struct member_facts *member = inventory->members; member < end; member++) {
		if (!stores_log(member))
			continue;
		add_copy(catalog, member, member->has_log ? COPY_WHOLE : COPY_ARRIVING, true);
		if (files != NULL)
			add_copy(files, member, has_all_files(member) ? COPY_WHOLE : COPY_ARRIVING, member->has_files);
	}
	count_store(inventory);
	inventory->last->next = single;
	inventory->last = single != NULL ? last : inventory->last;
}

/* The volume's node may no longer be a member. */
static const struct member_facts *owner_named(struct copy_inventory *inventory, const char *name)
{
	const struct member_facts *member = find_named(inventory, name);
	if (member != NULL)
		return member;
	struct member_facts *unknown = arena_alloc(&inventory->arena, sizeof *unknown);
	*unknown = (struct member_facts){.name = arena_string(&inventory->arena, slice_of(name)),
	                                 .presence = MEMBER_GONE};
	return unknown;
}

struct data_set *inventory_add_volume(struct copy_inventory *inventory, struct slice name, const char *node,
                                      bool is_on_disk, const char *target)
{
	assert(inventory->first != NULL);
	struct data_set *volume = add_data(inventory, DATA_VOLUME, name, 2);
	add_copy(volume, owner_named(inventory, node), is_on_disk ? COPY_WHOLE : COPY_MISSING, is_on_disk);
	if (target[0] != '\0')
		add_copy(volume, owner_named(inventory, target), COPY_ARRIVING, false);
	return volume;
}

struct data_set *inventory_add_path(struct copy_inventory *inventory, enum data_kind kind, struct slice path,
                                    const char *node)
{
	assert(inventory->first != NULL);
	struct data_set *data = add_data(inventory, kind, path, 1);
	add_copy(data, owner_named(inventory, node), COPY_WHOLE, true);
	return data;
}

void inventory_add_secret(struct copy_inventory *inventory, struct slice id)
{
	struct data_set *data = add_data(inventory, DATA_CLUSTER_SECRET, id, inventory->member_count);
	for (size_t i = 0; i < inventory->member_count; i++) {
		const struct member_facts *member = &inventory->members[i];
		const struct slice ids = member->secret_ids;
		if (member->presence != MEMBER_GONE && ids.size != 0 &&
		    memmem(ids.data, ids.size, id.data, id.size) != NULL)
			add_copy(data, member, COPY_WHOLE, true);
	}
}

/* ---- Questions ---- */

const struct data_set *inventory_find(const struct copy_inventory *inventory, enum data_kind kind)
{
	const struct data_set *data = inventory->first;
	while (data != NULL && data->kind != kind)
		data = data->next;
	return data;
}

bool data_has_single_copy(const struct data_set *data)
{
	return data->kind >= DATA_VOLUME && data->kind <= DATA_REPOSITORY;
}

size_t data_whole_copies(const struct data_set *data)
{
	size_t count = 0;
	for (size_t i = 0; i < data->count; i++)
		count += data->copies[i].state == COPY_WHOLE;
	return count;
}

/* A successor takes the place of its predecessor, and the target of a move that of the source. */
size_t data_wanted_copies(const struct data_set *data)
{
	size_t count = 0;
	if (data_has_single_copy(data))
		return 1;
	for (size_t i = 0; i < data->count; i++) {
		size_t first = 0;
		while (strcmp(data->copies[first].member->name, data->copies[i].member->name) != 0)
			first++;
		count += first == i;
	}
	return count;
}

bool data_depends_on(const struct data_set *data, const struct member_facts *member)
{
	bool has_data = false;
	for (const struct data_copy *copy = data->copies; copy < data->copies + data->count; copy++) {
		if (copy->member == member)
			has_data |= copy->has_data;
		else if (copy->state == COPY_WHOLE)
			return false;
	}
	return has_data;
}

bool inventory_quorum_needs(const struct copy_inventory *inventory, const struct member_facts *member)
{
	size_t voters = 0;
	size_t others = 0;
	if (!member->votes || member->presence != MEMBER_LIVE)
		return false;
	for (size_t i = 0; i < inventory->member_count; i++) {
		const struct member_facts *other = &inventory->members[i];
		voters += other->votes;
		others += other != member && other->votes && other->presence == MEMBER_LIVE && other->has_log;
	}
	return others <= voters / 2;
}

bool inventory_has_unknown_writes(const struct copy_inventory *inventory, const struct member_facts *member)
{
	bool is_stopped = member->presence == MEMBER_LIVE ? member->store < REPLICA_DAMAGED
	                                                  : member->presence == MEMBER_DOWN;
	/* The last copy has nobody to share its writes with. */
	bool is_cut_off = member->has_unshared_writes && is_replica(inventory, member) &&
	                  !data_depends_on(inventory_find(inventory, DATA_STORE), member);
	return is_cut_off || (is_stopped && is_replica(inventory, member));
}

bool inventory_may_lose(const struct copy_inventory *inventory, const struct member_facts *member)
{
	for (const struct data_set *data = inventory->first; data != NULL; data = data->next) {
		if (data_depends_on(data, member))
			return false;
	}
	return !inventory_quorum_needs(inventory, member) && !inventory_has_unknown_writes(inventory, member);
}
