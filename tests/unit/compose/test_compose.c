/* The translation of Compose projects. To keep the texts readable, they have ' in place of ". */
#include <stdarg.h>
#include <stdio.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "apps/compose/translate.h"

#define PASSWORD "correct horse battery"

static struct compose_project project;
static struct arena arena;
static const char *image_config;
static struct compose_words shared_volumes;
static struct compose_words adopted;
static struct compose_words deployed;
static struct compose_words volume_sources;
static struct compose_words abandoned;
static const char *directory = "/p";
static bool imports;
static const char *options = "";
static const struct compose_one_off *one_off;
static const char *sample = "";
static const char *literal = "";
static const char *secret_value = PASSWORD "\n";

static char *with_quotes(const char *text)
{
	char *copy = arena_string(&arena, slice_of(text));
	for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
		*at = '"';
	return copy;
}

static enum compose_path inspect(void *context, const char *path)
{
	(void)context;
	if (strstr(path, "missing") != NULL || strstr(path, ".git") != NULL)
		return PATH_MISSING;
	return strchr(path, '.') != NULL ? PATH_FILE : PATH_DIRECTORY;
}

static bool read_value(void *context, const char *name, struct buffer *ret_value)
{
	(void)context;
	buffer_append_string(ret_value, secret_value);
	return strstr(name, "missing") == NULL;
}

static struct slice image(void *context, const char *service)
{
	(void)context;
	(void)service;
	return slice_of(image_config != NULL ? with_quotes(image_config) : "");
}

static struct compose_words find_unfit(struct arena *memory, const char *source, const struct compose_words *secrets,
                                       bool *ret_has_others)
{
	struct compose_words found = {0};
	*ret_has_others = true;
	for (size_t i = 0; i < secrets->count; i++) {
		if (compose_path_within(secrets->all[i], source))
			compose_words_add(&found, memory, secrets->all[i]);
	}
	return found;
}

static struct compose_entries list(void *context, struct arena *memory, const char *source,
                                   const struct compose_words *omitted)
{
	static struct compose_entry keys[] = {{"/p/keys", 0777, 0, true},
	                                      {"/p/keys/a", 0600, 1000, false},
	                                      {"/p/keys/b", 0640, 0, false},
	                                      {"/p/keys/c", 0640, 0, false}};
	(void)context;
	(void)memory;
	(void)omitted;
	return (struct compose_entries){keys, strcmp(source, "/p/keys") == 0 ? 4 : 0};
}

static int finish(void **state)
{
	(void)state;
	arena_finish(&project.arena);
	arena_finish(&arena);
	image_config = NULL;
	shared_volumes = (struct compose_words){0};
	adopted = (struct compose_words){0};
	deployed = volume_sources = abandoned = (struct compose_words){0};
	directory = "/p";
	imports = false;
	options = "";
	one_off = NULL;
	sample = "";
	secret_value = PASSWORD "\n";
	return 0;
}

static const struct compose_world world = {.inspect = inspect,
                                           .read = read_value,
                                           .variable = read_value,
                                           .image = image,
                                           .find_unfit = find_unfit,
                                           .list = list};

/* `keys` are those of the service a, and `others` are more services. */
static void translate(const char *keys, const char *others)
{
	const char *json = compose_format(&arena,
	                                  "{'name': 'p', 'volumes': {'u': {}, 'v': {}, 'e': {'external': true}},"
	                                  " 'secrets': {'s': {'file': '/p/src/pw.txt'}},"
	                                  " 'services': {'a': {'image': 'i', %s}%s}%s}",
	                                  keys, others, options);
	const struct compose_input input = {.json = slice_of(with_quotes(json)),
	                                    .sample = slice_of(with_quotes(sample)),
	                                    .literal = slice_of(literal),
	                                    .directory = directory,
	                                    .deployed = deployed,
	                                    .volume_sources = volume_sources,
	                                    .abandoned = abandoned,
	                                    .one_off = one_off,
	                                    .adopted = adopted,
	                                    .shared_volumes = shared_volumes,
	                                    .old_volumes = deployed.count > 0 ? (struct compose_words){0}
	                                                                      : shared_volumes,
	                                    .imports = imports,
	                                    .world = world};
	arena_finish(&project.arena);
	assert_int_equal(compose_translate(&input, &project, &(struct error){0}), 0);
}

static bool has(size_t job, const char *part)
{
	return strstr(project.jobs[job].text, with_quotes(part)) != NULL;
}

