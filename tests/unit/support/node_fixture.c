#include "node_fixture_host.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/statement.h"
#include "coordinator/state/machine.h"
#include "node/cluster/cluster.h"
#include "node/node_internal.h"
#include "node/replication/replication.h"
#include "wire/commands/command.h"
#include "wire/frame.h"
#include "wire/gossip.h"
#include "wire/raft.h"

#include <stdio.h>

#include <inttypes.h>
#include <stdlib.h>

#include "slowness.h"

#define CATALOG "catalog.db"
#define REFERENCE "reference.db"
#define TURNS_MAX (20000 * slowness())
#define LEADER_SAYS_MS 50
#define WATCHER UINT32_MAX /* the connection that status is asked on */

/* --- life ---------------------------------------------------------------------------------------------------------- */

/* Creating the tables takes longer than most tests, so a program does it only once. */
static void put_empty_catalog(struct faulty_vfs *vfs, const char *name)
{
	static struct buffer bytes;
	struct catalog *catalog;
	struct error error = {0};
	if (bytes.size == 0) {
		if (catalog_open(name, "fixture", &catalog, &error) != 0)
			node_fixture_fail("the catalog cannot be created: %s", error.text);
		catalog_close(catalog);
		faulty_vfs_read(vfs, name, 0, (size_t)faulty_vfs_size(vfs, name), &bytes);
	}
	if (faulty_vfs_size(vfs, name) < 0)
		faulty_vfs_put(vfs, name, &bytes);
}

static void open_node(struct node_fixture *fixture)
{
	struct error error = {0};
	if (catalog_open(CATALOG, "fixture", &fixture->catalog, &error) != 0)
		node_fixture_fail("the catalog cannot be opened: %s", error.text);
	struct log_facts facts = LOG_FACTS_EMPTY;
	uint64_t applied = 0;
	if (catalog_meta_number(fixture->catalog, "applied_index", &applied) != 0)
		node_fixture_fail("the catalog does not say what was applied");
	for (uint64_t index = applied + 1; index <= fixture->entry_count; index++) {
		const struct log_entry *entry = &fixture->entries[index - 1];
		struct wal_record record = {index, entry->term, text_slice(entry->body)};
		if (log_facts_add(&facts, &record, &error) != 0)
			node_fixture_fail("%s", error.text);
	}
	struct node_config config = {
		.name = "node",
		.address = "127.0.0.1:9189",
		.datacenter = "",
		.tags = "{}",
		.secret = fixture->secret,
		.id = NODE_FIXTURE_SELF,
		.term = fixture->term,
		.voted_for = fixture->voted_for,
		.identity = {.cluster_id = "00000000000000000000000000c0ffee", .founder_count = fixture->voters, .founders = {7, 8, 9}},
		.first_index = 1,
		.last_index = fixture->entry_count,
		.facts = &facts,
		.seed = fixture->term,
		.exec_slots = 3,
		.pool_calls = 2,
		.call_window = fixture->call_window,
		.generation = fixture->term + 1,
		.agent = fixture->voters == 0,
		.cpu = fixture->cpu,
		.memory = fixture->cpu > 0 ? UINT64_C(1) << 30 : 0,
	};
	if (node_create(&config, fixture->catalog, &node_fixture_host, fixture, &fixture->node, &error) != 0)
		node_fixture_fail("the node does not start: %s", error.text);
	log_facts_finish(&facts);
	node_start(fixture->node);
}

static void close_node(struct node_fixture *fixture)
{
	node_destroy(fixture->node);
	catalog_close(fixture->catalog);
	fixture->node = NULL;
	while (fixture->call_count > 0)
		node_fixture_forget_call(fixture, 0);
	for (size_t i = 0; i < fixture->request_count; i++)
		fixture->requests[i].over = true;
	fixture->voting = fixture->syncing = false;
	fixture->read_from = 0;
}

static void init(struct node_fixture *fixture, uint32_t voters, uint32_t cpu)
{
	memset(fixture, 0, sizeof *fixture);
	fixture->voters = voters;
	fixture->cpu = cpu;
	fixture->next_stream = 1;
	sqlite_set_up(); /* The next call starts SQLite, which would then take a lock for each allocation. */
	fixture->vfs = faulty_vfs_create("fixture", true, 1);
	put_empty_catalog(fixture->vfs, CATALOG);
	open_node(fixture);
	node_fixture_settle(fixture);
}

void node_fixture_init(struct node_fixture *fixture)
{
	init(fixture, 1, 0);
}

void node_fixture_init_tasks(struct node_fixture *fixture)
{
	init(fixture, 1, 4000);
}

