#include "node/api/access.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/owners.h"
#include "coordinator/state/programs.h"
#include "node/api/consistency.h"
#include "node/api/handlers.h"
#include "node/api/namespace_files.h"
#include "node/api/parts.h"

#include "base/json.h"
#include "base/memory.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/network_aliases.h"
#include "coordinator/problems/notice.h"
#include "coordinator/state/jobs/job_builds.h"
#include "node/api/requests/left_volumes.h"
#include "node/api/requests/requests_projects.h"
#include "node/calls/calls.h"
#include "lang/hidden_lines.h"
#include "queries/own_jobs.h"
#include "wire/content.h"
#include "workflow/arguments/arguments.h"
#include "workflow/code/declaration.h"
#include "workflow/code/signature.h"

#include <inttypes.h>

/* Requests that change something are checked as far as they can be before they are proposed (values above all), then take
 * effect when their command is applied; its answer finds its way back by (session, sequence). */

#define KEY_MAX 256
#define SEQUENCE_END (UINT64_C(1) << 53) /* numbers that JSON carries exactly: answers are kept as JSON */

static enum answer_form form_of(const Clusterd__Wire__Request *message)
{
	const struct request_handler *handler = request_handler_of(message);
	bool starts = handler->handle == request_start || handler->handle == request_start_extended;
	if (handler->handle == request_ask_instance)
		return message->ask->wait ? ANSWER_REPLY : ANSWER_ASKED;
	if (handler->handle == request_start_extended && message->start->ask)
		return message->start->wait ? ANSWER_REPLY : ANSWER_ASKED;
	bool wait = starts && message->start->wait;
	return wait ? ANSWER_AWAITED : handler->form;
}

static void propose(const struct request *request, Log__Entry *command, struct slice warnings)
{
	struct buffer object = BUFFER_EMPTY;
	if (request_is_scoped(request) &&
	    (command_kind(command) == COMMAND_START || command_kind(command) == COMMAND_RETRY)) {
		const struct credential *credential = scope_credential(request);
		if (credential == NULL)
			return;
		command->scope = to_bytes(credential_client_scope(credential));
	}
	if (command_kind(command) == COMMAND_START || command_kind(command) == COMMAND_SIGNAL)
		request_add_envelope(request, command);
	const struct request_handler *handler = request_handler_of(request->message);
	Log__Audit *given = command->audit;
	Log__Audit audit = handler->audit.action != NULL ? audit_describe(request, given, &object) : LOG_AUDIT();
	command->audit = audit.action.len != 0 ? &audit : NULL;
	if (handler->starts_work && request->message->caller != NULL)
		command->started_by = bytes_of(request->message->caller->name);
	command->session = request->message->session;
	command->sequence = request->message->sequence;
	command->answered_below = request->message->answered_below;
	command->idempotency_key = bytes_of(request->message->idempotency_key);
	command->fingerprint = bytes_of(request->message->fingerprint);
	enum answer_form form = form_of(request->message);
	waiters_add(request->node->waiters,
	            &(struct waiter){WAIT_ANSWER, command->session, command->sequence, request->connection,
	                             request->stream, form, warnings.size != 0 ? text_create(warnings) : NULL, 0});
	node_propose(request->node, command, true);
	command->audit = given;
	/* The leader would not notice a client that goes on to wait on another server. */
	bool is_forwarded = (request->connection & NODE_PEER_CONNECTION) != 0;
	if (command_kind(command) == COMMAND_START && !command->start->many && form == ANSWER_PLAIN && !is_forwarded)
		calls_start_proposed(request->node);
	buffer_finish(&object);
}

void request_propose_warning(const struct request *request, Log__Entry *command, struct slice warnings)
{
	struct arena arena = {0};
	const ProtobufCBinaryData prefix = command->prefix, person = command->person;
	request_mark_command(request, &arena, command);
	if ((request->message->n_parts == 0 || parts_add(request, &arena, command)) &&
	    request_mentions_ready(request, command))
		propose(request, command, warnings);
	command->prefix = prefix;
	command->person = person;
	arena_finish(&arena);
}

void request_propose(const struct request *request, Log__Entry *command)
{
	request_propose_warning(request, command, SLICE(""));
}

static void respond_checked(const struct request *request, const struct buffer *warnings)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_append_string(&text, "{\"processes\":[],\"diagnostics\":");
	json_quote(&text, buffer_slice(warnings));
	buffer_append_char(&text, '}');
	respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
}

