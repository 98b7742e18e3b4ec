/* `clusterctl backup configure`, which writes the backup jobs; the commands that start them; and `backup task`, which
 * their tasks run. */
#include "backup.h"

#include "base/duration.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "jobs/job_query.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUEST_WORDS 6
#define KEEP_MAX 10000
#define NICENESS 10
#define LIMIT_VARIABLE "BACKUP_TIME_LIMIT" /* tells the task its job's timeout */
#define SILENCE_SECONDS_MAX (INT_MAX / 1000)

static const char *const keep_options[] = {"--keep-last", "--keep-hourly", "--keep-daily", "--keep-weekly",
                                           "--keep-monthly"};

/* --- starting the jobs --- */

/* `job wait` is silent while no node suits a job, and the backup jobs are often tied to one node. */
static void explain_delay(struct backup *backup, const char *job, const char *id)
{
	static const char sql[] = "SELECT id FROM job WHERE id = CAST(?1 AS INTEGER) AND state = 'pending'";
	struct buffer told = BUFFER_EMPTY;
	const char *pending;
	for (int waited = 0; waited < OBSTACLE_MS; waited += BACKUP_POLL_MS) {
		if (backup_query(backup, sql, id, &pending) != EXIT_DONE || pending[0] == '\0')
			return;
		client_idle(backup->context->client, client_clock(backup->context->client) + BACKUP_POLL_MS);
	}
	tell_any_obstacle(backup->context, strtoull(id, NULL, 10), job, &told);
	if (told.size > 0)
		fprintf(stderr, "To use another node, run `clusterctl backup configure` again with --node.\n");
	buffer_finish(&told);
}

/* The job would wait, and then act when nobody expects it any more. */
static int refuse_if_cluster_is_paused(struct backup *backup, const char *job)
{
	const char *paused;
	int code = backup_query(backup, "SELECT name FROM setting WHERE name = 'paused' AND value = 'true'", NULL,
	                        &paused);
	if (code != EXIT_DONE || paused[0] == '\0')
		return code;
	return backup_fail(
		"the cluster is paused, so it cannot start the job %s; run `clusterctl setting set paused false`%s",
		job, strcmp(job, BACKUP_TOOL_JOB) == 0 ? ", or pass --repository and --password-file" : "");
}

static int dispatch(struct backup *backup, const char *job, const char *argument)
{
	const char *id;
	int code = backup_query(backup, "SELECT name FROM process WHERE name = ?1", job, &id);
	if (code == EXIT_DONE && id[0] == '\0')
		return backup_fail("no repository is configured; see `clusterctl backup configure --help`");
	if (code == EXIT_DONE)
		code = refuse_if_cluster_is_paused(backup, job);
	if (code == EXIT_DONE)
		code = backup_call(backup,
		                   (struct backup_call){.command = "job dispatch",
		                                        .words = WORDS(job, argument),
		                                        .purpose = backup_format(backup, "start the job %s", job)},
		                   &id);
	if (code != EXIT_DONE)
		return code;
	id = arena_string(&backup->arena, json_trim(slice_of(id)));
	explain_delay(backup, job, id);
	code = backup_command(backup, (struct backup_call){.command = "job wait", .words = WORDS(id)});
	pid_t pid = backup_fork(backup, -1, STDERR_FILENO, -1);
	if (pid == 0) {
		backup->context->form = OUTPUT_TABLE;
		backup_command(backup, (struct backup_call){.command = "job logs",
		                                            .words = WORDS(id),
		                                            .options = WORDS("--stderr", "")});
		_exit(fflush(NULL));
	}
	if (pid > 0)
		waitpid(pid, NULL, 0);
	return code;
}

static const char *request_of(struct backup *backup, const char *const *words)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	while (*words != NULL)
		json_write_string(&json, NULL, *words++);
	json_end_array(&json);
	const char *request = arena_string(&backup->arena, buffer_slice(&text));
	buffer_finish(&text);
	return request;
}

int backup_run_tool(struct backup *backup, const char *const *request)
{
	if (flag_value(backup->arguments, "--password-file") == NULL)
		return dispatch(backup, BACKUP_TOOL_JOB, request_of(backup, request));
	backup_fail("--password-file needs --repository");
	return EXIT_USAGE;
}

static int run(struct backup *backup)
{
	bool paused = false;
	int code = backup_is_paused(backup, &paused);
	if (code != EXIT_DONE)
		return code;
	return paused ? backup_fail(BACKUP_PAUSED_TEXT) : dispatch(backup, BACKUP_JOB, NULL);
}

static int verify(struct backup *backup)
{
	if (flag_value(backup->arguments, "--repository") == NULL)
		return backup_run_tool(backup, WORDS("verify"));
	int code = backup_use_repository(backup);
	return code != EXIT_DONE ? code : backup_verify(backup);
}