static void keys_become_settings(void **state)
{
	static const char *const cases[][2] = {
		{"'environment': {'A': '$$x\\n', 'B': null}", "env = {'A': '$x\\n'}"},
		{"'entrypoint': ['e'], 'command': ['c']", "exec = ['e', 'c']\n  directory = image"},
		{"'read_only': true", "read_only_root = true"},
		{"'restart': 'on-failure:3'", "retries = 3\n  end_alone = true\n  restart_on_success = false"},
		{"'restart': 'no', 'scale': 2", "retries = 0\n  end_alone = true\n  restart_on_success = false"},
		{"'cpus': 0.5", "cpu_limit = 0.500"},
		{"'deploy': {'resources': {'limits': {'cpus': '2'}}}", "cpu_limit = 2.000"},
		{"'restart': 'unless-stopped'", "retries = unlimited\n  update"},
		{"'restart': 'always', 'scale': 2", "retries = unlimited\n  update"},
		{"'deploy': {'mode': 'replicated'}", "retries = 0"},
		{"'deploy': {'mode': 'replicated-job'}", "retries = 0"},
		{"'deploy': {'replicas': 2}", "retries = 0\n  end_alone = true"},
		{"'deploy': {'restart_policy': {'max_attempts': 3, 'window': '2m'}}",
	         "retries = 3\n  retries_within = 120000ms"},
		{"'healthcheck': {'test': ['CMD-SHELL', 'x']}", "exec: ['/bin/sh', '-c', 'x'],\n    interval: 30000ms"},
		{"'healthcheck': {'test': ['CMD', 'x']}", "restart: false"},
		{"'ports': [{'target': 53, 'published': '53'}, {'target': 53, 'published': '53', 'protocol': 'udp'}]",
	         "ports = {'p53': {to: 53, port: 53}}"},
		{"'deploy': {'resources': {'limits': {'memory': '2097152'}}}", "memory = 2097152"},
		{"'deploy': {'placement': {'constraints': ['node.labels.zone != b']}}", "on = ['!zone=b']"},
		{"'deploy': {'update_config': {'order': 'start-first'}}", "stop_first: false"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}}", "stop_first: false"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}}", "{'p80': {to: 80, route_only: true}}"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}, 'metrics': {'port': 80}}", "{'p80': {to: 80}}"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}}, 'ports': [{'target': 80}]", "{'p80': {to: 80}}"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}}", "route = {host: 'h', port: 'p80'}"},
		{"'x-clusterd': {'route': [{'host': 'g', 'redirect': 'http://h'}, {'host': 'h', 'port': 80}]}",
	         "route = [{host: 'g', redirect: 'http://h'}, {host: 'h', port: 'p80'}]"},
		{"'x-clusterd': {'route': [{'host': 'g', 'redirect': 'http://h'}, {'host': 'h', 'port': 80}]}",
	         "health = {tcp: 'p80'"},
		{"'x-clusterd': {'route': {'host': 'h', 'port': 80}}, 'volumes': [{'type': 'volume', 'target': '/d'}]",
	         "stop_first: true"},
		{"'x-clusterd': {'backup': {'u': 'stop', 'v': {'exec': ['dump'], 'file': 'dump'}}}",
	         "backup = {p_u: stop, p_v: {exec: ['dump'], file: 'dump'}}"},
		{"'x-clusterd': {'type': 'worker'}", "type = worker"},
		{"'x-clusterd': {'type': 'worker', 'move': 'never'}", "move = never"},
		{"'x-clusterd': {'count': {'max': '4'}}", "count = {max: 4}"},
		{"'x-clusterd': {'workers': '4'}", "workers = 4"},
		{"'x-clusterd': {'stop_grace': '0'}", "stop_grace = '0'"},
		{"'x-clusterd': {'update': {'auto_revert': 'true'}}", "auto_revert: true"},
		{"'x-clusterd': {'count': '4 }'}", "count = '4 }'"},
		{"'x-clusterd': {'env': {'n': '4'}}", "n: '4'"},
		{"'environment': {'a': '1', 'b': '2', 'c': '3'}, 'x-clusterd': {'env': {'b': '4', 'd': '5'}}",
	         "env = {a: '1', b: '4', c: '3', d: '5'}"},
		{"'x-clusterd': {'health': {'exec': ['true']}}", "exec: ['true']"},
		{"'x-clusterd': {'type': 'a }'}", "type = 'a }'"},
		{"'volumes': [{'type': 'bind', 'source': '/p/a.conf', 'target': '/c', 'read_only': true}]",
	         "{file: 'a.conf', read_only: true}"},
		{"'volumes': [{'type': 'bind', 'source': '/p/a.conf', 'target': '/c'}]",
	         "shared: true, file: 'a.conf'}"},
		{"'volumes': [{'type': 'bind', 'source': '/p/missing', 'target': '/c'}]", "shared: true}"},
		{"'volumes': [{'type': 'bind', 'source': '/srv', 'target': '/c'}]", "/.compose-node"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		translate(cases[i][0], "");
		if (project.refusals.count + project.warnings.count != 0 || !has(0, cases[i][1]))
			fail_msg("%s gives\n%s", cases[i][0], project.jobs[0].text);
	}
}