/* Jobs that are to run, and cannot, are told before their files are registered: who begins them by name gets the newest version. */
static int check_jobs(const struct node *node, const struct registration *registration, bool check_build, bool is_applied,
                      struct error *error)
{
	int code = 0;
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind != DEFINITION_JOB || (is_applied && definition->job->type == JOB_BATCH))
			continue;
		code = job_check_run(node->machine, definition, error);
		if (code == 0 && check_build)
			code = job_check_build(node->machine, definition, error);
		if (code == 0)
			code = network_aliases_check(node->machine, registration, definition, error);
		if (code != 0)
			return code;
		code = placing_check(node, definition, error);
		if (code != 0)
			error_prefix(error, "job %.*s", SLICE_ARGS(definition->name));
	}
	return code;
}

static int check_notice_names(const struct request *request, const struct registration *registration,
                              struct error *error)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	for (uint32_t i = 0; i < registration->count && caller != NULL; i++) {
		if (notice_owns_name(registration->entries[i].definition->name))
			return token_role_check(caller->name, caller->confined ? TOKEN_ROLE_WRITE : caller->role,
			                        PERMISSION_ADMIN, "changing the webhook of notices", error);
	}
	return 0;
}

/* The registration is tried before it is proposed, so that what the log gets is accepted as a rule. When it is only to be
 * checked, this is the answer. False: it was refused, which was answered, or it waits for a registry or for
 * the nodes of volumes. */
static bool check_registration(const struct request *request, const Log__Entry *command, struct buffer *names,
                               struct buffer *warnings)
{
	struct node *node = request->node;
	struct buffer diagnostics = BUFFER_EMPTY;
	struct error error = {0};
	struct registration registration;
	size_t file_count = command->register_->n_files;
	size_t attachment_count = command->register_->n_attachments;
	struct source_file *files = mem_array(file_count, sizeof *files);
	struct attachment *attachments = mem_array(attachment_count, sizeof *attachments);
	for (size_t i = 0; i < file_count; i++)
		files[i] = (struct source_file){to_slice(command->register_->files[i]->path),
		                                to_slice(command->register_->files[i]->text), to_slice(command->prefix),
		                                to_slice(command->person)};
	for (size_t i = 0; i < attachment_count; i++)
		attachments[i] = (struct attachment){to_slice(command->register_->attachments[i]->path),
		                                     to_slice(command->register_->attachments[i]->hash),
		                                     to_slice(command->register_->attachments[i]->content)};
	int code = registry_register_as(machine_registry(node->machine), versions_current(node),
	                                command_is_apply(command), (enum registrar)command->register_->registrar, files,
	                                file_count, attachments, attachment_count, true, &registration, &diagnostics,
	                                &error);
	/* Apply refuses this too, but the checks below compare each service with all others. */
	if (code == 0 && command->register_->project != NULL &&
	    (code = project_check_size(command, &registration, &error)) != 0) {
		registration_finish(&registration);
		buffer_clear(&diagnostics);
	}
	bool waits = code == 0 && !request_images_ready(request, &registration);
	if (waits) {
		registration_finish(&registration);
	} else if (code == 0) {
		const Clusterd__Wire__Register *body = request->message->register_;
		schedules_warn(node->machine, &registration, body->run_jobs || body->plan, &diagnostics);
		rates_warn(node->machine, &registration, &diagnostics);
		reuse_warn_of_retention(node->machine, &registration, &diagnostics);
		code = check_notice_names(request, &registration, &error);
		if (code == 0)
			code = namespace_check_definitions(request, &registration, &error);
		if (code == 0)
			code = node_check_zones(node, &registration, &error);
		if (code == 0)
			code = builds_check_registration(node->machine, &registration, &error);
		bool plans_project = command->register_->project != NULL && body->project->dry_run;
		if (code == 0 && command->register_->project == NULL && (body->plan || body->check_only))
			registration_warn(node->machine, &registration, true, &diagnostics);
		if (code == 0 && body->plan)
			plan_warn_of_access(node, &registration, &diagnostics);
		if (code == 0 && body->plan && body->n_secrets == 0)
			plan_warn_of_secrets(node, &registration, &diagnostics);
		if (code == 0 && (!body->plan || plans_project)) /* The plan of jobs lists their unplaced tasks. */
			plan_warn_of_misfits(node, &registration,
			                     body->plan || body->check_only ? &diagnostics : warnings);
		if (code == 0 && body->plan && !plans_project)
			plan_answer(request, &registration, buffer_slice(&diagnostics));
		else if (code == 0 && (body->run_jobs || command->register_->project != NULL))
			code = check_jobs(node, &registration, body->check_build, command_is_apply(command), &error);
		if (code == 0 && plans_project)
			plan_warn_of_placement(node, &registration, &diagnostics);
		if (code == 0 && (plans_project || (!body->plan && !body->check_only)))
			waits = !request_passes_guard(request, command, &registration,
			                              plans_project ? &diagnostics : warnings);
		if (code != 0)
			buffer_clear(&diagnostics); /* warnings only */
		for (uint32_t i = 0; i < registration.count; i++)
			buffer_format(names, "%s%.*s", i != 0 ? ", " : "", SLICE_ARGS(registration.entries[i].definition->name));
		registration_finish(&registration);
	}
	if (code != 0)
		respond_error(node, request->connection, request->stream, code,
		              diagnostics.size != 0 ? buffer_slice(&diagnostics) : slice_of(error.text));
	if (code == 0 && !waits && request->message->register_->check_only && !request->message->register_->plan)
		respond_checked(request, &diagnostics);
	buffer_finish(&diagnostics);
	mem_free(attachments);
	mem_free(files);
	return code == 0 && !waits;
}

