/* After a rotation of the cluster secret, the leader encrypts every stored value again with the key in use, so that the
 * old key can be removed. It makes one pass when it starts to lead and whenever its keys change.
 *
 * A batch is proposed only when all earlier entries have been applied, and only while every connected node has the new
 * key. Each command names the envelope that it replaces, so it cannot undo a concurrent change. A value that the leader
 * cannot decrypt is left alone. */
#include "catalog/tables/secrets.h"
#include "node/calls/internal.h"
#include "wire/crypto/user_secret.h"

#define BATCH_SIZE 32

/* The name of each table is also the purpose of its envelopes. */
static const char *const tables[] = {USER_SECRET_PURPOSE, "token", PERSONAL_INPUT_PURPOSE};

#define TABLE_COUNT (sizeof tables / sizeof tables[0])

/* A node that has reported no keys gets no envelope. */
static bool all_nodes_have(const struct node *node, uint64_t key)
{
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (!site->own && !site->dead && site->keys.count > 0 && !key_ids_contain(&site->keys, key))
			return false;
	}
	return node->calls->sites.settled;
}

static void reencrypt(struct node *node, const char *table, struct slice name, struct slice previous)
{
	struct buffer value = BUFFER_EMPTY;
	struct buffer envelope = BUFFER_EMPTY;
	if (envelope_open(node->secret, table, name, previous, &value, NULL) == 0) {
		Log__Entry command = ENTRY_REENCRYPT();
		envelope_seal(node->secret, table, name, raft_last_index(node->raft), buffer_slice(&value), &envelope);
		command.put_secret->table = bytes_of(table);
		command.put_secret->name = to_bytes(name);
		command.put_secret->previous = to_bytes((struct slice){previous.data, ENVELOPE_OVERHEAD});
		command.put_secret->envelope = to_bytes(buffer_slice(&envelope));
		node_propose(node, &command, true);
	}
	buffer_finish(&value);
	buffer_finish(&envelope);
}

static void propose_batch(struct node *node, struct reencryption *pass)
{
	struct buffer envelope = BUFFER_EMPTY;
	struct error error;
	for (size_t count = 0; count < BATCH_SIZE && pass->table < TABLE_COUNT && !node->failed; count++) {
		const char *table = tables[pass->table];
		int found = catalog_envelope_next(node->catalog, slice_of(table), secret_key_id(node->secret, 0),
		                                  &pass->after, &envelope);
		if (found < 0) {
			error_set(&error, found, "cannot read the catalog: %s", catalog_error(node->catalog));
			node_fail(node, &error);
		} else if (found == 1) {
			reencrypt(node, table, buffer_slice(&pass->after), buffer_slice(&envelope));
		} else {
			pass->table++;
			buffer_clear(&pass->after);
		}
	}
	pass->awaited = raft_last_index(node->raft);
	buffer_finish(&envelope);
}

void reencrypt_turn(struct node *node)
{
	struct reencryption *pass = &node->calls->reencryption;
	if (node->secret == NULL || !node->ready)
		return;
	if (pass->term != raft_term(node->raft) || pass->revision != secret_revision(node->secret)) {
		pass->term = raft_term(node->raft);
		pass->revision = secret_revision(node->secret);
		pass->awaited = raft_last_index(node->raft);
		pass->table = 0;
		buffer_clear(&pass->after);
	}
	if (pass->table < TABLE_COUNT && machine_applied_index(node->machine) >= pass->awaited &&
	    !catalog_committing(node->catalog) && all_nodes_have(node, secret_key_id(node->secret, 0)))
		propose_batch(node, pass);
}
