/* Inside a job, `srun` starts its tasks as children, each with its rank. Steps that run at the same time share the job's
 * CPUs and GPUs by locking one byte of the runner's file for each, so a step waits until enough of them are free. */
#include "request.h"
#include "runner.h"

#include "os/file.h"
#include "process/launch.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define VARIABLE_NESTED "CLUSTERD_SLURM_IN_STEP" /* A step inside a step uses the CPUs that the outer one has locked. */
#define GUARD_BYTE 0                             /* A step locks this byte while it takes its other locks. */
#define FIRST_CPU_BYTE 1
#define FIRST_GPU_BYTE (1 << 20)
#define RETRY_MS 50
#define LINE_MAX_BYTES 65536

struct step {
	const struct slurm_arguments *arguments;
	struct slurm_resources resources;
	const char *id;
	struct slurm_list gpus;
	bool shares_terminal; /* The tasks stay in this process's group, because only that group may read the terminal. */
	pid_t *tasks;         /* A task that has ended has 0. */
	size_t running;
	int code;
};

/* --- The job's CPUs and GPUs --- */

static bool lock(int file, off_t start, off_t size, short type, int command)
{
	return fcntl(file, command,
	             &(struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = size}) == 0;
}

static bool lock_resources(struct step *step, int file, uint64_t cpus, struct slurm_list gpus)
{
	uint64_t taken = 0;
	step->gpus = (struct slurm_list){0};
	for (uint64_t i = 0; i < cpus && taken < step->resources.cpus; i++)
		taken += lock(file, FIRST_CPU_BYTE + (off_t)i, 1, F_WRLCK, F_SETLK);
	for (size_t i = 0; taken == step->resources.cpus && i < gpus.count && step->gpus.count < step->resources.gpus;
	     i++) {
		if (lock(file, FIRST_GPU_BYTE + (off_t)i, 1, F_WRLCK, F_SETLK))
			list_add(&step->gpus, gpus.all[i]);
	}
	return taken == step->resources.cpus && step->gpus.count == step->resources.gpus;
}

/* The locks end with this process. The size of the file is the number of steps so far. */
static int take_resources(struct step *step)
{
	uint64_t cpus = strtoull(runner_variable("CLUSTERD_CPUS", "1"), NULL, 10);
	struct slurm_list gpus = list_split(getenv("CLUSTERD_RESOURCE_GPU"), ",");
	bool overlaps = slurm_option(step->arguments, "overlap") != NULL || getenv(VARIABLE_NESTED) != NULL;
	int file = open(runner_variable(VARIABLE_STEPS, ""), O_RDWR | O_CLOEXEC);
	const char *failure = step->resources.cpus > cpus         ? "More processors requested than permitted"
	                      : step->resources.gpus > gpus.count ? "Invalid generic resource (gres) specification"
	                      : !lock(file, FIRST_STEP_BYTE + getpid(), 1, F_WRLCK, F_SETLK)
	                              ? "Job/step already completing or completed"
	                              : NULL;
	for (struct stat status; failure == NULL; poll(NULL, 0, RETRY_MS)) {
		if (!lock(file, GUARD_BYTE, 1, F_WRLCK, F_SETLKW) || fstat(file, &status) != 0 ||
		    status.st_size >= STEPS_CLOSED) {
			failure = "Job/step already completing or completed";
		} else if ((overlaps || lock_resources(step, file, cpus, gpus)) &&
		           pwrite(file, "", 1, status.st_size) == 1) {
			step->id = slurm_text("%lld", (long long)status.st_size);
			step->gpus = overlaps ? (struct slurm_list){gpus.all, step->resources.gpus} : step->gpus;
			lock(file, GUARD_BYTE, 1, F_UNLCK, F_SETLK);
			return 0;
		}
		lock(file, 0, FIRST_STEP_BYTE, F_UNLCK, F_SETLK);
	}
	return slurm_error("Unable to create step for job %s: %s", getenv("SLURM_JOB_ID"), failure);
}

/* --- The streams of the tasks --- */

static void become_relay(void)
{
	sigset_t all;
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL); /* A relay ends with its input, so that no output is lost. */
	closefrom(STDERR_FILENO + 1);
}

