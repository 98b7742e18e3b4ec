/* Spreads the elections of a group over the nodes. Candidates learn who leads from the order of their keys alone. So the
 * command that frees an election also deletes the keys before that of the best candidate, and their owners queue again.
 *
 * A group that rebalances itself takes the steps of `election rebalance`: it writes the key that asks a leader to step
 * down, and asks the next one when that leader is gone. Only a new candidate starts this, and only in favour of its own
 * node. A node that stops or fails loses its keys one by one, so it must not attract elections meanwhile. */
#include "coordinator/state/keys/internal.h"

#include "catalog/tables/elections.h"
#include "records/namespace.h"

#include <inttypes.h>
#include <stdio.h>

/* These are the parts of a candidate's key. */
struct place {
	struct slice prefix; /* This names the namespace. */
	struct slice election;
	struct slice group;
};

/* Returns what precedes the last slash, or an empty slice. */
static struct slice parent_of(struct slice path)
{
	while (path.size > 0 && path.data[--path.size] != '/')
		continue;
	return path;
}

/* Returns false unless the key is that of a candidate whose election could belong to a group. */
static bool parse_place(const struct machine *machine, struct slice key, struct place *place)
{
	place->prefix = machine->version >= FEATURE_EVEN_GROUPS ? name_prefix(key) : SLICE("");
	const size_t start = place->prefix.size + strlen(ELECTION_PREFIX);
	if (machine->version < FEATURE_ELECTION_GROUPS || key.size < start ||
	    memcmp(key.data + place->prefix.size, ELECTION_PREFIX, strlen(ELECTION_PREFIX)) != 0)
		return false;
	place->election = parent_of((struct slice){key.data + start, key.size - start});
	place->group = parent_of(place->election);
	return place->group.size != 0;
}

/* Returns 1 if the group exists, 0 if it does not, or an ERR_. */
static int find_group(struct machine *machine, const struct place *place, bool *ret_rebalances)
{
	struct buffer key = BUFFER_EMPTY, value = BUFFER_EMPTY;
	buffer_format(&key, "%.*s" ELECTION_GROUP_PREFIX "%.*s", SLICE_ARGS(place->prefix), SLICE_ARGS(place->group));
	int found = catalog_key_read(machine->catalog, buffer_slice(&key), &(struct catalog_key){}, &value);
	*ret_rebalances = machine->version >= FEATURE_EVEN_GROUPS &&
	                  slice_is(buffer_slice(&value), ELECTION_GROUP_AUTO);
	buffer_finish(&key);
	buffer_finish(&value);
	return found;
}

static int ask_next_leader(struct machine *machine, const struct place *place, uint64_t lease)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t token;
	char text[24];
	buffer_format(&key, "%.*s" ELECTION_YIELD_PREFIX, SLICE_ARGS(place->prefix));
	int code = catalog_election_uneven(machine->catalog, place->prefix, place->group, lease, &key, &token);
	if (code == 1) {
		snprintf(text, sizeof text, "%" PRIu64, token);
		code = key_set(machine, buffer_slice(&key), slice_of(text));
	}
	buffer_finish(&key);
	return code;
}

/* Deletes the request to the leader with this token. Returns 1 if there was one, 0 if not, or an ERR_. */
static int end_request(struct machine *machine, const struct place *place, uint64_t token)
{
	struct buffer key = BUFFER_EMPTY, value = BUFFER_EMPTY;
	struct catalog_key row;
	char text[24];
	snprintf(text, sizeof text, "%" PRIu64, token);
	buffer_format(&key, "%.*s" ELECTION_YIELD_PREFIX "%.*s", SLICE_ARGS(place->prefix),
	              SLICE_ARGS(place->election));
	int code = catalog_key_read(machine->catalog, buffer_slice(&key), &row, &value);
	bool was_asked = code == 1 && slice_is(buffer_slice(&value), text);
	if (was_asked)
		code = key_delete(machine, buffer_slice(&key), &row);
	buffer_finish(&key);
	buffer_finish(&value);
	return code < 0 ? code : was_asked;
}

static int choose_leader(struct machine *machine, const struct place *place, uint64_t created)
{
	struct buffer keys = BUFFER_EMPTY;
	struct catalog_key row;
	int code = catalog_election_passed_over(machine->catalog, place->prefix, place->group, place->election, created,
	                                        &keys);
	for (size_t at = 0; at < keys.size && code == 0; at += strlen(keys.data + at) + 1) {
		code = key_stat(machine, slice_of(keys.data + at), &row);
		code = code != 0 ? code : key_delete(machine, slice_of(keys.data + at), &row);
	}
	buffer_finish(&keys);
	return code;
}

int elections_key_created(struct machine *machine, struct slice key, uint64_t lease)
{
	struct place place;
	bool rebalances = false;
	int code = parse_place(machine, key, &place) ? find_group(machine, &place, &rebalances) : 0;
	return code < 0 ? code : rebalances ? ask_next_leader(machine, &place, lease) : 0;
}

int elections_key_removed(struct machine *machine, struct slice key, uint64_t created)
{
	struct place place;
	bool rebalances;
	if (!parse_place(machine, key, &place))
		return 0;
	int was_asked = machine->version >= FEATURE_EVEN_GROUPS ? end_request(machine, &place, created) : 0;
	int code = was_asked < 0 ? was_asked : find_group(machine, &place, &rebalances);
	if (code != 1)
		return code;
	code = choose_leader(machine, &place, created);
	return code == 0 && was_asked && rebalances ? ask_next_leader(machine, &place, 0) : code;
}
