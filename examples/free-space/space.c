/* An extension that asks other nodes how much disk space they have. The method `ask` takes a consistency level, calls
 * `measure` on the nodes that it selects, and replies with a line for each. README.md shows how to run it. */
#include <clusterd_extension.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#define TIMEOUT_MS 5000

static struct clusterd_extension *self;

static void *allocated(void *memory)
{
	if (memory == NULL)
		abort();
	return memory;
}

/* The node that is asked */

struct measurement {
	uint64_t call;
	const char *directory;
	struct statvfs disk;
	int error;
};

/* A disk can block, so this runs on the worker thread. */
static void read_disk(void *context)
{
	struct measurement *measurement = context;
	measurement->error = statvfs(measurement->directory, &measurement->disk) == 0 ? 0 : errno;
}

static void send_measurement(void *context)
{
	struct measurement *measurement = context;
	unsigned long long bytes = (unsigned long long)measurement->disk.f_bavail * measurement->disk.f_frsize;
	char text[32];
	snprintf(text, sizeof text, "%llu MiB free", bytes >> 20);
	if (measurement->error == 0)
		clusterd_rpc_reply(self, measurement->call, text, strlen(text));
	else
		clusterd_rpc_fail(self, measurement->call, CLUSTERD_ERR_IO, strerror(measurement->error));
	free(measurement);
}

static void measure(uint64_t call)
{
	struct measurement *measurement = allocated(malloc(sizeof *measurement));
	*measurement = (struct measurement){.call = call, .directory = clusterd_extension_directory(self)};
	int code = clusterd_extension_work(self, read_disk, send_measurement, measurement);
	if (code != 0) {
		clusterd_rpc_fail(self, call, code, "cannot use the worker thread");
		free(measurement);
	}
}

/* The node that asks */

struct question {
	struct survey *survey;
	char node[256];
};

struct survey {
	uint64_t call;
	size_t waiting;
	FILE *lines; /* writes to `text` */
	char *text;
	size_t size;
	struct question questions[];
};

static void reply_if_complete(struct survey *survey)
{
	if (--survey->waiting > 0)
		return;
	fclose(survey->lines);
	clusterd_rpc_reply(self, survey->call, survey->text, survey->size);
	free(survey->text);
	free(survey);
}

/* Called once for each node, even if it has lost power. */
static void answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct question *question = context;
	FILE *lines = question->survey->lines;
	if (error == NULL)
		fprintf(lines, "%s: %.*s\n", question->node, (int)reply->size, (const char *)reply->data);
	else
		fprintf(lines, "%s: unknown (%s)\n", question->node, error->text);
	reply_if_complete(question->survey);
}

static void name_node(struct question *question, uint64_t id)
{
	size_t count;
	struct clusterd_node *nodes = clusterd_extension_nodes(self, &count);
	for (size_t i = 0; i < count; i++) {
		if (nodes[i].id == id)
			snprintf(question->node, sizeof question->node, "%s", nodes[i].name);
	}
	clusterd_free(nodes);
}

static void ask(const struct clusterd_rpc_message *request)
{
	struct clusterd_error error;
	char level[32] = "all";
	uint64_t *ids;
	size_t count;
	if (request->size > 0)
		snprintf(level, sizeof level, "%.*s", (int)request->size, (const char *)request->data);
	if (clusterd_extension_select(self, level, &ids, &count, &error) != 0) {
		clusterd_rpc_fail(self, request->call, error.code, error.text);
		return;
	}
	struct survey *survey = allocated(calloc(1, sizeof *survey + count * sizeof *survey->questions));
	survey->call = request->call;
	survey->waiting = count + 1; /* This function counts too, since it may have selected no node. */
	survey->lines = allocated(open_memstream(&survey->text, &survey->size));
	for (size_t i = 0; i < count; i++) {
		struct question *question = &survey->questions[i];
		question->survey = survey;
		name_node(question, ids[i]);
		clusterd_rpc_call(self, ids[i], "space", "measure", NULL, 0, TIMEOUT_MS, answered, question);
	}
	clusterd_free(ids);
	reply_if_complete(survey);
}

static void serve(void *context, const struct clusterd_rpc_message *request)
{
	(void)context;
	if (strcmp(request->method, "ask") == 0)
		ask(request);
	else if (strcmp(request->method, "measure") == 0)
		measure(request->call);
	else
		clusterd_rpc_fail(self, request->call, CLUSTERD_ERR_INVALID, "no such method; use ask or measure");
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	(void)ret_state;
	(void)error;
	self = extension;
	return clusterd_rpc_add_service(extension, "space", serve, NULL);
}

CLUSTERD_EXTENSION("1.0", start, NULL);
