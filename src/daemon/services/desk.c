#include "daemon/services/desk.h"

#include "base/memory.h"
#include "executor/tasks/task_lines.h"
#include "executor/tasks/task_usage.h"
#include "net/jobs_watch.h"
#include "process/output_log.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

struct desk {
	struct allocations *allocations;
	desk_answer *answer;
	void *context;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct jobs *meter; /* measuring tasks takes long, so it has its own thread; NULL until it is needed */
	struct loop_watch *meter_watch;
	struct loop *loop;
	unsigned waiting;
};

/* A request on its way through the thread. */
struct errand {
	struct job job;
	struct desk *desk;
	uint64_t connection;
	uint32_t stream;
	int code;
	struct error error;
	/* Output: what is asked for, and what there is. */
	uint64_t allocation;
	bool standard_error;
	int64_t offset;
	uint32_t size;
	char path[PATH_MAX];
	bool over;   /* the task has ended */
	bool at_end;
	uint64_t begin;
	int command; /* the process whose descendants are listed */
	struct buffer bytes;
	Clusterd__Wire__LineFilter filter; /* it applies if it has a `text`, which is the errand's own */
	Clusterd__Wire__LineProgress progress;
};

int desk_create(struct loop *loop, struct allocations *allocations, desk_answer *answer, void *context,
                struct desk **ret_desk, struct error *error)
{
	struct desk *desk = mem_zero(sizeof *desk);
	desk->allocations = allocations;
	desk->loop = loop;
	desk->answer = answer;
	desk->context = context;
	int code = jobs_create("desk", &desk->jobs);
	if (code != 0) {
		desk_destroy(desk);
		return error_set(error, code, "cannot start the task log thread");
	}
	desk->watch = jobs_watch(loop, desk->jobs);
	*ret_desk = desk;
	return 0;
}

static void errand_destroy(struct errand *errand)
{
	buffer_finish(&errand->bytes);
	mem_free(errand->filter.text);
	mem_free(errand);
}

static void errand_drop(struct job *job)
{
	errand_destroy((struct errand *)job);
}

void desk_destroy(struct desk *desk)
{
	if (desk == NULL)
		return;
	loop_watch_destroy(desk->watch);
	if (desk->jobs != NULL)
		jobs_abandon(desk->jobs, errand_drop);
	loop_watch_destroy(desk->meter_watch);
	if (desk->meter != NULL)
		jobs_abandon(desk->meter, errand_drop);
	mem_free(desk);
}

static struct errand *errand_create(struct desk *desk, uint64_t connection, uint32_t stream, void (*run)(struct job *),
                                    void (*done)(struct job *))
{
	struct errand *errand = mem_zero(sizeof *errand);
	errand->job.run = run;
	errand->job.done = done;
	errand->desk = desk;
	errand->connection = connection;
	errand->stream = stream;
	return errand;
}

static void send(struct desk *desk, struct errand *errand)
{
	desk->waiting++;
	jobs_give(desk->jobs, &errand->job);
}

static void answer_error(const struct errand *errand)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = errand->code;
	error.text = (char *)(uintptr_t)errand->error.text;
	response.error = &error;
	errand->desk->answer(errand->desk->context, errand->connection, errand->stream, &response, SLICE(""));
}

/* --- what tasks have written --------------------------------------------------------------------------------------- */

static int find_output(struct errand *errand)
{
	return allocations_find_output(errand->desk->allocations, errand->allocation, errand->path, sizeof errand->path,
	                               &errand->over, &errand->error);
}

static void output_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	if (errand->code == 0)
		errand->code = output_log_read(errand->path, errand->standard_error ? "stderr" : "stdout", errand->offset,
		                               errand->size, &errand->bytes, &errand->begin, &errand->at_end,
		                               &errand->error);
}

static void lines_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	errand->filter.flush |= errand->over;
	errand->begin = errand->offset > 0 ? (uint64_t)errand->offset : 0;
	buffer_clear(&errand->bytes);
	if (errand->code == 0)
		errand->code = task_lines_read(errand->path, errand->standard_error ? "stderr" : "stdout", &errand->filter,
		                               errand->size, &errand->begin, &errand->bytes, &errand->progress, &errand->error);
	errand->at_end = errand->progress.next >= errand->progress.end;
}

