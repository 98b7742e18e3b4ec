/* Passes keys between instances.
 *
 * An instance that is cleaning up loses its key to a new one, which waits for it. A row of instance_parent with the
 * reference 0 records that. If the new one is cancelled meanwhile, the key goes back, so that the next start finds the
 * clean-up too.
 *
 * A failed instance that has lost its key remembers it in an event, and takes it back when it is retried. A signal or a
 * request may start a successor at once, and a busy one never ends. A function is then retried beside it, without the key. */
#include "coordinator/state/instances/instance_keys.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "catalog/tables/code.h"
#include "catalog/tables/control.h"

#include <inttypes.h>

#define OWN_START 0 /* in place of the reference of an operation */

static int remember_key(struct machine *machine, uint64_t id, struct slice key, bool to_signal)
{
	struct buffer *detail = &machine->detail;
	buffer_clear(detail);
	buffer_append_string(detail, "{\"key\":");
	json_quote(detail, key);
	buffer_append_string(detail, to_signal && machine->version >= FEATURE_ROUNDS ? ",\"to_signal\":true}" : "}");
	return history(machine, id, "key_released", 0, buffer_slice(detail));
}

/* Sets `ret_finished` if it is not NULL. */
static int release_key(struct machine *machine, uint64_t holder, bool to_signal, bool *ret_finished)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, holder, &row);
	if (code != 0)
		return code;
	if (ret_finished != NULL)
		*ret_finished = row.finished_ms != 0;
	if (machine->version >= FEATURE_ORDERED_RETRIES && slice_is(row.state, "failed"))
		code = remember_key(machine, holder, row.key, to_signal);
	return code != 0 ? code : catalog_instance_drop_key(machine->catalog, holder);
}

int instance_key_pass_on(struct machine *machine, uint64_t holder, bool to_signal)
{
	const struct catalog_link link = {.child = holder, .parent = machine->next_instance, .ref = OWN_START};
	bool finished = true;
	int code = release_key(machine, holder, to_signal, &finished);
	if (code != 0 || finished || machine->version < FEATURE_ORDERED_RETRIES)
		return code;
	machine->code.links = LINKS_SOME;
	return catalog_link_put(machine->catalog, &link);
}

/* Sets `*id` to 0 if that instance has finished or is gone. */
static int keep_if_unfinished(struct machine *machine, uint64_t *id)
{
	struct catalog_instance row;
	int code = *id != 0 ? catalog_instance_read(machine->catalog, *id, &row) : ERR_NOT_FOUND;
	if (code != 0 || row.finished_ms != 0)
		*id = 0;
	return code == ERR_NOT_FOUND ? 0 : code;
}

static bool may_have_links(const struct machine *machine)
{
	return machine->version >= FEATURE_ORDERED_RETRIES && machine->code.links != LINKS_NONE;
}

int instance_key_predecessor(struct machine *machine, uint64_t id, uint64_t *ret_predecessor)
{
	struct catalog_link link = {0};
	int code = may_have_links(machine) ? catalog_link_of_parent(machine->catalog, id, OWN_START, &link) : 0;
	*ret_predecessor = link.child;
	return code != 0 ? code : keep_if_unfinished(machine, ret_predecessor);
}

/* Appends the key of an instance. */
static int read_key(struct machine *machine, uint64_t id, struct buffer *out)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == 0)
		buffer_append_slice(out, row.key);
	return code;
}

static int give_back(struct machine *machine, uint64_t id, uint64_t predecessor)
{
	struct buffer key = BUFFER_EMPTY;
	int code = read_key(machine, id, &key);
	if (code == 0)
		code = catalog_instance_drop_key(machine->catalog, id);
	if (code == 0)
		code = catalog_instance_set_key(machine->catalog, predecessor, buffer_slice(&key));
	buffer_finish(&key);
	return code;
}

static int remember_if_failed(struct machine *machine, uint64_t id, uint64_t successor)
{
	struct buffer key = BUFFER_EMPTY;
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == 0 && slice_is(row.state, "failed") && (code = read_key(machine, successor, &key)) == 0)
		code = remember_key(machine, id, buffer_slice(&key), false);
	buffer_finish(&key);
	return code;
}

