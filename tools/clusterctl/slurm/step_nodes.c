/* Divides a step among the nodes of its job, and starts its parts. See step.h.
 *
 * Steps that run at the same time share the job's CPUs and GPUs by locking one byte of the runner's file for each. The file
 * of the first node has the bytes of all nodes, because the script runs there. */
#include "step.h"

#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define GUARD_BYTE 0 /* A step locks this byte while it takes its other locks. */
#define FIRST_CPU_BYTE 1
#define FIRST_GPU_BYTE (1 << 20)
#define RETRY_MS 50
#define CLOSED "Job/step already completing or completed"

/* Every node of a job has the same resources. */
struct job_room {
	int file;
	struct slurm_list nodes;
	uint64_t cpus, gpus;
	bool overlaps;
};

static int refuse(const char *failure)
{
	return slurm_error("Unable to create step for job %s: %s", getenv("SLURM_JOB_ID"), failure);
}

static bool lock(int file, off_t start, off_t size, short type, int command)
{
	return fcntl(file, command,
	             &(struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = size}) == 0;
}

/* Returns the file of VARIABLE_STEPS, in which this process now counts as `srun`, or -1. */
static int open_steps(void)
{
	int file = open(runner_variable(VARIABLE_STEPS, ""), O_RDWR | O_CLOEXEC);
	struct stat status;
	bool is_open = lock(file, FIRST_STEP_BYTE + getpid(), 1, F_WRLCK, F_SETLK) && fstat(file, &status) == 0 &&
	               status.st_size < STEPS_CLOSED;
	return is_open ? file : -1;
}

/* Takes up to `wanted` of the `count` bytes from `first` on. Returns their positions. */
static struct slurm_list lock_some(const struct job_room *room, uint64_t first, uint64_t count, uint64_t wanted)
{
	struct slurm_list taken = {0};
	for (uint64_t i = 0; i < count && taken.count < wanted; i++) {
		if (room->overlaps || lock(room->file, (off_t)(first + i), 1, F_WRLCK, F_SETLK))
			list_add(&taken, slurm_text("%" PRIu64, i));
	}
	return taken;
}

/* Makes the node that of the step's next part, if it has enough free resources. */
static void try_node(struct step *step, const struct job_room *room, size_t node)
{
	const struct slurm_resources *resources = &step->resources;
	struct step_part *part = &step->parts[step->part_count];
	*part = (struct step_part){.node = room->nodes.all[node],
	                           .job_node = node,
	                           .position = step->part_count,
	                           .first_rank = step->part_count > 0 ? part[-1].first_rank + part[-1].tasks : 0,
	                           .tasks = slurm_share(resources->tasks, resources->nodes, step->part_count)};
	uint64_t spare = slurm_share(resources->tasks, resources->nodes, 0) - part->tasks;
	uint64_t cpus = resources->cpus - spare * (resources->cpus_per_task != 0 ? resources->cpus_per_task : 1);
	uint64_t gpus = resources->gpus - spare * resources->gpus_per_task;
	uint64_t first_cpu = FIRST_CPU_BYTE + node * room->cpus, first_gpu = FIRST_GPU_BYTE + node * room->gpus;
	part->gpus = lock_some(room, first_gpu, room->gpus, gpus);
	if (part->gpus.count == gpus && lock_some(room, first_cpu, room->cpus, cpus).count == cpus) {
		step->part_count++;
		return;
	}
	lock(room->file, (off_t)first_cpu, (off_t)room->cpus, F_UNLCK, F_SETLK);
	if (room->gpus > 0)
		lock(room->file, (off_t)first_gpu, (off_t)room->gpus, F_UNLCK, F_SETLK);
}

/* The locks end with this process. The size of the file is the number of steps so far. */
static int take_resources(struct step *step, const struct job_room *room, struct slurm_list allowed)
{
	step->parts = arena_alloc(&slurm_arena, step->resources.nodes * sizeof *step->parts);
	for (struct stat status;; poll(NULL, 0, RETRY_MS)) {
		if (!lock(room->file, GUARD_BYTE, 1, F_WRLCK, F_SETLKW) || fstat(room->file, &status) != 0 ||
		    status.st_size >= STEPS_CLOSED)
			return refuse(CLOSED);
		step->part_count = 0;
		for (size_t i = 0; i < room->nodes.count && step->part_count < step->resources.nodes; i++) {
			size_t node = (i + runner_position()) % room->nodes.count;
			if (list_has(allowed, room->nodes.all[node]))
				try_node(step, room, node);
		}
		if (step->part_count == step->resources.nodes && pwrite(room->file, "", 1, status.st_size) == 1) {
			step->id = slurm_text("%lld", (long long)status.st_size);
			lock(room->file, GUARD_BYTE, 1, F_UNLCK, F_SETLK);
			return 0;
		}
		lock(room->file, 0, FIRST_STEP_BYTE, F_UNLCK, F_SETLK);
	}
}

