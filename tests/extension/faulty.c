/* An extension that crashes the node in the kind of callback that its option `in` names, if the file `armed` exists in
 * its directory. It waits for that file, so that the test can ask the node something first. */
#include "extension/clusterd_extension.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

static struct clusterd_extension *self;
static struct clusterd_timer *timer;

static void fault(void *nowhere)
{
	*(volatile int *)nowhere = 1; /* NOLINT(clang-analyzer-core.NullDereference) */
}

static void overflow(void *nowhere)
{
	volatile char frame[1024] = {0};
	if (nowhere == NULL)
		overflow(frame[0] == 0 ? NULL : self);
	frame[1] = frame[0];
}

static void on_input(void *context, bool readable, bool writable)
{
	(void)context, (void)readable, (void)writable;
	abort();
}

static void serve(void *context, const struct clusterd_rpc_message *request)
{
	(void)request;
	fault(context);
}

static void tick(void *context)
{
	char path[4096];
	const char *place = clusterd_extension_option(self, "in");
	snprintf(path, sizeof path, "%s/armed", clusterd_extension_directory(self));
	if (unlink(path) != 0)
		clusterd_timer_set(timer, 20);
	else if (strcmp(place, "timer") == 0)
		fault(context);
	else if (strcmp(place, "exit") == 0)
		exit(3);
	else if (strcmp(place, "worker") == 0)
		clusterd_extension_work(self, overflow, NULL, NULL);
	else if (strcmp(place, "descriptor") == 0)
		clusterd_io_create(self, eventfd(1, EFD_CLOEXEC), on_input, NULL);
	else
		clusterd_rpc_call(self, 0, "faulty", "any", NULL, 0, 1000, NULL, NULL);
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	(void)ret_state, (void)error;
	self = extension;
	timer = clusterd_timer_create(extension, tick, NULL);
	clusterd_timer_set(timer, 0);
	return clusterd_rpc_add_service(extension, "faulty", serve, NULL);
}

CLUSTERD_EXTENSION("1.0", start, NULL);
