/* See hold_review.h. A review takes the holds of the tasks, and then those of the steps. For each batch of them, a thread
 * measures the new results, and one query follows. */
#include "daemon/storage/hold_review.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "daemon/storage/freed_space.h"
#include "net/jobs_watch.h"
#include "records/node_faults.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#define BATCH_SIZE 500
#define BATCH_PAUSE_MS 200
#define REVIEW_PAUSE_MS 5000
#define QUERY_TIMEOUT_MS 5000

/* ?1 is an array of [instance, ref, attempt] for steps, and of [0, allocation] for tasks. The result has the indexes of
 * those that are gone, or that a later attempt has followed. The low 16 bits of the column `attempt` are its number. */
static const char ended_holds_sql[] =
	"SELECT h.key FROM json_each(?1) AS h WHERE NOT iif(h.value ->> 0,"
	" EXISTS (SELECT 1 FROM pi_instance WHERE id = h.value ->> 0) AND NOT EXISTS (SELECT 1 FROM pi_call"
	"  WHERE instance = h.value ->> 0 AND ref = h.value ->> 1 AND attempt & 65535 > h.value ->> 2),"
	" EXISTS (SELECT 1 FROM allocation AS a WHERE a.id = h.value ->> 1 AND NOT EXISTS (SELECT 1 FROM allocation"
	"  WHERE job = a.job AND task = a.task AND id > a.id)))";

enum { OF_TASKS, OF_STEPS, RETENTION_COUNT };

struct hold_review {
	struct loop *loop;
	struct node *node;
	const char *data_directory;
	struct retention *retentions[RETENTION_COUNT];
	struct loop_timer *timer;
	struct jobs *thread; /* NULL until it is needed */
	struct loop_watch *watch;
	size_t current;               /* the index of the retention that is being reviewed */
	struct held_directory *holds; /* a copy of its holds; NULL between two reviews */
	size_t count, first, end;     /* The batch is from `first` to `end`. */
	uint32_t stream;              /* of the last query */
	bool hurries;
	struct kept_results results;
};

/* The thread uses nothing else, because it is abandoned if the disk hangs. */
struct measurement {
	struct job job; /* first */
	struct hold_review *review;
	char *paths[BATCH_SIZE]; /* NULL: that directory needs no measuring */
	uint64_t bytes[BATCH_SIZE];
};

static void continue_after(struct hold_review *review, msec pause)
{
	loop_timer_set(review->timer, loop_now(review->loop) + pause);
}

/* The timer ends the wait for an answer. */
static void ask(struct hold_review *review)
{
	struct buffer list = BUFFER_EMPTY;
	for (size_t i = review->first; i < review->end; i++) {
		const struct retention_hold *hold = &review->holds[i].hold;
		buffer_append_char(&list, i == review->first ? '[' : ',');
		if (hold->kind == HOLD_STEP_FAILURE)
			buffer_format(&list, "[%" PRIu64 ",%u,%u]", hold->owner, hold->ref, hold->attempt);
		else
			buffer_format(&list, "[0,%" PRIu64 "]", review->holds[i].id);
	}
	buffer_append_char(&list, ']');
	char *parameters[] = {(char *)(uintptr_t)buffer_string(&list)};
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Query query = CLUSTERD__WIRE__QUERY__INIT;
	query.sql = (char *)(uintptr_t)ended_holds_sql;
	query.parameters = parameters;
	query.n_parameters = 1;
	query.row_limit = BATCH_SIZE;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request.query = &query;
	request.timeout_ms = QUERY_TIMEOUT_MS;
	review->stream = review->stream % INT32_MAX + 1;
	continue_after(review, QUERY_TIMEOUT_MS);
	node_request(review->node, HOLD_REVIEW_CONNECTION, review->stream, &request, SLICE(""));
	buffer_finish(&list);
}

void hold_review_answered(struct hold_review *review, uint32_t stream, const Clusterd__Wire__Response *response,
                          struct slice payload)
{
	if (review == NULL || stream != review->stream)
		return;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_ROWS && json_check(payload, NULL) == 0) {
		JSON_EACH (row, payload) {
			size_t index = (size_t)json_number(json_at(row, 0));
			if (index < review->end - review->first)
				retention_release(review->retentions[review->current],
				                  review->holds[review->first + index].id, loop_now(review->loop));
		}
	}
	continue_after(review, BATCH_PAUSE_MS);
}

static void measure(struct job *job)
{
	struct measurement *measurement = (struct measurement *)job;
	for (size_t i = 0; i < BATCH_SIZE; i++) {
		if (measurement->paths[i] != NULL)
			measurement->bytes[i] = 1 + freed_space_measure(measurement->paths[i]); /* 0 means unknown */
	}
}

static void drop_measurement(struct job *job)
{
	for (size_t i = 0; i < BATCH_SIZE; i++)
		mem_free(((struct measurement *)job)->paths[i]);
	mem_free(job);
}

