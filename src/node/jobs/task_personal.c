/* Adds the owner and the encrypted input to the order for a task of a personal job. The input stays in the catalog while
 * the job waits, and the leader reads it for each order. */
#include "catalog/tables/jobs/personal_jobs.h"
#include "catalog/tables/jobs/policy.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"
#include "records/personal_task.h"

static ProtobufCBinaryData keep(const struct buffer *buffer, struct arena *arena)
{
	return (ProtobufCBinaryData){buffer->size, (uint8_t *)arena_string(arena, buffer_slice(buffer))};
}

static void describe_group(const struct allocation *allocation, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	struct buffer names = BUFFER_EMPTY;
	for (uint32_t task = 0; task < allocation->job->count; task++) {
		const struct allocation *other;
		HASH_FIND(by_task, allocation->job->allocations, &task, sizeof task, other);
		buffer_format(&names, "%s%s", task > 0 ? "," : "", other != NULL ? other->use->name : "");
	}
	order->personal->nodes = keep(&names, arena);
	order->attached = order->attached && allocation->task == 0;
	buffer_finish(&names);
}

void task_order_add_personal(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                             struct arena *arena)
{
	struct catalog_personal_job job = {0};
	struct catalog_account account = {0};
	const struct job_settings *settings = allocation->definition->job;
	struct error error;
	int code = job_person(settings).size != 0 ? catalog_account_read(node->catalog, job_person(settings), &account)
	                                          : 0;
	if (code == 0 && job_is_personal(allocation->job))
		code = catalog_personal_job_read(node->catalog, allocation->job->id, true, &job);
	if (code != 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	order->owner_uid = account.uid;
	if (!job_is_personal(allocation->job))
		return;
	Clusterd__Wire__TaskPersonal *personal = order->personal = arena_alloc(arena, sizeof *personal);
	clusterd__wire__task_personal__init(personal);
	personal->owner = keep(&job.owner, arena);
	personal->label = keep(&job.label, arena);
	personal->input_name = keep(&job.input_name, arena);
	personal->envelope = keep(&job.envelope, arena);
	personal->partition = to_bytes(settings->partition);
	personal->declines = !settings->by_writer && !settings->attached;
	personal->confined = allocation->definition->job->is_confined;
	personal->by_writer = allocation->definition->job->by_writer;
	if (job_is_personal_group(allocation->job))
		describe_group(allocation, order, arena);
	if (allocation->definition->job->task_ids)
		personal->task_id = personal_task_id(allocation->job->id, allocation->task);
	catalog_personal_job_finish(&job);
}
