/* The table of the credentials that this node accepts, and the credential of each open connection. It holds the tokens
 * of the cluster secret, the named tokens and those of local tasks. When a credential is removed or expires, its
 * connections are closed. */
#include "node/api/credentials.h"

#include "base/memory.h"
#include "node/api/access.h"
#include "node/api/forward.h"
#include "wire/crypto/secret.h"
#include "wire/crypto/ticket.h"
#include "workflow/jobs/job.h"

#include <stdio.h>
#include <stdlib.h>

#define CLOCK_CHECK_MS 1000 /* the wall clock can jump, so a timer alone could miss an expiry */

struct entry {
	struct credential credential;
	msec used;  /* when a client last showed it, since 1970; only if it expires */
	bool stale; /* during a replacement: not seen in the new list yet */
	UT_hash_handle hh;
};

/* It outlives its credential, so that a connection that is being closed has no rights. */
struct binding {
	uint64_t connection;
	struct entry *entry; /* NULL: the credential has ended */
	bool closes_later;
	UT_hash_handle hh;
};

struct credentials {
	struct entry *entries;
	struct binding *bindings;
	bool has_later_closes;
	bool has_cluster_tokens;
	uint64_t secret_revision;
	unsigned char cluster_identity[TOKEN_IDENTITY_SIZE]; /* of DIR/token */
	msec next_expiry;                                    /* since 1970; MSEC_NEVER: none */
	msec last_expiry;                                    /* of those that have expired; 0: none */
};

struct credentials *credentials_create(void)
{
	struct credentials *table = mem_zero(sizeof *table);
	table->next_expiry = MSEC_NEVER;
	return table;
}

static void entry_free(struct credentials *table, struct entry *entry)
{
	HASH_DELETE(hh, table->entries, entry);
	explicit_bzero(entry, sizeof *entry);
	mem_free(entry);
}

void credentials_destroy(struct credentials *table)
{
	struct entry *entry;
	struct entry *next_entry;
	struct binding *binding;
	struct binding *next_binding;
	HASH_ITER (hh, table->entries, entry, next_entry)
		entry_free(table, entry);
	HASH_ITER (hh, table->bindings, binding, next_binding) {
		HASH_DELETE(hh, table->bindings, binding);
		mem_free(binding);
	}
	mem_free(table);
}

static struct entry *entry_find(const struct credentials *table, const unsigned char *identity)
{
	struct entry *entry;
	HASH_FIND(hh, table->entries, identity, TOKEN_IDENTITY_SIZE, entry);
	return entry;
}

/* A token that deletes its own namespace revokes itself, and a follower can apply that before the leader's response arrives.
 * The client could never ask again, so its connection stays open, without rights, until it has the response. */
static void close_answered(struct node *node)
{
	struct credentials *table = node->api->credentials;
	struct error error;
	error_set(&error, ERR_DENIED, "the token has been revoked or has expired");
	table->has_later_closes = false;
	for (struct binding *binding = table->bindings; binding != nullptr; binding = binding->hh.next) {
		if (!binding->closes_later)
			continue;
		binding->closes_later = forward_awaits_deletion(node, binding->connection);
		table->has_later_closes |= binding->closes_later;
		if (!binding->closes_later && node->host->clients.close != nullptr)
			node->host->clients.close(node->context, binding->connection, &error);
	}
}

static void entry_disconnect(struct node *node, struct entry *entry, const char *reason)
{
	struct credentials *table = node->api->credentials;
	struct error error = {0};
	/* After a rotation, a client that reads the secret file can reconnect. */
	int code = entry->credential.kind == CREDENTIAL_CLUSTER ? ERR_CLOSED : ERR_DENIED;
	error_set(&error, code, "token \"%s\" %s", entry->credential.name, reason);
	for (struct binding *binding = table->bindings; binding != NULL; binding = binding->hh.next) {
		if (binding->entry != entry)
			continue;
		binding->entry = NULL;
		binding->closes_later = code == ERR_DENIED && forward_awaits_deletion(node, binding->connection);
		table->has_later_closes |= binding->closes_later;
		if (!binding->closes_later && node->host->clients.close != NULL)
			node->host->clients.close(node->context, binding->connection, &error);
	}
}

static void tell_ended(struct node *node)
{
	if (node->host->clients.credential_ended != NULL)
		node->host->clients.credential_ended(node->context);
}

static void entry_end(struct node *node, struct entry *entry, const char *reason)
{
	entry_disconnect(node, entry, reason);
	entry_free(node->api->credentials, entry);
	tell_ended(node);
}

static bool has_expired(const struct node *node, const struct credential *credential)
{
	return credential->expires != 0 && credential->expires <= node->host->clock.wall(node->context);
}

static void put(struct node *node, const struct credential *credential)
{
	struct credentials *table = node->api->credentials;
	struct entry *entry = entry_find(table, credential->key.identity);
	if (entry == NULL) {
		entry = mem_zero(sizeof *entry);
		entry->credential = *credential;
		HASH_ADD(hh, table->entries, credential.key.identity, TOKEN_IDENTITY_SIZE, entry);
	} else if (entry->credential.kind == credential->kind) {
		entry->credential = *credential;
		entry->stale = false;
	}
	if (credential->expires != 0)
		table->next_expiry = msec_earlier(table->next_expiry, credential->expires);
}

