/* Applies the parts of a command (records/part.h). Whatever could refuse a part is checked before the command itself runs.
 * Each part is then applied as the command that a client would otherwise send, with the same row in the audit table. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_reader.h"
#include "catalog/tables/access.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "catalog/tables/jobs/parts.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/keys/audited_keys.h"
#include "records/part.h"
#include "workflow/jobs/backup_jobs.h"

#define IDENTITY_SIZE 16 /* The value of a token's part has the envelope of its key after this. */
#define REGISTRATION_OF(part)                                                                                         \
	ENTRY_REGISTER(.files = LOG_ONE(&LOG_SOURCE_FILE(.path = (part)->name, .text = (part)->value)), .n_files = 1, \
	               .registrar = (part)->registrar)

struct token_count {
	msec now;
	struct slice replaced;
	size_t valid;
};

static void count_token(void *context, const struct catalog_token *row)
{
	struct token_count *count = context;
	count->valid += (row->expires_ms == 0 || row->expires_ms > count->now) &&
	                !slice_equal(row->name, count->replaced);
}

/* The leader has not made the checks of a registration for this source, so it may define nothing else. */
static void check_tool(struct machine *machine, const Log__Part *part, struct error *refusal)
{
	struct registration registration;
	struct buffer diagnostics = BUFFER_EMPTY;
	if (register_command(machine, &REGISTRATION_OF(part), true, &registration, &diagnostics, refusal) == 0) {
		if (registration.count != 1 || registration.entries[0].definition->kind != DEFINITION_JOB ||
		    !slice_is(registration.entries[0].definition->name, BACKUP_TOOL_JOB))
			error_set(refusal, ERR_INVALID, "a part can register only the job " BACKUP_TOOL_JOB);
		registration_finish(&registration);
	}
	buffer_finish(&diagnostics);
}

static int check_volume(struct machine *machine, const Log__Part *part, struct error *refusal)
{
	const struct catalog_volume volume = {SLICE(SHARED_VOLUME_JOB), to_slice(part->name), 0};
	struct catalog_volume_row row;
	int code = catalog_volume_read(machine->catalog, &volume, &row);
	bool is_fixed = row.created;
	for (const struct job *job = machine->jobs; job != NULL && !is_fixed; job = job->hh.next)
		is_fixed = job->state != JOB_STOPPING && (task_has_volume(job->definition, 0, &volume) ||
		                                          task_has_volume(job_placed_definition(job), 0, &volume));
	if (code == 0 && is_fixed && !slice_is(to_slice(part->value), row.node))
		error_set(refusal, ERR_CONFLICT, "the volume %.*s already exists on %s",
		          SLICE_ARGS(to_slice(part->name)), row.node);
	return code == ERR_NOT_FOUND ? 0 : code;
}

static int check(struct machine *machine, const Log__Entry *command, struct error *refusal)
{
	size_t secrets = 0;
	size_t tokens = 0;
	int code = 0;
	for (size_t i = 0; i < command->n_parts && code == 0 && refusal->code == 0; i++) {
		const Log__Part *part = command->parts[i];
		if (part->kind == PART_SECRET && !is_ingress_secret(to_slice(part->name)) &&
		    machine_secret(machine, to_slice(part->name)).size == 0 &&
		    machine_secret_count(machine, to_slice(part->name)) + ++secrets > USER_SECRETS_MAX) {
			error_set(refusal, ERR_LIMIT, "the %s has reached its limit of %d secrets; delete one",
			          machine_secret_limit_owner(machine), USER_SECRETS_MAX);
		} else if (part->kind == PART_TOKEN) {
			struct token_count count = {machine->now, to_slice(part->name), ++tokens};
			code = catalog_tokens(machine->catalog, count_token, &count);
			if (count.valid > TOKENS_MAX)
				error_set(refusal, ERR_LIMIT, "too many tokens (limit %d); revoke unused ones",
				          TOKENS_MAX);
		} else if (part->kind == PART_VOLUME) {
			code = check_volume(machine, part, refusal);
		} else if (part->kind == PART_BACKUP_TOOL) {
			check_tool(machine, part, refusal);
		}
	}
	return code;
}

/* After the checks, a refusal means that there is nothing to do, as for the deletion of a missing key. */
static int run(struct machine *machine, const Log__Part *part, const char *action, Log__Entry command)
{
	struct answer answer = {0};
	command.audit = &LOG_AUDIT(.token = part->author, .action = bytes_of(action),
	                           .object = part->kind == PART_BACKUP_TOOL ? BYTES(BACKUP_TOOL_JOB) : part->name);
	int code = command_execute(machine, &command, &answer, &(struct error){0});
	code = code != 0 ? code : audit_record(machine, &command, &answer);
	text_release(answer.text);
	return code;
}

static int put_key(struct machine *machine, const Log__Part *part, uint32_t version)
{
	struct buffer value = BUFFER_EMPTY;
	if (part->kind == PART_OPTIONS)
		buffer_format(&value, "%u,", version);
	buffer_append_slice(&value, to_slice(part->value));
	bool is_audited = machine->version >= FEATURE_AUDITED_TRANSACTIONS &&
	                  put_is_take_over(to_slice(part->name), buffer_slice(&value));
	int code = run(
		machine, part, is_audited ? TAKE_OVER_ACTION : "",
		ENTRY_PUT(.key = part->name, .value = to_bytes((struct slice){buffer_string(&value), value.size})));
	buffer_finish(&value);
	return code;
}

