/* Creates and revokes links, and confines the requests that are made with one. The HTTP server checks the signature and
 * the expiry. The server that handles a request then checks that the link is of this cluster, and is not revoked. */
#include "node/api/access.h"

#include "base/hex.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/utf8.h"
#include "catalog/tables/lineage.h"
#include "catalog/tables/link_revocations.h"
#include "catalog/tables/namespace_deletion.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/jobs/jobs.h"
#include "coordinator/state/instances/signals.h"
#include "node/api/handlers.h"
#include "node/api/request_checks.h"
#include "records/bytes.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define DAY_MS (24 * 3600 * 1000LL)
#define TARGET_SIZE (LINK_TEXT_MAX + 16)
#define NO_FILES "-" /* a scope that matches no name */
/* What a start link passes, for the check that a workflow accepts it. */
#define SAMPLE_ARGS "{\"request\":{\"body\":\"\",\"base64\":false,\"headers\":{},\"query\":\"\"}}"

static_assert(LINK_ISSUER_MAX >= TOKEN_NAME_MAX, "a link has room for the name of any token");
static_assert(LINK_ISSUER_MAX == sizeof JOB_ISSUER_PREFIX - 1 + JOB_ISSUER_NAME_MAX, "a job's issuer fits a link");

bool node_verify_link(const struct node *node, struct slice text, struct link_claims *ret_claims)
{
	return link_verify(node->secret, text, ret_claims);
}

void node_unseal_links(const struct node *node, char *data, size_t size, uint64_t instance)
{
	links_unseal(node->secret, data, size, instance);
}

/* The lineage as a link has it. Returns the catalog's code. */
static int read_lineage(struct node *node, uint64_t *ret_lineage)
{
	struct buffer id = BUFFER_EMPTY;
	char digest[SECRET_TOKEN_SIZE];
	int code = catalog_lineage(node->catalog, &id);
	secret_digest(buffer_slice(&id), digest);
	buffer_finish(&id);
	if (code == 0)
		*ret_lineage = hex_number(digest);
	return code;
}

/* --- revocations --- */

/* The latest revocation that covers the link's issuer, or its instance or workflow. */
static int group_revoked_at(struct node *node, const struct link_claims *link, msec *ret_time)
{
	char targets[3][TARGET_SIZE] = {ALL_LINKS};
	snprintf(targets[1], TARGET_SIZE, "issuer %s", link->issuer);
	if (link->kind == LINK_START)
		snprintf(targets[2], TARGET_SIZE, "workflow %s", link->name);
	else
		snprintf(targets[2], TARGET_SIZE, "instance %" PRIu64, link->instance);
	/* A start link of a deleted namespace must not reach a later one of that name. */
	struct namespace_deletion deletion = {};
	struct slice namespace = link->kind == LINK_START ? name_namespace(slice_of(link->name)) : SLICE("");
	int found = namespace.size != 0 ? catalog_deletion_read(node->catalog, namespace, &deletion) : 0;
	if (found < 0)
		return found;
	msec latest = deletion.emptied_ms;
	for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
		msec time = 0;
		int code = catalog_revocation_read(node->catalog, slice_of(targets[i]), &time);
		if (code != 0)
			return code;
		latest = time > latest ? time : latest;
	}
	*ret_time = latest;
	return 0;
}

/* Returns 1, 0 or the catalog's code. */
static int is_revoked(struct node *node, const struct link_claims *link)
{
	char target[TARGET_SIZE] = "link ";
	struct catalog_instance row;
	msec group = 0;
	msec own = 0;
	link_id(link, target + strlen(target));
	int code = group_revoked_at(node, link, &group);
	if (code != 0 || (code = catalog_revocation_read(node->catalog, slice_of(target), &own)) != 0)
		return code;
	if (own != 0 || link->created <= group)
		return 1;
	/* After a restore from a backup, a newer instance can have the same id. */
	code = link->instance != 0 ? catalog_instance_read(node->catalog, link->instance, &row) : ERR_NOT_FOUND;
	return code == 0 ? row.started_ms > link->created : code == ERR_NOT_FOUND ? 0 : code;
}