/* Starts a process that copies the returned descriptor's lines to `target`, each after the rank. */
static int start_labeller(int target, const char *label)
{
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return -1;
	pid_t pid = fork();
	if (pid == 0) {
		static char line[LINE_MAX_BYTES];
		size_t start = (size_t)snprintf(line, sizeof line, "%s: ", label), size = start;
		dup2(ends[0], STDIN_FILENO);
		dup2(target, STDOUT_FILENO);
		become_relay();
		for (int byte = 0; byte != EOF;) {
			if ((byte = getchar()) != EOF)
				line[size++] = (char)byte;
			if (size > start && (byte == '\n' || byte == EOF || size == sizeof line)) {
				if (file_write_all(STDOUT_FILENO, (struct slice){line, size}) != 0)
					_exit(1);
				size = start;
			}
		}
		_exit(0);
	}
	close(ends[0]);
	return pid > 0 ? ends[1] : -1;
}

/* Starts a process that copies standard input to every task, and gives the tasks' ends. Returns that process. */
static pid_t start_broadcast(size_t count, int *ret_inputs)
{
	int *outputs = arena_alloc(&slurm_arena, count * sizeof *outputs), ends[2];
	for (size_t i = 0; i < count; i++) {
		if (pipe2(ends, O_CLOEXEC) != 0)
			return -1;
		ret_inputs[i] = ends[0];
		outputs[i] = ends[1];
	}
	pid_t pid = fork();
	for (size_t i = 0; i < count; i++)
		close(pid == 0 ? ret_inputs[i] : outputs[i]);
	if (pid != 0)
		return pid;
	sigset_t all;
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL); /* The runner signals this process together with the tasks. */
	char piece[PIPE_BUF];
	for (ssize_t size; (size = read(STDIN_FILENO, piece, sizeof piece)) > 0;) {
		for (size_t i = 0; i < count; i++)
			file_write_all(outputs[i], (struct slice){piece, (size_t)size}); /* A task may have ended. */
	}
	_exit(0);
}

/* Returns `otherwise` if the option names no file, and -1 after printing an error. */
static int open_stream(const struct step *step, const char *name, size_t rank, int flags, int otherwise)
{
	const char *pattern = slurm_option(step->arguments, name);
	if (pattern == NULL || strcmp(pattern, "all") == 0)
		return otherwise;
	const char *path = strcmp(pattern, "none") == 0 ? "/dev/null"
	                                                : runner_file_name(pattern, step->id, DECIMAL(rank));
	int file = open(path, flags | O_CLOEXEC, 0666);
	if (file < 0)
		slurm_error("Could not open %s file %s: %s", name, path, strerror(errno));
	return file;
}

/* All files are opened, and so emptied, before the first task writes. Each task has three descriptors in `ret_streams`. */
static bool open_streams(const struct step *step, const int *inputs, int *ret_streams)
{
	const char *mode = slurm_option(step->arguments, "open-mode");
	mode = mode != NULL ? mode : runner_variable("SLURM_OPEN_MODE", "t");
	int flags = O_WRONLY | O_CREAT | O_APPEND | (mode[0] == 'a' || mode[0] == 'A' ? 0 : O_TRUNC);
	bool has_output = slurm_option(step->arguments, "output") != NULL;
	for (size_t rank = 0; rank < step->resources.tasks; rank++) {
		int *own = ret_streams + 3 * rank;
		if ((own[0] = open_stream(step, "input", rank, O_RDONLY, inputs[rank])) < 0 ||
		    (own[1] = open_stream(step, "output", rank, flags, STDOUT_FILENO)) < 0 ||
		    (own[2] = open_stream(step, "error", rank, flags, has_output ? own[1] : STDERR_FILENO)) < 0)
			return false;
		const char *label = slurm_text("%*zu", (int)strlen(DECIMAL(step->resources.tasks - 1)), rank);
		for (int i = 1; i <= 2 && slurm_option(step->arguments, "label") != NULL; i++) {
			if ((own[i] = start_labeller(own[i], label)) < 0)
				return slurm_error("cannot label the output: %s", strerror(errno)) == 0;
		}
	}
	return true;
}

/* --- The tasks --- */

