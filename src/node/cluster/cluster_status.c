/* The fields of `status` that describe membership, and the diagnosis of why this node is not ready (node_problem).
 * api/status.c decides the order of the fields. */
#include "node/cluster/internal.h"

#include <inttypes.h>

#define WRONG_CLOCK_MS 10000  /* a clock that is further ahead of others is set wrong */
#define DEAF_PROBES 20        /* that no datagram has answered: it is no accident */
#define OTHERS_HEARD_MS 60000 /* members that have failed are tried again more often than that */

static void gossip_print(const struct node *node, struct buffer *out)
{
	const struct gossip_counts *counts = gossip_counts(node->gossip);
	status_number(out, "gossip_probes", counts->probes);
	status_number(out, "gossip_probes_failed", counts->probes_failed);
	status_number(out, "gossip_probes_streamed", counts->streamed);
	status_number(out, "gossip_suspicions", counts->suspicions);
	status_number(out, "gossip_refuted", counts->refuted);
	status_number(out, "gossip_exchanges", counts->exchanges);
	status_number(out, "gossip_refused_cluster", counts->refused_cluster);
	status_number(out, "gossip_refused_other",
	              counts->refused_protocol + counts->refused_malformed + counts->refused_stale +
	                      counts->refused_conflict + counts->refused_forgotten + counts->refused_full);
	status_number(out, "stamps_refused", node->cluster->gossip_clock.refused);
}

void cluster_status_comparison(const struct node *node, struct buffer *out)
{
	status_number(out, "compared_index", node->cluster->compared.agreed);
}

void cluster_status_members(const struct node *node, struct buffer *out)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	status_number(out, "members_live", members.live);
	status_number(out, "members_dead", members.dead);
	status_number(out, "datacenters", members.datacenters);
	status_number(out, "gossip_health", members.health);
	gossip_print(node, out);
	releases_status(node, out);
}

/* A server that has no seat, because others have them all. */
static bool is_left_out(const struct node *node)
{
	struct gossip_member member;
	uint32_t others = 0;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id)
		others += !member.self && member.state != GOSSIP_LEFT && cluster_is_server(&member);
	return !node->agent && raft_configuration(node->raft)->count == 0 && others >= RAFT_MEMBERS_MAX;
}

/* It has begun a cluster by itself, and was told of others since, or heard them, who are not of it. */
static bool is_apart(const struct node *node)
{
	const struct cluster *cluster = node->cluster;
	bool heard = cluster->others_heard != 0 &&
	             node->host->clock.now(node->context) < cluster->others_heard + OTHERS_HEARD_MS;
	bool told = heard || cluster->bootstrap.expect > 1;
	for (size_t i = 0; i < cluster->seed_count; i++)
		told = told || strcmp(cluster->seeds[i], node->address) != 0;
	return told && node->identity.founder_count == 1 && raft_configuration(node->raft)->count == 1;
}

static bool hears_nobody(const struct node *node)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	return members.live <= 1 && node->cluster->seed_count + node->cluster->known_count > 0;
}

/* Who has pledged itself to begin a cluster, and is not there; 0: all are. */
static uint64_t missing_founder(const struct node *node)
{
	const struct node_identity *identity = &node->identity;
	struct gossip_member member;
	for (uint32_t i = 0; identity->pledged_id[0] != '\0' && i < identity->founder_count; i++) {
		uint64_t id = identity->founders[i];
		if (id != node->id && (!gossip_find(node->gossip, id, &member) || !gossip_is_live(&member)))
			return id;
	}
	return 0;
}

/* What may have to do with it: another secret, a port that is closed, a wrong address. */
static void tell_connection(const struct node *node, struct error *problem)
{
	const struct error before = *problem;
	const char *apart = node->host->peers.apart != NULL ? node->host->peers.apart(node->context) : "";
	if (problem->code != 0 && apart[0] != '\0')
		error_set(problem, before.code, "%s. Cannot connect to %s", before.text, apart);
}

