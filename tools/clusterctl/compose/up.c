/* `compose up` and `compose convert`. All jobs of a project are registered in one request, and everything that could be
 * refused is checked before the first change. */
#include "compose.h"

#include "workflows/registration.h"

#include "base/json.h"
#include "client/client.h"

void compose_print(const struct compose *compose, struct buffer *out)
{
	const struct compose_project *project = &compose->project;
	for (unsigned depth = 0, more = 1; more > 0; depth++) {
		more = 0;
		for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
			more += job->depth > depth;
			if (job->depth == depth && compose_is_selected(compose, job) && job->text[0] != '\0')
				buffer_format(out, "%s%s", out->size > 0 ? "\n" : "", job->text);
		}
	}
}

int compose_register(struct compose *compose, struct slice text, enum registration_mode mode, struct buffer *ret_json)
{
	struct context *context = compose->context;
	buffer_clear(ret_json);
	int code = register_project(context, compose_format(&compose->arena, "%s/" COMPOSE_FLOW, compose->stage), text,
	                            (struct project_files){.pins = compose->pins.all, .pin_words = compose->pins.count},
	                            mode, ret_json);
	client_set_timeout(context->client, context->timeout);
	return code == 0 ? EXIT_DONE : report(context);
}

/* A secret is named in the text of a job, or in a template of it. */
static bool is_named(struct compose *compose, struct slice text, const char *secret)
{
	const struct compose_project *project = &compose->project;
	const char *quoted = compose_format(&compose->arena, "\"%s\"", secret);
	bool named = memmem(text.data, text.size, quoted, strlen(quoted)) != NULL;
	for (size_t i = 0; i < project->file_count && !named; i++) {
		const struct compose_file *file = &project->files[i];
		named = file->content != NULL && strstr(file->content, quoted) != NULL &&
		        memmem(text.data, text.size, file->name, strlen(file->name)) != NULL;
	}
	return named;
}

int compose_put_secrets(struct compose *compose, struct slice text, struct compose_words *changed)
{
	const struct compose_project *project = &compose->project;
	for (size_t i = 0; i < project->secret_count; i++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		Clusterd__Wire__PutSecret body = CLUSTERD__WIRE__PUT_SECRET__INIT;
		struct reply reply;
		struct slice unchanged;
		if (!is_named(compose, text, project->secrets[i].name))
			continue;
		if (client_library(compose->context->client)->base.plaintext) {
			fprintf(stderr, "clusterctl: a secret is never sent without TLS; omit --plaintext and "
			                "CLUSTERD_PLAINTEXT\n");
			return EXIT_USAGE;
		}
		body.name = (char *)(uintptr_t)project->secrets[i].name;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT_SECRET;
		request.put_secret = &body;
		body.if_changed = true;
		if (client_ask(compose->context->client, &request, project->secrets[i].value, &reply,
		               &compose->context->error) != 0)
			return report(compose->context);
		if (reply.payload.size == 0 || !json_member(reply.payload, SLICE("unchanged"), &unchanged))
			compose_words_add(changed, &compose->arena, body.name);
		reply_finish(&reply);
	}
	return EXIT_DONE;
}

static const struct compose_job *job_named(const struct compose_project *project, const char *name)
{
	for (size_t i = 0; i < project->job_count; i++) {
		if (strcmp(project->jobs[i].name, name) == 0)
			return &project->jobs[i];
	}
	return NULL;
}

