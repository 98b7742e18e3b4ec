#include "node/cluster/internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "records/cluster_id.h"
#include "wire/gossip.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static struct gossip_event event_of(const struct node *node, enum gossip_event_kind kind)
{
	return (struct gossip_event){.kind = kind, .wall = node->host->clock.wall(node->context)};
}

/* --- what gossip wishes -------------------------------------------------------------------------------------------- */

static void send_datagrams(struct node *node, const struct gossip_effects *effects)
{
	struct buffer bytes = BUFFER_EMPTY;
	for (size_t i = 0; i < effects->datagram_count; i++) {
		buffer_clear(&bytes);
		gossip_encode(effects->datagrams[i].message, &node->encoding, &bytes);
		arena_reset(&node->encoding);
		outbound_send_datagram(node, &effects->datagrams[i], buffer_slice(&bytes));
	}
	buffer_finish(&bytes);
}

static void send_exchanges(struct node *node, const struct gossip_effects *effects, struct buffer *reply)
{
	for (size_t i = 0; i < effects->exchange_count; i++) {
		const struct gossip_exchange *exchange = &effects->exchanges[i];
		struct buffer bytes = BUFFER_EMPTY;
		gossip_encode(exchange->message, &node->encoding, &bytes);
		arena_reset(&node->encoding);
		if (!exchange->reply)
			node->host->peers.send_exchange(node->context, exchange->address, buffer_slice(&bytes));
		else if (reply != NULL)
			buffer_append_slice(reply, buffer_slice(&bytes));
		buffer_finish(&bytes);
	}
}

/* Where a member was heard, the newest last. False: that is known. */
static bool remember(struct node *node, const char *address)
{
	struct cluster *cluster = node->cluster;
	for (size_t i = 0; i < cluster->known_count; i++) {
		if (strcmp(cluster->known[i], address) == 0)
			return false;
	}
	if (cluster->known_count == KNOWN_ADDRESSES_MAX) {
		mem_free(cluster->known[0]);
		memmove(cluster->known, cluster->known + 1, --cluster->known_count * sizeof *cluster->known);
	}
	cluster->known[cluster->known_count++] = mem_string(address);
	return true;
}

/* An agent has no log that tells it where servers are, and those that it was started with may be gone at its next start. */
static void note_server(struct node *node, const struct gossip_member *member)
{
	struct error error = {0};
	const struct catalog_node row = {
		.id = member->id,
		.name = slice_of(member->name),
		.role = SLICE("server"),
		.address = slice_of(member->address),
		.datacenter = SLICE(""),
		.state = SLICE("alive"),
		.generation = member->generation,
		.tags = SLICE("{}"),
	};
	if (remember(node, member->address) && machine_note_node(node->machine, &row, &error) != 0 &&
	    error.code != ERR_BUSY)
		node_fail(node, &error);
}

static void take_change(struct node *node, const struct gossip_change *change)
{
	const struct gossip_member *member = &change->member;
	if (change->kind == GOSSIP_JOINED || change->kind == GOSSIP_UPDATED)
		node_on_member_updated(node, member->id);
	if (member->self)
		return;
	if (node->host->peers.member != NULL && change->kind != GOSSIP_UPDATED && change->kind != GOSSIP_SUSPECTED)
		node->host->peers.member(node->context, cluster_is_server(member), member->name, member->address,
		                         gossip_change_name(change->kind));
	switch (change->kind) {
	case GOSSIP_JOINED:
	case GOSSIP_UPDATED:
		node->host->peers.address(node->context, member->id, member->address);
		bulk_add_member(node, member->id);
		node_on_member_alive(node, member->id, member->name);
		if (node->agent && cluster_is_server(member))
			note_server(node, member);
		break;
	case GOSSIP_FORGOTTEN:
		node->host->peers.address(node->context, member->id, "");
		contact_forget(node, member->id);
		bulk_forget_member(node, member->id);
		/* It may have been cut off, and has forgotten this one as well: somebody has to go on asking. */
		if (member->state == GOSSIP_FAILED && !gossip_value(member, KEY_OUTBOUND, &(struct slice){0})) {
			remember(node, member->address);
			node->cluster->seeds_due = true;
		}
		break;
	case GOSSIP_HAS_FAILED:
		node_on_member_dead(node, member->id, member->name);
		node->host->peers.renew(node->context, member->id);
		break;
	case GOSSIP_HAS_LEFT:
		node_on_member_dead(node, member->id, member->name);
		break;
	case GOSSIP_SUSPECTED:
		break;
	}
}

