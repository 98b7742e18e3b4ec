/* Encodes and decodes the commands about tokens, links and the owners of files, and the audit record that any log entry may carry. */
#include "wire/commands/command_access.h"

#include "base/utf8.h"
#include "wire/bytes.h"
#include "wire/crypto/credential.h"
#include "wire/crypto/digest.h"
#include "wire/crypto/envelope.h"

Clusterd__Log__Token *command_token_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__Token *message = arena_alloc(arena, sizeof *message);
	clusterd__log__token__init(message);
	message->name = to_bytes(command->token.name);
	message->role = to_bytes(command->token.role);
	message->ttl_ms = (uint64_t)command->token.ttl;
	message->identity = to_bytes(command->token.identity);
	message->envelope = to_bytes(command->token.envelope);
	message->workflows = to_bytes(command->token.workflows);
	message->keys = to_bytes(command->token.keys);
	message->user = to_bytes(command->token.user);
	return message;
}

int command_token_decode(const Clusterd__Log__Token *message, struct command *command, struct error *error)
{
	enum token_role role;
	struct token_scope scope;
	bool is_whole = token_scope_parse(to_slice(message->role), to_slice(message->workflows),
	                                  to_slice(message->keys), &role, &scope, NULL) == 0 &&
	                token_user_parse(role, to_slice(message->user), &scope, NULL) == 0 &&
	                message->identity.len == TOKEN_IDENTITY_SIZE &&
	                message->envelope.len == TOKEN_KEY_SIZE + ENVELOPE_OVERHEAD;
	if (token_name_check(to_slice(message->name), NULL) != 0 || message->ttl_ms > TOKEN_TTL_MAX ||
	    (message->role.len != 0 && !is_whole))
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid token");
	command->kind = COMMAND_TOKEN;
	command->token.name = to_slice(message->name);
	command->token.role = to_slice(message->role);
	command->token.ttl = (msec)message->ttl_ms;
	command->token.identity = to_slice(message->identity);
	command->token.envelope = to_slice(message->envelope);
	command->token.workflows = to_slice(message->workflows);
	command->token.keys = to_slice(message->keys);
	command->token.user = to_slice(message->user);
	return 0;
}

Clusterd__Log__RevokeLinks *command_revoke_links_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__RevokeLinks *message = arena_alloc(arena, sizeof *message);
	clusterd__log__revoke_links__init(message);
	message->target = to_bytes(command->revoke_links.target);
	return message;
}

int command_revoke_links_decode(const Clusterd__Log__RevokeLinks *message, struct command *command, struct error *error)
{
	if (message->target.len == 0 || !utf8_is_text(to_slice(message->target)))
		return error_set(error, ERR_CORRUPT, "a log entry revokes invalid links");
	command->kind = COMMAND_REVOKE_LINKS;
	command->revoke_links.target = to_slice(message->target);
	return 0;
}

Clusterd__Log__ClaimFile *command_claim_file_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__ClaimFile *message = arena_alloc(arena, sizeof *message);
	clusterd__log__claim_file__init(message);
	message->hash = to_bytes(command->claim_file.hash);
	message->owner = to_bytes(command->claim_file.owner);
	return message;
}

int command_claim_file_decode(const Clusterd__Log__ClaimFile *message, struct command *command, struct error *error)
{
	if (!digest_is_hex(to_slice(message->hash)) || !utf8_is_text(to_slice(message->owner)))
		return error_set(error, ERR_CORRUPT, "a log entry claims an invalid file");
	command->kind = COMMAND_CLAIM_FILE;
	command->claim_file.hash = to_slice(message->hash);
	command->claim_file.owner = to_slice(message->owner);
	return 0;
}

Clusterd__Log__Audit *command_audit_encode(const struct command_audit *audit, struct arena *arena)
{
	Clusterd__Log__Audit *message = arena_alloc(arena, sizeof *message);
	clusterd__log__audit__init(message);
	message->token = to_bytes(audit->token);
	message->action = to_bytes(audit->action);
	message->object = to_bytes(audit->object);
	return message;
}

static bool is_audit_text(ProtobufCBinaryData text)
{
	return text.len <= AUDIT_TEXT_MAX && utf8_is_text(to_slice(text));
}

int command_audit_decode(const Clusterd__Log__Audit *message, struct command_audit *ret_audit, struct error *error)
{
	if (!is_audit_text(message->token) || !is_audit_text(message->action) || !is_audit_text(message->object))
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid audit record");
	*ret_audit = (struct command_audit){to_slice(message->token), to_slice(message->action),
	                                    to_slice(message->object)};
	return 0;
}
