/* Inside a job, `srun` starts its children with their streams, passes signals on to them, and waits for them. The children
 * are the tasks on this node, each with its rank, or else the parts of the step. See step.h. */
#include "step.h"

#include "os/file.h"
#include "process/launch.h"
#include "records/personal_task.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define LINE_MAX_BYTES 65536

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
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	char piece[PIPE_BUF];
	for (ssize_t size; (size = read(STDIN_FILENO, piece, sizeof piece)) > 0;) {
		for (size_t i = 0; i < count; i++)
			file_write_all(outputs[i], (struct slice){piece, (size_t)size}); /* A task may have ended. */
	}
	_exit(0);
}

static bool differs_among_nodes(const char *pattern)
{
	for (const char *at = pattern; strchr(pattern, '\\') == NULL && (at = strchr(at, '%')) != NULL;
	     at += *at != '\0') {
		at += 1 + strspn(at + 1, "0123456789");
		if (*at != '\0' && strchr("tnN", *at) != NULL)
			return true;
	}
	return false;
}

/* Returns the option's pattern if this process opens that file. The leader opens a file that several nodes share. */
static const char *own_pattern(const struct step *step, const char *name)
{
	const char *pattern = slurm_option(step->arguments, name);
	if (pattern == NULL || strcmp(pattern, "all") == 0)
		return NULL;
	return (differs_among_nodes(pattern) ? step->own != NULL : !step->follows) ? pattern : NULL;
}

/* Returns `otherwise` if this process opens no such file, and -1 after printing an error. */
static int open_stream(const struct step *step, const char *name, size_t rank, int flags, int otherwise)
{
	const char *pattern = own_pattern(step, name);
	if (pattern == NULL)
		return otherwise;
	const char *path = strcmp(pattern, "none") == 0 ? "/dev/null"
	                                                : runner_file_name(pattern, step->id, DECIMAL(rank));
	int file = open(path, flags | O_CLOEXEC, 0666);
	if (file < 0)
		slurm_error("Could not open %s file %s: %s", name, path, strerror(errno));
	return file;
}

/* All files are opened, and so emptied, before the first child writes. Each child has three descriptors in `ret_streams`. */
static bool open_streams(const struct step *step, const int *inputs, int *ret_streams)
{
	const char *mode = slurm_option(step->arguments, "open-mode");
	mode = mode != NULL ? mode : runner_variable("SLURM_OPEN_MODE", "t");
	int flags = O_WRONLY | O_CREAT | O_APPEND | (mode[0] == 'a' || mode[0] == 'A' ? 0 : O_TRUNC);
	bool joins = slurm_option(step->arguments, "output") != NULL && slurm_option(step->arguments, "error") == NULL;
	for (size_t child = 0; child < step->count; child++) {
		size_t rank = step->own != NULL ? step->own->first_rank + child : 0;
		int *own = ret_streams + 3 * child;
		if ((own[0] = open_stream(step, "input", rank, O_RDONLY, inputs[child])) < 0 ||
		    (own[1] = open_stream(step, "output", rank, flags, STDOUT_FILENO)) < 0 ||
		    (own[2] = open_stream(step, "error", rank, flags,
		                          joins && own[1] != STDOUT_FILENO ? own[1] : STDERR_FILENO)) < 0)
			return false;
		const char *label = slurm_text("%*zu", (int)strlen(DECIMAL(step->resources.tasks - 1)), rank);
		for (int i = 1; i <= 2 && step->own != NULL && slurm_option(step->arguments, "label") != NULL; i++) {
			if ((own[i] = start_labeller(own[i], label)) < 0)
				return slurm_error("cannot label the output: %s", strerror(errno)) == 0;
		}
	}
	return true;
}

/* --- The children --- */

static void describe_step(const struct step *step)
{
	const struct slurm_resources *resources = &step->resources;
	struct slurm_list nodes = {0};
	for (size_t i = 0; i < step->part_count; i++)
		list_add(&nodes, step->parts[i].node);
	slurm_export(step->arguments);
	runner_set("SLURM_NTASKS SLURM_NPROCS SLURM_STEP_NUM_TASKS", DECIMAL(resources->tasks));
	runner_set("SLURM_TASKS_PER_NODE SLURM_STEP_TASKS_PER_NODE", slurm_shares_text(resources->tasks, nodes.count));
	runner_set("SLURM_CPUS_PER_TASK", resources->cpus_per_task != 0 ? DECIMAL(resources->cpus_per_task) : NULL);
	runner_set("SLURM_STEP_ID SLURM_STEPID", step->id);
	runner_set("SLURM_STEP_NODELIST", list_join(nodes, ","));
	runner_set("SLURM_STEP_NUM_NODES SLURM_NNODES", DECIMAL(nodes.count));
	runner_set(VARIABLE_NESTED, "1");
}