/* A server acknowledges this node's connection, and reports there that its own one fails. A node that has never heard from
 * the leader does not know which server that is, so it quotes any. */
static void tell_unreachable(const struct node *node, struct error *problem)
{
	struct gossip_member member;
	struct gossip_member server = {0};
	uint64_t leader = raft_leader(node->raft);
	if (leader != 0 && contact_has(node, leader))
		return;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		struct path_state path = contact_path(node, member.id);
		if (node->agent && cluster_is_server(&member) && contact_has(node, member.id))
			return; /* that server can relay for the others */
		if (cluster_is_server(&member) && contact_is_connected(node, member.id) && !path.silent &&
		    path.silent_back && (server.id == 0 || member.id == leader))
			server = member;
	}
	if (server.id == 0)
		return;
	const char *reason = node->host->peers.diagnosis != NULL ? node->host->peers.diagnosis(node->context, server.id)
	                                                         : "";
	const char *other_way = node->agent ? "" : "; only an agent can join without accepting connections";
	error_set(problem, ERR_BUSY, "the server %s cannot reach this node at %s (%s); %s%s", server.name,
	          node->address, reason[0] != '\0' ? reason : "no response",
	          gossip_address_is_loopback(node->address) ? "set --listen to an address other than loopback"
	                                                    : "open that port for TCP and UDP, or correct --advertise",
	          other_way);
}

void node_note_snapshot_progress(struct node *node, uint64_t received, uint64_t size)
{
	node->cluster->snapshot_received = received;
	node->cluster->snapshot_size = size;
}

void cluster_status_catalog(const struct node *node, struct buffer *out)
{
	const struct cluster *cluster = node->cluster;
	if (node->installing)
		status_number(out, "catalog_missing_bytes", 0);
	else if (raft_receives_snapshot(node->raft) && cluster->snapshot_size >= cluster->snapshot_received)
		status_number(out, "catalog_missing_bytes", cluster->snapshot_size - cluster->snapshot_received);
	else if (replica_entries_missing(node) > 0)
		status_number(out, "catalog_missing_entries", replica_entries_missing(node));
}

static void tell_snapshot(const struct node *node, struct error *problem)
{
	const double mib = 1 << 20;
	const struct cluster *cluster = node->cluster;
	if (node->installing)
		error_set(problem, ERR_BUSY, "installing the leader's snapshot of %.1f MiB",
		          (double)cluster->snapshot_size / mib);
	else if (raft_receives_snapshot(node->raft) && raft_leader(node->raft) != 0 && node->refusal == NULL)
		error_set(problem, ERR_BUSY, "receiving the leader's snapshot: %.1f of %.1f MiB",
		          (double)cluster->snapshot_received / mib, (double)cluster->snapshot_size / mib);
}

/* Finds a server that is known to run, but does not answer at its advertised address. That is the leader, or any server if
 * this node reaches none. Gossip may call such a server failed, so a node that has never joined does not ask gossip. */
static bool find_unreached_server(const struct node *node, uint64_t leader, struct gossip_member *ret_server)
{
	struct gossip_member member;
	bool is_new = !node->ready && (node->agent || machine_applied_index(node->machine) == 0);
	bool found = false;
	if (leader != 0)
		return contact_path(node, leader).silent && gossip_find(node->gossip, leader, ret_server);
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.self || !cluster_is_server(&member) || member.state == GOSSIP_LEFT)
			continue;
		if (contact_has(node, member.id))
			return false;
		if (contact_path(node, member.id).silent && (is_new || gossip_is_live(&member))) {
			*ret_server = member;
			found = true;
		}
	}
	return found;
}