/* Its directory went elsewhere meanwhile, when its end was acknowledged: it is looked for there. */
static bool has_moved(struct errand *errand)
{
	char before[PATH_MAX];
	memcpy(before, errand->path, sizeof before);
	return errand->code == ERR_NOT_FOUND && find_output(errand) == 0 && strcmp(before, errand->path) != 0;
}

static void output_done(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	struct desk *desk = errand->desk;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Output body = CLUSTERD__WIRE__OUTPUT__INIT;
	desk->waiting--;
	if (has_moved(errand)) {
		errand->code = 0;
		send(desk, errand);
		return;
	}
	errand->progress.gone = errand->filter.text != NULL && errand->code == ERR_NOT_FOUND;
	if (errand->code != 0 && !errand->progress.gone) {
		answer_error(errand);
	} else {
		body.lines = errand->filter.text != NULL ? &errand->progress : NULL;
		body.offset = errand->begin;
		body.ended = errand->over && errand->at_end;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_OUTPUT;
		response.output = &body;
		desk->answer(desk->context, errand->connection, errand->stream, &response, buffer_slice(&errand->bytes));
	}
	errand_destroy(errand);
}

static void read_output(struct desk *desk, uint64_t connection, uint32_t stream, const Clusterd__Wire__ReadOutput *body)
{
	struct errand *errand = errand_create(desk, connection, stream, output_run, output_done);
	errand->allocation = body->allocation;
	errand->standard_error = body->standard_error != 0;
	errand->offset = body->offset < 0 ? -1 : body->offset;
	errand->size = body->size < DESK_PIECE_MAX ? body->size : DESK_PIECE_MAX;
	if (body->lines != NULL) {
		errand->job.run = lines_run;
		errand->filter = *body->lines;
		errand->filter.text = mem_string(body->lines->text);
		clusterd__wire__line_progress__init(&errand->progress);
	}
	errand->code = find_output(errand);
	send(desk, errand);
}

/* --- what tasks use ------------------------------------------------------------------------------------------------ */

static void usage_run(struct job *job)
{
	task_usage_measure(&((struct errand *)job)->bytes);
}

static void prepared_run(struct job *job)
{
	task_prepared_measure(&((struct errand *)job)->bytes);
}

static void processes_run(struct job *job)
{
	task_list_processes(((struct errand *)job)->command, &((struct errand *)job)->bytes);
}

static int read_usage(struct desk *desk, uint64_t connection, uint32_t stream, const Clusterd__Wire__ReadOutput *body)
{
	bool of_tasks = body->usage_of_job != 0;
	if (desk->meter == NULL) {
		if (jobs_create("meter", &desk->meter) != 0)
			return ERR_BUSY;
		desk->meter_watch = jobs_watch(desk->loop, desk->meter);
	}
	struct errand *errand = errand_create(desk, connection, stream, of_tasks ? usage_run : prepared_run, output_done);
	if (of_tasks)
		task_usage_prepare(desk->allocations, body->usage_of_job, &errand->bytes);
	else
		task_prepared_locate(desk->allocations, body->prepared_of_job, &errand->bytes);
	desk->waiting++;
	jobs_give(desk->meter, &errand->job);
	return 0;
}

/* --- the door ------------------------------------------------------------------------------------------------------ */

static void nothing_run(struct job *job)
{
	(void)job;
}

int desk_ask(struct desk *desk, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
             struct slice payload)
{
	(void)payload;
	if (desk->waiting >= DESK_QUEUE_MAX)
		return ERR_BUSY;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT) {
		const Clusterd__Wire__ReadOutput *body = request->read_output;
		if (body->allocation == 0 && (body->usage_of_job != 0 || body->prepared_of_job[0] != '\0'))
			return read_usage(desk, connection, stream, body);
		read_output(desk, connection, stream, request->read_output);
		return 0;
	}
	bool lists = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_LIST_PROCESSES;
	struct errand *errand = errand_create(desk, connection, stream, lists ? processes_run : nothing_run, output_done);
	if (lists)
		errand->command = task_process(desk->allocations, request->list_processes->allocation);
	else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_SIGNAL_TASK)
		errand->code = task_signal(desk->allocations, request->signal_task->allocation,
		                           (int)request->signal_task->signal, request->signal_task->grace_ms, &errand->error);
	else
		errand->code = error_set(&errand->error, ERR_UNSUPPORTED, "this node does not support this request");
	send(desk, errand);
	return 0;
}