/* Sets the variables for `count` of the part's GPUs, from `first` on. */
static void describe_gpus(const struct step_part *part, size_t first, size_t count)
{
	struct slurm_list all = list_split(getenv("CLUSTERD_RESOURCE_GPU"), ","), ids = {0};
	for (size_t i = first; i < first + count; i++)
		list_add(&ids, all.all[strtoul(part->gpus.all[i], NULL, 10)]);
	runner_set(GPU_VARIABLES, ids.count > 0 ? list_join(ids, ",") : NULL);
}

static void describe_part(const struct step_part *part)
{
	struct slurm_list ranks = {0};
	for (size_t i = 0; i < part->tasks; i++)
		list_add(&ranks, slurm_text("%s", DECIMAL(part->first_rank + i)));
	runner_set("SLURM_GTIDS", list_join(ranks, ","));
	runner_set("SLURM_NODEID", DECIMAL(part->position));
	describe_gpus(part, 0, part->gpus.count);
	runner_set("SLURM_STEP_GPUS", getenv("CLUSTERD_RESOURCE_GPU") != NULL ? getenv("CUDA_VISIBLE_DEVICES") : NULL);
	runner_check_tmpdir();
}

/* At the leader's end, a part on another node ends its session, and so kills its tasks. */
static _Noreturn void become_part(const struct step *step, const struct step_part *part, const int *streams)
{
	if (!step->shares_terminal)
		setpgid(0, 0);
	prctl(PR_SET_PDEATHSIG, part->task.allocation != 0 ? SIGTERM : STEP_KILL_SIGNAL);
	for (int i = STDERR_FILENO; i >= 0; i--)
		dup2(streams[i], i);
	closefrom(STDERR_FILENO + 1);
	_exit(step_run_part(step, part));
}

