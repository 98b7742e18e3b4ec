/* The records that --markers adds; see markers.h. */
#include "markers.h"

#include "base/json_writer.h"
#include "client/client.h"

#define CHECK_MS 100

static void print_line(const char *name, const char *reason, const struct marker_field *fields, size_t count)
{
	struct buffer line = BUFFER_EMPTY;
	struct json_writer json = {.out = &line};
	json_begin_object(&json, NULL);
	json_write_string(&json, "marker", name);
	if (reason != NULL)
		json_write_string(&json, "reason", reason);
	for (size_t i = 0; i < count; i++)
		json_write_uint(&json, fields[i].name, fields[i].value);
	json_end_object(&json);
	puts(buffer_string(&line));
	fflush(stdout);
	buffer_finish(&line);
}

void markers_print(const struct markers *markers, const char *name, const struct marker_field *fields, size_t count)
{
	if (markers->client != NULL)
		print_line(name, NULL, fields, count);
}

/* A timer of the library also runs while the command blocks in a request. */
static void check(void *context)
{
	struct markers *markers = context;
	struct link_base *base = &markers->client->base;
	struct clusterd_error error;
	int code = markers->subscriber != NULL ? clusterd_subscriber_check(markers->subscriber, &error)
	                                       : clusterd_client_check(markers->client, &error);
	bool stale = code != 0;
	bool abandoned = markers->subscriber != NULL && code == CLUSTERD_ERR_EXPIRED;
	if (stale != markers->stale || (abandoned && !markers->abandoned))
		print_line(stale ? "stale" : "live", stale ? error.text : NULL, NULL, 0);
	markers->stale = stale;
	markers->abandoned = abandoned;
	timers_set(&base->timers, &markers->timer, base->now + CHECK_MS);
}

void markers_init(struct markers *markers, struct context *context, const struct arguments *arguments)
{
	*markers = (struct markers){.timer = {.call = check, .context = markers}};
	if (!flag_given(arguments, "--markers"))
		return;
	context->form = OUTPUT_JSONL;
	markers->client = client_library(context->client);
	timers_set(&markers->client->base.timers, &markers->timer, markers->client->base.now);
}

void markers_finish(struct markers *markers)
{
	if (markers->stale && markers->subscriber != NULL)
		check(markers); /* The stream may have arrived and ended since the last check. */
	if (markers->client != NULL)
		timers_set(&markers->client->base.timers, &markers->timer, MSEC_NEVER);
}
