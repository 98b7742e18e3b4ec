/* Keeps tasks stopped while their volumes are copied. The node counts such a stop as a failure, so it must not fall into
 * a rollout. Nor may it follow the previous one so closely that a service loses more than one task at a time. */
#include "backup/backup.h"
#include "os/clock.h"

#include "workflow/jobs/job.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define RENEW_MS 1000
#define PATIENCE_MS 300000

/* The queries take {"jobs": NAMES, "task": NUMBER or null, "last": the result of tasks_sql for the previous stop}. */
#define JOBS_TO_STOP "j.finished_ms IS NULL AND j.name IN (SELECT value FROM json_each(?1, '$.jobs'))"
#define TASKS_TO_STOP                                                                   \
	" FROM job AS j CROSS JOIN allocation AS a ON a.job = j.id WHERE " JOBS_TO_STOP \
	" AND a.finished_ms IS NULL AND a.state = 'running' AND a.task = coalesce(?1 ->> 'task', a.task)"

#define TASK_OBJECT "json_object('id', a.id, 'job', a.job, 'task', a.task, 'healthy', a.healthy)"
static const char tasks_sql[] = "SELECT json_group_array(" TASK_OBJECT ")" TASKS_TO_STOP;

/* Why the tasks cannot be stopped yet. */
static const char obstacle_sql[] =
	"SELECT format('the rollout of %s has not ended', j.name)" TASKS_TO_STOP
	"  AND EXISTS (SELECT 1 FROM rollout WHERE job = j.id AND state IN ('running', 'reverting'))"
	" UNION ALL SELECT format('task %d of %s is not back from its own stop', old.value ->> 'task', j.name)"
	"  FROM json_each(?1, '$.last') AS old JOIN job AS j ON j.id = old.value ->> 'job'"
	"  WHERE " JOBS_TO_STOP " AND old.value ->> 'task' < j.count AND old.value ->> 'task' <> ?1 ->> 'task'"
	"  AND NOT EXISTS (SELECT 1 FROM allocation AS a WHERE a.job = j.id AND a.task = old.value ->> 'task'"
	"   AND a.id > old.value ->> 'id' AND a.state = 'running'"
	"   AND coalesce(a.healthy, 0) >= coalesce(old.value ->> 'healthy', 0))";

static bool is_shared(const struct backup_volume *volume)
{
	return strcmp(volume->job, SHARED_VOLUME_JOB) == 0;
}

/* A job is waited for in vain only once, however many tasks it has. */
static int await_turn(struct backup *backup, const struct backup_volume *volume, struct backup_pause *pause)
{
	const char *jobs = volume->plan.stopped;
	const char *request = backup_format(backup, "{\"jobs\":%s,\"task\":%s,\"last\":%s}", jobs,
	                                    is_shared(volume) ? "null" : volume->task,
	                                    pause->tasks != NULL ? pause->tasks : "[]");
	bool patient = pause->given_up == NULL || strcmp(pause->given_up, jobs) != 0;
	msec deadline = monotonic_ms() + (patient ? PATIENCE_MS : 0);
	const char *obstacle;
	int code;
	while ((code = backup_query(backup, obstacle_sql, request, &obstacle)) == EXIT_SUCCESS && obstacle[0] != '\0') {
		if (monotonic_ms() >= deadline) {
			pause->given_up = jobs;
			return backup_fail("cannot stop the task of %s: %s after %d s", volume->label, obstacle,
			                   PATIENCE_MS / 1000);
		}
		backup_sleep(2 * BACKUP_POLL_MS);
	}
	const char *tasks;
	if (code == EXIT_SUCCESS && (code = backup_query(backup, tasks_sql, request, &tasks)) == EXIT_SUCCESS)
		pause->tasks = tasks;
	return code;
}

/* Begins, renews or ends the pause for each job. A node knows the tasks that mount a host path by their job's id. */
static int ask_for_pause(struct backup *backup, const struct backup_volume *volume, uint32_t action, bool *ret_running)
{
	static const char sql[] = "SELECT max(id) FROM job WHERE finished_ms IS NULL AND name = ?1";
	struct slice answer;
	*ret_running = false;
	JSON_EACH (job, slice_of(volume->plan.stopped)) {
		const char *user = is_shared(volume) ? backup_text(backup, job) : "";
		if ((volume->name[0] == '/' && backup_query(backup, sql, user, &user) != EXIT_SUCCESS) ||
		    backup_ask_volume(backup, volume, action, user, &answer) != 0)
			return ERR_IO;
		*ret_running = *ret_running || json_get_bool(answer, "running");
	}
	return 0;
}

struct keeper {
	struct backup *backup;
	const struct backup_volume *volume;
};

/* Renews the pause until it is killed, in a process and on a connection of its own, however long the run is blocked. It
 * writes one byte when the tasks have exited, and fails if one starts again. */
static int keep_paused(void *context)
{
	const struct keeper *keeper = context;
	bool running;
	keeper->backup->client = NULL;
	for (bool stopped = false;; stopped = !running) {
		if (ask_for_pause(keeper->backup, keeper->volume, VOLUME_ACTION(PAUSE), &running) != 0)
			return backup_fail("%s", keeper->backup->error.text);
		if ((running && stopped) || (!running && !stopped && write(STDOUT_FILENO, "", 1) != 1))
			return EXIT_FAILURE;
		backup_sleep(running ? BACKUP_POLL_MS : RENEW_MS);
	}
}

int backup_begin_pause(struct backup *backup, const struct backup_volume *volume, struct backup_pause *pause)
{
	static const char *const name[] = {"the pause", NULL};
	int ends[2];
	char byte;
	int code = await_turn(backup, volume, pause);
	if (code != EXIT_SUCCESS)
		return code;
	if (pipe2(ends, O_CLOEXEC) != 0)
		return backup_fail("cannot stop the task of %s: %s", volume->label, strerror(errno));
	struct keeper keeper = {backup, volume};
	struct program_call call = {.argv = name, .function = keep_paused, .context = &keeper, .output_file = ends[1]};
	pause->volume = volume;
	code = program_start(&call, &pause->keeper, &backup->error);
	close(ends[1]);
	if (code == 0 && read(ends[0], &byte, 1) != 1) {
		code = program_finish(pause->keeper, NULL, &backup->error);
		pause->keeper = NULL;
	}
	close(ends[0]);
	return code == 0 ? EXIT_SUCCESS
	                 : backup_fail("cannot stop the task of %s: %s", volume->label, backup->error.text);
}

bool backup_pause_holds(struct backup_pause *pause)
{
	return pause->keeper != NULL && !program_wait(pause->keeper, 0);
}

void backup_end_pause(struct backup *backup, struct backup_pause *pause)
{
	bool unused;
	if (pause->volume == NULL)
		return;
	program_destroy(pause->keeper);
	ask_for_pause(backup, pause->volume, VOLUME_ACTION(RESUME), &unused); /* otherwise the pause expires */
	pause->keeper = NULL;
	pause->volume = NULL;
}
