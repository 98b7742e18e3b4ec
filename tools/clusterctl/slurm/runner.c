/* See runner.h. The node's stop signal reaches only the runner, which then signals each process once.
 *
 * A job on several nodes is a group with one task on each. The first runner runs the script. The others only start the steps
 * that come to them, until the cluster stops them. */
#include "runner.h"

#include "remote.h"

#include "os/file.h"
#include "process/cgroup.h"
#include "process/descendants.h"
#include "process/launch.h"
#include "process/processes.h"
#include "process/unix_user.h"
#include "records/personal_job.h"
#include "records/personal_task.h"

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
	bool is_step; /* The runner's child is `srun`, or waits for `salloc`. */
	bool is_stopping;
	bool only_serves; /* The runner has no script, because it is not on the job's first node. */
	bool has_told_of_memory;
	struct remote_server server;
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
	list_add(&words, slurm_name);
	for (char **word = arguments->argv + 1; arguments->command == SRUN && *word != NULL; word++)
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
	                                       .position = runner_variable("SLURM_NODEID", "0"),
	                                       .node = runner_variable("CLUSTERD_NODE", ""),
	                                       .user = runner_variable("SLURM_JOB_USER", ""),
	                                       .name = runner_variable("CLUSTERD_JOB_NAME", "")});
}

/* --- Starting --- */

void runner_set(const char *names, const char *value)
{
	LIST_EACH (name, list_split(value != NULL ? names : NULL, " ,"))
		setenv(name, value, 1);
}

static uint64_t number_of(const char *name, const char *otherwise)
{
	return strtoull(runner_variable(name, otherwise), NULL, 10);
}

struct slurm_list runner_nodes(void)
{
	return list_split(runner_variable("CLUSTERD_NODES", getenv("CLUSTERD_NODE")), ",");
}

size_t runner_position(void)
{
	return getenv("CLUSTERD_NODES") != NULL ? number_of("CLUSTERD_TASK", "0") : 0;
}

void runner_describe_nodes(struct slurm_list nodes, uint64_t cpus)
{
	runner_set("SLURM_JOB_NODELIST SLURM_NODELIST", list_join(nodes, ","));
	runner_set("SLURM_JOB_NUM_NODES SLURM_NNODES", DECIMAL(nodes.count));
	runner_set("SLURM_JOB_CPUS_PER_NODE", slurm_shares_text(cpus * nodes.count, nodes.count));
	runner_set("SLURM_CLUSTER_NAME", CLUSTER_NAME);
	/* Open MPI would bind the ranks of every job to the first cores of the node, because no job has cores of its own. */
	setenv("OMPI_MCA_hwloc_base_binding_policy", "none", 0);
}

/* The submitter's directory may not exist on this node. */
void runner_check_tmpdir(void)
{
	if (access(runner_variable("TMPDIR", ""), W_OK) != 0)
		runner_set("TMPDIR", "/tmp");
}

/* The node knows the task's resources, which `clusterctl job retry` may have changed since the submission. */
static void describe_resources(void)
{
	uint64_t cpus = number_of("CLUSTERD_CPUS", "1");
	uint64_t tasks = slurm_share(number_of("SLURM_NTASKS", "1"), runner_nodes().count, 0);
	struct slurm_list gpus = list_split(getenv("CLUSTERD_RESOURCE_GPU"), ",");
	runner_describe_nodes(runner_nodes(), cpus);
	runner_set("SLURM_CPUS_ON_NODE", DECIMAL(cpus));
	if (cpus != number_of(VARIABLE_CPUS, "1"))
		runner_set("SLURM_CPUS_PER_TASK", DECIMAL(tasks != 0 && cpus > tasks ? cpus / tasks : 1));
	if (number_of("SLURM_MEM_PER_CPU", "0") * cpus + number_of("SLURM_MEM_PER_GPU", "0") * gpus.count !=
	    number_of("CLUSTERD_MEMORY_MB", "0")) {
		unsetenv("SLURM_MEM_PER_CPU");
		unsetenv("SLURM_MEM_PER_GPU");
		runner_set("SLURM_MEM_PER_NODE", getenv("CLUSTERD_MEMORY_MB"));
	}
	runner_set("SLURM_JOB_GPUS," GPU_VARIABLES, getenv("CLUSTERD_RESOURCE_GPU"));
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
	runner_set("SLURM_JOB_ID SLURM_JOBID",
	           runner_variable("CLUSTERD_TASK_ID", is_array ? slurm_text("%s_%s", job, task) : job));
	runner_set("SLURM_ARRAY_JOB_ID", is_array ? job : NULL);
	runner_set("SLURM_ARRAY_TASK_ID", is_array ? task : NULL);
	runner_set("SLURM_JOB_NAME", getenv("CLUSTERD_JOB_NAME"));
	runner_set("SLURM_JOB_PARTITION", getenv("CLUSTERD_PARTITION"));
	runner_set("SLURMD_NODENAME", getenv("CLUSTERD_NODE"));
	describe_resources();
	runner_set("SLURM_NODEID SLURM_PROCID SLURM_LOCALID SLURM_GTIDS", "0");
	runner_set("SLURM_JOB_USER", unix_user_own_name(&slurm_arena));
	runner_set("SLURM_JOB_UID", DECIMAL(getuid()));
	runner_set("SLURM_JOB_GID", DECIMAL(getgid()));
	runner_set("SLURM_RESTART_COUNT", attempt > 1 ? DECIMAL(attempt - 1) : NULL);
	runner_set(VARIABLE_STEPS, slurm_text("/proc/%d/fd/%d", getpid(), steps));
	char host[256] = "";
	gethostname(host, sizeof host - 1);
	runner_set("HOSTNAME", host);
	runner_check_tmpdir();
}

