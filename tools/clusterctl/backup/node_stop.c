/* `clusterctl node stop`, the first step of a recovery. It needs no quorum and no running daemon. As at a shutdown of the
 * machine, the daemon gets SIGTERM first and the supervisors afterwards, so their tasks count as lost and not as failed.
 * The daemon hands over its writes to the store before it exits. */
#include "support.h"
#include "ask.h"

#include "overlay/protocol.h"
#include "process/strays.h"
#include "store/handover_file.h"
#include "store/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int check_handover(void)
{
	char cause[512] = "";
	FILE *file = fopen(HANDOVER_FILE, "re");
	if (file == NULL)
		return EXIT_DONE;
	cause[fread(cause, 1, sizeof cause - 1, file)] = '\0';
	fclose(file);
	print_error(
		"the last writes to the store are only on this node's disk, so start it again before you wipe it: %s",
		cause);
	return strcmp(cause, HANDOVER_NO_PEER) == 0 ? EXIT_DONE : EXIT_FAILED;
}

/* Returns 0 if it is not known. The id in the lock file may be that of a container's namespace. */
static pid_t find_daemon(void)
{
	const struct sockaddr_un address = {AF_UNIX, "clusterd.sock"};
	struct ucred peer = {0};
	int file = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (file >= 0 && connect(file, (const struct sockaddr *)&address, sizeof address) == 0)
		getsockopt(file, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
	if (file >= 0)
		close(file);
	return peer.pid;
}

/* Returns the number of tasks that still run, or -1 with errno set. A supervisor ignores all but the first signal. */
static int signal_tasks(void)
{
	char path[PATH_MAX];
	glob_t found = {0};
	int count = access("allocations", R_OK) == 0 || errno == ENOENT ? 0 : -1;
	glob("allocations/[0-9]*", GLOB_NOSORT, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc && count >= 0; i++) {
		pid_t pid = realpath(found.gl_pathv[i], path) != NULL ? strays_find(path, 0) : 0;
		if (pid > 0)
			count = kill(pid, SIGTERM) == 0 || errno == ESRCH ? count + 1 : -1;
	}
	globfree(&found);
	return count;
}

/* The router exits by itself when the daemon and the tasks are gone. Until then, a new daemon would take it over. */
static bool router_runs(void)
{
	int lock = open("allocations/" ROUTER_DIRECTORY "/" ROUTER_LOCK, O_RDONLY | O_CLOEXEC);
	bool runs = lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) != 0;
	if (lock >= 0)
		close(lock);
	return runs;
}

int run_node_stop(struct context *context, const struct arguments *arguments)
{
	struct waiting waiting = {.context = context, .interval = BACKUP_POLL_MS};
	const char *directory = context->data_dir;
	(void)arguments;
	if (directory == NULL || strstr(context->address, directory) != context->address)
		return FAIL_WITH(EXIT_USAGE, "run this on the node's machine, with --data-dir and no --address; to "
		                             "prevent accidents, CLUSTERD_DATA_DIR does not count");
	if (chdir(directory) != 0 || access("lock", R_OK) != 0)
		return FAIL_WITH(EXIT_FAILED,
		                 "cannot read %s/lock: %s; name a node's data directory, as its user or root",
		                 directory, strerror(errno));
	pid_t daemon = find_daemon();
	bool was_running = lock_is_held(".");
	if (was_running && (daemon <= 0 || kill(daemon, SIGTERM) != 0))
		return FAIL_WITH(EXIT_FAILED,
		                 "cannot signal the daemon of %s; stop it yourself, and repeat this for its tasks",
		                 directory);
	for (int left; (left = lock_is_held(".") ? 1 : signal_tasks()) != 0 || router_runs();) {
		if (left < 0)
			return FAIL_WITH(EXIT_FAILED, "cannot stop the tasks of %s: %s; run this as root", directory,
			                 strerror(errno));
		if (wait_more(&waiting, NULL) != 0)
			return FAIL_WITH(EXIT_TIME,
			                 "the node, a task or the router is still stopping; repeat this command");
	}
	fprintf(stderr, "The node and its tasks have stopped. If it is a service, disable that, or it starts at the "
	                "next boot.\n");
	return was_running ? check_handover() : EXIT_DONE;
}
