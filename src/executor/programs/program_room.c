/* Accounts for the disk space that the inputs of running steps occupy. A step whose inputs do not fit waits if that
 * space will come back, and fails if it would not be enough. */
#include "base/memory.h"
#include "executor/programs/programs_internal.h"
#include "store/room.h"

#include <unistd.h>

#define SMALL_SIZE (1U << 20) /* not worth waiting for */
#define REMOVAL_MS 5000       /* for the thread that empties a removed working directory */

struct occupant {
	char *directory; /* NULL: it has been removed */
	uint64_t bytes;
	msec removed_at;
	struct occupant *next;
};

static void add(struct programs *programs, char *take_directory, uint64_t bytes)
{
	struct occupant occupant = {take_directory, bytes, loop_now(programs->loop), programs->occupants};
	programs->occupants = mem_copy(&occupant, sizeof occupant);
}

void room_occupy(struct programs *programs, const char *directory, uint64_t bytes)
{
	if (bytes >= SMALL_SIZE)
		add(programs, mem_string(directory), bytes);
}

void room_evict(struct programs *programs, struct stored *stored, uint64_t bytes)
{
	program_discard(programs, stored);
	add(programs, NULL, bytes);
}

uint64_t room_occupied(struct programs *programs)
{
	msec now = loop_now(programs->loop);
	uint64_t bytes = 0;
	for (struct occupant **link = &programs->occupants; *link != NULL;) {
		struct occupant *occupant = *link;
		if (occupant->directory != NULL && (programs->closing || access(occupant->directory, F_OK) != 0)) {
			mem_free(occupant->directory);
			occupant->directory = NULL;
			occupant->removed_at = now;
		}
		if (programs->closing || (occupant->directory == NULL && now - occupant->removed_at > REMOVAL_MS)) {
			*link = occupant->next;
			mem_free(occupant);
		} else {
			bytes += occupant->bytes;
			link = &occupant->next;
		}
	}
	return bytes;
}

uint64_t programs_input_room(struct programs *programs)
{
	struct file_ids cached = {0};
	uint64_t freed = room_occupied(programs);
	if (programs->agent)
		replicator_list_cached(programs->replicator, &cached);
	for (size_t i = 0; i < cached.count; i++)
		freed += cached.all[i].size;
	file_ids_finish(&cached);
	int64_t spare = room_spare_at(programs->directory, ROOM_FOR_FILE, freed);
	return spare > 0 ? (uint64_t)spare : 0;
}