static void no_key_is_ignored(void **state)
{
	static const char *const refused[][2] = {
		{"'scale': 2, 'ports': [{'target': 1, 'published': '1'}],"
	         " 'volumes': [{'type': 'volume', 'source': 'u', 'target': '/u'}]",
	         "services.a.ports: "},
		{"'volumes': [{'type': 'volume', 'target': 'u:/data'}]", "services.a.volumes[0]: "},
		{"'invented': 1", "services.a.invented: "},
		{"'deploy': {'resources': {'limits': {'invented': 1}}}",
	         "services.a.deploy.resources.limits.invented: "},
		{"'networks': {'n': {'ipv6_address': 'fd00::2'}}", "services.a.networks.n.ipv6_address: "},
		{"'volumes': [{'type': 'bind', 'source': '/run/docker.sock', 'target': '/s'}]",
	         "services.a.volumes[0]: "},
		{"'depends_on': {'b': {}}", "services.a.depends_on.b: "},
		{"'read_only': true, 'secrets': [{'source': 's'}], 'tmpfs': ['/run']", "services.a.tmpfs[0]: "},
		{"'secrets': [{'source': 's'}], 'command': ['-p" PASSWORD "']", "services.a.command[0]: "},
	};
	(void)state;
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
		translate(refused[i][0], "");
		assert_int_equal(project.refusals.count, 1);
		assert_memory_equal(project.refusals.all[0], refused[i][1], strlen(refused[i][1]));
	}
	translate("'labels': {'a': 'b'}, 'x-other': 1, 'privileged': false", "");
	assert_int_equal(project.refusals.count, 0);
	assert_int_equal(project.warnings.count, 1);
}

static void an_image_adds_its_volumes_and_check(void **state)
{
	(void)state;
	image_config = "{'Volumes': {'/one/': {}, '/two': {}}, 'Healthcheck': {'Test': ['CMD', 'x']}}";
	translate("'volumes': [{'type': 'volume', 'source': 'u', 'target': '/one'}]", "");
	assert_true(has(0, "'/one': {volume: 'p_u', shared: true"));
	assert_true(has(0, "'/two': {volume: 'two', copy: true}"));
	assert_true(has(0, "health = {image: true, restart: false}"));
	assert_false(compose_words_have(&project.volumes, "p_e"));
}

static void a_secret_stays_out_of_texts_and_files(void **state)
{
	(void)state;
	translate("'secrets': [{'source': 's'}], 'environment': {'URL': 'db://" PASSWORD "@db'},"
	          " 'volumes': [{'type': 'bind', 'source': '/p/src', 'target': '/src'}]",
	          "");
	assert_false(has(0, PASSWORD));
	assert_true(has(0, "secrets = {'URL': 'p.a.env.URL."));
	assert_true(compose_words_have(&project.files[project.file_count - 1].omitted, "/p/src/pw.txt"));
}

static void so_does_a_short_secret(void **state)
{
	static const char *const values[] = {"pw12", "pw1\n"};
	(void)state;
	for (size_t i = 0; i < 2; i++) {
		secret_value = values[i];
		translate("'secrets': [{'source': 's'}], 'command': ['-ppw12']", "");
		assert_int_equal(project.refusals.count, 1);
		translate("'secrets': [{'source': 's'}], 'environment': {'URL': 'db://pw12@db'}", "");
		assert_false(has(0, "pw1"));
	}
}

static void a_value_that_the_file_has_anyway_gets_a_warning(void **state)
{
	(void)state;
	secret_value = "postgres";
	literal = "pg_isready -U ${USER}";
	translate("'secrets': [{'source': 's'}], 'command': ['-U', 'postgres']", "");
	assert_int_equal(project.refusals.count, 1);
	literal = "pg_isready -U postgres";
	translate("'secrets': [{'source': 's'}], 'command': ['-U', 'postgres']", "");
	literal = "";
	assert_int_equal(project.refusals.count, 0);
	assert_int_equal(project.warnings.count, 1);
}

