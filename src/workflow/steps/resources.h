/* Counted resources, such as GPUs. A node declares the ids that it has of each resource, and a job or a process asks
 * for a number of them. The scheduler counts them, and the state machine gives each allocation its ids.
 *
 * A set of ids is written as "gpu=0,1 license=a" in options, gossip, the log and orders, and as
 * {"gpu":["0","1"],"license":["a"]} in the catalog. */
#ifndef CLUSTERD_WORKFLOW_RESOURCES_H
#define CLUSTERD_WORKFLOW_RESOURCES_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/slice.h"
#include "workflow/steps/isolation.h"

#define RESOURCE_GPU "gpu"
#define RESOURCE_NAME_SIZE_MAX 32U
#define RESOURCE_NAMES_MAX 8U       /* in one request */
#define RESOURCE_IDS_MAX 64U        /* of one node, of all its resources together */
#define RESOURCE_TEXT_SIZE_MAX 256U /* of a set of ids, which is one value in gossip */

struct resource_amount {
	struct slice name;
	uint32_t count; /* above 0 */
};

/* The settings `gpus` and `resources`. No name occurs twice. */
struct resource_request {
	struct resource_amount *items;
	uint32_t count;
};

uint32_t resource_request_count(const struct resource_request *request, struct slice name);
bool resource_name_is_valid(struct slice name);

struct resource_id {
	struct slice name, id;
};

/* The ids of one resource are adjacent. They borrow from the text that they were read from. */
struct resource_ids {
	struct resource_id items[RESOURCE_IDS_MAX];
	uint32_t count;
};

/* ERR_INVALID, and then the set is empty. `error` may be NULL. */
int resource_ids_parse(struct slice text, struct resource_ids *ret_ids, struct error *error);
void resource_ids_print(const struct resource_ids *ids, struct buffer *out);
uint32_t resource_ids_count(const struct resource_ids *ids, struct slice name);
bool resource_ids_have(const struct resource_ids *ids, const struct resource_id *id);
/* Removes the ids that a text has. */
void resource_ids_remove(struct resource_ids *ids, struct slice text);
/* Keeps only the first ids of each resource that are needed for the request. Returns false if there are too few. */
bool resource_ids_choose(struct resource_ids *ids, const struct resource_request *request);

/* Adds more resources to a text. ERR_INVALID. */
int resource_text_add(struct buffer *text, struct slice more, struct error *error);
/* These convert between the two forms. An empty input appends nothing. */
void resource_text_to_json(struct slice text, struct buffer *out);
void resource_text_from_json(struct slice json, struct buffer *out);

/* A sandbox has only the devices that its settings name, so a GPU would be useless without one. */
bool isolation_names_device(const struct isolation_settings *settings);
#define GPUS_NEED_DEVICES "`gpus` in a sandbox needs the GPU's devices"
#define GPUS_DEVICES_HINT "writable = [\"/dev/nvidiactl\", \"/dev/nvidia-uvm\", \"/dev/nvidia0\"]"
#define GPUS_ALL_DEVICES ", and /dev/nvidiaN for every other GPU of the node, because a task may get any of them"

#endif
