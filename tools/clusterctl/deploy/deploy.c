/* `clusterctl deploy`: sends the working directory as a worker job, and follows its rollout or its check. It is a
 * shorthand for writing a .flow file, `job run` and `job rollout --wait`. */
#include "ask.h"
#include "dropped_options.h"
#include "options.h"
#include "outcome.h"
#include "steps_token.h"

#include "interrupt.h"
#include "jobs/takeovers.h"
#include "jobs/job_query.h"
#include "jobs/waiter.h"
#include "projects/plan.h"
#include "workflows/registration.h"

#include "base/memory.h"
#include "base/path.h"
#include "process/program.h"
#include "records/version.h"
#include "queries/builds.h"
#include "queries/jobs.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SOURCE_PATH "deploy.flow" /* for messages; the paths in `files` are relative to its directory */
#define POLL_MS 200
#define PASSING_OPTIONS "--name,--move,--commit"

/* --- files --- */

/* The usual cause is build output that .gitignore excludes. `prepare` may create it. */
static void warn_of_missing_files(const struct arguments *arguments, const struct pack *pack)
{
	for (int i = 0; i < arguments->rest_count && !flag_given(arguments, "--prepare"); i++) {
		struct stat status;
		char *path = mem_format("%.*s", SLICE_ARGS(pack_trim(arguments->rest[i])));
		if (path[0] != '/' && stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
		    pack_find(pack, path) == NULL)
			fprintf(stderr,
			        "warning: the command names %s, which is not sent; add it with --include, or create it "
			        "with "
			        "--prepare\n",
			        path);
		mem_free(path);
	}
}

static int read_included(const struct arguments *arguments, struct pack_paths *included, struct error *error)
{
	FLAG_EACH (each, arguments, "--include") {
		if (!path_stays_inside(pack_trim(each->value)))
			return error_set(error, ERR_INVALID,
			                 "--include %.200s: the path must be within the working directory",
			                 each->value);
		if (access(each->value, R_OK) != 0)
			return error_set(error, ERR_IO, "--include %.200s: %s", each->value, strerror(errno));
		pack_paths_add(included, pack_trim(each->value));
	}
	return 0;
}

static const struct pack_entry *first_link(const struct pack *pack)
{
	for (size_t i = 0; i < pack->count; i++) {
		if (pack->entries[i]->kind == PACK_LINK)
			return pack->entries[i];
	}
	return NULL;
}

/* A printed job gets copies, because `job run` would send all that is behind a link, without the rules for a project. */
static int copy_links(struct context *context, struct pack_rules *rules, struct pack *pack)
{
	fprintf(stderr, "warning: the printed job has copies in place of links, such as %s\n", first_link(pack)->name);
	rules->follows_links = true;
	pack_finish(pack);
	return pack_select(pack, rules, ".", "", &context->error) == 0 ? EXIT_DONE : report(context);
}

static int select_files(struct context *context, const struct arguments *arguments, struct pack *pack)
{
	struct pack_paths included = {0};
	struct pack_rules rules = {
		.context = context, .named = &included, .is_project = true, .image = options_archive(arguments)};
	int code = EXIT_DONE;
	if (read_included(arguments, &included, &context->error) != 0 ||
	    pack_select(pack, &rules, ".", "", &context->error) != 0)
		code = report(context);
	else if (flag_given(arguments, "--print") && first_link(pack) != NULL)
		code = copy_links(context, &rules, pack);
	pack_paths_finish(&included);
	if (code != EXIT_DONE)
		return code;
	pack_print_summary(pack);
	pack_print_remarks(pack);
	warn_of_missing_files(arguments, pack);
	return EXIT_DONE;
}

/* --- the check --- */

static void print_check(const char *name, long long build, struct slice result)
{
	struct buffer text = BUFFER_EMPTY;
	printf("%s: %lld instances could move to build %lld, and %lld would continue on their own builds\n", name,
	       json_get_number(result, "moves"), build, json_get_number(result, "stays"));
	JSON_EACH (reason, json_get(result, "reasons")) {
		printf("  %lld, such as instance %lld: %s", json_get_number(reason, "count"),
		       json_get_number(reason, "instance"), json_get_text(reason, "reason", &text));
		if (*json_get_text(reason, "message", &text) != '\0')
			printf(": %s", buffer_string(&text));
		putchar('\n');
	}
	buffer_finish(&text);
}