static void a_variable_is_named_by_the_text_around_its_secret(void **state)
{
	(void)state;
	secret_value = "first";
	translate("'secrets': [{'source': 's'}], 'environment': {'URL': 'db://first@one'}", "");
	char name[64];
	snprintf(name, sizeof name, "%s", project.secrets[1].name);
	secret_value = "the second\n";
	translate("'secrets': [{'source': 's'}], 'environment': {'URL': 'db://the second@one'}", "");
	assert_string_equal(project.secrets[1].name, name);
	translate("'secrets': [{'source': 's'}], 'environment': {'URL': 'db://the second@two'}", "");
	assert_string_not_equal(project.secrets[1].name, name);
	secret_value = PASSWORD;
}

static void so_do_the_arguments_of_run(void **state)
{
	struct compose_one_off run = {.service = "a", .command = {(const char *[]){"x", "-p" PASSWORD}, 2, 0}};
	(void)state;
	one_off = &run;
	translate("'secrets': [{'source': 's'}]", "");
	assert_int_equal(project.refusals.count, 1);
	assert_non_null(strstr(project.refusals.all[0], "an argument of `run`"));
	run = (struct compose_one_off){.service = "a", .entry_point = PASSWORD};
	translate("'secrets': [{'source': 's'}]", "");
	assert_int_equal(project.refusals.count, 1);
}

static void only_internal_networks_close_a_service(void **state)
{
	const struct compose_input input = {
		.json = slice_of(
			with_quotes("{'name': 'p', 'networks': {'n': {'internal': true}, 'o': {}}, 'services': {"
	                            "'a': {'image': 'i', 'networks': {'n': null}},"
	                            "'b': {'image': 'i', 'networks': {'o': null, 'n': null}}}}")),
		.directory = "/p",
		.world = world};
	(void)state;
	assert_int_equal(compose_translate(&input, &project, &(struct error){0}), 0);
	assert_int_equal(project.refusals.count + project.warnings.count, 0);
	assert_true(has(0, "outbound = false"));
	assert_false(has(1, "outbound"));
}

static void an_adopted_service_keeps_its_text(void **state)
{
	(void)state;
	compose_words_add(&deployed, &arena, "a");
	compose_words_add(&deployed, &arena, "job p_a {\n  type = service\n}\n");
	translate("'scale': 2, 'restart': 'always'", "");
	const char *before = arena_string(&arena, slice_of(project.jobs[0].text));
	assert_false(project.jobs[0].has_new_keys);
	translate("'scale': 2, 'restart': 'no', 'cpus': 2", "");
	assert_true(project.jobs[0].has_new_keys);
	compose_words_add(&adopted, &arena, "a");
	translate("'scale': 2, 'restart': 'no', 'cpus': 2", "");
	assert_string_equal(project.jobs[0].text, before);
	assert_int_equal(project.warnings.count, 2);
}

#define LIMITED "'restart': 'always', 'deploy': {'replicas': 3, 'placement': {'max_replicas_per_node': 1}}"
#define MOUNTS(volume) "'volumes': [{'type': 'volume', 'source': '" volume "', 'target': '/d'}]"

static void replicas_have_their_own_nodes_and_volumes(void **state)
{
	(void)state;
	translate(LIMITED ", " MOUNTS("v") ", 'x-clusterd': {'per_replica': ['v']}", "");
	assert_true(has(0, "max_per_node = 1") && has(0, "{volume: 'p_v', copy: true}"));
	assert_int_equal(project.warnings.count + project.refusals.count, 0);
	translate(MOUNTS("v") ", 'x-clusterd': {'per_replica': ['v']}", ", 'b': {'image': 'i', " MOUNTS("v") "}");
	assert_int_equal(project.refusals.count, 1);
	translate(MOUNTS("e") ", 'x-clusterd': {'per_replica': ['e']}", "");
	assert_int_equal(project.refusals.count, 1);

	translate(LIMITED ", " MOUNTS("v"), "");
	assert_false(has(0, "max_per_node"));
	assert_int_equal(project.warnings.count, 1);
	compose_words_add(&adopted, &arena, "a");
	translate(LIMITED, "");
	assert_false(has(0, "max_per_node"));
	assert_int_equal(project.warnings.count, 1);
}

#define BINDS(source, bind) "{'type': 'bind', 'source': '" source "', 'target': '" source "', 'bind': {" bind "}}"

