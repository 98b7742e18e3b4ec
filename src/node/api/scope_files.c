/* Confines scoped tokens to their own files. The servers know which those are (coordinator/state/cluster/file_owners.c), but any
 * node may store a file. A proof connects the two: a server gives one for a file that the token may read, and a node
 * gives one for a file whose content the token has uploaded.
 *
 * A confined token is treated as one whose scope is its whole namespace.
 *
 * The role `read` may download any file but the private uploads. A server looks that up, and an agent needs a proof. */
#include "node/api/access.h"

#include "base/hex.h"
#include "catalog/tables/file_owners.h"
#include "catalog/tables/jobs/uploads.h"
#include "coordinator/state/cluster/file_owners.h"
#include "node/api/handlers.h"
#include "records/bytes.h"
#include "records/name_patterns.h"
#include "node/api/namespace_files.h"
#include "wire/crypto/digest.h"
#include "wire/request.h"
#include "workflow/jobs/job.h"
#include "workflow/types/file_value.h"
#include "wire/file_rights.h"

#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define LABEL "file of a token"
#define PROOF_SIZE 16

/* --- proofs --- */

static void write_subject(const unsigned char *identity, const char *hash, struct buffer *out)
{
	buffer_append(out, identity, TOKEN_IDENTITY_SIZE);
	buffer_append_string(out, hash);
}

void node_prove_file(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], const char *hash,
                     struct buffer *out)
{
	struct buffer subject = BUFFER_EMPTY;
	unsigned char proof[SECRET_PROOF_SIZE];
	write_subject(identity, hash, &subject);
	secret_prove(node->secret, LABEL, buffer_slice(&subject), proof);
	hex_append(out, proof, PROOF_SIZE);
	buffer_finish(&subject);
}

static bool check_proof(const struct request *request, const char *hash, const char *proof)
{
	struct buffer subject = BUFFER_EMPTY;
	unsigned char bytes[PROOF_SIZE] = {0};
	bool valid = strlen(proof) == 2 * sizeof bytes;
	for (size_t i = 0; valid && i < 2 * sizeof bytes; i++)
		bytes[i / 2] = (unsigned char)(bytes[i / 2] << 4 | ((proof[i] >= 'a' ? proof[i] + 9 : proof[i]) & 15));
	write_subject(request->message->caller->identity.data, hash, &subject);
	valid = valid && secret_is_proof(request->node->secret, LABEL, buffer_slice(&subject), bytes, sizeof bytes);
	buffer_finish(&subject);
	if (!valid)
		request_refuse(request, ERR_DENIED,
		               "permission denied: token \"%s\" has not shown that it may use the file",
		               request->message->caller->name);
	return valid;
}

bool scope_check_file_proof(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	switch (message->body_case) {
	case BODY(FIND_FILE):
		return check_proof(request, message->find_file->hash, message->find_file->proof);
	case BODY(READ_PROGRAM):
		return check_proof(request, message->read_program->hash, message->read_program->proof);
	case BODY(CLAIM_FILE):
		return check_proof(request, message->claim_file->hash, message->claim_file->proof);
	default:
		return true;
	}
}

/* --- private uploads --- */

static bool check_not_private(const struct request *request, const char *hash)
{
	int found = catalog_file_is_private(request->node->catalog, slice_of(hash));
	if (found < 0)
		request_catalog_fails(request);
	else if (found == 1)
		request_refuse(request, ERR_DENIED,
		               "permission denied: token \"%s\" has the role read, but the files of `deploy` and "
		               "Compose need work, write or admin",
		               request->message->caller->name);
	return found == 0;
}

bool reader_check_file(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	if (message->body_case != BODY(FIND_FILE) && message->body_case != BODY(READ_PROGRAM))
		return true;
	if (!request->node->agent)
		return check_not_private(request, message->body_case == BODY(FIND_FILE) ? message->find_file->hash
		                                                                        : message->read_program->hash);
	bool is_forwarded = (request->connection & NODE_PEER_CONNECTION) != 0; /* The first node has checked it. */
	return is_forwarded || !node_needs_file_proof(request->node, TOKEN_ROLE_READ) ||
	       scope_check_file_proof(request);
}

bool node_needs_file_proof(const struct node *node, enum token_role role)
{
	return token_role_is_scoped(role) || (role == TOKEN_ROLE_READ && node->agent);
}

/* --- namespaces --- */