/* Adds to any other problem, because it may be the cause of that. */
static void tell_unreached_server(const struct node *node, uint64_t leader, struct error *problem)
{
	const struct error before = *problem;
	struct gossip_member server;
	if (find_unreached_server(node, leader, &server))
		error_set(
			problem, before.code != 0 ? before.code : ERR_BUSY,
			"%s%sthis node cannot reach the server %s at %s; open that port, or correct --advertise on %s",
			before.code != 0 ? before.text : "", before.code != 0 ? "; " : "", server.name, server.address,
			server.name);
}

static void tell_catching_up(const struct node *node, struct error *problem)
{
	struct gossip_member leader;
	if (node->agent || node->leader || raft_leader(node->raft) == 0 || replica_caught_up(node))
		return;
	if (!contact_is_connected(node, raft_leader(node->raft)) &&
	    gossip_find(node->gossip, raft_leader(node->raft), &leader))
		error_set(problem, ERR_BUSY, "connecting to the leader %s at %s", leader.name, leader.address);
	else
		error_set(problem, ERR_BUSY, "catching up with the leader's log: %" PRIu64 " entries are applied",
		          machine_applied_index(node->machine));
}

/* Why it is of no cluster. */
static void tell_outside(const struct node *node, struct error *problem)
{
	const struct bootstrap *bootstrap = &node->cluster->bootstrap;
	struct gossip_statistics members;
	uint64_t missing = missing_founder(node);
	gossip_statistics(node->gossip, &members);
	if (missing != 0)
		error_set(problem, ERR_BUSY,
		          "waiting for node %" PRIu64
		          ", with which this node committed to bootstrapping a cluster; start that node. If its data "
		          "directory is lost, remove the data directories of all waiting nodes (they hold no data yet) "
		          "and restart them",
		          missing);
	else if (bootstrap->expect > 0)
		error_set(problem, ERR_BUSY, "waiting to bootstrap: need %u servers with --expect %u, found %u%s",
		          bootstrap->expect, bootstrap->expect, bootstrap->forming_seen,
		          members.live > bootstrap->forming_seen && bootstrap->forming_seen > 0
		                  ? ", and other nodes without the same --expect"
		                  : "");
	else if (node->cluster->wanted != NULL)
		error_set(problem, ERR_BUSY,
		          "waiting for cluster %s; set join to one of its nodes, restore a backup, or remove the "
		          "option cluster to found a new one",
		          node->cluster->wanted);
	else if (members.live > 1)
		error_set(problem, ERR_BUSY,
		          "found %zu nodes, but none belongs to a cluster; start the initial servers with --expect N, "
		          "where N is their number",
		          members.live);
	else
		error_set(problem, ERR_BUSY, "no cluster member has been found yet");
	tell_connection(node, problem);
}

/* Why nothing is agreed on, as far as this one can see. */
static void tell_apart(const struct node *node, struct error *problem)
{
	const struct cluster *cluster = node->cluster;
	struct cluster_voters voters = cluster_voters(node);
	uint32_t quorum = voters.count / 2 + 1;
	bool led = cluster_member_name(node, raft_leader(node->raft))[0] != '\0';
	if (node->agent && hears_nobody(node))
		error_set(problem, ERR_BUSY, "no cluster member is responding; trying %zu addresses, including %s",
		          cluster->seed_count + cluster->known_count,
		          cluster->seed_count > 0 ? cluster->seeds[0] : cluster->known[0]);
	else if (!node->agent && voters.count > 0 && voters.live < quorum)
		error_set(problem, ERR_BUSY, "no quorum: %u of %u voters are alive, and %u are needed", voters.live,
		          voters.count, quorum);
	else if (!node->agent && voters.count == 0 && !led)
		error_set(problem, ERR_BUSY, "found the cluster, but it has no leader to add this node");
	else if (!node->agent && !led)
		error_set(problem, ERR_BUSY, "%u of %u voters are alive, but there is no known leader", voters.live,
		          voters.count);
	tell_connection(node, problem);
}