/* The projects my-app and my_app would have the same jobs, and so the same anonymous volumes. */
static int check_owners(struct compose *compose)
{
	static const char sql[] =
		"SELECT j.name, coalesce(p.value, '') FROM job AS j LEFT JOIN job_setting AS p ON p.name = j.name"
		" AND p.version = j.version AND p.setting = 'project.name'"
		" WHERE j.name IN (SELECT value FROM json_each(?2)) AND j.finished_ms IS NULL AND p.value IS NULL"
		" UNION ALL SELECT name, value FROM job_setting WHERE name IN (SELECT value FROM json_each(?2))"
		" AND setting = 'project.name' AND value <> ?1 LIMIT 1";
	struct buffer names = BUFFER_EMPTY;
	struct compose_words cells;
	for (size_t i = 0; i < compose->project.job_count; i++)
		buffer_format(&names, "%c\"%s\"", i == 0 ? '[' : ',', compose->project.jobs[i].name);
	buffer_append_char(&names, ']');
	int code = compose_query(compose, sql, buffer_string(&names), &cells);
	buffer_finish(&names);
	if (code != EXIT_DONE || cells.count == 0)
		return code;
	fprintf(stderr, "clusterctl: the job name %s already belongs to %s%s; choose another --project-name\n",
	        cells.all[0], cells.all[1][0] != '\0' ? "the project " : "a job outside any project", cells.all[1]);
	return EXIT_FAILED;
}

/* The first task would create a missing volume, so a misspelt name would look like an empty database. */
static int check_externals(struct compose *compose, const struct compose_job *job)
{
	static const char sql[] = "SELECT ?1 FROM volume WHERE job = 'all-jobs' AND name = ?2";
	for (size_t i = 0; i < job->externals.count; i += 2) {
		struct compose_words cells;
		int code = compose_query(compose, sql, job->externals.all[i], &cells);
		if (code != EXIT_DONE)
			return code;
		if (cells.count == 0) {
			fprintf(stderr,
			        "clusterctl: volumes.%s.external: the cluster has no shared volume %s; correct the "
			        "name, or remove `external` to create it\n",
			        job->externals.all[i + 1], job->externals.all[i]);
			return EXIT_FAILED;
		}
	}
	return EXIT_DONE;
}

/* What the cluster has answered about one job. */
struct change {
	const struct compose_job *job;
	const char *id;
	const char *version;
	const char *kind;
};

static const char *member(struct compose *compose, struct slice object, const char *name)
{
	struct slice value = SLICE("0");
	json_member(object, slice_of(name), &value);
	return arena_string(&compose->arena,
	                    json_kind(value) == JSON_STRING ? (struct slice){value.data + 1, value.size - 2} : value);
}

static size_t read_changes(struct compose *compose, struct slice json, struct change **ret_changes)
{
	struct json_iterator rows;
	struct slice jobs = SLICE("[]");
	struct slice key;
	struct slice row;
	size_t count = 0;
	json_member(json, SLICE("jobs"), &jobs);
	*ret_changes = arena_alloc(&compose->arena, (json_count(jobs) + 1) * sizeof **ret_changes);
	for (json_iterate(&rows, jobs); json_next(&rows, &key, &row);)
		(*ret_changes)[count++] = (struct change){job_named(&compose->project, member(compose, row, "name")),
		                                          member(compose, row, "id"), member(compose, row, "version"),
		                                          member(compose, row, "change")};
	return count;
}

/* A batch job would run again with each registration. That is wanted only if something else changes. */
static int find_unchanged(struct compose *compose, struct change *changes, size_t count, bool has_service,
                          bool *ret_unchanged)
{
	static const char sql[] =
		"SELECT j.id, j.version, j.state NOT IN ('failed', 'stopped', 'stopping') FROM " PROJECT_JOBS
		" WHERE j.name = ?2 ORDER BY j.id DESC LIMIT 1";
	int code = EXIT_DONE;
	*ret_unchanged = true;
	for (struct change *change = changes; change < changes + count && code == EXIT_DONE; change++) {
		struct compose_words last = {0};
		if (change->job->batch)
			code = compose_query(compose, sql, change->job->name, &last);
		if (last.count > 0 && strcmp(last.all[1], change->version) == 0 && strcmp(last.all[2], "1") == 0)
			*change = (struct change){change->job, last.all[0], change->version, "unchanged"};
		has_service = has_service || !change->job->batch;
		*ret_unchanged = *ret_unchanged && strcmp(change->kind, "unchanged") == 0;
	}
	*ret_unchanged = *ret_unchanged && has_service;
	return code;
}

