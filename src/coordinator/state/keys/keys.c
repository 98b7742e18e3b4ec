#include "coordinator/state/keys/internal.h"

#include "coordinator/state/jobs/task_ends.h"

#include <inttypes.h>

/* Keys and their values. The version of a key is the log index of its last change: it never comes twice, whatever happens to
 * the key, and so it is a fencing token. What has changed is kept for a while, for those who watch. */

#define CHANGES_DROPPED 256 /* of those that need not be kept any more, in one command; and kept beyond the settings */

/* --- life ---------------------------------------------------------------------------------------------------------- */

int keys_load(struct machine *machine, struct error *error)
{
	struct catalog_change first = {0};
	struct catalog_change last = {0};
	int code = catalog_changes_kept(machine->catalog, &first, &last);
	if (code < 0)
		return error_set(error, code, "the changes of keys cannot be read from the catalog: %s",
		                 catalog_error(machine->catalog));
	machine->changes.first = first.seq;
	machine->changes.last = last.seq;
	machine->changes.first_bytes = first.bytes;
	machine->changes.last_bytes = last.bytes;
	machine->changes.last_version = last.key.version;
	return 0;
}

/* --- changes ------------------------------------------------------------------------------------------------------- */

struct dropping {
	const struct machine *machine;
	uint64_t count;
	uint64_t cut;       /* seq of the first one that stays */
	uint64_t cut_bytes;
	uint64_t compacted; /* version of the last one that goes */
};

static int find_cut(void *context, const struct catalog_change *change)
{
	struct dropping *dropping = context;
	const struct key_changes *changes = &dropping->machine->changes;
	const struct machine_settings *settings = &dropping->machine->settings;
	dropping->cut = change->seq;
	dropping->cut_bytes = change->bytes;
	if (dropping->count++ == CHANGES_DROPPED || change->seq == changes->last)
		return 1;
	if (changes->last - change->seq < settings->changes_kept &&
	    changes->last_bytes - change->bytes <= settings->change_bytes_kept)
		return 1;
	dropping->compacted = change->key.version;
	return 0;
}

int changes_drop(struct machine *machine)
{
	struct key_changes *changes = &machine->changes;
	if (changes->last - changes->first < machine->settings.changes_kept + CHANGES_DROPPED &&
	    changes->last_bytes - changes->first_bytes <= machine->settings.change_bytes_kept)
		return 0;
	struct dropping dropping = {.machine = machine, .cut = changes->first, .compacted = changes->compacted};
	int code = catalog_change_sizes(machine->catalog, changes->first, find_cut, &dropping);
	if (code < 0)
		return code;
	changes->first = dropping.cut;
	changes->first_bytes = dropping.cut_bytes;
	changes->compacted = dropping.compacted;
	return catalog_changes_delete(machine->catalog, dropping.cut);
}

static struct catalog_change next_change(struct machine *machine, const struct catalog_key *key)
{
	struct key_changes *changes = &machine->changes;
	struct catalog_change change = {
		.seq = changes->last + 1,
		.key = *key,
		.bytes = changes->last_bytes + key->key.size + key->value.size,
	};
	struct effect *effect = effect_add(machine, EFFECT_KEY_CHANGED, 0);
	effect->key = text_create(key->key);
	effect->seq = key->version;
	changes->last = change.seq;
	changes->last_bytes = change.bytes;
	changes->last_version = key->version;
	if (changes->first == 0) {
		changes->first = change.seq;
		changes->first_bytes = change.bytes;
	}
	return change;
}

static int note_change(struct machine *machine, const struct catalog_key *key)
{
	struct catalog_change change = next_change(machine, key);
	return catalog_change_append(machine->catalog, &change);
}

/* --- writing ------------------------------------------------------------------------------------------------------- */

static int key_write(struct machine *machine, const Log__Write *write, const struct catalog_key *before)
{
	struct catalog_key after = {
		.key = to_slice(write->key),
		.value = to_slice(write->value),
		.version = machine->applied_index,
		.lease = write->lease,
		.created = before->version != 0 ? before->created : machine->applied_index,
	};
	int code = catalog_key_put(machine->catalog, &after);
	if (code == 0 && before->lease != write->lease)
		code = lease_rebind(machine, to_slice(write->key), before->lease, write->lease);
	if (code == 0)
		code = note_change(machine, &after);
	return code == 0 && before->version == 0 && after.lease != 0 ? elections_key_created(machine, after.key, after.lease) : code;
}

/* A put without a lease does not depend on the key's former state. */
int key_set(struct machine *machine, struct slice key, struct slice value)
{
	struct catalog_key after = {.key = key, .value = value, .version = machine->applied_index};
	struct catalog_change change = next_change(machine, &after);
	return catalog_key_set(machine->catalog, &change);
}

int key_delete(struct machine *machine, struct slice key, const struct catalog_key *before)
{
	struct catalog_key after = {.key = key, .version = machine->applied_index, .created = before->created};
	int code = catalog_key_delete(machine->catalog, key);
	if (code == 0 && before->lease != 0)
		code = lease_rebind(machine, key, before->lease, 0);
	return code == 0 ? note_change(machine, &after) : code;
}

int key_remove(struct machine *machine, struct slice key, const struct catalog_key *before)
{
	int code = key_delete(machine, key, before);
	if (code == 0)
		code = elections_key_removed(machine, key, before->created);
	return code == 0 ? jobs_key_removed(machine, key) : code;
}

/* Those that are not there have version 0. */
int key_stat(struct machine *machine, struct slice key, struct catalog_key *ret_key)
{
	*ret_key = (struct catalog_key){0};
	int code = catalog_key_stat(machine->catalog, key, ret_key);
	return code < 0 ? code : 0;
}