static bool is_id(const char *text)
{
	return strlen(text) == LINK_ID_DIGITS && strspn(text, "0123456789abcdef") == LINK_ID_DIGITS;
}

static int read_target(struct node *node, const Clusterd__Wire__RevokeLinks *body, char ret_target[TARGET_SIZE],
                       struct error *error)
{
	struct link_claims link;
	char id[LINK_ID_DIGITS + 1];
	int texts = (body->link[0] != '\0') + (body->workflow[0] != '\0') + (body->issuer[0] != '\0');
	if (texts + (body->instance != 0) + (body->all != 0) != 1)
		return error_set(error, ERR_INVALID,
		                 "name exactly one of a link, an instance, a workflow, an issuer, or all links");
	if (body->all) {
		snprintf(ret_target, TARGET_SIZE, ALL_LINKS);
	} else if (body->issuer[0] != '\0') {
		/* Its token need not exist any more. */
		if (strlen(body->issuer) > LINK_ISSUER_MAX)
			return error_set(error, ERR_INVALID, "the name of an issuer has at most %d bytes",
			                 LINK_ISSUER_MAX);
		snprintf(ret_target, TARGET_SIZE, "issuer %s", body->issuer);
	} else if (body->instance != 0) {
		struct catalog_instance row;
		if (catalog_instance_read(node->catalog, body->instance, &row) == ERR_NOT_FOUND)
			return error_set(error, ERR_NOT_FOUND, NO_INSTANCE, body->instance);
		snprintf(ret_target, TARGET_SIZE, "instance %" PRIu64, body->instance);
	} else if (body->workflow[0] != '\0') {
		if (registry_find(machine_registry(node->machine), slice_of(body->workflow), 0) == NULL)
			return error_set(error, ERR_NOT_FOUND, "there is no workflow %.128s", body->workflow);
		snprintf(ret_target, TARGET_SIZE, "workflow %s", body->workflow);
	} else if (link_find(slice_of(body->link), &link)) {
		link_id(&link, id);
		snprintf(ret_target, TARGET_SIZE, "link %s", id);
	} else if (is_id(body->link)) {
		snprintf(ret_target, TARGET_SIZE, "link %s", body->link);
	} else {
		return error_set(error, ERR_INVALID, "that is neither the URL of a link nor its id of 16 digits");
	}
	return 0;
}

void request_revoke_links(const struct request *request)
{
	Log__Entry command = ENTRY_REVOKE_LINKS();
	char target[TARGET_SIZE];
	struct link_claims link;
	struct error error;
	if (read_target(request->node, request->message->revoke_links, target, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return;
	}
	if (link_find(slice_of(request->message->revoke_links->link), &link) &&
	    !(link.kind == LINK_START ? namespace_admits_name(request, link.name)
	                              : namespace_admits_instance(request, link.instance)))
		return;
	command.revoke_links->target = bytes_of(target);
	command.audit = &LOG_AUDIT(.object = bytes_of(target));
	request_propose(request, &command);
}

/* --- requests made with a link --- */

void link_identify(struct request *request, const struct link_claims *link, struct identified *storage)
{
	Clusterd__Wire__Caller *caller = &storage->caller;
	/* No token has this name, so each link has idempotency keys of its own. */
	storage->credential = (struct credential){.name = "link "};
	link_id(link, storage->credential.name + strlen(storage->credential.name));
	clusterd__wire__caller__init(caller);
	caller->name = storage->credential.name;
	caller->kind = CREDENTIAL_LINK;
	caller->role = TOKEN_ROLE_LINK;
	caller->shared_session = true;
	caller->link = (ProtobufCBinaryData){link_claims_pack(link, storage->link), storage->link};
	storage->message = *request->message;
	storage->message.caller = caller;
	request->message = &storage->message;
	scope_mark(storage);
}

bool request_link(const struct request *request, struct link_claims *ret_link)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	return caller != NULL && caller->role == TOKEN_ROLE_LINK &&
	       link_claims_unpack(to_slice(caller->link), ret_link);
}

bool link_check(const struct request *request)
{
	struct link_claims link;
	if (request_link(request, &link) && link_allows(&link, request->message))
		return true;
	request_refuse(request, ERR_DENIED, "permission denied: the link does not allow this request");
	return false;
}

