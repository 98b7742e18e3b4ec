/* The leader's part in the planned stop of a daemon. Its tasks keep running, so the leader records the stop, and the
 * tasks remain endpoints until they are lost. In a container they end with the daemon instead, and are replaced as soon
 * as the node is gone. The daemon waits briefly for the confirmation before it exits (tasks.c).
 *
 * The machine may die while its daemon is stopped, so the leader dials the daemon's port. A machine that runs refuses the
 * connection. Silence counts only after such a refusal, because a firewall may drop packets for closed ports. It takes
 * the tasks out of the endpoints until the next refusal, and has no effect on when they are lost.
 *
 * A firewall may treat each server differently, so the refusal is not in the log. Instead each follower dials until it has
 * seen its own, in case it becomes the leader. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/jobs/verdicts.h"

#define PROBE_MS 500
#define SILENCES 2 /* one may be a pause of the leader */

/* No daemon has generation 0, so that withdraws the record. Returns the stamp of the entry. */
static uint64_t record_stop(struct node *node, uint64_t member, uint64_t generation)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_NODE_RESTARTS, .node = member,
	                                       .generation = generation);
	node_propose(node, &command, true);
	return command.stamp;
}

void restarts_announced(struct node *node, uint64_t member, const Clusterd__Wire__DaemonStop *stop)
{
	struct tenant *tenant = tenant_of(node->placing, member);
	const struct node_use *use = machine_node(node->machine, member);
	tenant->stop_announced = true;
	tenant->tasks_end = stop->tasks_end;
	if (stop->tasks_end || use == NULL || TAILQ_EMPTY(&use->allocations))
		return;
	tenant->stop_entry = record_stop(node, member, stop->generation);
	tenant->port = (struct stopped_port){0};
}

static bool has_reachable_tasks(const struct node_use *use)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (allocation->definition->job->port_count + allocation->definition->job->networks.count > 0)
			return true;
	}
	return false;
}

static bool is_ip_address(const char *address)
{
	return address[0] == '[' || address[strspn(address, "0123456789.")] == ':';
}

/* Reads what the log says about the stop, at first and in each term as the leader. Returns false if no stop is known. */
static bool load_stop(struct node *node, struct stopped_port *port, const struct node_use *use)
{
	uint64_t term = node->placing->leading ? raft_term(node->raft) : 0;
	bool known = port->generation == use->generation;
	if (known && port->term == term)
		return true;
	if (catalog_committing(node->catalog))
		return false;
	bool listed = catalog_node_is_restarting(node->catalog, use->id, use->generation) == 1;
	if (!listed && !known)
		return false;
	*port = (struct stopped_port){.generation = use->generation,
	                              .term = term,
	                              .refused = known && port->refused,
	                              .silences = listed ? 0 : SILENCES,
	                              .unlisted = !listed};
	return true;
}

msec restarts_watch_machine(struct node *node, struct tenant *tenant, const struct node_use *use, msec now)
{
	struct stopped_port *port = &tenant->port;
	struct gossip_member member;
	if (node->host->peers.probe_port == NULL || !has_reachable_tasks(use) ||
	    !gossip_find(node->gossip, use->id, &member) || member.generation != use->generation)
		return MSEC_NEVER;
	/* Behind NAT, its IP address may be that of another machine here. A name belongs to one machine. */
	if (contact_path(node, use->id).relay != 0 && is_ip_address(member.address))
		return MSEC_NEVER;
	if (!load_stop(node, port, use))
		return now + PROBE_MS;
	if (port->refused && !node->placing->leading)
		return MSEC_NEVER;
	if (node->placing->leading && port->unlisted != (port->silences >= SILENCES)) {
		port->unlisted = !port->unlisted;
		record_stop(node, use->id, port->unlisted ? 0 : port->generation);
	}
	if (now >= port->probe_at) {
		port->probe_at = now + PROBE_MS;
		node->host->peers.probe_port(node->context, use->id, member.address);
	}
	return port->probe_at;
}

/* It needs no timer, because the leader's heartbeats cause turns. */
void restarts_follower_turn(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	if (node->agent || now < node->placing->follower_probes_at || catalog_committing(node->catalog))
		return;
	node->placing->follower_probes_at = now + PROBE_MS;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (!use->alive && has_reachable_tasks(use))
			restarts_watch_machine(node, tenant_of(node->placing, use->id), use, now);
	}
}

void node_port_probed(struct node *node, uint64_t member, enum port_answer answer)
{
	struct stopped_port *port = &tenant_of(node->placing, member)->port;
	if (answer == PORT_REFUSED)
		port->refused = true;
	if (answer == PORT_SILENT)
		port->silences += port->refused;
	else if (answer == PORT_REFUSED || !port->unlisted) /* A daemon that starts after a reboot has no tasks. */
		port->silences = 0;
	losses_wake(node->placing);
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
