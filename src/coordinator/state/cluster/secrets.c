/* Users' secrets in the state machine. It stores envelopes and never opens one, so applying an entry does not depend on
 * the keys that a server has. */
#include "coordinator/state/cluster/secrets.h"

#include "base/memory.h"
#include "catalog/tables/secrets.h"
#include "coordinator/state/internal.h"

struct stored_secret {
	struct text *name;
	struct text *envelope;
	struct secret_version version;
	UT_hash_handle hh;
};

static struct stored_secret *find(const struct machine *machine, struct slice name)
{
	struct stored_secret *secret;
	HASH_FIND(hh, machine->secrets, name.data, name.size, secret);
	return secret;
}

static void forget(struct machine *machine, struct stored_secret *secret)
{
	if (secret == NULL)
		return;
	HASH_DELETE(hh, machine->secrets, secret);
	text_release(secret->name);
	text_release(secret->envelope);
	mem_free(secret);
}

static void remember(struct machine *machine, struct slice name, struct slice envelope, struct secret_version version)
{
	struct stored_secret *secret = mem_zero(sizeof *secret);
	forget(machine, find(machine, name));
	secret->name = text_create(name);
	secret->envelope = text_create(envelope);
	secret->version = version;
	HASH_ADD_KEYPTR(hh, machine->secrets, secret->name->data, name.size, secret);
}

struct slice machine_secret(const struct machine *machine, struct slice name)
{
	const struct stored_secret *secret = find(machine, name);
	return secret != NULL ? text_slice(secret->envelope) : SLICE("");
}

struct secret_version machine_secret_version(const struct machine *machine, struct slice name)
{
	const struct stored_secret *secret = find(machine, name);
	return secret != NULL ? secret->version : (struct secret_version){0};
}

struct slice machine_next_secret(const struct machine *machine, struct slice name)
{
	const struct stored_secret *next = name.size != 0 ? find(machine, name)->hh.next : machine->secrets;
	return next != NULL ? text_slice(next->name) : SLICE("");
}

size_t machine_secret_count(const struct machine *machine, struct slice name)
{
	size_t count = 0;
	for (const struct stored_secret *secret = machine->secrets; secret != NULL; secret = secret->hh.next)
		count += !is_ingress_secret(text_slice(secret->name)) &&
		         (machine->version < FEATURE_TEAM_LIMITS ||
		          slice_equal(name_prefix(text_slice(secret->name)), name_prefix(name)));
	return count;
}

const char *machine_secret_limit_owner(const struct machine *machine)
{
	return machine->version >= FEATURE_TEAM_LIMITS ? "namespace" : "cluster";
}

static void load_row(void *context, const struct catalog_secret *row)
{
	remember(context, row->name, row->envelope,
	         (struct secret_version){row->version, row->created_ms, row->updated_ms});
}

int secrets_load(struct machine *machine, struct error *error)
{
	int code = catalog_secrets(machine->catalog, load_row, machine);
	return code != 0 ? error_set(error, code, "the catalog cannot be read: %s", catalog_error(machine->catalog))
	                 : 0;
}

void secrets_release(struct machine *machine)
{
	while (machine->secrets != NULL)
		forget(machine, machine->secrets);
}

void secrets_forget_namespace(struct machine *machine, struct slice prefix)
{
	struct stored_secret *secret, *next;
	HASH_ITER (hh, machine->secrets, secret, next) {
		if (name_has_prefix(text_slice(secret->name), prefix))
			forget(machine, secret);
	}
	effect_add(machine, EFFECT_SECRETS_CHANGED, 0);
}

static int put(struct machine *machine, struct slice name, struct slice envelope, struct answer *ret_answer)
{
	if (find(machine, name) == NULL && !is_ingress_secret(name) &&
	    machine_secret_count(machine, name) >= USER_SECRETS_MAX) {
		*ret_answer = answer_error(ERR_LIMIT, "the %s has reached its limit of %d secrets; delete one",
		                           machine_secret_limit_owner(machine), USER_SECRETS_MAX);
		return 0;
	}
	struct catalog_secret row = {.name = name, .updated_ms = machine->now, .envelope = envelope};
	int code = catalog_secret_put(machine->catalog, &row);
	load_row(machine, &row);
	return code;
}

static int delete_secret(struct machine *machine, struct slice name, struct answer *ret_answer)
{
	if (find(machine, name) == NULL) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no secret \"%.*s\"", SLICE_ARGS(name));
		return 0;
	}
	forget(machine, find(machine, name));
	if (machine->version >= FEATURE_TEMPLATES)
		ret_answer->text = secret_users_warning(machine, name);
	return catalog_secret_delete(machine->catalog, name);
}

/* A backup from before this time may have values that only the old cluster secret opens. The id of that secret is in the
 * bytes 1 to 8 of the envelope, in little-endian order. */
static int note_rotation(struct machine *machine, struct slice old_envelope)
{
	struct buffer key = BUFFER_EMPTY;
	buffer_append_string(&key, "reencrypted_ms.");
	for (size_t i = 8; i > 0 && i < old_envelope.size; i--)
		buffer_format(&key, "%02x", (unsigned char)old_envelope.data[i]);
	int code = catalog_meta_set_number(machine->catalog, buffer_string(&key), (uint64_t)machine->now);
	buffer_finish(&key);
	return code;
}

int apply_secrets(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice name = to_slice(command->put_secret->name);
	effect_add(machine, EFFECT_SECRETS_CHANGED, 0);
	if (command_kind(command) == COMMAND_PUT_SECRET)
		return put(machine, name, to_slice(command->put_secret->envelope), ret_answer);
	if (command_kind(command) == COMMAND_DELETE_SECRET)
		return delete_secret(machine, name, ret_answer);
	int replaced = catalog_envelope_replace(machine->catalog, to_slice(command->put_secret->table), name,
	                                        to_slice(command->put_secret->previous),
	                                        to_slice(command->put_secret->envelope));
	if (replaced == 1 && slice_is(to_slice(command->put_secret->table), "secret"))
		remember(machine, name, to_slice(command->put_secret->envelope), machine_secret_version(machine, name));
	if (replaced == 1 && machine->version >= FEATURE_ROTATION_TIMES)
		return note_rotation(machine, to_slice(command->put_secret->previous));
	return replaced < 0 ? replaced : 0;
}
