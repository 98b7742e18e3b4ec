/* The image and the forwarded ports of a task, as they travel from the leader to its node. */
#include "node/jobs/placing_internal.h"

#include "wire/bytes.h"

void task_image_pack(const struct isolation_settings *isolation, Clusterd__Wire__TaskIsolation *packed,
                     struct arena *arena)
{
	packed->image = to_bytes(isolation->image.name);
	packed->image_pin = to_bytes(isolation->image.pin);
	packed->own_stop_signal = isolation->image.own_stop_signal;
	packed->init = isolation->init;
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

int task_image_unpack(const Clusterd__Wire__TaskIsolation *packed, struct isolation_settings *isolation)
{
	isolation->image = (struct image_settings){.name = to_slice(packed->image),
	                                           .pin = to_slice(packed->image_pin),
	                                           .own_stop_signal = packed->own_stop_signal != 0};
	if (packed->init > INIT_NEVER)
		return ERR_INVALID;
	isolation->init = (enum init_setting)packed->init;
	isolation->root_disk = packed->root_disk;
	isolation->network = packed->n_inner_ports != 0;
	for (size_t i = 0; i < packed->n_inner_ports; i++) {
		if (i == ISOLATION_PORTS_MAX || packed->inner_ports[i] > UINT16_MAX)
			return ERR_INVALID;
		isolation->inner_ports[i] = (uint16_t)packed->inner_ports[i];
	}
	return packed->image.len == 0 || is_valid(&isolation->image) ? 0 : ERR_INVALID;
}

void task_image_pull(struct node *node, const Clusterd__Wire__ImagePull *pull)
{
	const struct image_settings image = {.name = to_slice(pull->name), .pin = to_slice(pull->pin)};
	if (is_valid(&image) && node->host->images.pull != NULL)
		node->host->images.pull(node->context, &image, to_slice(pull->secrets));
	else
		node->counts.messages_refused++;
}

void node_image_report(struct node *node, struct slice pin, enum image_state state, const char *text)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__PullReport report = CLUSTERD__WIRE__PULL_REPORT__INIT;
	report.pin = to_bytes(pin);
	report.state = state;
	report.text = to_bytes(slice_of(text));
	message.pull = &report;
	tasks_tell_leader(node, &message);
}
