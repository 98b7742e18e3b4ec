#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "daemon/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct config config;
static struct error error;

/* Words with blanks between them, as on a command line. */
static int read_words(const char *line)
{
	static char words[1024]; /* they are read again with the file */
	static char *argv[40] = {(char *)(uintptr_t)"clusterd"};
	int argc = 1;
	snprintf(words, sizeof words, "%s", line);
	for (char *word = strtok(words, " "); word != NULL; word = strtok(NULL, " "))
		argv[argc++] = word;
	memset(&error, 0, sizeof error);
	return config_read(argc, argv, &config, &error);
}

static void assert_said(const char *text)
{
	if (strstr(error.text, text) == NULL)
		fail_msg("\"%s\" does not have \"%s\"", error.text, text);
}

static void assert_wrong(const char *line, const char *text)
{
	assert_int_not_equal(read_words(line), 0);
	assert_said(text);
}

static void node_by_itself_joins_nobody(void **state)
{
	(void)state;
	assert_int_equal(read_words(""), 0);
	assert_int_equal(config.join_count, 0);
	assert_int_equal(config.expect, 0);
	assert_false(config.agent);
	assert_null(config.secret_file);
	assert_string_equal(config.listen, "127.0.0.1:9189");
	config_finish(&config);
}

static void addresses_to_join_by_add_up(void **state)
{
	(void)state;
	assert_int_equal(read_words("--join 127.0.0.1:1 --join=[::1]:2 --join localhost:3,127.0.0.1:4 --expect 3"), 0);
	assert_int_equal(config.join_count, 4);
	assert_string_equal(config.join[0], "127.0.0.1:1");
	assert_string_equal(config.join[1], "[::1]:2");
	assert_string_equal(config.join[2], "localhost:3");
	assert_string_equal(config.join[3], "127.0.0.1:4");
	assert_int_equal(config.expect, 3);
	config_finish(&config);
}

static void everything_may_stand_in_environment_and_file(void **state)
{
	(void)state;
	char path[] = "/tmp/clusterd-config.XXXXXX";
	char line[200];
	int descriptor = mkstemp(path);
	assert_true(dprintf(descriptor, "join = [\"a:1\", \"b:2\"]\nexpect = 5\nsecret_file = \"/a\"\ntag = [\"x=1\"]\n") > 0);
	close(descriptor);
	setenv("CLUSTERD_JOIN", "c:3,d:4", 1);
	setenv("CLUSTERD_SECRET_FILE", "/b", 1);
	snprintf(line, sizeof line, "--config %s --join e:5 --expect 3", path);
	int code = read_words(line);
	unsetenv("CLUSTERD_JOIN");
	unsetenv("CLUSTERD_SECRET_FILE");
	assert_int_equal(code, 0);
	assert_int_equal(config.join_count, 5);
	assert_string_equal(config.join[4], "e:5");
	assert_int_equal(config.expect, 3);
	assert_string_equal(config.secret_file, "/b");
	assert_int_equal(config_reload(&config, &error), 0);
	assert_int_equal(config.join_count, 5); /* what cannot change does not */
	assert_int_equal(config.expect, 3);
	assert_string_equal(config.tags, "{\"x\":\"1\"}");
	config_finish(&config);
	unlink(path);
}

static void environment_has_several_tags_with_commas(void **state)
{
	(void)state;
	setenv("CLUSTERD_TAG", "gpu=1,zone=b", 1);
	int code = read_words("--tag racks=1,2");
	setenv("CLUSTERD_TAG", "gpu=1,,zone=b", 1);
	assert_wrong("", "CLUSTERD_TAG: a tag must be KEY=VALUE");
	unsetenv("CLUSTERD_TAG");
	assert_int_equal(code, 0);
	assert_string_equal(config.tags, "{\"gpu\":\"1\",\"zone\":\"b\",\"racks\":\"1,2\"}");
	config_finish(&config);
}

