/* See runner.h. The script has a process group of its own, so that the node's stop signal reaches only the runner, which
 * then signals each process once. */
#include "runner.h"

#include "os/file.h"
#include "process/descendants.h"
#include "process/launch.h"
#include "process/processes.h"
#include "process/script_copy.h"
#include "process/unix_user.h"
#include "records/personal_job.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define FIRST_REQUEST 35 /* The C libraries keep the real-time signals below this one for themselves. */

static const int passed_signals[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGUSR1, SIGUSR2,
                                     SIGALRM, SIGTERM, SIGCONT, SIGSTOP, SIGTSTP};
#define PASSED_COUNT (int)(sizeof passed_signals / sizeof *passed_signals)

struct runner {
	pid_t script; /* This is 0 once the script has ended. */
	int status;
	int steps;    /* This is the file of VARIABLE_STEPS. */
	bool is_step; /* The runner's child is `srun`. */
	bool is_stopping;
};

int runner_encode_signal(int number, enum runner_recipients recipients)
{
	for (int i = 0; i < PASSED_COUNT; i++) {
		if (passed_signals[i] == number)
			return FIRST_REQUEST + (int)recipients * PASSED_COUNT + i;
	}
	return 0;
}

struct slurm_list runner_step_command(const struct slurm_arguments *arguments)
{
	struct slurm_list words = {0};
	list_add(&words, slurm_program());
	list_add(&words, RUNNER_ARGUMENT);
	list_add(&words, "srun");
	for (char **word = arguments->argv + 1; *word != NULL; word++)
		list_add(&words, *word);
	return words;
}

const char *runner_variable(const char *name, const char *otherwise)
{
	return getenv(name) != NULL ? getenv(name) : otherwise;
}

const char *runner_file_name(const char *pattern, const char *step, const char *rank)
{
	const char *job = runner_variable("SLURM_JOB_ID", "");
	return slurm_file_name(
		pattern, &(struct file_fields){.job = job,
	                                       .array_job = runner_variable("SLURM_ARRAY_JOB_ID", job),
	                                       .array_task = runner_variable("SLURM_ARRAY_TASK_ID", NO_ARRAY_TASK),
	                                       .step = step,
	                                       .rank = rank,
	                                       .node = runner_variable("CLUSTERD_NODE", ""),
	                                       .user = runner_variable("SLURM_JOB_USER", ""),
	                                       .name = runner_variable("CLUSTERD_JOB_NAME", "")});
}

/* --- Starting --- */

void runner_set(const char *names, const char *value)
{
	LIST_EACH (name, list_split(value != NULL ? names : NULL, " "))
		setenv(name, value, 1);
}

static uint64_t number_of(const char *name, const char *otherwise)
{
	return strtoull(runner_variable(name, otherwise), NULL, 10);
}

/* The node knows the task's resources, which `clusterctl job retry` may have changed since the submission. */
static void describe_resources(void)
{
	uint64_t cpus = number_of("CLUSTERD_CPUS", "1"), tasks = number_of("SLURM_NTASKS", "1");
	struct slurm_list gpus = list_split(getenv("CLUSTERD_RESOURCE_GPU"), ",");
	runner_set("SLURM_CPUS_ON_NODE SLURM_JOB_CPUS_PER_NODE", DECIMAL(cpus));
	if (cpus != number_of(VARIABLE_CPUS, "1"))
		runner_set("SLURM_CPUS_PER_TASK", DECIMAL(tasks != 0 && cpus > tasks ? cpus / tasks : 1));
	if (number_of("SLURM_MEM_PER_CPU", "0") * cpus != number_of("CLUSTERD_MEMORY_MB", "0")) {
		unsetenv("SLURM_MEM_PER_CPU");
		runner_set("SLURM_MEM_PER_NODE", getenv("CLUSTERD_MEMORY_MB"));
	}
	runner_set("SLURM_JOB_GPUS", getenv("CLUSTERD_RESOURCE_GPU"));
	runner_set("SLURM_GPUS_ON_NODE", gpus.count > 0 ? DECIMAL(gpus.count) : NULL);
}

/* A limit cannot exceed the node's hard one. */
static void take_limits(void)
{
	struct slurm_list values = list_split(getenv(VARIABLE_LIMITS), " ");
	struct rlimit limit;
	for (size_t i = 0; i < values.count && i < RUNNER_LIMIT_COUNT && getrlimit(runner_limits[i], &limit) == 0;
	     i++) {
		rlim_t wanted = strtoull(values.all[i], NULL, 10);
		limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
		if (strcmp(values.all[i], "-") != 0)
			setrlimit(runner_limits[i], &limit);
	}
}

