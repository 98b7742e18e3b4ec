/* Connects the node with its images (executor/images), and finds out whether it can run sandboxes and images. */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "daemon/services/node_isolation.h"
#include "os/log.h"

#include <stdlib.h>

static void on_report(void *context, struct slice pin, enum image_state state, const char *text)
{
	node_image_report(((struct host *)context)->node, pin, state, text);
}

static void on_resolved(void *context, uint64_t token, const struct image_record *record, const struct error *failure)
{
	node_image_resolved(((struct host *)context)->node, token, record, failure);
}

static bool is_known(void *context, struct slice name, struct slice digest, struct image_record *ret_record)
{
	return node_image_known(((struct host *)context)->node, name, digest, ret_record);
}

static void remember(void *context, struct slice name, const struct image_record *record)
{
	node_image_remember(((struct host *)context)->node, name, record);
}

static void ask(void *context, const struct image_settings *image)
{
	node_image_ask(((struct host *)context)->node, image);
}

void host_open_images(struct host *host)
{
	char *root = realpath(host->config->data_dir, NULL);
	char *directory = mem_format("%s/images", root != NULL ? root : host->config->data_dir);
	const struct images_options options = {
		.directory = directory,
		.store = {host_transfer, host},
		.kept = host->config->image_kept,
		.timeout = host->config->image_timeout,
		.report = on_report,
		.resolved = on_resolved,
		.is_known = is_known,
		.remember = remember,
		.ask = ask,
		.context = host,
	};
	host->isolation.images = images_create(host->loop, &options);
	mem_free(directory);
	free(root);
}

/* Without a login that cannot be decrypted, a public image can still be pulled. For another, the refusal is reported. */
static struct secret_values *open_login(const struct host *host, struct slice secrets)
{
	struct secret_values *values = NULL;
	struct error error;
	if (secret_values_open(network_secret(host->network), secrets, &values, &error) != 0)
		log_write(LOG_WARNING, "images", "going on without the registry's login: %s", error.text);
	return values;
}

void host_resolve_image(void *context, uint64_t token, const struct image_query *query, struct slice secrets)
{
	struct host *host = context;
	struct secret_values *values = open_login(host, secrets);
	images_resolve(host->isolation.images, token, query, values);
	secret_values_release(values);
}

void host_image_answered(void *context, struct slice pin, struct slice manifests, struct slice secrets)
{
	struct host *host = context;
	struct secret_values *values = open_login(host, secrets);
	images_answered(host->isolation.images, pin, manifests, values);
	secret_values_release(values);
}

void host_pull_image(void *context, const struct image_settings *image, struct slice secrets)
{
	struct host *host = context;
	struct secret_values *values = NULL;
	if (secret_values_open(network_secret(host->network), secrets, &values, &(struct error){0}) == 0)
		images_prepare(host->isolation.images, image, values);
	else
		node_image_report(host->node, image->pin, IMAGE_FAILED, "cannot decrypt the secret in `image_secret`");
	secret_values_release(values);
}

enum isolation_level host_isolation_level(const struct host *host)
{
	const struct isolation_runtime runtime = node_isolation_runtime(host->config);
	const char *obstacle = isolation_image_obstacle(&runtime);
	if (obstacle == NULL && runtime.program.size != 0 && !isolation_has_runtime(&runtime))
		log_write(LOG_INFO, "node",
		          "images run under bubblewrap; to run them as Docker does, install runc (Linux 5.12)");
	if (obstacle != NULL)
		log_write(LOG_INFO, "node", "this node cannot run images: %s", obstacle);
	enum isolation_level level = obstacle == NULL ? ISOLATES_IMAGES : ISOLATES_SANDBOXES;
	if (obstacle != NULL && (obstacle = isolation_sandbox_obstacle()) != NULL) {
		log_write(LOG_INFO, "node", "this node cannot run sandboxes: %s", obstacle);
		return ISOLATES_NOTHING;
	}
	const char *limitation = isolation_sandbox_limitation();
	if (limitation != NULL)
		log_write(LOG_WARNING, "node", "%s", limitation);
	return level;
}
