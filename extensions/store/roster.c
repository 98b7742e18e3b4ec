/* Keeps the roster in step with gossip and with the rosters of other replicas. */
#include "roster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define EPOCH_SIZE (2 * sizeof(uint64_t))
#define RETIRED_KEPT_MS (30 * INT64_C(86400000)) /* so that replicas that were away learn of it */

int64_t wall_clock_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

struct member *roster_members(const struct roster *roster, size_t *ret_count)
{
	*ret_count = roster->members.size / sizeof(struct member);
	return (void *)roster->members.data;
}

static int compare_id(const void *key, const void *element)
{
	uint64_t id = *(const uint64_t *)key;
	const struct member *member = element;
	return (id > member->id) - (id < member->id);
}

struct member *roster_find(const struct roster *roster, uint64_t id)
{
	size_t count;
	struct member *members = roster_members(roster, &count);
	return count != 0 ? bsearch(&id, members, count, sizeof *members, compare_id) : NULL;
}

static struct member *find_or_add(struct roster *roster, uint64_t id)
{
	struct member *member = roster_find(roster, id);
	if (member != NULL)
		return member;
	size_t count;
	bytes_append(&roster->members, &(struct member){0}, sizeof *member);
	struct member *members = roster_members(roster, &count);
	for (member = &members[count - 1]; member > members && member[-1].id > id; member--)
		member[0] = member[-1];
	*member = (struct member){.id = id};
	return member;
}

bool member_is_replica(const struct member *member)
{
	return member->epoch % 2 == 1;
}

bool roster_counts(const struct roster *roster, const struct member *member)
{
	if (member_is_replica(member))
		return true;
	if (member->without_store)
		return false;
	return member->live || ((member->listed || member->seated) && member->epoch == 0 && !roster->informed);
}

bool roster_is_peer(const struct roster *roster, const struct member *member)
{
	return member->live && member->id != roster->self && !member->without_store;
}

bool roster_confirms_clock(const struct roster *roster)
{
	int64_t offset_ms = wall_clock_ms() - clusterd_extension_now_ms(roster->extension);
	size_t count;
	size_t replicas = 0;
	size_t agreeing = 1;
	const struct member *members = roster_members(roster, &count);
	for (const struct member *member = members; member < members + count; member++) {
		replicas += roster_counts(roster, member);
		agreeing += member->id != roster->self && member->live && member->has_clock &&
		            member_is_replica(member) &&
		            llabs(member->clock_offset_ms - offset_ms) <= CLUSTERD_CLOCK_DRIFT_MS;
	}
	return agreeing > 1 && agreeing > replicas / 2;
}

static void set_replica(struct roster *roster, struct member *member, bool replica)
{
	if (member_is_replica(member) == replica)
		return;
	member->epoch++;
	roster->changes++;
	member->changed_ms = wall_clock_ms();
	roster->unsaved = true;
}

static bool set_text(char text[MEMBER_TEXT_SIZE], const char *value)
{
	if (strncmp(text, value, MEMBER_TEXT_SIZE - 1) == 0)
		return false;
	snprintf(text, MEMBER_TEXT_SIZE, "%s", value);
	return true;
}

static void take_node(struct roster *roster, const struct clusterd_node *node)
{
	struct member *member = find_or_add(roster, node->id);
	bool changed = set_text(member->name, node->name);
	changed |= set_text(member->datacenter, node->datacenter);
	roster->unsaved |= changed && member->epoch != 0;
	if (member->generation != node->generation)
		member->without_store = member->greeted = member->has_clock = member->pulling = member->pulled = false;
	member->generation = node->generation;
	member->listed = true;
	member->live = node->live;
	member->greeted &= node->live;
	if (node->id == roster->self)
		set_replica(roster, member, true);
}

/* A node that starts with an empty data directory gets a new id under its old name. */
static bool is_replaced(const struct member *member, const struct clusterd_node *nodes, size_t count)
{
	for (size_t i = 0; i < count && !member->live; i++)
		if (nodes[i].live && strcmp(nodes[i].name, member->name) == 0)
			return true;
	return false;
}

static bool is_worth_keeping(const struct member *member, int64_t wall_ms)
{
	return member_is_replica(member) || (member->epoch != 0 && member->changed_ms > wall_ms - RETIRED_KEPT_MS);
}

void roster_refresh(struct roster *roster)
{
	size_t count;
	size_t node_count;
	size_t kept = 0;
	int64_t wall_ms = wall_clock_ms();
	struct member *members = roster_members(roster, &count);
	struct clusterd_node *nodes = clusterd_extension_nodes(roster->extension, &node_count);
	for (size_t i = 0; i < count; i++) {
		if (!members[i].live)
			members[i].pulling = members[i].pulled = false;
		members[i].listed = members[i].live = false;
	}
	for (size_t i = 0; i < node_count; i++)
		take_node(roster, &nodes[i]);
	members = roster_members(roster, &count);
	for (struct member *member = members; member < members + count; member++) {
		if (roster_counts(roster, member) && is_replaced(member, nodes, node_count))
			roster_forget(roster, member);
		if (member->listed || member->seated || is_worth_keeping(member, wall_ms))
			memmove(&members[kept++], member, sizeof *member);
		else
			roster->changes += member->epoch != 0;
	}
	roster->members.size = kept * sizeof *members;
	clusterd_free(nodes);
}