/* Contents are kept by their hash, once for all who name it: nobody may put another content there. */
static bool check_contents(const struct request *request)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	for (size_t i = 0; i < body->n_attachments && !body->check_only && !body->plan; i++) {
		const Clusterd__Wire__Attachment *from = body->attachments[i];
		char hash[CONTENT_HASH_SIZE];
		struct file_id stored;
		if (from->content.len == 0 && file_id_parse(slice_of(from->hash), &stored))
			continue;
		if (from->content.len == 0 && file_hash_is_link(slice_of(from->hash)))
			continue;
		content_hash((struct slice){(const char *)from->content.data, from->content.len}, hash);
		if (strcmp(hash, from->hash) != 0) {
			request_refuse(request, ERR_INVALID,
			               "attachment %s: hash mismatch: the content has hash %s, expected %s", from->path,
			               hash, from->hash);
			return false;
		}
	}
	return true;
}

static bool check_line_ends(const struct request *request, const Log__SourceFile *files, size_t count)
{
	struct error error;
	for (size_t i = 0; i < count; i++) {
		if (hidden_lines_check(to_slice(files[i].path), to_slice(files[i].text), &error) != 0) {
			request_refuse(request, ERR_INVALID, "%s", error.text);
			return false;
		}
	}
	return true;
}

static bool check_commit(const struct request *request)
{
	const char *commit = request->message->register_->commit;
	size_t size = 0;
	while (commit[size] > ' ' && commit[size] <= '~')
		size++;
	if (commit[size] == '\0' && size <= BUILD_COMMIT_MAX)
		return true;
	request_refuse(request, ERR_INVALID, "the commit must be at most %d printable ASCII characters without spaces",
	               BUILD_COMMIT_MAX);
	return false;
}

/* Returns true if it has answered the request, which then needs no command. */
static bool postpone_declaration(const struct request *request, const Log__Entry *command)
{
	struct buffer text = BUFFER_EMPTY;
	bool waits = program_must_wait(request->node->machine, command, node_calls_claim_rules, request->node, &text);
	if (waits && !node_calls_know_workers(request->node))
		request_refuse(request, ERR_BUSY, "the new leader does not know yet whether a worker has newer start rules; try again");
	else if (waits)
		respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
	return waits;
}