static _Noreturn void become_task(const struct step *step, size_t child, const int *streams)
{
	size_t gpus = step->resources.gpus_per_task;
	sigset_t none;
	if (!step->shares_terminal)
		setpgid(0, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* The step's locks end with srun, so its tasks must not outlive it. */
	for (int i = STDERR_FILENO; i >= 0; i--)
		dup2(streams[i], i);
	runner_set("SLURM_PROCID", DECIMAL(step->own->first_rank + child));
	runner_set("SLURM_LOCALID", DECIMAL(child));
	runner_set("SLURM_TASK_PID", DECIMAL(getpid()));
	describe_gpus(step->own, child * gpus, gpus);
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

static void signal_children(const struct step *step, int number)
{
	for (size_t i = 0; i < step->count; i++) {
		pid_t pid = step->children[i];
		int for_part = number == SIGKILL ? STEP_KILL_SIGNAL : number;
		if (pid <= 0)
			continue;
		if (step->own == NULL && step->parts[i].task.allocation != 0)
			step_signal_part(&step->parts[i], for_part);
		else if (step->own == NULL)
			kill(pid, for_part);
		else if (step->shares_terminal || kill(-pid, number) != 0)
			kill(pid, number);
	}
}

/* A part ends by a signal only if it is lost, and the other parts would then wait for it in vain. */
static void collect_children(struct step *step)
{
	const char *kills = slurm_option(step->arguments, "kill-on-bad-exit");
	int status;
	for (size_t i = 0; i < step->count; i++) {
		if (step->children[i] <= 0 || waitpid(step->children[i], &status, WNOHANG) <= 0)
			continue;
		if (!step->shares_terminal)
			kill(-step->children[i], SIGKILL); /* As in Slurm, a task's processes end with it. */
		step->children[i] = 0;
		step->running--;
		int code = WIFSIGNALED(status) ? EXIT_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
		step->code = code > step->code ? code : step->code;
		if (code != 0 && step->own != NULL)
			slurm_error("%s: task %s: %s", getenv("CLUSTERD_NODE"), DECIMAL(step->own->first_rank + i),
			            WIFSIGNALED(status) ? strsignal(WTERMSIG(status))
			                                : slurm_text("Exited with exit code %d", code));
		bool is_fatal = (kills != NULL && strcmp(kills, "0") != 0) ||
		                (step->own == NULL && WIFSIGNALED(status));
		if (code != 0 && is_fatal && !step->is_killed) {
			step->is_killed = true;
			signal_children(step, SIGKILL);
		}
	}
}

/* A terminal signals the tasks itself. A step's own time limit gives SIGTERM, and SIGKILL after the grace period. */
static void await_children(struct step *step, const sigset_t *signals, uint64_t minutes)
{
	int limit_signal = SIGTERM;
	alarm((unsigned)minutes * 60);
	for (siginfo_t info; step->running > 0; collect_children(step)) {
		int number = sigwaitinfo(signals, &info);
		if (number == SIGALRM && info.si_code == SI_KERNEL) {
			slurm_error("*** STEP %s.%s CANCELLED DUE TO TIME LIMIT ***", getenv("SLURM_JOB_ID"), step->id);
			signal_children(step, limit_signal);
			step->code = EXIT_SIGNAL + SIGTERM;
			limit_signal = SIGKILL;
			alarm(KILL_WAIT_SECONDS);
		} else if (number == STEP_KILL_SIGNAL) {
			signal_children(step, SIGKILL);
		} else if (number == PERSONAL_MEMORY_SIGNAL) {
			runner_tell_of_memory();
		} else if (number > 0 && number != SIGCHLD && !(step->shares_terminal && info.si_code == SI_KERNEL)) {
			signal_children(step, number);
		}
	}
	/* The node kills a task while it tells the runner why, so the task's end can come before that signal. */
	if (step->own != nullptr && step->code != 0)
		remote_await_runner();
	sigset_t pending;
	if (sigpending(&pending) == 0 && sigismember(&pending, PERSONAL_MEMORY_SIGNAL))
		runner_tell_of_memory();
}

static void start_children(struct step *step, const int *streams)
{
	for (; step->code == 0 && step->running < step->count; step->running += step->code == 0) {
		size_t i = step->running;
		if ((step->children[i] = fork()) == 0 && step->own != NULL)
			become_task(step, i, streams + 3 * i);
		if (step->children[i] == 0)
			become_part(step, &step->parts[i], streams + 3 * i);
		if (step->children[i] < 0) {
			step->code = slurm_error("cannot start a task: %s", strerror(errno));
			signal_children(step, SIGKILL);
		}
	}
}

static int run_children(struct step *step, uint64_t minutes)
{
	static const int handled[] = {SIGCHLD, SIGALRM, SIGHUP,  SIGINT,           SIGQUIT,
	                              SIGTERM, SIGUSR1, SIGUSR2, STEP_KILL_SIGNAL, PERSONAL_MEMORY_SIGNAL};
	size_t count = step->count = step->own != NULL ? step->own->tasks : step->part_count;
	int *inputs = arena_alloc(&slurm_arena, count * sizeof *inputs),
	    *streams = arena_alloc(&slurm_arena, 3 * count * sizeof *streams);
	sigset_t signals;
	sigemptyset(&signals);
	for (size_t i = 0; i < sizeof handled / sizeof *handled; i++)
		sigaddset(&signals, handled[i]);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	signal(SIGCHLD, SIG_DFL);
	signal(SIGPIPE, SIG_IGN);
	bool broadcasts = count > 1 && own_pattern(step, "input") == NULL &&
	                  slurm_option(step->arguments, "pty") == NULL;
	pid_t broadcast = broadcasts ? start_broadcast(count, inputs) : 0;
	if (broadcast < 0)
		return slurm_error("cannot pass on standard input: %s", strerror(errno));
	step->code = open_streams(step, inputs, streams) ? 0 : EXIT_FAILED;
	step->children = arena_alloc(&slurm_arena, count * sizeof *step->children);
	start_children(step, streams);
	for (size_t i = 0; i < 3 * count; i++) {
		if (streams[i] > STDERR_FILENO)
			close(streams[i]);
	}
	await_children(step, &signals, minutes);
	if (broadcast > 0)
		kill(broadcast, SIGKILL);
	while (wait(NULL) > 0) /* The labellers write the last lines. */
		continue;
	return step->code;
}

int step_run(const struct slurm_arguments *arguments)
{
	struct step step = {.arguments = arguments,
	                    .follows = getenv(VARIABLE_PART) != NULL,
	                    .shares_terminal = isatty(STDIN_FILENO) != 0};
	const char *directory = step.follows ? NULL : slurm_option(arguments, "chdir");
	if (directory != NULL && (chdir(directory) != 0 || unsetenv("PWD") != 0))
		return slurm_error("cannot enter the directory %s: %s", directory, strerror(errno));
	int code = step.follows ? step_follow(&step) : step_plan(&step);
	if (code != 0)
		return code;
	if (!step.follows)
		describe_step(&step);
	if (step.own != NULL)
		describe_part(step.own);
	/* The node enforces a limit that is not shorter than the job's, and then reports TIMEOUT. */
	uint64_t limit = strtoull(runner_variable("CLUSTERD_TIMEOUT_MS", "0"), NULL, 10) / 60000;
	return run_children(&step, limit == 0 || step.resources.minutes < limit ? step.resources.minutes : 0);
}