static void create_host_path_holds_with_every_version(void **state)
{
	(void)state;
	translate("'volumes': [" BINDS("/a", "") ", " BINDS("/b", "'create_host_path': true") "]", "");
	assert_true(has(0, "{host: '/a'}") && has(0, "{host: '/b', create: true}"));
	translate("'volumes': [" BINDS("/a", "") ", " BINDS("/b", "'create_host_path': false") "]", "");
	assert_true(has(0, "{host: '/a', create: true}") && has(0, "{host: '/b'}"));
	assert_int_equal(project.warnings.count, 0);

	translate("'volumes': [" BINDS("/a", "") "]", "");
	assert_true(has(0, "{host: '/a', create: true}"));
	assert_int_equal(project.warnings.count, 1);
	sample = "{'services': {'v': {'volumes': [" BINDS("/v", "") "]}}}";
	translate("'volumes': [" BINDS("/a", "") "]", "");
	assert_true(has(0, "{host: '/a', create: true}"));
	assert_int_equal(project.warnings.count, 0);
	sample = "{'services': {'v': {'volumes': [" BINDS("/v", "'create_host_path': true") "]}}}";
	translate("'volumes': [" BINDS("/a", "") "]", "");
	assert_true(has(0, "{host: '/a'}"));

	translate("'volumes': [" BINDS("/p/missing", "") "]", "");
	assert_int_equal(project.refusals.count, 1);
}

#define USES(name) "{'type': 'volume', 'source': '" name "', 'target': '/" name "'}"

static void volumes_that_must_meet_get_an_anchor(void **state)
{
	(void)state;
	translate("'scale': 3", "");
	assert_false(has(0, "/.compose-node"));
	translate("'volumes': [" USES("u") "]", ", 'b': {'image': 'i', 'volumes': [" USES("u") ", " USES("v") "]}");
	assert_false(has(0, "/.compose-node") || has(1, "/.compose-node"));
	translate("'volumes': [" USES("u") "]", ", 'b': {'image': 'i', 'volumes': [" USES("u") ", " USES(
							"v") "]},"
	                                                     " 'c': {'image': 'i', 'volumes': [" USES("v") "]}");
	assert_true(has(0, "/.compose-node") && has(1, "/.compose-node") && has(2, "/.compose-node"));
}

#define WRITES(path) "{'type': 'bind', 'source': '/p/" path "', 'target': '/" path "'}"
#define READS(path) "{'type': 'bind', 'source': '/p/" path "', 'target': '/" path "', 'read_only': true}"

static void nested_sources_get_a_warning(void **state)
{
	static const struct {
		const char *a, *b;
		size_t warnings;
	} cases[] = {
		{READS("t"), WRITES("t/in"), 1},
		{READS("t/in"), WRITES("t"), 1},
		{WRITES("t"), WRITES("t/in"), 1},
		{READS("t/in") ", " WRITES("t"), WRITES("t"), 1},
		{READS("t") ", " READS("t/in"), WRITES("t/in"), 0},
		{READS("t"), READS("t/in"), 0},
		{READS("t"), WRITES("tin"), 0},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		translate(compose_format(&arena, "'volumes': [%s]", cases[i].a),
		          compose_format(&arena, ", 'b': {'image': 'i', 'volumes': [%s]}", cases[i].b));
		if (project.warnings.count != cases[i].warnings)
			fail_msg("case %zu has %zu warnings", i, project.warnings.count);
	}
}

static void a_reader_keeps_what_was_written(void **state)
{
	(void)state;
	translate("'volumes': [" WRITES("t") "]", "");
	compose_words_add(&shared_volumes, &arena, arena_string(&arena, slice_of(project.jobs[0].seeded.all[0])));
	translate("'volumes': [" READS("t") "]", "");
	assert_true(has(0, shared_volumes.all[0]));
	translate("'volumes': [" READS("t") "], 'x-clusterd': {'type': 'worker'}", "");
	assert_int_equal(project.refusals.count, 0);
	assert_int_equal(project.warnings.count, 1);
}

static void nested_sources_share_an_import(void **state)
{
	(void)state;
	imports = true;
	translate("'volumes': [" WRITES("t/in") ", " READS("t/ro") "]",
	          ", 'b': {'image': 'i', 'volumes': [" WRITES("t") "]}");
	assert_int_equal(project.warnings.count, 0);
	assert_string_equal(project.imports->source, "/p/t");
	assert_null(project.imports->next);
	assert_true(
		has(0, compose_format(&arena, "'%s', shared: true, import: '', path: 'in'}", project.imports->volume)));
	assert_true(has(0, "path: 'ro', read_only: true}"));
	translate("'volumes': [" READS("t") "], 'x-clusterd': {'type': 'worker'}",
	          ", 'b': {'image': 'i', 'volumes': [" WRITES("t/in") "]}");
	assert_int_equal(project.refusals.count, 0);
	assert_int_equal(project.warnings.count, 1); /* a worker has only its own copy */
}

