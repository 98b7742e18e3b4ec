/* See accounts.h. */
#include "coordinator/state/cluster/accounts.h"

#include "catalog/tables/jobs/policy.h"
#include "catalog/tables/namespaces.h"
#include "coordinator/state/jobs/internal.h"

static int find_remaining(struct machine *machine, struct slice user, struct buffer *what)
{
	char namespace[NAMESPACE_MAX + 1];
	int code = jobs_flush(machine);
	code = code != 0 ? code : catalog_account_find_use(machine->catalog, user, what);
	if (code != 0 || what->size != 0)
		return code;
	namespace_of_person(user, namespace);
	code = catalog_namespace_find_content(machine->catalog, slice_of(namespace), SLICE(""), what);
	if (what->size != 0)
		buffer_format(what, " in the namespace %s", namespace);
	return code;
}

int account_admit_token(struct machine *machine, const Log__Token *token, struct answer *ret_answer)
{
	struct slice user = to_slice(token->user);
	struct catalog_account known = {0};
	struct buffer what = BUFFER_EMPTY;
	int code = token->uid != 0 ? catalog_account_read(machine->catalog, user, &known) : 0;
	if (code != 0 || known.uid == token->uid)
		return code;
	if (known.uid != 0)
		code = find_remaining(machine, user, &what);
	if (what.size != 0)
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"%.*s now has the uid %u, but the earlier account of that name, with the uid %u, "
			"still has %s; remove what that account has left first",
			SLICE_ARGS(user), token->uid, known.uid, buffer_string(&what));
	else if (code == 0)
		code = catalog_account_put(
			machine->catalog, user,
			(struct catalog_account){token->uid, known.uid != 0 ? machine->next_job : 0});
	buffer_finish(&what);
	return code;
}

int apply_bind_account(struct machine *machine, const Log__BindAccount *binding)
{
	struct catalog_account known;
	int code = catalog_account_read(machine->catalog, to_slice(binding->user), &known);
	return code != 0 || known.uid != 0 ? code
	                                   : catalog_account_put(machine->catalog, to_slice(binding->user),
	                                                         (struct catalog_account){.uid = binding->uid});
}
