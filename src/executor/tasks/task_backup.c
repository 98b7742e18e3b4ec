/* See task_backup.h. */
#include "executor/tasks/task_backup.h"

#include "base/memory.h"
#include "workflow/backup_jobs.h"

#include <inttypes.h>

bool task_is_backup(const struct allocation_order *order)
{
	const struct isolation_settings *isolation = &order->isolation;
	bool named = slice_is(order->job_name, BACKUP_JOB) || slice_is(order->job_name, BACKUP_TOOL_JOB) ||
	             slice_is(order->job_name, BACKUP_SETUP_JOB);
	return named && order->argv_count == 4 && slice_is(order->argv[0], "clusterctl") &&
	       slice_is(order->argv[1], "backup") && slice_is(order->argv[2], "task") &&
	       isolation->sandbox == SANDBOX_OFF && isolation->user.size == 0 && isolation->image.name.size == 0 &&
	       order->check.kind == JOB_CHECK_NONE && order->file_count == 0 && order->program.path.size == 0 &&
	       order->templates == NULL && order->volume_count == 0 && order->prepare.command.size == 0 &&
	       !order->serves && order->serving_check.kind == JOB_CHECK_NONE && order->keys.size == 0;
}

static const char *keep(struct arena *arena, char *take_text)
{
	const char *kept = arena_string(arena, slice_of(take_text));
	mem_free(take_text);
	return kept;
}

void task_backup_describe(const struct allocations_options *options, const struct allocation_order *order,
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
	argv[BACKUP_ARG_REQUEST] = arena_string(arena, order->argv[3]);
	argv[BACKUP_ARG_STRICT] = options->isolation.strict ? "strict" : "lenient";
	how->argv = argv;
	how->env = env;
}
