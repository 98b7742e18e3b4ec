#include "daemon/signals.h"

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

static sigset_t stop_set(void)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	return set;
}

int signals_open(void)
{
	sigset_t held, all = stop_set();
	sigemptyset(&held);
	sigaddset(&held, SIGHUP);
	sigprocmask(SIG_BLOCK, &held, NULL);
	sigaddset(&all, SIGHUP);
	return signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
}

void signals_hold_stop(void)
{
	sigset_t set = stop_set();
	sigprocmask(SIG_BLOCK, &set, NULL);
}

int signals_take(int descriptor)
{
	struct signalfd_siginfo taken;
	return read(descriptor, &taken, sizeof taken) == sizeof taken ? (int)taken.ssi_signo : 0;
}

bool signals_await_stop(msec timeout)
{
	sigset_t set = stop_set();
	struct timespec wait = {.tv_sec = timeout / 1000, .tv_nsec = timeout % 1000 * 1000000};
	return sigtimedwait(&set, NULL, &wait) > 0;
}
