/* Checks log entries before the state machine reads them. Most rules stand beside their fields in proto/log.proto, and are
 * generated into log_checks.h. The functions here are those that a message names with "checked by". */
#include "wire/commands/validation.h"

#include "base/json.h"
#include "base/utf8.h"
#include "records/file_mention.h"
#include "records/part.h"
#include "wire/crypto/credential.h"
#include "wire/crypto/digest.h"
#include "wire/crypto/envelope.h"
#include "wire/crypto/token.h"
#include "wire/crypto/user_secret.h"

#include <inttypes.h>

static bool is_json(ProtobufCBinaryData bytes)
{
	return json_check(to_slice(bytes), NULL) == 0;
}

static bool is_envelope(ProtobufCBinaryData bytes)
{
	return envelope_key_id(to_slice(bytes)) != 0;
}

static bool is_secret_name(ProtobufCBinaryData name)
{
	return user_secret_name_is_valid(to_slice(name)) || is_ingress_secret(to_slice(name));
}

static bool reencryption_is_valid(const Log__SecretChange *change)
{
	struct slice table = to_slice(change->table);
	return is_envelope(change->envelope) && utf8_is_text(to_slice(change->name)) &&
	       (slice_is(table, "secret") || slice_is(table, "token") || slice_is(table, PERSONAL_INPUT_PURPOSE)) &&
	       change->previous.len == ENVELOPE_OVERHEAD;
}

/* Three commands share the message SecretChange, so only the entry knows its rules. */
static bool entry_is_valid(const Log__Entry *entry)
{
	if (name_short(to_slice(entry->prefix)).size != 0)
		return false;
	if (command_kind(entry) == COMMAND_PUT_SECRET)
		return is_secret_name(entry->put_secret->name) && is_envelope(entry->put_secret->envelope);
	if (command_kind(entry) == COMMAND_DELETE_SECRET)
		return is_secret_name(entry->delete_secret->name);
	return command_kind(entry) != COMMAND_REENCRYPT || reencryption_is_valid(entry->reencrypt);
}

static bool part_is_valid(const Log__Part *part)
{
	return part->kind != PART_TOKEN || part->value.len > TOKEN_IDENTITY_SIZE;
}

static bool problems_are_valid(const Log__Problems *problems)
{
	return (problems->acknowledged_until_ms == 0 || problems->n_rows == 1) &&
	       (problems->workflow.len == 0 || is_json(problems->args));
}

static bool token_is_valid(const Log__Token *token)
{
	enum token_role role;
	struct token_scope scope;
	if (token->login_expires_ms != 0)
		return token->identity.len == TOKEN_IDENTITY_SIZE;
	if (token_name_check(to_slice(token->name), NULL) != 0)
		return false;
	return token->role.len == 0 || (token_scope_parse(to_slice(token->role), to_slice(token->workflows),
	                                                  to_slice(token->keys), &role, &scope, NULL) == 0 &&
	                                token_user_parse(role, to_slice(token->user), &scope, NULL) == 0 &&
	                                token_namespace_parse(to_slice(token->namespace_name), &scope, NULL) == 0 &&
	                                token->identity.len == TOKEN_IDENTITY_SIZE &&
	                                token->envelope.len == TOKEN_KEY_SIZE + ENVELOPE_OVERHEAD);
}

static bool batch_is_valid(const Log__ChunkBatch *batch)
{
	return is_json(batch->values) && json_kind(to_slice(batch->values)) == JSON_ARRAY;
}

static bool claim_is_valid(const Log__ClaimFile *claim)
{
	return digest_is_hex(to_slice(claim->hash));
}

static bool files_are_valid(const Log__StoredFiles *files)
{
	bool valid = files->prefixes.len == files->n_sizes * STORED_FILE_PREFIX_DIGITS;
	for (size_t i = 0; i < files->prefixes.len && valid; i++)
		valid = file_is_hash_digit((char)files->prefixes.data[i]);
	return valid;
}