/* A cluster was heard of. Who is of none joins, unless it has promised to begin another one. */
static void take_sighting(struct node *node, const struct gossip_sighting *sighting)
{
	struct cluster *cluster = node->cluster;
	struct node_identity *identity = &node->identity;
	if (identity->cluster_id[0] != '\0' && strcmp(identity->cluster_id, sighting->cluster_id) != 0)
		cluster->others_heard = node->host->clock.now(node->context);
	node_heard_cluster(node, sighting->cluster_id, sighting->address);
	if (identity->cluster_id[0] != '\0' || cluster->saving_identity)
		return;
	if (strcmp(identity->pledged_id, sighting->cluster_id) == 0) {
		forming_formed(node);
	} else if (identity->pledged_id[0] != '\0') {
		error_set(&cluster->problem, ERR_CONFLICT,
		          "this node committed to bootstrapping cluster %s but found cluster %s at %s; to join that "
		          "cluster, remove this node's data directory and restart it",
		          identity->pledged_id, sighting->cluster_id, sighting->address);
	} else if (cluster->wanted != NULL && !cluster_id_continues(sighting->cluster_id, cluster->wanted)) {
		error_set(&cluster->problem, ERR_CONFLICT,
		          "this node is configured for cluster %s but found cluster %s at %s; correct the option join "
		          "or cluster",
		          cluster->wanted, sighting->cluster_id, sighting->address);
	} else {
		memcpy(identity->cluster_id, sighting->cluster_id, sizeof identity->cluster_id);
		identity->founder_count = 0;
		cluster_save_identity(node);
	}
}

static void take_conflict(struct node *node, const struct gossip_conflict *conflict)
{
	struct error error = {0};
	switch (conflict->reason) {
	case GOSSIP_REFUSED_NAME:
		error_set(&error, ERR_EXISTS,
		          "the cluster already has a member named %s, at %s; start this node with a different --name",
		          node->name, conflict->address);
		break;
	case GOSSIP_REFUSED_ID:
		error_set(&error, ERR_EXISTS,
		          "a node with the same id is already running at %s, so a data directory was copied; remove "
		          "this node's data directory and restart it",
		          conflict->address);
		break;
	case GOSSIP_REFUSED_GENERATION:
		error_set(&error, ERR_CONFLICT,
		          "the cluster has seen a later generation of this node (%" PRIu64 ", now %" PRIu64
		          "), so its data directory is an old copy; remove the directory and restart the node",
		          conflict->generation, node->generation);
		break;
	default:
		error_set(&error, ERR_VERSION, "the node at %s uses a different version of the gossip protocol",
		          conflict->address);
		break;
	}
	if (conflict->reason == GOSSIP_REFUSED_PROTOCOL)
		node->cluster->problem = error;
	else if (conflict->reason == GOSSIP_REFUSED_GENERATION && conflict->generation > node->generation)
		node_on_refused(node, &error);
	else
		node_fail(node, &error);
}

static int gossip(struct node *node, struct gossip_event *event, struct buffer *reply)
{
	struct gossip_effects effects;
	gossip_step(node->gossip, node->host->clock.now(node->context), event, &effects);
	send_datagrams(node, &effects);
	send_exchanges(node, &effects, reply);
	for (size_t i = 0; i < effects.change_count && !node->failed; i++)
		take_change(node, &effects.changes[i]);
	if (effects.change_count > 0) {
		contacts_members_changed(node);
		isolation_levels_review(node);
		node_on_members_changed(node);
		roster_changed(node);
		comparing_look(node);
	}
	if (node->failed)
		return effects.result;
	if (effects.conflict != NULL)
		take_conflict(node, effects.conflict);
	if (effects.left)
		node->host->process.left(node->context);
	struct gossip_sighting sighting;
	bool sighted = effects.sighting != NULL;
	if (sighted)
		sighting = *effects.sighting;
	int result = effects.result;
	if (sighted)
		take_sighting(node, &sighting);
	return result;
}

/* --- what comes ---------------------------------------------------------------------------------------------------- */

