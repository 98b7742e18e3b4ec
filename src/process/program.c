/* Starts and watches an outside program. See program.h. */
#include "process/program.h"

#include "base/memory.h"
#include "base/terminal.h"
#include "os/clock.h"
#include "process/program_cause.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define ADMINISTRATOR_PATH "/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin"
#define TICK_MS 50
#define RETRY_DELAY_MS 500
#define RETRY_DELAY_MAX_MS 30000
#define LINE_SIZE_MAX 65536 /* a longer line is passed on in pieces */
#define BLOCK_SIZE 16384
#define BLOCKS_PER_TICK 64 /* so that a flood of messages does not keep the limits from being checked */
#define TEXT_SIZE_MAX 330  /* leaves room in a struct error for what the callers add */
#define EXIT_NOT_STARTED 127
#define EXIT_SIGNAL 128

struct program {
	struct program_call call;
	const char *name;
	pid_t pid;
	int watch; /* a pidfd; -1 on kernels without them */
	bool ended;
	int status;
	int output;   /* -1 unless the call collects it */
	int messages; /* of which `messages_read` bytes have been read */
	off_t messages_read;
	struct buffer line;
	struct program_cause cause;
	msec started;
	msec moved; /* when `work` last changed */
	int64_t work;
	struct error stop;  /* why it was ended */
	bool stop_is_whole; /* that error is the caller's own, and needs neither the name nor the messages */
};

static off_t size_of(int file)
{
	struct stat status;
	return file >= 0 && fstat(file, &status) == 0 ? status.st_size : 0;
}

static void close_if_open(int file)
{
	if (file >= 0)
		close(file);
}

char *program_find(const char *name)
{
	char here[PATH_MAX];
	if (strchr(name, '/') != NULL && access(name, F_OK) != 0)
		return NULL;
	if (strchr(name, '/') != NULL)
		return name[0] != '/' && getcwd(here, sizeof here) != NULL ? mem_format("%s/%s", here, name)
		                                                           : mem_string(name);
	const char *own = getenv("PATH");
	char *directories = mem_format("%s:" ADMINISTRATOR_PATH, own != NULL ? own : "");
	char *found = NULL;
	for (char *rest = directories, *directory; found == NULL && (directory = strsep(&rest, ":")) != NULL;) {
		struct stat status;
		found = mem_format("%s/%s", directory, name);
		if (directory[0] != '/' || access(found, X_OK) != 0 || stat(found, &status) != 0 ||
		    S_ISDIR(status.st_mode)) {
			mem_free(found);
			found = NULL;
		}
	}
	mem_free(directories);
	return found;
}

void program_print_message(void *context, const char *line)
{
	(void)context;
	fprintf(stderr, "%s\n", line);
}

/* ---- Starting ---- */

/* Runs in the child, and makes only system calls. Returns what it could not do, or NULL. */
static const char *prepare(const struct program_call *call, const int files[3], pid_t parent)
{
	sigset_t none;
	int copies[3];
	for (int number = 1; number < NSIG; number++) {
		struct sigaction action;
		if (sigaction(number, NULL, &action) == 0 && (action.sa_handler != SIG_IGN || number == SIGPIPE))
			sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
	}
	if (prctl(PR_SET_PDEATHSIG, call->orphan_signal != 0 ? call->orphan_signal : SIGKILL) != 0 ||
	    getppid() != parent || (!call->in_foreground && setpgid(0, 0) != 0))
		return "start";
	if (call->network_namespace > 0 && setns(call->network_namespace, CLONE_NEWNET) != 0)
		return "enter the network namespace for";
	if (call->directory != NULL && chdir(call->directory) != 0)
		return "enter the working directory of";
	for (int i = 0; i < 3; i++)
		copies[i] = fcntl(files[i], F_DUPFD_CLOEXEC, 3);
	/* ThreadSanitizer misses the copying, and in dup2 and close would take the copies for the parent's descriptors. */
	for (int i = 0; i < 3; i++) {
		if (syscall(SYS_dup3, copies[i], i, 0) < 0)
			return "pass the descriptors to";
		syscall(SYS_close, copies[i]);
	}
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	return NULL;
}

