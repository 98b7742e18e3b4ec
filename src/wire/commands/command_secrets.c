/* Encodes and decodes the commands of secrets. All three use one message. */
#include "wire/commands/command_secrets.h"

#include "base/utf8.h"
#include "wire/bytes.h"
#include "wire/crypto/user_secret.h"

void command_secrets_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	Clusterd__Log__SecretChange *change = arena_alloc(arena, sizeof *change);
	clusterd__log__secret_change__init(change);
	change->name = to_bytes(command->secret.name);
	change->envelope = to_bytes(command->secret.envelope);
	change->table = to_bytes(command->secret.table);
	change->previous = to_bytes(command->secret.previous);
	entry->put_secret = change; /* The members of the union have the same type. */
}

bool command_secrets_has(const Clusterd__Log__Entry *entry)
{
	return entry->command_case >= CLUSTERD__LOG__ENTRY__COMMAND_PUT_SECRET &&
	       entry->command_case <= CLUSTERD__LOG__ENTRY__COMMAND_REENCRYPT;
}

int command_secrets_decode(const Clusterd__Log__Entry *entry, struct command *command, struct error *error)
{
	const Clusterd__Log__SecretChange *change = entry->put_secret;
	struct slice name = command->secret.name = to_slice(change->name);
	struct slice table = command->secret.table = to_slice(change->table);
	command->secret.envelope = to_slice(change->envelope);
	command->secret.previous = to_slice(change->previous);
	bool valid = envelope_key_id(command->secret.envelope) != 0;
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_PUT_SECRET) {
		command->kind = COMMAND_PUT_SECRET;
		valid = valid && (user_secret_name_is_valid(name) || is_ingress_secret(name));
	} else if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_DELETE_SECRET) {
		command->kind = COMMAND_DELETE_SECRET;
		valid = user_secret_name_is_valid(name) || is_ingress_secret(name);
	} else {
		command->kind = COMMAND_REENCRYPT;
		valid = valid && utf8_is_text(name) &&
		        (slice_is(table, "secret") || slice_is(table, "token") ||
		         slice_is(table, PERSONAL_INPUT_PURPOSE)) &&
		        change->previous.len == ENVELOPE_OVERHEAD;
	}
	return valid ? 0 : error_set(error, ERR_CORRUPT, "a log entry has an invalid change of a secret");
}