static void a_volume_of_release_0_4_keeps_its_text(void **state)
{
	static const char keys[] = "'volumes': [" WRITES("t/in") ", " READS("t/ro") ", " WRITES("t") "]";
	(void)state;
	translate(keys, "");
	const char *before = arena_string(&arena, slice_of(project.jobs[0].text));
	for (size_t i = 0; i < project.jobs[0].seeded.count; i += 2)
		compose_words_add(&shared_volumes, &arena,
		                  arena_string(&arena, slice_of(project.jobs[0].seeded.all[i])));
	imports = true;
	translate(keys, "");
	assert_string_equal(project.jobs[0].text, before);
	translate(compose_format(&arena, "%s, 'x-clusterd': {'seed': {'./t': 'sync'}}", keys), "");
	assert_string_equal(project.imports->volume, shared_volumes.all[1]);
	assert_true(has(0, "file: 't/in'"));
}

static void seed_and_backup_name_a_mount(void **state)
{
	static const char *const cases[][2] = {
		{"'backup': {'./t': 'stop'}", "backup = {'p_bind-t-"},
		{"'backup': {'/t/': 'stop'}", "backup = {'p_bind-t-"},
		{"'backup': {'t/in': 'live'}", "backup = {'p_bind-t-"},
		{"'backup': {'/u': 'skip'}", "backup = {p_u: skip}"},
		{"'backup': {'/host': 'live'}", "backup = {'/srv': live}"},
		{"'backup': {'/srv': 'live'}", "backup = {'/srv': live}"},
		{"'seed': 'once'", "import"},
		{"'seed': {'./t': 'sync'}", "import"},
		{"'backup': {'./t/in': 'skip'}", NULL},
		{"'backup': {'./conf': 'stop'}", NULL},
		{"'seed': {'./t/in': 'once'}", NULL},
		{"'seed': {'./t': 'always'}", NULL},
		{"'seed': {'./conf': 'once'}", NULL},
		{"'seed': {'/srv': 'once'}", NULL},
	};
	(void)state;
	imports = true;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		translate(compose_format(&arena, "'x-clusterd': {%s}, 'volumes': [%s]", cases[i][0],
		                         WRITES("t") ", " WRITES("t/in") ", " READS("conf") ", " USES(
						 "u") ", {'type': 'bind', 'source': '/srv', 'target': '/host'}"),
		          "");
		if (project.refusals.count != (cases[i][1] == NULL) || has(0, "seed") ||
		    (cases[i][1] != NULL && !has(0, cases[i][1])))
			fail_msg("%s gives %zu refusals and\n%s", cases[i][0], project.refusals.count,
			         project.jobs[0].text);
	}
	translate("'volumes': [{'type': 'bind', 'source': '/p/t', 'target': '/t', 'x-clusterd': {'seed': 'sync'}}]",
	          "");
	assert_string_equal(project.imports->seed, "sync");
}

static void a_worker_names_the_nodes_of_its_paths(void **state)
{
	(void)state;
	translate("'volumes': [{'type': 'bind', 'source': '/srv', 'target': '/s', 'read_only': true}], 'x-clusterd': "
	          "{'type': 'worker'}",
	          "");
	assert_int_equal(project.refusals.count, 1);
	assert_non_null(strstr(project.refusals.all[0], "node.hostname"));
	translate("'volumes': [{'type': 'bind', 'source': '/srv', 'target': '/s', 'read_only': true}], 'x-clusterd': "
	          "{'type': 'worker', 'nodes': 'a'}",
	          "");
	assert_int_equal(project.refusals.count, 0);
}

static void conditions_and_names(void **state)
{
	(void)state;
	translate("'depends_on': {'b-c': {'condition': 'service_started'},"
	          " 'b_c': {'condition': 'service_completed_successfully'}}",
	          ", 'b-c': {'image': 'i'}, 'b_c': {'image': 'i'}");
	assert_string_not_equal(project.jobs[1].name, project.jobs[2].name);
	assert_true(has(0, ": started, p_b_c: ready}") && has(1, "['b-c']") && has(2, "type = batch"));
	assert_int_equal(project.jobs[0].depth, 1);
}

