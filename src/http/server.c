/* Creates and destroys the HTTP server, and runs the work that its callbacks have queued. */
#include "http/internal.h"
#include "http/socket.h"
#include "os/clock.h"

#include <string.h>
#include <stdio.h>
#include <time.h>

#define SLICE_US 5000 /* Raft's heartbeats are sent between slices. */

static void run_queued(struct http *http)
{
	if (http->credential_ended) {
		http->credential_ended = false;
		listener_check_tokens(http);
		workers_check_tokens(http);
	}
	client_run(http);
	exchanges_run(http);
	workers_run(http);
	listener_flush(http);
}

static void run(void *context)
{
	struct http *http = context;
	http->slice_started_us = 0;
	run_queued(http);
	/* Each response queues its own cleanup. A second pass costs less than another turn of the loop. */
	if (http->task.queued && !http_slice_is_over(http)) {
		loop_task_cancel(http->loop, LOOP_READY, &http->task);
		run_queued(http);
	}
	http->slice_started_us = 0;
}

void http_wake(struct http *http)
{
	loop_task_queue(http->loop, LOOP_READY, &http->task);
}

void http_credential_ended(struct http *http)
{
	if (http == NULL)
		return;
	http->credential_ended = true;
	http_wake(http);
}

bool http_slice_is_over(struct http *http)
{
	long long now_us = clock_us(CLOCK_MONOTONIC); /* loop_now stands still during an iteration. */
	if (http->slice_started_us == 0)
		http->slice_started_us = now_us;
	return now_us - http->slice_started_us > SLICE_US;
}

static char *base_url(const struct http *http)
{
	const char *address = listener_is_wildcard(http) ? http->options.advertise : http->options.listen;
	return mem_format("%s://%.*s:%u", http->options.tls_cert != NULL ? "https" : "http",
	                  (int)(strrchr(address, ':') - address), address, listener_bound_port(http));
}

int http_create(struct loop *loop, struct node *node, const struct http_options *options, struct http **ret_http,
                struct error *error)
{
	struct http *http = mem_zero(sizeof *http);
	http->loop = loop;
	http->node = node;
	http_pools_init(&http->pools);
	http->options = *options;
	snprintf(http->id, sizeof http->id, "%" PRIu64, options->node_id);
	http->task = (struct loop_task){.call = run, .context = http};
	TAILQ_INIT(&http->queue);
	client_open(http);
	workers_open(http);
	auth_open(http);
	int code = link_options_check(options, error);
	if (code == 0)
		code = listener_open(http, error);
	if (code != 0) {
		http_destroy(http);
		return code;
	}
	http->url = base_url(http);
	http->link_url = link_url_create(options->link_url != NULL ? options->link_url : http->url);
	*ret_http = http;
	return 0;
}

void http_destroy(struct http *http)
{
	if (http == NULL)
		return;
	listener_close(http);
	while (!TAILQ_EMPTY(&http->queue)) { /* All of them are abandoned now, so this only frees them. */
		http->slice_started_us = 0;
		exchanges_run(http);
	}
	workers_close(http);
	client_close(http);
	auth_close(http);
	loop_task_cancel(http->loop, LOOP_READY, &http->task);
	mem_free(http->url);
	mem_free(http->link_url);
	mem_free(http);
}

const char *http_url(const struct http *http)
{
	return http->url;
}

const char *http_link_url(const struct http *http)
{
	return http->link_url;
}
