/* Chooses the earlier result that a call gets. The leader and the dry run both use it. See reuse.h.
 *
 * With `cache`, that is the newest one, if it is recent enough. With `resume`, each result serves one call of an instance, so
 * equal calls stay distinct. The search goes to the instance that has the newest unused result, and takes its results in
 * the order of its calls. Replicates therefore keep their positions, and the step that merges them is reused too. */
#include "coordinator/state/instances/reuse.h"

#include "base/word_hash.h"
#include "coordinator/state/internal.h"

struct reuse_claim {
	uint64_t source[2]; /* instance, ref */
	UT_hash_handle hh;
};

/* Where the search for one key goes on, so that many equal calls do not each pass over the results of the others. */
struct reuse_cursor {
	struct step_result newest; /* all that were computed later are used */
	struct step_result taken;  /* in the instance of `newest` */
	UT_hash_handle hh;
};

static struct step_result before_newest(const char *key)
{
	return (struct step_result){.key = slice_of(key), .computed_ms = INT64_MAX};
}

static struct reuse_cursor *cursor_of(struct reuse_search *search, const char *key)
{
	struct reuse_cursor *cursor;
	HASH_FIND(hh, search->cursors, key, STEP_KEY_DIGITS, cursor);
	if (cursor != NULL)
		return cursor;
	cursor = arena_alloc(&search->arena, sizeof *cursor);
	*cursor = (struct reuse_cursor){.newest = before_newest(arena_string(&search->arena, slice_of(key)))};
	HASH_ADD_KEYPTR(hh, search->cursors, cursor->newest.key.data, STEP_KEY_DIGITS, cursor);
	return cursor;
}

/* Moves until the row is a result that the instance does not have. Returns 1, 0 or an ERR_ code. */
static int move_to_unused(const struct reuse_search *search, struct catalog *catalog, uint64_t instance,
                          int (*move)(struct catalog *catalog, struct step_result *row), struct step_result *row)
{
	int found;
	while ((found = move(catalog, row)) == 1) {
		const uint64_t source[] = {row->source_instance, row->source_ref};
		struct reuse_claim *claim;
		WORD_HASH_FIND(search->claims, &source, claim);
		int used = claim != NULL ? 1 : catalog_step_result_is_used(catalog, row, instance);
		if (used <= 0)
			return used < 0 ? used : 1;
	}
	return found;
}

void reuse_search_claim(struct reuse_search *search, const struct step_result *row)
{
	struct reuse_claim *claim = arena_alloc(&search->arena, sizeof *claim);
	*claim = (struct reuse_claim){.source = {row->source_instance, row->source_ref}};
	WORD_HASH_ADD(search->claims, source, claim);
}

static int claim_next(struct reuse_search *search, struct catalog *catalog, uint64_t instance, const char *key,
                      struct step_result *ret_row)
{
	struct reuse_cursor *cursor = cursor_of(search, key);
	int found = cursor->taken.instance != 0
	                    ? move_to_unused(search, catalog, instance, catalog_step_result_next, &cursor->taken)
	                    : 0;
	if (found == 0 &&
	    (found = move_to_unused(search, catalog, instance, catalog_step_result_older, &cursor->newest)) == 1) {
		cursor->taken = (struct step_result){.instance = cursor->newest.instance, .key = cursor->newest.key};
		found = move_to_unused(search, catalog, instance, catalog_step_result_next, &cursor->taken);
	}
	if (found != 1)
		return found;
	reuse_search_claim(search, &cursor->taken);
	*ret_row = cursor->taken;
	return 1;
}

static void take_value(void *value, const struct catalog_call *row)
{
	*(struct text **)value = slice_is(row->state, "done") ? text_create(row->result) : NULL;
}

static int search_key(struct reuse_search *search, struct machine *machine, const struct call *call, const char *key,
                      msec now, struct step_result *ret_row, struct text **ret_value)
{
	msec cache = call->process->settings.cache;
	struct step_result row = before_newest(key);
	struct text *value = NULL;
	msec outdated;
	int code = catalog_rerun_read(machine->catalog, call->owner->workflow->name, call->process->name, &outdated);
	if (code != 0)
		return code;
	int found = cache != 0 ? catalog_step_result_older(machine->catalog, &row)
	                       : claim_next(search, machine->catalog, call->owner->id, key, &row);
	if (found <= 0 || row.computed_ms <= outdated || (cache != 0 && now - row.computed_ms >= cache))
		return found < 0 ? found : 0;
	code = catalog_call_read(machine->catalog, row.instance, row.ref, take_value, &value);
	if (code != 0 || value == NULL || value->size > machine->settings.value_max) {
		text_release(value);
		return code;
	}
	row.key = SLICE("");
	*ret_row = row;
	*ret_value = value;
	return 1;
}

/* Lists the hashes under which a result may be stored, first the one that has the newest. Returns their number, or an ERR_ code. */
static int list_hashes(struct catalog *catalog, const struct step_key *key, const char *ret_hashes[2])
{
	struct step_result normal = before_newest(key->hash), written = before_newest(key->written_hash);
	uint64_t replacing;
	ret_hashes[0] = key->hash;
	int found = key->written_hash[0] != '\0' ? catalog_step_result_older(catalog, &written) : 0;
	if (found <= 0)
		return found < 0 ? found : 1;
	int code = catalog_outdated_by(catalog, normal.key, &replacing);
	if (code != 0 || replacing != 0)
		return code != 0 ? code : 1;
	found = catalog_step_result_older(catalog, &normal);
	bool is_normal_newer = found == 1 && normal.computed_ms >= written.computed_ms;
	ret_hashes[0] = is_normal_newer ? key->hash : key->written_hash;
	ret_hashes[1] = is_normal_newer ? key->written_hash : key->hash;
	return found < 0 ? found : 2;
}

int reuse_search(struct reuse_search *search, struct machine *machine, const struct call *call,
                 const struct step_key *key, msec now, struct step_result *ret_row, struct text **ret_value)
{
	const char *hashes[2] = {"", ""};
	int count = list_hashes(machine->catalog, key, hashes);
	if (count < 0)
		return count;
	int found = search_key(search, machine, call, hashes[0], now, ret_row, ret_value);
	return found == 0 && count == 2 ? search_key(search, machine, call, hashes[1], now, ret_row, ret_value) : found;
}

void reuse_search_finish(struct reuse_search *search)
{
	HASH_CLEAR(hh, search->claims);
	HASH_CLEAR(hh, search->cursors);
	arena_finish(&search->arena);
}
