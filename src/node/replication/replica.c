#include "node/replication/internal.h"

#include "base/memory.h"
#include "base/random.h"
#include "wire/commands/command.h"
#include "wire/crypto/link.h"
#include "wire/raft.h"

#include <assert.h>
#include <inttypes.h>

/* The node as a replica: its log, and Raft, whose wishes it carries out. What Raft may not say before it is durable it does not say;
 * here everything is done in the order of its effects. */

#define COPIED_MAX 4096 /* bytes; copying a smaller entry costs less than growing its buffer in steps */
#define BATCH_BYTES (4u << 20) /* a batch for the disk takes no more entries once it has so many */
#define TICKS_AT_ONCE 64
/* The same for every election timeout, because other members may have the shortest. A turn a little before the next heartbeat is due
 * takes it along: to wake up costs more than to send. */
#define HEARTBEAT_MS 100
#define HEARTBEAT_SLACK_MS 15
/* Requests wait when the answers to a heartbeat are later than this allows. A larger margin delays failover. */
#define PROMISE_MARGIN_MS 30
/* Applied entries that stay in memory for members that are not far behind. */
#define KEPT_ENTRIES 8192
#define KEPT_BYTES (16u << 20)

/* --- the log's end ------------------------------------------------------------------------------------------------- */

static uint64_t unapplied(const struct node *node)
{
	return raft_last_index(node->raft) - machine_applied_index(node->machine);
}

bool node_overloaded(const struct node *node)
{
	return unapplied(node) > NODE_BACKLOG_ENTRIES || node->replica->unapplied_bytes > NODE_BACKLOG_BYTES;
}

bool node_behind(const struct node *node)
{
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t commit = raft_commit_index(node->raft);
	uint64_t due = commit > applied ? commit - applied : 0;
	return due > NODE_BACKLOG_ENTRIES || (due > 0 && node->replica->unapplied_bytes > NODE_BACKLOG_BYTES);
}

static void keep_entry(struct node *node, uint64_t term, struct buffer take_body, bool configuration)
{
	node->replica->unapplied_bytes += take_body.size;
	tail_append(&node->replica->tail, term, take_body, configuration);
	node->counts.entries++;
}

static struct buffer encode(struct node *node, Log__Entry *command)
{
	struct buffer body = BUFFER_EMPTY;
	command->stamp = clock_next(&node->replica->clock, node_time(node) + machine_clock_offset(node->machine));
	command->machine_version = versions_current(node);
	struct buffer *made = &node->replica->made;
	command_encode(command, &node->encoding, made);
	if (made->size > COPIED_MAX) {
		body = *made;
		*made = BUFFER_EMPTY;
	} else {
		buffer_append_slice(&body, buffer_slice(made));
		buffer_clear(made);
	}
	if (command_seals_links(command))
		links_seal(node->secret, body.data, body.size);
	arena_reset(&node->encoding);
	return body;
}

/* The completion of a rollout registers what the build of a worker job has declared. */
static bool can_register(const Log__Entry *command)
{
	if (command_kind(command) == COMMAND_REGISTER)
		return command->register_->project == NULL || command->register_->n_files > 0;
	return command_kind(command) == COMMAND_ROLLOUT && command->rollout->action == ROLLOUT_COMPLETE;
}

uint64_t replica_last_registration(const struct node *node)
{
	return node->replica->last_registration;
}

void node_propose(struct node *node, Log__Entry *command, bool urgent)
{
	assert(node->leader);
	struct buffer body = encode(node, command);
	if (can_register(command))
		node->replica->last_registration = raft_last_index(node->raft) + 1;
	backpressure_proposed(node, command, body.size);
	/* The entry before the event: what follows from it may already want to send it. */
	keep_entry(node, raft_term(node->raft), body, false);
	node->replica->urgent = node->replica->urgent || urgent;
	replica_step(node, &(struct raft_event){.kind = RAFT_APPENDED, .count = 1});
}

static void append_configuration(struct node *node, const struct raft_configuration *configuration)
{
	Log__Member members[RAFT_MEMBERS_MAX], *list[RAFT_MEMBERS_MAX];
	for (uint32_t i = 0; i < configuration->count; i++) {
		members[i] = LOG_MEMBER(.id = configuration->members[i].id, .voter = configuration->members[i].voter);
		list[i] = &members[i];
	}
	Log__Entry command = ENTRY_CONFIGURATION(.members = list, .n_members = configuration->count);
	struct buffer body = encode(node, &command);
	keep_entry(node, raft_term(node->raft), body, true);
	node->replica->urgent = true;
}