static struct slice scope_of_namespace(const struct request *request, char ret_scope[NAME_PREFIX_SIZE + 1])
{
	snprintf(ret_scope, NAME_PREFIX_SIZE + 1, "%s~*", request->message->namespace_name);
	return slice_of(ret_scope);
}

/* The scope `*` has the files of all namespaces, so it cannot be that of a token which is confined to `default`. */
static bool scope_is_whole_namespace(const struct request *request, struct slice scope)
{
	return request_has_only_own_files(request->message) && name_patterns_match_all(scope);
}

int namespace_has_file(const struct request *request, struct slice hash)
{
	char scope[NAME_PREFIX_SIZE + 1];
	return file_in_scope(request->node->machine, hash, scope_of_namespace(request, scope));
}

int namespace_has_file_with(const struct request *request, struct slice first_digits)
{
	struct buffer hash = BUFFER_EMPTY;
	int found = catalog_file_complete_hash(request->node->catalog, first_digits, &hash);
	if (found == 1)
		found = namespace_has_file(request, buffer_slice(&hash));
	buffer_finish(&hash);
	return found;
}

/* This server may not have applied the claim yet, so the response is one after which the client asks again. */
static bool check_kept_program(const struct request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program missing = CLUSTERD__WIRE__PROGRAM__INIT;
	const Clusterd__Wire__KeepProgram *body = request->message->keep_program;
	struct node *node = request->node;
	if (body->node != 0 && body->node != node->id)
		return true;
	int found = node->agent || node->installing ? 0 : namespace_has_file(request, slice_of(body->hash));
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &missing;
	if (found < 0)
		request_catalog_fails(request);
	else if (found == 0)
		node_respond(node, request->connection, request->stream, &response, SLICE(""));
	return found == 1;
}

bool namespace_check_file(const struct request *request)
{
	return request->message->body_case == BODY(KEEP_PROGRAM) ? check_kept_program(request)
	                                                         : scope_check_file_proof(request);
}

/* A dry run uploads nothing, and does not look for the files either. */
static bool admit_attachments(const struct request *request, const Clusterd__Wire__Register *body)
{
	struct file_id id;
	int found = 1;
	for (size_t i = 0; i < body->n_attachments && found == 1 && !body->check_only && !body->plan; i++) {
		if (file_id_parse(slice_of(body->attachments[i]->hash), &id))
			found = namespace_has_file(request, slice_of(id.hash));
	}
	if (found < 0)
		request_catalog_fails(request);
	else if (found == 0)
		request_refuse(request, ERR_DENIED, FILE_OF_OTHERS, DIGEST_SIZE - 1, id.hash);
	return found == 1;
}

int namespace_check_definitions(const struct request *request, const struct registration *registration,
                                struct error *error)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	char scope[NAME_PREFIX_SIZE + 1];
	struct error why = {0};
	int code = 0;
	if (!request_has_only_own_files(request->message) || body->check_only || body->plan)
		return 0;
	for (uint32_t i = 0; i < registration->count && code >= 0 && why.code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind == DEFINITION_JOB && definition->job->program.path.size != 0 &&
		    (code = namespace_has_file(request, definition->job->program.hash)) == 0)
			error_set(&why, ERR_DENIED, FILE_OF_OTHERS, SLICE_ARGS(definition->job->program.hash));
		for (uint32_t at = 0; at < definition->param_count && code >= 0; at++)
			code = files_check_scope(request->node->machine, definition->params[at].default_json,
			                         scope_of_namespace(request, scope), &why);
	}
	if (code < 0)
		return error_set(error, code, "the catalog cannot be read");
	return why.code != 0 ? error_set(error, why.code, "%s", why.text) : 0;
}

bool namespace_admits_files(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	char scope[NAME_PREFIX_SIZE + 1];
	if ((message->body_case == BODY(REGISTER) || message->body_case == BODY(APPLY_PROJECT)) &&
	    !admit_attachments(request, message->register_))
		return false;
	return (message->body_case == BODY(REGISTER) && message->register_->n_files == 0) ||
	       scope_admits_files(request, scope_of_namespace(request, scope));
}

/* --- requests --- */

