#include "executor/programs/programs_internal.h"

#include "base/memory.h"
#include "executor/files/file_io.h"
#include "store/room.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>


struct removal {
	struct job job;
	int file; /* keeps what has no name any more */
};

static void removal_run(struct job *job)
{
	close(((struct removal *)job)->file);
}

static void removal_done(struct job *job)
{
	mem_free(job);
}

void program_remove(struct jobs *jobs, const char *path)
{
	int file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	unlink(path);
	if (file < 0)
		return;
	struct removal *removal = mem_zero(sizeof *removal);
	removal->job.run = removal_run;
	removal->job.done = removal_done;
	removal->file = file;
	jobs_give(jobs, &removal->job);
}

struct part *part_create(struct programs *programs, const char *hash, uint64_t size, void (*done)(struct job *job),
                         void *owner)
{
	struct part *part = mem_zero(sizeof *part);
	part->job.done = done;
	part->jobs = programs->jobs;
	part->owner = owner;
	part->path = mem_format("%s/part.%" PRIu64, programs->directory, programs->next_part++);
	part->final_path = program_path(programs, hash);
	part->directory = mem_string(programs->directory);
	memcpy(part->hash, hash, sizeof part->hash);
	part->size = size;
	part->file = -1;
	return part;
}

void part_destroy(struct part *part)
{
	if (part == NULL)
		return;
	if (part->file >= 0) {
		program_remove(part->jobs, part->path);
		close(part->file);
	}
	digest_destroy(part->digest);
	buffer_finish(&part->piece);
	mem_free(part->path);
	mem_free(part->final_path);
	mem_free(part->directory);
	mem_free(part);
}

static int fails(const char *what, const struct part *part, struct error *error)
{
	int failure = errno;
	return error_set(error, failure == ENOSPC || failure == EDQUOT ? ERR_NO_SPACE : ERR_IO, "cannot %s %s: %s", what, part->path,
	                 strerror(failure));
}

bool program_will_have_room(const char *directory, uint64_t size, uint64_t freed)
{
	return room_is_enough(room_spare_at(directory, ROOM_FOR_FILE, freed), size);
}

bool program_has_room(const char *directory, uint64_t size)
{
	return program_will_have_room(directory, size, 0);
}

int program_check_room(const char *directory, uint64_t size, struct error *error)
{
	if (program_has_room(directory, size))
		return 0;
	return error_set(error, ERR_NO_SPACE, "not enough disk space to store %" PRIu64 " bytes", size);
}

static int make(struct part *part, struct error *error)
{
	if (program_check_room(part->directory, part->size, error) != 0)
		return ERR_NO_SPACE;
	part->file = open(part->path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (part->file < 0)
		return fails("make", part, error);
	part->digest = digest_create();
	return 0;
}

/* What is there after a power cut under the name of the program is the program. Its time says later whether anybody has written to it. */
static int become_program(struct part *part, struct error *error)
{
	if (file_install(part->file, part->path, part->final_path) != 0)
		return fails("store", part, error);
	close(part->file);
	part->file = -1;
	return file_sync_directory(part->directory) == 0 ? 0 : fails("sync", part, error);
}

static int add(struct part *part, struct slice bytes, struct error *error)
{
	char found[DIGEST_SIZE];
	if (file_write_all(part->file, bytes) != 0)
		return fails("write", part, error);
	if (part->offset + bytes.size < part->size)
		file_start_writing(part->file, part->offset, bytes.size);
	digest_add(part->digest, bytes);
	part->offset += bytes.size;
	if (part->offset < part->size)
		return 0;
	digest_end(part->digest, found);
	if (strcmp(found, part->hash) != 0)
		return error_set(error, ERR_CORRUPT, "the program was corrupted in transit: its SHA-256 is %s, not %s", found,
		                 part->hash);
	return become_program(part, error);
}

static void write_piece(struct job *job)
{
	struct part *part = (struct part *)job;
	part->code = part->digest == NULL ? make(part, &part->error) : 0;
	if (part->code == 0 && (part->piece.size != 0 || part->size == 0))
		part->code = add(part, buffer_slice(&part->piece), &part->error);
	buffer_clear(&part->piece);
}

void part_give(struct part *part, struct slice bytes)
{
	part->job.run = write_piece;
	buffer_append_slice(&part->piece, bytes);
	jobs_give(part->jobs, &part->job);
}
