/* Confines scoped tokens to their own files. The servers know which those are (coordinator/state/cluster/file_owners.c), but any
 * node may store a file. A proof connects the two: a server gives one for a file that the token may read, and a node
 * gives one for a file whose content the token has uploaded.
 *
 * The role `read` may download any file but the private uploads. A server looks that up, and an agent needs a proof. */
#include "node/api/access.h"

#include "base/hex.h"
#include "catalog/tables/jobs/uploads.h"
#include "coordinator/state/cluster/file_owners.h"
#include "node/api/handlers.h"
#include "records/bytes.h"
#include "wire/crypto/digest.h"
#include "wire/request.h"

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

/* --- requests --- */

/* Tokens with the same workflows share their uploads. Returns false if it has refused the request. */
static bool read_owner(const struct request *request, const char *hash, char ret_owner[SCOPE_WORKFLOWS_MAX + 1])
{
	if (!request_is_scoped(request) || !digest_is_hex(slice_of(hash))) {
		request_refuse(request, ERR_INVALID, "this request is for scoped tokens, and needs the hash of a file");
		return false;
	}
	const struct credential *credential = scope_credential(request);
	if (credential != NULL && credential->scope.workflows[0] != '\0')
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
	if (is_reader ? !check_not_private(request, hash) : !read_owner(request, hash, owner))
		return;
	int found = is_reader ? 1 : file_in_scope(request->node->machine, slice_of(hash), slice_of(owner));
	if (found < 0) {
		request_catalog_fails(request);
	} else if (found == 0) {
		request_refuse(request, ERR_NOT_FOUND, "there is no file with the hash %s among those of token \"%s\"",
		               hash, request->message->caller->name);
	} else {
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