static void describe_task(int steps)
{
	const char *job = runner_variable("CLUSTERD_JOB", ""), *task = runner_variable("CLUSTERD_TASK", "");
	long attempt = strtol(runner_variable("CLUSTERD_ATTEMPT", "1"), NULL, 10);
	bool is_array = getenv("SLURM_ARRAY_TASK_COUNT") != NULL;
	runner_set("SLURM_JOB_ID SLURM_JOBID", is_array ? slurm_text("%s_%s", job, task) : job);
	runner_set("SLURM_ARRAY_JOB_ID", is_array ? job : NULL);
	runner_set("SLURM_ARRAY_TASK_ID", is_array ? task : NULL);
	runner_set("SLURM_JOB_NAME", getenv("CLUSTERD_JOB_NAME"));
	runner_set("SLURM_JOB_NODELIST SLURM_NODELIST SLURMD_NODENAME", getenv("CLUSTERD_NODE"));
	describe_resources();
	runner_set("SLURM_JOB_NUM_NODES SLURM_NNODES", "1");
	runner_set("SLURM_NODEID SLURM_PROCID SLURM_LOCALID SLURM_GTIDS", "0");
	runner_set("SLURM_CLUSTER_NAME", CLUSTER_NAME);
	runner_set("SLURM_JOB_USER", unix_user_own_name(&slurm_arena));
	runner_set("SLURM_JOB_UID", DECIMAL(getuid()));
	runner_set("SLURM_JOB_GID", DECIMAL(getgid()));
	runner_set("SLURM_RESTART_COUNT", attempt > 1 ? DECIMAL(attempt - 1) : NULL);
	runner_set(VARIABLE_STEPS, slurm_text("/proc/%d/fd/%d", getpid(), steps));
	char host[256] = "";
	gethostname(host, sizeof host - 1);
	runner_set("HOSTNAME", host);
	/* The submitter's directory may not exist on this node. */
	if (access(runner_variable("TMPDIR", ""), W_OK) != 0)
		runner_set("TMPDIR", "/tmp");
}

/* The copy belongs to the job's owner, and the node deletes it afterwards. */
static bool remove_first_line(const char *path)
{
	char *text = arena_alloc(&slurm_arena, PERSONAL_INPUT_MAX + 1);
	int file = chmod(path, 0700) == 0 ? open(path, O_RDWR | O_CLOEXEC) : -1;
	const char *rest = file >= 0 && file_read_all(file, text, PERSONAL_INPUT_MAX) > 0 ? strchr(text, '\n') : NULL;
	bool is_done = rest != NULL && lseek(file, 0, SEEK_SET) == 0 && file_write_all(file, slice_of(rest + 1)) == 0 &&
	               ftruncate(file, (off_t)strlen(rest + 1)) == 0;
	return file >= 0 && close(file) == 0 && is_done;
}

static int run_script(char **argv)
{
	const char *input = runner_file_name(runner_variable(VARIABLE_INPUT, "/dev/null"), "batch", "0");
	int file = open(input, O_RDONLY | O_CLOEXEC);
	if (file < 0 || dup2(file, STDIN_FILENO) < 0)
		return slurm_error("cannot open the input file %s: %s", input, strerror(errno));
	char *const *command = remove_first_line(argv[0]) ? script_copy_command(argv, &slurm_arena) : NULL;
	if (command == NULL)
		return slurm_error("cannot read the copy of the script: %s", strerror(errno));
	runner_set("SLURM_TASK_PID", DECIMAL(getpid()));
	runner_set("ENVIRONMENT", "BATCH");
	int failure = launch_execute(command, environ);
	slurm_error("execve(): %s: %s", command[0], strerror(failure));
	return failure;
}

static int run_step(char **argv)
{
	struct slurm_arguments arguments = {.command = SRUN};
	int argc = 0;
	while (argv[argc] != NULL)
		argc++;
	slurm_name = "srun";
	int code = slurm_options_read(&arguments, FROM_COMMAND_LINE, argc, argv);
	return code != 0 ? code : step_run(&arguments);
}

static pid_t start(char **argv, bool is_step)
{
	sigset_t none;
	pid_t pid = fork();
	if (pid != 0)
		return pid;
	setpgid(0, 0);
	if (isatty(STDIN_FILENO))
		tcsetpgrp(STDIN_FILENO, getpid());
	take_limits();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	_exit(is_step ? run_step(argv) : run_script(argv));
}

/* --- Signals --- */