static int read_file_of(const char *text)
{
	char path[] = "/tmp/clusterd-config.XXXXXX";
	char line[200];
	int descriptor = mkstemp(path);
	assert_true(write(descriptor, text, strlen(text)) == (ssize_t)strlen(text));
	close(descriptor);
	snprintf(line, sizeof line, "--config %s", path);
	int code = read_words(line);
	unlink(path);
	return code;
}

static void names_need_no_quotes_in_the_file(void **state)
{
	(void)state;
	assert_int_equal(read_file_of("name = Node1\ndatacenter = east"), 0);
	assert_string_equal(config.name, "Node1");
	assert_string_equal(config.datacenter, "east");
	config_finish(&config);
}

static void lines_may_end_in_cr_alone(void **state)
{
	(void)state;
	assert_int_equal(read_file_of("# a node\rname = web-1 # its name\rdatacenter = east\r\n"), 0);
	assert_string_equal(config.name, "web-1");
	assert_string_equal(config.datacenter, "east");
	config_finish(&config);
}

static void paths_addresses_and_lists_need_no_quotes_in_the_file(void **state)
{
	(void)state;
	assert_int_equal(read_file_of("\xEF\xBB\xBFname = web-1 # a comment\r\n"
	                              "data-dir = /var/lib/my data\r\n"
	                              "listen = [::1]:9189\n"
	                              "secret_file = '/etc/secret'\n"
	                              "datacenter = \"a # b\"\n"
	                              "join = [[::1]:1, dns:b.example:2, # the others\n  \"c:3\",\n  127.0.0.4:4]\n"
	                              "join = e:5, f:6\n"
	                              "tag = gpu=1\n"
	                              "log_level = warn\n"
	                              "task_disk = 1.5 GiB\n"
	                              "program_max = 256MB\n"
	                              "drain_timeout = 1h 30m\n"),
	                 0);
	assert_string_equal(config.name, "web-1");
	assert_string_equal(config.data_dir, "/var/lib/my data");
	assert_string_equal(config.listen, "[::1]:9189");
	assert_string_equal(config.secret_file, "/etc/secret");
	assert_string_equal(config.datacenter, "a # b");
	assert_int_equal(config.join_count, 6);
	assert_string_equal(config.join[0], "[::1]:1");
	assert_string_equal(config.join[3], "127.0.0.4:4");
	assert_string_equal(config.join[5], "f:6");
	assert_string_equal(config.tags, "{\"gpu\":\"1\"}");
	assert_int_equal(config.log_level, LOG_WARNING);
	assert_int_equal(config.task_disk, 3LL << 29);
	assert_int_equal(config.program_max, 256000000);
	assert_int_equal(config.drain_timeout, 5400000);
	config_finish(&config);
}

static void ambiguous_bare_values_are_refused(void **state)
{
	static const char *const texts[] = {"name = web-1 datacenter = east", "data_dir = /a#b", "name = web-1;", "name = web-1 // x",
	                                    "tag = a=1,b=2"};
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		assert_int_equal(read_file_of(texts[i]), ERR_INVALID);
	assert_int_equal(read_file_of("name = web datacenter = east#x"), 0); /* valid as it stands */
	assert_string_equal(config.datacenter, "east");
	config_finish(&config);
}

static void each_wrong_setting_of_the_file_is_told_where_it_stands(void **state)
{
	(void)state;
	assert_int_equal(read_file_of("data_dri = \"x\"\nexpect = 10\n"), ERR_INVALID);
	assert_said(":1:1: error: there is no setting `data_dri`\n"
	            "  1 | data_dri = \"x\"\n    | ^^^^^^^^\n    = hint: did you mean `data_dir`?\n");
	assert_said(":2:10: error: expect must be a whole number from 1 to 9, not \"10\"\n  2 | expect = 10\n");
	assert_int_equal(read_file_of("name = [a]\n"), ERR_INVALID);
	assert_said("name takes a string, a number or a duration");
}