void node_fixture_init_agent(struct node_fixture *fixture)
{
	init(fixture, 0, 0);
}

void node_fixture_init_group(struct node_fixture *fixture)
{
	init(fixture, 3, 0);
	node_fixture_lead(fixture);
}

void node_fixture_finish(struct node_fixture *fixture)
{
	close_node(fixture);
	faulty_vfs_destroy(fixture->vfs);
	for (size_t i = 0; i < fixture->entry_count; i++)
		text_release(fixture->entries[i].body);
	mem_free(fixture->entries);
	mem_free(fixture->calls);
	mem_free(fixture->tasks);
	mem_free(fixture->requests);
	for (size_t i = 0; i < fixture->frame_count; i++)
		node_fixture_frame_finish(&fixture->frames[i]);
	mem_free(fixture->frames);
	mem_free(fixture->obeying);
	buffer_finish(&fixture->answered.payload);
	buffer_finish(&fixture->answered.keys);
	arena_finish(&fixture->arena);
}

void node_fixture_restart(struct node_fixture *fixture, bool keep_unsynced)
{
	close_node(fixture);
	while (!keep_unsynced && fixture->entry_count > fixture->synced_count)
		text_release(fixture->entries[--fixture->entry_count].body);
	fixture->synced_count = fixture->entry_count;
	open_node(fixture);
}

void node_fixture_turn(struct node_fixture *fixture)
{
	bool applies = false;
	for (uint32_t turns = 0; turns == 0 || applies || node_deadline(fixture->node) <= fixture->now; turns++) {
		if (turns > TURNS_MAX)
			node_fixture_fail("the node turns without end, though no time passes");
		node_turn(fixture->node);
		applies = node_applies(fixture->node);
		if (applies)
			node_apply(fixture->node);
	}
}

static void hear_raft(struct node_fixture *fixture, const struct raft_message *message)
{
	struct arena arena = {0};
	Clusterd__Wire__RaftMessage *packed = raft_pack(message, NULL, &arena);
	packed->wall = NODE_FIXTURE_WALL + fixture->now + fixture->others_wall_offset;
	node_peer_message(fixture->node, message->from, FRAME_RAFT, 0, &packed->base, SLICE(""));
	arena_finish(&arena);
}

bool node_fixture_hear_others(struct node_fixture *fixture)
{
	bool any = fixture->obeying_count > 0;
	while (fixture->obeying_count > 0) {
		struct raft_message message = fixture->obeying[0];
		fixture->obeying_count--;
		memmove(fixture->obeying, fixture->obeying + 1, fixture->obeying_count * sizeof message);
		hear_raft(fixture, &message);
	}
	if (fixture->leader != 0 && fixture->leader_said + LEADER_SAYS_MS <= fixture->now) {
		fixture->leader_said = fixture->now;
		hear_raft(fixture, &(struct raft_message){.kind = RAFT_HEARTBEAT, .from = fixture->leader,
		                                          .to = NODE_FIXTURE_SELF, .term = fixture->leader_term});
		any = true;
	}
	return any;
}

void node_fixture_settle(struct node_fixture *fixture)
{
	uint32_t rounds = 0;
	do {
		if (++rounds > TURNS_MAX)
			node_fixture_fail("the node writes without end, though no time passes");
		node_fixture_turn(fixture);
	} while (node_fixture_disk(fixture) || node_fixture_hear_others(fixture));
}

void node_fixture_pass(struct node_fixture *fixture, msec time)
{
	msec until = fixture->now + time;
	node_fixture_settle(fixture);
	/* Others are there: what comes of them comes in its time. */
	while ((fixture->obeyed || fixture->leader != 0) && fixture->now + LEADER_SAYS_MS < until) {
		fixture->now += LEADER_SAYS_MS;
		node_fixture_settle(fixture);
	}
	fixture->now = until;
	node_fixture_settle(fixture);
}

/* --- who asks ------------------------------------------------------------------------------------------------------ */

