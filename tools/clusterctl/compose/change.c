/* Sends the request that changes a project, and shows its outcome. `stop`, `start`, `restart` and `revert` are only
 * that: the cluster has the project, so with --project-name they need no file. */
#include "compose.h"

#include "ask.h"
#include "parts.h"
#include "workflows/registration.h"

#include <stdlib.h>

/* A job cannot need one that was never registered, so with --no-deps such a service counts as scaled to 0. */
static int omit_unknown(struct compose *compose)
{
	struct compose_words known;
	int code = compose_query(compose, PROJECT_KNOWN_JOBS, NULL, &known);
	for (size_t i = 0; i < compose->project.job_count; i++) {
		const struct compose_job *job = &compose->project.jobs[i];
		if (compose_is_selected(compose, job) || compose_words_have(&known, job->name))
			continue;
		compose_add_pair(compose, &compose->input.scales, job->service, "0");
	}
	return code;
}

int compose_read_revision(struct compose *compose)
{
	struct compose_words cells;
	int code = need_client(compose->context);
	if (code == EXIT_DONE && (code = compose_query(compose, PROJECT_REVISION, NULL, &cells)) == EXIT_DONE)
		compose->revision = cells.count > 0 ? strtoull(cells.all[0], NULL, 10) : 0;
	return code == EXIT_DONE && GIVEN(compose, "--no-deps") ? omit_unknown(compose) : code;
}

char **compose_names(struct compose_words words, size_t *ret_count)
{
	*ret_count = words.count;
	return unconst(words.all);
}

int compose_send(struct compose *compose, Clusterd__Wire__ProjectChange *change, struct buffer *ret_json)
{
	struct reply reply;
	change->name = unconst(compose->name);
	if (parts_send(compose->context, REQUEST_WITH(change_project, change), &reply) != 0)
		return report(compose->context);
	buffer_append_slice(ret_json, reply.payload);
	reply_finish(&reply);
	return json_check(buffer_slice(ret_json), &compose->context->error) == 0 ? EXIT_DONE : report(compose->context);
}

static void print_change(const char *service, struct slice item, bool waits)
{
	static const char *const texts[][2] = {
		{"started", "starting"},     {"updated", "updating"},    {"retried", "trying the update again"},
		{"restarted", "restarting"}, {"unchanged", "unchanged"}, {"secret", "a secret has changed"},
	};
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		if (json_is(json_get(item, "change"), texts[i][0]))
			fprintf(stderr, "%s: %s\n", service, texts[i][1]);
	}
	if (!waits && json_is(json_get(item, "change"), "stopped"))
		fprintf(stderr, "%s: stopping\n", service);
	if (json_get_number(item, "previous_count") != json_get_number(item, "count"))
		fprintf(stderr, "%s: scaling from %lld to %lld\n", service, json_get_number(item, "previous_count"),
		        json_get_number(item, "count"));
}

int compose_show(struct compose *compose, struct slice json, bool waits)
{
	print_warnings(json);
	compose->revision = (uint64_t)json_get_number(json, "revision");
	JSON_EACH (item, json_get(json, "services"))
		print_change(json_keep(&compose->arena, json_get(item, "service")), item, waits);
	return waits ? compose_follow(compose, json_get(json, "services")) : EXIT_DONE;
}

/* A variable has the values that its secrets had at the last `up` with its text. */
static void warn_of_old_values(struct compose *compose)
{
	struct compose_words cells = {0};
	compose_query(compose, PROJECT_OLD_VALUES, NULL, &cells);
	for (size_t i = 0; i < cells.count; i += 3)
		fprintf(stderr,
		        "warning: %s: the variable in %s is older than the secret %s; if it contains that, run `up` "
		        "with this revision's file to give it the new value\n",
		        cells.all[i], cells.all[i + 1], cells.all[i + 2]);
}

struct compose_words compose_flag_words(struct context *context, const char *flag)
{
	struct compose_words words = {0};
	FLAG_EACH (given, context->arguments, flag)
		compose_words_add(&words, &context->arena, given->value);
	return words;
}