static struct answer answer_condition(struct slice key, uint64_t wanted, uint64_t found)
{
	int shown = key.size < 200 ? (int)key.size : 200;
	struct answer answer;
	if (found == 0)
		answer = answer_error(ERR_CONFLICT, "there is no key \"%.*s\", where version %" PRIu64 " is expected", shown,
		                      key.data, wanted);
	else if (wanted == 0)
		answer = answer_error(ERR_CONFLICT, "key \"%.*s\" exists already, with version %" PRIu64, shown, key.data, found);
	else
		answer = answer_error(ERR_CONFLICT, "key \"%.*s\" has version %" PRIu64 ", not %" PRIu64, shown, key.data, found,
		                      wanted);
	answer.number = found;
	return answer;
}

static struct answer answer_no_lease(uint64_t lease)
{
	return answer_error(ERR_NOT_FOUND, "there is no lease %" PRIu64 ": it was never granted, or has ended", lease);
}

static bool is_plain(const Log__Entry *put)
{
	return !put->put->conditional && put->put->lease == 0;
}

bool machine_applies_in_memory(const struct machine *machine, uint64_t term, const Log__Entry *command)
{
	return command_kind(command) == COMMAND_PUT && is_plain(command) && command->idempotency_key.len == 0 &&
	       term == machine->applied_term && command->machine_version <= machine->version &&
	       catalog_change_in_memory(machine->catalog, machine->changes.first);
}

int apply_put(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct catalog_key before;
	Log__Write write = LOG_WRITE(.key = command->put->key, .value = command->put->value,
	                             .lease = command->put->lease);
	if (is_plain(command)) {
		ret_answer->number = machine->applied_index;
		int set = key_set(machine, to_slice(write.key), to_slice(write.value));
		return set == 0 ? changes_drop(machine) : set;
	}
	int code = key_stat(machine, to_slice(write.key), &before);
	if (code != 0)
		return code;
	if (command->put->conditional && command->put->version != before.version) {
		*ret_answer = answer_condition(to_slice(write.key), command->put->version, before.version);
		return 0;
	}
	if (write.lease != 0 && !lease_holds(machine, write.lease)) {
		*ret_answer = answer_no_lease(write.lease);
		return 0;
	}
	ret_answer->number = machine->applied_index;
	code = key_write(machine, &write, &before);
	return code == 0 ? changes_drop(machine) : code;
}

int apply_delete_key(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice key = to_slice(command->delete_key->key);
	struct catalog_key before;
	int code = key_stat(machine, key, &before);
	if (code != 0)
		return code;
	if (command->delete_key->conditional && command->delete_key->version != before.version) {
		*ret_answer = answer_condition(key, command->delete_key->version, before.version);
		return 0;
	}
	if (before.version == 0) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no key \"%.*s\"", key.size < 200 ? (int)key.size : 200, key.data);
		return 0;
	}
	ret_answer->number = machine->applied_index;
	code = key_remove(machine, key, &before);
	return code == 0 ? changes_drop(machine) : code;
}

/* --- transactions -------------------------------------------------------------------------------------------------- */

static int compare(struct machine *machine, const Log__Entry *command, bool *ret_equal)
{
	*ret_equal = true;
	for (size_t i = 0; i < command->transact->n_comparisons; i++) {
		struct catalog_key found;
		int code = key_stat(machine, to_slice(command->transact->comparisons[i]->key), &found);
		if (code != 0)
			return code;
		if (found.version != command->transact->comparisons[i]->version)
			*ret_equal = false;
	}
	return 0;
}

static int write_all(struct machine *machine, Log__Write *const *writes, size_t count)
{
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		struct catalog_key before;
		if (!writes[i]->remove && writes[i]->lease == 0) {
			code = key_set(machine, to_slice(writes[i]->key), to_slice(writes[i]->value));
			continue;
		}
		code = key_stat(machine, to_slice(writes[i]->key), &before);
		if (code == 0 && !writes[i]->remove)
			code = key_write(machine, writes[i], &before);
		else if (code == 0 && before.version != 0)
			code = key_remove(machine, to_slice(writes[i]->key), &before);
	}
	return code;
}

/* All comparisons are made before anything is written; keys that a branch deletes need not be there. A lease that has ended
 * refuses the whole branch. */
int apply_transact(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	bool equal;
	int code = compare(machine, command, &equal);
	if (code != 0)
		return code;
	Log__Write *const *writes = equal ? command->transact->writes : command->transact->otherwise;
	size_t count = equal ? command->transact->n_writes : command->transact->n_otherwise;
	for (size_t i = 0; i < count; i++) {
		if (!writes[i]->remove && writes[i]->lease != 0 && !lease_holds(machine, writes[i]->lease)) {
			*ret_answer = answer_no_lease(writes[i]->lease);
			return 0;
		}
	}
	ret_answer->number = machine->applied_index;
	ret_answer->existed = equal;
	code = write_all(machine, writes, count);
	return code == 0 && count != 0 ? changes_drop(machine) : code;
}

/* --- reading ------------------------------------------------------------------------------------------------------- */

uint64_t machine_compacted(const struct machine *machine)
{
	return machine->changes.compacted;
}

int machine_changes_from(const struct machine *machine, uint64_t version, uint64_t *ret_seq)
{
	const struct key_changes *changes = &machine->changes;
	if (version <= changes->compacted)
		return ERR_COMPACTED;
	if (changes->last == 0 || version > changes->last_version)
		return 0;
	int code = catalog_change_find(machine->catalog, changes->first, changes->last, version, ret_seq);
	return code == 0 ? 1 : code;
}
