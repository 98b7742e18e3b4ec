#include "node/cluster/cluster.h"

#include "base/json.h"

#include <inttypes.h>

#define WRONG_CLOCK_MS 10000 /* a clock that is further ahead of others is set wrong */
#define DEAF_PROBES 20 /* that no datagram has answered: it is no accident */
#define OTHERS_HEARD_MS 60000 /* members that have failed are tried again more often than that */

static void field_text(struct buffer *out, const char *name, const char *value)
{
	buffer_format(out, ",\"%s\":", name);
	json_quote(out, slice_of(value));
}

static void field_number(struct buffer *out, const char *name, uint64_t value)
{
	buffer_format(out, ",\"%s\":%" PRIu64, name, value);
}

static uint64_t lease_left(const struct node *node)
{
	msec end = raft_lease_end(node->raft);
	msec left = end - node->host->now(node->context);
	return end != MSEC_NEVER && left > 0 ? (uint64_t)left : 0; /* by itself a node needs none */
}

static void gossip_print(const struct node *node, struct buffer *out)
{
	const struct gossip_counts *counts = gossip_counts(node->gossip);
	field_number(out, "gossip_probes", counts->probes);
	field_number(out, "gossip_probes_failed", counts->probes_failed);
	field_number(out, "gossip_probes_streamed", counts->streamed);
	field_number(out, "gossip_suspicions", counts->suspicions);
	field_number(out, "gossip_refuted", counts->refuted);
	field_number(out, "gossip_exchanges", counts->exchanges);
	field_number(out, "gossip_refused_cluster", counts->refused_cluster);
	field_number(out, "gossip_refused_other", counts->refused_protocol + counts->refused_malformed +
	                                                  counts->refused_stale + counts->refused_conflict +
	                                                  counts->refused_forgotten + counts->refused_full);
	field_number(out, "stamps_refused", node->gossip_clock.refused);
}

const char *status_state(const struct node *node)
{
	if (node->leader)
		return node_leads(node) ? "primary" : STATUS_INACTIVE;
	bool led = node->agent ? node_leader(node) != 0 : cluster_leader_name(node)[0] != '\0';
	return led ? "secondary" : STATUS_INACTIVE;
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
	bool heard = node->others_heard != 0 && node->host->now(node->context) < node->others_heard + OTHERS_HEARD_MS;
	bool told = heard || node->expect > 1;
	for (size_t i = 0; i < node->seed_count; i++)
		told = told || strcmp(node->seeds[i], node->address) != 0;
	return told && node->identity.founder_count == 1 && raft_configuration(node->raft)->count == 1;
}

static bool hears_nobody(const struct node *node)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	return members.live <= 1 && node->seed_count + node->known_count > 0;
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
	const char *apart = node->host->apart != NULL ? node->host->apart(node->context) : "";
	if (problem->code != 0 && apart[0] != '\0')
		error_set(problem, before.code, "%s. No connection with %s", before.text, apart);
}

/* Why it is of no cluster. */
static void tell_outside(const struct node *node, struct error *problem)
{
	struct gossip_statistics members;
	uint64_t missing = missing_founder(node);
	gossip_statistics(node->gossip, &members);
	if (missing != 0)
		error_set(problem, ERR_BUSY,
		          "it has pledged itself to begin a cluster with node %" PRIu64 ", which is not there: start that one. If its data "
		          "directory is lost, remove those of all that wait, which hold nothing yet, and start them again",
		          missing);
	else if (node->expect > 0)
		error_set(problem, ERR_BUSY, "a cluster begins when %u servers that expect %u have found one another; %u have%s",
		          node->expect, node->expect, node->forming_seen,
		          members.live > node->forming_seen && node->forming_seen > 0 ? ", and others that do not expect as many" : "");
	else if (members.live > 1)
		error_set(problem, ERR_BUSY,
		          "%zu nodes have found one another, and none is of a cluster: start the servers that are to begin one with "
		          "--expect and their number",
		          members.live);
	else
		error_set(problem, ERR_BUSY, "no node of a cluster has been found yet");
	tell_connection(node, problem);
}

