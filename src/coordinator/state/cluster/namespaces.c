/* See namespaces.h. */
#include "coordinator/state/cluster/namespaces.h"

#include "catalog/tables/namespaces.h"
#include "coordinator/state/cluster/namespace_deletion.h"
#include "coordinator/state/jobs/internal.h"
#include "records/part.h"

/* `default` can have a key or a queue with a tilde, but no such secret or volume. Those are left from a deleted namespace. */
static bool is_left_over(struct slice what)
{
	return slice_is(what, "secrets") || slice_is(what, "volumes") || slice_is(what, LEFT_DEFINITIONS);
}

int namespace_name_is_used(struct catalog *catalog, struct slice name)
{
	struct buffer what = BUFFER_EMPTY;
	int code = catalog_namespace_has_definitions(catalog, name);
	if (code == 0 && !slice_is(name, NAMESPACE_DEFAULT) &&
	    (code = catalog_namespace_find_content(catalog, name, SLICE(""), &what)) == 0)
		code = what.size != 0;
	buffer_finish(&what);
	return code;
}

/* Returns 1 if the namespace exists, and otherwise 0. Either way it may refuse the command. */
static int check(struct machine *machine, struct slice name, struct slice person, struct answer *ret_answer)
{
	struct buffer text = BUFFER_EMPTY;
	int exists = machine_is_deleting(machine, name);
	if (exists == 1)
		*ret_answer = answer_error(ERR_CONFLICT, NAMESPACE_IS_BEING_DELETED, SLICE_ARGS(name));
	if (exists != 0)
		return exists;
	exists = catalog_namespace_read(machine->catalog, name, &text);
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
		                           "with that name and a tilde; choose another name%s",
		                           SLICE_ARGS(name), buffer_string(&text),
		                           machine->version >= FEATURE_FULL_DELETE && is_left_over(buffer_slice(&text))
		                                   ? ", or remove them with `clusterctl namespace delete`"
		                                   : "");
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

/* Returns 1 if there is something to delete: a namespace, or the definitions, secrets and volumes that release 0.11 has
 * stored without one. The other things with the prefix of such a name belong to `default`, so they are never deleted. */
static int check_deletion(struct machine *machine, const Log__DeleteNamespace *command, struct answer *ret_answer)
{
	struct slice name = to_slice(command->name);
	struct buffer what = BUFFER_EMPTY;
	int exists = catalog_namespace_read(machine->catalog, name, NULL);
	int code = exists == 0 && machine->version >= FEATURE_FULL_DELETE
	                   ? namespace_name_is_used(machine->catalog, name)
	                   : exists;
	if (code == 0)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no namespace %.*s", SLICE_ARGS(name));
	if (code != 1 || (exists && command->with_content))
		return code;
	bool ignores_mode = exists && machine->version >= FEATURE_COMPOSE_MODE;
	if ((code = jobs_flush(machine)) == 0)
		code = catalog_namespace_find_content(machine->catalog, name,
		                                      slice_of(ignores_mode ? COMPOSE_MODE_KEY : ""), &what);
	bool is_own = exists || is_left_over(buffer_slice(&what));
	if (what.size != 0 && is_own && !command->with_content)
		*ret_answer = answer_error(ERR_CONFLICT, "the namespace %.*s still has %s; delete them first",
		                           SLICE_ARGS(name), buffer_string(&what));
	else if (what.size != 0 && !is_own)
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"cannot free the name %.*s, because the namespace default has %s that begin with "
			"that name and a tilde",
			SLICE_ARGS(name), buffer_string(&what));
	buffer_finish(&what);
	if (code == 0 && ret_answer->code == 0 && !exists) /* The row keeps `default` from making more of them. */
		code = catalog_namespace_insert(machine->catalog, name, SLICE(""));
	return code != 0 ? code : ret_answer->code == 0;
}

/* The entries of release 0.11 delete only the row. The definitions stay, so `check` then refuses the name. */
int apply_delete_namespace(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	const Log__DeleteNamespace *body = command->delete_namespace;
	struct slice name = to_slice(body->name);
	if (body->continues || body->finishes)
		return deletion_continue(machine, body, &(struct error){});
	int code = machine_is_deleting(machine, name);
	if (code != 0)
		return code < 0 ? code : 0;
	if ((code = check_deletion(machine, body, ret_answer)) != 1)
		return code;
	struct slice author = command->audit != nullptr ? to_slice(command->audit->token) : SLICE("");
	return machine->version >= FEATURE_FULL_DELETE ? deletion_begin(machine, name, author)
	                                               : catalog_namespace_delete(machine->catalog, name);
}