static int resume(struct backup *backup)
{
	static const char sql[] = "SELECT id FROM job WHERE name = '" BACKUP_JOB
				  "' AND type = 'periodic' AND finished_ms IS NULL";
	const char *schedule;
	const char *cluster;
	int code = backup_query(backup, sql, NULL, &schedule);
	if (code == EXIT_DONE && schedule[0] == '\0')
		return backup_fail("no backups are scheduled; see `clusterctl backup configure --help`");
	if (code == EXIT_DONE)
		code = backup_status(backup, "cluster", &cluster);
	if (code == EXIT_DONE)
		code = backup_put(backup, BACKUP_KEY_CLUSTER, cluster);
	return code != EXIT_DONE ? code
	                         : backup_command(backup, (struct backup_call){.command = "job resume",
	                                                                       .words = WORDS(schedule)});
}

/* --- the task --- */

/* A command that hangs must leave time for the other volumes. */
static int allowed_silence(void)
{
	const char *text = getenv(LIMIT_VARIABLE);
	msec limit;
	if (text == NULL || duration_parse(slice_of(text), &limit) != 0)
		return 0;
	msec seconds = (limit / 4 + 999) / 1000;
	return seconds < SILENCE_SECONDS_MAX ? (int)seconds : SILENCE_SECONDS_MAX;
}

/* Its one value is a request: a JSON array with the action and its arguments. Those of "take" are restic's
 * retention options. */
static int task(struct backup *backup)
{
	const struct arguments *arguments = backup->arguments;
	struct slice request = slice_of(arguments->values[0]);
	const char *words[REQUEST_WORDS + 1] = {""};
	size_t count = 0;
	char directory[PATH_MAX];
	struct json_iterator iterator;
	struct slice key;
	struct slice word;
	if (getenv("CLUSTERD_JOB") == NULL || json_check(request, NULL) != 0 || json_kind(request) != JSON_ARRAY ||
	    getcwd(directory, sizeof directory) == NULL)
		return backup_fail("`backup task` is only for the jobs that `backup configure` creates");
	json_iterate(&iterator, request);
	while (count < REQUEST_WORDS && json_next(&iterator, &key, &word))
		words[count++] = backup_text(backup, word);
	int code = backup_need_stage(backup, directory);
	if (code != EXIT_DONE)
		return code;
	setenv("RESTIC_CACHE_DIR", backup_format(backup, "%s/cache", backup->stage), 1);
	setenv("TMPDIR", backup->stage, 1);
	setpriority(PRIO_PROCESS, 0, NICENESS);
	backup->silence_seconds = allowed_silence();
	if (strcmp(words[0], "take") == 0)
		return backup_take(backup, words + 1);
	if (strcmp(words[0], "open") == 0)
		return backup_open_repository(backup);
	code = backup_await_turn(backup);
	if (code != EXIT_DONE || strcmp(words[0], "verify") == 0)
		return code != EXIT_DONE ? code : backup_verify(backup);
	if (strcmp(words[0], "restore") == 0 && count == 5)
		return backup_restore_volumes(backup,
		                              &(struct backup_selection){words[1], words[2], words[3], words[4]});
	return backup_fail("unknown action \"%s\"; upgrade clusterctl on this node", words[0]);
}

/* --- configuring --- */

static const char *value_or(const struct arguments *arguments, const char *option, const char *otherwise)
{
	return flag_value(arguments, option) != NULL ? flag_value(arguments, option) : otherwise;
}

static bool is_assignment(const char *text)
{
	size_t name = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
	return name > 0 && text[name] == '=' && text[name + 1] != '\0';
}

static bool has_password(const char *repository)
{
	const char *host = strstr(repository, "://");
	host = host != NULL ? host + strlen("://") : "";
	size_t user = strcspn(host, "@/");
	return host[user] == '@' && memchr(host, ':', user) != NULL;
}