void roster_member_changed(struct roster *roster, const struct clusterd_member *member,
                           const struct clusterd_error *error)
{
	if (error != NULL) {
		clusterd_extension_log(
			roster->extension, CLUSTERD_LOG_WARNING,
			"cannot follow the members, so use `clusterctl store forget` after one leaves: %s",
			error->text);
		return;
	}
	struct member *known = find_or_add(roster, member->id);
	known->seated = !member->gone && strcmp(member->state, "unknown") == 0;
	if (known->name[0] == '\0')
		set_text(known->name, member->name);
	/* A replica that was out of touch has missed the handover, and perhaps the replicas that took it. It learns of both
	 * from another roster. */
	if (strcmp(member->state, "left") == 0 && known->greeted)
		set_replica(roster, known, false);
}

void roster_heard(struct roster *roster, uint64_t id, bool has_store)
{
	struct member *member = roster_find(roster, id);
	if (member == NULL || !member_is_replica(member)) {
		roster_refresh(roster);
		member = roster_find(roster, id);
	}
	if (member == NULL)
		return;
	member->without_store = !has_store;
	if (!has_store)
		member->pulling = member->pulled = false;
	if (has_store && member->listed)
		set_replica(roster, member, true);
}

void roster_note_clock(struct roster *roster, uint64_t id, int64_t wall_ms)
{
	struct member *member = roster_find(roster, id);
	if (member == NULL)
		return;
	member->has_clock = true;
	member->clock_offset_ms = wall_ms - clusterd_extension_now_ms(roster->extension);
}

static struct member *find_counted(const struct roster *roster, struct span who)
{
	size_t count;
	char id[24];
	struct member *members = roster_members(roster, &count);
	for (struct member *member = members; member < members + count; member++) {
		snprintf(id, sizeof id, "%" PRIu64, member->id);
		if (roster_counts(roster, member) && (span_is(who, member->name) || span_is(who, id)))
			return member;
	}
	return NULL;
}

int roster_find_absent(const struct roster *roster, struct span who, struct member **ret_member,
                       struct clusterd_error *error)
{
	struct member *member = find_counted(roster, who);
	if (member == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the store has no replica %.*s; see `clusterctl store replicas`",
		                          (int)(who.size < 80 ? who.size : 80), who.data);
	if (member->live && !member->without_store)
		return clusterd_error_set(error, CLUSTERD_ERR_CONFLICT,
		                          "cannot forget %s because it is alive; make it leave the cluster, or "
		                          "unload its store and try again",
		                          member->name);
	*ret_member = member;
	return 0;
}

void roster_forget(struct roster *roster, struct member *member)
{
	set_replica(roster, member, true);
	set_replica(roster, member, false);
}

void roster_epochs(const struct roster *roster, struct bytes *out)
{
	size_t count;
	const struct member *members = roster_members(roster, &count);
	out->size = 0;
	for (const struct member *member = members; member < members + count; member++) {
		if (member->epoch == 0)
			continue;
		write_number(out, member->id);
		write_number(out, member->epoch);
	}
}

static int compare_epoch_id(const void *key, const void *element)
{
	uint64_t id = *(const uint64_t *)key;
	uint64_t other = read_number(&(struct reader){.rest = {element, EPOCH_SIZE}});
	return (id > other) - (id < other);
}

uint64_t epochs_find(struct span epochs, uint64_t id)
{
	const char *entry = bsearch(&id, epochs.data, epochs.size / EPOCH_SIZE, EPOCH_SIZE, compare_epoch_id);
	return entry != NULL ? read_number(&(struct reader){.rest = {entry + sizeof id, sizeof id}}) : 0;
}

size_t epochs_count_replicas(struct span epochs)
{
	size_t count = 0;
	for (struct reader reader = {.rest = epochs}; reader_has_more(&reader);) {
		read_number(&reader);
		count += read_number(&reader) % 2;
	}
	return count;
}

/* The encoding is a series of entries, followed by a hash of them. */
void roster_write(const struct roster *roster, struct bytes *out)
{
	size_t count;
	size_t start = out->size;
	const struct member *members = roster_members(roster, &count);
	for (const struct member *member = members; member < members + count; member++) {
		if (member->epoch == 0)
			continue;
		write_number(out, member->id);
		write_number(out, member->epoch);
		write_number(out, (uint64_t)member->changed_ms);
		write_string(out, (struct span){member->name, strlen(member->name)});
		write_string(out, (struct span){member->datacenter, strlen(member->datacenter)});
	}
	write_number(out, span_hash((struct span){bytes_span(out).data + start, out->size - start}));
}

static void read_text(struct reader *reader, char text[MEMBER_TEXT_SIZE])
{
	struct span span = read_string(reader);
	snprintf(text, MEMBER_TEXT_SIZE, "%.*s", (int)span.size, span.data);
}

bool roster_merge(struct roster *roster, struct span encoded)
{
	if (encoded.size < sizeof(uint64_t))
		return false;
	struct reader reader = {.rest = {encoded.data, encoded.size - sizeof(uint64_t)}};
	struct reader trailer = {.rest = {encoded.data + reader.rest.size, sizeof(uint64_t)}};
	if (read_number(&trailer) != span_hash(reader.rest))
		return false;
	int64_t wall_ms = wall_clock_ms();
	while (reader_has_more(&reader)) {
		struct member entry = {.id = read_number(&reader)};
		entry.epoch = read_number(&reader);
		entry.changed_ms = (int64_t)read_number(&reader);
		read_text(&reader, entry.name);
		read_text(&reader, entry.datacenter);
		struct member *member = roster_find(roster, entry.id);
		if (reader.bad || (member != NULL ? entry.epoch <= member->epoch : !is_worth_keeping(&entry, wall_ms)))
			continue;
		member = find_or_add(roster, entry.id);
		member->epoch = entry.epoch;
		roster->changes++;
		member->changed_ms = entry.changed_ms;
		set_text(member->name, entry.name);
		set_text(member->datacenter, entry.datacenter);
		roster->unsaved = true;
	}
	return true;
}