void credentials_replace(struct node *node, enum credential_kind kind, const struct credential *list, size_t count)
{
	struct credentials *table = node->api->credentials;
	struct entry *entry;
	struct entry *next;
	for (entry = table->entries; entry != NULL; entry = entry->hh.next)
		entry->stale = entry->credential.kind == kind;
	for (size_t i = 0; i < count; i++)
		put(node, &list[i]);
	HASH_ITER (hh, table->entries, entry, next) {
		if (entry->stale)
			entry_end(node, entry,
			          kind == CREDENTIAL_CLUSTER ? "is no longer valid: the cluster secret has changed"
			                                     : "has been revoked");
	}
}

static void follow_secret(struct node *node)
{
	struct credentials *table = node->api->credentials;
	char tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE];
	struct credential list[2 * SECRET_KEYS_MAX];
	if (node->secret == NULL ||
	    (table->has_cluster_tokens && table->secret_revision == secret_revision(node->secret)))
		return;
	table->has_cluster_tokens = true;
	table->secret_revision = secret_revision(node->secret);
	size_t count = secret_tokens(node->secret, tokens);
	for (size_t i = 0; i < count; i++) {
		list[i] = (struct credential){
			.kind = CREDENTIAL_CLUSTER, .role = TOKEN_ROLE_ADMIN, .name = CLUSTER_TOKEN_NAME};
		token_derive(slice_of(tokens[i]), &list[i].key);
	}
	memcpy(table->cluster_identity, list[0].key.identity, TOKEN_IDENTITY_SIZE);
	credentials_replace(node, CREDENTIAL_CLUSTER, list, count);
	explicit_bzero(tokens, sizeof tokens);
	explicit_bzero(list, sizeof list);
}

void credentials_turn(struct node *node)
{
	struct credentials *table = node->api->credentials;
	struct entry *entry;
	struct entry *next;
	follow_secret(node);
	if (table->has_later_closes)
		close_answered(node);
	if (table->next_expiry == MSEC_NEVER && table->last_expiry == 0)
		return;
	msec wall = node->host->clock.wall(node->context);
	if (wall < table->next_expiry && wall >= table->last_expiry)
		return;
	table->next_expiry = MSEC_NEVER;
	table->last_expiry = 0;
	/* An expired token stays in the table, because it is valid again if the clock was ahead and is corrected. */
	HASH_ITER (hh, table->entries, entry, next) {
		msec expires = entry->credential.expires;
		if (expires > wall)
			table->next_expiry = msec_earlier(table->next_expiry, expires);
		if (expires == 0 || expires > wall)
			continue;
		entry_disconnect(node, entry, "has expired");
		table->last_expiry = expires > table->last_expiry ? expires : table->last_expiry;
	}
	tell_ended(node);
}

msec credentials_deadline(const struct node *node)
{
	msec expiry = node->api->credentials->next_expiry;
	if (expiry == MSEC_NEVER)
		return MSEC_NEVER;
	msec left = expiry - node->host->clock.wall(node->context);
	return node->host->clock.now(node->context) + msec_earlier(left > 0 ? left : 0, CLOCK_CHECK_MS);
}

const struct credential *node_credential(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE])
{
	follow_secret(node);
	tokens_refresh(node);
	struct entry *entry = entry_find(node->api->credentials, identity);
	if (entry != NULL && entry->credential.expires != 0)
		entry->used = node->host->clock.wall(node->context);
	return entry != NULL && !has_expired(node, &entry->credential) ? &entry->credential : NULL;
}

void credentials_note_connections(struct node *node)
{
	msec wall = node->host->clock.wall(node->context);
	for (struct binding *binding = node->api->credentials->bindings; binding != NULL; binding = binding->hh.next) {
		if (binding->entry != NULL)
			binding->entry->used = wall;
	}
}

msec credentials_last_use(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE])
{
	const struct entry *entry = entry_find(node->api->credentials, identity);
	return entry != NULL ? entry->used : 0;
}

const struct credential *node_cluster_credential(struct node *node)
{
	follow_secret(node);
	return node_credential(node, node->api->credentials->cluster_identity);
}

const struct credential *node_credential_of_token(struct node *node, struct slice token)
{
	struct token_key shown;
	if (token.size == 0)
		return NULL;
	token_derive(token, &shown);
	const struct credential *credential = node_credential(node, shown.identity);
	bool matches = credential != NULL && secret_equal(shown.key, credential->key.key, TOKEN_KEY_SIZE);
	explicit_bzero(&shown, sizeof shown);
	return matches ? credential : NULL;
}

static struct binding *binding_find(const struct credentials *table, uint64_t connection)
{
	struct binding *binding;
	HASH_FIND(hh, table->bindings, &connection, sizeof connection, binding);
	return binding;
}