void replica_flush(struct node *node)
{
	struct replica *replica = node->replica;
	struct wal_record records[1024];
	size_t count = 0;
	size_t bytes = 0;
	uint64_t index = replica->given + 1;
	if (replica->disk_busy || node->installing)
		return;
	for (; count < sizeof records / sizeof records[0] && bytes < BATCH_BYTES; index++) {
		const struct tail_entry *entry = tail_at(&replica->tail, index);
		if (entry == NULL)
			break;
		bytes += entry->body.size;
		records[count++] = (struct wal_record){entry->index, entry->term, buffer_slice(&entry->body)};
	}
	if (count == 0)
		return;
	replica->given = replica->batch_last = index - 1;
	replica->batch_cuts = replica->cuts;
	replica->urgent = replica->given < raft_last_index(node->raft) && replica->urgent;
	replica->disk_busy = true;
	replica->batch_since = node->host->clock.now(node->context);
	node->counts.batches++;
	tail_lend(&replica->tail, records[0].index, replica->batch_last);
	node->host->log.append(node->context, records, count);
}

uint64_t replica_applicable(const struct node *node)
{
	uint64_t commit = raft_commit_index(node->raft);
	uint64_t synced = raft_synced_index(node->raft);
	return commit < synced ? commit : synced;
}

void replica_applied(struct node *node)
{
	struct tail *tail = &node->replica->tail;
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t keep = raft_configuration(node->raft)->count > 1 ? KEPT_ENTRIES : 0;
	uint64_t before = applied + 1 > keep ? applied + 1 - keep : 0;
	backpressure_applied(node);
	tail_drop_before(tail, before);
	while (tail->bytes > node->replica->unapplied_bytes + KEPT_BYTES && tail->first <= applied)
		tail_drop_before(tail, tail->first + 1);
}

static void cut(struct node *node, uint64_t last)
{
	struct replica *replica = node->replica;
	assert(last >= machine_applied_index(node->machine));
	/* Of those from before the start only the disk knows. */
	for (uint64_t index = last + 1; index < tail_next(&replica->tail); index++) {
		const struct tail_entry *entry = tail_at(&replica->tail, index);
		replica->unapplied_bytes -= entry != NULL ? entry->body.size : 0;
		node_on_entry_truncated(node, index);
	}
	tail_cut_after(&replica->tail, last);
	if (replica->given > last)
		replica->given = last;
	replica->cuts++;
	node->host->log.cut(node->context, last);
}

/* --- effects ------------------------------------------------------------------------------------------------------- */

static void begin_term(struct node *node)
{
	node->replica->machine_raised = 0;
	node_on_term_started(node);
}

/* Stamps grow over the whole log (INVARIANTS, 5), also when the clock was set back: what was stamped last must be known
 * before the first entry of the term is. */
static void become_leader(struct node *node)
{
	uint64_t last = raft_last_index(node->raft);
	node->leader = true;
	node->counts.elections++;
	if (last == machine_applied_index(node->machine) || tail_at(&node->replica->tail, last) != NULL) {
		begin_term(node); /* stamps of entries in memory have been seen as they came */
		return;
	}
	node->replica->reading_last = true;
	node->host->log.read(node->context, NODE_READ_LAST, last, last);
}

static void take_last_entry(struct node *node, const struct wal_record *records, size_t count)
{
	struct command_head head;
	struct error error = {0};
	node->replica->reading_last = false;
	if (!node->leader)
		return;
	if (count == 0 || command_peek(records[0].body, &head) != 0) {
		error_set(&error, ERR_CORRUPT, "cannot read the last entry of the Raft log (index %" PRIu64 ")",
		          raft_last_index(node->raft));
		node_fail(node, &error);
		return;
	}
	clock_raise(&node->replica->clock, head.stamp);
	begin_term(node);
}

static void step_down(struct node *node)
{
	sending_stop(node);
	node->replica->lag_count = 0;
	node->leader = false;
	node_on_stepped_down(node);
}

/* What came with the message that was stepped. */
struct incoming {
	const struct raft_message *message;
	const struct slice *bodies;
	struct slice payload;
};

static void take_entries(struct node *node, const struct raft_effects *effects, const struct incoming *incoming)
{
	struct replica *replica = node->replica;
	uint64_t skipped = effects->accept_first - incoming->message->append_request.prev_index - 1;
	for (uint64_t i = 0; i < effects->accept_count; i++) {
		const struct raft_entry *entry = &incoming->message->append_request.entries[skipped + i];
		struct slice from = incoming->bodies[skipped + i];
		struct buffer body = BUFFER_EMPTY;
		struct command_head head;
		assert(effects->accept_first + i == tail_next(&replica->tail));
		buffer_append_slice(&body, from);
		if (command_peek(from, &head) == 0)
			clock_raise(&replica->clock, head.stamp);
		keep_entry(node, entry->term, body, entry->configuration != NULL);
	}
	replica->urgent = true;
}

