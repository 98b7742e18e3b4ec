/* The ids of a task's counted resources. The cluster gives an id to another task as soon as it considers the first one
 * lost, but that one may still run here. So a task starts only when no process of another one has any of its ids. */
#include "executor/calls/variables.h"
#include "executor/tasks/allocations_internal.h"

#include <ctype.h>

static bool shares_id(const struct resource_ids *own, const struct task *other)
{
	struct resource_ids ids;
	resource_ids_parse(to_slice(other->order->resources), &ids, NULL);
	for (uint32_t i = 0; i < ids.count; i++) {
		if (resource_ids_have(own, &ids.items[i]))
			return true;
	}
	return false;
}

bool task_ids_wait(struct task *task)
{
	struct resource_ids own;
	resource_ids_parse(to_slice(task->order->resources), &own, NULL);
	for (struct task *other = task->allocations->tasks; own.count > 0 && other != NULL; other = other->hh.next) {
		if (other->supervised != NULL && shares_id(&own, other)) {
			task_starts_done(task->allocations->starts, &task->start);
			return true;
		}
	}
	return false;
}

void task_ids_release(const struct task *task)
{
	if (task->order->resources.len == 0)
		return;
	for (struct task *other = task->allocations->tasks; other != NULL; other = other->hh.next) {
		if (other != task && other->order->resources.len != 0)
			task_queue_start(other);
	}
}

void task_ids_set_variables(const Clusterd__Wire__TaskOrder *order, struct variables *variables)
{
	struct buffer name = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	struct resource_ids ids;
	resource_ids_parse(to_slice(order->resources), &ids, NULL);
	for (uint32_t i = 0; i < ids.count;) {
		struct slice resource = ids.items[i].name;
		buffer_clear(&name);
		buffer_clear(&value);
		buffer_append_string(&name, "CLUSTERD_RESOURCE_");
		for (size_t k = 0; k < resource.size; k++)
			buffer_append_char(&name, (char)toupper((unsigned char)resource.data[k]));
		for (; i < ids.count && slice_equal(ids.items[i].name, resource); i++)
			buffer_format(&value, "%s%.*s", value.size != 0 ? "," : "", SLICE_ARGS(ids.items[i].id));
		variables_set(variables, buffer_slice(&name), buffer_slice(&value));
		if (slice_is(resource, RESOURCE_GPU))
			variables_set(variables, SLICE("CUDA_VISIBLE_DEVICES"), buffer_slice(&value));
	}
	buffer_finish(&name);
	buffer_finish(&value);
}

int task_ids_check_sandbox(const Clusterd__Wire__TaskOrder *order, const struct isolation_settings *settings,
                           struct error *error)
{
	struct resource_ids ids;
	resource_ids_parse(to_slice(order->resources), &ids, NULL);
	if (resource_ids_count(&ids, SLICE(RESOURCE_GPU)) == 0 || isolation_names_device(settings))
		return 0;
	return error_set(error, ERR_DENIED,
	                 "this node runs everything in a sandbox, and " GPUS_NEED_DEVICES
	                 ", as in " GPUS_DEVICES_HINT GPUS_ALL_DEVICES);
}
