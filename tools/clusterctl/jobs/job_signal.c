/* `job signal` sends a signal to the command of each running task of a job. */
#include "ask.h"
#include "jobs/job_query.h"

#include "queries/personal_tasks.h"

#include <signal.h>
#include <string.h>
#include <strings.h>

int signal_named(const char *word)
{
	const char *name = word + (strncasecmp(word, "SIG", 3) == 0 ? 3 : 0);
	long long number = 0;
	for (int i = 1; i < NSIG; i++) {
		if (sigabbrev_np(i) != NULL && strcasecmp(sigabbrev_np(i), name) == 0)
			number = i;
	}
	return number != 0 || json_integer(slice_of(word), 1, NSIG - 1, &number) == 0 ? (int)number : 0;
}

bool parse_signal(const char *word, int *ret_number)
{
	if ((*ret_number = signal_named(word)) == 0)
		return FAIL_WITH(false, "there is no signal %s; give a name such as HUP, or a number", word);
	return true;
}

/* A node that fails does not keep the signal from the tasks on other nodes. */
static int signal_tasks(struct context *context, struct slice rows, int number)
{
	int code = 0;
	JSON_EACH (row, rows) {
		Clusterd__Wire__TaskControl body = {.allocation = (uint64_t)cell_number(row, 0),
		                                    .node = (uint64_t)cell_number(row, 1),
		                                    .signal = (uint32_t)number};
		if (try_ask(context, REQUEST_WITH(signal_task, &body), NULL) != 0) {
			error_prefix(&context->error, "cannot signal task %lld", cell_number(row, 2));
			code = report(context);
		}
	}
	return code;
}

int run_job_signal(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0], *task = flag_or(arguments, "--task", "");
	struct job_ref job;
	struct slice rows;
	uint64_t index;
	int number;
	if (!parse_signal(arguments->values[1], &number) || !flag_number(arguments, "--task", &index))
		return EXIT_USAGE;
	int code = find_job(context, name, &job);
	code = code != 0 ? code : ask_json(context, SQL(TASKS_TO_SIGNAL, job.text, task), &rows);
	if (code == 0 && json_count(rows) == 0)
		return FAIL_WITH(EXIT_FAILED, "job %s has no running task%s%s\nSee: clusterctl job status %s", name,
		                 task[0] != '\0' ? " " : "", task, name);
	return code != 0 ? code : signal_tasks(context, rows, number);
}
