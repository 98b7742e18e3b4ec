/* See other_disks.h. */
#include "daemon/storage/other_disks.h"

#include "base/memory.h"
#include "net/jobs.h"
#include "store/room.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HUNG_MS 60000
#define WRITE_EVERY_MS 15000
#define CLOSE_MS 1000
#define PATH_SHOWN 80 /* bytes from its end */

struct other_disks {
	struct job job; /* first */
	struct jobs *thread;
	char *data, *volumes;
	msec asked_at, written_at;
	struct disks_report found; /* the thread has it while the job runs */
	struct disks_report report;
};

static void note(struct disks_report *report, enum node_fault fault, const char *path, const char *what)
{
	size_t size = strlen(path);
	if (report->faults & (fault | FAULT_OTHER_DISK_FULL))
		return;
	report->faults |= fault;
	snprintf(report->detail, sizeof report->detail, "the disk of %s%.*s %s", size > PATH_SHOWN ? "..." : "",
	         PATH_SHOWN, path + (size > PATH_SHOWN ? size - PATH_SHOWN : 0), what);
}

/* Returns the free bytes, or -1. A small disk is low with a tenth left, and full with a hundredth. */
static int64_t look_at(struct disks_report *report, const char *path, dev_t known)
{
	struct stat status;
	struct statvfs disk;
	if (stat(path, &status) != 0 || statvfs(path, &disk) != 0) {
		if (errno != ENOENT && errno != EACCES)
			note(report, FAULT_OTHER_DISK_FULL, path, "cannot be read");
		return -1;
	}
	uint64_t room = room_bytes(&disk);
	if (status.st_dev == known || !S_ISDIR(status.st_mode) || disk.f_blocks == 0)
		return (int64_t)room;
	if (disk.f_flag & ST_RDONLY)
		note(report, FAULT_OTHER_DISK_FULL, path, "is read-only");
	else if (room_spare_on(&disk, ROOM_ON_OTHER_DISK) < 0)
		note(report, FAULT_OTHER_DISK_FULL, path, "is full");
	else if (room_lacks_files(&disk) && disk.f_favail <= disk.f_files / 100)
		note(report, FAULT_OTHER_DISK_FULL, path, "has no free inodes");
	else if (room < (uint64_t)DISK_LOW_MIB << 20 && disk.f_bavail < disk.f_blocks / 10)
		note(report, FAULT_OTHER_DISK_LOW, path, "is more than 90% full");
	return (int64_t)room;
}

/* A disk that hangs still answers stat from memory. Errors are left to look_at; this only has to return. */
static void write_to_volumes(struct other_disks *disks, dev_t known)
{
	struct stat status;
	if (disks->asked_at - disks->written_at < WRITE_EVERY_MS || stat(disks->volumes, &status) != 0 ||
	    status.st_dev == known)
		return;
	disks->written_at = disks->asked_at;
	int file = open(disks->volumes, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
	if (file >= 0 && write(file, "\n", 1) == 1)
		fdatasync(file);
	if (file >= 0)
		close(file);
}

static void look(struct job *job)
{
	struct other_disks *disks = (struct other_disks *)job;
	struct stat data = {0};
	DIR *directory = stat(disks->data, &data) == 0 ? opendir(disks->data) : NULL;
	disks->found = (struct disks_report){0};
	disks->found.volume_free_bytes = look_at(&disks->found, disks->volumes, data.st_dev);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		char *path = mem_format("%s/%s", disks->data, entry->d_name);
		if (strcmp(entry->d_name, "damaged") == 0)
			disks->found.faults |= FAULT_REPAIRED;
		else if (entry->d_name[0] != '.' && entry->d_type != DT_REG)
			look_at(&disks->found, path, data.st_dev);
		mem_free(path);
	}
	if (directory != NULL)
		closedir(directory);
	write_to_volumes(disks, data.st_dev);
}

static void looked(struct job *job)
{
	struct other_disks *disks = (struct other_disks *)job;
	disks->report = disks->found;
}

struct other_disks *other_disks_create(const char *data_directory, const char *volume_directory)
{
	struct other_disks *disks = mem_zero(sizeof *disks);
	disks->job = (struct job){.run = look, .done = looked};
	disks->data = mem_string(data_directory);
	disks->volumes = mem_string(volume_directory);
	disks->report.volume_free_bytes = -1;
	return disks;
}

struct disks_report other_disks_review(struct other_disks *disks, msec now)
{
	if (disks->thread == NULL && jobs_create("disks", &disks->thread) != 0)
		return disks->report;
	jobs_collect(disks->thread);
	if (jobs_idle(disks->thread)) {
		disks->asked_at = now;
		jobs_give(disks->thread, &disks->job);
	} else if (now - disks->asked_at > HUNG_MS) {
		note(&disks->report, FAULT_OTHER_DISK_FULL, "the volumes or of a part of the data", "does not respond");
	}
	return disks->report;
}

static void release(struct job *job)
{
	struct other_disks *disks = (struct other_disks *)job;
	mem_free(disks->data);
	mem_free(disks->volumes);
	mem_free(disks);
}

void other_disks_destroy(struct other_disks *disks)
{
	if (disks == NULL)
		return;
	if (disks->thread != NULL && !jobs_idle(disks->thread) &&
	    poll(&(struct pollfd){.fd = jobs_descriptor(disks->thread), .events = POLLIN}, 1, CLOSE_MS) != 1) {
		jobs_abandon(disks->thread, release);
		return;
	}
	jobs_destroy(disks->thread);
	release(&disks->job);
}
