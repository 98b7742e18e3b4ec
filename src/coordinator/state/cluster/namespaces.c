/* See namespaces.h. */
#include "coordinator/state/cluster/namespaces.h"

#include "catalog/tables/event_log.h"
#include "catalog/tables/namespaces.h"
#include "coordinator/state/jobs/internal.h"
#include "records/part.h"

/* Returns 1 if the namespace exists, and otherwise 0. Either way it may refuse the command. */
static int check(struct machine *machine, struct slice name, struct slice person, struct answer *ret_answer)
{
	struct buffer text = BUFFER_EMPTY;
	int exists = catalog_namespace_read(machine->catalog, name, &text);
	if (exists == 1 && !slice_equal(slice_of(buffer_string(&text)), person))
		*ret_answer = answer_error(ERR_DENIED, "permission denied: the namespace %.*s belongs to another user",
		                           SLICE_ARGS(name));
	else if (exists == 0 && namespace_is_personal(name) && person.size == 0)
		*ret_answer = answer_error(
			ERR_INVALID,
			"only a personal token can create a namespace that begins with " NAMESPACE_OF_PERSON);
	else if (exists == 0 && (exists = catalog_namespace_find_clash(machine->catalog, name, &text)) == 0 &&
	         text.size != 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "cannot create the namespace %.*s, because the cluster has %s that begin "
		                           "with that name and a tilde; choose another name",
		                           SLICE_ARGS(name), buffer_string(&text));
	buffer_finish(&text);
	return exists;
}

int apply_in_namespace(struct machine *machine, const Log__Entry *command,
                       int (*apply)(struct machine *, const Log__Entry *, struct answer *, struct error *),
                       struct answer *ret_answer, struct error *error)
{
	struct slice name = name_namespace(to_slice(command->prefix));
	int exists = check(machine, name, to_slice(command->person), ret_answer);
	if (exists < 0)
		return error_set(error, exists, "the catalog cannot be read: %s", catalog_error(machine->catalog));
	int code = ret_answer->code == 0 ? apply(machine, command, ret_answer, error) : 0;
	if (code != 0 || exists || ret_answer->code != 0)
		return code;
	code = catalog_namespace_insert(machine->catalog, name, to_slice(command->person));
	return code == 0 ? 0
	                 : error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
}

/* Definitions, builds and ended jobs stay, as they do everywhere. A new namespace would take them for its own, so `check`
 * then refuses the name. */
int apply_delete_namespace(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice name = to_slice(command->delete_namespace->name);
	struct slice ignored = slice_of(machine->version >= FEATURE_COMPOSE_MODE ? COMPOSE_MODE_KEY : "");
	struct buffer what = BUFFER_EMPTY;
	int code = catalog_namespace_read(machine->catalog, name, NULL);
	if (code == 0) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no namespace %.*s", SLICE_ARGS(name));
	} else if (code == 1 && (code = jobs_flush(machine)) == 0 &&
	           (code = catalog_namespace_find_content(machine->catalog, name, ignored, &what)) == 0) {
		if (what.size != 0)
			*ret_answer = answer_error(ERR_CONFLICT, "the namespace %.*s still has %s; delete them first",
			                           SLICE_ARGS(name), buffer_string(&what));
		else if ((code = catalog_events_delete_namespace(machine->catalog, name)) == 0)
			code = catalog_namespace_delete(machine->catalog, name);
	}
	buffer_finish(&what);
	return code;
}