/* Stops the earlier runs of batch jobs that are about to run again, or else the jobs that the file no longer has. */
static int stop_leftovers(struct compose *compose, bool of_batches, bool reports_orphans)
{
	static const char sql[] = "SELECT j.id, j.name, s.value FROM " PROJECT_JOBS
				  " WHERE j.finished_ms IS NULL AND j.state <> 'stopping' AND j.parent IS NULL"
				  " AND s.value NOT LIKE '% (run)'";
	struct compose_words cells;
	int code = compose_query(compose, sql, NULL, &cells);
	for (size_t i = 0; i < cells.count && code == EXIT_DONE; i += 3) {
		const struct compose_job *job = job_named(&compose->project, cells.all[i + 1]);
		bool stops = job != NULL && compose_is_selected(compose, job) &&
		             (of_batches ? job->batch : job->text[0] == '\0');
		if (job == NULL && reports_orphans && !compose_may_be_disabled(compose, cells.all[i + 2])) {
			stops = flag_value(compose->arguments, "--remove-orphans") != NULL;
			if (!stops)
				fprintf(stderr,
				        "warning: the service %s is not in the file, but still runs; "
				        "--remove-orphans stops it\n",
				        cells.all[i + 2]);
		}
		if (stops && !of_batches)
			fprintf(stderr, "%s: stopping\n", cells.all[i + 2]);
		code = stops ? compose_stop_job(compose, cells.all[i]) : EXIT_DONE;
	}
	return code;
}

static bool needs_plan(const struct compose *compose)
{
	bool needs = compose->project.secret_count > 0;
	for (size_t i = 0; i < compose->project.job_count; i++)
		needs = needs || compose->project.jobs[i].batch;
	return needs;
}

static bool has_new_secret(const struct compose_job *job, const struct compose_words *new_secrets)
{
	for (size_t i = 0; i < new_secrets->count; i++) {
		if (compose_words_have(&job->secrets, new_secrets->all[i]))
			return true;
	}
	return false;
}

static const char *describe(const struct change *change)
{
	if (strcmp(change->kind, "started") == 0)
		return "starting";
	return strcmp(change->kind, "updated") == 0 ? "updating" : change->kind;
}

static int restart(struct compose *compose, struct change *change)
{
	return compose_run_command(compose, "job restart", (struct compose_words){&change->id, 1, 0}, NULL, NULL,
	                           (struct compose_words){0});
}

/* Registering the same text again has no effect on a service, but the cause of its failed update may have passed.
 * The leader would restart it for a new secret by itself, but too late for `up` to find that rollout and wait for it. */
static int restart_if_needed(struct compose *compose, struct change *change, const struct compose_words *new_secrets)
{
	static const char sql[] = "SELECT ?1 FROM rollout WHERE job = CAST(?2 AS INTEGER) AND state = 'failed'"
				  " AND kind = 'update' AND previous_version > 0";
	struct compose_words cells = {0};
	if (strcmp(change->kind, "unchanged") != 0)
		return EXIT_DONE;
	int code = compose_query(compose, sql, change->id, &cells);
	if (cells.count > 0) {
		change->kind = "trying the update again";
		return restart(compose, change);
	}
	if (code != EXIT_DONE || !has_new_secret(change->job, new_secrets))
		return code;
	change->kind = "a secret has changed";
	return change->job->restarts_on_change ? restart(compose, change) : EXIT_DONE;
}