static bool proof_is_valid(const Log__OpenSession *session)
{
	return session->proof.len == 0 || session->proof.len == SESSION_PROOF_SIZE;
}

static bool awaited_is_valid(const Log__ProjectChange *change)
{
	return change->awaited.len == 0 || is_json(change->awaited);
}

static bool has_one_form(const Log__Results *results)
{
	return results->ref == 0 || results->n_returned == 0;
}

static bool numbers_are_whole(const Log__Assigned *assigned)
{
	return assigned->n_numbers % ASSIGNMENT_NUMBERS == 0 && (assigned->n_numbers == 0 || assigned->n_calls == 0);
}

static bool personal_job_is_valid(const Log__PersonalJob *job)
{
	return personal_check_owner(to_slice(job->owner), NULL) == 0 &&
	       personal_check_label(to_slice(job->label), NULL) == 0 && is_envelope(job->envelope);
}

static bool times_are_valid(const Log__JobControl *control)
{
	bool valid = true;
	for (size_t i = 0; i < control->n_times && valid; i++)
		valid = control->times[i] != 0 && control->times[i] <= INT64_MAX;
	return valid;
}

static bool publication_is_valid(const Log__Publish *publish)
{
	return publish->kind != TOPIC_ANY && (publish->part == 0 || publish->part < publish->partitions);
}

static bool is_within(uint64_t value, uint64_t low, uint64_t high)
{
	return value >= low && value <= high;
}

static int refuse_command(struct error *error)
{
	return error_set(error, ERR_VERSION,
	                 "a log entry has a command that this version of clusterd does not support");
}

/* The generated functions consist of these statements. A negative number is above every range. */
#define CHECK_ENUM(field, value, end) \
	if ((value) >= (end))         \
	return error_set(error, ERR_VERSION, "a log entry has the unknown value %" PRIu32 " in %s", value, field)
#define CHECK_RANGE(field, value, low, high)                                                                          \
	if (!is_within((uint64_t)(value), low, high))                                                                 \
	return error_set(error, ERR_CORRUPT, "a log entry has an invalid %s: its value or length is %" PRIu64, field, \
	                 (uint64_t)(value))
#define CHECK_TEXT(field, bytes) CHECK_WHOLE(field, utf8_is_text(to_slice(bytes)))
#define CHECK_WHOLE(name, is_valid) \
	if (!(is_valid))            \
	return error_set(error, ERR_CORRUPT, "a log entry has an invalid %s", name)
#define CHECK_EACH(check, messages, count)              \
	for (size_t i = 0; i < (size_t)(count); i++) {  \
		int code = check((messages)[i], error); \
		if (code != 0)                          \
			return code;                    \
	}

#include "proto/log_checks.h"

int command_validate(const Log__Entry *entry, struct error *error)
{
	if (entry->machine_version == 0 || entry->machine_version > MACHINE_VERSION)
		return error_set(
			error, ERR_VERSION,
			"a log entry requires state machine version %u; this clusterd supports versions up to %u",
			entry->machine_version, MACHINE_VERSION);
	int code = check_command(entry, error);
	return code != 0 ? code : check_entry(entry, error);
}

/* The build fails if log.proto disagrees with the C code. */
#define ASSERT_FIELD(message, name, number, since, type) \
	_Static_assert((since) <= MACHINE_VERSION, #message "." #name " in log.proto is newer than MACHINE_VERSION");
#define ASSERT_VALUE(type, name, number, since)                                                          \
	_Static_assert((since) <= MACHINE_VERSION, #name " in log.proto is newer than MACHINE_VERSION"); \
	_Static_assert((name) == (number), #name " has another number in log.proto");
#define ASSERT_ENUM(type, end, count) \
	_Static_assert((end) == (count), "add the new value to " #type " in log.proto, with its first version");
LOG_FIELDS(ASSERT_FIELD)
LOG_VALUES(ASSERT_VALUE)
LOG_ENUMS(ASSERT_ENUM)