static bool may_wait(const Clusterd__Wire__Request *request)
{
	switch (request->body_case) {
	case CLUSTERD__WIRE__REQUEST__BODY_WAIT:
	case CLUSTERD__WIRE__REQUEST__BODY_WATCH:
	case CLUSTERD__WIRE__REQUEST__BODY_WATCH_KEYS:
	case CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB:
	case CLUSTERD__WIRE__REQUEST__BODY_WATCH_TOPIC:
	case CLUSTERD__WIRE__REQUEST__BODY_AWAIT_PUBLISHERS:
	case CLUSTERD__WIRE__REQUEST__BODY_CATALOG_WATCH:
	case CLUSTERD__WIRE__REQUEST__BODY_LEAVE:
		return true;
	case CLUSTERD__WIRE__REQUEST__BODY_START:
		return request->start->wait != 0;
	case CLUSTERD__WIRE__REQUEST__BODY_LOOKUP_TOPIC:
		return request->lookup_topic->wait != 0;
	case CLUSTERD__WIRE__REQUEST__BODY_STATUS:
		return request->status->seen != 0;
	case CLUSTERD__WIRE__REQUEST__BODY_MEMBERS:
		return request->members->seen != 0;
	default:
		return false;
	}
}

uint32_t node_fixture_expect(struct node_fixture *fixture, uint64_t connection, const Clusterd__Wire__Request *request)
{
	uint32_t stream = fixture->next_stream++;
	mem_grow(fixture->requests, fixture->request_capacity, fixture->request_count + 1);
	fixture->requests[fixture->request_count++] =
		(struct asked){connection, stream, (int)request->body_case, may_wait(request), false};
	return stream;
}

uint32_t node_fixture_ask(struct node_fixture *fixture, uint64_t connection, const Clusterd__Wire__Request *request,
                          struct slice payload)
{
	uint32_t stream = node_fixture_expect(fixture, connection, request);
	node_request(fixture->node, connection, stream, request, payload);
	return stream;
}

void node_fixture_cancel(struct node_fixture *fixture, uint64_t connection, uint32_t stream)
{
	struct asked *asked = node_fixture_asked(fixture, connection, stream);
	node_request_cancelled(fixture->node, connection, stream);
	if (asked != NULL)
		asked->over = true;
}

void node_fixture_close(struct node_fixture *fixture, uint64_t connection)
{
	node_fixture_forget_calls(fixture, connection, NULL);
	for (size_t i = 0; i < fixture->request_count; i++) {
		if (fixture->requests[i].connection == connection)
			fixture->requests[i].over = true;
	}
	node_connection_closed(fixture->node, connection);
}

int node_fixture_return(struct node_fixture *fixture, size_t index, bool failed, bool final, struct slice value,
                        struct slice metadata)
{
	struct call_id id = fixture->calls[index].id;
	uint64_t connection = fixture->calls[index].connection;
	struct error error = {0};
	node_fixture_forget_call(fixture, index);
	if (connection == 0) {
		node_call_finished(fixture->node, id, failed, final, value, metadata);
		return 0;
	}
	Clusterd__Wire__Result result = CLUSTERD__WIRE__RESULT__INIT;
	result.instance = id.instance;
	result.ref = id.ref;
	result.attempt = id.attempt;
	result.failed = failed;
	result.final = final;
	result.metadata = (ProtobufCBinaryData){metadata.size, (uint8_t *)(uintptr_t)metadata.data};
	return node_worker_result(fixture->node, connection, &result, value, &error);
}

/* --- requests that must succeed ------------------------------------------------------------------------------------ */

static void ask_well(struct node_fixture *fixture, uint64_t connection, const Clusterd__Wire__Request *request,
                     struct slice payload)
{
	uint32_t before = fixture->answered.count;
	node_fixture_ask(fixture, connection, request, payload);
	node_fixture_settle(fixture);
	if (fixture->answered.count == before || fixture->answered.code != 0)
		node_fixture_fail("a good request is refused: %s", fixture->answered.text);
}

uint64_t node_fixture_open_session(struct node_fixture *fixture, uint64_t connection)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession open = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	request.open_session = &open;
	ask_well(fixture, connection, &request, SLICE(""));
	return fixture->answered.number;
}

void source_request_init(struct source_request *asked, const char *source)
{
	*asked = (struct source_request){CLUSTERD__WIRE__REQUEST__INIT, CLUSTERD__WIRE__REGISTER__INIT, CLUSTERD__WIRE__SOURCE_FILE__INIT,
	                                 {&asked->file}};
	asked->file.path = (char *)(uintptr_t)"test.flow";
	asked->file.text = (ProtobufCBinaryData){strlen(source), (uint8_t *)(uintptr_t)source};
	asked->body.files = asked->files;
	asked->body.n_files = 1;
	asked->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	asked->request.register_ = &asked->body;
}

void scale_request_init(struct scale_request *asked, uint64_t job, uint32_t count)
{
	*asked = (struct scale_request){CLUSTERD__WIRE__REQUEST__INIT, CLUSTERD__WIRE__SCALE_JOB__INIT};
	asked->body.job = job;
	asked->body.count = count;
	asked->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SCALE_JOB;
	asked->request.scale_job = &asked->body;
}