static void items_of_lists_are_taken_as_they_stand(void **state)
{
	(void)state;
	assert_int_equal(read_file_of("tag = [\"a=1\", gpu]"), ERR_INVALID);
	assert_said(":1:15: error: a tag must be KEY=VALUE, as in gpu=1, not \"gpu\"");
	assert_int_equal(read_file_of("tag = [[\"a=1\"]]"), ERR_INVALID);
	assert_said(":1:8: error: tag takes a string, a number or a duration");
	assert_int_equal(read_file_of("join = [1]"), ERR_INVALID);
	assert_said("\"1\"");
}

static void reload_takes_the_level_of_the_log(void **state)
{
	(void)state;
	char path[] = "/tmp/clusterd-config.XXXXXX";
	char line[200];
	int descriptor = mkstemp(path);
	assert_true(dprintf(descriptor, "expect = 1\n") > 0);
	snprintf(line, sizeof line, "--config %s --log-level error", path);
	assert_int_equal(read_words(line), 0);
	assert_int_equal(config_reload(&config, &error), 0);
	assert_int_equal(config.log_level, LOG_ERROR);
	assert_true(dprintf(descriptor, "log_level = \"debug\"\n") > 0);
	assert_int_equal(config_reload(&config, &error), 0);
	assert_int_equal(config.log_level, LOG_DEBUG);
	close(descriptor);
	config_finish(&config);
	unlink(path);
}

static void reload_takes_the_tags_of_the_file_and_keeps_the_others(void **state)
{
	(void)state;
	char path[] = "/tmp/clusterd-config.XXXXXX";
	char line[200];
	int descriptor = mkstemp(path);
	assert_true(dprintf(descriptor, "tag = [\"rack=1\", \"old=1\"]\n") > 0);
	snprintf(line, sizeof line, "--config %s --tag gpu=1", path);
	assert_int_equal(read_words(line), 0);
	assert_string_equal(config.tags, "{\"rack\":\"1\",\"old\":\"1\",\"gpu\":\"1\"}");
	assert_int_equal(ftruncate(descriptor, 0), 0);
	assert_true(pwrite(descriptor, "tag = \"rack=2\"\n", 15, 0) == 15);
	assert_int_equal(config_reload(&config, &error), 0);
	assert_string_equal(config.tags, "{\"rack\":\"2\",\"gpu\":\"1\"}");
	assert_int_equal(ftruncate(descriptor, 0), 0);
	assert_true(pwrite(descriptor, "tag = \"rack\"\n", 13, 0) == 13);
	assert_int_not_equal(config_reload(&config, &error), 0);
	assert_string_equal(config.tags, "{\"rack\":\"2\",\"gpu\":\"1\"}");
	close(descriptor);
	config_finish(&config);
	unlink(path);
}

static void secret_is_needed_for_more_than_this_machine(void **state)
{
	(void)state;
	assert_wrong("--listen 0.0.0.0:9189", "listening on an address other than loopback");
	assert_wrong("--listen [::]:9189", "secret-file");
	assert_wrong("--listen 192.0.2.1:9189", "secret-file");
	assert_wrong("--listen 127.evil.example:9189", "secret-file");
	assert_wrong("--join 192.0.2.1:9189", "joining nodes on other hosts requires the cluster secret");
	assert_wrong("--join example.org:9189", "secret-file");
	assert_wrong("--advertise 192.0.2.1:9189", "a non-loopback address requires the cluster secret");
	static const char *const fine[] = {
		"--listen [::1]:9189", "--listen localhost:9189", "--listen 127.9.9.9:0", "--join localhost:1",
		"--secret-file /s --listen 0.0.0.0:9189 --join example.org:9189 --advertise 192.0.2.1:9189"};
	for (size_t i = 0; i < sizeof fine / sizeof fine[0]; i++) {
		assert_int_equal(read_words(fine[i]), 0);
		config_finish(&config);
	}
}

