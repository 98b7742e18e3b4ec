#include "ask.h"
#include "markers.h"

#include "base/json_writer.h"
#include "client/client.h"
#include "queries/cluster.h"

#include <inttypes.h>
#include <stdio.h>

/* Who leads, as others see it. */

struct shown {
	enum output_form form;
	bool is_group;
	bool has_leader; /* At least one leader was shown. */
	bool is_over;
	struct markers markers;
	struct clusterd_error error;
};

static void print_leader(const struct shown *shown, const struct clusterd_leader *leader)
{
	struct buffer line = BUFFER_EMPTY;
	struct json_writer json = {.out = &line};
	struct slice value = {leader->value, leader->value_size};
	if (shown->form == OUTPUT_TABLE) {
		if (shown->is_group)
			output_word(&line, slice_of(leader->election), ' ');
		buffer_format(&line, "%s%" PRIu64 "%s", shown->is_group ? " " : "", leader->token, leader->token != 0 ? " " : "");
		if (leader->token != 0)
			output_word(&line, value, ' ');
	} else {
		json_begin_object(&json, NULL);
		if (shown->is_group)
			json_write_string(&json, "election", leader->election);
		json_write_uint(&json, "token", leader->token);
		(leader->token != 0 ? json_write_slice : json_write_raw)(&json, "value", leader->token != 0 ? value : SLICE("null"));
		json_end_object(&json);
	}
	puts(buffer_string(&line));
	fflush(stdout);
	buffer_finish(&line);
}

static void leader_told(void *context, const struct clusterd_leader *leader, const struct clusterd_error *error)
{
	struct shown *shown = context;
	if (error != NULL) {
		shown->error = *error;
		shown->is_over = true;
	} else if (leader->token == 0 && !shown->is_group) {
		markers_print(&shown->markers, "vacant", NULL, 0);
	} else {
		shown->has_leader = true;
		print_leader(shown, leader);
	}
}

static int show_once(struct context *context, const char *name, struct shown *shown)
{
	struct clusterd_client *client = client_library(context->client);
	struct clusterd_leader leader = {.election = name};
	char *value = NULL;
	if (shown->is_group)
		return clusterd_election_list(client, name, leader_told, shown, timeout_of(context), &shown->error);
	int code = clusterd_election_leader(client, name, &leader.token, &value, &leader.value_size, timeout_of(context),
	                                    &shown->error);
	if (code != 0 && code != CLUSTERD_ERR_NOT_FOUND)
		return code;
	leader.value = value;
	leader_told(shown, &leader, NULL);
	clusterd_free(value);
	return 0;
}

static int observe(struct context *context, const char *name, struct shown *shown)
{
	struct clusterd_election_watch *watch =
		clusterd_election_watch_create(client_library(context->client), name, shown->is_group, leader_told, shown);
	while (!shown->is_over && client_follow(context->client))
		continue;
	clusterd_election_watch_destroy(watch);
	return shown->error.code;
}

static int print_leaders(struct context *context)
{
	return print_query(context,
	                   ELECTION_LEADERS,
	                   NULL, 0);
}

int run_observe(struct context *context, const struct arguments *arguments)
{
	struct shown shown = {.is_group = flag_given(arguments, "--group")};
	if (arguments->value_count == 0 && shown.is_group)
		return FAIL_WITH(EXIT_USAGE, "--group needs the name of a group");
	if (arguments->value_count == 0 && flag_given(arguments, "--markers"))
		return FAIL_WITH(EXIT_USAGE, "--markers needs the name of an election");
	if (arguments->value_count == 0)
		return print_leaders(context);
	int code = need_client(context);
	if (code != 0)
		return code;
	markers_init(&shown.markers, context, arguments);
	shown.form = context->form;
	code = (flag_given(arguments, "--once") ? show_once : observe)(context, arguments->values[0], &shown);
	markers_finish(&shown.markers);
	if (code != 0)
		return report_failure(context, &shown.error);
	return shown.has_leader ? EXIT_DONE : EXIT_FAILED;
}

int run_resign(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = clusterd_election_resign(client_library(context->client), arguments->values[0], timeout_of(context), &error);
	return code != 0 ? report_failure(context, &error) : EXIT_DONE;
}

static int report_group(struct context *context, const struct clusterd_error *error)
{
	return error->code == CLUSTERD_ERR_INVALID ? FAIL_WITH(EXIT_USAGE, "%s", error->text) : report_failure(context, error);
}

int run_election_group(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	bool rebalances = flag_given(arguments, "--auto-rebalance");
	if (rebalances && flag_given(arguments, "--remove"))
		return FAIL_WITH(EXIT_USAGE, "--remove dissolves the group, so it cannot go with --auto-rebalance");
	int code = need_client(context);
	if (code != 0)
		return code;
	struct clusterd_client *client = client_library(context->client);
	if (flag_given(arguments, "--remove"))
		code = clusterd_election_group_remove(client, arguments->values[0], timeout_of(context), &error);
	else
		code = clusterd_election_group(client, arguments->values[0], rebalances, timeout_of(context), &error);
	return code != 0 ? report_group(context, &error) : EXIT_DONE;
}

/* After a timeout, `report` would spend more time on asking why. */
int run_election_rebalance(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	msec deadline = context->timeout_given && timeout_of(context) >= 0 ? timers_now() + context->timeout : MSEC_NEVER;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = clusterd_election_rebalance(client_library(context->client), arguments->values[0], client_left(deadline), &error);
	if (code == CLUSTERD_ERR_TIMEOUT)
		return FAIL_WITH(EXIT_TIME, "%s", error.text);
	return code != 0 ? report_group(context, &error) : EXIT_DONE;
}