static void names_that_a_network_confuses_are_refused(void **state)
{
	(void)state;
	translate("'hostname': 'b_c'", ", 'B-c': {'image': 'i'}");
	assert_int_equal(project.refusals.count, 1);
	translate("'hostname': 'b_c', 'container_name': 'b-c'", ", 'b-cd': {'image': 'i'}");
	assert_int_equal(project.refusals.count, 0);
	translate("'hostname': 'b_c', 'networks': {'n': null}", ", 'b-c': {'image': 'i'}");
	assert_int_equal(project.refusals.count, 0);
}

#define KEYS "'volumes': [{'type': 'bind', 'source': '/p/keys', 'target': '/k', 'read_only': true}]"

static void files_keep_their_modes(void **state)
{
	(void)state;
	translate(KEYS, "");
	assert_true(has(0, "file_modes = {keys: '640', 'keys/a': '600'}"));
	assert_int_equal(project.warnings.count, 2); /* of the open directory, and of the owner */
	translate(KEYS ", 'user': '1000'", "");
	assert_int_equal(project.warnings.count, 1);
}

static void a_container_has_its_default_name(void **state)
{
	(void)state;
	translate("'x-clusterd': {'aliases': ['more']}", ", 'a-1': {'image': 'i'}");
	assert_true(has(0, "-a-1', 'more']"));
	assert_non_null(strstr(project.jobs[1].name, "_a_1_"));
	translate("'container_name': 'own'", "");
	assert_false(has(0, "aliases"));
	translate("'scale': 2", "");
	assert_false(has(0, "aliases"));
}

#define AT(source, target) "{'type': 'bind', 'source': '" source "', 'target': '" target "'}"
#define DATA(source) "'volumes': [" AT(source, "/d") "]"

/* Returns the declaration. Without `records`, it is deployed as by release 0.6. */
static const char *deploy(const char *from, const char *keys, bool records)
{
	imports = true;
	directory = from;
	translate(keys, "");
	compose_words_add(&deployed, &arena, "a");
	compose_words_add(&deployed, &arena, arena_string(&arena, slice_of(project.jobs[0].text)));
	for (const struct compose_import *import = project.imports; import != NULL; import = import->next) {
		compose_words_add(&shared_volumes, &arena, with_quotes(import->volume));
		if (records) {
			compose_words_add(&volume_sources, &arena, with_quotes(import->volume));
			compose_words_add(&volume_sources, &arena, with_quotes(import->source));
		}
	}
	assert_int_equal(project.refusals.count, 0);
	return deployed.all[deployed.count - 1];
}

static void a_mount_is_the_same_from_any_directory(void **state)
{
	static const char *const places[] = {"/srv/app", "/srv", "/srv/app/data", "/srv/app/ci", "/ci"};
	static const char keys[] = "'volumes': [" AT("/srv/app/data", "/d") ", " AT("/srv/app/data/inner", "/i") "]";
	for (size_t i = 0; i < 50; i++) {
		const char *first = deploy(places[i % 5], keys, i < 25);
		assert_string_equal(deploy(places[i / 5 % 5], keys, true), first);
		finish(state);
	}
}

static void strictness_cannot_be_turned_off(void **)
{
	options = ", 'x-clusterd': {'strict': true}";
	translate("'scale': 1", "");
	assert_int_equal(project.refusals.count, 0);
	options = ", 'x-clusterd': {'strict': false}";
	translate("'scale': 1", "");
	assert_non_null(strstr(project.refusals.all[0], "every project is strict"));
}

static void like_docker_changes_no_job(void **)
{
	translate("'scale': 2", "");
	const char *text = arena_string(&arena, slice_of(project.jobs[0].text));
	assert_false(project.confirms_mode);
	assert_int_equal(project.jobs[0].pull_policy, PULL_MISSING);
	options = ", 'x-clusterd': {'like_docker': true}";
	translate("'scale': 2", "");
	assert_true(project.confirms_mode);
	assert_string_equal(project.jobs[0].text, text);
}

