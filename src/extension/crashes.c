/* Finds out which extension has crashed the node. Each thread notes whose callback it is running, and the handlers of
 * exit() and the fatal signals write that extension's crash record. The loader reads the record at the next start.
 *
 * A record is one digit: the number of consecutive crashes that came soon after a start. The loader deletes the record
 * when it starts the extension, so any run that ends in another way also ends the series. */
#include "extension/internal.h"

#include "os/clock.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define STACK_SIZE (128u << 10)
#define LOG_SECONDS 3

static const int fatal_signals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP};
#define FATAL_COUNT (sizeof fatal_signals / sizeof fatal_signals[0])

static struct sigaction earlier_actions[NSIG];
static pid_t node_pid; /* This is 0 until the signal handler is installed. */
static _Thread_local const struct clusterd_extension *running;

/* `how` and `number` name the signal or the exit status. */
static void report(const struct clusterd_extension *extension, const char *how, int number)
{
	bool is_early = monotonic_ms() - extension->started_at < CRASHES_EARLY_MS;
	char count = (char)('0' + (is_early ? extension->early_crashes + 1 : 0));
	int file = open(extension->crash_record, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	bool is_recorded = file >= 0 && write(file, &count, 1) == 1;
	if (file >= 0)
		close(file);
	/* Logging allocates memory, so it hangs after a crash inside malloc. The alarm then ends the node. */
	signal(SIGALRM, SIG_DFL);
	alarm(LOG_SECONDS);
	log_write(LOG_ERROR, "extension", "extension %s has crashed the node with %s %d%s", extension->name, how,
	          number, is_recorded ? "" : ", and the crash could not be recorded");
	alarm(0);
}

/* A signal from another process says nothing about the extension, and a child that it has forked is not the node. */
static void handle(int number, siginfo_t *info, void *context)
{
	(void)context;
	bool is_fault = info->si_code > 0;
	sigaction(number, &earlier_actions[number], NULL);
	if (running != NULL && getpid() == node_pid && (is_fault || info->si_pid == node_pid))
		report(running, "signal", number);
	if (!is_fault || number == SIGTRAP) /* Any other fault happens again when the handler returns. */
		raise(number);
}

/* The node itself never exits within a callback. */
static void handle_exit(int status, void *context)
{
	(void)context;
	if (running != NULL && getpid() == node_pid)
		report(running, "a call of exit() with the status", status);
}

/* The handler needs a stack of its own after a stack overflow, and runs only if the signal is not blocked. */
static void prepare_thread(void *stack)
{
	stack_t present;
	sigset_t signals;
	if (sigaltstack(NULL, &present) == 0 && (present.ss_flags & SS_DISABLE) != 0)
		sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = STACK_SIZE}, NULL);
	sigemptyset(&signals);
	sigaddset(&signals, SIGALRM);
	for (size_t i = 0; i < FATAL_COUNT; i++)
		sigaddset(&signals, fatal_signals[i]);
	pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
}

void crashes_watch(struct clusterd_extension *extension)
{
	static char loop_stack[STACK_SIZE];
	const struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_ONSTACK};
	extension->started_at = monotonic_ms();
	if (node_pid != 0)
		return;
	node_pid = getpid();
	prepare_thread(loop_stack);
	on_exit(handle_exit, NULL);
	for (size_t i = 0; i < FATAL_COUNT; i++)
		sigaction(fatal_signals[i], &action, &earlier_actions[fatal_signals[i]]);
}

void crashes_watch_worker(struct clusterd_extension *extension)
{
	if (extension->worker_stack != NULL)
		return;
	extension->worker_stack = mem_alloc(STACK_SIZE);
	prepare_thread(extension->worker_stack);
}

const struct clusterd_extension *crashes_enter(const struct clusterd_extension *extension)
{
	const struct clusterd_extension *outer = running;
	running = extension->crash_record != NULL ? extension : NULL;
	return outer;
}

void crashes_leave(const struct clusterd_extension *outer)
{
	running = outer;
}

int crashes_read(const char *record)
{
	char count = 0;
	int file = open(record, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return -1;
	bool is_valid = read(file, &count, 1) == 1 && count >= '0' && count <= '9';
	close(file);
	return is_valid ? count - '0' : 0;
}