bool link_admits(const struct request *request, const struct link_claims *link)
{
	uint64_t lineage = 0;
	int code = link->issuer[0] != '\0' ? read_lineage(request->node, &lineage) : 0;
	if (code == 0 && lineage != link->lineage) {
		request_refuse(request, ERR_DENIED, "the link was created by another cluster");
		return false;
	}
	int revoked = code != 0 ? code : is_revoked(request->node, link);
	if (revoked < 0)
		request_catalog_fails(request);
	else if (revoked == 1)
		request_refuse(request, ERR_DENIED, "the link has been revoked");
	return revoked == 0 && scope_admits_files(request, SLICE(NO_FILES));
}

/* The state machine checks the room again. This check keeps what is refused anyway out of the log. */
bool link_admits_signal(const struct request *request, Log__Entry *command)
{
	struct link_claims link;
	struct answer answer = {0};
	command->signal->by_link = request_link(request, &link);
	int code = signal_check_room(request->node->machine, command, &answer);
	if (code != 0)
		request_catalog_fails(request);
	else if (answer.code != 0)
		request_refuse(request, answer.code, "%s", answer.text->data);
	text_release(answer.text);
	return code == 0 && answer.code == 0;
}

void request_check_link(const struct request *request)
{
	respond_text(request, SLICE("")); /* link_admits has done the work. */
}

/* --- creating --- */

static int check_start_link(struct node *node, const Clusterd__Wire__CreateLink *body, struct error *error)
{
	const struct definition *workflow = registry_find(machine_registry(node->machine), slice_of(body->workflow), 0);
	struct buffer accepted = BUFFER_EMPTY;
	if (body->instance != 0 || body->signal[0] != '\0')
		return error_set(error, ERR_INVALID, "a start link has no instance and no signal");
	if (workflow == NULL || workflow->kind != DEFINITION_WORKFLOW)
		return error_set(error, ERR_NOT_FOUND, "there is no workflow %s", body->workflow);
	int code = definition_accept_args(workflow, SLICE(SAMPLE_ARGS), &accepted, error);
	buffer_finish(&accepted);
	return code == 0 ? 0
	                 : error_prefix(error, "a start link passes one argument, `request`, which %s does not accept",
	                                body->workflow);
}

/* Sets `ret_started` to the time at which the instance was started. */
static int check_instance_link(struct node *node, const Clusterd__Wire__CreateLink *body, msec *ret_started,
                               struct error *error)
{
	struct catalog_instance row;
	int code = body->instance <= INT64_MAX ? catalog_instance_read(node->catalog, body->instance, &row)
	                                       : ERR_NOT_FOUND;
	if (code == ERR_NOT_FOUND)
		return error_set(error, code, NO_INSTANCE, body->instance);
	if (code != 0)
		return error_set(error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	*ret_started = row.started_ms;
	if (body->credentials)
		return error_set(error, ERR_INVALID, "only a start link can pass on credentials");
	if (body->signal[0] == '\0')
		return 0;
	const struct definition *workflow = registry_find(machine_registry(node->machine), row.process, row.version);
	if (row.finished_ms != 0)
		return error_set(error, ERR_CONFLICT, "workflow %" PRIu64 " has ended", body->instance);
	if (workflow == NULL || signal_find(workflow, slice_of(body->signal)) == NULL)
		return error_set(error, ERR_NOT_FOUND, "workflow %" PRIu64 " does not accept a signal named \"%s\"",
		                 body->instance, body->signal);
	return 0;
}

static int check_options(const Clusterd__Wire__CreateLink *body, struct error *error)
{
	if (body->ttl_ms > LINK_TTL_MAX)
		return error_set(error, ERR_INVALID, "the TTL of a link must be at most 3650d");
	if (strlen(body->signal) > LINK_TEXT_MAX || strlen(body->key) > LINK_TEXT_MAX ||
	    strlen(body->workflow) > LINK_TEXT_MAX)
		return error_set(error, ERR_LIMIT, "the name and the key in a link can have at most %d bytes each",
		                 LINK_TEXT_MAX);
	if (body->key[0] != '\0' && (body->signal[0] == '\0' || json_check(slice_of(body->key), NULL) != 0))
		return error_set(error, ERR_INVALID, "a key needs a signal, and must be JSON");
	return 0;
}

/* The token of a task ends with it, and users do not know its name, so its links belong to its job. */
static int set_issuer(const struct request *request, struct link_claims *link, struct error *error)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	if (caller == NULL || caller->allocation == 0) {
		snprintf(link->issuer, sizeof link->issuer, "%s", caller != NULL ? caller->name : CLUSTER_TOKEN_NAME);
		return 0;
	}
	const struct allocation *task = machine_allocation(request->node->machine, caller->allocation);
	if (task == NULL)
		return error_set(error, ERR_DENIED, "permission denied: the task of this token has ended");
	snprintf(link->issuer, sizeof link->issuer, JOB_ISSUER_PREFIX "%.*s",
	         SLICE_ARGS(utf8_cut(task->definition->name, JOB_ISSUER_NAME_MAX)));
	return 0;
}