static void describe_step(const struct step *step)
{
	const struct slurm_resources *resources = &step->resources;
	struct slurm_list ranks = {0};
	for (size_t rank = 0; rank < resources->tasks; rank++)
		list_add(&ranks, slurm_text("%zu", rank));
	slurm_export(step->arguments);
	runner_set("SLURM_NTASKS SLURM_NPROCS SLURM_STEP_NUM_TASKS SLURM_TASKS_PER_NODE SLURM_STEP_TASKS_PER_NODE",
	           DECIMAL(resources->tasks));
	runner_set("SLURM_CPUS_PER_TASK", resources->cpus_per_task != 0 ? DECIMAL(resources->cpus_per_task) : NULL);
	runner_set("SLURM_STEP_ID SLURM_STEPID", step->id);
	runner_set("SLURM_GTIDS", list_join(ranks, ","));
	runner_set("SLURM_JOB_NODELIST SLURM_NODELIST SLURM_STEP_NODELIST", getenv("CLUSTERD_NODE"));
	runner_set("SLURM_STEP_NUM_NODES SLURM_JOB_NUM_NODES SLURM_NNODES " VARIABLE_NESTED, "1");
	runner_set("SLURM_NODEID", "0");
	runner_set("CUDA_VISIBLE_DEVICES", step->gpus.count > 0 ? list_join(step->gpus, ",") : NULL);
	runner_set("SLURM_STEP_GPUS", getenv("CLUSTERD_RESOURCE_GPU") != NULL ? getenv("CUDA_VISIBLE_DEVICES") : NULL);
}