bool request_define_own_jobs(const struct request *request)
{
	Clusterd__Wire__Request message = *request->message;
	struct arena arena = {0};
	struct error error;
	if (!own_jobs_are_requested(&message))
		return false;
	if (own_jobs_define(&message, &arena, &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		request_resume(&(struct request){request->node, request->connection, request->stream, &message,
		                                 request->payload});
	arena_finish(&arena);
	return true;
}

void request_register(const struct request *request)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	if (request_is_scoped(request) && request->message->caller->kind == CREDENTIAL_TASK)
		request_declare_build(request);
	else
		request_register_as(request, ENTRY_REGISTER(.run_jobs = body->run_jobs));
}

void request_register_as(const struct request *request, Log__Entry command)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	struct arena arena = {0};
	Log__SourceFile *files = arena_alloc(&arena, body->n_files * sizeof *files);
	Log__Attachment *attachments = arena_alloc(&arena, body->n_attachments * sizeof *attachments);
	for (size_t i = 0; i < body->n_files; i++)
		files[i] = LOG_SOURCE_FILE(.path = bytes_of(body->files[i]->path), .text = body->files[i]->text);
	for (size_t i = 0; i < body->n_attachments; i++) {
		const Clusterd__Wire__Attachment *from = body->attachments[i];
		attachments[i] = LOG_ATTACHMENT(.path = bytes_of(from->path), .hash = bytes_of(from->hash),
		                                .executable = from->executable != 0, .content = from->content);
	}
	command.register_->files = LOG_LIST(&arena, files, body->n_files);
	command.register_->n_files = body->n_files;
	command.register_->attachments = LOG_LIST(&arena, attachments, body->n_attachments);
	command.register_->n_attachments = body->n_attachments;
	command.register_->check_build = body->run_jobs && body->check_build;
	if (command_is_apply(&command) || body->run_jobs)
		command.register_->commit = bytes_of(body->commit);
	command.register_->private_files = body->private_files;
	request_mark_command(request, &arena, &command);
	command.register_->registrar = request_registrar(request);
	if (command_is_apply(&command))
		project_keep_registrar(request->node, &command);
	struct buffer names = BUFFER_EMPTY;
	struct buffer warnings = BUFFER_EMPTY;
	if ((command_is_apply(&command) || check_commit(request)) && check_contents(request) &&
	    check_line_ends(request, files, body->n_files) &&
	    check_registration(request, &command, &names, &warnings) && !body->check_only && !body->plan &&
	    request_attachments_ready(request) && !postpone_declaration(request, &command)) {
		Log__Audit audit = LOG_AUDIT(.object = to_bytes(buffer_slice(&names)));
		command.audit = command.audit != NULL ? command.audit : &audit;
		request_propose_warning(request, &command, buffer_slice(&warnings));
	}
	buffer_finish(&warnings);
	buffer_finish(&names);
	arena_finish(&arena);
}

void request_unknown(const struct request *request, const char *what, struct slice name, uint32_t version)
{
	const struct registry *registry = machine_registry(request->node->machine);
	const struct definition *near = registry_find(registry, registry_nearest(registry, name), 0);
	if (version != 0 && registry_find(registry, name, 0) != NULL)
		request_refuse(request, ERR_NOT_FOUND, "%.*s has no version %u", SLICE_ARGS(name), version);
	else if (near != NULL && !request_is_scoped(request) && strcmp(definition_kind_name(near->kind), what) == 0)
		request_refuse(request, ERR_NOT_FOUND, "there is no %s %.*s; did you mean %.*s?", what,
		               SLICE_ARGS(name), SLICE_ARGS(near->name));
	else
		request_refuse(request, ERR_NOT_FOUND, "there is no %s %.*s", what, SLICE_ARGS(name));
}

/* A link, or a caller without a namespace, can name a workflow and a key of any namespace. */
static int check_namespace_of_start(const struct node *node, struct slice workflow, struct slice key, struct error *error)
{
	struct slice name = name_namespace(workflow);
	int exists = name.size != 0 ? catalog_namespace_read(node->catalog, name, NULL) : 1;
	int fits = exists == 1 && key.size != 0 ? catalog_text_is_in(node->catalog, name_prefix(workflow), key) : exists;
	if (fits < 0)
		return error_set(error, fits, "cannot read the catalog: %s", catalog_error(node->catalog));
	if (exists == 0)
		return error_set(error, ERR_NOT_FOUND, "the namespace %.*s has been deleted", SLICE_ARGS(name));
	return fits == 1 ? 0
	                 : error_set(error, ERR_INVALID,
	                             "the key would be that of another namespace than %.*s; choose its namespace, and "
	                             "omit the prefix",
	                             SLICE_ARGS(workflow));
}

