/* Runs other programs, other commands of clusterctl, and queries for the `compose` commands. */
#include "compose.h"

#include "base/json.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>

int compose_run_program(struct compose *compose, struct program_call call)
{
	call.in_foreground = true;
	call.orphan_signal = SIGTERM; /* a builder can then clean up */
	call.output_max = COMPOSE_SIZE_MAX;
	return program_run(&call, &compose->context->error);
}

int compose_run_command(struct compose *compose, const char *words, struct compose_words values, const char *flag,
                        const char *flag_text, struct compose_words rest)
{
	const char *flags[FLAGS_MAX] = {NULL};
	size_t index = 0;
	while (index < command_count() && strcmp(command_at(index)->words, words) != 0)
		index++;
	assert(index < command_count());
	const struct command_line *command = command_at(index);
	if (flag != NULL)
		flags[flag_index(command->flags, flag)] = flag_text;
	return command->run(compose->context, &(struct arguments){.command = command,
	                                                          .flags = flags,
	                                                          .values = values.all,
	                                                          .value_count = (int)values.count,
	                                                          .rest = rest.all,
	                                                          .rest_count = (int)rest.count});
}

int compose_query(struct compose *compose, const char *sql, const char *parameter, struct compose_words *ret_cells)
{
	const char *parameters[] = {compose->name, parameter};
	struct buffer text = BUFFER_EMPTY;
	struct json_iterator rows;
	struct json_iterator cells;
	struct slice key;
	struct slice row;
	struct slice cell;
	struct reply reply;
	*ret_cells = (struct compose_words){0};
	int code = ask_query(compose->context, sql, parameters, parameter != NULL ? 2 : 1, &reply);
	if (code != 0)
		return code;
	for (json_iterate(&rows, reply.payload); json_next(&rows, &key, &row);) {
		for (json_iterate(&cells, row); json_next(&cells, &key, &cell);) {
			buffer_clear(&text);
			if (json_kind(cell) == JSON_STRING)
				json_unquote(&text, cell);
			else if (json_kind(cell) != JSON_NULL)
				buffer_append_slice(&text, cell);
			compose_words_add(ret_cells, &compose->arena,
			                  arena_string(&compose->arena, slice_of(buffer_string(&text))));
		}
	}
	buffer_finish(&text);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* A job that has ended meanwhile needs no stop. */
int compose_stop_job(struct compose *compose, const char *id)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__StopJob body = CLUSTERD__WIRE__STOP_JOB__INIT;
	struct context *context = compose->context;
	struct reply reply;
	body.job = strtoull(id, NULL, 10);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
	request.stop_job = &body;
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	if (code == 0)
		reply_finish(&reply);
	return code == 0 || code == ERR_CONFLICT ? EXIT_DONE : report(context);
}

int compose_pause(struct compose *compose, msec start)
{
	struct context *context = compose->context;
	msec waited = client_clock(context->client) - start;
	if (context->timeout_given && waited >= context->timeout) {
		fprintf(stderr,
		        "clusterctl: timed out; the cluster continues in the background\nSee: clusterctl compose ps\n");
		return EXIT_TIME;
	}
	client_idle(context->client, client_clock(context->client) + COMPOSE_POLL_MS + msec_earlier(waited / 50, 450));
	return EXIT_DONE;
}
