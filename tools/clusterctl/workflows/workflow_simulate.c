/* `workflow simulate`: runs a workflow in virtual time on a temporary catalog, and prints its timeline. */
#include "timeline.h"
#include "dry_run.h"
#include "input.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/query.h"
#include "coordinator/simulation.h"
#include "lang/parser.h"
#include "os/file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CALLS_DEFAULT 10000
#define CALLS_MAX 1000000

/* Reads NAME=VALUE. Prints an error and returns false if it is malformed. */
static bool read_rule(const char *option, const char *text, struct simulation_rule *rule)
{
	const char *equals = strchr(text, '=');
	const char *expected = NULL;
	struct slice value = slice_of(equals != NULL ? equals + 1 : "");
	long long failures = SIMULATION_ALWAYS;
	*rule = (struct simulation_rule){.name = {text, strcspn(text, "=")}, .word = value};
	if (strcmp(option, "--duration") == 0) {
		rule->kind = SIMULATION_DURATION;
		expected = parser_duration(value, &rule->duration) != 0 ? "NAME=DURATION, such as Build=90s" : NULL;
	} else if (strcmp(option, "--result") == 0) {
		rule->kind = SIMULATION_RESULT;
		expected = equals == NULL ? "NAME=JSON, such as Count=3" : NULL;
	} else {
		rule->kind = SIMULATION_FAILURE;
		if (equals != NULL && json_integer(value, 0, CALLS_MAX, &failures) != 0)
			expected = "NAME, or NAME=N to fail the first N attempts";
		rule->failures = (uint32_t)failures;
	}
	if (expected != NULL)
		print_error("%s must be %s, not \"%s\"", option, expected, text);
	return expected == NULL;
}

static bool read_options(const struct arguments *arguments, struct simulation_rule *rules,
                         struct simulation_options *options)
{
	const char *calls_text = flag_value(arguments, "--max-calls");
	long long calls = CALLS_DEFAULT;
	if (calls_text != NULL && json_integer(slice_of(calls_text), 1, CALLS_MAX, &calls) != 0)
		return FAIL_WITH(false, "--max-calls must be a number from 1 to %d", CALLS_MAX);
	*options = (struct simulation_options){
		.workflow = flag_value(arguments, "--process"),
		.words = arguments->values + 1,
		.word_count = (size_t)arguments->value_count - 1,
		.rules = rules,
		.calls_max = (uint32_t)calls,
	};
	for (size_t i = 0; i < options->word_count; i++) {
		if (!check_text(options->words[i], "an argument"))
			return false;
	}
	for (int i = 0; i < arguments->given_count; i++) {
		const struct given_flag *given = &arguments->given[i];
		const char *name = given->flag->name;
		bool is_rule = strcmp(name, "--duration") == 0 || strcmp(name, "--result") == 0 ||
		               strcmp(name, "--fail") == 0;
		if (is_rule && !read_rule(name, given->value, &rules[options->rule_count++]))
			return false;
	}
	return true;
}

static int query_scratch(void *reader, const char *sql, struct buffer *rows)
{
	struct query_result result;
	struct error error = {0};
	if (query_run(reader, sql, NULL, 0, 0, 0, &result, &error) != 0)
		return FAIL_WITH(EXIT_FAILED, "%s", error.text);
	buffer_append_slice(rows, buffer_slice(&result.rows));
	query_result_finish(&result);
	return 0;
}

static int print_outcome(struct query_reader *reader, const struct simulation_outcome *outcome,
                         enum timeline_format format)
{
	struct timeline_source source = {query_scratch, reader};
	struct timeline timeline;
	enum timeline_values values = format == TIMELINE_JSON ? VALUES_WHOLE : VALUES_NONE;
	int code = timeline_load(source, SIMULATION_INSTANCE, values, &timeline);
	if (code == 0)
		code = timeline_mark_critical_path(source, &timeline);
	if (code == 0) {
		timeline.end_ms = timeline.finished_ms != 0 ? timeline.finished_ms : outcome->end_ms;
		timeline_print(&timeline, format);
		code = strcmp(timeline.state, "completed") == 0 ? EXIT_DONE : EXIT_FAILED;
	}
	fflush(stdout);
	if (outcome->stopped != NULL)
		print_error("the simulation stopped before the workflow finished: %s", outcome->stopped);
	timeline_finish(&timeline);
	return code;
}

struct simulation_request {
	const struct simulation_options *options;
	enum timeline_format format;
};

static int simulate(struct context *context, struct catalog *catalog, const char *path, const void *data)
{
	const struct simulation_request *request = data;
	struct query_reader *reader = NULL;
	struct simulation_outcome outcome = {0};
	struct buffer diagnostics = BUFFER_EMPTY;
	int code = simulation_run(catalog, request->options, &outcome, &diagnostics, &context->error);
	fputs(buffer_string(&diagnostics), stderr);
	if (code == 0)
		code = query_reader_open(path, &reader, &context->error);
	int exit_code = code == 0 ? print_outcome(reader, &outcome, request->format) : report(context);
	if (reader != NULL)
		query_reader_close(reader);
	buffer_finish(&diagnostics);
	return exit_code;
}

int with_scratch_catalog(struct context *context,
                         int (*work)(struct context *context, struct catalog *catalog, const char *path,
                                     const void *data),
                         const void *data)
{
	const char *parent = getenv("TMPDIR");
	char *directory = mem_format("%s/clusterd-simulation.XXXXXX",
	                             parent != NULL && parent[0] != '\0' ? parent : "/tmp");
	int code = EXIT_FAILED;
	if (mkdtemp(directory) != NULL) {
		struct catalog *catalog = NULL;
		char *path = mem_format("%s/catalog.db", directory);
		code = catalog_open_scratch(path, &catalog, &context->error) == 0 ? work(context, catalog, path, data)
		                                                                  : report(context);
		if (catalog != NULL)
			catalog_close(catalog);
		mem_free(path);
		file_remove_tree(directory);
	} else {
		print_error("cannot create %s: %s; set TMPDIR to a writable directory", directory, strerror(errno));
	}
	mem_free(directory);
	return code;
}

int run_workflow_simulate(struct context *context, const struct arguments *arguments)
{
	struct simulation_rule *rules = mem_array((size_t)arguments->given_count, sizeof *rules);
	struct simulation_options options;
	struct buffer text = BUFFER_EMPTY;
	enum timeline_format format;
	int code = timeline_format_of(context, arguments, &format) && read_options(arguments, rules, &options)
	                   ? 0
	                   : EXIT_USAGE;
	if (code == 0 && read_source_file(arguments->values[0], REGISTRY_SOURCE_SIZE_MAX, &text, &context->error) != 0)
		code = report(context);
	if (code == 0) {
		const struct source_file file = {.path = slice_of(arguments->values[0]), .text = buffer_slice(&text)};
		options.files = &file;
		options.file_count = 1;
		code = with_scratch_catalog(context, simulate, &(struct simulation_request){&options, format});
	}
	buffer_finish(&text);
	mem_free(rules);
	return code;
}
