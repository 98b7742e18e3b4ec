/* The process in which a node does the work of a backup job. It has the node's socket and no sandbox, even on a strict node,
 * where `write` must not be able to reach either. There it therefore uses the job's variables and request only if an
 * administrator has approved the job's definition, and it checks every word of a request that came from a dispatch. */
#include "backup/backup.h"

#include "base/duration.h"
#include "client/client.h"
#include "os/clock.h"
#include "wire/crypto/digest.h"

#include <limits.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#define REQUEST_WORDS 6
#define REQUEST_TIMEOUT_MS 60000
#define APPROVAL_DIGITS 32
#define CAUSE_SIZE 160 /* fits into the error of a task */

static int connect_to_node(struct backup *backup)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.namespace_name = "";
	struct clusterd_error failure;
	options.addresses = backup->socket;
	options.name = "backup";
	if (clusterd_client_create(&options, &backup->client, &failure) != 0)
		return backup_fail("%s", failure.text);
	backup->client->has_all_namespaces = true;
	return EXIT_SUCCESS;
}

/* This is what stands for a job's definition in the setting BACKUP_APPROVAL_SETTING. */
static const char *approval_of(struct backup *backup, struct slice source)
{
	char hash[DIGEST_SIZE];
	struct digest *digest = digest_create();
	digest_add(digest, json_trim(source));
	digest_end(digest, hash);
	digest_destroy(digest);
	return arena_string(&backup->arena, (struct slice){hash, APPROVAL_DIGITS});
}

static int check_approval(struct backup *backup, const char *source)
{
	const char *approved;
	int code = backup_query(backup, "SELECT value FROM setting WHERE name = ?1", BACKUP_APPROVAL_SETTING,
	                        &approved);
	if (code != EXIT_SUCCESS || strstr(approved, approval_of(backup, slice_of(source))) != NULL)
		return code;
	return backup_fail(
		"this node has the option sandbox-strict, so it needs a configuration that `admin` has stored; "
		"run `clusterctl backup configure` with that role");
}

/* Finds the task's job. An agent's server may not have applied the allocation yet, but a query waits for that. */
static int identify(struct backup *backup, const char *allocation, bool strict, const char **ret_name)
{
	static const char sql[] =
		"SELECT json_object('id', j.id, 'name', j.name, 'source', p.source) FROM allocation AS a"
		" JOIN job AS j ON j.id = a.job JOIN process AS p ON p.name = j.name"
		" AND p.version = a.version WHERE a.id = CAST(?1 AS INTEGER)";
	const char *job;
	int code = backup_query(backup, sql, allocation, &job);
	if (code != EXIT_SUCCESS || job[0] == '\0')
		return code != EXIT_SUCCESS ? code : backup_fail("there is no allocation with the id %s", allocation);
	backup->job = backup_member(backup, slice_of(job), "id");
	*ret_name = backup_member(backup, slice_of(job), "name");
	return strict ? check_approval(backup, backup_member(backup, slice_of(job), "source")) : EXIT_SUCCESS;
}

static void use_variables_of_job(struct backup *backup)
{
	const size_t prefix = strlen(BACKUP_VARIABLE_PREFIX);
	size_t count = 0;
	while (environ[count] != NULL)
		count++;
	char **given = memcpy(arena_alloc(&backup->arena, (count + 1) * sizeof *given), environ, count * sizeof *given);
	for (; *given != NULL; given++) {
		const char *name = arena_string(&backup->arena, (struct slice){*given, strcspn(*given, "=")});
		if (strncmp(name, BACKUP_VARIABLE_PREFIX, prefix) != 0)
			continue;
		setenv(name + prefix, *given + strlen(name) + 1, 1);
		unsetenv(name);
	}
}

/* A wait for a lock ends before the job's timeout, so that the run can still name the cause. */
static int prepare(struct backup *backup, msec started)
{
	char directory[PATH_MAX];
	const char *limit = getenv(BACKUP_LIMIT_VARIABLE);
	if (limit == NULL || duration_parse(slice_of(limit), &backup->time_limit) != 0)
		backup->time_limit = MSEC_NEVER / 2;
	backup->lock_deadline = started + backup->time_limit / 10 * 9;
	if (getcwd(directory, sizeof directory) == NULL)
		return backup_fail("cannot find the working directory");
	int code = backup_need_stage(backup, directory);
	if (code == EXIT_SUCCESS) {
		setenv("RESTIC_CACHE_DIR", backup_staged(backup, "cache"), 1);
		setenv("TMPDIR", backup->stage, 1);
	}
	signal(SIGPIPE, SIG_IGN);
	return code;
}