static void take_snapshot_effects(struct node *node, const struct raft_effects *effects, const struct incoming *incoming)
{
	if (effects->release_snapshot)
		node->host->snapshots.release(node->context);
	if (effects->make_snapshot)
		node->host->snapshots.make(node->context);
	if (effects->write_chunk)
		node->host->snapshots.write_chunk(node->context, incoming->message->chunk.snapshot, incoming->message->chunk.offset,
		                                  incoming->payload);
	if (effects->install_snapshot != NULL) {
		node->installing = true;
		catalog_expect_install(node->catalog);
		node->replica->cuts++;
		node->host->snapshots.install(node->context, effects->install_snapshot);
	}
}

static int step(struct node *node, const struct raft_event *event, const struct incoming *incoming)
{
	struct raft_effects effects;
	raft_step(node->raft, node->host->clock.now(node->context), event, &effects);
	if (effects.install_snapshot != NULL)
		node_settle(node); /* another one is to write to the catalog */
	if (effects.forked)
		log_forks_stop(node);
	if (node->failed)
		return effects.result;
	if (effects.save_vote) {
		node->replica->saving_vote = true;
		node->host->log.save_vote(node->context, raft_term(node->raft), raft_voted_for(node->raft));
	}
	if (effects.leader_changed)
		node->replica->caught_up_at = UINT64_MAX;
	if (effects.stepped_down)
		step_down(node);
	if (effects.cut)
		cut(node, effects.cut_after);
	if (effects.accept_count > 0)
		take_entries(node, &effects, incoming);
	if (effects.append_configuration != NULL)
		append_configuration(node, effects.append_configuration);
	take_snapshot_effects(node, &effects, incoming);
	/* From here on other steps may follow, so what is the core's is copied. */
	size_t read_count = effects.read_count;
	struct raft_read *reads = read_count > 0 ? mem_copy(effects.reads, read_count * sizeof *reads) : NULL;
	if (effects.message_count > 0)
		sending_messages(node, &effects);
	for (size_t i = 0; i < read_count; i++)
		reads_take(node, &reads[i]);
	mem_free(reads);
	if (effects.became_leader)
		become_leader(node);
	node_on_applicable(node, replica_applicable(node));
	return effects.result;
}

int replica_step(struct node *node, const struct raft_event *event)
{
	return step(node, event, NULL);
}

void replica_turn(struct node *node, msec now)
{
	bulk_turn(node, now);
	sending_turn(node);
	lag_turn(node, now);
	for (int i = 0; i < TICKS_AT_ONCE && raft_deadline(node->raft) <= now; i++)
		replica_step(node, &(struct raft_event){.kind = RAFT_TICK});
	if (raft_heartbeat_is_near(node->raft, now))
		replica_step(node, &(struct raft_event){.kind = RAFT_TICK});
}

/* --- what comes ---------------------------------------------------------------------------------------------------- */

void replica_vote_saved(struct node *node)
{
	node->replica->saving_vote = false;
	replica_step(node, &(struct raft_event){.kind = RAFT_VOTE_SAVED});
}

void node_synced(struct node *node, uint64_t index)
{
	struct replica *replica = node->replica;
	(void)index; /* batches are synced whole */
	replica->disk_busy = false;
	replica->sync_times[node->counts.batches % 3] = node->host->clock.now(node->context) - replica->batch_since;
	tail_return(&replica->tail);
	replica_step(node, &(struct raft_event){.kind = RAFT_SYNCED, .index = replica->batch_last, .cuts = replica->batch_cuts});
}

void replica_entries(struct node *node, uint64_t tag, const struct wal_record *records, size_t count)
{
	if (tag == NODE_READ_LAST)
		take_last_entry(node, records, count);
	else
		sending_read(node, tag, records, count);
}

void node_compacted(struct node *node, uint64_t index)
{
	if (index > raft_commit_index(node->raft))
		index = raft_commit_index(node->raft);
	if (!node->installing)
		replica_step(node, &(struct raft_event){.kind = RAFT_COMPACTED, .index = index});
}

uint64_t node_needed_index(const struct node *node)
{
	return raft_needed_index(node->raft);
}

uint64_t node_given_size(const struct node *node)
{
	return raft_given_size(node->raft);
}

