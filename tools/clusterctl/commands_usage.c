/* The commands that show what uses the nodes: `top` for what was measured, and `workload` for what is reserved or asked for. */
#include "ask.h"
#include "jobs/job_query.h"
#include "parse_time.h"

#include "base/json_writer.h"
#include "os/clock.h"
#include "queries/workload.h"

/* Columns that no row fills are not printed. */
static void print_table(struct slice rows, bool peaks)
{
	static const char *const shared[] = {"job", "node", "cpu", "memory", "disk", "version"};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (json_count(rows) == 0)
		return;
	putchar('\n');
	json_begin_array(&json, NULL);
	JSON_EACH (row, rows) {
		json_begin_object(&json, NULL);
		for (size_t i = 0; i < sizeof shared / sizeof *shared; i++)
			json_write_raw(&json, shared[i], json_get(row, shared[i]));
		json_write_raw(&json, "memory_kills", peaks ? json_get(row, "kills") : SLICE(""));
		json_write_raw(&json, "first_kill_ms", json_get(json_get(row, "first_kill"), "time_ms"));
		json_write_raw(&json, "killed_version", json_get(json_get(row, "first_kill"), "version"));
		json_end_object(&json);
	}
	json_end_array(&json);
	output_objects_report(OUTPUT_TABLE, buffer_slice(&text), stdout);
	buffer_finish(&text);
}

/* Returns the table that a word of kubectl stands for, or NULL. */
static const char *table_named(const char *word)
{
	static const char *const words[] = {"node", "nodes", "pod", "pods", "job", "jobs"};
	for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
		if (strcmp(word, words[i]) == 0)
			return i < 2 ? "nodes" : "jobs";
	}
	return NULL;
}

/* `only` names one table; NULL: both. */
static void print_response(const struct context *context, struct slice response, bool peaks, const char *only)
{
	struct buffer text = BUFFER_EMPTY;
	if (context->form == OUTPUT_TABLE) {
		printf("%s; CPU is in cores.\n", peaks ? "Peaks of the period" : "Present use");
		print_table(json_get(response, only != NULL ? only : "nodes"), peaks);
		if (only == NULL)
			print_table(json_get(response, "jobs"), peaks);
	} else {
		output_json(response, stdout);
	}
	JSON_EACH (node, json_get(response, "unavailable"))
		print_error("warning: node %s is not included, because it is down or busy", json_text(node, &text));
	if (json_get_number(response, "omitted") > 0)
		print_error("warning: the %lld rows with the least memory are left out; name a job or use --node",
		            json_get_number(response, "omitted"));
	buffer_finish(&text);
}

static int read_period(const struct arguments *arguments, Clusterd__Wire__ReadUsage *body)
{
	const char *since = flag_value(arguments, "--since");
	const char *until = flag_value(arguments, "--until");
	msec now = wall_ms();
	msec start = now;
	msec end = now;
	if ((since != NULL && !parse_time(since, now, &start)) || (until != NULL && !parse_time(until, now, &end)))
		return FAIL_WITH(EXIT_USAGE, "--since and --until take a duration such as 12h, or a time such as "
		                             "\"2026-03-01 14:30\" (UTC)");
	if ((since != NULL || until != NULL) && (since == NULL || start >= end))
		return FAIL_WITH(EXIT_USAGE, "the period needs a --since that is before its end");
	if (now - start > (msec)7 * 24 * 3600 * 1000)
		return FAIL_WITH(EXIT_USAGE, "usage is kept for 7 days; use a later --since");
	body->span_ms = (uint64_t)(end - start);
	body->until_ms = until != NULL ? (uint64_t)end : 0;
	return EXIT_DONE;
}