static void a_service_keeps_restart_settings_that_mean_the_same(void **state)
{
	/* Each row has the deployed settings, the file's keys, and whether the job then has `end_alone`, `retries` and a warning. */
	static const struct {
		const char *deployed, *keys;
		bool ends_alone, has_retries, warns;
	} cases[] = {
		{"  retries = 0\n  restart_on_success = false\n", "'scale': 1", false, true, false},
		{"  retries = 0\n  restart_on_success = false\n", "'scale': 2", true, true, false},
		{"  retries = unlimited\n  restart_on_success = false\n", "'restart': 'on-failure'", false, true,
	         false},
		{"", "'scale': 2, 'restart': 'always'", false, false, false},
		{"", "'scale': 2", true, true, true},
		{"  retries = unlimited\n", "'scale': 2, 'restart': 'always'", false, true, false},
		{"  retries = unlimited\n", "'deploy': {'mode': 'replicated'}", true, true, true},
		{"  retries = 0\n  end_alone = true\n", "'scale': 1", true, true, false},
		{"  retries = unlimited\n  restart_on_success = false\n",
	         "'scale': 2, 'restart': 'always', 'x-clusterd': {'restart_on_success': false}", false, true, false},
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		compose_words_add(&deployed, &arena, "a");
		compose_words_add(&deployed, &arena,
		                  compose_format(&arena, "job p_a {\n  type = service\n%s}\n", cases[i].deployed));
		translate(cases[i].keys, "");
		assert_int_equal(has(0, "end_alone = true"), cases[i].ends_alone);
		assert_int_equal(has(0, "retries = "), cases[i].has_retries);
		assert_int_equal(project.warnings.count, cases[i].warns);
		finish(state);
	}
}

static void an_edited_source_is_another_mount(void **state)
{
	deploy("/p", DATA("/p/data"), true);
	translate(DATA("/disk/data"), "");
	assert_true(has(0, "host: '/disk/data'"));
	volume_sources = (struct compose_words){0};
	translate(DATA("/disk/data"), "");
	assert_true(has(0, "volume: 'p_bind-data"));
	assert_non_null(strstr(project.warnings.all[0], "--abandon-volume p_bind-data"));
	abandoned = shared_volumes;
	translate(DATA("/disk/data"), "");
	assert_true(has(0, "host: '/disk/data'"));
	finish(state);
	deploy("/p", DATA("../data"), true);
	assert_non_null(strstr(deploy("/p", DATA("/data"), true), "host: "));
	assert_null(strstr(deploy("/p", DATA("../data"), true), "host: "));
}

static void two_paths_never_get_one_volume(void **state)
{
	(void)state;
	deploy("/p", DATA("/p/data"), true);
	directory = "/ci";
	translate(DATA("/p/data"), ", 'b': {'image': 'i', " DATA("./data") "}");
	assert_int_equal(project.refusals.count, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(keys_become_settings, finish),
		cmocka_unit_test_teardown(a_mount_is_the_same_from_any_directory, finish),
		cmocka_unit_test_teardown(an_edited_source_is_another_mount, finish),
		cmocka_unit_test_teardown(strictness_cannot_be_turned_off, finish),
		cmocka_unit_test_teardown(like_docker_changes_no_job, finish),
		cmocka_unit_test_teardown(a_service_keeps_restart_settings_that_mean_the_same, finish),
		cmocka_unit_test_teardown(two_paths_never_get_one_volume, finish),
		cmocka_unit_test_teardown(no_key_is_ignored, finish),
		cmocka_unit_test_teardown(an_image_adds_its_volumes_and_check, finish),
		cmocka_unit_test_teardown(a_secret_stays_out_of_texts_and_files, finish),
		cmocka_unit_test_teardown(so_does_a_short_secret, finish),
		cmocka_unit_test_teardown(a_variable_is_named_by_the_text_around_its_secret, finish),
		cmocka_unit_test_teardown(so_do_the_arguments_of_run, finish),
		cmocka_unit_test_teardown(only_internal_networks_close_a_service, finish),
		cmocka_unit_test_teardown(an_adopted_service_keeps_its_text, finish),
		cmocka_unit_test_teardown(replicas_have_their_own_nodes_and_volumes, finish),
		cmocka_unit_test_teardown(create_host_path_holds_with_every_version, finish),
		cmocka_unit_test_teardown(volumes_that_must_meet_get_an_anchor, finish),
		cmocka_unit_test_teardown(nested_sources_get_a_warning, finish),
		cmocka_unit_test_teardown(a_reader_keeps_what_was_written, finish),
		cmocka_unit_test_teardown(nested_sources_share_an_import, finish),
		cmocka_unit_test_teardown(a_volume_of_release_0_4_keeps_its_text, finish),
		cmocka_unit_test_teardown(seed_and_backup_name_a_mount, finish),
		cmocka_unit_test_teardown(a_worker_names_the_nodes_of_its_paths, finish),
		cmocka_unit_test_teardown(conditions_and_names, finish),
		cmocka_unit_test_teardown(files_keep_their_modes, finish),
		cmocka_unit_test_teardown(a_container_has_its_default_name, finish),
		cmocka_unit_test_teardown(a_value_that_the_file_has_anyway_gets_a_warning, finish),
		cmocka_unit_test_teardown(names_that_a_network_confuses_are_refused, finish),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
