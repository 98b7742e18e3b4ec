/* A leader of a group and nodes that run tasks of jobs, which the test plays. */
#ifndef CLUSTERD_UNIT_PLACING_WORLD_H
#define CLUSTERD_UNIT_PLACING_WORLD_H

#include "call_messages.h"
#include "node/cluster/internal.h"
#include "node/node_internal.h"
#include "node/jobs/placing_internal.h"
#include "node/replication/replication.h"

enum { PLACING_CLIENT = 1, ALICE = 8, BOB = 9 };

struct placing_world {
	struct node_fixture fixture;
	struct arena arena;
	uint64_t session;
	uint64_t sequence;
	uint64_t job; /* that was begun last */
	int exit_code; /* of the tasks that are reported as ended */
};

static inline int placing_world_setup(void **state)
{
	struct placing_world *world = mem_zero(sizeof *world);
	node_fixture_init_group(&world->fixture);
	world->fixture.node->cluster->autopilot.judge_at = MSEC_NEVER; /* gossip does not know the nodes that tests add */
	world->session = node_fixture_open_session(&world->fixture, PLACING_CLIENT);
	world->sequence = 1;
	*state = world;
	return 0;
}

/* The same with the newest version of the state machine, instead of the first. */
static inline int placing_world_setup_upgraded(void **state)
{
	placing_world_setup(state);
	struct placing_world *world = *state;
	replica_raise_version(world->fixture.node, MACHINE_VERSION);
	return 0;
}

static inline int placing_world_teardown(void **state)
{
	struct placing_world *world = *state;
	node_fixture_finish(&world->fixture);
	arena_finish(&world->arena);
	mem_free(world);
	return 0;
}

/* It is written down, with a hundred processors, as "alive" or "failed". */
static inline void note_node_as(struct placing_world *world, uint64_t member, const char *name, const char *tags, const char *state)
{
	Log__Entry command = ENTRY_NODE();
	command.node->id = member;
	command.node->name = bytes_of(name);
	command.node->role = BYTES("server");
	command.node->address = BYTES("127.0.0.1:1");
	command.node->datacenter = BYTES("");
	command.node->state = bytes_of(state);
	command.node->tags = bytes_of(tags);
	command.node->generation = 1;
	command.node->cpu = 100000;
	command.node->memory = UINT64_C(1) << 30;
	command.node->port_low = 20000;
	command.node->port_high = 30000;
	node_propose(world->fixture.node, &command, true);
	node_fixture_settle(&world->fixture);
}

static inline void note_node(struct placing_world *world, uint64_t member, const char *name, const char *tags)
{
	note_node_as(world, member, name, tags, "alive");
}

static inline void node_comes(struct placing_world *world, uint64_t member, const char *name, const char *tags)
{
	note_node(world, member, name, tags);
	node_peer_up(world->fixture.node, member);
	node_fixture_settle(&world->fixture);
}

static inline void node_dies(struct placing_world *world, uint64_t member, const char *name)
{
	node_peer_down(world->fixture.node, member);
	note_node_as(world, member, name, "{}", "failed");
}

/* Its node says what has become of it, and what its check says (NULL: there was none so far). */
static inline void report_checked(struct placing_world *world, const struct allocation *allocation, enum task_state state,
                                  const bool *healthy)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__TaskReport one = CLUSTERD__WIRE__TASK_REPORT__INIT;
	Clusterd__Wire__TaskReport *reports[] = {&one};
	one.id = allocation->id;
	one.state = state;
	one.exit_code = state == TASK_ENDED ? world->exit_code : 0;
	one.checked = healthy != NULL;
	one.healthy = healthy != NULL && *healthy;
	message.term = raft_term(world->fixture.node->raft);
	message.reports = reports;
	message.n_reports = 1;
	node_fixture_hear(&world->fixture, allocation->node, FRAME_TASK_REPORTS, 0, &message.base, SLICE(""));
}

static inline void report(struct placing_world *world, const struct allocation *allocation, enum task_state state)
{
	report_checked(world, allocation, state, NULL);
}

static inline void ask_as_client(struct placing_world *world, Clusterd__Wire__Request *request)
{
	struct node_fixture *fixture = &world->fixture;
	uint32_t before = fixture->answered.count;
	request->session = world->session;
	request->sequence = world->sequence++;
	node_fixture_ask(fixture, PLACING_CLIENT, request, SLICE(""));
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before + 1);
}

/* Runs what is in it, or tells what that would change. The code of the answer. */
static inline int ask_for_job(struct placing_world *world, const char *source, bool plan)
{
	struct source_request asked;
	source_request_init(&asked, source);
	asked.body.run_jobs = !plan;
	asked.body.plan = plan;
	ask_as_client(world, &asked.request);
	return world->fixture.answered.code;
}

static inline int try_job(struct placing_world *world, const char *source)
{
	ask_for_job(world, source, false);
	world->job = node_fixture_answered_job(&world->fixture);
	return world->fixture.answered.code;
}

static inline void run_job(struct placing_world *world, const char *source)
{
	if (try_job(world, source) != 0)
		fail_msg("%s", world->fixture.answered.text);
}

static inline int scale_job(struct placing_world *world, uint32_t count)
{
	struct scale_request asked;
	scale_request_init(&asked, world->job, count);
	ask_as_client(world, &asked.request);
	return world->fixture.answered.code;
}

/* The next thing that the member was told; NULL: nothing more. In the arena. */
static inline const Clusterd__Wire__Tasks *told(struct placing_world *world, uint64_t member)
{
	struct peer_frame frame;
	ProtobufCMessage *message = NULL;
	while (message == NULL && node_fixture_sent(&world->fixture, FRAME_TASKS, &frame)) {
		if (frame.member == member)
			assert_int_equal(message_unpack(&clusterd__wire__tasks__descriptor, buffer_slice(&frame.message),
			                                &world->arena, &message, NULL),
			                 0);
		node_fixture_frame_finish(&frame);
	}
	return (const Clusterd__Wire__Tasks *)message;
}

#endif
