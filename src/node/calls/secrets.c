/* The leader's part in delivering secrets. Every node reports the ids of its keys, so the leader can tell which nodes
 * can decrypt a secret without decrypting it. It sends envelopes only along with the work that needs them. */
#include "base/memory.h"
#include "coordinator/state/cluster/secrets.h"
#include "node/calls/internal.h"
#include "wire/crypto/user_secret.h"
#include "workflow/jobs/image_name.h"
#include "workflow/jobs/job.h"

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

void secrets_bundle(const struct node *node, struct secret_uses uses, struct buffer *bundle)
{
	for (uint32_t i = 0; i < uses.count; i++)
		bundle_add(bundle, uses.items[i], machine_secret(node->machine, uses.items[i].name));
}

/* Only the node that pulls knows its mirrors, so it also gets the logins for other hosts, each under its secret's name. */
void secrets_bundle_for_image(const struct node *node, const struct image_settings *image, struct buffer *bundle)
{
	struct image_name name;
	if (image_archive_path(image->name).data != NULL)
		return;
	image_name_parse(image->name, &name);
	char *login = image_login_secret(name.registry);
	const struct key_ids keys = secrets_own_keys(node);
	struct secret_use uses[SECRET_USES_MAX] = {{SLICE(IMAGE_SECRET_VARIABLE), image->secret}};
	uint32_t count = image->secret.size != 0;
	if (count == 0 && machine_secret(node->machine, slice_of(login)).size != 0)
		uses[count++] = (struct secret_use){slice_of(login), slice_of(login)};
	for (struct slice other = SLICE("");
	     count < SECRET_USES_MAX && (other = machine_next_secret(node->machine, other)).size != 0;) {
		if (other.size > strlen(IMAGE_LOGIN_PREFIX) &&
		    memcmp(other.data, IMAGE_LOGIN_PREFIX, strlen(IMAGE_LOGIN_PREFIX)) == 0 &&
		    !slice_is(other, login) &&
		    key_ids_contain(&keys, envelope_key_id(machine_secret(node->machine, other))))
			uses[count++] = (struct secret_use){other, other};
	}
	secrets_bundle(node, (struct secret_uses){uses, count}, bundle);
	mem_free(login);
}

/* Returns the code of the reason why a node with these keys cannot get the secrets, or NULL. `why` may be NULL. */
static const char *find_obstacle(const struct node *node, struct secret_uses uses, const struct key_ids *keys,
                                 const char *node_name, struct buffer *why)
{
	for (uint32_t i = 0; i < uses.count; i++) {
		struct slice name = uses.items[i].name;
		struct slice envelope = machine_secret(node->machine, name);
		if (key_ids_contain(keys, envelope_key_id(envelope)))
			continue;
		if (why != NULL && envelope.size == 0)
			buffer_format(why, "secret \"%.*s\" does not exist; create it with clusterctl secret put %.*s",
			              SLICE_ARGS(name), SLICE_ARGS(name));
		else if (why != NULL)
			buffer_format(why,
			              "node %s cannot decrypt secret \"%.*s\"; add cluster secret %016" PRIx64
			              " to its secret file, or put the secret again",
			              node_name, SLICE_ARGS(name), envelope_key_id(envelope));
		return envelope.size == 0 ? "secret_missing" : "secret_unreadable";
	}
	return NULL;
}

const char *secrets_obstacle(const struct node *node, struct secret_uses uses, uint64_t member, struct buffer *why)
{
	if (uses.count == 0)
		return NULL;
	const struct site *site = member != node->id ? site_of(node, member) : NULL;
	if (site != NULL && site->keys.count > 0 && site->name != NULL)
		return find_obstacle(node, uses, &site->keys, site->name, why);
	const struct key_ids keys = secrets_own_keys(node);
	return find_obstacle(node, uses, &keys, node->name, why);
}

bool secrets_reach(void *context, const struct place *place, const struct definition *process)
{
	const struct site *site = ((const struct spot *)dispatch_place_context(place))->site;
	return find_obstacle(context, process->settings.secrets, &site->keys, site->name, NULL) == NULL;
}

const char *secrets_explain_call(const struct node *node, const struct call *call, struct buffer *why)
{
	const struct definition *process = call->process;
	const struct site *site;
	if (process->settings.job != NULL)
		return secrets_obstacle(node, process->settings.job->job->secrets, node->id, why);
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (site->reported && dispatch_site_suits(&site->on, process))
			return secrets_obstacle(node, process->settings.secrets, site->member, why);
	}
	return secrets_obstacle(node, process->settings.secrets, node->id, why);
}

void secrets_changed(struct node *node)
{
	node->calls->secrets_changed = true;
}

void secrets_deleted(struct node *node, struct slice name)
{
	const struct site *site;
	if (!node->calls->sites.leading || is_ingress_secret(name))
		return;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (site->own && node->host->calls.drop_secret != NULL)
			node->host->calls.drop_secret(node->context, name);
		else if (contact_is_connected(node, site->member))
			frames_send_deleted_secret(node, site->member, name);
	}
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
