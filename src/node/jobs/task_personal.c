/* Adds the owner and the encrypted input to the order for a task of a personal job. The input stays in the catalog while
 * the job waits, and the leader reads it for each order. */
#include "catalog/tables/jobs/personal_jobs.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"

static ProtobufCBinaryData keep(const struct buffer *buffer, struct arena *arena)
{
	return (ProtobufCBinaryData){buffer->size, (uint8_t *)arena_string(arena, buffer_slice(buffer))};
}

/* Without the variable, CUDA would offer the task the GPUs that other people have reserved. */
static void hide_gpus(const struct node_use *use, const struct job_settings *settings, Clusterd__Wire__TaskOrder *order,
                      struct arena *arena)
{
	struct resource_ids declared;
	if (use == NULL || use->resources == NULL ||
	    resource_ids_parse(text_slice(use->resources), &declared, NULL) != 0 ||
	    resource_ids_count(&declared, SLICE(RESOURCE_GPU)) == 0 ||
	    resource_request_count(&settings->resources, SLICE(RESOURCE_GPU)) > 0)
		return;
	order->n_env = 1; /* A personal job cannot have the setting `env`. */
	order->env = arena_alloc(arena, sizeof(void *));
	order->env[0] = arena_alloc(arena, sizeof **order->env);
	clusterd__wire__task_variable__init(order->env[0]);
	order->env[0]->name = BYTES("CUDA_VISIBLE_DEVICES");
}

void task_order_add_personal(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                             struct arena *arena)
{
	struct catalog_personal_job job = {0};
	struct error error;
	if (!job_is_personal(allocation->job))
		return;
	int code = catalog_personal_job_read(node->catalog, allocation->job->id, true, &job);
	if (code != 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	Clusterd__Wire__TaskPersonal *personal = order->personal = arena_alloc(arena, sizeof *personal);
	clusterd__wire__task_personal__init(personal);
	personal->owner = keep(&job.owner, arena);
	personal->label = keep(&job.label, arena);
	personal->input_name = keep(&job.input_name, arena);
	personal->envelope = keep(&job.envelope, arena);
	personal->confined = allocation->definition->job->is_confined;
	personal->by_writer = allocation->definition->job->by_writer;
	hide_gpus(machine_node(node->machine, allocation->node), allocation->definition->job, order, arena);
	catalog_personal_job_finish(&job);
}
