/* The leader's part in the planned stop of a daemon. Its tasks keep running, so the leader records the stop, and the
 * tasks remain endpoints until they are lost. In a container they end with the daemon instead, and are replaced as soon
 * as the node is gone. The daemon waits briefly for the confirmation before it exits (tasks.c). */
#include "node/jobs/placing_internal.h"

void restarts_announced(struct node *node, uint64_t member, const Clusterd__Wire__DaemonStop *stop)
{
	struct tenant *tenant = tenant_of(node->placing, member);
	const struct node_use *use = machine_node(node->machine, member);
	struct command command = {.kind = COMMAND_JOB_CONTROL};
	tenant->stop_announced = true;
	tenant->tasks_end = stop->tasks_end;
	if (stop->tasks_end || use == NULL || TAILQ_EMPTY(&use->allocations) ||
	    versions_current(node) < FEATURE_PLANNED_RESTARTS)
		return;
	command.job_control = (struct job_control){
		.action = JOB_ACTION_NODE_RESTARTS,
		.node = member,
		.generation = stop->generation,
	};
	node_propose(node, &command, true);
	tenant->stop_entry = command.stamp;
}

void restarts_confirm(struct node *node, struct tenant *tenant)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	if (!tenant->stop_announced || machine_last_stamp(node->machine) < tenant->stop_entry)
		return;
	/* That the tasks end is not in the log, so the next leader has to hear it too. */
	if (tenant->tasks_end && tenant->member == node->id && cluster_voters(node).count > 1)
		return;
	tenant->stop_announced = false;
	message.stop_noted = true;
	tenant_send(node, tenant, &message);
}

const char *restarts_ended_tasks(const struct node *node, const struct tenant *tenant, const struct node_use *use)
{
	if (use->left)
		return "its node has left the cluster";
	if (tenant->tasks_end)
		return "its node was stopped together with its tasks";
	for (const struct node_use *other = machine_nodes(node->machine); other != NULL; other = other->hh.next) {
		if (other->alive && strcmp(other->name, use->name) == 0 && strcmp(other->host, use->host) == 0)
			return "its node was rebuilt";
	}
	return NULL;
}