static void agent_joins_and_begins_nothing(void **state)
{
	(void)state;
	assert_int_equal(read_words("--role agent --join localhost:1"), 0);
	assert_true(config.agent);
	config_finish(&config);
	assert_wrong("--role agent", "an agent needs a cluster to join");
	assert_wrong("--rule", "unknown option --rule");
	assert_wrong("--role", "--role needs a value");
	assert_wrong("--role agent --join localhost:1 --expect 3", "expect is only for servers");
	assert_wrong("--role leader", "role must be server or agent, not \"leader\"");
	assert_wrong("--tag a=1 --tag b=1 --tag a=2", "tag a=2: ");
}

static void what_is_no_address_is_refused(void **state)
{
	(void)state;
	assert_wrong("--join nowhere", "neither HOST:PORT nor a path");
	assert_wrong("--join localhost:1,,localhost:2", "neither HOST:PORT nor a path");
	assert_wrong("--join localhost:99999", "port");
	assert_wrong("--join /path/of/socket", "is a path");
	assert_wrong("--listen 9189", "neither HOST:PORT");
	assert_wrong("--advertise ::1:9189", "brackets");
	assert_wrong("--listen a-name-of-a-host-that-is-much-longer-than-any-member-may-have-in-a-cluster:1 --secret-file x",
	             "at most 64 bytes");
	assert_wrong("--join dns:nowhere", "neither HOST:PORT");
	assert_wrong("--join k8s:Service", "k8s:SERVICE[.NAMESPACE][:PORT]");
	assert_wrong("--join file:", "path");
	assert_wrong("--expect 0", "from 1 to 9");
	assert_wrong("--expect 10", "from 1 to 9");
}

static void what_is_found_elsewhere_needs_a_secret(void **state)
{
	(void)state;
	static const char *const elsewhere[] = {"dns:seed:9189", "seed:9189", "file:/etc/nodes", "k8s:clusterd.prod:9189"};
	for (size_t i = 0; i < sizeof elsewhere / sizeof elsewhere[0]; i++) {
		char line[100];
		snprintf(line, sizeof line, "--join %s", elsewhere[i]);
		assert_wrong(line, "secret-file");
		strcat(line, " --secret-file x --kubernetes-mount /run/pod");
		assert_int_equal(read_words(line), 0);
		assert_string_equal(config.join[0], elsewhere[i]);
		assert_string_equal(config.kubernetes_mount, "/run/pod");
		config_finish(&config);
	}
}

static void more_addresses_than_there_may_be_are_refused(void **state)
{
	(void)state;
	char line[1024] = "--join localhost:1";
	for (int i = 0; i < CONFIG_JOIN_MAX; i++)
		strcat(line, ",localhost:1");
	assert_wrong(line, "too many join addresses (the limit is 64)");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(node_by_itself_joins_nobody),
		cmocka_unit_test(addresses_to_join_by_add_up),
		cmocka_unit_test(everything_may_stand_in_environment_and_file),
		cmocka_unit_test(environment_has_several_tags_with_commas),
		cmocka_unit_test(names_need_no_quotes_in_the_file),
		cmocka_unit_test(lines_may_end_in_cr_alone),
		cmocka_unit_test(paths_addresses_and_lists_need_no_quotes_in_the_file),
		cmocka_unit_test(ambiguous_bare_values_are_refused),
		cmocka_unit_test(each_wrong_setting_of_the_file_is_told_where_it_stands),
		cmocka_unit_test(items_of_lists_are_taken_as_they_stand),
		cmocka_unit_test(reload_takes_the_level_of_the_log),
		cmocka_unit_test(reload_takes_the_tags_of_the_file_and_keeps_the_others),
		cmocka_unit_test(secret_is_needed_for_more_than_this_machine),
		cmocka_unit_test(agent_joins_and_begins_nothing),
		cmocka_unit_test(what_is_no_address_is_refused),
		cmocka_unit_test(what_is_found_elsewhere_needs_a_secret),
		cmocka_unit_test(more_addresses_than_there_may_be_are_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