static int run_top(struct context *context, const struct arguments *arguments)
{
	const char *node = flag_value(arguments, "--node") != NULL ? flag_value(arguments, "--node") : "";
	const char *job = arguments->value_count > 0 ? arguments->values[0] : "";
	Clusterd__Wire__ReadUsage body = {.job = unconst(job), .node_name = unconst(node)};
	struct reply reply;
	if (!check_text(job, "the job") || !check_text(node, "the node"))
		return EXIT_USAGE;
	int code = read_period(arguments, &body);
	if (code == EXIT_DONE)
		code = ask(context, REQUEST_WITH(read_usage, &body), &reply);
	bool missing = code == EXIT_DONE && job[0] != '\0' && json_count(json_get(reply.payload, "jobs")) == 0;
	const char *only = missing ? table_named(job) : NULL;
	if (only != NULL) {
		reply_finish(&reply);
		body.job = unconst("");
		code = ask(context, REQUEST_WITH(read_usage, &body), &reply);
	}
	if (code != EXIT_DONE)
		return code;
	print_response(context, reply.payload, body.span_ms > 0, only);
	if (missing && only == NULL) {
		code = FAIL_WITH(EXIT_FAILED, "no task of a job named %s was running in %s", job,
		                 body.span_ms > 0 ? "this period" : "the last sample; one is taken every 10 s");
		tell_if_personal(context, job);
	}
	reply_finish(&reply);
	return code;
}

static int run_workload(struct context *context, const struct arguments *arguments)
{
	struct slice reasons, known, node = SLICE("");
	const char *word = flag_value(arguments, "--node");
	struct reply reply;
	const char *state = flag_or(arguments, "--state", "");
	if (state[0] != '\0' && strcmp(state, "running") != 0 && strcmp(state, "waiting") != 0)
		return FAIL_WITH(EXIT_USAGE, "--state must be running or waiting, not \"%s\"", state);
	int code = ask_json(context, REQUEST(explain_workload, ExplainWorkload, NO_FIELDS), &reasons);
	if (code == 0 && word != NULL && (code = ask_row(context, SQL(NODE_NAME_OF, word), &node)) == 0 &&
	    node.size == 0)
		return FAIL_WITH(EXIT_FAILED, "no node has the name or id %s; see `clusterctl node list`", word);
	if (code == 0 && arguments->value_count > 0 &&
	    (code = ask_row(context, SQL(WORK_IS_KNOWN, arguments->values[0]), &known)) == 0 && known.size == 0)
		return FAIL_WITH(EXIT_FAILED, "there is no job, process or workflow %s; see `clusterctl workload`",
		                 arguments->values[0]);
	const char *parameters[] = {reasons.data,
	                            arguments->value_count > 0 ? arguments->values[0] : "",
	                            state,
	                            flag_or(arguments, "--started-by", ""),
	                            cell_text(context, node, 0),
	                            flag_or(arguments, "--owner", "")};
	if (code == 0)
		code = ask_query(context, context->form == OUTPUT_TABLE ? WORKLOAD_TABLE : WORKLOAD_JSON, parameters, 6,
		                 &reply);
	if (code != 0)
		return code;
	output_keep_cells_whole();
	if (reply.response->rows->truncated)
		code = FAIL_WITH(EXIT_FAILED, "the list is too long; select a part of it by a name, --state, --owner, "
		                              "--started-by or --node");
	else if (context->form == OUTPUT_TABLE)
		output_report(context->form, &reply, stdout);
	else
		output_array(context->form, slice_of(cell_text(context, json_at(reply.payload, 0), 0)), stdout);
	reply_finish(&reply);
	return code;
}

/* clang-format off */
static const struct command_line commands[] = {
	{
		.words = "workload",
		.usage = "[JOB|PROCESS|WORKFLOW]",
		.summary = "list the tasks and steps that run or wait, with their resources, who started them and why they wait",
		.example = "clusterctl workload --state waiting",
		.values_max = 1,
		.flags = {
			{"--state", NULL, "STATE", "only running or only waiting work"},
			{"--owner", NULL, "OWNER", "only the work of this Unix user or token"},
			{"--started-by", NULL, "TOKEN", "only what this token started; `local` is the Unix socket"},
			{"--node", NULL, "NAME", "only what runs on this node"},
		},
		.run = run_workload,
	},
	{
		.words = "top",
		.usage = "[JOB]",
		.summary = "list the CPU, memory and disk that nodes and jobs use, now or at their peak, the most memory first",
		.example = "clusterctl top --since 12h",
		.values_max = 1,
		.flags = {
			{"--since", NULL, "TIME", "show peaks and kills for memory since then, such as 12h; at most 7d"},
			{"--until", NULL, "TIME", "the end of that period (default: now)"},
			{"--node", NULL, "NAME", "only this node"},
		},
		.run = run_top,
	},
};
/* clang-format on */

const struct command_topic commands_usage = {"Usage", commands, sizeof commands / sizeof commands[0]};