/* Who follows is always a little behind while there is work: what counts is what it lacked when it began to, or a copy that it gets. */
static void hear_how_far(struct node *node, const struct raft_message *message)
{
	struct replica *replica = node->replica;
	if (message->from != raft_leader(node->raft))
		return;
	if (message->kind == RAFT_APPEND_REQUEST && replica->caught_up_at == UINT64_MAX)
		replica->caught_up_at = message->append_request.commit;
	else if (message->kind == RAFT_SNAPSHOT_CHUNK)
		replica->caught_up_at = message->chunk.snapshot->index;
}

void replica_message(struct node *node, uint64_t member, const Clusterd__Wire__RaftMessage *packed, struct slice payload)
{
	struct raft_message message;
	struct error error = {0};
	struct incoming incoming = {.message = &message, .payload = payload};
	if (!standing_allows(node, member, packed)) {
		node->counts.messages_refused++;
		return;
	}
	clocks_heard(node, member, packed->wall);
	if (raft_unpack(packed, member, node->id, payload, &node->arena, &message, &incoming.bodies, &error) == 0) {
		standing_heard(node, &message, packed->match);
		if (message.kind == RAFT_SNAPSHOT_CHUNK && message.term >= raft_term(node->raft) &&
		    log_forks_snapshot_conflicts(node, packed))
			log_forks_stop(node);
		else
			step(node, &(struct raft_event){.kind = RAFT_MESSAGE, .message = &message}, &incoming);
		hear_how_far(node, &message);
	} else {
		node->counts.messages_refused++;
	}
	arena_reset(&node->arena);
}

void node_snapshot_made(struct node *node, const struct raft_snapshot *snapshot)
{
	replica_step(node, &(struct raft_event){.kind = RAFT_SNAPSHOT_READY, .snapshot = snapshot});
}

void node_chunk_written(struct node *node)
{
	replica_step(node, &(struct raft_event){.kind = RAFT_CHUNK_SAVED});
}