/* Clients take the names of the volumes from the key's version too, so that is where the number must be. */
static int renew(struct machine *machine, const Log__Part *part)
{
	uint64_t version = (uint64_t)json_number(to_slice(part->value));
	struct catalog_key row;
	int code = run(machine, part, "", ENTRY_PUT(.key = part->name));
	if (code != 0 || (code = catalog_key_stat(machine->catalog, to_slice(part->name), &row)) != 1)
		return code;
	row = (struct catalog_key){to_slice(part->name), SLICE(""), version,
	                           .created = row.created < version ? row.created : version};
	return catalog_key_put(machine->catalog, &row);
}

static int replace_token(struct machine *machine, const Log__Part *part)
{
	Log__Entry command = ENTRY_TOKEN(.name = part->name);
	int code = run(machine, part, "token revoke", command);
	command.token->role = BYTES("app");
	command.token->workflows = part->scope;
	command.token->namespace_name = to_bytes(name_namespace(to_slice(part->scope)));
	command.token->identity = (ProtobufCBinaryData){IDENTITY_SIZE, part->value.data};
	command.token->envelope = (ProtobufCBinaryData){part->value.len - IDENTITY_SIZE,
	                                                part->value.data + IDENTITY_SIZE};
	return code != 0 ? code : run(machine, part, "token create", command);
}

/* `version` is that of the command's job. */
static int apply(struct machine *machine, const Log__Part *part, uint32_t version)
{
	const struct job *job = job_named(machine, to_slice(part->name));
	switch ((enum part_kind)part->kind) {
	case PART_DELETE_KEY:
		return run(machine, part, "", ENTRY_DELETE_KEY(.key = part->name));
	case PART_RENEWAL:
		return renew(machine, part);
	case PART_SECRET:
		return run(machine, part, "secret put", ENTRY_PUT_SECRET(.name = part->name, .envelope = part->value));
	case PART_TOKEN:
		return replace_token(machine, part);
	case PART_VOLUME:
		return run(machine, part, "volume create",
		           ENTRY_JOB_CONTROL(.action = JOB_ACTION_CREATE_VOLUME, .job_name = BYTES(SHARED_VOLUME_JOB),
		                             .volume = part->name, .node_name = part->value));
	case PART_STOP:
		return job == NULL ? 0 : run(machine, part, "job stop", ENTRY_STOP_JOB(.job = job->id));
	case PART_RESTART:
		return job == NULL ? 0
		                   : run(machine, part, "job restart",
		                         ENTRY_ROLLOUT(.job = job->id, .action = ROLLOUT_RESTART));
	case PART_BACKUP_APPROVAL:
		return run(machine, part, "setting set", ENTRY_SET_SETTING(.name = part->name, .value = part->value));
	case PART_BACKUP_TOOL:
		return run(machine, part, "register", REGISTRATION_OF(part));
	default:
		return put_key(machine, part, version);
	}
}

static int describe_failure(const struct machine *machine, int code, struct error *error)
{
	return code == 0 ? 0
	                 : error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
}

int parts_execute(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	struct error refusal = {0};
	int code = describe_failure(machine, check(machine, command, &refusal), error);
	if (refusal.code != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	else if (code == 0)
		code = command_execute(machine, command, ret_answer, error);
	if (code != 0 || ret_answer->code != 0)
		return code;
	const struct job *job = job_find(machine, ret_answer->number);
	uint32_t version = job != NULL ? job->definition->version : 0;
	/* A part of an earlier command that still waits must not overwrite what this one writes. */
	for (size_t i = 0; i < command->n_parts && code == 0; i++)
		code = catalog_parts_delete(machine->catalog, 0, command->parts[i]->kind,
		                            to_slice(command->parts[i]->name));
	for (size_t i = 0; i < command->n_parts && code == 0; i++) {
		const Log__Part *part = command->parts[i];
		const struct catalog_part row = {0,
		                                 ret_answer->number,
		                                 version,
		                                 part->kind,
		                                 part->time,
		                                 to_slice(part->name),
		                                 to_slice(part->value),
		                                 to_slice(part->author)};
		code = part->time == PART_NOW ? apply(machine, part, version)
		                              : catalog_part_add(machine->catalog, &row);
	}
	machine->no_part_waits = false;
	return describe_failure(machine, code, error);
}

int parts_settle(struct machine *machine, struct error *error)
{
	struct arena arena = {0};
	struct catalog_part row = {0};
	int code = 0;
	while (code == 0 && (code = catalog_part_next(machine->catalog, &arena, &row)) == 1) {
		const struct job *job = job_find(machine, row.job);
		bool has_left = job == NULL || (job->rollout.state != ROLLOUT_PAUSED &&
		                                job_placed_definition(job)->version != row.version);
		bool is_rolled_out = !has_left && job->rollout.state == ROLLOUT_COMPLETED;
		/* A job that has failed with nothing to fall back on keeps this version, and may yet complete it. */
		bool stays = !has_left && job->rollout.state >= ROLLOUT_FAILED && row.time == PART_OTHERWISE;
		code = has_left || is_rolled_out || stays
		               ? catalog_parts_delete(machine->catalog, row.seq, 0, SLICE(""))
		               : 0;
		if (code == 0 && (row.time == PART_OTHERWISE ? has_left : is_rolled_out))
			code = apply(machine,
			             &LOG_PART(.kind = row.kind, .time = row.time, .name = to_bytes(row.name),
			                       .value = to_bytes(row.value), .author = to_bytes(row.author)),
			             row.version);
	}
	machine->no_part_waits = row.seq == 0;
	arena_finish(&arena);
	return describe_failure(machine, code, error);
}