/* The job's own variables take precedence. The files of a login may print anything, so the list has a file of its own. */
static bool take_login_variables(bool replaces_path)
{
	const char *shell = runner_variable("SHELL", "/bin/sh"), *path = runner_variable("PATH", "");
	int file = memfd_create("login", 0), status = -1;
	pid_t pid = file >= 0 ? fork() : -1;
	if (pid == 0) {
		struct slurm_list kept = {0};
		LIST_EACH (name, list_split("HOME,USER,LOGNAME,SHELL", ","))
			list_add(&kept, slurm_text("%s=%s", name, runner_variable(name, "")));
		dup2(open("/dev/null", O_WRONLY), STDOUT_FILENO);
		execle(shell, slurm_text("-%s", basename(shell)), "-c", slurm_text("/usr/bin/env -0 >/dev/fd/%d", file),
		       NULL, kept.all);
		_exit(errno);
	}
	char *text = arena_alloc(&slurm_arena, PERSONAL_INPUT_MAX + 1);
	ssize_t size = pid > 0 && waitpid(pid, &status, 0) == pid && status == 0
	                       ? pread(file, text, PERSONAL_INPUT_MAX, 0)
	                       : -1;
	for (char *entry = text; entry < text + size; entry += strlen(entry) + 1) {
		const char *name = slurm_text("%.*s", (int)strcspn(entry, "="), entry);
		if (replaces_path && strncmp(entry, "PATH=", 5) == 0) /* The first directory has Slurm's commands. */
			runner_set("PATH", slurm_text("%.*s:%s", (int)strcspn(path, ":"), path, entry + 5));
		else if (getenv(name) == NULL)
			putenv(entry);
	}
	close(file);
	return size > 0;
}

static int run_script(char **argv)
{
	const char *input = runner_file_name(runner_variable(VARIABLE_INPUT, "/dev/null"), "batch", "0");
	const char *login = getenv(VARIABLE_LOGIN);
	if (login != NULL && !take_login_variables(strcmp(login, "PATH") == 0))
		return slurm_error("--get-user-env: a login with %s has failed", runner_variable("SHELL", "/bin/sh"));
	int file = open(input, O_RDONLY | O_CLOEXEC);
	if (file < 0 || dup2(file, STDIN_FILENO) < 0)
		return slurm_error("cannot open the input file %s: %s", input, strerror(errno));
	char *const *command = script_copy_command(argv, &slurm_arena);
	if (command == NULL)
		return slurm_error("cannot read the copy of the script: %s", strerror(errno));
	runner_set("SLURM_TASK_PID", DECIMAL(getpid()));
	runner_set("ENVIRONMENT", "BATCH");
	int failure = launch_execute(command, environ);
	slurm_error("execve(): %s: %s", command[0], strerror(failure));
	return failure;
}

int runner_run_step(char **argv)
{
	struct slurm_arguments arguments = {.command = SRUN};
	int argc = 0;
	while (argv[argc] != NULL)
		argc++;
	slurm_name = "srun";
	int code = slurm_options_read(&arguments, FROM_COMMAND_LINE, argc, argv);
	return code != 0 ? code : step_run(&arguments);
}

/* `salloc` sends the exit code of its command. */
static int await_salloc(void)
{
	unsigned char code;
	return read(STDIN_FILENO, &code, 1) == 1 ? code : EXIT_FAILED;
}