/* What cannot be decoded is counted. Of another version of the protocol it is known who says it: the core answers. */
static bool decode(struct node *node, struct slice bytes, struct gossip_message *ret_message)
{
	struct error error = {0};
	int code = gossip_decode(bytes, &node->arena, ret_message, &error);
	if (code == 0)
		old_nodes_filter(node, ret_message);
	if (code == 0 || code == ERR_VERSION)
		return true;
	node->counts.messages_refused++;
	return false;
}

void node_datagram(struct node *node, const char *from, struct slice bytes)
{
	struct gossip_message message;
	if (!node->failed && !contact_take_disk_alarm(node, bytes) && decode(node, bytes, &message)) {
		struct gossip_event event = event_of(node, GOSSIP_DATAGRAM);
		event.message = &message;
		event.source = from;
		gossip(node, &event, NULL);
	}
	arena_reset(&node->arena);
}

void node_exchange(struct node *node, const char *from, struct slice bytes, struct buffer *reply)
{
	struct gossip_message message;
	if (!node->failed && decode(node, bytes, &message)) {
		struct gossip_event event = event_of(node, GOSSIP_EXCHANGE);
		event.message = &message;
		event.source = from;
		gossip(node, &event, reply);
	}
	arena_reset(&node->arena);
}

void node_exchange_failed(struct node *node, const char *address)
{
	struct gossip_event event = event_of(node, GOSSIP_EXCHANGE_FAILED);
	event.source = address;
	if (!node->failed)
		gossip(node, &event, NULL);
}

static void keep_seeds(struct node *node, const char *const *seeds, size_t count)
{
	struct cluster *cluster = node->cluster;
	for (size_t i = 0; i < cluster->seed_count; i++)
		mem_free(cluster->seeds[i]);
	mem_free(cluster->seeds);
	cluster->seed_count = count < GOSSIP_SEEDS_MAX ? count : GOSSIP_SEEDS_MAX;
	cluster->seeds = mem_array(cluster->seed_count, sizeof *cluster->seeds);
	for (size_t i = 0; i < cluster->seed_count; i++)
		cluster->seeds[i] = mem_string(seeds[i]);
}

/* What was found, and members as they were when this node went down. */
static void tell_seeds(struct node *node)
{
	struct cluster *cluster = node->cluster;
	const char *seeds[GOSSIP_SEEDS_MAX];
	struct gossip_event event = event_of(node, GOSSIP_JOIN);
	cluster->seeds_due = false;
	event.seeds = seeds;
	for (size_t i = 0; i < cluster->seed_count; i++)
		seeds[event.seed_count++] = cluster->seeds[i];
	for (size_t i = 0; i < cluster->known_count && event.seed_count < GOSSIP_SEEDS_MAX; i++)
		seeds[event.seed_count++] = cluster->known[i];
	if (!node->failed)
		gossip(node, &event, NULL);
}

void node_seeds(struct node *node, const char *const *seeds, size_t count)
{
	keep_seeds(node, seeds, count);
	tell_seeds(node);
}

int cluster_change(struct node *node, enum gossip_event_kind kind, struct slice key, struct slice value)
{
	struct gossip_event event = event_of(node, kind);
	event.key = key;
	event.value = value;
	return gossip(node, &event, NULL);
}

void cluster_set(struct node *node, const char *key, const char *value)
{
	cluster_change(node, GOSSIP_SET, slice_of(key), slice_of(value));
}

/* The tick lies far enough ahead that the next round of updates is due. */
void cluster_say_last(struct node *node, const char *key, const char *value)
{
	struct gossip_event event = event_of(node, GOSSIP_SET);
	struct gossip_effects effects;
	msec now = node->host->clock.now(node->context);
	event.key = slice_of(key);
	event.value = slice_of(value);
	gossip_step(node->gossip, now, &event, &effects);
	event.kind = GOSSIP_TICK;
	gossip_step(node->gossip, now + GOSSIP_PROBE_MS, &event, &effects);
	send_datagrams(node, &effects);
}

void cluster_doubt(struct node *node, uint64_t member)
{
	struct gossip_event event = event_of(node, GOSSIP_DOUBT);
	event.member = member;
	gossip(node, &event, NULL);
}

void cluster_greet(struct node *node, uint64_t member)
{
	struct gossip_event event = event_of(node, GOSSIP_GREET);
	event.member = member;
	gossip(node, &event, NULL);
}

/* No two that live have one name, nor one address (gossip sees to it): of a voter and somebody without a vote who has either, the voter is
 * gone, though that may not be known yet. */
