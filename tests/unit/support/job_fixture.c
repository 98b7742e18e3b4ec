#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "job_fixture.h"

void node_is(struct machine_fixture *fixture, uint64_t id, const char *name, const char *state)
{
	Log__Entry command = ENTRY_NODE();
	command.node->id = id;
	command.node->name = bytes_of(name);
	command.node->role = BYTES("server");
	command.node->address = BYTES("10.0.0.1:9189");
	command.node->datacenter = BYTES("dc1");
	command.node->state = bytes_of(state);
	command.node->tags = BYTES("{}");
	command.node->generation = 1;
	command.node->cpu = 2000;
	command.node->memory = UINT64_C(1) << 30;
	command.node->port_low = 20000;
	command.node->port_high = 20003;
	machine_fixture_apply(fixture, &command);
}

void has_nodes(struct machine_fixture *fixture)
{
	node_is(fixture, NODE_A, "a", "alive");
	node_is(fixture, NODE_B, "b", "alive");
}

void asks(struct machine_fixture *fixture, Log__Entry *command)
{
	fixture->session = opens_session(fixture);
	fixture->sequence = fixture->answered_below = 1;
	machine_fixture_apply(fixture, command);
	fixture->session = 0;
	assert_true(fixture->answered);
}

uint64_t runs(struct machine_fixture *fixture, const char *source)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"), .text = bytes_of(source));
	Log__Entry command = ENTRY_REGISTER(.run_jobs = true);
	command.register_->files = LOG_ONE(&file);
	command.register_->n_files = 1;
	asks(fixture, &command);
	return fixture->answer.code == 0 ? fixture->answer.number : 0;
}

void places_with(struct machine_fixture *fixture, uint64_t job, uint32_t task, uint64_t node,
                        const uint32_t *ports, size_t port_count)
{
	Log__Placement placement = LOG_PLACEMENT(.job = job, .task = task, .node = node, .ports = (uint32_t *)ports,
	                                         .n_ports = port_count);
	Log__Entry command = ENTRY_PLACE();
	command.place->placements = LOG_ONE(&placement);
	command.place->n_placements = 1;
	machine_fixture_apply(fixture, &command);
}

void places(struct machine_fixture *fixture, uint64_t job, uint32_t task, uint64_t node)
{
	places_with(fixture, job, task, node, NULL, 0);
}

void tells_of(struct machine_fixture *fixture, Log__AllocationChange change)
{
	Log__Entry command = ENTRY_ALLOCATIONS();
	command.allocations->changes = LOG_ONE(&change);
	command.allocations->n_changes = 1;
	machine_fixture_apply(fixture, &command);
}

void begins(struct machine_fixture *fixture, uint64_t allocation)
{
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_STARTED));
}

void exits(struct machine_fixture *fixture, uint64_t allocation, int code)
{
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_ENDED, .exit_code = code));
}

void is_lost(struct machine_fixture *fixture, uint64_t allocation)
{
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_LOST, .exit_code = -1));
}

void stops(struct machine_fixture *fixture, uint64_t job)
{
	Log__Entry command = ENTRY_STOP_JOB();
	command.stop_job->job = job;
	asks(fixture, &command);
}

void scales(struct machine_fixture *fixture, uint64_t job, uint32_t count)
{
	Log__Entry command = ENTRY_SCALE_JOB();
	command.scale_job->job = job;
	command.scale_job->count = count;
	asks(fixture, &command);
}
