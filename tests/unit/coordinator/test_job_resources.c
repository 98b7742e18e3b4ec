/* Counted resources in the state machine: their settings, and the ids that allocations get. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#include <stdio.h>
#include <string.h>

#define IDS "SELECT resources FROM allocation WHERE finished_ms IS NULL ORDER BY id"

static void declares(struct machine_fixture *fixture, uint64_t node, const char *ids)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_SET_RESOURCES, .node = node, .text = bytes_of(ids));
	machine_fixture_apply(fixture, &command);
}

static void an_id_has_one_holder_at_a_time(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	declares(fixture, NODE_A, "gpu=0,1,2,MIG-a:1/2 license=0,x");
	node_is(fixture, NODE_A, "a", "alive");
	assert_tells(fixture, "SELECT resources FROM node ORDER BY id",
	             "{\"gpu\":[\"0\",\"1\",\"2\",\"MIG-a:1/2\"],\"license\":[\"0\",\"x\"]},-");
	uint64_t job = runs(fixture, "job j { exec = [\"true\"] count = 3 gpus = 2 resources = {license: 1} }");
	places(fixture, job, 0, NODE_B);
	assert_tells(fixture, "SELECT count(*) FROM allocation", "0");
	for (uint32_t task = 0; task < 3; task++)
		places(fixture, job, task, NODE_A);
	assert_tells(fixture, IDS,
	             "{\"gpu\":[\"0\",\"1\"],\"license\":[\"0\"]},{\"gpu\":[\"2\",\"MIG-a:1/2\"],\"license\":[\"x\"]}");
	exits(fixture, 2, 0);
	places(fixture, job, 2, NODE_A);
	assert_tells(fixture, "SELECT resources FROM allocation WHERE task = 2",
	             "{\"gpu\":[\"2\",\"MIG-a:1/2\"],\"license\":[\"x\"]}");
}

static void an_allocation_keeps_its_ids_when_its_node_declares_others(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	declares(fixture, NODE_A, "gpu=0");
	uint64_t job = runs(fixture, "job j { exec = [\"true\"] count = 3 gpus = 1 }");
	places(fixture, job, 0, NODE_A);
	declares(fixture, NODE_A, "");
	assert_tells(fixture, "SELECT count(resources) FROM node", "0");
	places(fixture, job, 1, NODE_A);
	declares(fixture, NODE_A, "gpu=7,0");
	places(fixture, job, 1, NODE_A);
	places(fixture, job, 2, NODE_A);
	assert_tells(fixture, IDS, "{\"gpu\":[\"0\"]},{\"gpu\":[\"7\"]}");
}

static void an_older_cluster_has_none(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_RESOURCES - 1;
	has_nodes(fixture);
	declares(fixture, NODE_A, "gpu=0");
	assert_tells(fixture, "SELECT count(resources) FROM node", "0");
	assert_int_equal(runs(fixture, "job j { exec = [\"true\"] gpus = 1 }"), 0);
	assert_int_equal(runs(fixture, "job j { exec = [\"true\"] resources = {a: 1} }"), 0);
}

static void settings_are_checked(void **state)
{
	static const char *const cases[][2] = {
		{"gpus = 0.5", "an integer from 0 to 64"},
		{"gpus = 1 resources = {gpu: 1}", "requested twice"},
		{"resources = 1", "an object such as"},
		{"resources = {\"A-b\": 1}", "a resource's name"},
		{"resources = {memory: 1}", "a setting of its own"},
		{"gpus = 1 resources = {a: 1, b: 1, c: 1, d: 1, e: 1, f: 1, g: 1, h: 1}", "8"},
		{"gpus = 1 sandbox = true", "needs the GPU's devices"},
		{"resources = {gpu: 1} writable = \"/dev/shm\" read_only = \"/dev/nvidia0\"",
	         "needs the GPU's devices"},
		{"gpus = 1 writable = \"/dev/nvidia0\"", NULL},
		{"gpus = 0 resources = {license: 1} sandbox = true", NULL},
	};
	struct machine_fixture *fixture = *state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char source[200];
		snprintf(source, sizeof source, "job j { exec = [\"true\"] %s }", cases[i][0]);
		bool accepted = runs(fixture, source) != 0;
		if (cases[i][1] == NULL ? !accepted : accepted || !strstr(buffer_string(&fixture->text), cases[i][1]))
			fail_msg("%s: %s", cases[i][0], buffer_string(&fixture->text));
	}
}

static void declarations_are_checked(void **state)
{
	static const char *const wrong[] = {"gpu",     "gpu=",        "=0",     "GPU=0", "gpu=0,,1",
	                                    "gpu=0,0", "gpu=0 gpu=1", "gpu=\"", " "};
	struct buffer text = BUFFER_EMPTY;
	struct resource_ids ids;
	(void)state;
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		assert_int_equal(resource_ids_parse(slice_of(wrong[i]), &ids, NULL), ERR_INVALID);
	for (unsigned count = 1; count <= RESOURCE_IDS_MAX + 1; count++) {
		buffer_format(&text, count == 1 ? "gpu=%u" : ",%u", count);
		assert_int_equal(resource_ids_parse(buffer_slice(&text), &ids, NULL) == 0, count <= RESOURCE_IDS_MAX);
	}
	buffer_clear(&text);
	buffer_format(&text, "gpu=%0300d", 0);
	assert_int_equal(resource_ids_parse(buffer_slice(&text), &ids, NULL), ERR_INVALID);
	buffer_finish(&text);
}

static bool warns_of_devices(struct machine_fixture *fixture, const char *declaration, unsigned gpus)
{
	char source[200];
	snprintf(source, sizeof source, "%s { exec = [\"true\"] gpus = %u env = {CUDA_VISIBLE_DEVICES: \"0\"} }",
	         declaration, gpus);
	registers(fixture, source);
	assert_int_equal(fixture->answer.code, 0);
	return strstr(buffer_string(&fixture->text), "replaces the ids") != NULL;
}

static void visible_devices_beside_gpus_warn(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_CUDA_WARNING - 1;
	assert_false(warns_of_devices(fixture, "job old", 1));
	fixture->version = FEATURE_CUDA_WARNING;
	assert_true(warns_of_devices(fixture, "job j", 1));
	assert_true(warns_of_devices(fixture, "process P() -> Text", 1));
	assert_false(warns_of_devices(fixture, "job j", 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(an_id_has_one_holder_at_a_time),
		MACHINE_TEST(an_allocation_keeps_its_ids_when_its_node_declares_others),
		MACHINE_TEST(an_older_cluster_has_none),
		MACHINE_TEST(settings_are_checked),
		cmocka_unit_test(declarations_are_checked),
		MACHINE_TEST(visible_devices_beside_gpus_warn),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
