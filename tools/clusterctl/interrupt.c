#include "interrupt.h"

#include "command.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* But for what is ignored, as SIGINT is in the background of a script: a blocked signal would come all the same. */
static void fill(sigset_t *signals)
{
	static const int numbers[] = {SIGINT, SIGTERM};
	sigemptyset(signals);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
		struct sigaction action;
		if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
			sigaddset(signals, numbers[i]);
	}
}

int interrupt_open(void)
{
	sigset_t signals;
	fill(&signals);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	return signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
}

void interrupt_defer(void)
{
	sigset_t signals;
	fill(&signals);
	sigprocmask(SIG_BLOCK, &signals, NULL);
}

void interrupt_allow(void)
{
	sigset_t signals;
	fill(&signals);
	sigprocmask(SIG_UNBLOCK, &signals, NULL);
}

bool interrupt_has_come(void)
{
	sigset_t pending;
	return sigpending(&pending) == 0 && (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1);
}

static char last_words[400];

static void say_and_end(int number)
{
	ssize_t written = write(STDERR_FILENO, last_words, strlen(last_words));
	(void)written;
	signal(number, SIG_DFL);
	raise(number);
}

void interrupt_say(const char *format, ...)
{
	const struct sigaction action = {.sa_handler = say_and_end};
	static const int numbers[] = {SIGINT, SIGTERM};
	va_list args;
	va_start(args, format);
	vsnprintf(last_words, sizeof last_words, format, args);
	va_end(args);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
		struct sigaction before;
		if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
			sigaction(numbers[i], &action, NULL);
	}
}

int interrupt_close(int descriptor)
{
	struct signalfd_siginfo came;
	bool interrupted = read(descriptor, &came, sizeof came) == sizeof came;
	close(descriptor);
	interrupt_allow();
	return interrupted ? EXIT_SIGNAL + (int)came.ssi_signo : 0;
}
