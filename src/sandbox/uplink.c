/* Chooses and starts the program that connects the network of a sandbox with other machines.
 *
 * pasta is faster, but its older releases repeat data after a half-close, and let a connection to a closed port hang.
 * They are used only if slirp4netns is missing. */
#include "sandbox/forwarder.h"
#include "sandbox/frames.h"
#include "sandbox/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <net/route.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define TUN_DEVICE "/dev/net/tun"
#define TAP_NAME "eth0"
#define RELIABLE_PASTA_YEAR "2025"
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

/* Its releases are named after their dates, as in "pasta 2025_01_21.4f2c8e7" or "pasta 0.0~git20250503.587980c-2". */
static bool is_reliable(const char *pasta)
{
	char text[256];
	const char *date = program_output(pasta, "--version", text, sizeof text) ? strtok(text, "\n") : NULL;
	date = date != NULL ? strstr(date, "20") : NULL;
	return date != NULL && strspn(date, "0123456789") >= 4 && strncmp(date, RELIABLE_PASTA_YEAR, 4) >= 0;
}

/* The socket that slirp.c uses came with version 1.2. */
static bool has_socket(const char *slirp)
{
	char help[8192];
	return program_output(slirp, "--help", help, sizeof help) && strstr(help, "--target-type") != NULL;
}

struct uplink uplink_choose(struct isolated *isolated)
{
	char interface[IF_NAMESIZE];
	/* Without a route there is only the host's loopback to reach, which pasta cannot do and no task must have. */
	bool needed = find_route(getpid(), interface) != NO_ROUTE;
	const char *pasta = needed ? host_find_program(isolated, "pasta") : NULL;
	const char *slirp = host_find_program(isolated, "slirp4netns");
	if (access(TUN_DEVICE, R_OK | W_OK) != 0) {
		if (needed)
			isolated_fail(isolated, errno, "a port with `to` needs access to " TUN_DEVICE);
		return (struct uplink){UPLINK_NONE, NULL};
	}
	if (pasta != NULL && is_reliable(pasta))
		return (struct uplink){UPLINK_PASTA, pasta};
	if (slirp != NULL && has_socket(slirp))
		return (struct uplink){UPLINK_SLIRP, slirp};
	if (needed && pasta == NULL)
		isolated_fail(
			isolated, 0,
			"a port with `to` needs slirp4netns 1.2 or pasta on the daemon's PATH; install the package "
			"slirp4netns or passt");
	if (needed)
		dprintf(STDERR_FILENO, "clusterd: warning: this node's pasta is older than " RELIABLE_PASTA_YEAR
		                       " and may corrupt outgoing connections; install the package slirp4netns\n");
	return (struct uplink){needed ? UPLINK_PASTA : UPLINK_NONE, pasta};
}

const char *isolation_uplink_obstacle(const char **ret_package)
{
	*ret_package = NULL;
	if (!(launch_finds("pasta") && is_reliable("pasta")) &&
	    !(launch_finds("slirp4netns") && has_socket("slirp4netns"))) {
		*ret_package = "slirp4netns";
		return "it needs slirp4netns 1.2, or a pasta of " RELIABLE_PASTA_YEAR " or later, on the daemon's PATH";
	}
	return access(TUN_DEVICE, R_OK | W_OK) != 0 ? "the daemon has no access to " TUN_DEVICE : NULL;
}

/* ---- In the sandbox's network ---- */

static struct sockaddr parsed(const char *text)
{
	struct address address;
	address_parse(text, &address);
	return address.any;
}

static bool control(unsigned long what, const void *request)
{
	int any = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return any >= 0 && ioctl(any, what, request) == 0 && close(any) == 0;
}

static bool set_interface(const char *name, unsigned long what, struct ifreq request)
{
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	return control(what, &request);
}

bool interface_configure(const char *name, const char *address, const char *mask)
{
	return set_interface(name, SIOCSIFADDR, (struct ifreq){.ifr_addr = parsed(address)}) &&
	       set_interface(name, SIOCSIFNETMASK, (struct ifreq){.ifr_addr = parsed(mask)}) &&
	       set_interface(name, SIOCSIFFLAGS, (struct ifreq){.ifr_flags = IFF_UP | IFF_RUNNING});
}

