#include "command.h"
#include "markers.h"

#include "base/json.h"
#include "base/memory.h"
#include "client/request.h"
#include "queries/cluster.h"

#include <inttypes.h>
#include <stdio.h>

/* Who leads, as others see it. */

static void print_leader(enum output_form form, uint64_t token, struct slice value)
{
	struct buffer quoted = BUFFER_EMPTY;
	if (form == OUTPUT_TABLE)
		output_word(&quoted, value, ' ');
	else
		json_quote(&quoted, value);
	if (form == OUTPUT_TABLE)
		printf("%" PRIu64 " %s\n", token, buffer_string(&quoted));
	else
		printf("{\"token\":%" PRIu64 ",\"value\":%s}\n", token, buffer_string(&quoted));
	fflush(stdout);
	buffer_finish(&quoted);
}

struct shown {
	uint64_t token; /* of the last leader; 0: none yet */
	bool vacant;    /* nobody leads now */
	struct markers markers;
	bool is_group;
	struct buffer leaders; /* of a group, as rows */
};

struct observed {
	bool changed;
	bool over;
	struct clusterd_error error;
};

static void queue_changed(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	struct observed *observed = context;
	(void)key;
	observed->changed = true;
	if (error == NULL)
		return;
	observed->over = true;
	observed->error = *error;
}

/* It may be over for either reason. */
static void follow(struct context *context, struct observed *observed)
{
	if (!client_follow(context->client))
		observed->over = true;
}

/* 0: nobody leads, or it is the one that was shown. */
static int show_leader(struct context *context, const char *name, struct shown *shown, struct clusterd_error *error)
{
	uint64_t token;
	char *value;
	size_t size;
	if (shown->is_group) {
		int failure = show_group_leaders(context, name, &shown->leaders);
		shown->token = shown->leaders.size > strlen("[]");
		error->code = failure;
		snprintf(error->text, sizeof error->text, "%s", context->error.text);
		return failure;
	}
	int code = clusterd_election_leader(client_library(context->client), name, &token, &value, &size, timeout_of(context), error);
	if (code == CLUSTERD_ERR_NOT_FOUND && !shown->vacant) {
		markers_print(&shown->markers, "vacant", NULL, 0);
		shown->vacant = true;
	}
	if (code != 0)
		return code == CLUSTERD_ERR_NOT_FOUND ? 0 : code;
	if (token != shown->token || shown->vacant)
		print_leader(context->form, token, (struct slice){value, size});
	shown->token = token;
	shown->vacant = false;
	clusterd_free(value);
	return 0;
}

/* Each leader, until the watch ends. It looks when the watch knows where it begins, so that no change is missed. */
static int show_leaders(struct context *context, const char *name, const struct clusterd_watch *watch,
                        struct observed *observed, struct shown *shown, struct clusterd_error *error)
{
	int code = 0;
	while (!observed->over && clusterd_watch_version(watch) == 0)
		follow(context, observed);
	while (code == 0 && !observed->over) {
		observed->changed = false;
		code = show_leader(context, name, shown, error);
		if (code != 0 && request_may_pass(code)) {
			observed->changed = true;
			code = 0;
		}
		while (!observed->changed && !observed->over && code == 0)
			follow(context, observed);
	}
	return code;
}

static int observe(struct context *context, const char *name, struct shown *shown, struct clusterd_error *error)
{
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	struct observed observed;
	char *directory = mem_format("election/%s/", name);
	int code = 0;
	options.key = directory;
	options.prefix = true;
	options.changed = queue_changed;
	options.context = &observed;
	do {
		observed = (struct observed){0};
		struct clusterd_watch *watch = clusterd_watch_create(client_library(context->client), &options);
		code = show_leaders(context, name, watch, &observed, shown, error);
		clusterd_watch_destroy(watch);
	} while (code == 0 && observed.error.code == CLUSTERD_ERR_COMPACTED);
	mem_free(directory);
	if (code == 0)
		*error = observed.error;
	return error->code;
}

static int print_leaders(struct context *context)
{
	return print_query(context,
	                   ELECTION_LEADERS,
	                   NULL, 0);
}

int run_observe(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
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
	if (!flag_given(arguments, "--once"))
		code = observe(context, arguments->values[0], &shown, &error);
	else
		code = show_leader(context, arguments->values[0], &shown, &error);
	markers_finish(&shown.markers);
	buffer_finish(&shown.leaders);
	if (code != 0)
		return report_failure(context, &error);
	return shown.token != 0 ? EXIT_DONE : EXIT_FAILED;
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
