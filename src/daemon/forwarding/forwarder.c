/* Runs the rounds of log forwarding, and reports failures and losses. In a round the thread surveys the logs, sends
 * batches for a bounded time, and saves its positions. */
#include "daemon/forwarding/forwarder.h"

#include "base/memory.h"
#include "daemon/forwarding/sources.h"
#include "net/jobs_watch.h"
#include "os/clock.h"
#include "records/node_faults.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>

#define ROUND_MS 250
#define SENDING_MS 500 /* after which a round begins no other batch */
#define GRACE_MS 3000  /* longer than the time between two surveys */
#define RETRY_MS 1000
#define STALL_MS 10000       /* a receiver that takes no batch for so long is reported */
#define LOSS_REPORT_MS 10000 /* between two warnings about losses */
#define LOSS_FAULT_MS 600000 /* so long a loss remains a problem */

struct log_forwarder {
	struct job job;
	struct loop *loop;
	const struct step_logs *steps;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *timer;
	atomic_bool stopping;
	struct error reported; /* code 0: forwarding works */
	struct log_loss reported_loss;
	msec loss_reported_at; /* 0: never */
	msec progress_at;
	/* These belong to the thread during a round. */
	struct log_sources *sources;
	struct log_sink *sink;
	struct open_steps open;
	struct error result;
	bool delivered; /* the receiver has taken a batch */
	bool caught_up; /* nothing was left to send */
};

bool log_forwarder_wanted(const struct config *config)
{
	return config->log_syslog != NULL || config->log_command != NULL;
}

msec log_forwarder_grace(const struct config *config)
{
	return log_forwarder_wanted(config) ? GRACE_MS : 0;
}

/* A batch that is left from the last round is the only one of this round, so that the positions can be saved. */
static void run_round(struct job *job)
{
	struct log_forwarder *forwarder = (struct log_forwarder *)job;
	struct error *result = &forwarder->result;
	*result = (struct error){0};
	forwarder->delivered = forwarder->caught_up = false;
	log_sources_survey(forwarder->sources, &forwarder->open);
	msec end = log_sink_size(forwarder->sink) == 0 ? monotonic_ms() + SENDING_MS : 0;
	do {
		if (log_sink_size(forwarder->sink) == 0)
			log_sources_fill(forwarder->sources, forwarder->sink);
		forwarder->caught_up = log_sink_size(forwarder->sink) == 0;
		result->code = log_sink_flush(forwarder->sink, result);
		forwarder->delivered |= result->code == 0;
	} while (result->code == 0 && !forwarder->caught_up && !forwarder->stopping && monotonic_ms() < end);
	if (result->code == 0)
		result->code = log_sources_save(forwarder->sources, result);
}

static void report_loss(struct log_forwarder *forwarder, msec now)
{
	struct log_loss loss = log_sources_loss(forwarder->sources);
	bool too_soon = forwarder->loss_reported_at != 0 && now - forwarder->loss_reported_at < LOSS_REPORT_MS;
	if (loss.bytes == forwarder->reported_loss.bytes || (too_soon && !forwarder->stopping))
		return;
	log_write(LOG_WARNING, "logs",
	          "%" PRIu64 " bytes of output (at least %" PRIu64
	          " lines) were deleted before they could be forwarded",
	          loss.bytes - forwarder->reported_loss.bytes, loss.lines - forwarder->reported_loss.lines);
	forwarder->reported_loss = loss;
	forwarder->loss_reported_at = now;
}

static void report_result(struct log_forwarder *forwarder, msec now)
{
	const struct error *result = &forwarder->result;
	if (forwarder->delivered)
		forwarder->progress_at = now;
	if (result->code == ERR_BUSY && now - forwarder->progress_at < STALL_MS)
		return;
	if (result->code != 0 && strcmp(result->text, forwarder->reported.text) != 0)
		log_write(LOG_WARNING, "logs", "cannot forward logs, and will keep trying: %s", result->text);
	if (result->code == 0 && forwarder->reported.code != 0)
		log_write(LOG_INFO, "logs", "logs are being forwarded again");
	forwarder->reported = *result;
}

static void end_round(struct job *job)
{
	struct log_forwarder *forwarder = (struct log_forwarder *)job;
	msec now = loop_now(forwarder->loop);
	msec pause = forwarder->caught_up ? ROUND_MS : 0;
	report_loss(forwarder, now);
	report_result(forwarder, now);
	loop_timer_set(forwarder->timer, now + (forwarder->result.code == ERR_IO ? RETRY_MS : pause));
}

static void begin_round(void *context)
{
	struct log_forwarder *forwarder = context;
	struct open_steps *open = &forwarder->open;
	size_t count;
	const struct step_log_entry *entries = step_logs_list(forwarder->steps, &count);
	open->count = 0;
	for (size_t i = 0; i < count; i++) {
		open->last = entries[i].id;
		if (entries[i].open) {
			mem_grow(open->ids, open->capacity, open->count + 1);
			open->ids[open->count++] = entries[i].id;
		}
	}
	jobs_give(forwarder->jobs, &forwarder->job);
}

int log_forwarder_create(struct loop *loop, const struct config *config, const struct step_logs *steps,
                         struct log_forwarder **ret_forwarder, struct error *error)
{
	struct jobs *jobs;
	if (jobs_create("forward-logs", &jobs) != 0)
		return error_set(error, ERR_IO, "cannot start the thread that forwards logs");
	struct log_forwarder *forwarder = mem_alloc(sizeof *forwarder);
	*forwarder = (struct log_forwarder){
		.job = {.run = run_round, .done = end_round},
		.loop = loop,
		.steps = steps,
		.jobs = jobs,
		.watch = loop_watch_create(loop, jobs_descriptor(jobs), jobs_on_ready, jobs),
		.timer = loop_timer_create(loop, begin_round, forwarder),
		.progress_at = loop_now(loop),
		.sources = log_sources_create(config->data_dir, config->name),
		.sink = log_sink_create(config->log_syslog, config->log_command, config->name),
	};
	loop_watch_set(forwarder->watch, true, false);
	loop_timer_set(forwarder->timer, loop_now(loop));
	*ret_forwarder = forwarder;
	return 0;
}

void log_forwarder_destroy(struct log_forwarder *forwarder)
{
	if (forwarder == NULL)
		return;
	forwarder->stopping = true;
	loop_watch_destroy(forwarder->watch);
	jobs_destroy(forwarder->jobs);
	if (log_sink_size(forwarder->sink) != 0)
		log_sources_abandon_batch(forwarder->sources);
	report_loss(forwarder, loop_now(forwarder->loop));
	loop_timer_destroy(forwarder->timer);
	log_sink_destroy(forwarder->sink);
	log_sources_destroy(forwarder->sources);
	mem_free(forwarder->open.ids);
	mem_free(forwarder);
}

unsigned log_forwarder_faults(const struct log_forwarder *forwarder)
{
	if (forwarder == NULL)
		return 0;
	bool lost = forwarder->loss_reported_at != 0 &&
	            loop_now(forwarder->loop) - forwarder->loss_reported_at < LOSS_FAULT_MS;
	return (forwarder->reported.code != 0 ? FAULT_LOGS_STUCK : 0) | (lost ? FAULT_LOGS_DROPPED : 0);
}