int uplink_prepare(const struct isolated *isolated, struct uplink uplink)
{
	if (uplink.kind != UPLINK_SLIRP)
		return -1;
	const struct rtentry route = {.rt_dst = parsed("0.0.0.0:1"),
	                              .rt_genmask = parsed("0.0.0.0:1"),
	                              .rt_gateway = parsed(NETWORK_GATEWAY ":1"),
	                              .rt_flags = RTF_UP | RTF_GATEWAY};
	int tap = open(TUN_DEVICE, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (tap < 0 ||
	    ioctl(tap, TUNSETIFF, &(struct ifreq){.ifr_name = TAP_NAME, .ifr_flags = IFF_TAP | IFF_NO_PI}) != 0)
		isolated_fail(isolated, errno, "cannot create the task's network interface");
	file_write_text("/proc/sys/net/ipv6/conf/" TAP_NAME "/disable_ipv6",
	                "1"); /* it would keep looking for a router */
	if (!set_interface(TAP_NAME, SIOCSIFMTU, (struct ifreq){.ifr_mtu = TAP_MTU}) ||
	    !interface_configure(TAP_NAME, NETWORK_OWN_ADDRESS ":1", "255.255.255.0:1") || !control(SIOCADDRT, &route))
		isolated_fail(isolated, errno, "cannot configure the task's network interface");
	return tap;
}

/* ---- In the forwarder ---- */

pid_t uplink_fork(const struct isolated *isolated, int *ret_messages)
{
	*ret_messages = memfd_create("uplink", MFD_CLOEXEC);
	pid_t pid = *ret_messages >= 0 ? fork() : -1;
	if (pid < 0)
		isolated_fail(isolated, errno, "cannot create a process");
	if (pid == 0) {
		dup2(*ret_messages, STDOUT_FILENO);
		dup2(*ret_messages, STDERR_FILENO);
	}
	return pid;
}

void uplink_fail(const struct isolated *isolated, const char *name, int messages)
{
	char text[2048] = "";
	const char *last = "";
	char *rest = pread(messages, text, sizeof text - 1, 0) > 0 ? text : NULL;
	for (const char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
		last = line[0] != '\0' && strstr(line, "syslog") == NULL ? line : last;
	isolated_fail(isolated, 0, "%s cannot connect the task's network: %s", name, last);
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
	words_add(&words, "--address", NETWORK_OWN_ADDRESS, "--netmask", "24", "--gateway", NETWORK_GATEWAY, NULL);
	words_add(&words, "-t", "none", "-u", "none", "-T", "none", "-U", "none", NULL);
	snprintf(target, sizeof target, "%d", (int)monitor);
	if (geteuid() == 0)
		words_add(&words, "--runas", "0", "--no-netns-quit", "--netns", mount_network(isolated, monitor), NULL);
	else
		words_add(&words, target, NULL);
	ambient_capabilities_drop();
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	execve(pasta, words.all, env);
	_exit(127);
}

static pid_t start_pasta(struct isolated *isolated, const char *pasta, pid_t monitor)
{
	char interface[IF_NAMESIZE] = "";
	int messages;
	find_route(getpid(), interface);
	pid_t pid = uplink_fork(isolated, &messages);
	if (pid == 0)
		execute_pasta(isolated, pasta, interface, monitor);
	while (find_route(monitor, interface) != DEFAULT_ROUTE) {
		if (waitpid(pid, NULL, WNOHANG) != 0 || (!relay_has_monitor() && kill(pid, SIGKILL) == 0))
			uplink_fail(isolated, "pasta", messages);
		usleep(ROUTE_POLL_US);
	}
	close(messages);
	return pid;
}

pid_t uplink_start(struct isolated *isolated, struct uplink uplink, pid_t monitor, int take_tap)
{
	if (uplink.kind == UPLINK_SLIRP)
		return slirp_start(isolated, uplink.program, take_tap);
	return uplink.kind == UPLINK_PASTA ? start_pasta(isolated, uplink.program, monitor) : 0;
}
