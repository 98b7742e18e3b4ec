/* The node of `clusterctl dev`; see local_node.h. It is an ordinary clusterd, configured by the usual variables. */
#include "local_node.h"

#include "ask.h"

#include "base/memory.h"
#include "process/launch.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEFAULT_PORT 9189
#define GRACE_MS 15000 /* longer than the node's default --drain-timeout */
#define ANSWER_MS 1000

/* Packages put both programs in one directory. A build tree has them in tools/clusterctl and src/daemon. */
static char *find_beside_self(void)
{
	static const char built[] = "/tools/clusterctl";
	char self[PATH_MAX];
	const char *executed = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
	if (realpath("/proc/self/exe", self) == NULL && (executed == NULL || realpath(executed, self) == NULL))
		return NULL;
	const char *directory = dirname(self);
	char *path = mem_format("%s/clusterd", directory);
	int root = (int)strlen(directory) - (int)strlen(built);
	if (!launch_finds(path) && root >= 0 && strcmp(directory + root, built) == 0) {
		mem_free(path);
		path = mem_format("%.*s/src/daemon/clusterd", root, directory);
	}
	if (launch_finds(path))
		return path;
	mem_free(path);
	return NULL;
}

char *local_node_find_daemon(void)
{
	const char *chosen = getenv("CLUSTERD_PROGRAM");
	if (chosen != NULL && chosen[0] != '\0') {
		if (launch_finds(chosen))
			return mem_string(chosen);
		print_error("CLUSTERD_PROGRAM is %s, which is not an executable file", chosen);
		return NULL;
	}
	char *path = find_beside_self();
	if (path != NULL)
		return path;
	if (launch_finds("clusterd"))
		return mem_string("clusterd");
	print_error(
		"cannot find the program clusterd next to clusterctl or in PATH; install it, or set CLUSTERD_PROGRAM");
	return NULL;
}

static bool default_port_is_taken(void)
{
	static const int types[] = {SOCK_STREAM, SOCK_DGRAM};
	const struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_port = htons(DEFAULT_PORT), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	bool taken = false;
	for (int i = 0; !taken && i < 2; i++) {
		int reuse = types[i] == SOCK_STREAM; /* connections of the last run may be in TIME_WAIT */
		int probe = socket(AF_INET, types[i] | SOCK_CLOEXEC, 0);
		if (probe < 0)
			continue;
		setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse);
		taken = bind(probe, (const struct sockaddr *)&address, sizeof address) != 0 && errno == EADDRINUSE;
		close(probe);
	}
	return taken;
}

/* Whether the user has chosen a value for a node option, or may have in a configuration file. */
static bool is_configured(const char *variable)
{
	return getenv(variable) != NULL || getenv("CLUSTERD_CONFIG") != NULL;
}

bool local_node_start(struct monitor *monitor, const char *data_dir)
{
	char *program = local_node_find_daemon();
	if (program == NULL)
		return false;
	const char *words[7] = {program, "--data-dir", data_dir};
	int count = 3;
	if (!is_configured("CLUSTERD_TRUST_ALL") && !is_configured("CLUSTERD_SANDBOX_STRICT"))
		words[count++] = "--trust-all";
	if (!is_configured("CLUSTERD_LOG_LEVEL"))
		words[count++] = "--log-level=warning";
	if (!is_configured("CLUSTERD_LISTEN") && default_port_is_taken()) {
		fprintf(stderr, "dev: port %d is in use, so the node takes a free one\n", DEFAULT_PORT);
		words[count++] = "--listen=127.0.0.1:0";
	}
	words[count] = NULL;
	bool started = monitor_start(monitor, (char *const *)(uintptr_t)words, GRACE_MS);
	if (!started)
		print_error("cannot start %s: %s", program, strerror(errno));
	mem_free(program);
	return started;
}

static int ask_until_ready(struct client *client, struct error *error)
{
	return client_ask(client, REQUEST(status, Status, .wait_ready = true), SLICE(""), NULL, error);
}

static void print_link(struct context *context, struct client *client)
{
	struct buffer url = BUFFER_EMPTY;
	struct reply reply;
	client_set_timeout(client, context->timeout);
	if (ask_login_link(client, &url, &reply, &context->error) == 0) {
		fprintf(stderr, "dev: web UI: %s\n", buffer_string(&url));
		fputs("dev: the link works once, within a minute; `clusterctl ui` makes another\n", stderr);
		reply_finish(&reply);
	} else {
		fprintf(stderr, "dev: cannot get a link to the web UI: %s\n", context->error.text);
	}
	buffer_finish(&url);
}

int local_node_announce(struct context *context, const char *data_dir)
{
	char *socket_path = mem_format("%s/clusterd.sock", data_dir);
	struct client_options options = {.address = socket_path, .name = "clusterctl", .timeout = ANSWER_MS};
	struct client *client = NULL;
	int code = client_open(&options, &client, &context->error);
	if (code == 0)
		code = ask_until_ready(client, &context->error);
	if (code == 0) {
		fprintf(stderr, "dev: the node is ready, with its data in %s\n", data_dir);
		print_link(context, client);
	}
	client_close(client);
	mem_free(socket_path);
	return code;
}