bool cluster_is_replaced(const struct node *node, const struct gossip_member *voter)
{
	struct gossip_member other;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &other); id = other.id) {
		if (other.id != voter->id && gossip_is_live(&other) && cluster_is_server(&other) &&
		    (strcmp(other.name, voter->name) == 0 || strcmp(other.address, voter->address) == 0) &&
		    (!gossip_is_live(voter) || (other.state == GOSSIP_ALIVE && !cluster_has_vote(node, other.id))))
			return true;
	}
	return false;
}

struct cluster_voters cluster_voters(const struct node *node)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct cluster_voters voters = {.count = 0};
	struct gossip_member member;
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t id = configuration->members[i].id;
		if (!configuration->members[i].voter)
			continue;
		bool known = gossip_find(node->gossip, id, &member);
		voters.count++;
		voters.live += id == node->id ||
		               (known && gossip_is_live(&member) && !cluster_is_replaced(node, &member));
		voters.left = voters.left || (known && member.state == GOSSIP_LEFT);
		voters.self = voters.self || id == node->id;
	}
	return voters;
}

bool cluster_spares_one(const struct node *node)
{
	struct cluster_voters voters = cluster_voters(node);
	return voters.count > 1 && voters.live - 1 >= (voters.count - 1) / 2 + 1;
}

/* Counts the voters that answer this node. Gossip still calls a server alive that was stopped just before this one started. */
static uint32_t voters_in_contact(const struct node *node)
{
	uint64_t ids[RAFT_MEMBERS_MAX];
	uint32_t count = 0;
	for (size_t i = node_voters(node, true, ids); i-- > 0;)
		count += contact_has(node, ids[i]);
	return count;
}

/* Whether the voters are even in number, and the loss of another would end the quorum. The leader then takes an absent voter's vote
 * soon. A new voter sees this if a server failed during its promotion, or if the leader runs 0.11. */
static bool awaits_demotion(const struct node *node)
{
	uint32_t count = cluster_voters(node).count;
	return count > 2 && count % 2 == 0 && voters_in_contact(node) <= raft_quorum(node->raft);
}

static void review_own_vote(struct node *node)
{
	struct cluster *cluster = node->cluster;
	cluster->is_new_voter = cluster_is_learner(node, node->id) || (cluster->is_new_voter && awaits_demotion(node));
}

bool cluster_awaits_vote(const struct node *node)
{
	if (node->agent || node->cluster->leave.leaving)
		return false;
	if (cluster_has_vote(node, node->id))
		return node->cluster->is_new_voter && awaits_demotion(node);
	struct cluster_voters voters = cluster_voters(node);
	return voters.count < machine_settings(node->machine)->voters || voters.live < voters.count ||
	       voters_in_contact(node) < voters.count;
}

void cluster_say_left(struct node *node)
{
	struct gossip_event event = event_of(node, GOSSIP_LEAVE);
	gossip(node, &event, NULL);
}

void cluster_clock_turn(struct node *node)
{
	node->cluster->gossip_clock.drift_ms = machine_settings(node->machine)->drift;
}

void cluster_turn(struct node *node, msec now)
{
	secret_keys_turn(node);
	refusals_turn(node, now);
	old_nodes_turn(node, now);
	contacts_turn(node, now);
	review_own_vote(node);
	if (gossip_deadline(node->gossip) <= now) {
		struct gossip_event event = event_of(node, GOSSIP_TICK);
		gossip(node, &event, NULL);
	}
	if (node->cluster->seeds_due)
		tell_seeds(node);
	if (!node->failed)
		forming_turn(node, now);
	if (!node->failed)
		leaving_turn(node, now);
	if (node->leader && !node->failed)
		roster_turn(node, now);
	if (node->leader && node->ready && !node->failed)
		copies_lead(node);
}

msec cluster_deadline(const struct node *node)
{
	msec deadline = msec_earlier(gossip_deadline(node->gossip), forming_deadline(node));
	deadline = msec_earlier(deadline, leaving_deadline(node));
	return node->leader && node->ready ? msec_earlier(deadline, roster_deadline(node)) : deadline;
}

/* --- identity ------------------------------------------------------------------------------------------------------ */

void cluster_save_identity(struct node *node)
{
	assert(!node->cluster->saving_identity);
	node->cluster->saving_identity = true;
	node->host->process.save_identity(node->context, &node->identity);
}