static int make_claims(const struct request *request, struct link_claims *link, struct error *error)
{
	const Clusterd__Wire__CreateLink *body = request->message->create_link;
	struct node *node = request->node;
	bool starts = body->workflow[0] != '\0';
	msec started = 0;
	msec revoked = 0;
	int code = check_options(body, error);
	if (code == 0)
		code = starts ? check_start_link(node, body, error) : check_instance_link(node, body, &started, error);
	if (code != 0)
		return code;
	*link = (struct link_claims){.credentials = body->credentials != 0, .instance = body->instance};
	link->kind = starts ? LINK_START : body->signal[0] != '\0' ? LINK_SIGNAL : LINK_READ;
	snprintf(link->name, sizeof link->name, "%s", starts ? body->workflow : body->signal);
	snprintf(link->key, sizeof link->key, "%s", body->key);
	if ((code = set_issuer(request, link, error)) != 0)
		return code;
	if ((code = read_lineage(node, &link->lineage)) != 0 || (code = group_revoked_at(node, link, &revoked)) != 0)
		return error_set(error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	msec now = node_time(node);
	link->expires = body->ttl_ms != 0         ? now + (msec)body->ttl_ms
	                : link->kind == LINK_READ ? now + DAY_MS
	                                          : LINK_NEVER;
	/* It must count as newer than both, even within one millisecond or after the clock has gone back. */
	link->created = now > revoked ? now : revoked + 1;
	link->created = link->created > started ? link->created : started;
	return 0;
}

static bool check_receipt(const struct request *request, const Clusterd__Wire__CreateLink *body)
{
	struct call_id call = {body->instance, body->ref, body->attempt};
	if (body->signal[0] != '\0' &&
	    worker_receipt_fits(request->node, body->worker, request_has_secret_receipts(request), call, body->receipt))
		return true;
	request_refuse(request, ERR_DENIED,
	               "permission denied: a worker can create only a signal link, for the instance of a call that it "
	               "was given");
	return false;
}

void request_create_link(const struct request *request)
{
	const Clusterd__Wire__CreateLink *body = request->message->create_link;
	struct buffer text = BUFFER_EMPTY;
	struct buffer token = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct link_claims link;
	struct error error;
	char id[LINK_ID_DIGITS + 1];
	if (request->message->body_case == BODY(CREATE_CALL_LINK) && !check_receipt(request, body))
		return;
	int code = request->node->secret != NULL ? make_claims(request, &link, &error)
	                                         : error_set(&error, ERR_UNSUPPORTED, "links need a cluster secret");
	if (code != 0) {
		request_refuse(request, code, "%s", error.text);
		return;
	}
	link_make(request->node->secret, &link, &token);
	link_id(&link, id);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "link", buffer_slice(&token));
	json_write_string(&json, "id", id);
	json_write_string(&json, "kind", link_kind_name(link.kind));
	json_write_int(&json, "expires_ms", link.expires);
	json_end_object(&json);
	respond_text(request, buffer_slice(&text));
	buffer_finish(&token);
	buffer_finish(&text);
}