/* The list of problems cannot say this, because it is written to the log. */
static void tell_hung_disks(const struct node *node, struct error *problem)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct buffer names = BUFFER_EMPTY;
	struct gossip_member member;
	uint32_t working = 0;
	for (const struct raft_member *seat = configuration->members;
	     seat < configuration->members + configuration->count; seat++) {
		if (!seat->voter || !gossip_find(node->gossip, seat->id, &member))
			continue;
		if (contact_waits_for_disk(node, seat->id))
			buffer_format(&names, "%s%s", names.size != 0 ? ", " : "", member.name);
		else
			working += gossip_is_live(&member);
	}
	if (names.size != 0 && working < raft_quorum(node->raft))
		error_set(problem, ERR_IO, "a disk hangs on %s, and the other voters are no majority",
		          buffer_string(&names));
	buffer_finish(&names);
}

void cluster_status_disks(const struct node *node, struct buffer *out)
{
	struct error problem = {0};
	tell_hung_disks(node, &problem);
	if (problem.code != 0)
		status_text(out, "hung_disks", problem.text);
}

/* What a person has to set right. */
static void tell_mistake(const struct node *node, struct error *problem)
{
	msec ahead = node->host->clock.wall(node->context) - node_wall(node);
	if (is_left_out(node))
		error_set(problem, ERR_BUSY,
		          "the cluster already has the maximum of %d servers; start this node with --role agent",
		          RAFT_MEMBERS_MAX);
	else if (versions_left_behind(node))
		error_set(problem, ERR_VERSION,
		          "the other servers use a newer state machine version than this node supports; upgrade "
		          "clusterd on this node");
	else if (is_apart(node))
		error_set(problem, ERR_CONFLICT,
		          "this node is a single-node cluster: others can join it, but it cannot join another cluster "
		          "unless its data directory is removed first, which deletes all its data");
	else if (node->leader && ahead > WRONG_CLOCK_MS)
		error_set(problem, ERR_CONFLICT,
		          "this node's clock is %lld s ahead of the majority of servers, whose time the cluster uses; "
		          "correct the clock",
		          (long long)ahead / 1000);
}

static void tell_held_up(const struct node *node, struct error *problem)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	if (node->refusal != NULL)
		error_set(problem, ERR_BUSY, "%s", node->refusal);
	else if (standstill_time(node) > 0)
		error_set(problem, ERR_BUSY,
		          "log entries are pending but none was applied for %lld s; check for a hung disk",
		          (long long)standstill_time(node) / 1000);
	else if (members.deaf >= DEAF_PROBES)
		error_set(problem, ERR_BUSY, "other members respond only over TCP; allow UDP traffic to %s as well",
		          node->address);
}

static void tell_paused(const struct node *node, struct error *problem)
{
	if (machine_settings(node->machine)->paused)
		error_set(problem, ERR_BUSY,
		          "the cluster is paused, and starts no job, schedule or step; to resume it, run: "
		          "clusterctl setting set paused false");
}

const char *cluster_problem(const struct node *node, uint64_t leader, struct error *ret_problem)
{
	static void (*const tell[])(const struct node *node, struct error *problem) = {
		tell_mistake, tell_hung_disks, tell_unreachable, tell_snapshot,     tell_apart,
		tell_held_up, correction_tell, tell_paused,      slow_disks_problem};
	*ret_problem = node->cluster->problem;
	if (ret_problem->code == 0 && leader == 0)
		old_nodes_explain(node, ret_problem);
	if (ret_problem->code == 0 && node->identity.cluster_id[0] == '\0')
		tell_unreachable(node, ret_problem);
	if (ret_problem->code == 0 && node->identity.cluster_id[0] == '\0')
		tell_outside(node, ret_problem);
	for (size_t i = 0; i < sizeof tell / sizeof tell[0] && ret_problem->code == 0; i++)
		tell[i](node, ret_problem);
	tell_unreached_server(node, leader, ret_problem);
	if (ret_problem->code == 0)
		tell_catching_up(node, ret_problem);
	return ret_problem->code != 0 ? ret_problem->text : "";
}