/* A count from `job scale` outlasts updates. `compose run` leaves it, since it only needs the service to be there. */
static int restore_count(struct compose *compose, const struct change *change)
{
	static const char sql[] = "SELECT count FROM job WHERE id = CAST(?2 AS INTEGER) AND ?1 <> ''";
	const char *values[] = {change->id, change->job->count};
	struct compose_words cells;
	if (change->job->count == NULL || compose->input.one_off != NULL)
		return EXIT_DONE;
	int code = compose_query(compose, sql, change->id, &cells);
	if (cells.count == 0 || strcmp(cells.all[0], change->job->count) == 0)
		return code;
	fprintf(stderr, "%s: scaling from %s to %s\n", change->job->service, cells.all[0], change->job->count);
	return compose_run_command(compose, "job scale", (struct compose_words){values, 2, 0}, NULL, NULL,
	                           (struct compose_words){0});
}

static int report_taken_route(struct compose *compose, const struct change *change)
{
	static const char sql[] = "SELECT other.job FROM route AS own JOIN route AS other ON other.host IS own.host"
				  " AND other.path IS own.path AND other.job_id < own.job_id"
				  " WHERE own.job_id = CAST(?2 AS INTEGER) AND ?1 <> '' ORDER BY other.job_id LIMIT 1";
	struct compose_words cells;
	int code = compose_query(compose, sql, change->id, &cells);
	if (cells.count > 0)
		fprintf(stderr, "warning: the route of %s is not served, because the job %s has the same one\n",
		        change->job->service, cells.all[0]);
	return code;
}

/* Adds to `ids`, which has the jobs that are left as they are. */
static int send_jobs(struct compose *compose, struct slice text, struct compose_words *ids)
{
	struct buffer json = BUFFER_EMPTY;
	struct change *changes = NULL;
	size_t count = 0;
	struct compose_words new_secrets = {0};
	bool unchanged = false;
	int code = needs_plan(compose) ? compose_register(compose, text, REGISTRATION_PLAN, &json) : EXIT_DONE;
	if (code == EXIT_DONE && json.size > 0) {
		count = read_changes(compose, buffer_slice(&json), &changes);
		code = find_unchanged(compose, changes, count, ids->count > 0, &unchanged);
	}
	if (code == EXIT_DONE)
		code = compose_put_secrets(compose, text, &new_secrets);
	unchanged = unchanged && new_secrets.count == 0;
	if (code == EXIT_DONE && !unchanged && needs_plan(compose))
		code = stop_leftovers(compose, true, false);
	if (code == EXIT_DONE && !unchanged &&
	    (code = compose_register(compose, text, REGISTRATION_RUN, &json)) == EXIT_DONE)
		count = read_changes(compose, buffer_slice(&json), &changes);
	if (code == EXIT_DONE)
		print_warnings(buffer_slice(&json));
	for (size_t i = 0; i < count && code == EXIT_DONE; i++) {
		compose_words_add(ids, &compose->arena, changes[i].id);
		if ((code = restart_if_needed(compose, &changes[i], &new_secrets)) != EXIT_DONE)
			break;
		fprintf(stderr, "%s: %s\n", changes[i].job->service, describe(&changes[i]));
		if ((code = restore_count(compose, &changes[i])) == EXIT_DONE)
			code = report_taken_route(compose, &changes[i]);
	}
	buffer_finish(&json);
	return code;
}

/* `compose run` only needs its dependencies to be there. Those that run leave the selection, and are only awaited. */
static int leave_running(struct compose *compose, struct compose_words *ids)
{
	struct compose_words others = {0};
	int code = EXIT_DONE;
	for (size_t i = 0; i < compose->selected.count && code == EXIT_DONE; i++) {
		const char *id;
		code = compose_find_running(compose, compose_job_of(&compose->project, compose->selected.all[i]), &id);
		compose_words_add(id != NULL ? ids : &others, &compose->arena,
		                  id != NULL ? id : compose->selected.all[i]);
	}
	compose->selected = others;
	return code;
}

