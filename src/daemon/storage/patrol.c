/* Looks for lost files and damaged catalog pages while the node runs; see patrol.h. */
#include "daemon/storage/patrol.h"

#include "base/memory.h"
#include "daemon/storage/disk_internal.h"
#include "catalog/file/page_sums.h"
#include "daemon/storage/catalog_name.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define FIRST_LOOK_MS 500
#define LOOK_MS 5000
#define STEP_PAUSE_MS 125 /* 8 MiB/s */
#define REST_FACTOR 30    /* the pause after a pass is this many times as long as the pass */

static const char *const needed[] = {
	"catalog.db",  "catalog.db-wal",    "log",      "lock",     "clusterd.sock", "work",
	"allocations", "allocations/ended", "programs", "snapshot", "step-logs",     "witness",
};

static const char *const needed_by_agent[] = {"agent.db", "agent.db-wal"}; /* These replace the first two. */

struct patrol {
	struct job job; /* first */
	struct loop *loop;
	struct disk *disk;
	struct loop_timer *timer;
	patrol_alarm *alarm;
	void *context;
	char *directory;
	char *catalog_path;
	bool is_of_agent;
	int catalog;
	int wal;
	bool condemned;

	/* The thread has these while the job runs. */
	msec now;
	struct page_pass *pass;
	uint64_t salt; /* of the WAL when the last pass began */
	msec rest_until;
	msec rest;
	const char *missing;
	struct error damage;
};

static const char *find_missing(const struct patrol *patrol)
{
	for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++) {
		const char *name = patrol->is_of_agent && i < 2 ? needed_by_agent[i] : needed[i];
		char *path = mem_format("%s/%s", patrol->directory, name);
		bool missing = access(path, F_OK) != 0 && errno == ENOENT;
		mem_free(path);
		if (missing)
			return name;
	}
	return NULL;
}

/* A new salt voids the sums, so it ends the rest. */
static void read_pages(struct patrol *patrol)
{
	if (patrol->pass == NULL) {
		uint64_t salt = page_sums_salt(patrol->catalog_path);
		if (salt == patrol->salt && patrol->now < patrol->rest_until)
			return;
		patrol->salt = salt;
		patrol->rest = 0;
		patrol->pass = page_pass_begin(patrol->catalog_path, patrol->catalog);
	}
	patrol->rest += (msec)REST_FACTOR * STEP_PAUSE_MS;
	if (patrol->pass == NULL || page_pass_step(patrol->pass))
		return;
	page_pass_conclude(patrol->pass, &patrol->damage);
	page_pass_destroy(patrol->pass);
	patrol->pass = NULL;
	patrol->rest_until = patrol->now + patrol->rest;
}

static void look(struct job *job)
{
	struct patrol *patrol = (struct patrol *)job;
	patrol->missing = find_missing(patrol);
	if (patrol->missing == NULL && patrol->catalog >= 0)
		read_pages(patrol);
}

static void looked(struct job *job)
{
	struct patrol *patrol = (struct patrol *)job;
	struct error error = {0};
	if (patrol->damage.code != 0) {
		patrol_condemn(patrol, &patrol->damage);
	} else if (patrol->disk->closing) {
		return;
	} else if (patrol->missing != NULL) {
		error_set(&error, ERR_BUSY, "%s/%s was removed while the node was running", patrol->directory,
		          patrol->missing);
		patrol->alarm(patrol->context, &error);
	} else {
		loop_timer_set(patrol->timer,
		               loop_now(patrol->loop) + (patrol->pass != NULL ? STEP_PAUSE_MS : LOOK_MS));
	}
}

static void look_due(void *context)
{
	struct patrol *patrol = context;
	patrol->now = loop_now(patrol->loop);
	jobs_give(patrol->disk->keeper, &patrol->job);
}

void patrol_condemn(struct patrol *patrol, const struct error *cause)
{
	struct error error = *cause;
	error.code = ERR_BUSY;
	patrol->condemned = true;
	patrol->alarm(patrol->context, &error);
}

bool patrol_has_condemned(const struct patrol *patrol)
{
	return patrol->condemned;
}

struct patrol *patrol_create(struct loop *loop, struct disk *disk, const char *directory, patrol_alarm *alarm,
                             void *context)
{
	struct patrol *patrol = mem_zero(sizeof *patrol);
	patrol->job.run = look;
	patrol->job.done = looked;
	patrol->loop = loop;
	patrol->disk = disk;
	patrol->alarm = alarm;
	patrol->context = context;
	patrol->directory = mem_string(directory);
	patrol->catalog_path = catalog_name_path(directory);
	patrol->is_of_agent = strcmp(strrchr(patrol->catalog_path, '/') + 1, needed_by_agent[0]) == 0;
	patrol->catalog = open(patrol->catalog_path, O_RDONLY | O_CLOEXEC);
	char *wal = mem_format("%s-wal", patrol->catalog_path);
	patrol->wal = open(wal, O_RDONLY | O_CLOEXEC);
	mem_free(wal);
	patrol->timer = loop_timer_create(loop, look_due, patrol);
	loop_timer_set(patrol->timer, loop_now(loop) + FIRST_LOOK_MS);
	/* Now, so that a full disk later does not keep the file from being made. */
	char *sums = mem_format("%s-sums", patrol->catalog_path);
	int file = open(sums, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (file >= 0)
		close(file);
	mem_free(sums);
	return patrol;
}

void patrol_destroy(struct patrol *patrol)
{
	if (patrol == NULL)
		return;
	if (patrol->condemned) /* only now: a pass could have overwritten it */
		page_sums_condemn(patrol->catalog_path);
	else if (patrol->catalog >= 0 && patrol->wal >= 0)
		page_sums_keep(patrol->catalog_path, patrol->catalog, patrol->wal);
	if (patrol->wal >= 0)
		close(patrol->wal);
	loop_timer_destroy(patrol->timer);
	page_pass_destroy(patrol->pass);
	if (patrol->catalog >= 0)
		close(patrol->catalog);
	mem_free(patrol->catalog_path);
	mem_free(patrol->directory);
	mem_free(patrol);
}
