/* What the parts of a backup share: a temporary directory, a clock and the report of failures. */
#include "backup/backup.h"
#include "os/file.h"
#include "store/room.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define NICENESS 10

const char *backup_message_prefix = "clusterctl: ";
static struct buffer first_failure;
static unsigned failure_count;

void backup_finish(struct backup *backup)
{
	if (backup->stage != NULL)
		file_remove_tree(backup->stage);
	clusterd_reply_destroy(backup->reply);
	arena_finish(&backup->arena);
}

int backup_need_stage(struct backup *backup, const char *parent)
{
	if (parent == NULL)
		parent = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/var/tmp";
	char *path = arena_string(&backup->arena, slice_of(backup_format(backup, "%s/clusterd-backup.XXXXXX", parent)));
	if (mkdtemp(path) == NULL)
		return backup_fail("cannot create a directory in %s: %s", parent, strerror(errno));
	backup->stage = path;
	return EXIT_SUCCESS;
}

uint64_t backup_room(const struct backup *backup)
{
	int64_t spare = room_spare_at(backup->stage, ROOM_FOR_BACKUP, 0);
	return spare > 0 ? (uint64_t)spare : 0;
}

const char *backup_staged(struct backup *backup, const char *name)
{
	return backup_format(backup, "%s/%s", backup->stage, name);
}

void backup_sleep(msec time)
{
	poll(NULL, 0, (int)time);
}

struct background {
	struct backup *backup;
	int (*work)(struct backup *backup, void *context);
	void *context;
	int result;
};

static void *run_background(void *context)
{
	struct background *call = context;
	setpriority(PRIO_PROCESS, (id_t)gettid(), NICENESS);
	call->result = call->work(call->backup, call->context);
	return NULL;
}

/* A priority cannot be raised again, and the copy for which a service is stopped must not have a low one. Hence the thread. */
int backup_in_background(struct backup *backup, int (*work)(struct backup *backup, void *context), void *context)
{
	struct background call = {backup, work, context, 0};
	pthread_t thread;
	if (backup->job == NULL || pthread_create(&thread, NULL, run_background, &call) != 0)
		return work(backup, context);
	pthread_join(thread, NULL);
	return call.result;
}

int backup_fail(const char *format, ...)
{
	struct buffer text = BUFFER_EMPTY;
	va_list arguments;
	va_start(arguments, format);
	buffer_formatv(&text, format, arguments);
	va_end(arguments);
	fprintf(stderr, "%s%s\n", backup_message_prefix, buffer_string(&text));
	if (failure_count++ == 0)
		buffer_append_slice(&first_failure, buffer_slice(&text));
	buffer_finish(&text);
	return EXIT_FAILURE;
}

const char *backup_first_failure(void)
{
	return buffer_string(&first_failure);
}

unsigned backup_failure_count(void)
{
	return failure_count;
}