/* Waits until the runs and verifications that began before this task's job have ended. */
static int await_turn(struct backup *backup)
{
	static const char sql[] = "SELECT id FROM job WHERE finished_ms IS NULL AND type <> 'periodic' AND running > 0"
				  " AND name IN ('" BACKUP_JOB "', '" BACKUP_TOOL_JOB "') AND id < CAST(?1 AS INTEGER)";
	const char *earlier;
	int code;
	while ((code = backup_query(backup, sql, backup->job, &earlier)) == EXIT_SUCCESS && earlier[0] != '\0')
		sleep(1);
	return code;
}

static int restore_files(struct backup *backup)
{
	const char *key;
	int code = backup_query(backup, "SELECT key FROM job WHERE id = CAST(?1 AS INTEGER)", backup->job, &key);
	if (code == EXIT_SUCCESS && strncmp(key, BACKUP_ADMIN_KEY, strlen(BACKUP_ADMIN_KEY)) != 0)
		return backup_fail(
			"restoring files needs the role `admin`; run `clusterctl backup restore --files` with it");
	return code != EXIT_SUCCESS ? code : backup_restore_files(backup);
}

static int act(struct backup *backup, const char *job, struct slice request)
{
	const char *words[REQUEST_WORDS + 1] = {""};
	size_t count = 0;
	if (json_check(request, NULL) != 0 || json_kind(json_trim(request)) != JSON_ARRAY)
		return backup_fail("the request of a backup job must be a JSON array");
	for (; count < REQUEST_WORDS && count < json_count(json_trim(request)); count++)
		words[count] = backup_text(backup, json_at(json_trim(request), count));
	if (strcmp(words[0], "open") == 0)
		return backup_open_repository(backup, count > 1);
	if (strcmp(words[0], "try-password") == 0)
		return backup_restic(backup, (struct restic_call){.words = WORDS("cat", "config", "--no-lock"),
		                                                  .purpose = "open the repository",
		                                                  .is_quick = true});
	int code = await_turn(backup);
	if (code != EXIT_SUCCESS)
		return code;
	if (strcmp(words[0], "take") == 0 && strcmp(job, BACKUP_JOB) == 0) /* its arguments go to restic */
		return backup_take(backup, words + 1);
	if (strcmp(words[0], "verify") == 0)
		return backup_verify(backup);
	if (strcmp(words[0], BACKUP_RESTORE_FILES) == 0 && strcmp(job, BACKUP_TOOL_JOB) == 0)
		return restore_files(backup);
	if (strcmp(words[0], "restore") == 0 && (count == 5 || strcmp(count == 6 ? words[5] : "", "replace") == 0))
		return backup_restore_volumes(backup, &(struct backup_selection){words[1], words[2], words[3], words[4],
		                                                                 .replace = count == 6});
	return backup_fail("the job %s has no action \"%s\" on this node", job, words[0]);
}

/* The last line of a failed task becomes the cause of the problem, so it repeats the first failure unless that is the same. */
static void repeat_first_failure(void)
{
	struct buffer cause = BUFFER_EMPTY;
	program_shorten(backup_first_failure(), CAUSE_SIZE, &cause);
	if (backup_failure_count() > 1 || cause.size < strlen(backup_first_failure()))
		fprintf(stderr, "%s\n", buffer_string(&cause));
	buffer_finish(&cause);
}

int backup_task(const char *socket, const char *allocation, const char *request, bool strict)
{
	struct backup backup = {.connect = connect_to_node, .timeout_ms = REQUEST_TIMEOUT_MS, .socket = socket};
	const char *job = "";
	msec started = monotonic_ms();
	backup_message_prefix = "";
	int code = identify(&backup, allocation, strict, &job);
	if (code == EXIT_SUCCESS) {
		use_variables_of_job(&backup);
		code = prepare(&backup, started);
	}
	if (code == EXIT_SUCCESS)
		code = act(&backup, job, slice_of(request));
	if (code != EXIT_SUCCESS && strcmp(job, BACKUP_JOB) == 0)
		repeat_first_failure();
	backup_finish(&backup);
	clusterd_client_destroy(backup.client);
	return code;
}

void backup_task_main(int argc, char **argv)
{
	if (argc != BACKUP_ARGS || strcmp(argv[1], BACKUP_TASK_MARK) != 0)
		return;
	prctl(PR_SET_NAME, "clusterd-backup");
	exit(backup_task(argv[BACKUP_ARG_SOCKET], argv[BACKUP_ARG_ALLOCATION], argv[BACKUP_ARG_REQUEST],
	                 strcmp(argv[BACKUP_ARG_STRICT], "strict") == 0));
}