static _Noreturn void become_task(const struct step *step, size_t rank, const int *streams)
{
	size_t gpus = step->resources.gpus_per_task;
	sigset_t none;
	if (!step->shares_terminal)
		setpgid(0, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* The step's locks end with srun, so its tasks must not outlive it. */
	for (int i = STDERR_FILENO; i >= 0; i--)
		dup2(streams[i], i);
	runner_set("SLURM_PROCID SLURM_LOCALID", DECIMAL(rank));
	runner_set("SLURM_TASK_PID", DECIMAL(getpid()));
	if (gpus != 0)
		runner_set("CUDA_VISIBLE_DEVICES",
		           list_join((struct slurm_list){step->gpus.all + rank * gpus, gpus}, ","));
	signal(SIGPIPE, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	char **words = step->arguments->words;
	if (strchr(words[0], '/') == NULL && !launch_finds(words[0]) && access(words[0], X_OK) == 0)
		words[0] = unconst(slurm_text("./%s", words[0]));
	execvp(words[0], words);
	int failure = errno;
	slurm_error("execve(): %s: %s", basename(words[0]), strerror(failure));
	_exit(failure);
}

static void signal_tasks(const struct step *step, int number)
{
	for (size_t rank = 0; rank < step->resources.tasks; rank++) {
		if (step->tasks[rank] > 0 && (step->shares_terminal || kill(-step->tasks[rank], number) != 0))
			kill(step->tasks[rank], number);
	}
}

static void collect_tasks(struct step *step)
{
	const char *kills = slurm_option(step->arguments, "kill-on-bad-exit");
	int status;
	for (size_t rank = 0; rank < step->resources.tasks; rank++) {
		if (step->tasks[rank] <= 0 || waitpid(step->tasks[rank], &status, WNOHANG) <= 0)
			continue;
		if (!step->shares_terminal)
			kill(-step->tasks[rank], SIGKILL); /* As in Slurm, a task's processes end with it. */
		step->tasks[rank] = 0;
		step->running--;
		int code = WIFSIGNALED(status) ? EXIT_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
		step->code = code > step->code ? code : step->code;
		if (code != 0)
			slurm_error("%s: task %zu: %s", getenv("CLUSTERD_NODE"), rank,
			            WIFSIGNALED(status) ? strsignal(WTERMSIG(status))
			                                : slurm_text("Exited with exit code %d", code));
		if (code != 0 && kills != NULL && strcmp(kills, "0") != 0)
			signal_tasks(step, SIGKILL);
	}
}

/* A terminal signals the tasks itself. A step's own time limit gives SIGTERM, and SIGKILL after the grace period. */
static void await_tasks(struct step *step, const sigset_t *signals, uint64_t minutes)
{
	int limit_signal = SIGTERM;
	alarm((unsigned)minutes * 60);
	for (siginfo_t info; step->running > 0; collect_tasks(step)) {
		int number = sigwaitinfo(signals, &info);
		if (number == SIGALRM && info.si_code == SI_KERNEL) {
			slurm_error("*** STEP %s.%s CANCELLED DUE TO TIME LIMIT ***", getenv("SLURM_JOB_ID"), step->id);
			signal_tasks(step, limit_signal);
			step->code = EXIT_SIGNAL + SIGTERM;
			limit_signal = SIGKILL;
			alarm(KILL_WAIT_SECONDS);
		} else if (number > 0 && number != SIGCHLD && !(step->shares_terminal && info.si_code == SI_KERNEL)) {
			signal_tasks(step, number);
		}
	}
}

static int run_tasks(struct step *step, uint64_t minutes)
{
	static const int handled[] = {SIGCHLD, SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
	size_t count = step->resources.tasks;
	int *inputs = arena_alloc(&slurm_arena, count * sizeof *inputs),
	    *streams = arena_alloc(&slurm_arena, 3 * count * sizeof *streams);
	sigset_t signals;
	sigemptyset(&signals);
	for (size_t i = 0; i < sizeof handled / sizeof *handled; i++)
		sigaddset(&signals, handled[i]);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	signal(SIGCHLD, SIG_DFL);
	signal(SIGPIPE, SIG_IGN);
	bool broadcasts = count > 1 && slurm_option(step->arguments, "input") == NULL &&
	                  slurm_option(step->arguments, "pty") == NULL;
	pid_t broadcast = broadcasts ? start_broadcast(count, inputs) : 0;
	if (broadcast < 0)
		return slurm_error("cannot pass on standard input: %s", strerror(errno));
	step->code = open_streams(step, inputs, streams) ? 0 : EXIT_FAILED;
	step->tasks = arena_alloc(&slurm_arena, count * sizeof *step->tasks);
	for (; step->code == 0 && step->running < count; step->running += step->code == 0) {
		if ((step->tasks[step->running] = fork()) == 0)
			become_task(step, step->running, streams + 3 * step->running);
		if (step->tasks[step->running] < 0) {
			step->code = slurm_error("cannot start a task: %s", strerror(errno));
			signal_tasks(step, SIGKILL);
		}
	}
	for (size_t i = 0; i < 3 * count; i++) {
		if (streams[i] > STDERR_FILENO)
			close(streams[i]);
	}
	await_tasks(step, &signals, minutes);
	if (broadcast > 0)
		kill(broadcast, SIGKILL);
	while (wait(NULL) > 0) /* The labellers write the last lines. */
		continue;
	return step->code;
}

int step_run(const struct slurm_arguments *arguments)
{
	struct step step = {.arguments = arguments, .shares_terminal = isatty(STDIN_FILENO) != 0};
	const char *directory = slurm_option(arguments, "chdir"), *per_task = getenv("SLURM_GPUS_PER_TASK");
	uint64_t tasks;
	int code = slurm_resources_read(
		arguments,
		slurm_read_number(runner_variable("SLURM_NTASKS", ""), 1000000, &tasks) && tasks > 0 ? tasks : 1,
		&step.resources);
	if (code == 0 && step.resources.gpus == 0 && per_task != NULL) { /* The step inherits this option of its job. */
		step.resources.gpus_per_task = strtoull(
			strchr(per_task, ':') != NULL ? strchr(per_task, ':') + 1 : per_task, NULL, 10);
		step.resources.gpus = step.resources.tasks * step.resources.gpus_per_task;
	}
	if (code == 0 && directory != NULL && (chdir(directory) != 0 || unsetenv("PWD") != 0))
		return slurm_error("cannot enter the directory %s: %s", directory, strerror(errno));
	code = code != 0 ? code : take_resources(&step);
	if (code != 0)
		return code;
	describe_step(&step);
	/* The node enforces a limit that is not shorter than the job's, and then reports TIMEOUT. */
	uint64_t limit = strtoull(runner_variable("CLUSTERD_TIMEOUT_MS", "0"), NULL, 10) / 60000;
	return run_tasks(&step, limit == 0 || step.resources.minutes < limit ? step.resources.minutes : 0);
}
