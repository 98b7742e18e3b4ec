/* `clusterctl dev`: runs a node and a worker for development, and restarts the worker when its files change. One loop
 * compares what is running with what should be: first a ready node, then the worker. They stop in the opposite order. */
#include "command.h"
#include "local_node.h"
#include "monitor.h"
#include "sources.h"

#include "base/memory.h"
#include "os/clock.h"
#include "process/launch.h"
#include "store/lock.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK_NS 50000000
#define WORKER_GRACE_MS 5000
#define CRASH_PAUSE_MS 1000
#define SAME_SIGNAL_MS 100 /* a wrapper such as npx forwards the Ctrl-C that the terminal has already delivered */

enum node_state { NODE_ABSENT, NODE_STARTING, NODE_READY };

struct dev {
	struct context *context;
	char *const *command;    /* of the worker; NULL if there is none */
	struct sources *sources; /* likewise */
	char *data_dir;
	struct monitor node; /* not running if the node is someone else's */
	enum node_state node_state;
	msec node_late; /* when to say that the node is still not ready */
	struct monitor worker;
	msec worker_started;
	msec worker_due; /* when to start it next; MSEC_NEVER: after a change */
	bool stopping;
	msec signalled; /* when the first signal came; 0 if none has */
	int exit_code;
};

static void give_up(struct dev *dev)
{
	dev->stopping = true;
	dev->exit_code = EXIT_FAILED;
}

/* --- the node ------------------------------------------------------------------------------------------------------ */

static void start_node(struct dev *dev)
{
	dev->node_state = NODE_STARTING;
	dev->node_late = monotonic_ms() + dev->context->timeout;
	if (lock_is_held(dev->data_dir))
		fputs("dev: using the node that is already running; it will be left running\n", stderr);
	else if (!local_node_start(&dev->node, dev->data_dir))
		give_up(dev);
}

/* The directory holds the node's token, and is usually inside the user's repository. */
static void hide_from_git(const char *data_dir)
{
	char *path = mem_format("%s/.gitignore", data_dir);
	FILE *file = fopen(path, "wxe");
	if (file != NULL) {
		fputs("*\n", file);
		fclose(file);
	}
	mem_free(path);
}

static void await_node(struct dev *dev)
{
	int code = local_node_announce(dev->context, dev->data_dir);
	if (code == 0) {
		dev->node_state = NODE_READY;
		dev->worker_due = 0;
		if (dev->node.pid != 0)
			hide_from_git(dev->data_dir);
	} else if (code == ERR_DENIED || code == ERR_VERSION || code == ERR_INVALID) {
		report(dev->context);
		give_up(dev);
	} else if (monotonic_ms() >= dev->node_late) {
		fprintf(stderr, "dev: still waiting for the node (%s); see `clusterctl status`\n",
		        dev->context->error.text);
		dev->node_late = MSEC_NEVER;
	}
}

static void node_ended(struct dev *dev)
{
	const struct monitor_result *result = dev->node.result;
	if (dev->node.stopping && (result->status == 0 || dev->node_state != NODE_READY || dev->exit_code != 0))
		return;
	if (!dev->stopping && dev->node_state == NODE_STARTING && lock_is_held(dev->data_dir)) {
		dev->node_state = NODE_ABSENT; /* another node was quicker */
		return;
	}
	char *how = monitor_describe(&dev->node, "clusterd");
	print_error("the node %s", how);
	mem_free(how);
	give_up(dev);
}

static void tend_node(struct dev *dev)
{
	if (dev->node_state != NODE_ABSENT && dev->node.pid == 0 && !lock_is_held(dev->data_dir)) {
		fputs("dev: that node has stopped; starting another\n", stderr);
		dev->node_state = NODE_ABSENT;
		monitor_stop(&dev->worker); /* the new node may have another port */
	}
	if (dev->node_state == NODE_ABSENT)
		start_node(dev);
	else if (dev->node_state == NODE_STARTING)
		await_node(dev);
}

/* --- the worker ---------------------------------------------------------------------------------------------------- */

