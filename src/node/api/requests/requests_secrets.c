/* The requests that put, delete and list users' secrets. No request returns a user's value. The node that receives a
 * value encrypts it immediately, so only an envelope is queued, forwarded or proposed. */
#include "base/json_writer.h"
#include "catalog/tables/secrets.h"
#include "coordinator/state/cluster/secrets.h"
#include "node/api/handlers.h"
#include "node/api/namespaces.h"
#include "wire/crypto/digest.h"
#include "wire/crypto/user_secret.h"
#include "workflow/jobs/backup_jobs.h"
#include "workflow/jobs/job.h"

#include <stdio.h>

#define PEM_BEGIN "-----BEGIN CERTIFICATE-----"
#define PEM_END "-----END CERTIFICATE-----"
#define PEM_BODY "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=\r\n"

static uint64_t next_nonce(const struct node *node)
{
	return (uint64_t)node->host->clock.wall(node->context) << 16 ^ node->counts.requests;
}

static bool is_supported(const struct request *request)
{
	if (request->node->secret == NULL)
		request_refuse(request, ERR_UNSUPPORTED, "secrets need a cluster secret");
	return request->node->secret != NULL;
}

/* A project brings secrets too, but must not write those of the ingress. */
static int check_name(const struct request *request, struct slice name, struct error *error)
{
	bool by_admin = request->message->body_case != CLUSTERD__WIRE__REQUEST__BODY_APPLY_PROJECT;
	return by_admin && is_ingress_secret(name) ? 0 : user_secret_check_name(name, error);
}

