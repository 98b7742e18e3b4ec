/* Gives a sandbox a network of its own.
 *
 * The monitor enters the new network, and the sandbox inherits it. Before that, the monitor starts the forwarder, which
 * stays outside and belongs to the supervisor. An unprivileged process cannot move between networks, so the forwarder
 * asks the monitor for each socket that it needs inside. Each ends when the other does.
 *
 * The forwarder serves the task's ports and the loopback interface (forwarder.c). For connections to other machines it
 * runs pasta. */
#include "process/isolation/forwarder.h"
#include "process/isolation/internal.h"

#include "base/memory.h"
#include "process/rights.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Link-local, so that they hide no address of the host or its network. */
#define OWN_ADDRESS "169.254.77.2"
#define GATEWAY "169.254.77.1"
#define FINISH_MS 1000
#define ROUTE_POLL_US 2000

enum route { NO_ROUTE, SOME_ROUTE, DEFAULT_ROUTE };

/* The best IPv4 route of the network that a process is in. */
static enum route find_route(pid_t pid, char ret_interface[IF_NAMESIZE])
{
	enum route best = NO_ROUTE;
	char line[256];
	char name[IF_NAMESIZE];
	char destination[16];
	snprintf(line, sizeof line, "/proc/%d/net/route", (int)pid);
	FILE *file = fopen(line, "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		if (sscanf(line, "%15s %15s", name, destination) != 2 || strcmp(name, "Iface") == 0)
			continue;
		enum route route = strcmp(destination, "00000000") == 0 ? DEFAULT_ROUTE : SOME_ROUTE;
		if (route > best) {
			best = route;
			memcpy(ret_interface, name, sizeof name);
		}
	}
	if (file != NULL)
		fclose(file);
	return best;
}

/* pasta drops the capability that it would need to open the network of a root process. It gets a mount instead, which
 * only it can see. */
static const char *mount_network(const struct isolated *isolated, pid_t monitor)
{
	char source[48];
	char *path = mem_format("%s/net", isolated->directory);
	snprintf(source, sizeof source, "/proc/%d/ns/net", (int)monitor);
	if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0 ||
	    mount("tmpfs", isolated->directory, "tmpfs", 0, "mode=0700") != 0 || mknod(path, S_IFREG | 0600, 0) != 0 ||
	    mount(source, path, NULL, MS_BIND, NULL) != 0) {
		perror("cannot mount the network");
		_exit(127);
	}
	return path;
}

static _Noreturn void execute_pasta(struct isolated *isolated, const char *pasta, const char *interface, pid_t monitor)
{
	struct words words = {.arena = &isolated->arena};
	char target[48];
	char *env[] = {isolated->launch->env[0], NULL}; /* the mark for process/strays.c */
	words_add(&words, pasta, "--foreground", "--quiet", "--config-net", "--ipv4-only", "--interface", interface,
	          NULL);
	words_add(&words, "--address", OWN_ADDRESS, "--netmask", "24", "--gateway", GATEWAY, NULL);
	words_add(&words, "-t", "none", "-u", "none", "-T", "none", "-U", "none", NULL);
	snprintf(target, sizeof target, "%d", (int)monitor);
	if (geteuid() == 0)
		words_add(&words, "--runas", "0", "--no-netns-quit", "--netns", mount_network(isolated, monitor), NULL);
	else
		words_add(&words, target, NULL);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	execve(pasta, words.all, env);
	_exit(127);
}

