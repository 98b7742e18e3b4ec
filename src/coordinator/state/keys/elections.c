/* Spreads the elections of a group over the nodes. Candidates learn who leads from the order of their keys alone. So the
 * command that frees an election also deletes the keys before that of the best candidate, and their owners queue again. */
#include "coordinator/state/keys/internal.h"

#include "catalog/tables/elections.h"

/* Returns what precedes the last slash, or an empty slice. */
static struct slice parent_of(struct slice path)
{
	while (path.size > 0 && path.data[--path.size] != '/')
		continue;
	return path;
}

int elections_key_removed(struct machine *machine, struct slice key, uint64_t created)
{
	const size_t prefix = strlen(ELECTION_PREFIX);
	if (machine->version < FEATURE_ELECTION_GROUPS || key.size < prefix ||
	    memcmp(key.data, ELECTION_PREFIX, prefix) != 0)
		return 0;
	struct slice election = parent_of((struct slice){key.data + prefix, key.size - prefix});
	struct slice group = parent_of(election);
	struct buffer keys = BUFFER_EMPTY;
	struct catalog_key row;
	buffer_format(&keys, ELECTION_GROUP_PREFIX "%.*s", SLICE_ARGS(group));
	int code = key_stat(machine, buffer_slice(&keys), &row);
	buffer_clear(&keys);
	if (code == 0 && row.version != 0 && group.size != 0)
		code = catalog_election_passed_over(machine->catalog, group, election, created, &keys);
	for (size_t at = 0; at < keys.size && code == 0; at += strlen(keys.data + at) + 1) {
		code = key_stat(machine, slice_of(keys.data + at), &row);
		code = code != 0 ? code : key_delete(machine, slice_of(keys.data + at), &row);
	}
	buffer_finish(&keys);
	return code;
}