static void take_measurement(struct job *job)
{
	const struct measurement *measurement = (struct measurement *)job;
	struct hold_review *review = measurement->review;
	for (size_t i = 0; i < BATCH_SIZE; i++) {
		if (measurement->paths[i] != NULL)
			retention_set_size(review->retentions[OF_TASKS], review->holds[review->first + i].id,
			                   measurement->bytes[i]);
	}
	drop_measurement(job);
	ask(review);
}

static void begin_batch(struct hold_review *review)
{
	struct measurement *measurement = mem_zero(sizeof *measurement);
	char path[PATH_MAX];
	bool has_any = false;
	measurement->job = (struct job){.run = measure, .done = take_measurement};
	measurement->review = review;
	review->end = review->count - review->first > BATCH_SIZE ? review->first + BATCH_SIZE : review->count;
	for (size_t i = review->first; i < review->end; i++) {
		const struct held_directory *held = &review->holds[i];
		if (held->hold.kind != HOLD_RESULTS || held->bytes != 0 ||
		    !retention_has(review->retentions[OF_TASKS], held->id, path, sizeof path))
			continue;
		measurement->paths[i - review->first] = mem_string(path);
		has_any = true;
	}
	if (has_any && review->thread == NULL && jobs_create("job-files", &review->thread) == 0)
		review->watch = jobs_watch(review->loop, review->thread);
	if (has_any && review->thread != NULL) {
		jobs_give(review->thread, &measurement->job);
		return;
	}
	drop_measurement(&measurement->job);
	ask(review);
}

static int compare_owners(const void *left, const void *right)
{
	const struct held_directory *a = left, *b = right;
	return (a->hold.owner > b->hold.owner) - (a->hold.owner < b->hold.owner);
}

static struct kept_results add_up(const struct retention *of_tasks)
{
	struct kept_results results = {0};
	size_t count;
	uint64_t of_job = 0;
	struct held_directory *holds = retention_list_holds(of_tasks, &count);
	qsort(holds, count, sizeof *holds, compare_owners);
	for (size_t i = 0; i < count; i++) {
		of_job = holds[i].bytes + (i > 0 && holds[i].hold.owner == holds[i - 1].hold.owner ? of_job : 0);
		results.bytes += holds[i].bytes;
		if (of_job > results.largest_bytes) {
			results.largest_job = holds[i].hold.owner;
			results.largest_bytes = of_job;
		}
	}
	mem_free(holds);
	return results;
}

static void report_results(struct hold_review *review)
{
	struct statvfs disk;
	struct buffer detail = BUFFER_EMPTY;
	struct kept_results results = review->results = add_up(review->retentions[OF_TASKS]);
	if (results.bytes > 0 && statvfs(review->data_directory, &disk) == 0 && disk.f_blocks > 0 &&
	    results.bytes >= (uint64_t)disk.f_blocks * disk.f_frsize / 10)
		buffer_format(&detail, "[%" PRIu64 ",%" PRIu64 ",%" PRIu64 "]", results.bytes >> 20,
		              results.largest_job, results.largest_bytes >> 20);
	node_set_fault_detail(review->node, KEY_JOB_FILES, buffer_string(&detail));
	buffer_finish(&detail);
}

static void take_holds(struct hold_review *review, size_t retention)
{
	mem_free(review->holds);
	review->current = retention;
	review->holds = retention_list_holds(review->retentions[retention], &review->count);
	review->first = 0;
}

static void on_time(void *context)
{
	struct hold_review *review = context;
	review->stream++; /* A late answer no longer fits the batch. */
	review->first = review->end;
	if (review->holds == NULL)
		take_holds(review, OF_TASKS);
	if (review->first == review->count && review->current == OF_TASKS) {
		report_results(review);
		take_holds(review, OF_STEPS);
	}
	if (review->first < review->count) {
		begin_batch(review);
		return;
	}
	mem_free(review->holds);
	review->holds = NULL;
	continue_after(review, review->hurries ? BATCH_PAUSE_MS : REVIEW_PAUSE_MS);
	review->hurries = false;
}

void hold_review_hurry(struct hold_review *review)
{
	review->hurries = review->holds != NULL;
	if (review->holds == NULL)
		continue_after(review, BATCH_PAUSE_MS);
}

struct kept_results hold_review_results(const struct hold_review *review)
{
	return review->results;
}

struct hold_review *hold_review_create(struct loop *loop, struct node *node, const char *data_directory,
                                       struct retention *of_tasks, struct retention *of_steps)
{
	struct hold_review *review = mem_zero(sizeof *review);
	*review = (struct hold_review){
		.loop = loop, .node = node, .data_directory = data_directory, .retentions = {of_tasks, of_steps}};
	review->timer = loop_timer_create(loop, on_time, review);
	continue_after(review, BATCH_PAUSE_MS);
	return review;
}

void hold_review_destroy(struct hold_review *review)
{
	if (review == NULL)
		return;
	loop_watch_destroy(review->watch);
	if (review->thread != NULL)
		jobs_abandon(review->thread, drop_measurement);
	loop_timer_destroy(review->timer);
	mem_free(review->holds);
	mem_free(review);
}