static _Noreturn void report_pasta_failure(const struct isolated *isolated, int messages)
{
	char text[2048] = "";
	const char *last = "";
	char *rest = pread(messages, text, sizeof text - 1, 0) > 0 ? text : NULL;
	for (const char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
		last = line[0] != '\0' && strstr(line, "syslog") == NULL ? line : last;
	isolated_fail(isolated, 0, "pasta cannot connect the task's network: %s", last);
}

/* Returns 0 if the host has no network to connect to. */
static pid_t start_pasta(struct isolated *isolated, pid_t monitor)
{
	char interface[IF_NAMESIZE];
	if (find_route(getpid(), interface) == NO_ROUTE)
		return 0;
	const char *pasta = host_find_program(isolated, "pasta");
	if (pasta == NULL)
		isolated_fail(isolated, 0,
		              "a port with `to` needs pasta on the daemon's PATH; install the package passt");
	if (access("/dev/net/tun", R_OK | W_OK) != 0)
		isolated_fail(isolated, errno, "a port with `to` needs access to /dev/net/tun");
	int messages = memfd_create("pasta", MFD_CLOEXEC);
	pid_t pid = messages >= 0 ? fork() : -1;
	if (pid < 0)
		isolated_fail(isolated, errno, "cannot start pasta");
	if (pid == 0) {
		dup2(messages, STDOUT_FILENO);
		dup2(messages, STDERR_FILENO);
		execute_pasta(isolated, pasta, interface, monitor);
	}
	while (find_route(monitor, interface) != DEFAULT_ROUTE) {
		if (waitpid(pid, NULL, WNOHANG) != 0 || (kill(monitor, 0) != 0 && kill(pid, SIGKILL) == 0))
			report_pasta_failure(isolated, messages);
		usleep(ROUTE_POLL_US);
	}
	close(messages);
	return pid;
}

static void end_with_pasta(int number)
{
	(void)number;
	_exit(1);
}

static _Noreturn void forward(struct isolated *isolated, int channel, pid_t monitor)
{
	char byte;
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
	for (int i = 0; i <= STDERR_FILENO; i++)
		dup2(nothing, i);
	setsid(); /* the task's stop signal must not end it */
	prctl(PR_SET_NAME, "clusterd-net");
	launch_raise_files();
	if (recv(channel, &byte, 1, 0) != 1)
		_exit(1);
	if (!relay_init(channel))
		isolated_fail(isolated, errno, "cannot create a descriptor");
	forwarder_open(isolated);
	pid_t pasta = start_pasta(isolated, monitor);
	sigaction(SIGCHLD, &(struct sigaction){.sa_handler = end_with_pasta, .sa_flags = SA_NOCLDSTOP}, NULL);
	close(isolated->report);
	send(channel, "", 1, MSG_NOSIGNAL);
	forwarder_run();
	if (pasta != 0)
		kill(pasta, SIGKILL);
	_exit(0);
}

static int set_address(int any, unsigned long what, const char *text)
{
	struct ifreq request = {.ifr_name = "lo:1"};
	struct address address;
	address_parse(text, &address);
	request.ifr_addr = address.any;
	return ioctl(any, what, &request);
}

/* Any user may listen on any port there, as images expect. */
static int prepare_network(void)
{
	struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP | IFF_LOOPBACK | IFF_RUNNING};
	int any = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	int setting = open("/proc/sys/net/ipv4/ip_unprivileged_port_start", O_WRONLY | O_CLOEXEC);
	if (any < 0 || setting < 0 || ioctl(any, SIOCSIFFLAGS, &loopback) != 0 || write(setting, "0", 1) != 1)
		return -1;
	if (set_address(any, SIOCSIFADDR, FORWARDED_HOST ":1") != 0 ||
	    set_address(any, SIOCSIFNETMASK, "255.255.255.255:1") != 0)
		return -1;
	close(any);
	return close(setting);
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

int network_start(struct isolated *isolated)
{
	int pair[2];
	ssize_t size;
	pid_t monitor = getpid();
	pid_t between = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0 ? fork() : -1;
	if (between < 0)
		isolated_fail(isolated, errno, "cannot start the forwarder");
	if (between == 0) {
		close(pair[0]);
		pid_t pid = fork();
		if (pid == 0)
			forward(isolated, pair[1], monitor);
		_exit(0);
	}
	close(pair[1]);
	waitpid(between, NULL, 0);
	const char *restriction = namespaces_restriction();
	if (namespaces_enter(CLONE_NEWNET) != 0 || prepare_network() != 0)
		isolated_fail(isolated, errno, "%s", restriction != NULL ? restriction : "cannot create a network");
	send(pair[0], "", 1, MSG_NOSIGNAL);
	while ((size = serve(pair[0])) > 1)
		continue;
	if (size != 1) /* if it has reported a reason, that comes first */
		isolated_fail(isolated, 0, "the forwarder has exited");
	return pair[0];
}

bool network_serve(int forwarder)
{
	return serve(forwarder) > 0;
}

void network_finish(int forwarder)
{
	shutdown(forwarder, SHUT_WR);
	poll(&(struct pollfd){.fd = forwarder}, 1, FINISH_MS);
}