/* Tokens with the same workflows share their uploads. Returns false if it has refused the request. */
static bool read_owner(const struct request *request, const char *hash, char ret_owner[SCOPE_WORKFLOWS_MAX + 1])
{
	if ((!request_is_scoped(request) && request->message->namespace_name[0] == '\0') ||
	    !digest_is_hex(slice_of(hash))) {
		request_refuse(request, ERR_INVALID, "this request is for scoped tokens, and needs the hash of a file");
		return false;
	}
	if (!request_is_scoped(request))
		return scope_of_namespace(request, ret_owner).size != 0;
	const struct credential *credential = scope_credential(request);
	if (credential != NULL && scope_is_whole_namespace(request, slice_of(credential->scope.workflows)))
		scope_of_namespace(request, ret_owner);
	else if (credential != NULL && credential->scope.workflows[0] != '\0')
		snprintf(ret_owner, SCOPE_WORKFLOWS_MAX + 1, "%s", credential->scope.workflows);
	else if (credential != NULL)
		snprintf(ret_owner, SCOPE_WORKFLOWS_MAX + 1, "token %s", credential->name);
	return credential != NULL;
}

void request_claim_file(const struct request *request)
{
	Log__Entry command = ENTRY_CLAIM_FILE();
	char owner[SCOPE_WORKFLOWS_MAX + 1];
	if (!read_owner(request, request->message->claim_file->hash, owner))
		return;
	command.claim_file->hash = bytes_of(request->message->claim_file->hash);
	command.claim_file->owner = bytes_of(owner);
	request_propose(request, &command);
}

void request_open_file(const struct request *request)
{
	const char *hash = request->message->open_file->hash;
	struct buffer proof = BUFFER_EMPTY;
	char owner[SCOPE_WORKFLOWS_MAX + 1];
	bool is_reader = request->message->caller != NULL && request->message->caller->role == TOKEN_ROLE_READ;
	if (hash[0] == '\0') {
		request_list_files(request);
		return;
	}
	bool has_owner = request_is_scoped(request) || request_has_only_own_files(request->message);
	if (!has_owner && !is_reader) {
		request_refuse(request, ERR_INVALID, "this request is for scoped and confined tokens");
		return;
	}
	if (has_owner && !read_owner(request, hash, owner))
		return;
	int found = has_owner ? file_in_scope(request->node->machine, slice_of(hash), slice_of(owner)) : 1;
	if (found < 0) {
		request_catalog_fails(request);
	} else if (found == 0) {
		request_refuse(request, ERR_NOT_FOUND, "there is no file with the hash %s among those of token \"%s\"",
		               hash, request->message->caller->name);
	} else if (!is_reader || check_not_private(request, hash)) {
		node_prove_file(request->node, request->message->caller->identity.data, hash, &proof);
		respond_text(request, buffer_slice(&proof));
	}
	buffer_finish(&proof);
}

/* --- values --- */

/* Checks every text and bytes field of a message, so that a value in a new field is covered, too. */
static int check_fields(struct machine *machine, const ProtobufCMessage *message, struct slice scope, struct error *why)
{
	int code = 0;
	for (unsigned i = 0; i < message->descriptor->n_fields && code == 0; i++) {
		const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
		const void *values = (const char *)message + field->offset;
		size_t count = 1;
		if (field->label == PROTOBUF_C_LABEL_REPEATED) {
			count = *(const size_t *)(const void *)((const char *)message + field->quantifier_offset);
			values = *(const void *const *)values;
		}
		for (size_t at = 0; at < count && code == 0 && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0;
		     at++) {
			if (field->type == PROTOBUF_C_TYPE_STRING)
				code = files_check_scope(machine, slice_of(((const char *const *)values)[at]), scope,
				                         why);
			else if (field->type == PROTOBUF_C_TYPE_BYTES)
				code = files_check_scope(machine, to_slice(((const ProtobufCBinaryData *)values)[at]),
				                         scope, why);
		}
	}
	return code;
}

bool scope_admits_files(const struct request *request, struct slice scope)
{
	const Clusterd__Wire__Request *message = request->message;
	struct machine *machine = request->node->machine;
	struct error why = {0};
	char whole[NAME_PREFIX_SIZE + 1];
	if (scope_is_whole_namespace(request, scope))
		scope = scope_of_namespace(request, whole);
	if (request_type_of(message)->kind != REQUEST_WRITE || message->body_case == BODY(PUT))
		return true;
	/* A declaration can have a File as a default. All members of the union are pointers to messages. */
	int code = message->body_case == BODY(REGISTER)
	                   ? check_fields(machine, &message->register_->files[0]->base, scope, &why)
	                   : check_fields(machine, (const ProtobufCMessage *)message->start, scope, &why);
	if (code == 0)
		code = files_check_scope(machine, request->payload, scope, &why);
	if (code != 0)
		request_catalog_fails(request);
	else if (why.code != 0)
		request_refuse(request, why.code, "%s", why.text);
	return code == 0 && why.code == 0;
}
