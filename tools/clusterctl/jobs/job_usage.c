/* The part of `job status` that shows what the running tasks use. */
#include "ask.h"
#include "job_query.h"

#include "queries/task_listing.h"

static void ask_nodes(struct context *context, struct slice rows, struct buffer *usage)
{
	struct sent_request *sent[TASKS_ASKED_TOGETHER];
	size_t count = 0;
	for (uint64_t node = 0, job = 0; count < TASKS_ASKED_TOGETHER && task_listing_next(rows, &node, &job);)
		sent[count++] = client_send(context->client,
		                            REQUEST(read_output, ReadOutput, .node = node, .usage_of_job = job),
		                            SLICE(""));
	for (size_t i = 0; i < count; i++) {
		struct reply reply;
		if (client_collect(context->client, sent[i], &reply, &(struct error){0}) != 0)
			continue;
		task_listing_add_usage(usage, reply.payload);
		reply_finish(&reply);
	}
}

/* Columns that end in _ms are printed as points in time. */
static void leave_out_total(struct slice tasks, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct json_iterator members;
	struct slice key;
	struct slice value;
	json_begin_array(&json, NULL);
	JSON_EACH (task, tasks) {
		json_begin_object(&json, NULL);
		for (json_iterate(&members, task); json_next(&members, &key, &value);) {
			if (slice_is(key, "cpu_ms"))
				continue;
			json_write_key(&json, key);
			json_write_raw(&json, NULL, value);
		}
		json_end_object(&json);
	}
	json_end_array(&json);
}

void print_usage(struct context *context, const struct job_ref *job)
{
	char sql[] = FIRST_RUNNING_TASKS;
	const char *parameter = job->text;
	struct buffer usage = BUFFER_EMPTY;
	struct buffer tasks = BUFFER_EMPTY;
	struct reply reply;
	struct error error;
	if (client_ask(context->client, QUERY(sql, &parameter, 1), SLICE(""), &reply, &error) != 0)
		return;
	client_set_timeout(context->client, msec_earlier(context->timeout, TASK_USAGE_WAIT_MS));
	ask_nodes(context, reply.payload, &usage);
	client_set_timeout(context->client, context->timeout);
	task_listing_write(&(struct json_writer){.out = &tasks}, NULL, reply.payload, buffer_slice(&usage));
	buffer_clear(&usage);
	leave_out_total(buffer_slice(&tasks), &usage);
	if (json_count(reply.payload) > 0) {
		printf("\nRunning tasks\n");
		output_objects_report(context->form, buffer_slice(&usage), stdout);
	}
	reply_finish(&reply);
	buffer_finish(&usage);
	buffer_finish(&tasks);
}