static void start_worker(struct dev *dev)
{
	sources_note_start(dev->sources);
	dev->worker_due = MSEC_NEVER;
	dev->worker_started = monotonic_ms();
	/* A function that this run of the worker no longer declares then gets no more events. */
	char *program = mem_format("dev@%d-%lld", (int)getpid(), (long long)dev->worker_started);
	setenv("CLUSTERD_DECLARE_AS", program, 1);
	mem_free(program);
	fputs("dev: starting", stderr);
	for (char *const *word = dev->command; *word != NULL; word++)
		fprintf(stderr, " %s", *word);
	fputs("\n", stderr);
	if (!monitor_start(&dev->worker, dev->command, WORKER_GRACE_MS)) {
		print_error("cannot start the worker: %s", strerror(errno));
		give_up(dev);
	}
}

/* A worker that fails at once, as with a syntax error, would only fail again. */
static void worker_ended(struct dev *dev)
{
	const struct monitor_result *result = dev->worker.result;
	if (result->forced)
		fprintf(stderr,
		        "dev: killed the worker, which was still running %d s after SIGTERM; "
		        "each step that this has interrupted uses up a retry\n",
		        WORKER_GRACE_MS / 1000);
	if (dev->worker.stopping || dev->stopping)
		return;
	bool killed = WIFSIGNALED(result->status) && WTERMSIG(result->status) == SIGKILL && result->failure == 0;
	bool again = killed || (result->status != 0 && monotonic_ms() - dev->worker_started >= STARTUP_MS);
	char *how = monitor_describe(&dev->worker, dev->command[0]);
	fprintf(stderr, "dev: the worker %s; %s\n", how, again ? "restarting it" : "waiting for a file to change");
	mem_free(how);
	if (again)
		dev->worker_due = monotonic_ms() + CRASH_PAUSE_MS;
}

static void tend_worker(struct dev *dev)
{
	if (dev->worker.pid == 0 && monotonic_ms() >= dev->worker_due) {
		start_worker(dev);
		return;
	}
	char *changed = dev->worker_due == MSEC_NEVER ? sources_poll(dev->sources) : NULL;
	if (changed == NULL)
		return;
	fprintf(stderr, "dev: %s changed\n", changed);
	mem_free(changed);
	monitor_stop(&dev->worker);
	dev->worker_due = 0;
}

/* --- the loop ------------------------------------------------------------------------------------------------------ */

static sigset_t block_signals(void)
{
	struct sigaction hangup;
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* not under nohup */
		sigaddset(&set, SIGHUP);
	signal(SIGCHLD, SIG_DFL);
	signal(SIGPIPE, SIG_IGN); /* Ctrl-C also ends the reader in `clusterctl dev 2>&1 | tee log` */
	sigprocmask(SIG_BLOCK, &set, NULL);
	return set;
}

static void take_signal(struct dev *dev, int number)
{
	if (dev->signalled == 0) {
		fputs("dev: stopping; press Ctrl-C again to stop at once\n", stderr);
		dev->signalled = monotonic_ms();
		dev->stopping = true;
	} else if (monotonic_ms() - dev->signalled >= SAME_SIGNAL_MS) {
		dev->exit_code = EXIT_SIGNAL + number;
		monitor_kill(&dev->worker);
		monitor_stop(&dev->node);
		monitor_kill(&dev->node);
	}
}

static void supervise(struct dev *dev)
{
	const struct timespec tick = {.tv_nsec = TICK_NS};
	sigset_t signals = block_signals();
	while (!dev->stopping || dev->worker.pid != 0 || dev->node.pid != 0) {
		if (!dev->stopping)
			tend_node(dev);
		if (!dev->stopping && dev->node_state == NODE_READY && dev->command != NULL)
			tend_worker(dev);
		if (dev->stopping)
			monitor_stop(dev->worker.pid != 0 ? &dev->worker : &dev->node);
		int number = sigtimedwait(&signals, NULL, &tick);
		if (number > 0 && number != SIGCHLD)
			take_signal(dev, number);
		if (monitor_reap(&dev->worker))
			worker_ended(dev);
		if (monitor_reap(&dev->node))
			node_ended(dev);
	}
}

