/* Collects the facts about nodes, for coordinator/problems/rules.h, and gossips the faults of this one. */
#include "node/cluster/internal.h"

#include "base/json_reader.h"
#include "base/utf8.h"
#include "coordinator/problems/rules.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "coordinator/state/jobs/awaited_nodes.h"

#include <stdio.h>

#define KEY_FAULTS "faults" /* gossip: a sum of enum node_fault */
#define STALLED_MS 10000

void node_set_faults(struct node *node, unsigned faults)
{
	struct gossip_member self;
	char text[12];
	copies_announce(node);
	if (node->failed || !gossip_find(node->gossip, node->id, &self) ||
	    cluster_number(&self, KEY_FAULTS, UINT32_MAX) == faults)
		return;
	snprintf(text, sizeof text, "%u", faults);
	cluster_set(node, KEY_FAULTS, text);
}

/* A text that does not fit among the node's tags is left out. */
void node_set_fault_detail(struct node *node, const char *key, const char *text)
{
	struct gossip_member self;
	struct slice known = SLICE("");
	struct slice detail = {text, strnlen(text, FAULT_DETAIL_MAX)};
	while (!utf8_is_text(detail))
		detail.size--;
	if (node->failed || !gossip_find(node->gossip, node->id, &self))
		return;
	gossip_value(&self, key, &known);
	if (!slice_equal(known, detail))
		cluster_change(node, detail.size != 0 ? GOSSIP_SET : GOSSIP_DELETE, slice_of(key), detail);
}

void node_announce_stop(struct node *node, unsigned fault)
{
	char text[12];
	snprintf(text, sizeof text, "%u", fault);
	cluster_say_last(node, KEY_FAULTS, text);
}

bool cluster_has_successor(const struct node *node, const struct node_use *use)
{
	struct gossip_member other;
	return gossip_find_name(node->gossip, use->name, &other) && other.id != use->id && gossip_is_live(&other);
}

/* The time for which a server was away does not count. */
static void look_at_voter(const struct node *node, const struct gossip_member *member, struct problem_list *list)
{
	struct raft_progress progress;
	msec limit = node->host->clock.now(node->context) - STALLED_MS;
	if (cluster_has_vote(node, member->id) && raft_progress(node->raft, member->id, &progress) &&
	    progress.match < raft_commit_index(node->raft) && progress.advanced_at < limit && member->since < limit)
		problem_add(list, PROBLEM_VOTER_STALLED, slice_of(member->name),
		            "the server is connected, but stores none of the log entries that it lacks");
	else if (member->since < limit && lag_exceeds(node, member->id, STALLED_MS))
		problem_add(list, PROBLEM_SERVER_LAGGING, slice_of(member->name),
		            "the server has been behind the leader's log for more than %d s", STALLED_MS / 1000);
}

/* The scheduler places no such task on the node, but those of its earlier starts keep running. */
static void look_at_outbound_tasks(const struct node_use *use, struct problem_list *list)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		const struct job_settings *job = allocation->definition->job;
		if (job->port_count == 0 && job->networks.count == 0 && !job->group)
			continue;
		struct problem *problem = problem_add(list, PROBLEM_TASK_UNREACHABLE, allocation->definition->name,
		                                      "a task needs incoming connections, but its node %s accepts none",
		                                      use->name);
		problem->job = allocation->job->id;
	}
}

static void look_at_node(const struct node *node, const struct node_use *use, work_awaits_node *is_awaited,
                         struct problem_list *list)
{
	struct gossip_member member;
	struct path_state path = contact_path(node, use->id);
	struct node_facts facts = {.name = slice_of(use->name),
	                           .address = slice_of(use->host),
	                           .responds = use->alive,
	                           .reached = contact_has(node, use->id),
	                           .disk_hangs = contact_waits_for_disk(node, use->id),
	                           .one_way = path.silent_back && !path.silent};
	if (gossip_find(node->gossip, use->id, &member)) {
		facts.address = slice_of(member.address);
		facts.outbound = outbound_hides_tasks(node, &member);
		facts.refuses = !cluster_has_room(&member);
		facts.faults = (unsigned)cluster_number(&member, KEY_FAULTS, UINT32_MAX);
		gossip_value(&member, KEY_FAULT_DISK, &facts.disk_fault);
		gossip_value(&member, KEY_DISK_USER, &facts.disk_user);
		gossip_value(&member, KEY_JOB_FILES, &facts.job_files);
		gossip_value(&member, KEY_FAULT_NETWORK, &facts.network_fault);
		gossip_value(&member, KEY_FAULT_POOL, &facts.full_pool);
		msec away = gossip_is_live(&member) ? 0 : node->host->clock.now(node->context) - member.since;
		facts.excused = use->drain == DRAIN_DONE && (member.state != GOSSIP_ALIVE || !use->alive) &&
		                away < machine_settings(node->machine)->problem_quiet;
		facts.sync_ms = slow_disks_sync_time(&member);
		facts.clock_ahead = cluster_is_seated(node, use->id) ? clocks_ahead_of_most(node, use->id) : 0;
		if (use->alive && facts.reached && !facts.disk_hangs)
			look_at_voter(node, &member, list);
		if (use->alive && outbound_hides_tasks(node, &member))
			look_at_outbound_tasks(use, list);
		if (use->alive) {
			contacts_find_problems(node, &member, list);
			failing_nodes_find_problem(node, &member, list);
			refusals_find_problem(node, &member, list);
			old_nodes_find_problems(node, &member, list);
			secret_keys_find_problem(node, &member, list);
		}
	}
	if ((!facts.responds || !facts.reached || facts.one_way) && only_selected_in(use->tags) &&
	    !is_awaited(node, use))
		facts.excused = true;
	rule_node(list, &facts);
}

/* A restored cluster depends on the nodes of its backup, although they are not its members yet. */
static void look_at_awaited_nodes(const struct node *node, struct problem_list *list)
{
	struct buffer names = BUFFER_EMPTY;
	struct gossip_member member;
	machine_awaited_nodes(node->machine, &names); /* the next read of this search reports a failure */
	JSON_EACH (item, names.size != 0 ? buffer_slice(&names) : SLICE("[]")) {
		const char *name = json_keep(&list->arena, item);
		if (strcmp(name, NODE_OF_BACKUP) == 0 || gossip_find_name(node->gossip, name, &member))
			continue;
		problem_remedy(list,
		               problem_add(list, PROBLEM_NODE_UNREACHABLE, slice_of(name),
		                           "the node has not joined since the restore, and may have volumes"),
		               "Start it with an empty data directory and --join. If it will not return, run: "
		               "clusterctl member remove %s",
		               name);
	}
	buffer_finish(&names);
}

void cluster_find_problems(const struct node *node, work_awaits_node *is_awaited, struct problem_list *list)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive || (!use->left && strcmp(use->name, NODE_OF_BACKUP) != 0 &&
		                   !cluster_has_successor(node, use) && !roster_is_removed(node, use->id) &&
		                   machine_node_successor(node->machine, use->id, use->name) == 0))
			look_at_node(node, use, is_awaited, list);
	}
	look_at_awaited_nodes(node, list);
	struct copy_inventory inventory = {0};
	copies_take_inventory(node, &inventory);
	rule_copies(list, &inventory);
	inventory_finish(&inventory);
	rule_cluster(list, machine_settings(node->machine)->paused, node_time(node) - node_wall(node));
}
