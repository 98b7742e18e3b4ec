/* Gives a sandbox a network of its own.
 *
 * The monitor enters the new network, and the sandbox inherits it. Before that, the monitor starts the forwarder, which
 * stays outside and belongs to the supervisor. An unprivileged process cannot move between networks, so the forwarder
 * asks the monitor for each socket that it needs inside. Each ends when the other does.
 *
 * The forwarder serves the task's ports and the loopback interface (forwarder.c). For connections to other machines it
 * runs a program (uplink.c).
 *
 * A task in a cluster network has no forwarder. The node's router gives it an interface (attachment.c). */
#include "sandbox/forwarder.h"
#include "sandbox/internal.h"

#include "process/rights.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define FINISH_MS 1000

static bool attached; /* to a cluster network */

static void end_with_uplink(int number)
{
	(void)number;
	_exit(1);
}

static _Noreturn void forward(struct isolated *isolated, struct uplink uplink, int channel, pid_t monitor)
{
	char byte;
	int tap = -1;
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
	for (int i = 0; i <= STDERR_FILENO; i++)
		dup2(nothing, i);
	setsid(); /* the task's stop signal must not end it */
	prctl(PR_SET_NAME, "clusterd-net");
	launch_raise_files();
	if (rights_receive(channel, &byte, 1, &tap, 1) != 1)
		_exit(1);
	if (!relay_init(channel))
		isolated_fail(isolated, errno, "cannot create a descriptor");
	forwarder_open(isolated);
	pid_t child = uplink_start(isolated, uplink, monitor, tap);
	sigaction(SIGCHLD, &(struct sigaction){.sa_handler = end_with_uplink, .sa_flags = SA_NOCLDSTOP}, NULL);
	close(isolated->report);
	send(channel, "", 1, MSG_NOSIGNAL);
	forwarder_run();
	if (child != 0)
		kill(child, SIGKILL);
	_exit(0);
}

/* Any user may listen on any port there, and ping, as images expect. A user namespace has only one group. */
static bool prepare_network(struct isolated *isolated)
{
	unsigned group = (unsigned)getegid();
	file_write_text("/proc/sys/net/ipv4/ping_group_range",
	                geteuid() == 0 ? "0 2147483647" : text_format(&isolated->arena, "%u %u", group, group));
	return interface_configure("lo", "127.0.0.1:1", "255.0.0.0:1") &&
	       (attached || interface_configure("lo:1", FORWARDED_HOST ":1", "255.255.255.255:1")) &&
	       file_write_text("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
}

static void set_sysctls(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	for (size_t i = 0; i < request->sysctl_names.count; i++) {
		char *path = text_format(&isolated->arena, "/proc/sys/%s", request->sysctl_names.all[i].data);
		for (char *dot = strchr(path, '.'); dot != NULL; dot = strchr(dot, '.'))
			*dot = '/';
		if (sysctl_is_of_network(request->sysctl_names.all[i]) &&
		    !file_write_text(path, request->sysctl_values.all[i].data))
			isolated_fail(isolated, errno, "cannot set the sysctl %s", request->sysctl_names.all[i].data);
	}
}

/* Returns the size of the message: 0 at the end, 1 when the forwarder has become ready. */
static ssize_t serve(int forwarder)
{
	int request[3];
	ssize_t size = recv(forwarder, request, sizeof request, 0);
	if (size != (ssize_t)sizeof request)
		return size;
	int made = socket(request[0], request[1], request[2]);
	if (made < 0 || rights_send(forwarder, "s", &made, 1) != 0)
		send(forwarder, "", 1, MSG_NOSIGNAL);
	if (made >= 0)
		close(made);
	return size;
}

/* The host name is set here, so that it is the task's under every back end. */
static int join_cluster_network(struct isolated *isolated)
{
	const struct slice name = isolated->request.host_name;
	attached = true;
	if (geteuid() != 0)
		isolated_fail(isolated, 0, "`network` needs a daemon that runs as root");
	if (unshare(CLONE_NEWNET | CLONE_NEWUTS) != 0 || sethostname(name.data, name.size) != 0 ||
	    !prepare_network(isolated))
		isolated_fail(isolated, errno, "cannot create a network");
	int router = attachment_start(isolated);
	set_sysctls(isolated);
	return router;
}

int network_start(struct isolated *isolated)
{
	int pair[2];
	ssize_t size;
	if (isolated->request.allocation != 0)
		return join_cluster_network(isolated);
	pid_t monitor = getpid();
	const struct uplink uplink = uplink_choose(isolated);
	pid_t between = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0 ? fork() : -1;
	if (between < 0)
		isolated_fail(isolated, errno, "cannot start the forwarder");
	if (between == 0) {
		close(pair[0]);
		pid_t pid = fork();
		if (pid == 0)
			forward(isolated, uplink, pair[1], monitor);
		_exit(0);
	}
	close(pair[1]);
	waitpid(between, NULL, 0);
	const char *restriction = namespaces_restriction();
	if (namespaces_enter(CLONE_NEWNET) != 0 || !prepare_network(isolated))
		isolated_fail(isolated, errno, "%s", restriction != NULL ? restriction : "cannot create a network");
	int tap = uplink_prepare(isolated, uplink);
	if (tap < 0)
		send(pair[0], "", 1, MSG_NOSIGNAL);
	else if (rights_send(pair[0], "t", &tap, 1) != 0 || close(tap) != 0)
		isolated_fail(isolated, 0, "the forwarder has exited");
	while ((size = serve(pair[0])) > 1)
		continue;
	if (size != 1) /* if it has reported a reason, that comes first */
		isolated_fail(isolated, 0, "the forwarder has exited");
	set_sysctls(isolated);
	return pair[0];
}

bool network_serve(int forwarder)
{
	return attached ? attachment_serve(forwarder) : serve(forwarder) > 0;
}

void network_finish(int forwarder)
{
	shutdown(forwarder, SHUT_WR);
	poll(&(struct pollfd){.fd = forwarder}, 1, FINISH_MS);
}