/* Returns what is wrong with the options, or NULL. */
static const char *find_fault(struct backup *backup)
{
	const struct arguments *arguments = backup->arguments;
	const char *repository = flag_value(arguments, "--repository");
	bool hidden = false;
	msec limit;
	for (const struct given_flag *given = arguments->given; given < arguments->given + arguments->given_count;
	     given++) {
		const char *name = given->flag->name;
		char *end;
		if ((strcmp(name, "--secret") == 0 || strcmp(name, "--env") == 0) && !is_assignment(given->value))
			return backup_format(backup, "%s takes a variable in capitals, `=` and a value", name);
		hidden = hidden ||
		         (strcmp(name, "--secret") == 0 && strstr(given->value, "RESTIC_REPOSITORY=") == given->value);
		if (strstr(name, "--keep-") != name)
			continue;
		long count = strtol(given->value, &end, 10);
		if (*end != '\0' || count < 1 || count > KEEP_MAX)
			return backup_format(backup, "%s takes a number from 1 to %d", name, KEEP_MAX);
	}
	if ((repository != NULL) == hidden)
		return "name the repository, either with --repository or with --secret RESTIC_REPOSITORY=NAME";
	if (flag_value(arguments, "--password-secret") == NULL)
		return "give --password-secret NAME, the secret that has the repository's password";
	if (repository != NULL && has_password(repository))
		return "the repository's URL has a password; put the URL in a secret, and pass --secret "
		       "RESTIC_REPOSITORY=NAME instead";
	if (repository != NULL && repository[0] != '/' &&
	    (strchr(repository, ':') == NULL || strstr(repository, "local:") == repository))
		return "--repository takes an absolute path on a node, or a location such as s3:https://HOST/BUCKET";
	if (duration_parse(slice_of(value_or(arguments, "--time-limit", "12h")), &limit) != 0 || limit <= 0)
		return "--time-limit takes a duration such as 12h";
	return NULL;
}

static void write_entry(struct buffer *out, struct slice name, const char *value)
{
	buffer_append_string(out, out->data[out->size - 1] == '{' ? "" : ", ");
	json_quote(out, name);
	buffer_append_string(out, ": ");
	json_quote(out, slice_of(value));
}

/* Completes an object with the repeated `option`, and with one more variable unless its `value` is NULL. */
static void write_variables(struct buffer *out, const struct arguments *arguments, const char *option,
                            struct slice name, const char *value)
{
	if (value != NULL)
		write_entry(out, name, value);
	for (const struct given_flag *given = arguments->given; given < arguments->given + arguments->given_count;
	     given++) {
		if (strcmp(given->flag->name, option) == 0)
			write_entry(out, (struct slice){given->value, strcspn(given->value, "=")},
			            strchr(given->value, '=') + 1);
	}
	buffer_append_string(out, "}\n");
}

static void write_text(struct buffer *out, const char *before, const char *text, const char *behind)
{
	buffer_append_string(out, before);
	json_quote(out, slice_of(text));
	buffer_append_string(out, behind);
}

/* The task needs the node's socket, so it has no sandbox. */
static void begin_job(struct buffer *out, const struct arguments *arguments, const char *name, const char *node)
{
	buffer_format(out, "job %s {\n  sandbox = false\n  retries = 0\n  env = {", name);
	write_entry(out, SLICE(LIMIT_VARIABLE), value_or(arguments, "--time-limit", "12h"));
	write_variables(out, arguments, "--env", SLICE("RESTIC_REPOSITORY"), flag_value(arguments, "--repository"));
	buffer_append_string(out, "  secrets = {");
	write_variables(out, arguments, "--secret", SLICE("RESTIC_PASSWORD"),
	                flag_value(arguments, "--password-secret"));
	write_text(out, "  timeout = ", value_or(arguments, "--time-limit", "12h"), "\n");
	if (node != NULL)
		write_text(out, "  nodes = [", node, "]\n");
}

static void write_tool(struct buffer *out, const struct arguments *arguments, const char *name, const char *node)
{
	begin_job(out, arguments, name, node);
	buffer_append_string(out, "  parameters = {request: Text}\n"
	                          "  exec = [\"clusterctl\", \"backup\", \"task\", request]\n}\n");
}

static void write_schedule(struct backup *backup, struct buffer *out, const char *node)
{
	const struct arguments *arguments = backup->arguments;
	const char *const *standard = WORDS("take", "--keep-last=3", "--keep-daily=7", "--keep-weekly=4",
	                                    "--keep-monthly=6");
	const char *words[REQUEST_WORDS + 1] = {"take"};
	size_t count = 1;
	for (size_t i = 0; i < sizeof keep_options / sizeof *keep_options; i++) {
		const char *number = flag_value(arguments, keep_options[i]);
		if (number != NULL)
			words[count++] = backup_format(backup, "%s=%ld", keep_options[i], strtol(number, NULL, 10));
	}
	begin_job(out, arguments, BACKUP_JOB, node);
	write_text(out, "  type = periodic\n  schedule = ", value_or(arguments, "--schedule", "0 3 * * *"), "\n");
	write_text(out, "  timezone = ", value_or(arguments, "--timezone", "UTC"), "\n");
	write_text(out, "  exec = [\"clusterctl\", \"backup\", \"task\", ",
	           request_of(backup, count > 1 ? words : standard), "]\n}\n");
}

static int submit(struct backup *backup, const struct buffer *text, enum registration_mode mode)
{
	struct buffer json = BUFFER_EMPTY;
	int code = register_text(backup->context, "backup.flow", buffer_slice(text), mode, &json);
	buffer_finish(&json);
	return code == 0 ? EXIT_DONE : report(backup->context);
}