static int follow_check(struct context *context, const char *name, struct slice job)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS, .job = (uint64_t)json_get_number(job, "id")};
	long long build = json_get_number(job, "version");
	struct slice row;
	int code;
	fprintf(stderr, "%s: starting build %lld without giving it work\n", name, build);
	interrupt_say("clusterctl: the check continues in the background\nSee: clusterctl job status %s\n", name);
	do
		code = ask_row(context, SQL(BUILD_CHECK, name, DECIMAL(build)), &row);
	while (cell_is(row, 0, "running") &&
	       (code = wait_more(&waiting, "the check continues in the background")) == 0);
	waiting_finish(&waiting);
	if (code != EXIT_DONE)
		return code;
	struct slice result = slice_of(cell_text(context, row, 1));
	if (result.size == 0)
		return FAIL_WITH(EXIT_FAILED, "the check of build %lld was ended by another change of the job", build);
	if (!cell_is(row, 0, "done")) {
		print_error("build %lld did not start: %s", build,
		            json_keep(&context->arena, json_get(result, "error")));
		outcome_print_failure(context, name, build);
		return EXIT_FAILED;
	}
	if (context->form == OUTPUT_TABLE)
		print_check(name, build, result);
	else
		output_object(context->form, result, stdout);
	return EXIT_DONE;
}

/* --- the command --- */

static int follow_build(struct context *context, const char *name, struct slice job, const char *before)
{
	struct job_ref ref = {.id = (uint64_t)json_get_number(job, "id")};
	snprintf(ref.text, sizeof ref.text, "%lld", json_get_number(job, "id"));
	if (json_is(json_get(job, "change"), "unchanged"))
		fprintf(stderr, "%s: nothing has changed since build %lld\n", name, json_get_number(job, "version"));
	struct awaited build = {.version = json_get_number(job, "version")};
	int code = follow_rollout(context, &ref, &build);
	if (build.replacement != 0)
		print_error("another deployment of %s has replaced build %lld with build %lld", name, build.version,
		            build.replacement);
	else if (code == EXIT_FAILED)
		outcome_print_failure(context, name, json_get_number(job, "version"));
	if (code == EXIT_DONE) {
		fflush(stdout);
		outcome_print_changes(context, name, before);
	}
	return code;
}

/* It is empty without git, outside a repository, and before the first commit. */
static const char *find_commit(const struct arguments *arguments, struct buffer *head)
{
	const struct program_call git = {.argv = PROGRAM_ARGV("git", "rev-parse", "--verify", "--quiet", "HEAD"),
	                                 .output = head};
	struct error ignored;
	if (flag_given(arguments, "--commit"))
		return flag_value(arguments, "--commit");
	if (program_run(&git, &ignored) != 0)
		return "";
	head->size = strcspn(buffer_string(head), "\n");
	return buffer_string(head);
}

static int send_job(struct context *context, const struct arguments *arguments, const char *name, struct slice text,
                    const struct pack *pack)
{
	bool check = flag_given(arguments, "--check");
	struct buffer json = BUFFER_EMPTY;
	struct buffer head = BUFFER_EMPTY;
	const struct project_files files = {
		.chosen = pack, .archive = options_archive(arguments), .commit = find_commit(arguments, &head)};
	int code = need_client(context);
	bool creates_token = false;
	parts_begin(context);
	if (code == EXIT_DONE)
		warn_of_dropped_options(context, name);
	if (code == EXIT_DONE && !check)
		attach_options(context, name, PASSING_OPTIONS, PART_IF_ROLLED_OUT);
	if (code == EXIT_DONE && flag_given(arguments, "--token-env"))
		code = steps_token_provide(context, name, flag_value(arguments, "--workflows"), !check, &creates_token);
	const char *before = code == EXIT_DONE && !check ? outcome_read_workflows(context, name) : "";
	const char *free_names = code == EXIT_DONE && !check ? takeovers_read_free_names(context) : "[]";
	if (code == EXIT_DONE && register_project(context, SOURCE_PATH, text, files,
	                                          check ? REGISTRATION_CHECK_BUILD : REGISTRATION_RUN, &json) != 0)
		code = report(context);
	if (creates_token && code == EXIT_DONE)
		steps_token_announce(name, flag_value(arguments, "--workflows"));
	if (code == EXIT_DONE) {
		print_warnings(buffer_slice(&json));
		struct slice job = json_at(json_get(buffer_slice(&json), "jobs"), 0);
		code = check ? follow_check(context, name, job) : follow_build(context, name, job, before);
		takeovers_warn(context, free_names, json_get(buffer_slice(&json), "jobs"));
	}
	buffer_finish(&head);
	buffer_finish(&json);
	return code;
}

static void warn_if_unplaced(struct context *context, const char *name, struct slice job)
{
	if (json_get_number(job, "unplaced") == 0)
		return;
	const char *line = json_keep(&context->arena, json_get(job, "why"));
	fprintf(stderr, "warning: beside what runs now, job %s cannot be placed", name);
	for (; *(line += strspn(line, "\n ")) != '\0'; line += strcspn(line, "\n"))
		fprintf(stderr, "; %.*s", (int)strcspn(line, "\n"), line);
	fputc('\n', stderr);
}