/* Why nothing is agreed on, as far as this one can see. */
static void tell_apart(const struct node *node, struct error *problem)
{
	struct cluster_voters voters = cluster_voters(node);
	uint32_t quorum = voters.count / 2 + 1;
	if (node->agent && hears_nobody(node))
		error_set(problem, ERR_BUSY, "no node of its cluster answers: %zu addresses are tried, such as %s",
		          node->seed_count + node->known_count, node->seed_count > 0 ? node->seeds[0] : node->known[0]);
	else if (!node->agent && voters.count > 0 && voters.live < quorum)
		error_set(problem, ERR_BUSY, "no quorum: %u of %u voters are alive, and %u are needed", voters.live, voters.count, quorum);
	else if (!node->agent && voters.count == 0 && cluster_leader_name(node)[0] == '\0')
		error_set(problem, ERR_BUSY, "it has found its cluster, but no leader of it that could take it in");
	else if (!node->agent && cluster_leader_name(node)[0] == '\0')
		error_set(problem, ERR_BUSY, "%u of %u voters are alive, but no leader is heard", voters.live, voters.count);
	tell_connection(node, problem);
}

/* What a person has to set right. */
static void tell_mistake(const struct node *node, struct error *problem)
{
	msec ahead = node->host->wall(node->context) - node_wall(node);
	if (is_left_out(node))
		error_set(problem, ERR_BUSY, "the group has %d servers, and takes no more: start this one with --role agent",
		          RAFT_MEMBERS_MAX);
	else if (versions_left_behind(node))
		error_set(problem, ERR_VERSION,
		          "the servers of the cluster run a newer clusterd, whose state machine this one does not know: install it here");
	else if (is_apart(node))
		error_set(problem, ERR_CONFLICT,
		          "it is a cluster by itself, which others may join; it joins no other one itself, unless its data directory, "
		          "with all that it has, is removed first");
	else if (node->leader && ahead > WRONG_CLOCK_MS)
		error_set(problem, ERR_CONFLICT,
		          "the clock of this machine is %lld s ahead of those of most servers, by which the cluster goes: set it right",
		          (long long)ahead / 1000);
}

static void tell_held_up(const struct node *node, struct error *problem)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	if (node->refusal != NULL)
		error_set(problem, ERR_BUSY, "%s", node->refusal);
	else if (standstill_time(node) > 0)
		error_set(problem, ERR_BUSY, "nothing has been applied for %lld s, though there is something: does a disk hang?",
		          (long long)standstill_time(node) / 1000);
	else if (members.deaf >= DEAF_PROBES)
		error_set(problem, ERR_BUSY, "other members answer over TCP only: UDP has to reach the port of %s as well", node->address);
}

const char *node_problem(const struct node *node, struct error *ret_problem)
{
	static void (*const tell[])(const struct node *node, struct error *problem) = {tell_mistake, tell_apart, tell_held_up};
	*ret_problem = node->problem;
	if (ret_problem->code == 0 && node->identity.cluster_id[0] == '\0')
		tell_outside(node, ret_problem);
	for (size_t i = 0; i < sizeof tell / sizeof tell[0] && ret_problem->code == 0; i++)
		tell[i](node, ret_problem);
	return ret_problem->code != 0 ? ret_problem->text : "";
}

