/* See task_backup.h. */
#include "executor/tasks/task_backup.h"

#include "base/memory.h"
#include "workflow/jobs/backup_jobs.h"

#include <inttypes.h>

bool task_is_backup(const struct task *task)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	const Clusterd__Wire__TaskIsolation *isolation = order->isolation;
	struct slice job = to_slice(order->job_name);
	bool named = slice_is(job, BACKUP_JOB) || slice_is(job, BACKUP_TOOL_JOB) || slice_is(job, BACKUP_SETUP_JOB);
	bool is_trusted = order->registrar == REGISTRAR_UNRECORDED || order->trusted;
	return named && is_trusted && order->n_argv == 4 && slice_is(to_slice(order->argv[0]), "clusterctl") &&
	       slice_is(to_slice(order->argv[1]), "backup") && slice_is(to_slice(order->argv[2]), "task") &&
	       isolation->sandbox == SANDBOX_OFF && isolation->user.len == 0 && isolation->image.len == 0 &&
	       order->check->kind == JOB_CHECK_NONE && order->n_files == 0 && order->program->path.len == 0 &&
	       task->templates == NULL && order->n_volumes == 0 && order->prepare.len == 0 && !order->serves &&
	       order->serving_check->kind == JOB_CHECK_NONE && order->keys.len == 0;
}

static const char *keep(struct arena *arena, char *take_text)
{
	const char *kept = arena_string(arena, slice_of(take_text));
	mem_free(take_text);
	return kept;
}

void task_backup_describe(const struct allocations_options *options, const Clusterd__Wire__TaskOrder *order,
                          struct supervised_options *how, struct arena *arena)
{
	size_t count = 0;
	while (how->env[count] != NULL)
		count++;
	const char **env = arena_alloc(arena, (count + 1) * sizeof *env);
	for (size_t i = 0; i < count; i++)
		env[i] = keep(arena, mem_format(BACKUP_VARIABLE_PREFIX "%s", how->env[i]));
	const char **argv = arena_alloc(arena, (BACKUP_ARGS + 1) * sizeof *argv);
	argv[0] = "/proc/self/exe"; /* of the supervisor, which is the daemon's */
	argv[1] = BACKUP_TASK_MARK;
	argv[BACKUP_ARG_SOCKET] = options->socket;
	argv[BACKUP_ARG_ALLOCATION] = keep(arena, mem_format("%" PRIu64, order->id));
	argv[BACKUP_ARG_REQUEST] = arena_string(arena, to_slice(order->argv[3]));
	/* A version from before `trusted` needs a stored approval instead. */
	argv[BACKUP_ARG_STRICT] = options->isolation.strict && !order->trusted ? "strict" : "lenient";
	how->argv = argv;
	how->env = env;
}
