/* The leader's part in delivering secrets. Every node reports the ids of its keys, so the leader can tell which nodes
 * can decrypt a secret without decrypting it. It sends envelopes only along with the work that needs them. */
#include "catalog/secrets.h"
#include "node/calls/internal.h"
#include "wire/user_secret.h"
#include "workflow/job.h"

struct key_ids secrets_own_keys(const struct node *node)
{
	struct key_ids keys = {0};
	for (; node->secret != NULL && keys.count < secret_key_count(node->secret); keys.count++)
		keys.ids[keys.count] = secret_key_id(node->secret, keys.count);
	return keys;
}

bool key_ids_contain(const struct key_ids *keys, uint64_t id)
{
	for (size_t i = 0; i < keys->count; i++) {
		if (keys->ids[i] == id)
			return true;
	}
	return false;
}

/* The envelope stays empty if there is no such secret. */
static void read_envelope(struct node *node, struct slice name, struct buffer *envelope)
{
	struct error error;
	buffer_clear(envelope);
	int code = node->failed ? 0 : catalog_secret_read(node->catalog, name, envelope);
	if (code >= 0)
		return;
	error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	node_fail(node, &error);
}

void secrets_bundle(struct node *node, struct secret_uses uses, struct buffer *bundle)
{
	struct buffer envelope = BUFFER_EMPTY;
	for (uint32_t i = 0; i < uses.count; i++) {
		read_envelope(node, uses.items[i].name, &envelope);
		bundle_add(bundle, uses.items[i], buffer_slice(&envelope));
	}
	buffer_finish(&envelope);
}

/* Returns the code of the reason why a node with these keys cannot get the secrets, or NULL. `why` may be NULL. */
static const char *find_obstacle(struct node *node, struct secret_uses uses, const struct key_ids *keys,
                                 const char *node_name, struct buffer *why)
{
	struct buffer envelope = BUFFER_EMPTY;
	const char *reason = NULL;
	for (uint32_t i = 0; i < uses.count && reason == NULL; i++) {
		struct slice name = uses.items[i].name;
		read_envelope(node, name, &envelope);
		uint64_t key = envelope_key_id(buffer_slice(&envelope));
		if (key_ids_contain(keys, key))
			continue;
		reason = envelope.size == 0 ? "secret_missing" : "secret_unreadable";
		if (why != NULL && envelope.size == 0)
			buffer_format(why, "secret \"%.*s\" does not exist; create it with clusterctl secret put %.*s",
			              SLICE_ARGS(name), SLICE_ARGS(name));
		else if (why != NULL)
			buffer_format(why,
			              "node %s cannot decrypt secret \"%.*s\"; add cluster secret %016" PRIx64
			              " to its secret file, or put the secret again",
			              node_name, SLICE_ARGS(name), key);
	}
	buffer_finish(&envelope);
	return reason;
}

const char *secrets_obstacle(struct node *node, struct secret_uses uses, uint64_t member, struct buffer *why)
{
	if (uses.count == 0)
		return NULL;
	const struct site *site = member != node->id ? site_of(node, member) : NULL;
	if (site != NULL && site->keys.count > 0)
		return find_obstacle(node, uses, &site->keys, site->name, why);
	const struct key_ids keys = secrets_own_keys(node);
	return find_obstacle(node, uses, &keys, node->name, why);
}

bool secrets_reach(void *context, const struct place *place, const struct definition *process)
{
	const struct site *site = ((const struct spot *)dispatch_place_context(place))->site;
	return find_obstacle(context, process->settings.secrets, &site->keys, site->name, NULL) == NULL;
}

const char *secrets_explain_call(struct node *node, const struct call *call, struct buffer *why)
{
	const struct definition *process = call->process;
	const struct job_settings *job = process->settings.job != NULL ? process->settings.job->job : NULL;
	if (job != NULL)
		return secrets_obstacle(node, job->secrets, node->id, why);
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (process->settings.secrets.count > 0 && site->reported && dispatch_site_suits(&site->on, process))
			return secrets_obstacle(node, process->settings.secrets, site->member, why);
	}
	return secrets_obstacle(node, process->settings.secrets, node->id, why);
}

void secrets_changed(struct node *node)
{
	node->calls->secrets_changed = true;
}

void secrets_take_keys(struct node *node, struct site *site, const struct key_ids *keys)
{
	if (keys->count == site->keys.count && memcmp(keys->ids, site->keys.ids, keys->count * sizeof *keys->ids) == 0)
		return;
	site->keys = *keys;
	secrets_changed(node);
}

bool secrets_turn(struct node *node)
{
	bool changed = node->calls->secrets_changed;
	node->calls->secrets_changed = false;
	if (changed)
		dispatch_review_secrets(node->calls->dispatch);
	reencrypt_turn(node);
	return changed;
}