int accept_start_args(const struct node *node, const struct definition *definition, const char *key, struct slice json,
                      struct buffer *ret_args, struct error *error)
{
	uint32_t limit = machine_settings(node->machine)->value_max;
	if (name_short(slice_of(key)).size > KEY_MAX)
		return error_set(error, ERR_LIMIT, "idempotency key must be at most %d bytes, not %zu", KEY_MAX,
		                 strlen(key));
	if (check_namespace_of_start(node, definition->name, slice_of(key), error) != 0)
		return error->code;
	uint64_t version = machine_version(node->machine);
	int code = json.size <= limit ? definition_accept_sent_args(version, definition, json, ret_args, error) : 0;
	size_t size = json.size <= limit ? ret_args->size : json.size; /* defaults are filled in */
	if (code == 0 && size > limit)
		return error_set(error, ERR_LIMIT, "the arguments have %zu bytes; at most %u are allowed (setting value_max)",
		                 size, limit);
	return code;
}

bool request_args(const struct request *request, const struct definition *definition, const char *key, char **words,
                  size_t word_count, struct buffer *ret_args, struct buffer *ret_warning)
{
	struct error error = {0};
	struct buffer written = BUFFER_EMPTY;
	struct slice json = request->payload.size != 0 ? request->payload : SLICE("{}");
	int code = 0;
	if (word_count != 0) {
		code = arguments_from_words(definition, (const char *const *)words, word_count, &written, ret_warning, &error);
		json = buffer_slice(&written);
	}
	if (code == 0)
		code = accept_start_args(request->node, definition, key, json, ret_args, &error);
	if (code != 0)
		request_refuse(request, code, "%s", error.text);
	buffer_finish(&written);
	return code == 0 && request_files_ready(request, definition->argument_files, buffer_slice(ret_args));
}

bool request_args_fit(const struct request *request, const struct definition *definition, char **words, size_t word_count)
{
	struct buffer written = BUFFER_EMPTY;
	struct buffer accepted = BUFFER_EMPTY;
	struct error error = {0};
	struct slice json = request->payload.size != 0 ? request->payload : SLICE("{}");
	int code = json.size > machine_settings(request->node->machine)->value_max ? ERR_LIMIT : 0;
	if (code == 0 && word_count != 0) {
		code = arguments_from_words(definition, (const char *const *)words, word_count, &written, NULL, &error);
		json = buffer_slice(&written);
	}
	if (code == 0)
		code = definition_accept_sent_args(machine_version(request->node->machine), definition, json, &accepted,
		                                   &error);
	buffer_finish(&written);
	buffer_finish(&accepted);
	return code == 0;
}

void request_set_setting(const struct request *request)
{
	struct slice name = slice_of(request->message->set_setting->name);
	struct slice value = slice_of(request->message->set_setting->value);
	Log__Entry command = ENTRY_SET_SETTING(.name = to_bytes(name), .value = to_bytes(value));
	if ((slice_is(name, "require_tls") && !slice_is(value, "true")) ||
	    (slice_is(name, "allow_plaintext_peers") && !slice_is(value, "false")))
		request_refuse(request, ERR_INVALID, "the setting %.*s has been removed, because nodes accept only TLS",
		               SLICE_ARGS(name));
	else
		request_propose(request, &command);
}

/* What its client has by now is let go with this request. Until the oldest one is answered nothing more is: that always gets through. */
static bool has_too_many_answers(const struct node *node, const Clusterd__Wire__Request *message)
{
	return message->sequence != message->answered_below &&
	       machine_has_answers(node->machine, message->session, message->answered_below, NODE_ANSWERS_MAX);
}

static bool only_deletes(const Clusterd__Wire__Transact *transact)
{
	for (size_t i = 0; i < transact->n_writes; i++) {
		if (!transact->writes[i]->remove)
			return false;
	}
	return transact->n_otherwise == 0;
}

#define FINISHED_WORTH_DELETING 100

/* Ending an instance adds to its history. With the last of the disk, finished instances must be deleted first. */
static bool has_room_to_cancel(const struct node *node)
{
	return node->room != NODE_ROOM_EXHAUSTED || machine_exceeds_count(node->machine, FINISHED_WORTH_DELETING) == 0;
}

