/* Passes keys between instances.
 *
 * An instance that is cleaning up loses its key to a new one, which waits for it. A row of instance_parent with the
 * reference 0 records that. If the new one is cancelled meanwhile, the key goes back, so that the next start finds the
 * clean-up too.
 *
 * A failed instance that has lost its key remembers it in its last event, and takes it back when it is retried. */
#include "coordinator/state/instances/instance_keys.h"

#include "base/json.h"
#include "catalog/tables/code.h"
#include "catalog/tables/control.h"

#include <inttypes.h>

#define OWN_START 0 /* in place of the reference of an operation */

static int remember_key(struct machine *machine, uint64_t id, struct slice key)
{
	struct buffer *detail = &machine->detail;
	buffer_clear(detail);
	buffer_append_string(detail, "{\"key\":");
	json_quote(detail, key);
	buffer_append_char(detail, '}');
	return history(machine, id, "key_released", 0, buffer_slice(detail));
}

/* Sets `ret_finished` if it is not NULL. */
static int release_key(struct machine *machine, uint64_t holder, bool *ret_finished)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, holder, &row);
	if (code != 0)
		return code;
	if (ret_finished != NULL)
		*ret_finished = row.finished_ms != 0;
	if (machine->version >= FEATURE_ORDERED_RETRIES && slice_is(row.state, "failed"))
		code = remember_key(machine, holder, row.key);
	return code != 0 ? code : catalog_instance_drop_key(machine->catalog, holder);
}

int instance_key_pass_on(struct machine *machine, uint64_t holder)
{
	const struct catalog_link link = {.child = holder, .parent = machine->next_instance, .ref = OWN_START};
	bool finished = true;
	int code = release_key(machine, holder, &finished);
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
		code = remember_key(machine, id, buffer_slice(&key));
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

int instance_key_find_lost(struct machine *machine, uint64_t id, struct buffer *key, uint64_t *ret_holder)
{
	struct buffer detail = BUFFER_EMPTY;
	struct slice quoted;
	*ret_holder = 0;
	int code = machine->version >= FEATURE_ORDERED_RETRIES
	                   ? catalog_last_event_detail(machine->catalog, id, SLICE("key_released"), &detail)
	                   : 0;
	if (code == 0 && detail.size != 0 && json_member(buffer_slice(&detail), SLICE("key"), &quoted)) {
		json_unquote(key, quoted);
		code = catalog_instance_by_key(machine->catalog, buffer_slice(key), SLICE(""), ret_holder);
	}
	buffer_finish(&detail);
	return code == ERR_NOT_FOUND || code == ERR_CONFLICT ? 0 : code;
}

int instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t holder;
	int code = instance_key_find_lost(machine, id, &key, &holder);
	if (code == 0)
		code = keep_if_unfinished(machine, &holder);
	if (code == 0 && holder != 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64 " cannot be retried while workflow %" PRIu64
		                           " runs with its key \"%.*s\"; wait for that one, or cancel it",
		                           id, holder, SLICE_ARGS(buffer_slice(&key)));
	buffer_finish(&key);
	return code;
}

int instance_key_take_back(struct machine *machine, uint64_t id)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t holder;
	int code = instance_key_find_lost(machine, id, &key, &holder);
	if (code == 0 && holder != 0)
		code = release_key(machine, holder, NULL);
	if (code == 0 && key.size != 0)
		code = catalog_instance_set_key(machine->catalog, id, buffer_slice(&key));
	buffer_finish(&key);
	return code;
}