uint64_t node_fixture_answered_job(struct node_fixture *fixture)
{
	const char *id = strstr(buffer_string(&fixture->answered.payload), "\"id\":");
	return id != NULL ? strtoull(id + strlen("\"id\":"), NULL, 10) : 0;
}

void node_fixture_register(struct node_fixture *fixture, uint64_t connection, uint64_t session, uint64_t sequence,
                           const char *source)
{
	struct source_request asked;
	source_request_init(&asked, source);
	asked.request.session = session;
	asked.request.sequence = sequence;
	ask_well(fixture, connection, &asked.request, SLICE(""));
}

uint64_t node_fixture_start(struct node_fixture *fixture, uint64_t connection, uint64_t session, uint64_t sequence,
                            const char *workflow, const char *args)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	body.process = (char *)(uintptr_t)workflow;
	request.session = session;
	request.sequence = sequence;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
	request.start = &body;
	ask_well(fixture, connection, &request, slice_of(args));
	return fixture->answered.number;
}

void node_fixture_offer(struct node_fixture *fixture, uint64_t connection, const char *process, uint32_t credit)
{
	Clusterd__Wire__Offer offer = CLUSTERD__WIRE__OFFER__INIT;
	Clusterd__Wire__OfferedProcess offered = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess *list[] = {&offered};
	struct error error = {0};
	offered.name = (char *)(uintptr_t)process;
	offer.processes = list;
	offer.n_processes = 1;
	offer.credit = credit;
	if (node_worker_offer(fixture->node, connection, &offer, &error) != 0)
		node_fixture_fail("a good offer is refused: %s", error.text);
	node_fixture_settle(fixture);
}

/* --- other nodes ---------------------------------------------------------------------------------------------------- */

void node_fixture_follow(struct node_fixture *fixture, uint64_t leader, uint64_t term)
{
	struct raft_message message = {.from = leader != 0 ? leader : 9, .to = NODE_FIXTURE_SELF, .term = term};
	node_fixture_settle(fixture);
	fixture->obeyed = false;
	fixture->obeying_count = 0;
	fixture->leader = leader;
	fixture->leader_term = term;
	fixture->leader_said = fixture->now;
	message.kind = leader != 0 ? RAFT_HEARTBEAT : RAFT_VOTE_REQUEST;
	if (leader == 0)
		message.vote_request = (struct raft_vote_request){.transfer = true, .for_term = term, .last_index = 1000,
		                                                  .last_term = term - 1};
	hear_raft(fixture, &message);
	node_fixture_settle(fixture);
}

void node_fixture_change(struct node_fixture *fixture, enum raft_change_kind kind, uint64_t member)
{
	if (replica_step(fixture->node, &(struct raft_event){.kind = RAFT_CHANGE, .change = {kind, member}}) != 0)
		node_fixture_fail("the change of the group is refused");
	node_fixture_settle(fixture);
}

void node_fixture_lead(struct node_fixture *fixture)
{
	fixture->leader = 0;
	fixture->obeyed = true;
	node_fixture_pass(fixture, 1000);
	if (!node_ready(fixture->node))
		node_fixture_fail("the node is not elected");
}

void node_fixture_meet(struct node_fixture *fixture, uint64_t id, const char *name, const char *address,
                       const struct gossip_pair *pairs, size_t pair_count)
{
	const char *seed = fixture->node->address;
	struct gossip_pair all[GOSSIP_PAIRS_MAX];
	char version[12];
	bool has_version = false;
	for (size_t i = 0; i < pair_count; i++) {
		all[i] = pairs[i];
		has_version = has_version || slice_is(pairs[i].key, KEY_MACHINE);
	}
	snprintf(version, sizeof version, "%d", MACHINE_VERSION);
	if (!has_version)
		all[pair_count++] = (struct gossip_pair){.key = SLICE(KEY_MACHINE), .value = slice_of(version)};
	const struct gossip_config config = {
		.id = id,
		.generation = 1,
		.name = name,
		.address = address,
		.cluster_id = fixture->node->identity.cluster_id,
		.pairs = all,
		.pair_count = pair_count,
		.seed = 1,
	};
	const struct gossip_event join = {.kind = GOSSIP_JOIN, .wall = fixture->now, .seeds = &seed, .seed_count = 1};
	const struct gossip_event tick = {.kind = GOSSIP_TICK, .wall = fixture->now};
	struct gossip *other;
	struct gossip_effects effects;
	struct arena arena = {0};
	struct buffer bytes = BUFFER_EMPTY;
	struct buffer reply = BUFFER_EMPTY;
	if (gossip_create(&config, &other) != 0)
		node_fixture_fail("%s can be no member", name);
	gossip_step(other, fixture->now, &join, &effects);
	if (effects.exchange_count == 0)
		gossip_step(other, fixture->now, &tick, &effects);
	if (effects.exchange_count != 1)
		node_fixture_fail("%s does not join", name);
	gossip_encode(effects.exchanges[0].message, &arena, &bytes);
	node_exchange(fixture->node, address, buffer_slice(&bytes), &reply);
	gossip_destroy(other);
	arena_finish(&arena);
	buffer_finish(&bytes);
	buffer_finish(&reply);
}