void runner_prepare_child(void)
{
	sigset_t none;
	setpgid(0, 0);
	if (isatty(STDIN_FILENO))
		tcsetpgrp(STDIN_FILENO, getpid());
	take_limits();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

static pid_t start(const struct runner *runner, char **argv)
{
	pid_t pid = fork();
	if (pid != 0)
		return pid;
	close(runner->server.listener);
	runner_prepare_child();
	_exit(!runner->is_step               ? run_script(argv)
	      : strcmp(argv[0], "srun") == 0 ? runner_run_step(argv)
	                                     : await_salloc());
}

/* --- Signals --- */

static bool is_srun(const struct runner *runner, const struct process *process)
{
	struct flock lock = {
		.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = FIRST_STEP_BYTE + process->pid, .l_len = 1};
	return fcntl(runner->steps, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool is_below_srun(const struct runner *runner, const struct processes *processes, const struct process *process)
{
	for (size_t i = 0; i < processes->count && (process = processes_find(processes, process->parent)) != NULL;
	     i++) {
		if (is_srun(runner, process))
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
		    (recipients == TO_WHOLE_JOB || is_below_srun(runner, &processes, process)))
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

/* --- Memory --- */

void runner_tell_of_memory(void)
{
	slurm_error("job %s has run out of memory on %s, so its largest process was killed; the limit is %s MiB, which "
	            "--mem raises",
	            getenv("SLURM_JOB_ID"), getenv("CLUSTERD_NODE"), getenv("CLUSTERD_MEMORY_MB"));
}

/* On the other nodes, only the steps can write to the job's output. */
static void note_memory(struct runner *runner)
{
	if (!runner->has_told_of_memory)
		runner_tell_of_memory();
	runner->has_told_of_memory = true;
	for (const struct remote_step *step = runner->server.steps; step != NULL; step = step->next) {
		if (step->pid > 0)
			kill(step->pid, PERSONAL_MEMORY_SIGNAL);
	}
}

/* Where the kernel enforces the limit, the script may end before the node has noticed. */
static bool kernel_has_killed(void)
{
	char group[CGROUP_PATH_SIZE], limit[32];
	return cgroup_base(group) == 0 && cgroup_read(group, "memory.max", limit, sizeof limit) &&
	       getenv("CLUSTERD_MEMORY_MB") != NULL &&
	       strtoull(limit, NULL, 10) / MEBIBYTE == number_of("CLUSTERD_MEMORY_MB", "0") &&
	       cgroup_was_out_of_memory(group);
}

/* --- Waiting --- */

static void note_end(void *context, pid_t pid, int status)
{
	struct runner *runner = context;
	remote_note_end(&runner->server, pid);
	if (pid == runner->script) {
		runner->script = 0;
		runner->status = status;
	}
}

/* After a stop, every process gets the whole grace period. Otherwise the node deals with what the script leaves behind. */
static bool goes_on(struct runner *runner)
{
	bool has_children = !descendants_reap(note_end, runner);
	return runner->is_stopping ? has_children : runner->script != 0 || runner->only_serves;
}

static void supervise(struct runner *runner, const sigset_t *signals)
{
	struct slurm_list warning = list_split(getenv(VARIABLE_WARNING), " ");
	while (goes_on(runner)) {
		siginfo_t info;
		int number = sigwaitinfo(signals, &info);
		if (number >= FIRST_REQUEST)
			pass_on(runner, passed_signals[(number - FIRST_REQUEST) % PASSED_COUNT],
			        (enum runner_recipients)((number - FIRST_REQUEST) / PASSED_COUNT));
		else if (number == RUNNER_WARNING_SIGNAL && warning.count == 2 && info.si_code != SI_KERNEL)
			pass_on(runner, (int)strtol(warning.all[1], NULL, 10),
			        (enum runner_recipients)strtol(warning.all[0], NULL, 10));
		else if (number == SIGIO)
			remote_serve(&runner->server);
		else if (number == PERSONAL_MEMORY_SIGNAL && info.si_code == SI_QUEUE)
			note_memory(runner);
		else if (number == SIGTERM && !runner->is_stopping)
			stop(runner);
		else if (number > 0 && number != SIGCHLD && number != SIGPIPE && number != SIGCONT)
			pass_on(runner, number, TO_SCRIPT);
	}
}

int runner_main(char **argv)
{
	struct runner runner = {.is_step = is_among(argv[0], "srun,salloc"), .server.listener = -1};
	bool is_beside = getenv(VARIABLE_BESIDE) != NULL;
	sigset_t signals;
	sigfillset(&signals);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	slurm_name = "slurmstepd";
	if (getenv("CLUSTERD_ALLOCATION") == NULL)
		return slurm_error(RUNNER_ARGUMENT " is only for the jobs that sbatch and srun submit");
	if (strcmp(argv[0], RELAY_ARGUMENT) == 0 && argv[1] != NULL)
		return remote_relay(argv[1]);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	runner.steps = memfd_create("steps", MFD_CLOEXEC);
	runner.only_serves = runner_position() != 0 && !is_beside;
	describe_task(runner.steps);
	if (!runner.is_step && getenv("SLURM_RESTART_COUNT") != NULL)
		fprintf(stderr, "slurmstepd: *** JOB %s WAS REQUEUED, AND STARTS AGAIN ON %s ***\n",
		        getenv("SLURM_JOB_ID"), getenv("CLUSTERD_NODE"));
	if ((!is_beside && !remote_listen(&runner.server)) ||
	    (!runner.only_serves && (runner.script = start(&runner, argv)) < 0))
		return slurm_error("cannot start the job: %s", strerror(errno));
	supervise(&runner, &signals);
	if (kernel_has_killed())
		note_memory(&runner);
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