void node_identity_saved(struct node *node)
{
	const struct node_identity *identity = &node->identity;
	node->cluster->saving_identity = false;
	if (identity->cluster_id[0] == '\0')
		cluster_set(node, KEY_PLEDGE, identity->pledged_id);
	else
		cluster_enter(node);
}

void cluster_enter(struct node *node)
{
	struct cluster *cluster = node->cluster;
	struct error error = {0};
	const struct node_identity *identity = &node->identity;
	/* Raft begins anew with the founders: what the disk is asked to do for the one that waits must be over. */
	cluster->entering = replica_saving_vote(node);
	if (cluster->entering)
		return;
	int code = identity->founder_count > 0 ? replica_found(node, cluster->bootstrap.forming_seed, &error)
	                                       : machine_join(node->machine, slice_of(identity->cluster_id), &error);
	if (code != 0) {
		node_fail(node, &error);
		return;
	}
	struct gossip_event event = event_of(node, GOSSIP_CLUSTER);
	event.cluster_id = identity->cluster_id;
	gossip(node, &event, NULL);
	cluster->entered = true;
	cluster->problem = (struct error){0};
}

void cluster_vote_saved(struct node *node)
{
	if (node->cluster->entering)
		cluster_enter(node);
}

const char *node_cluster_id(const struct node *node)
{
	return node->identity.cluster_id;
}

bool cluster_entered(const struct node *node)
{
	return node->cluster->entered;
}

/* --- looking at it ------------------------------------------------------------------------------------------------- */

