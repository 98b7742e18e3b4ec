/* The image and the forwarded ports of a task, as they travel from the leader to its node. */
#include "node/jobs/placing_internal.h"

#include "wire/task_order.h"

#define PACK(type, name, refusal) packed->name = container->confinement.name;

static void pack_container(const struct container_settings *container, Clusterd__Wire__TaskIsolation *packed,
                           struct arena *arena)
{
	CONFINEMENT_SETTINGS(PACK)
	packed->directory = to_bytes(container->directory);
	packed->image_directory = container->image_directory;
	packed->host_name = to_bytes(container->host_name);
	packed->hosts = to_bytes(container->hosts);
	packed->mounts = arena_alloc(arena, container->mount_count * sizeof(void *));
	packed->ulimits = arena_alloc(arena, container->ulimit_count * sizeof(void *));
	packed->sysctls = arena_alloc(arena, container->sysctl_count * sizeof(void *));
	for (uint32_t i = 0; i < container->mount_count; i++) {
		Clusterd__Wire__TaskMount *mount = packed->mounts[packed->n_mounts++] = arena_alloc(arena,
		                                                                                    sizeof *mount);
		clusterd__wire__task_mount__init(mount);
		mount->from = container->mounts[i].from;
		mount->target = to_bytes(container->mounts[i].target);
		mount->source = to_bytes(container->mounts[i].source);
		mount->read_only = container->mounts[i].read_only;
		mount->size = container->mounts[i].size;
		mount->create = container->mounts[i].create;
	}
	for (uint32_t i = 0; i < container->ulimit_count; i++) {
		Clusterd__Wire__TaskUlimit *limit = packed->ulimits[packed->n_ulimits++] = arena_alloc(arena,
		                                                                                       sizeof *limit);
		clusterd__wire__task_ulimit__init(limit);
		limit->resource = container->ulimits[i].resource;
		limit->soft = container->ulimits[i].soft;
		limit->hard = container->ulimits[i].hard;
	}
	for (uint32_t i = 0; i < container->sysctl_count; i++) {
		Clusterd__Wire__TaskVariable *sysctl = packed->sysctls[packed->n_sysctls++] = arena_alloc(
			arena, sizeof *sysctl);
		clusterd__wire__task_variable__init(sysctl);
		sysctl->name = to_bytes(container->sysctls[i].name);
		sysctl->value = to_bytes(container->sysctls[i].value);
	}
}

static bool container_is_valid(const Clusterd__Wire__TaskIsolation *packed)
{
	struct slice directory = to_slice(packed->directory);
	bool valid = packed->n_mounts <= CONTAINER_MOUNTS_MAX && packed->n_ulimits <= CONTAINER_ULIMITS &&
	             packed->n_sysctls <= CONTAINER_SYSCTLS_MAX &&
	             (packed->host_name.len == 0 || container_host_name_is_valid(to_slice(packed->host_name))) &&
	             (directory.size == 0 || slice_is(directory, "/") || isolation_path_is_valid(directory));
	for (size_t i = 0; i < packed->n_mounts && valid; i++) {
		const struct container_mount mount = task_mount(packed->mounts[i]);
		valid = container_mount_is_valid(&mount);
	}
	for (size_t i = 0; i < packed->n_ulimits && valid; i++)
		valid = packed->ulimits[i]->resource < CONTAINER_ULIMITS &&
		        packed->ulimits[i]->soft <= packed->ulimits[i]->hard;
	for (size_t i = 0; i < packed->n_sysctls && valid; i++)
		valid = container_sysctl_is_valid(&(struct container_sysctl){to_slice(packed->sysctls[i]->name),
		                                                             to_slice(packed->sysctls[i]->value)});
	return valid;
}

void task_image_pack(const struct isolation_settings *isolation, Clusterd__Wire__TaskIsolation *packed,
                     struct arena *arena)
{
	packed->image = to_bytes(isolation->image.name);
	packed->image_pin = to_bytes(isolation->image.pin);
	packed->own_stop_signal = isolation->image.own_stop_signal;
	pack_container(&isolation->container, packed, arena);
	packed->init = isolation->init;
	packed->in_cluster_network = isolation->in_cluster_network;
	packed->root_disk = isolation->root_disk;
	if (!isolation->network)
		return;
	packed->inner_ports = arena_alloc(arena, ISOLATION_PORTS_MAX * sizeof *packed->inner_ports);
	for (; packed->n_inner_ports < ISOLATION_PORTS_MAX; packed->n_inner_ports++)
		packed->inner_ports[packed->n_inner_ports] = isolation->inner_ports[packed->n_inner_ports];
}

static bool is_valid(const struct image_settings *image)
{
	return image_name_is_valid(image->name) && image_hash(image).size != 0;
}

bool task_image_is_valid(const Clusterd__Wire__TaskIsolation *packed)
{
	const struct image_settings image = {.name = to_slice(packed->image), .pin = to_slice(packed->image_pin)};
	for (size_t i = 0; i < packed->n_inner_ports; i++) {
		if (i == ISOLATION_PORTS_MAX || packed->inner_ports[i] > UINT16_MAX)
			return false;
	}
	return packed->init <= INIT_NEVER && container_is_valid(packed) && (image.name.size == 0 || is_valid(&image));
}

void task_image_pull(struct node *node, const Clusterd__Wire__ImagePull *pull)
{
	const struct image_settings image = {.name = to_slice(pull->name), .pin = to_slice(pull->pin)};
	if (!is_valid(&image) || node->host->images.pull == NULL)
		node->counts.messages_refused++;
	else if (pull->is_answer)
		node->host->images.answered(node->context, image.pin, to_slice(pull->manifests),
		                            to_slice(pull->secrets));
	else
		node->host->images.pull(node->context, &image, to_slice(pull->secrets));
}

void node_image_ask(struct node *node, const struct image_settings *image)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__PullReport report = CLUSTERD__WIRE__PULL_REPORT__INIT;
	report.pin = to_bytes(image->pin);
	report.asks = to_bytes(image->name);
	message.pull = &report;
	tasks_tell_leader(node, &message);
}

void node_image_report(struct node *node, struct slice pin, enum image_state state, const char *text)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__PullReport report = CLUSTERD__WIRE__PULL_REPORT__INIT;
	report.pin = to_bytes(pin);
	report.state = state;
	report.text = bytes_of(text);
	message.pull = &report;
	tasks_tell_leader(node, &message);
}