/* A job would wait for a missing secret or node, and the command with it. */
static int check_names(struct backup *backup)
{
	const struct arguments *arguments = backup->arguments;
	int code = EXIT_DONE;
	for (int i = 0; i < arguments->given_count && code == EXIT_DONE; i++) {
		const char *option = arguments->given[i].flag->name;
		const char *name = arguments->given[i].value;
		const char *found = "";
		bool is_node = strcmp(option, "--node") == 0;
		if (strcmp(option, "--secret") == 0)
			name = strchr(name, '=') + 1;
		else if (!is_node && strcmp(option, "--password-secret") != 0)
			continue;
		code = backup_query(backup,
		                    is_node ? "SELECT name FROM node WHERE name = ?1 AND state = 'alive'"
		                            : "SELECT name FROM secret WHERE name = ?1",
		                    name, &found);
		if (code == EXIT_DONE && found[0] == '\0')
			code = backup_fail("there is no %s named \"%s\"; see `clusterctl %s`",
			                   is_node ? "live node" : "secret", name,
			                   is_node ? "node status" : "secret put --help");
	}
	return code;
}

/* Both keys begin as the cluster's id. A restored cluster has them already, and stays paused. */
static int create_keys(struct backup *backup)
{
	const char *const keys[] = {BACKUP_KEY_ORIGIN, BACKUP_KEY_CLUSTER};
	const char *cluster;
	const char *value;
	bool paused = false;
	int code = backup_status(backup, "cluster", &cluster);
	for (size_t i = 0; i < 2 && code == EXIT_DONE; i++) {
		code = backup_get(backup, keys[i], &value);
		if (code == EXIT_DONE && value[0] == '\0')
			code = backup_put(backup, keys[i], cluster);
	}
	if (code == EXIT_DONE)
		code = backup_is_paused(backup, &paused);
	if (paused)
		fprintf(stderr, "Backups are paused since the restore, until you run `clusterctl backup resume`.\n");
	return code;
}

/* The configuration in force is only replaced once the new one has opened its repository. */
static int install_jobs(struct backup *backup, const char *node)
{
	struct buffer setup = BUFFER_EMPTY;
	struct buffer tool = BUFFER_EMPTY;
	struct buffer schedule = BUFFER_EMPTY;
	write_tool(&setup, backup->arguments, BACKUP_SETUP_JOB, node);
	write_tool(&tool, backup->arguments, BACKUP_TOOL_JOB, node);
	write_schedule(backup, &schedule, node);
	int code = submit(backup, &schedule, REGISTRATION_CHECK);
	if (code == EXIT_DONE)
		code = submit(backup, &setup, REGISTRATION_ONLY);
	if (code == EXIT_DONE && (code = dispatch(backup, BACKUP_SETUP_JOB, "[\"open\"]")) != EXIT_DONE)
		fprintf(stderr, "The configuration is unchanged.\n");
	if (code == EXIT_DONE)
		code = create_keys(backup);
	if (code == EXIT_DONE)
		code = submit(backup, &tool, REGISTRATION_ONLY);
	if (code == EXIT_DONE)
		code = submit(backup, &schedule, REGISTRATION_RUN);
	buffer_finish(&schedule);
	buffer_finish(&tool);
	buffer_finish(&setup);
	return code;
}

static int configure(struct backup *backup)
{
	const struct arguments *arguments = backup->arguments;
	const char *node = flag_value(arguments, "--node");
	const char *fault = find_fault(backup);
	if (fault != NULL) {
		backup_fail("%s", fault);
		return EXIT_USAGE;
	}
	int code = check_names(backup);
	if (code == EXIT_DONE)
		code = refuse_if_cluster_is_paused(backup, BACKUP_SETUP_JOB);
	if (code == EXIT_DONE && node == NULL && value_or(arguments, "--repository", "")[0] == '/')
		code = backup_status(backup, "node", &node);
	if (code == EXIT_DONE)
		code = install_jobs(backup, node);
	if (code == EXIT_DONE)
		fprintf(stderr,
		        "Backups run at \"%s\" on %s. Keep the repository's password and the cluster secret outside "
		        "the "
		        "cluster: a restore needs both.\n",
		        value_or(arguments, "--schedule", "0 3 * * *"), node != NULL ? node : "any node");
	return code;
}

int run_backup_configure(struct context *context, const struct arguments *arguments)
{
	return backup_with(context, arguments, configure);
}

int run_backup_run(struct context *context, const struct arguments *arguments)
{
	return backup_with(context, arguments, run);
}

int run_backup_verify(struct context *context, const struct arguments *arguments)
{
	return backup_with(context, arguments, verify);
}

int run_backup_resume(struct context *context, const struct arguments *arguments)
{
	return backup_with(context, arguments, resume);
}

int run_backup_task(struct context *context, const struct arguments *arguments)
{
	return backup_with(context, arguments, task);
}