bool secret_seal_received(const struct request *request, struct slice name, struct slice value, struct buffer *out)
{
	struct error error;
	if (check_name(request, name, &error) != 0 || user_secret_check_value(value, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return false;
	}
	user_secret_seal(request->node->secret, name, next_nonce(request->node), value, out);
	return true;
}

bool request_seal_secret(const struct request *request)
{
	struct buffer envelope = BUFFER_EMPTY;
	if ((request->connection & NODE_PEER_CONNECTION) != 0 || request->node->secret == NULL)
		return false;
	if (!secret_seal_received(request, slice_of(request->message->put_secret->name), request->payload, &envelope))
		return true;
	/* The fingerprint of an idempotency key is a hash of the value, and would be stored. A repeated put is harmless. */
	Clusterd__Wire__Request message = *request->message;
	message.idempotency_key = message.fingerprint = (char *)(uintptr_t)"";
	struct request sealed = *request;
	sealed.message = &message;
	sealed.payload = buffer_slice(&envelope);
	request_to_leader(&sealed);
	buffer_finish(&envelope);
	return true;
}

static bool is_stored(const struct node *node, struct slice name, struct slice value)
{
	struct slice envelope = machine_secret(node->machine, name);
	struct buffer stored = BUFFER_EMPTY;
	bool equal = envelope.size != 0 &&
	             user_secret_open(node->secret, name, envelope, &stored, &(struct error){0}) == 0 &&
	             slice_equal(buffer_slice(&stored), value);
	buffer_finish(&stored);
	return equal;
}

/* The cluster may have the only copy of that password. A value that it cannot decrypt is lost already. */
static bool is_repository_password(const struct node *node, struct slice name)
{
	const struct definition *tool = registry_find(machine_registry(node->machine), SLICE(BACKUP_TOOL_JOB), 0);
	struct slice envelope = machine_secret(node->machine, name);
	size_t index;
	if (tool == NULL || tool->kind != DEFINITION_JOB || envelope.size == 0 ||
	    !secret_find_key(node->secret, envelope_key_id(envelope), &index))
		return false;
	for (uint32_t i = 0; i < tool->job->secrets.count; i++) {
		if (slice_is(tool->job->secrets.items[i].variable, BACKUP_PASSWORD_VARIABLE))
			return slice_equal(tool->job->secrets.items[i].name, name);
	}
	return false;
}

/* During a rotation the receiving node may have used another key, so the leader encrypts the value with its own. */
bool secret_seal_again(const struct request *request, struct slice name, struct slice envelope, struct buffer *out,
                       struct slice *ret_equal)
{
	struct node *node = request->node;
	struct buffer value = BUFFER_EMPTY;
	struct error error;
	if (!is_supported(request))
		return false;
	bool valid = check_name(request, name, &error) == 0 &&
	             user_secret_open(node->secret, name, envelope, &value, &error) == 0 &&
	             user_secret_check_value(buffer_slice(&value), &error) == 0;
	if (valid) {
		*ret_equal = is_stored(node, name, buffer_slice(&value)) ? machine_secret(node->machine, name)
		                                                         : SLICE("");
		user_secret_seal(node->secret, name, next_nonce(node), buffer_slice(&value), out);
	} else {
		request_refuse(request, ERR_INVALID, "the leader, %s, cannot store the secret: %s", node->name,
		               error.text);
	}
	buffer_finish(&value);
	return valid;
}

void request_put_secret(const struct request *request)
{
	Log__Entry command = ENTRY_PUT_SECRET();
	struct buffer envelope = BUFFER_EMPTY;
	struct slice equal;
	command.put_secret->name = bytes_of(request->message->put_secret->name);
	if (!secret_seal_again(request, to_slice(command.put_secret->name), request->payload, &envelope, &equal))
		return;
	command.put_secret->envelope = to_bytes(buffer_slice(&envelope));
	if (request->message->put_secret->if_changed && equal.size != 0)
		respond_text(request, SLICE("{\"unchanged\":true}"));
	else if (equal.size == 0 && !request->message->put_secret->force &&
	         is_repository_password(request->node, to_slice(command.put_secret->name)))
		request_refuse(
			request, ERR_CONFLICT,
			"this secret is the password of the backup repository; replace it with `clusterctl secret "
			"put`, which checks that the new value opens the repository");
	else
		request_propose(request, &command);
	buffer_finish(&envelope);
}

void request_delete_secret(const struct request *request)
{
	Log__Entry command = ENTRY_DELETE_SECRET();
	struct error error;
	command.put_secret->name = bytes_of(request->message->delete_secret->name);
	if (check_name(request, to_slice(command.put_secret->name), &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (!is_supported(request))
		return;
	else if (!request->message->delete_secret->force &&
	         is_repository_password(request->node, to_slice(command.put_secret->name)))
		request_refuse(
			request, ERR_CONFLICT,
			"this secret is the password of the backup repository, and no backup can be read without "
			"it; configure another one first, or give it up with `clusterctl secret delete --force`");
	else
		request_propose(request, &command);
}

/* The settings of the ingress and the records of its failed orders are public. In other secrets, only certificates are. */
static struct slice public_part(const char *name, struct buffer *value, struct buffer *certificates)
{
	static const char attempt[] = INGRESS_SECRET_PREFIX "attempt:";
	if (strcmp(name, INGRESS_SECRET_PREFIX "settings") == 0 || strncmp(name, attempt, strlen(attempt)) == 0)
		return buffer_slice(value);
	for (const char *at = buffer_string(value); (at = strstr(at, PEM_BEGIN)) != NULL; at++) {
		size_t size = strlen(PEM_BEGIN) + strspn(at + strlen(PEM_BEGIN), PEM_BODY);
		if (strncmp(at + size, PEM_END, strlen(PEM_END)) == 0)
			buffer_format(certificates, "%.*s" PEM_END "\n", (int)size, at);
	}
	return slice_of(buffer_string(certificates));
}

/* The ingress checks logins with the SHA-256 of each line USER:PASSWORD, and gets nothing else of a user's secret. */
static struct slice login_digests(struct buffer *value, struct buffer *digests)
{
	for (const char *line = buffer_string(value); *line != '\0'; line += strspn(line, "\r\n")) {
		const struct slice login = {line, strcspn(line, "\r\n")};
		const char *colon = memchr(line, ':', login.size);
		line += login.size;
		if (colon == NULL || colon + 1 == line)
			continue;
		char hex[DIGEST_SIZE];
		struct digest *digest = digest_create();
		digest_add(digest, login);
		digest_end(digest, hex);
		digest_destroy(digest);
		buffer_format(digests, "%s\n", hex);
	}
	return slice_of(buffer_string(digests));
}

/* The name is part of what an envelope authenticates, so a user's secret cannot pass for one of the ingress. */
void request_open_ingress_secret(const struct request *request)
{
	const Clusterd__Wire__OpenIngressSecret *body = request->message->open_ingress_secret;
	struct slice name = slice_of(body->name);
	struct buffer value = BUFFER_EMPTY;
	struct buffer certificates = BUFFER_EMPTY;
	struct error error;
	bool is_of_logins = user_secret_name_is_valid(name) && !body->without_key;
	if ((!is_ingress_secret(name) && !is_of_logins) || request->node->secret == NULL)
		request_refuse(request, ERR_INVALID, "only the secrets of the ingress can be read");
	else if (user_secret_open(request->node->secret, name, request->payload, &value, &error) != 0)
		request_refuse(request, ERR_INVALID, "cannot decrypt %.*s: %s", SLICE_ARGS(name), error.text);
	else if (is_of_logins)
		respond_text(request, login_digests(&value, &certificates));
	else
		respond_text(request,
		             body->without_key ? public_part(body->name, &value, &certificates) : buffer_slice(&value));
	buffer_finish(&certificates);
	buffer_finish(&value);
}

struct listing {
	const struct request *request;
	const struct secret *secret;
	struct json_writer json;
};

static void write_row(void *context, const struct catalog_secret *row)
{
	struct listing *listing = context;
	uint64_t key = envelope_key_id(row->envelope);
	char key_text[17];
	size_t index;
	if (is_ingress_secret(row->name) || !request_sees_name(listing->request, row->name))
		return;
	snprintf(key_text, sizeof key_text, "%016" PRIx64, key);
	json_begin_object(&listing->json, NULL);
	json_write_slice(&listing->json, "name", row->name);
	json_write_uint(&listing->json, "version", row->version);
	json_write_int(&listing->json, "created_ms", row->created_ms);
	json_write_int(&listing->json, "updated_ms", row->updated_ms);
	json_write_string(&listing->json, "key_id", key_text);
	json_write_bool(&listing->json, "readable",
	                listing->secret != NULL && secret_find_key(listing->secret, key, &index));
	json_end_object(&listing->json);
}

void request_list_secrets(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	struct listing listing = {request, request->node->secret, {.out = &text}};
	json_begin_object(&listing.json, NULL);
	json_begin_array(&listing.json, "items");
	int code = catalog_secrets(request->node->catalog, write_row, &listing);
	json_end_array(&listing.json);
	json_end_object(&listing.json);
	if (code != 0)
		request_catalog_fails(request);
	else
		respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
}