/* vfork does not copy the page tables of a large daemon. */
__attribute__((noinline)) static pid_t execute(const struct program_call *call, const char *path, const int files[3],
                                               struct error *error)
{
	const char *volatile step = NULL;
	volatile int failure = 0;
	const pid_t parent = getpid();
	/* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork): only system calls follow */
	pid_t pid = vfork();
	if (pid == 0) {
		step = prepare(call, files, parent);
		if (step == NULL)
			execve(path, (char *const *)(uintptr_t)call->argv,
			       call->env != NULL ? (char *const *)(uintptr_t)call->env : environ);
		failure = errno;
		_exit(EXIT_NOT_STARTED);
	}
	/* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
	if (pid > 0 && failure == 0)
		return pid;
	int number = pid < 0 ? errno : failure;
	if (pid > 0)
		waitpid(pid, NULL, 0);
	error_set(error, number == EAGAIN || number == ENOMEM || number == ETXTBSY ? ERR_BUSY : ERR_IO,
	          "cannot %s %s: %s", step != NULL ? step : "run", call->argv[0], strerror(number));
	return -1;
}

static pid_t fork_function(const struct program_call *call, const int files[3], struct error *error)
{
	const pid_t parent = getpid();
	fflush(NULL);
	pid_t pid = fork();
	if (pid < 0)
		error_set(error, ERR_BUSY, "cannot run %s: %s", call->argv[0], strerror(errno));
	if (pid != 0)
		return pid;
	const char *step = prepare(call, files, parent);
	if (step != NULL)
		dprintf(files[STDERR_FILENO], "cannot %s it: %s\n", step, strerror(errno));
	_exit(step != NULL ? EXIT_NOT_STARTED : call->function(call->context));
}

static int open_input(struct slice input)
{
	if (input.size == 0)
		return open("/dev/null", O_RDONLY | O_CLOEXEC);
	int file = memfd_create("input", MFD_CLOEXEC);
	if (file < 0 || pwrite(file, input.data, input.size, 0) == (ssize_t)input.size)
		return file;
	close(file);
	return -1;
}

static int spawn(struct program *program, const char *path, struct error *error)
{
	const struct program_call *call = &program->call;
	int input = open_input(call->input);
	int output = call->output != NULL ? memfd_create("output", MFD_CLOEXEC)
	                                  : open("/dev/null", O_WRONLY | O_CLOEXEC);
	program->output = call->output != NULL ? output : -1;
	program->messages = memfd_create("messages", MFD_CLOEXEC);
	int files[3] = {call->input_file > 0 ? call->input_file : input, output, program->messages};
	if (call->output_file > 0 || call->output_is_messages)
		files[STDOUT_FILENO] = call->output_is_messages ? program->messages : call->output_file;
	sigset_t all;
	sigset_t before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (input < 0 || output < 0 || program->messages < 0 || fcntl(program->messages, F_SETFL, O_APPEND) != 0)
		error_set(error, ERR_BUSY, "cannot run %s: %s", program->name, strerror(errno));
	else
		program->pid = path != NULL ? execute(call, path, files, error) : fork_function(call, files, error);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	close_if_open(input);
	if (call->output == NULL)
		close_if_open(output);
	return program->pid > 0 ? 0 : error->code;
}

int program_start(const struct program_call *call, struct program **ret_program, struct error *error)
{
	const char *slash = strrchr(call->argv[0], '/');
	const char *name = slash != NULL ? slash + 1 : call->argv[0];
	if (call->ret_exit_code != NULL)
		*call->ret_exit_code = EXIT_NOT_STARTED;
	char *path = call->function == NULL ? program_find(call->argv[0]) : NULL;
	if (call->function == NULL && path == NULL && slash != NULL)
		return error_set(error, ERR_NOT_FOUND, "%s does not exist", call->argv[0]);
	if (call->function == NULL && path == NULL)
		return error_set(error, ERR_NOT_FOUND, "%s is not installed%s%s", name,
		                 call->package != NULL ? "; install the package " : "",
		                 call->package != NULL ? call->package : "");
	struct error failure = {0};
	struct program *program = mem_zero(sizeof *program);
	*program = (struct program){.call = *call, .name = name, .watch = -1, .cause = {.rules = call->rules}};
	int code = spawn(program, path, &failure);
	mem_free(path);
	if (code != 0) {
		program->ended = true;
		program_destroy(program);
		return error_set(error, code, "%s", failure.text);
	}
	program->watch = (int)syscall(SYS_pidfd_open, program->pid, 0);
	program->started = program->moved = monotonic_ms();
	*ret_program = program;
	return 0;
}

/* ---- Watching ---- */

/* The child is killed before it is reaped, so its id cannot belong to another group yet. */
static void end_and_reap(struct program *program)
{
	if (program->ended)
		return;
	if (!program->call.in_foreground)
		kill(-program->pid, SIGKILL);
	kill(program->pid, SIGKILL);
	program->status = W_EXITCODE(EXIT_NOT_STARTED, 0);
	while (waitpid(program->pid, &program->status, 0) < 0 && errno == EINTR)
		continue;
	program->ended = true;
}

static bool has_exited(const struct program *program)
{
	siginfo_t exited = {0};
	return program->ended || waitid(P_PID, (id_t)program->pid, &exited, WEXITED | WNOHANG | WNOWAIT) != 0 ||
	       exited.si_pid != 0;
}

void program_stop(struct program *program, int code, const char *reason)
{
	if (!has_exited(program))
		error_set(&program->stop, code, "%s", reason);
	end_and_reap(program);
}

static void end_line(struct program *program)
{
	struct buffer safe = BUFFER_EMPTY;
	for (struct slice rest = buffer_slice(&program->line); rest.size > 0;)
		buffer_append_slice(&safe, terminal_next(&rest));
	if (safe.size > 0) {
		program_cause_add(&program->cause, buffer_string(&safe));
		if (program->call.message != NULL && !program_cause_is_debugging(buffer_string(&safe)))
			program->call.message(program->call.context, buffer_string(&safe));
	}
	buffer_finish(&safe);
	buffer_clear(&program->line);
}

/* Returns whether it has read all that there is. */
static bool read_messages(struct program *program)
{
	char block[BLOCK_SIZE];
	ssize_t size = 1;
	if (size_of(program->messages) < program->messages_read) /* a script has reopened /dev/stderr */
		program->messages_read = 0;
	for (int i = 0; i < BLOCKS_PER_TICK && size > 0; i++) {
		size = pread(program->messages, block, sizeof block, program->messages_read);
		for (ssize_t at = 0; at < size; at++) {
			if (block[at] == '\n' || block[at] == '\r' || program->line.size == LINE_SIZE_MAX)
				end_line(program);
			if (block[at] != '\n' && block[at] != '\r')
				buffer_append_char(&program->line, block[at]);
		}
		program->messages_read += size > 0 ? size : 0;
	}
	if (program->messages_read > BLOCK_SIZE)
		fallocate(program->messages, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, program->messages_read);
	return size <= 0;
}

static void stop_after(struct program *program, const char *what, msec limit)
{
	char reason[64];
	snprintf(reason, sizeof reason, "%s %g s", what, (double)limit / 1000);
	program_stop(program, ERR_TIMEOUT, reason);
}

static size_t output_max(const struct program_call *call)
{
	return call->output_max != 0 ? call->output_max : PROGRAM_OUTPUT_MAX;
}

static void check_limits(struct program *program)
{
	const struct program_call *call = &program->call;
	int64_t work = call->progress != NULL ? call->progress(call->context, &program->stop) : 0;
	off_t printed = size_of(program->output);
	if (work + printed != program->work)
		program->moved = monotonic_ms();
	program->work = work + printed;
	program->stop_is_whole = work < 0;
	if (work < 0 || (size_t)printed > output_max(call))
		end_and_reap(program);
	else if (program->cause.rule != NULL && program->cause.rule->stops)
		program_stop(program, program->cause.rule->code, "failed");
	else if (call->time_limit > 0 && monotonic_ms() - program->started >= call->time_limit)
		stop_after(program, "did not finish within", call->time_limit);
	else if (call->silence_limit > 0 && monotonic_ms() - program->moved >= call->silence_limit)
		stop_after(program, "made no progress for", call->silence_limit);
}

bool program_wait(struct program *program, msec patience)
{
	const msec start = monotonic_ms();
	while (!has_exited(program)) {
		bool read_all = read_messages(program);
		check_limits(program);
		msec left = patience - (monotonic_ms() - start);
		if (!program->ended && left <= 0)
			return false;
		if (!program->ended && read_all)
			poll(&(struct pollfd){.fd = program->watch, .events = POLLIN}, 1,
			     (int)msec_earlier(left, program->watch >= 0 ? TICK_MS : TICK_MS / 10));
	}
	end_and_reap(program);
	for (off_t end = size_of(program->messages); !read_messages(program) && program->messages_read < end;)
		continue;
	end_line(program);
	return true;
}

/* ---- The result ---- */

static int explain(const struct program *program, bool *ret_temporary, struct error *error)
{
	const struct program_rule *rule = program->cause.rule;
	bool stopped = program->stop.code != 0;
	struct buffer text = BUFFER_EMPTY;
	struct buffer cause = BUFFER_EMPTY;
	if (rule != NULL && rule->meaning != NULL)
		buffer_format(&text, "%s: ", rule->meaning);
	buffer_append_string(&text, program->name);
	if (stopped)
		buffer_format(&text, " %s", program->stop.text);
	else if (WIFSIGNALED(program->status))
		buffer_format(&text, " was killed by signal %d (%s)", WTERMSIG(program->status),
		              strsignal(WTERMSIG(program->status)));
	program_cause_write(&program->cause,
	                    text.size < TEXT_SIZE_MAX / 2 ? TEXT_SIZE_MAX - text.size : TEXT_SIZE_MAX / 2, &cause);
	const char *words = buffer_string(&cause);
	size_t named = strlen(program->name);
	if (strncmp(words, program->name, named) == 0 && strncmp(words + named, ": ", 2) == 0)
		words += named + 2;
	if (words[0] != '\0')
		buffer_format(&text, ": %s", words);
	else if (!stopped && WIFEXITED(program->status))
		buffer_format(&text, " exited with code %d and no message", WEXITSTATUS(program->status));
	*ret_temporary = rule != NULL ? rule->temporary : program->stop.code == ERR_TIMEOUT;
	int code = rule != NULL ? rule->code : stopped ? program->stop.code : ERR_IO;
	error_set(error, code, "%s", buffer_string(&text));
	buffer_finish(&text);
	buffer_finish(&cause);
	return code;
}

static int take_output(const struct program *program, struct error *error)
{
	struct buffer *output = program->call.output;
	size_t size = (size_t)size_of(program->output);
	if (size > output_max(&program->call))
		return error_set(error, ERR_LIMIT, "%s printed more than %zu bytes", program->name,
		                 output_max(&program->call));
	if (size == 0)
		return 0;
	if (pread(program->output, buffer_reserve(output, size), size, 0) != (ssize_t)size)
		return error_set(error, ERR_IO, "cannot read the output of %s: %s", program->name, strerror(errno));
	output->size += size;
	return 0;
}

int program_finish(struct program *take_program, bool *ret_temporary, struct error *error)
{
	struct program *program = take_program;
	bool temporary = false;
	program_wait(program, MSEC_NEVER);
	if (program->call.ret_exit_code != NULL)
		*program->call.ret_exit_code = WIFEXITED(program->status) ? WEXITSTATUS(program->status)
		                                                          : EXIT_SIGNAL + WTERMSIG(program->status);
	int code = take_output(program, error);
	if (code == 0 && program->stop_is_whole)
		code = error_set(error, program->stop.code, "%s", program->stop.text);
	else if (code == 0 && program->status != 0)
		code = explain(program, &temporary, error);
	else if (code == 0 && program->call.check != NULL) {
		struct error failure = {0};
		code = program->call.check(program->call.context, &failure);
		temporary = code == ERR_BUSY;
		if (code != 0)
			error_set(error, code, "%s", failure.text);
	}
	if (ret_temporary != NULL)
		*ret_temporary = temporary;
	program_destroy(program);
	return code;
}

void program_destroy(struct program *program)
{
	if (program == NULL)
		return;
	end_and_reap(program);
	close_if_open(program->watch);
	close_if_open(program->output);
	close_if_open(program->messages);
	buffer_finish(&program->line);
	program_cause_finish(&program->cause);
	mem_free(program);
}

pid_t program_pid(const struct program *program)
{
	return program->pid;
}

int program_run(const struct program_call *call, struct error *error)
{
	assert(call->retries == 0 || (call->input_file == 0 && call->output_file == 0));
	const size_t output_size = call->output != NULL ? call->output->size : 0;
	msec delay = call->retry_delay != 0 ? call->retry_delay : RETRY_DELAY_MS;
	bool may_hang = !call->hang_is_final;
	for (unsigned attempt = 1;; attempt++) {
		struct program *program = NULL;
		struct error failure = {0};
		int code = program_start(call, &program, &failure);
		bool temporary = code == ERR_BUSY;
		if (program != NULL)
			code = program_finish(program, &temporary, &failure);
		if (code == 0)
			return 0;
		temporary = temporary && (code != ERR_TIMEOUT || may_hang);
		may_hang = may_hang && code != ERR_TIMEOUT;
		if (!temporary || attempt > call->retries)
			return attempt == 1 ? error_set(error, code, "%s", failure.text)
			                    : error_set(error, code, "%s (%u attempts)", failure.text, attempt);
		if (call->asked_delay != NULL && *call->asked_delay > delay)
			delay = *call->asked_delay;
		char *line = mem_format("%s; trying again in %g s", failure.text, (double)delay / 1000);
		if (call->message != NULL)
			call->message(call->context, line);
		mem_free(line);
		if (call->output != NULL)
			call->output->size = output_size;
		for (msec end = monotonic_ms() + delay, left = delay; left > 0; left = end - monotonic_ms())
			poll(NULL, 0, (int)left);
		delay = backoff_next(delay, 0, RETRY_DELAY_MAX_MS);
	}
}