/* --- before the start ---------------------------------------------------------------------------------------------- */

static int check_arguments(const struct arguments *arguments)
{
	static const char *const refused[] = {"--address", "--token-file", "--output", "--consistency"};
	for (int i = 0; i < arguments->given_count; i++) {
		const char *name = arguments->given[i].flag->name;
		for (size_t j = 0; j < sizeof refused / sizeof refused[0]; j++) {
			if (strcmp(name, refused[j]) == 0)
				return FAIL_WITH(EXIT_USAGE, "%s does not apply to dev, which runs a local node", name);
		}
		if (arguments->rest_count == 0 && (strcmp(name, "--watch") == 0 || strcmp(name, "--ignore") == 0))
			return FAIL_WITH(EXIT_USAGE, "%s needs a worker; give its command after --", name);
	}
	if (arguments->rest_count == 0 || launch_finds(arguments->rest[0]))
		return 0;
	char text[512];
	const char *program = arguments->rest[0];
	bool exists = strchr(program, '/') != NULL && access(program, F_OK) == 0;
	launch_describe(text, sizeof text, program, NULL, exists ? EACCES : ENOENT);
	return FAIL_WITH(EXIT_USAGE, "the worker %s", text);
}

/* An absolute path, because the worker may change its directory. NULL with errno if there is no working directory. */
static char *choose_data_dir(const struct context *context)
{
	const char *path = context->data_dir != NULL ? context->data_dir : getenv("CLUSTERD_DATA_DIR");
	char here[4096];
	if (path == NULL || path[0] == '\0')
		path = "clusterd-data";
	if (path[0] == '/')
		return mem_string(path);
	return getcwd(here, sizeof here) != NULL ? mem_format("%s/%s", strcmp(here, "/") != 0 ? here : "", path) : NULL;
}

/* Code under development must not serve a real cluster by accident. */
static void point_environment_at(const char *data_dir)
{
	static const char *const others[] = {"CLUSTERD_URL", "CLUSTERD_ADDRESS", "CLUSTERD_SOCKET", "CLUSTERD_TOKEN",
	                                     "CLUSTERD_CONTEXT"};
	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
		if (getenv(others[i]) != NULL)
			fprintf(stderr, "dev: ignoring %s; unset it for other programs that should reach this node\n",
			        others[i]);
		unsetenv(others[i]);
	}
	setenv("CLUSTERD_DATA_DIR", data_dir, 1);
	setenv("CLUSTERD_DECLARE_NEWEST", "1", 0); /* An edit that is undone must take effect, too. */
	setenv("CLUSTERD_DEV", "1", 0);            /* The SDKs then also warn of likely mistakes. */
}

int run_dev(struct context *context, const struct arguments *arguments)
{
	int code = check_arguments(arguments);
	if (code != 0)
		return code;
	struct dev dev = {.context = context, .data_dir = choose_data_dir(context)};
	if (dev.data_dir == NULL)
		return FAIL_WITH(EXIT_FAILED, "cannot find the working directory: %s", strerror(errno));
	if (arguments->rest_count > 0) {
		dev.command = (char *const *)(uintptr_t)arguments->rest; /* the end of argv, so NULL follows it */
		dev.sources = sources_create(arguments, dev.data_dir);
		dev.exit_code = dev.sources == NULL ? EXIT_USAGE : 0;
	}
	if (dev.exit_code == 0) {
		if (context->data_dir != NULL && getenv("CLUSTERD_DATA_DIR") == NULL)
			fprintf(stderr, "dev: other programs reach this node only with CLUSTERD_DATA_DIR=%s\n",
			        dev.data_dir);
		point_environment_at(dev.data_dir);
		supervise(&dev);
	}
	sources_destroy(dev.sources);
	mem_free(dev.data_dir);
	return dev.exit_code;
}
