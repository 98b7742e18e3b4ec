/* Runs a service's command for one request; see single_run.h. */
#include "single_run.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define READ_SIZE (64u << 10)

/* A file in memory takes the whole request at once, whether the command reads it or not. The newline is for programs
 * that read lines. */
static int input_of(const struct clusterd_service_request *request)
{
	size_t size;
	const char *data = clusterd_service_request_data(request, &size);
	int file = memfd_create("request", MFD_CLOEXEC);
	if (file < 0 || (pwrite(file, data, size, 0) == (ssize_t)size && pwrite(file, "\n", 1, (off_t)size) == 1))
		return file;
	close(file);
	return -1;
}

bool single_run_start(struct single_run *run, const char *const *command, struct clusterd_service_request *request)
{
	*run = (struct single_run){.child = {.command = command, .given_input = input_of(request), .watch = -1}};
	bool started = run->child.given_input >= 0 && producer_start(&run->child);
	if (!started) {
		print_error("cannot start a process: %s", strerror(errno));
		clusterd_service_refuse(request,
		                        "the service cannot start its program, and did not execute the request");
	}
	if (run->child.given_input >= 0)
		close(run->child.given_input);
	return started;
}

void single_run_waits(const struct single_run *run, struct pollfd waits[SINGLE_RUN_WAITS])
{
	waits[0] = (struct pollfd){run->output_ended ? -1 : run->child.output, POLLIN, 0};
	waits[1] = (struct pollfd){run->child.watch, POLLIN, 0};
}

static void read_output(struct single_run *run)
{
	ssize_t got = read(run->child.output, buffer_reserve(&run->reply, READ_SIZE), READ_SIZE);
	if (got > 0)
		run->reply.size += (size_t)got;
	else if (got == 0 || errno != EINTR)
		run->output_ended = true;
}

bool single_run_continue(struct single_run *run, const struct pollfd waits[SINGLE_RUN_WAITS],
                         struct clusterd_service_request *request)
{
	char reason[80];
	if (waits[0].revents != 0)
		read_output(run);
	if (waits[1].revents != 0)
		producer_collect(&run->child);
	size_t size = run->reply.size;
	if (size > 0 && run->reply.data[size - 1] == '\n')
		size--;
	if (run->child.exit_code != 0) {
		snprintf(reason, sizeof reason, "the service's program failed with exit code %d", run->child.exit_code);
		clusterd_service_refuse(request, reason);
	} else if (size > CLUSTERD_MESSAGE_MAX) {
		clusterd_service_refuse(request, "the service's program has printed more than 16 MiB");
	} else if (run->output_ended && run->child.watch < 0) {
		clusterd_service_answer(request, run->reply.data, size);
	} else {
		return false;
	}
	return true;
}

void single_run_finish(struct single_run *run, msec grace)
{
	run->child.grace = grace;
	producer_finish(&run->child);
	buffer_finish(&run->reply);
}