static bool is_srun(const struct runner *runner, const struct process *process)
{
	struct flock lock = {
		.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = FIRST_STEP_BYTE + process->pid, .l_len = 1};
	return fcntl(runner->steps, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool reads_pipe(const struct runner *runner, const struct process *process)
{
	struct stat input;
	return !is_srun(runner, process) && stat(slurm_text("/proc/%d/fd/0", process->pid), &input) == 0 &&
	       S_ISFIFO(input.st_mode);
}

/* Returns whether an ancestor within the job passes the test. */
static bool is_below(const struct runner *runner, const struct processes *processes, const struct process *process,
                     bool (*test)(const struct runner *, const struct process *))
{
	for (size_t i = 0; i < processes->count && (process = processes_find(processes, process->parent)) != NULL;
	     i++) {
		if (test(runner, process))
			return true;
	}
	return false;
}

/* `srun` itself gets no signal, because it would pass that on to its tasks a second time. */
static void pass_on(const struct runner *runner, int number, enum runner_recipients recipients)
{
	struct processes processes = {0};
	if (recipients == TO_SCRIPT && !runner->is_step) {
		if (runner->script != 0)
			kill(runner->script, number);
		return;
	}
	descendants_list(&processes);
	for (const struct process *process = processes.all; process < processes.all + processes.count; process++) {
		if (!is_srun(runner, process) &&
		    (recipients == TO_WHOLE_JOB || is_below(runner, &processes, process, is_srun)))
			kill(process->pid, number);
	}
	processes_finish(&processes);
}

static void stop(struct runner *runner)
{
	char date[32];
	struct tm fields;
	strftime(date, sizeof date, "%FT%T", localtime_r(&(time_t){time(NULL)}, &fields));
	slurm_error("*** JOB %s ON %s CANCELLED AT %s ***", getenv("SLURM_JOB_ID"), getenv("CLUSTERD_NODE"), date);
	runner->is_stopping = true;
	if (ftruncate(runner->steps, STEPS_CLOSED) != 0)
		slurm_error("cannot end the waiting steps: %s", strerror(errno));
	pass_on(runner, SIGCONT, TO_WHOLE_JOB);
	pass_on(runner, SIGTERM, TO_WHOLE_JOB);
	if (isatty(STDIN_FILENO)) /* An interactive shell ignores SIGTERM. */
		pass_on(runner, SIGHUP, TO_WHOLE_JOB);
}

static void note_end(void *context, pid_t pid, int status)
{
	struct runner *runner = context;
	if (pid == runner->script) {
		runner->script = 0;
		runner->status = status;
	}
}

/* After a stop, every process gets the whole grace period. Otherwise the node kills what the script leaves behind. */
static void supervise(struct runner *runner, const sigset_t *signals)
{
	struct slurm_list warning = list_split(getenv(VARIABLE_WARNING), " ");
	while (!descendants_reap(note_end, runner) && (runner->script != 0 || runner->is_stopping)) {
		siginfo_t info;
		int number = sigwaitinfo(signals, &info);
		if (number >= FIRST_REQUEST)
			pass_on(runner, passed_signals[(number - FIRST_REQUEST) % PASSED_COUNT],
			        (enum runner_recipients)((number - FIRST_REQUEST) / PASSED_COUNT));
		else if (number == RUNNER_WARNING_SIGNAL && warning.count == 2 && info.si_code != SI_KERNEL)
			pass_on(runner, (int)strtol(warning.all[1], NULL, 10),
			        (enum runner_recipients)strtol(warning.all[0], NULL, 10));
		else if (number == SIGTERM && !runner->is_stopping)
			stop(runner);
		else if (number > 0 && number != SIGCHLD && number != SIGPIPE && number != SIGCONT)
			pass_on(runner, number, TO_SCRIPT);
	}
}

/* After `exec > >(gzip >log.gz)`, a reader of a pipe still has work when the script ends. The other processes that
 * remain are killed, so that each pipe ends. */
static void await_readers(struct runner *runner)
{
	struct processes processes = {0};
	if (descendants_reap(note_end, runner))
		return;
	descendants_list(&processes);
	for (const struct process *process = processes.all; process < processes.all + processes.count; process++) {
		if (!is_below(runner, &processes, process, reads_pipe) && !reads_pipe(runner, process))
			kill(process->pid, SIGKILL);
	}
	processes_finish(&processes);
	if (!descendants_await(KILL_WAIT_SECONDS * 1000, note_end, runner))
		slurm_error("processes that read from a pipe have not ended %d s after the script, and are killed",
		            KILL_WAIT_SECONDS);
}

int runner_main(char **argv)
{
	struct runner runner = {.is_step = strcmp(argv[0], "srun") == 0};
	sigset_t signals;
	sigfillset(&signals);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	slurm_name = "slurmstepd";
	if (getenv("CLUSTERD_ALLOCATION") == NULL)
		return slurm_error(RUNNER_ARGUMENT " is only for the jobs that sbatch and srun submit");
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	runner.steps = memfd_create("steps", MFD_CLOEXEC);
	describe_task(runner.steps);
	if (!runner.is_step && getenv("SLURM_RESTART_COUNT") != NULL)
		fprintf(stderr, "slurmstepd: *** JOB %s WAS REQUEUED, AND STARTS AGAIN ON %s ***\n",
		        getenv("SLURM_JOB_ID"), getenv("CLUSTERD_NODE"));
	runner.script = start(argv, runner.is_step);
	if (runner.script < 0)
		return slurm_error("cannot start the job: %s", strerror(errno));
	supervise(&runner, &signals);
	if (!runner.is_step && !runner.is_stopping)
		await_readers(&runner);
	int number = WIFSIGNALED(runner.status) ? WTERMSIG(runner.status) : 0;
	if (number != 0) {
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
		signal(number, SIG_DFL);
		sigdelset(&signals, number);
		sigprocmask(SIG_SETMASK, &signals, NULL);
		raise(number);
	}
	return WEXITSTATUS(runner.status);
}
