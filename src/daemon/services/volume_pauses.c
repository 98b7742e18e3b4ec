/* See volume_pauses.h. */
#include "daemon/services/volume_pauses.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/tasks/task_pause.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"

#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#define LEASE_MS 10000

struct volume_pause {
	struct volume_pause *next;
	struct volume_pause **list;
	char *path;
	int hold;
	struct loop_timer *timer;
};

static void end_pause(void *context)
{
	struct volume_pause *pause = context;
	LL_DELETE(*pause->list, pause);
	close(pause->hold);
	loop_timer_destroy(pause->timer);
	mem_free(pause->path);
	mem_free(pause);
}

/* Returns NULL if the volume cannot be locked. */
static struct volume_pause *begin_pause(struct volume_pause **pauses, struct loop *loop, const char *path, bool of_job)
{
	bool possible = of_job ? volume_make_parents(path, NULL) == 0 : volume_exists(path);
	int hold = possible ? volume_hold(path) : -1;
	if (hold < 0)
		return NULL;
	struct volume_pause *pause = mem_zero(sizeof *pause);
	*pause = (struct volume_pause){.list = pauses, .path = mem_string(path), .hold = hold};
	pause->timer = loop_timer_create(loop, end_pause, pause);
	LL_PREPEND(*pauses, pause);
	return pause;
}

int volume_pauses_change(struct volume_pause **pauses, struct loop *loop, struct allocations *allocations,
                         const char *directory, const Clusterd__Wire__VolumeFiles *body, struct buffer *out,
                         struct error *error)
{
	struct json_writer json = {.out = out};
	uint64_t job = body->name[0] == '/' ? strtoull(body->user, NULL, 10) : 0;
	char *path = body->name[0] == '/'
	                     ? task_pause_path(directory, job)
	                     : volume_path(directory, slice_of(body->job), slice_of(body->name), body->task);
	struct volume_pause *pause = *pauses;
	int code = 0;
	while (pause != NULL && strcmp(pause->path, path) != 0)
		pause = pause->next;
	json_begin_object(&json, NULL);
	if (body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_RESUME) {
		if (pause != NULL)
			end_pause(pause);
	} else if (pause != NULL || (pause = begin_pause(pauses, loop, path, job != 0)) != NULL) {
		loop_timer_set(pause->timer, loop_now(loop) + LEASE_MS);
		bool running = job != 0 ? allocations_stop_job_for_backup(allocations, job)
		               : body->user[0] != '\0'
		                       ? allocations_stop_for_backup(allocations, slice_of(body->user), EVERY_TASK)
		                       : allocations_stop_for_backup(allocations, slice_of(body->job), body->task);
		json_write_bool(&json, "running", running);
	} else {
		code = error_set(error, ERR_NOT_FOUND, "the volume %s is missing or cannot be locked", path);
	}
	json_end_object(&json);
	mem_free(path);
	return code;
}

void volume_pauses_end(struct volume_pause **pauses)
{
	while (*pauses != NULL)
		end_pause(*pauses);
}