int compose_find_running(struct compose *compose, const struct compose_job *job, const char **ret_id)
{
	static const char sql[] = "SELECT j.id FROM " PROJECT_JOBS " WHERE j.name = ?2 AND j.finished_ms IS NULL"
				  " AND j.state <> 'stopping' AND j.parent IS NULL ORDER BY j.id DESC LIMIT 1";
	struct compose_words cells = {0};
	int code = compose_query(compose, sql, job->name, &cells);
	*ret_id = cells.count > 0 ? cells.all[0] : NULL;
	return code;
}

int compose_apply(struct compose *compose, bool waits)
{
	struct buffer text = BUFFER_EMPTY;
	struct compose_words ids = {0};
	bool is_up = compose->input.one_off == NULL;
	int code = check_owners(compose);
	if (code == EXIT_DONE && !is_up)
		code = leave_running(compose, &ids);
	compose_print(compose, &text);
	for (size_t i = 0; i < compose->project.job_count && code == EXIT_DONE; i++) {
		if (compose_is_selected(compose, &compose->project.jobs[i]))
			code = check_externals(compose, &compose->project.jobs[i]);
	}
	if (code == EXIT_DONE)
		code = check_externals(compose, &compose->project.one_off);
	if (code == EXIT_DONE && text.size > 0)
		code = send_jobs(compose, buffer_slice(&text), &ids);
	buffer_finish(&text);
	if (is_up)
		compose_unstage(compose); /* a signal may end the wait */
	if (code == EXIT_DONE)
		code = stop_leftovers(compose, false, is_up);
	if (code == EXIT_DONE && waits && ids.count > 0) {
		code = compose_follow(compose, &ids);
		compose_report_seeds(compose);
	}
	return code;
}

static int up(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	int code = compose_read_pull_option(compose);
	if (code == EXIT_DONE)
		code = compose_select(compose, arguments->values, arguments->value_count);
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	if (code == EXIT_DONE)
		code = need_client(compose->context);
	if (code == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE)
		code = compose_learn_images(compose, true, true);
	if (code == EXIT_DONE)
		code = compose_judge(compose, true);
	return code == EXIT_DONE ? compose_apply(compose, flag_value(arguments, "--no-wait") == NULL) : code;
}

int run_compose_up(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, up);
}

/* ---- convert ---- */

static void tell_what_is_missing(const struct compose *compose, bool online, bool staged, const char *text)
{
	const struct compose_project *project = &compose->project;
	if (!online)
		fprintf(stderr, "warning: no cluster was asked about the images, so the text lacks their own volumes "
		                "and health checks\n");
	if (!staged && strstr(text, COMPOSE_GENERATED "/") != NULL)
		fprintf(stderr, "warning: the text names files in " COMPOSE_GENERATED "/, which only --dir creates\n");
	for (size_t i = 0; i < project->secret_count; i++)
		fprintf(stderr, "warning: the jobs need the secret %s, which only `compose up` stores\n",
		        project->secrets[i].name);
}

static int convert(struct compose *compose)
{
	struct context *context = compose->context;
	struct client_options options = client_options_of(context);
	struct buffer text = BUFFER_EMPTY;
	const char *directory = flag_value(compose->arguments, "--dir");
	int code = compose_select(compose, NULL, 0);
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	bool online = code == EXIT_DONE && flag_value(compose->arguments, "--offline") == NULL &&
	              client_open(&options, &context->client, &context->error) == 0;
	if (code == EXIT_DONE && directory != NULL)
		code = compose_stage(compose, directory);
	if (code == EXIT_DONE)
		code = compose_learn_images(compose, online, directory != NULL);
	if (code == EXIT_DONE)
		code = compose_judge(compose, true);
	if (code != EXIT_DONE)
		return code;
	compose_print(compose, &text);
	tell_what_is_missing(compose, online, directory != NULL, buffer_string(&text));
	if (directory != NULL)
		code = compose_write_file(compose_format(&compose->arena, "%s/" COMPOSE_FLOW, directory),
		                          buffer_string(&text));
	else
		fputs(buffer_string(&text), stdout);
	buffer_finish(&text);
	return code;
}

int run_compose_convert(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, convert);
}