/* Whether the request frees space or reduces work. For some types, that depends on what it asks for. */
static bool frees_space(const struct node *node, const Clusterd__Wire__Request *message)
{
	const struct job *job;
	switch (message->body_case) {
	case CLUSTERD__WIRE__REQUEST__BODY_REGISTER: /* A worker declares its functions before it takes any work. */
		return message->register_->n_files == 1 && strcmp(message->register_->files[0]->path, DECLARATION_PATH) == 0 &&
		       message->register_->n_attachments == 0 && node->room != NODE_ROOM_EXHAUSTED;
	case CLUSTERD__WIRE__REQUEST__BODY_CANCEL:
		return has_room_to_cancel(node);
	case CLUSTERD__WIRE__REQUEST__BODY_CONTROL:
		return message->control->action != CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_TERMINATE ||
		       has_room_to_cancel(node);
	case CLUSTERD__WIRE__REQUEST__BODY_TRANSACT:
		return only_deletes(message->transact);
	case CLUSTERD__WIRE__REQUEST__BODY_CONTROL_SCHEDULE:
		return message->control_schedule->action == CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_PAUSE ||
		       message->control_schedule->action == CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_CANCEL_BACKFILL;
	case CLUSTERD__WIRE__REQUEST__BODY_SCALE_JOB:
		job = machine_job(node->machine, message->scale_job->job);
		return job == NULL || message->scale_job->count <= job->count;
	case CLUSTERD__WIRE__REQUEST__BODY_CHANGE_PROJECT:
		return message->change_project->action == PROJECT_DOWN || message->change_project->action == PROJECT_STOP;
	case CLUSTERD__WIRE__REQUEST__BODY_SET_QUEUE_LIMIT:
		return message->set_queue_limit->concurrency != 0;
	case CLUSTERD__WIRE__REQUEST__BODY_SET_ELIGIBLE:
		return !message->set_eligible->eligible;
	case CLUSTERD__WIRE__REQUEST__BODY_DRAIN_NODE:
		return !message->drain_node->cancel;
	default:
		return request_handler_of(message)->frees_space;
	}
}

/* Whether a changing request may be proposed now; else it has been answered. */
static bool admit(const struct request *request)
{
	struct node *node = request->node;
	const Clusterd__Wire__Request *message = request->message;
	const struct answer *answer;
	if (node->draining) {
		request_refuse(request, ERR_CLOSED, "the node is shutting down and is not accepting new requests");
		return false;
	}
	bool is_done = (node->refusal != NULL || node_overloaded(node)) &&
	               machine_session_answer(node->machine, message->session, message->sequence, &answer) == 1;
	if (node->refusal != NULL && !is_done && !frees_space(node, message)) {
		node->counts.busy++;
		request_refuse(request, ERR_BUSY, "%s%s", node->refusal,
		               has_room_to_cancel(node) ? "" : "; to cancel workflows, first lower the setting retention_count");
		return false;
	}
	if (node_overloaded(node) && !is_done) {
		node->counts.busy++;
		request_refuse(request, ERR_BUSY,
		               "the node is overloaded (%" PRIu64 " commands pending); try again later",
		               raft_last_index(node->raft) - machine_applied_index(node->machine));
		return false;
	}
	if (message->body_case == CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION)
		return true;
	if (message->session == 0 || message->sequence == 0) {
		request_refuse(request, ERR_INVALID,
		               "a write request needs a session and a sequence number");
		return false;
	}
	if (message->sequence >= SEQUENCE_END) {
		request_refuse(request, ERR_INVALID, "sequence number must be less than %" PRIu64 ", not %" PRIu64,
		               SEQUENCE_END, message->sequence);
		return false;
	}
	int known = machine_session_answer(node->machine, message->session, message->sequence, &answer);
	if (known < 0) {
		consistency_read(request); /* this node may lead no more, and another one know it: request_of_unknown_session */
		return false;
	}
	if (!request_shows_secret(request))
		return false;
	session_touch(node, message->session, request->connection);
	if (known == 0 && has_too_many_answers(node, message)) {
		node->counts.busy++;
		request_refuse(request, ERR_BUSY,
		               "session %" PRIu64
		               " has %u unacknowledged responses; the client must advance answered_below",
		               message->session, NODE_ANSWERS_MAX);
		return false;
	}
	if (known == 1) {
		enum answer_form form = form_of(message);
		struct waiter waiter = {WAIT_ANSWER,         message->session, message->sequence,
		                        request->connection, request->stream,  form, NULL, 0};
		respond_answer(node, &waiter, answer);
		return false;
	}
	return true;
}

void request_change(const struct request *request)
{
	if (admit(request) && !request_is_repeat(request, form_of(request->message)) && scope_admits(request) &&
	    request_needs_are_met(request))
		request_handler_of(request->message)->handle(request);
}
