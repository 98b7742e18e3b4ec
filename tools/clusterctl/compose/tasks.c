/* `compose kill`, `top` and `wait`, which are about the present tasks of services. */
#include "compose.h"

#include "jobs/job_query.h"
#include "ask.h"
#include "base/json_writer.h"

#include <signal.h>
#include <stdlib.h>

/* Sends the request to each running task, and prints the processes that the answers list. */
static int ask_tasks(struct compose *compose, Clusterd__Wire__Request *request, Clusterd__Wire__TaskControl *body)
{
	struct buffer rows = BUFFER_EMPTY;
	struct compose_words cells;
	struct reply reply;
	int code = compose_query(compose, PROJECT_RUNNING_TASKS, compose_join(compose, compose->named), &cells);
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < cells.count; i += 4) {
		if (compose->arguments->command->run == run_compose_control && strchr(cells.all[i + 2], '(') != NULL)
			continue; /* `stop` and `restart` leave the tasks of `run` alone */
		body->allocation = strtoull(cells.all[i], NULL, 10);
		body->node = strtoull(cells.all[i + 1], NULL, 10);
		if (try_ask(compose->context, request, &reply) != 0) {
			error_prefix(&compose->context->error, "the node of %s must answer", cells.all[i + 2]);
			code = report(compose->context);
			continue;
		}
		JSON_EACH (process, json_check(reply.payload, NULL) == 0 ? reply.payload : SLICE("[]")) {
			json_begin_object(&json, NULL);
			json_write_string(&json, "service", cells.all[i + 2]);
			json_write_raw(&json, "task", slice_of(cells.all[i + 3]));
			buffer_format(&rows, ",%.*s", (int)process.size - 2, process.data + 1);
			json_end_object(&json);
		}
		reply_finish(&reply);
	}
	json_end_array(&json);
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_LIST_PROCESSES)
		output_objects(compose->context->form, buffer_slice(&rows), stdout);
	buffer_finish(&rows);
	return code;
}

static int top(struct compose *compose)
{
	Clusterd__Wire__TaskControl body = {0};
	int code = compose_find_named(compose);
	return code != EXIT_DONE ? code : ask_tasks(compose, REQUEST_WITH(list_processes, &body), &body);
}
COMPOSE_HANDLER(top)

int compose_signal(struct compose *compose, int number)
{
	msec grace = -1;
	int code = compose_read_seconds(compose, "--stop-timeout", &grace);
	Clusterd__Wire__TaskControl body = {.signal = (uint32_t)number, .grace_ms = (uint32_t)grace};
	if (code != EXIT_DONE || (number == 0 && grace < 0))
		return code;
	code = number == 0 ? compose_find_named(compose) : code; /* A grace period would outlast a refused command. */
	return code != EXIT_DONE ? code : ask_tasks(compose, REQUEST_WITH(signal_task, &body), &body);
}

/* As under Docker, a service that has got SIGKILL is not restarted. */
static int send_signal(struct compose *compose)
{
	const char *name = GIVEN(compose, "--signal") ? compose_option(compose, "--signal") : "KILL";
	int number;
	if (!parse_signal(name, &number))
		return EXIT_USAGE;
	int code = compose_find_named(compose);
	if (code == EXIT_DONE && (code = compose_spare_orphans(compose)) == EXIT_DONE)
		code = compose_signal(compose, number);
	return code == EXIT_DONE && number == SIGKILL ? compose_change(compose, PROJECT_STOP, compose->named, 0) : code;
}
COMPOSE_HANDLER(send_signal)

static int await_exit(struct compose *compose)
{
	struct compose_words tasks = {0};
	struct compose_words cells = {0};
	int status = 0;
	int code = compose_find_named(compose);
	if (code != EXIT_DONE || (code = compose_query(compose, PROJECT_NEWEST_TASKS,
	                                               compose_join(compose, compose->named), &tasks)) != EXIT_DONE)
		return code;
	struct waiting waiting = COMPOSE_WAITING(compose);
	for (size_t i = 0; i < tasks.count && code == EXIT_DONE; i += cells.count > 0) {
		if ((code = compose_cells(compose, SQL(ALLOCATION_EXIT, tasks.all[i]), &cells)) == EXIT_DONE &&
		    cells.count == 0)
			code = compose_pause(compose, &waiting);
		status = status == 0 && cells.count > 0 ? (int)strtol(cells.all[0], NULL, 10) : status;
	}
	if (tasks.count == 0)
		return FAIL_WITH(EXIT_FAILED, "there is no task to wait for; see `clusterctl compose ps`");
	if (code == EXIT_DONE && GIVEN(compose, "--down-project"))
		code = compose_change(compose, PROJECT_DOWN, (struct compose_words){0}, 0);
	return code != EXIT_DONE ? code : status;
}
COMPOSE_HANDLER(await_exit)