/* The links come in the order of their ids, and only the newest successor can be unfinished. */
static void note_successor(void *context, const struct catalog_link *link)
{
	if (link->ref == OWN_START)
		*(uint64_t *)context = link->parent;
}

int instance_key_finished(struct machine *machine, uint64_t id, uint64_t *ret_successor)
{
	uint64_t predecessor = 0;
	*ret_successor = 0;
	int code = instance_key_predecessor(machine, id, &predecessor);
	if (code != 0 || !may_have_links(machine))
		return code;
	if (predecessor != 0)
		return give_back(machine, id, predecessor);
	code = catalog_links_of_child(machine->catalog, id, note_successor, ret_successor);
	if (code == 0)
		code = keep_if_unfinished(machine, ret_successor);
	return code != 0 || *ret_successor == 0 ? code : remember_if_failed(machine, id, *ret_successor);
}

/* --- retries --- */

struct lost_key {
	struct buffer key; /* It is empty if the instance has lost none. */
	uint64_t holder;
	bool is_running; /* The holder has not finished. */
	bool to_signal;  /* A start with a signal or a request has taken the key. */
	bool is_shared;  /* The instance may run beside the holder. */
};

static int find_holder(struct machine *machine, struct slice workflow, uint32_t version, struct lost_key *lost)
{
	const struct definition *own = registry_find(machine->registry, workflow, version);
	int found = catalog_instance_by_key(machine->catalog, buffer_slice(&lost->key), own->name, &lost->holder);
	if (found != 0 && found != ERR_CONFLICT)
		return found == ERR_NOT_FOUND ? 0 : found;
	uint64_t unfinished = lost->holder;
	int code = keep_if_unfinished(machine, &unfinished);
	lost->is_running = unfinished != 0;
	lost->is_shared = lost->is_running && lost->to_signal && found == 0 && own->duties != NULL;
	return code;
}

/* The caller finishes the key. */
static int find_lost(struct machine *machine, uint64_t id, struct lost_key *lost)
{
	struct buffer detail = BUFFER_EMPTY;
	struct catalog_instance row;
	if (machine->version < FEATURE_ORDERED_RETRIES)
		return 0;
	int code = catalog_key_release(machine->catalog, id, machine->version >= FEATURE_ROUNDS, &detail);
	if (code == 0 && detail.size != 0 && (code = catalog_instance_read(machine->catalog, id, &row)) == 0 &&
	    row.key.data == NULL && !slice_is(row.state, "expired")) {
		json_get_text(buffer_slice(&detail), "key", &lost->key);
		lost->to_signal = json_get_bool(buffer_slice(&detail), "to_signal");
		code = find_holder(machine, row.process, row.version, lost);
	}
	buffer_finish(&detail);
	return code == ERR_NOT_FOUND ? 0 : code;
}

int instance_key_find_lost(struct machine *machine, uint64_t id, struct buffer *key, uint64_t *ret_successor)
{
	struct lost_key lost = {.key = BUFFER_EMPTY};
	int code = find_lost(machine, id, &lost);
	buffer_append_slice(key, buffer_slice(&lost.key));
	*ret_successor = lost.is_shared ? lost.holder : 0;
	buffer_finish(&lost.key);
	return code;
}

int instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct lost_key lost = {.key = BUFFER_EMPTY};
	int code = find_lost(machine, id, &lost);
	if (code == 0 && lost.is_running && !lost.is_shared)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64 " cannot be retried while workflow %" PRIu64
		                           " runs with its key \"%.*s\"; wait for that one, or %s",
		                           id, lost.holder, SLICE_ARGS(buffer_slice(&lost.key)),
		                           machine->version < FEATURE_ROUNDS
		                                   ? "cancel it"
		                                   : "continue without the key by `workflow fork --from`");
	buffer_finish(&lost.key);
	return code;
}

int instance_key_take_back(struct machine *machine, uint64_t id)
{
	struct lost_key lost = {.key = BUFFER_EMPTY};
	int code = find_lost(machine, id, &lost);
	if (code == 0 && lost.holder != 0 && !lost.is_shared)
		code = release_key(machine, lost.holder, lost.to_signal, NULL);
	if (code == 0 && lost.key.size != 0 && !lost.is_shared)
		code = catalog_instance_set_key(machine->catalog, id, buffer_slice(&lost.key));
	buffer_finish(&lost.key);
	return code;
}