void replica_snapshot_installed(struct node *node)
{
	struct replica *replica = node->replica;
	node->installing = false;
	tail_reset(&replica->tail, machine_applied_index(node->machine) + 1);
	replica->given = machine_applied_index(node->machine);
	replica->unapplied_bytes = 0;
	replica_step(node, &(struct raft_event){.kind = RAFT_SNAPSHOT_INSTALLED});
	reads_applied(node);
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static struct raft_configuration known_configuration(const struct node *node, const struct node_config *config)
{
	const struct machine_configuration *from = machine_configuration(node->machine);
	struct raft_configuration configuration = {.index = from->index, .count = (uint32_t)from->count};
	for (size_t i = 0; i < from->count; i++)
		configuration.members[i] = (struct raft_member){from->members[i].id, from->members[i].voter};
	if (from->count == 0 && config->identity.founder_count > 0 && machine_applied_index(node->machine) > 0) {
		/* A catalog of before groups were written down: a node by itself. */
		configuration.count = 1;
		configuration.members[0] = (struct raft_member){config->id, true};
	}
	return configuration;
}

/* The terms of all entries from the first one of the log on, as far as they are known: applied ones from the catalog, the others from
 * the log itself. */
static size_t known_runs(const struct node *node, const struct node_config *config, struct raft_term_run *runs,
                         uint64_t *ret_base, uint64_t *ret_base_term)
{
	size_t known_count;
	size_t count = 0;
	uint64_t applied = machine_applied_index(node->machine);
	const struct machine_term_run *known = machine_term_runs(node->machine, &known_count);
	uint64_t base = config->first_index > 0 && config->first_index - 1 < applied ? config->first_index - 1 : applied;
	uint64_t base_term = 0;
	if (known_count == 0)
		base = applied;
	else if (base < known[0].first)
		base = known[0].first - 1;
	if (config->last_index < applied)
		base = applied;
	for (size_t i = 0; i < known_count; i++) {
		uint64_t first = known[i].first > base ? known[i].first : base + 1;
		uint64_t end = i + 1 < known_count ? known[i + 1].first : applied + 1;
		if (known[i].first <= base)
			base_term = known[i].term;
		if (first < end)
			runs[count++] = (struct raft_term_run){first, known[i].term};
	}
	if (base == applied)
		base_term = machine_applied_term(node->machine);
	for (size_t i = 0; config->facts != NULL && i < config->facts->run_count; i++) {
		const struct raft_term_run *run = &config->facts->runs[i];
		if (count == 0 || runs[count - 1].term != run->term)
			runs[count++] = *run;
	}
	*ret_base = base;
	*ret_base_term = base_term;
	return count;
}

static int open_raft(struct node *node, const struct node_config *config, struct error *error)
{
	size_t fact_runs = config->facts != NULL ? config->facts->run_count : 0;
	size_t fact_configurations = config->facts != NULL ? config->facts->configuration_count : 0;
	struct raft_term_run *runs = mem_array(MACHINE_TERM_RUNS + fact_runs + 1, sizeof *runs);
	struct raft_configuration *configurations = mem_array(1 + fact_configurations, sizeof *configurations);
	uint64_t applied = machine_applied_index(node->machine);
	struct raft_config raft = {
		.election_timeout_ms = node->replica->election_timeout,
		.promise_ms = NODE_ELECTION_MIN_MS,
		.promise_margin_ms = PROMISE_MARGIN_MS,
		.heartbeat_ms = HEARTBEAT_MS,
		.heartbeat_slack_ms = HEARTBEAT_SLACK_MS,
		.id = config->id,
		.term = config->term,
		.voted_for = config->voted_for,
		/* A catalog ahead of its log was restored or installed; what the log lacks is in it. */
		.last_index = config->last_index > applied ? config->last_index : applied,
		.commit_index = applied,
		.runs = runs,
		.configurations = configurations,
		.configuration_count = 1 + fact_configurations,
		.seed = config->seed,
	};
	raft.run_count = known_runs(node, config, runs, &raft.snapshot_index, &raft.snapshot_term);
	configurations[0] = known_configuration(node, config);
	for (size_t i = 0; i < fact_configurations; i++)
		configurations[1 + i] = config->facts->configurations[i];
	int code = raft_create(&raft, &node->raft);
	mem_free(runs);
	mem_free(configurations);
	if (code != 0)
		return error_set(error, ERR_CORRUPT,
		                 "the Raft log (last entry %" PRIu64 ") and the catalog (applied entry %" PRIu64
		                 ") are inconsistent; remove the data directory and join the cluster again",
		                 config->last_index, applied);
	tail_init(&node->replica->tail, raft.last_index + 1);
	node->replica->given = raft.last_index;
	return 0;
}

/* A founder begins with the group that was agreed on, before there is an entry. */
static int found_group(struct node *node, struct error *error)
{
	const struct node_identity *identity = &node->identity;
	struct command_member members[RAFT_VOTERS_MAX];
	if (identity->cluster_id[0] == '\0' || identity->founder_count == 0 || machine_applied_index(node->machine) > 0 ||
	    machine_configuration(node->machine)->count > 0)
		return 0;
	for (uint32_t i = 0; i < identity->founder_count; i++)
		members[i] = (struct command_member){identity->founders[i], true};
	return machine_found(node->machine, slice_of(identity->cluster_id), members, identity->founder_count, error);
}

int replica_create(struct node *node, const struct node_config *config, struct error *error)
{
	struct replica *replica = mem_zero(sizeof *replica);
	node->replica = replica;
	replica->election_timeout = config->election_timeout != 0 ? config->election_timeout : NODE_ELECTION_MIN_MS;
	clock_init(&replica->clock, 0, 0);
	clock_raise(&replica->clock, machine_last_stamp(node->machine));
	int code = found_group(node, error);
	if (code == 0)
		code = open_raft(node, config, error);
	if (code != 0) {
		mem_free(replica);
		node->replica = NULL;
		return code;
	}
	replica->process = random_next(&(struct random){config->seed});
	replica->born_term = config->term;
	replica->born_index = raft_last_index(node->raft);
	replica->caught_up_at = UINT64_MAX;
	replica->standstill.since = MSEC_NEVER;
	replica->bulk_at = MSEC_NEVER;
	return 0;
}

/* There is no entry yet, and was no message: the group takes the place of the one that was not known. */
int replica_found(struct node *node, uint64_t seed, struct error *error)
{
	struct node_config config = {
		.id = node->id,
		.term = raft_term(node->raft),
		.voted_for = raft_voted_for(node->raft),
		.identity = node->identity,
		.seed = seed,
	};
	if (machine_applied_index(node->machine) > 0 || raft_last_index(node->raft) > 0)
		return 0;
	int code = found_group(node, error);
	if (code != 0)
		return code;
	raft_destroy(node->raft);
	node->raft = NULL;
	tail_finish(&node->replica->tail);
	code = open_raft(node, &config, error);
	if (code == 0)
		replica_step(node, &(struct raft_event){.kind = RAFT_START});
	return code;
}

void replica_destroy(struct node *node)
{
	sending_destroy(node);
	bulk_destroy(node);
	reads_destroy(node);
	tail_finish(&node->replica->tail);
	buffer_finish(&node->replica->made);
	raft_destroy(node->raft);
	standings_destroy(node);
	clocks_destroy(node);
	mem_free(node->replica);
}