bool node_connection_authenticated(struct node *node, uint64_t connection,
                                   const unsigned char identity[TOKEN_IDENTITY_SIZE])
{
	struct credentials *table = node->api->credentials;
	bool valid = node_credential(node, identity) != NULL;
	struct binding *binding = binding_find(table, connection);
	if (binding == NULL) {
		binding = mem_zero(sizeof *binding);
		binding->connection = connection;
		HASH_ADD(hh, table->bindings, connection, sizeof connection, binding);
	}
	binding->entry = valid ? entry_find(table, identity) : NULL;
	return valid;
}

bool credentials_of_connection(const struct node *node, uint64_t connection, const struct credential **ret_credential)
{
	const struct binding *binding = binding_find(node->api->credentials, connection);
	if (binding != NULL)
		*ret_credential = binding->entry != NULL ? &binding->entry->credential : NULL;
	return binding != NULL;
}

uint64_t *credentials_holders(struct node *node, size_t *ret_count)
{
	const struct credentials *table = node->api->credentials;
	follow_secret(node);
	uint64_t *holders = mem_array(HASH_COUNT(table->entries) + 1, sizeof *holders);
	*ret_count = 0;
	for (const struct entry *entry = table->entries; entry != NULL; entry = entry->hh.next) {
		if (entry->credential.kind != CREDENTIAL_TASK && !has_expired(node, &entry->credential))
			holders[(*ret_count)++] = ticket_holder(&entry->credential.key);
	}
	qsort(holders, *ret_count, sizeof *holders, ticket_compare_holders);
	return holders;
}

void credentials_connection_closed(struct node *node, uint64_t connection)
{
	struct credentials *table = node->api->credentials;
	struct binding *binding = binding_find(table, connection);
	if (binding == NULL)
		return;
	HASH_DELETE(hh, table->bindings, binding);
	mem_free(binding);
}

/* `name` is the stored name of a task's job, or of something else in its namespace. */
static void confine(struct credential *credential, struct slice name)
{
	struct slice own = name_prefix(name).size != 0 ? name_namespace(name) : SLICE(NAMESPACE_DEFAULT);
	snprintf(credential->scope.namespace, sizeof credential->scope.namespace, "%.*s", SLICE_ARGS(own));
}

void node_add_task_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice job,
                              enum token_role role)
{
	struct credential credential = {
		.key = *key, .kind = CREDENTIAL_TASK, .role = role, .allocation = allocation, .name = "step"};
	confine(&credential, job);
	if (allocation != 0)
		snprintf(credential.name, sizeof credential.name, "allocation %" PRIu64, allocation);
	put(node, &credential);
	explicit_bzero(&credential, sizeof credential);
}

struct credential worker_task_credential(struct slice job)
{
	struct credential credential = {.kind = CREDENTIAL_TASK,
	                                .role = TOKEN_ROLE_SCOPED_WORK,
	                                .name = "worker task",
	                                .scope = {.workflows = "*"}};
	struct token_scope *scope = &credential.scope;
	confine(&credential, job);
	snprintf(scope->workflows, sizeof scope->workflows, "%.*s*", SLICE_ARGS(name_prefix(job)));
	if (job.size != 0 && name_short(job).size <= JOB_SCOPE_NAME_MAX) {
		snprintf(scope->job, sizeof scope->job, JOB_SCOPE_PREFIX "%.*s", SLICE_ARGS(job));
		snprintf(scope->keys, sizeof scope->keys, "%.*s" JOB_KEYS_PREFIX "%.*s/outbox/",
		         SLICE_ARGS(name_prefix(job)), SLICE_ARGS(name_short(job)));
	}
	return credential;
}

void node_add_worker_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice job)
{
	struct credential credential = worker_task_credential(job);
	credential.key = *key;
	credential.allocation = allocation;
	snprintf(credential.name, sizeof credential.name, "allocation %" PRIu64, allocation);
	put(node, &credential);
	explicit_bzero(&credential, sizeof credential);
}

void node_add_keys_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice prefix)
{
	struct credential credential = {
		.key = *key, .kind = CREDENTIAL_TASK, .role = TOKEN_ROLE_APP, .allocation = allocation};
	snprintf(credential.name, sizeof credential.name, "allocation %" PRIu64, allocation);
	confine(&credential, prefix);
	snprintf(credential.scope.keys, sizeof credential.scope.keys, "%.*s", SLICE_ARGS(prefix));
	put(node, &credential);
	explicit_bzero(&credential, sizeof credential);
}

void node_add_group_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice owner,
                               uint64_t job)
{
	struct credential credential = {
		.key = *key, .kind = CREDENTIAL_TASK, .role = TOKEN_ROLE_SUBMIT, .allocation = allocation};
	snprintf(credential.name, sizeof credential.name, "allocation %" PRIu64, allocation);
	snprintf(credential.scope.user, sizeof credential.scope.user, "%.*s", SLICE_ARGS(owner));
	namespace_of_person(owner, credential.scope.namespace);
	credential.scope.group = job;
	put(node, &credential);
	explicit_bzero(&credential, sizeof credential);
}

void node_remove_task_credential(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE])
{
	struct entry *entry = entry_find(node->api->credentials, identity);
	if (entry != NULL && entry->credential.kind == CREDENTIAL_TASK)
		entry_end(node, entry, "has ended with its task");
}