static int read_allowed(const struct slurm_arguments *arguments, struct slurm_list nodes,
                        struct slurm_list *ret_allowed)
{
	struct slurm_list named, excluded;
	if (!slurm_read_hosts(slurm_option(arguments, "nodelist"), &named) ||
	    !slurm_read_hosts(slurm_option(arguments, "exclude"), &excluded))
		return refuse("Invalid node name specified");
	LIST_EACH (node, nodes) {
		if ((named.count == 0 || list_has(named, node)) && !list_has(excluded, node))
			list_add(ret_allowed, node);
	}
	return 0;
}

/* Without options of its own, a step has the tasks of its job, and their GPUs. */
static int read_resources(struct step *step, uint64_t nodes)
{
	struct slurm_resources *resources = &step->resources;
	const char *per_task = getenv("SLURM_GPUS_PER_TASK");
	uint64_t tasks;
	tasks = slurm_read_number(runner_variable("SLURM_NTASKS", ""), 1000000, &tasks) ? tasks : 0;
	int code = slurm_resources_read(step->arguments, tasks, nodes, resources);
	if (code == 0 && resources->gpus == 0 && per_task != NULL) {
		resources->gpus_per_task = strtoull(
			strchr(per_task, ':') != NULL ? strchr(per_task, ':') + 1 : per_task, NULL, 10);
		resources->gpus = slurm_share(resources->tasks, resources->nodes, 0) * resources->gpus_per_task;
	}
	return code;
}

static int find_tasks(struct step *step)
{
	struct remote_task *tasks = NULL;
	for (struct step_part *part = step->parts; part < step->parts + step->part_count; part++) {
		if (part->job_node == runner_position())
			continue;
		if (tasks == NULL &&
		    (tasks = remote_find_tasks(runner_variable("CLUSTERD_JOB", ""), getenv("CLUSTERD_NODES"))) == NULL)
			return EXIT_FAILED;
		part->task = tasks[part->job_node];
	}
	return 0;
}

int step_plan(struct step *step)
{
	struct job_room room = {.file = open_steps(),
	                        .nodes = runner_nodes(),
	                        .cpus = strtoull(runner_variable("CLUSTERD_CPUS", "1"), NULL, 10),
	                        .gpus = list_split(getenv("CLUSTERD_RESOURCE_GPU"), ",").count,
	                        .overlaps = slurm_option(step->arguments, "overlap") != NULL ||
	                                    getenv(VARIABLE_NESTED) != NULL};
	struct slurm_list allowed = {0};
	int code = read_allowed(step->arguments, room.nodes, &allowed);
	code = code != 0 ? code : read_resources(step, allowed.count);
	if (code != 0)
		return code;
	const char *failure = step->resources.nodes > allowed.count ? "Requested node configuration is not available"
	                      : step->resources.cpus > room.cpus    ? "More processors requested than permitted"
	                      : step->resources.gpus > room.gpus    ? "Invalid generic resource (gres) specification"
	                      : room.file < 0                       ? CLOSED
	                                                            : NULL;
	/* Only the first task has the terminal, and it runs on this node. Slurm gives the others no streams. */
	bool has_terminal = slurm_option(step->arguments, "pty") != NULL;
	const char *this_node[] = {getenv("CLUSTERD_NODE"), nullptr};
	if (failure == NULL && has_terminal && step->resources.nodes == 1)
		allowed = (struct slurm_list){this_node, 1};
	if (failure != NULL || take_resources(step, &room, allowed) != 0)
		return failure != NULL ? refuse(failure) : EXIT_FAILED;
	if (step->parts->job_node == runner_position() && (step->part_count == 1 || has_terminal))
		step->own = step->parts;
	return step->own != NULL ? 0 : find_tasks(step);
}

/* --- The parts --- */

int step_follow(struct step *step)
{
	struct step_part *part = arena_alloc(&slurm_arena, sizeof *part);
	char *rest = getenv(VARIABLE_PART);
	assert(rest != NULL);
	part->position = strtoull(rest, &rest, 10);
	part->first_rank = strtoull(rest, &rest, 10);
	part->tasks = strtoull(rest, &rest, 10);
	step->resources.gpus_per_task = strtoull(rest, &rest, 10);
	part->gpus = list_split(rest, " ");
	unsetenv(VARIABLE_PART);
	step->own = part;
	step->id = slurm_text("%s", runner_variable("SLURM_STEP_ID", ""));
	step->resources.tasks = strtoull(runner_variable("SLURM_STEP_NUM_TASKS", "1"), NULL, 10);
	return open_steps() < 0 ? refuse(CLOSED) : 0;
}

int step_run_part(const struct step *step, const struct step_part *part)
{
	runner_set(VARIABLE_PART,
	           slurm_text("%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %s", part->position, part->first_rank,
	                      part->tasks, step->resources.gpus_per_task, list_join(part->gpus, " ")));
	if (part->task.allocation == 0)
		return step_run(step->arguments);
	int code = open_steps() < 0 ? refuse(CLOSED) : remote_run_step(&part->task, step->arguments);
	if (code != REMOTE_LOST)
		return code;
	slurm_error("Node failure on %s", part->node);
	return raise(SIGKILL);
}

void step_signal_part(const struct step_part *part, int number)
{
	if (fork() != 0)
		return;
	closefrom(STDERR_FILENO + 1);
	open_steps();
	remote_signal(&part->task, number);
	_exit(0);
}
