/* Runs other programs, other commands of clusterctl, and queries for the `compose` commands. */
#include "compose.h"

#include "ask.h"

#include <signal.h>
#include <stdlib.h>

int compose_run_program(struct compose *compose, struct program_call call)
{
	call.in_foreground = true;
	call.orphan_signal = SIGTERM; /* a builder can then clean up */
	call.output_max = COMPOSE_SIZE_MAX;
	return program_run(&call, &compose->context->error);
}

int compose_cells(struct compose *compose, Clusterd__Wire__Request *query, struct compose_words *ret_cells)
{
	struct reply reply;
	*ret_cells = (struct compose_words){0};
	int code = ask(compose->context, query, &reply);
	if (code != 0)
		return code;
	JSON_EACH (row, reply.payload) {
		JSON_EACH (cell, row)
			compose_words_add(ret_cells, &compose->arena,
			                  json_kind(cell) == JSON_STRING ? json_keep(&compose->arena, cell)
			                  : json_kind(cell) == JSON_NULL ? ""
			                                                 : arena_string(&compose->arena, cell));
	}
	reply_finish(&reply);
	return EXIT_DONE;
}

int compose_query(struct compose *compose, const char *sql, const char *parameter, struct compose_words *ret_cells)
{
	return compose_cells(compose, parameter != NULL ? SQL(sql, compose->name, parameter) : SQL(sql, compose->name),
	                     ret_cells);
}

void compose_add_pair(struct compose *compose, struct compose_words *pairs, const char *key, const char *value)
{
	compose_words_add(pairs, &compose->arena, arena_string(&compose->arena, slice_of(key)));
	compose_words_add(pairs, &compose->arena, value);
}

const char *compose_join(struct compose *compose, struct compose_words words)
{
	const char *text = "";
	for (size_t i = 0; i < words.count; i++)
		text = compose_format(&compose->arena, "%s %s ", text, words.all[i]);
	return text;
}

const char *compose_option(const struct compose *compose, const char *name)
{
	for (int i = compose->arguments->given_count; i-- > 0;) {
		if (strcmp(compose->arguments->given[i].flag->name, name) == 0)
			return compose->arguments->given[i].value;
	}
	return NULL;
}

int compose_read_seconds(const struct compose *compose, const char *option, msec *ret_time)
{
	const char *text = compose_option(compose, option);
	long long seconds = 0;
	if (text != NULL && json_integer(slice_of(text), 0, 86400, &seconds) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s takes a number of seconds from 0 to 86400", option);
	*ret_time = text != NULL ? seconds * 1000 : *ret_time;
	return EXIT_DONE;
}

/* A job that has ended meanwhile needs no stop. */
int compose_stop_job(struct compose *compose, const char *id)
{
	int code = try_ask(compose->context, REQUEST(stop_job, StopJob, .job = strtoull(id, NULL, 10)), NULL);
	return code == 0 || code == ERR_CONFLICT ? EXIT_DONE : report(compose->context);
}

int compose_pause(struct compose *compose, struct waiting *waiting)
{
	if (compose->wait_limit > 0 && waiting_time(waiting) >= compose->wait_limit)
		return FAIL_WITH(EXIT_FAILED, "the services are not ready within --wait-timeout; see `compose ps`");
	return wait_more(waiting, compose->is_applied
	                                  ? "the cluster continues in the background"
	                                  : "the cluster continues in the background\nSee: clusterctl compose ps");
}