void node_fixture_allow_read(struct node_fixture *fixture, uint64_t index)
{
	hear_raft(fixture, &(struct raft_message){.kind = RAFT_READ_RESPONSE,
	                                          .from = fixture->read_member,
	                                          .to = NODE_FIXTURE_SELF,
	                                          .term = fixture->leader_term,
	                                          .read_response = {.id = fixture->read_id, .index = index}});
	node_fixture_settle(fixture);
}

bool node_fixture_sent(struct node_fixture *fixture, int type, struct peer_frame *ret_frame)
{
	for (size_t i = 0; i < fixture->frame_count; i++) {
		if (fixture->frames[i].type != type)
			continue;
		*ret_frame = fixture->frames[i];
		fixture->frame_count--;
		memmove(fixture->frames + i, fixture->frames + i + 1, (fixture->frame_count - i) * sizeof *fixture->frames);
		return true;
	}
	return false;
}

void node_fixture_frame_finish(struct peer_frame *frame)
{
	buffer_finish(&frame->message);
	buffer_finish(&frame->payload);
}

void node_fixture_hear(struct node_fixture *fixture, uint64_t member, int type, uint32_t stream,
                       const ProtobufCMessage *message, struct slice payload)
{
	node_peer_message(fixture->node, member, type, stream, message, payload);
}

/* --- looking inside ------------------------------------------------------------------------------------------------ */

long long node_fixture_status(struct node_fixture *fixture, const char *name)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	struct slice value;
	long long number;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	request.status = &body;
	node_fixture_ask(fixture, WATCHER, &request, SLICE(""));
	if (!json_member(buffer_slice(&fixture->answered.payload), slice_of(name), &value) ||
	    json_integer(value, INT64_MIN, INT64_MAX, &number) != 0)
		node_fixture_fail("status has no number %s", name);
	return number;
}

static void apply_all(struct node_fixture *fixture, struct machine *machine)
{
	struct error error = {0};
	struct arena arena = {0};
	for (uint64_t index = 1; index <= node_applied_index(fixture->node); index++) {
		const struct log_entry *entry = &fixture->entries[index - 1];
		Log__Entry *command;
		size_t count;
		int code = command_decode(text_slice(entry->body), &arena, &command, &error);
		if (code == 0)
			code = machine_begin(machine, &error);
		if (code == 0)
			code = machine_apply(machine, index, entry->term, command, &error);
		if (code == 0)
			code = machine_commit(machine, &error);
		if (code != 0)
			node_fixture_fail("entry %" PRIu64 " cannot be applied again: %s", index, error.text);
		machine_effects(machine, &count);
		machine_effects_done(machine);
		arena_finish(&arena);
	}
}

void node_fixture_compare(struct node_fixture *fixture)
{
	struct catalog *catalog;
	struct machine *machine;
	struct error error = {0};
	uint64_t hashes[2];
	put_empty_catalog(fixture->vfs, REFERENCE);
	if (catalog_open(REFERENCE, "fixture", &catalog, &error) != 0 || machine_create(catalog, &machine, &error) != 0)
		node_fixture_fail("no second catalog: %s", error.text);
	const struct command_member members[] = {{7, true}, {8, true}, {9, true}};
	if (machine_found(machine, SLICE("00000000000000000000000000c0ffee"), members, fixture->voters, &error) != 0)
		node_fixture_fail("%s", error.text);
	apply_all(fixture, machine);
	machine_destroy(machine);
	node_settle(fixture->node);
	if (catalog_hash(fixture->catalog, &hashes[0]) != 0 || catalog_hash(catalog, &hashes[1]) != 0)
		node_fixture_fail("the catalogs cannot be read");
	catalog_close(catalog);
	if (hashes[0] != hashes[1])
		node_fixture_fail("the same log gives another catalog when it is applied one entry at a time");
}
