/* A library for LD_PRELOAD that tells a test how much of the heap a program uses. The resident size cannot, because it
 * includes memory that has been freed. Each reader of the FIFO in HEAP_PROBE gets a line with the number of KiB. */
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void *serve(void *path)
{
	for (int fifo; (fifo = open(path, O_WRONLY | O_CLOEXEC)) >= 0; close(fifo)) {
		const struct mallinfo2 heap = mallinfo2();
		dprintf(fifo, "%zu\n", (heap.uordblks + heap.hblkhd) / 1024);
	}
	return nullptr;
}

/* The thread must not take the program's signals, and the program's children must not load the library. */
[[gnu::constructor]] static void start(void)
{
	sigset_t all, before;
	pthread_t thread;
	unsetenv("LD_PRELOAD");
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (getenv("HEAP_PROBE") != nullptr && pthread_create(&thread, nullptr, serve, getenv("HEAP_PROBE")) != 0)
		abort();
	pthread_sigmask(SIG_SETMASK, &before, nullptr);
}