int compose_change(struct compose *compose, enum project_action action, struct compose_words services,
                   uint64_t revert_to)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	struct buffer json = BUFFER_EMPTY;
	for (size_t i = 0; i < services.count; i++) {
		if (!check_text(services.all[i], "the service"))
			return EXIT_USAGE;
	}
	change.action = action;
	change.awaited = compose_awaited(compose);
	change.revert_to = revert_to;
	change.services = compose_names(services, &change.n_services);
	int code = compose_read_revision(compose);
	/* The default revision must be the same to the user and to the cluster. */
	change.conditional = action == PROJECT_REVERT;
	change.expected = compose->revision;
	if (code == EXIT_DONE && (code = compose_signal(compose, 0)) == EXIT_DONE)
		code = compose_send(compose, &change, &json);
	if (code == EXIT_DONE && action == PROJECT_REVERT) {
		fprintf(stderr, "returning to revision %lld\n", json_get_number(buffer_slice(&json), "reverted_to"));
		warn_of_old_values(compose);
	}
	if (code == EXIT_DONE)
		code = compose_show(compose, buffer_slice(&json), true);
	if (code == EXIT_DONE && (action == PROJECT_DOWN || action == PROJECT_STOP) &&
	    json_count(json_get(buffer_slice(&json), "services")) == 0)
		fprintf(stderr, "clusterctl: no %sservice of the project %s is running\n",
		        services.count > 0 ? "such " : "", compose->name);
	buffer_finish(&json);
	return code;
}

int compose_spare_orphans(struct compose *compose)
{
	struct compose_words present = {0};
	struct compose_words own = {0};
	int code = compose_read_revision(compose);
	if (code == EXIT_DONE && compose->named.count == 0 && compose->project.name != NULL &&
	    !GIVEN(compose, "--remove-orphans"))
		code = compose_query(compose, PROJECT_PRESENT_SERVICES, NULL, &present);
	for (size_t i = 0; i < present.count; i++) {
		if (compose_job_of(&compose->project, present.all[i]) != NULL)
			compose_words_add(&own, &compose->arena, present.all[i]);
	}
	if (own.count == present.count)
		return code;
	print_error("services that are not in the file or its enabled profiles are left as they are");
	compose->named = own;
	return own.count > 0 ? EXIT_DONE : COMPOSE_NOTHING;
}

static int control(struct compose *compose)
{
	const char *words = compose->arguments->command->words;
	enum project_action action = strcmp(words, "compose stop") == 0    ? PROJECT_STOP
	                             : strcmp(words, "compose start") == 0 ? PROJECT_START
	                                                                   : PROJECT_RESTART;
	int code = compose_find_name(compose);
	if (code != EXIT_DONE || (code = compose_spare_orphans(compose)) != EXIT_DONE)
		return code;
	compose->only_starts = !GIVEN(compose, "--wait") && compose->wait_limit == 0;
	if (action != PROJECT_STOP && compose->only_starts)
		compose_warn_of_mode(compose, "only `start --wait` waits until a stopped service is healthy again");
	if (action != PROJECT_START)
		fprintf(stderr, "note: files outside volumes are not kept; a task always starts from its image\n");
	if (action != PROJECT_STOP)
		compose_warn_of_changes(compose);
	return compose_change(compose, action, compose->named, 0);
}
COMPOSE_HANDLER(control)

static int list_revisions(struct compose *compose)
{
	int code = compose_read_revision(compose);
	return code == EXIT_DONE ? compose_print_rows(compose, PROJECT_REVISION_TABLE, 1, false) : code;
}

static int revert(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	struct compose_words cells;
	bool lists = flag_value(arguments, "--list") != NULL;
	long long revision = 0;
	if (arguments->value_count > 0 &&
	    (lists || json_integer(slice_of(arguments->values[0]), 1, INT64_MAX, &revision) != 0))
		return FAIL_WITH(EXIT_USAGE, "give either the number of a revision, or --list to show them");
	if (lists && flag_given(arguments, "--skip"))
		return FAIL_WITH(EXIT_USAGE, "--list changes nothing, so it cannot be combined with --skip");
	int code = compose_find_name(compose);
	if (code != EXIT_DONE)
		return code;
	compose->project.job_count = 0; /* The file's health checks are not those of that revision. */
	if (lists)
		return list_revisions(compose);
	code = compose_change(compose, PROJECT_REVERT, compose_flag_words(compose->context, "--skip"),
	                      (uint64_t)revision);
	if (compose->revision > 0 && compose_query(compose, PROJECT_HAS_CHANGED_IMPORTS, NULL, &cells) == EXIT_DONE &&
	    cells.count > 0)
		fprintf(stderr,
		        "note: a revert leaves the files of a writable ./path as they are; for earlier ones, run "
		        "`up` with them, or `clusterctl volume put-back` with a copy in `volume list`\n");
	return code;
}
COMPOSE_HANDLER(revert)