void status_print(struct node *node, struct buffer *out)
{
	const char *leader = cluster_leader_name(node);
	const char *state = status_state(node);
	struct gossip_statistics members;
	struct error problem;
	gossip_statistics(node->gossip, &members);
	buffer_append_string(out, "{\"node\":");
	json_quote(out, slice_of(node->name));
	field_text(out, "state", state);
	buffer_format(out, ",\"ready\":%s", node_ready(node) ? "true" : "false");
	field_text(out, "role", node->agent ? "agent" : "server");
	field_text(out, "leader", node_leads(node) || !node->leader ? leader : "");
	field_text(out, "cluster", node->identity.cluster_id);
	field_text(out, "problem", node_problem(node, &problem));
	field_text(out, "address", node->address);
	field_number(out, "term", node_leader_term(node));
	field_number(out, "last_index", raft_last_index(node->raft));
	field_number(out, "commit_index", raft_commit_index(node->raft));
	field_number(out, "applied_index", machine_applied_index(node->machine));
	field_number(out, "machine_version", machine_version(node->machine));
	field_number(out, "compared_index", node->compared.agreed);
	field_number(out, "apply_lag", raft_commit_index(node->raft) - machine_applied_index(node->machine));
	field_number(out, "log_queue", raft_last_index(node->raft) - machine_applied_index(node->machine));
	field_number(out, "catalog_wal_bytes", catalog_wal_size(node->catalog));
	field_number(out, "instances_loaded", machine_loaded_count(node->machine));
	field_number(out, "calls_waiting", dispatch_waiting(node->dispatch));
	field_number(out, "calls_running", dispatch_running(node->dispatch));
	field_number(out, "results_waiting", sequencer_waiting(node->sequencer));
	field_number(out, "requests", node->counts.requests);
	field_number(out, "requests_waiting", waiters_count(node->waiters));
	field_number(out, "watches", waiters_count_watches(node->waiters));
	field_number(out, "leases", machine_lease_count(node->machine));
	field_number(out, "requests_refused", node->counts.refused);
	field_number(out, "requests_busy", node->counts.busy);
	field_number(out, "requests_forwarded", node->counts.forwarded);
	field_number(out, "results_ignored", node->counts.results_ignored);
	field_number(out, "elections", raft_counts(node->raft)->elections);
	field_number(out, "pre_votes", raft_counts(node->raft)->pre_votes);
	field_number(out, "times_leader", node->counts.elections);
	field_number(out, "times_cut_off", raft_counts(node->raft)->cut_off);
	field_text(out, "raft_role", raft_role_name(raft_role(node->raft)));
	field_number(out, "quorum", raft_quorum(node->raft));
	field_number(out, "lease_ms", lease_left(node));
	field_number(out, "snapshots_installed", raft_counts(node->raft)->snapshots);
	field_number(out, "raft_messages_refused", raft_counts(node->raft)->refused + node->counts.messages_refused);
	field_number(out, "raft_messages_stale", raft_counts(node->raft)->stale);
	field_number(out, "members_set_back", node->counts.set_back);
	field_number(out, "members_live", members.live);
	field_number(out, "members_dead", members.dead);
	field_number(out, "datacenters", members.datacenters);
	field_number(out, "gossip_health", members.health);
	gossip_print(node, out);
	field_number(out, "log_entries", node->counts.entries);
	field_number(out, "log_batches", node->counts.batches);
	struct slice unserved = dispatch_unserved(node->dispatch);
	buffer_append_string(out, ",\"unserved\":");
	if (unserved.size != 0)
		json_quote(out, unserved);
	else
		buffer_append_string(out, "null");
	node->host->status(node->context, out);
	buffer_append_char(out, '}');
}

int inspect_process(struct node *node, const Clusterd__Wire__InspectProcess *what, struct buffer *out,
                    struct error *error)
{
	const struct definition *definition =
		registry_find(machine_registry(node->machine), slice_of(what->name), what->version);
	if (definition == NULL && what->version != 0 && registry_find(machine_registry(node->machine), slice_of(what->name), 0) != NULL)
		return error_set(error, ERR_NOT_FOUND, "%s has no version %u", what->name, what->version);
	if (definition == NULL)
		return error_set(error, ERR_NOT_FOUND, "there is no process, workflow or job %s", what->name);
	if (!what->term) {
		buffer_append_slice(out, definition->source);
		return 0;
	}
	if (definition->kind != DEFINITION_WORKFLOW)
		return error_set(error, ERR_INVALID, "%s is a %s: only a workflow is a term", what->name,
		                 definition_kind_name(definition->kind));
	program_print(definition->program, out);
	return 0;
}

int inspect_instance(struct node *node, const Clusterd__Wire__InspectInstance *what, struct buffer *out,
                     struct error *error)
{
	return machine_print_instance(node->machine, what->instance, what->step, out, error);
}