static int plan_job(struct context *context, const struct arguments *arguments, const char *name, struct slice text,
                    const struct pack *pack)
{
	const struct project_files files = {.chosen = pack, .archive = options_archive(arguments)};
	struct buffer json = BUFFER_EMPTY;
	int code = need_client(context);
	if (code == EXIT_DONE)
		warn_of_dropped_options(context, name);
	if (code == EXIT_DONE && register_project(context, SOURCE_PATH, text, files, REGISTRATION_PLAN, &json) != 0)
		code = report(context);
	if (code == EXIT_DONE && json_get_bool(buffer_slice(&json), "changes"))
		warn_if_unplaced(context, name, json_at(json_get(buffer_slice(&json), "jobs"), 0));
	code = code == EXIT_DONE ? print_plan(context, buffer_slice(&json)) : plan_exit(code);
	buffer_finish(&json);
	return code;
}

static const char *usage_fault(const struct arguments *arguments, bool sends_files)
{
	if (arguments->rest_count == 0 && !flag_given(arguments, "--image"))
		return "give the worker's command after --, as in `clusterctl deploy -- python3 shop.py`, or an "
		       "--image";
	if (!sends_files && flag_given(arguments, "--include"))
		return "--include has no effect with --no-files, or without a command";
	if (!sends_files && flag_given(arguments, "--exclude"))
		return "--exclude has no effect with --no-files, or without a command";
	if (flag_given(arguments, "--check") && flag_given(arguments, "--print"))
		return "--check and --print cannot be combined";
	if (flag_given(arguments, "--dry-run") &&
	    (flag_given(arguments, "--check") || flag_given(arguments, "--print")))
		return "--dry-run cannot be combined with --check or --print";
	return NULL;
}

/* Without the setting `workflows`, a job may use the whole cluster. So a deployment that omits the option keeps it, and
 * `text` is written again. */
static int keep_workflows(struct context *context, const char *name, const struct pack *pack, struct buffer *text)
{
	struct buffer patterns = BUFFER_EMPTY;
	struct slice row;
	int code = ask_row(context, SQL(SERVING_SOURCE, name, ""), &row);
	struct slice list = declared_setting(context, cell_text(context, row, 0), "workflows");
	if (code != EXIT_DONE || list.size == 0)
		return code;
	if (json_check(list, NULL) != 0)
		return FAIL_WITH(EXIT_USAGE, "the job has `workflows = %.*s`; give --workflows, or '*' for all",
		                 SLICE_ARGS(list));
	JSON_EACH (pattern, list)
		buffer_format(&patterns, "%s%s", patterns.size != 0 ? "," : "", json_keep(&context->arena, pattern));
	context->arguments = with_option(context, context->arguments, "--workflows",
	                                 arena_string(&context->arena, slice_of(buffer_string(&patterns))));
	buffer_finish(&patterns);
	buffer_clear(text);
	return options_write_job(context->arguments, name, pack, text) ? EXIT_DONE : EXIT_USAGE;
}

int run_deploy(struct context *context, const struct arguments *arguments)
{
	struct pack pack = {0};
	struct buffer name = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	bool sends_files = arguments->rest_count > 0 && !flag_given(arguments, "--no-files");
	const char *fault = usage_fault(arguments, sends_files);
	if (fault != NULL)
		print_error("%s", fault);
	int code = fault == NULL && options_job_name(arguments, &name) ? EXIT_DONE : EXIT_USAGE;
	if (code == EXIT_DONE && sends_files)
		code = select_files(context, arguments, &pack);
	if (code == EXIT_DONE && !options_write_job(arguments, buffer_string(&name), &pack, &text))
		code = EXIT_USAGE;
	if (code == EXIT_DONE && !flag_given(arguments, "--print") && !flag_given(arguments, "--workflows"))
		code = keep_workflows(context, buffer_string(&name), &pack, &text);
	if (code == EXIT_DONE && sends_files && flag_given(arguments, "--print"))
		fputs("warning: once `job run` has sent them, the role read can read these files\n", stderr);
	if (flag_given(arguments, "--dry-run"))
		code = code == EXIT_DONE
		               ? plan_job(context, arguments, buffer_string(&name), buffer_slice(&text), &pack)
		               : plan_exit(code);
	else if (code == EXIT_DONE && flag_given(arguments, "--print"))
		fputs(buffer_string(&text), stdout);
	else if (code == EXIT_DONE)
		code = send_job(context, arguments, buffer_string(&name), buffer_slice(&text), &pack);
	pack_finish(&pack);
	buffer_finish(&text);
	buffer_finish(&name);
	return code;
}