uint64_t cluster_number(const struct gossip_member *member, const char *key, uint64_t most)
{
	struct slice text = SLICE("");
	long long number = 0;
	if (!gossip_value(member, key, &text) || json_integer(text, 0, (long long)most, &number) != 0)
		return 0;
	return (uint64_t)number;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static void note_known(void *context, const struct catalog_node *row)
{
	struct node *node = context;
	if (row->id == node->id || row->address.size == 0 || !slice_is(row->state, "alive"))
		return;
	char *address = mem_format("%.*s", SLICE_ARGS(row->address));
	remember(node, address);
	node->host->peers.address(node->context, row->id, address);
	mem_free(address);
}

void cluster_start(struct node *node)
{
	struct error error = {0};
	int code = catalog_nodes(node->catalog, note_known, node);
	if (code == 0 && node->cluster->seed_count + node->cluster->known_count > 0)
		tell_seeds(node);
	if (code == 0)
		return;
	error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	node_fail(node, &error);
}

static struct gossip_pair own_pair(const char *key, const char *value, struct arena *arena)
{
	return (struct gossip_pair){.key = slice_of(key), .value = slice_of(arena_string(arena, slice_of(value)))};
}

/* What it has to give to tasks of jobs. */
static size_t capacity_pairs(const struct node_config *config, struct gossip_pair *pairs, struct arena *arena)
{
	size_t count = 0;
	char text[48];
	if (config->cpu > 0) {
		snprintf(text, sizeof text, "%u", config->cpu);
		pairs[count++] = own_pair(GOSSIP_KEY_CPU, text, arena);
	}
	if (config->memory > 0) {
		snprintf(text, sizeof text, "%" PRIu64, config->memory);
		pairs[count++] = own_pair(GOSSIP_KEY_MEMORY, text, arena);
	}
	if (config->port_low > 0) {
		snprintf(text, sizeof text, "%u-%u", config->port_low, config->port_high);
		pairs[count++] = own_pair(GOSSIP_KEY_PORTS, text, arena);
	}
	if (config->resources != NULL)
		pairs[count++] = own_pair(KEY_RESOURCES, config->resources, arena);
	return count;
}

int cluster_create(struct node *node, const struct node_config *config, struct error *error)
{
	struct gossip_pair pairs[GOSSIP_PAIRS_MAX + 1]; /* with one too many it is refused */
	struct arena arena = {0};
	char expect[12];
	char machine[12];
	size_t count = 0;
	node->cluster = mem_zero(sizeof *node->cluster);
	clock_init(&node->cluster->gossip_clock, 0, 0);
	snprintf(expect, sizeof expect, "%u", config->expect);
	pairs[count++] = (struct gossip_pair){.key = SLICE(GOSSIP_KEY_ROLE),
	                                      .value = config->agent ? SLICE("agent") : SLICE("server")};
	pairs[count++] = (struct gossip_pair){.key = SLICE(GOSSIP_KEY_DATACENTER),
	                                      .value = slice_of(config->datacenter)};
	pairs[count++] = (struct gossip_pair){.key = SLICE(KEY_EXPECT), .value = slice_of(expect)};
	if (config->identity.pledged_id[0] != '\0')
		pairs[count++] = (struct gossip_pair){.key = SLICE(KEY_PLEDGE),
		                                      .value = slice_of(config->identity.pledged_id)};
	node->cluster->machine_known = config->machine_version != 0 ? config->machine_version : MACHINE_VERSION;
	snprintf(machine, sizeof machine, "%u", node->cluster->machine_known);
	pairs[count++] = (struct gossip_pair){.key = SLICE(KEY_MACHINE), .value = slice_of(machine)};
	if (config->outbound_only)
		pairs[count++] = own_pair(KEY_OUTBOUND, OUTBOUND_BY_OPTION, &arena);
	count += capacity_pairs(config, pairs + count, &arena);
	size_t tags_max = GOSSIP_PAIRS_MAX - count;
	count += tags_as_pairs(slice_of(config->tags), pairs + count, tags_max + 1, &arena);
	/* The node works without these pairs, so they are omitted if the tags may need their space. */
	bool has_room = count < GOSSIP_PAIRS_MAX * 3 / 4 && strlen(config->tags) < GOSSIP_PROFILE_SIZE_MAX / 3;
	node->cluster->isolation_level = config->isolation_level;
	node->cluster->has_sandboxes = config->isolation_level != ISOLATES_NOTHING;
	if (has_room && config->isolation_level != ISOLATES_IMAGES)
		pairs[count++] = own_pair(KEY_ISOLATES, isolation_level_name(config->isolation_level), &arena);
	if (has_room && config->memory_limits != NULL)
		pairs[count++] = own_pair(KEY_LIMITS, config->memory_limits, &arena);
	if (has_room && node->cluster->machine_known == MACHINE_VERSION)
		pairs[count++] = own_pair(KEY_RELEASE, release_of_build(), &arena);
	/* A silent member is suspected for at least the election timeout. Gossip counts that in probes, 3 to 18 by default. */
	uint32_t probes = (uint32_t)((config->election_timeout + GOSSIP_PROBE_MS - 1) / GOSSIP_PROBE_MS);
	struct gossip_config settings = {
		.suspicion_min = probes > 3 ? probes : 0,
		.suspicion_max = probes > 3 ? (18 + probes - 1) / probes + (probes >= 18) : 0,
		.dead_grace_ms = config->dead_grace,
		.id = config->id,
		.generation = config->generation,
		.name = config->name,
		.address = config->address,
		.cluster_id = config->identity.cluster_id,
		.pairs = pairs,
		.pair_count = count,
		.seed = config->seed,
		.clock = &node->cluster->gossip_clock,
		.reach = outbound_reach,
		.context = node,
	};
	int code = gossip_create(&settings, &node->gossip);
	arena_finish(&arena);
	if (code != 0)
		return error_set(error, code,
		                 "invalid member settings: a node needs a name of at most %d bytes, an IP:PORT "
		                 "address, and at most %zu tags of %d bytes in total; got name %s, address %s, tags %s",
		                 GOSSIP_NAME_MAX, tags_max, GOSSIP_PROFILE_SIZE_MAX, config->name, config->address,
		                 config->tags);
	node->cluster->wanted = config->cluster;
	node->cluster->bootstrap.expect = config->expect;
	node->cluster->entered = config->identity.cluster_id[0] != '\0';
	node->cluster->bootstrap.forming_seed = config->seed ^ config->id;
	keep_seeds(node, config->seeds, config->seed_count);
	return 0;
}

void cluster_destroy(struct node *node)
{
	struct cluster *cluster = node->cluster;
	roster_destroy(node);
	old_nodes_destroy(node);
	contacts_destroy(node);
	failing_nodes_destroy(node);
	gossip_destroy(node->gossip);
	for (size_t i = 0; i < cluster->known_count; i++)
		mem_free(cluster->known[i]);
	for (size_t i = 0; i < cluster->seed_count; i++)
		mem_free(cluster->seeds[i]);
	mem_free(cluster->seeds);
	mem_free(node->cluster);
}
