/* Connects the network of a sandbox to other machines through slirp4netns. The forwarder passes Ethernet frames between
 * a tap device in the sandbox and a Unix socket of slirp4netns, which therefore needs no privileges and never enters
 * the sandbox. frames.h says what changes on the way. */
#include "sandbox/forwarder.h"
#include "sandbox/frames.h"
#include "sandbox/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define SOCKET_NAME "slirp"
#define FRAME_MAX 65600
#define NOBODY 65534
#define CONNECT_POLL_US 2000

static struct hook tap;
static struct hook slirp;
static uint8_t outgoing[FRAME_MAX];
static size_t outgoing_size; /* not 0: slirp4netns has no room for it yet, and the tap device is not read */

static void send_outgoing(void)
{
	if (outgoing_size != 0 && (send(slirp.socket, outgoing, outgoing_size, MSG_NOSIGNAL) >= 0 || errno != EAGAIN))
		outgoing_size = 0;
	relay_hook(&tap, outgoing_size == 0 ? EPOLLIN : 0);
	relay_hook(&slirp, outgoing_size == 0 ? EPOLLIN : EPOLLIN | EPOLLOUT);
}

static void on_tap(struct hook *hook)
{
	ssize_t size = read(hook->socket, outgoing, sizeof outgoing);
	outgoing_size = size > 0 ? (size_t)size : 0;
	frame_exchange_addresses(outgoing, outgoing_size);
	send_outgoing();
}

static void on_slirp(struct hook *hook)
{
	static uint8_t frame[FRAME_MAX];
	ssize_t size = recv(hook->socket, frame, sizeof frame, 0);
	if (size == 0)
		_exit(1); /* as when slirp4netns exits */
	if (size > 0)
		frame_exchange_addresses(frame, (size_t)size);
	if (size > 0 && write(tap.socket, frame, (size_t)size) < 0 && errno == EBADFD)
		_exit(1);
	send_outgoing();
}

static _Noreturn void execute(const struct isolated *isolated, const char *program, int directory)
{
	const char *const argv[] = {program,
	                            "--target-type=bess",
	                            "--cidr=" NETWORK_RANGE,
	                            "--mtu=" TAP_MTU_TEXT,
	                            "--disable-dns",
	                            "--enable-seccomp",
	                            SOCKET_NAME,
	                            NULL};
	char *env[] = {isolated->launch->env[0], NULL}; /* the mark for process/strays.c */
	const struct account nobody = {.switches = true, .uid = NOBODY, .gid = NOBODY};
	pid_t parent = getppid();
	if (fchdir(directory) != 0 || (geteuid() == 0 && account_confine(&nobody) != 0))
		_exit(127);
	ambient_capabilities_drop();
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() == parent)
		execve(program, (char *const *)argv, env);
	_exit(127);
}

pid_t slirp_start(struct isolated *isolated, const char *program, int take_tap)
{
	struct address address = {.local = {.sun_family = AF_UNIX}, .size = sizeof address.local};
	/* It lies beside the working directory, where no other user can reach it. */
	const char *path = path_join(&isolated->arena, path_parent(&isolated->arena, isolated->directory), "network");
	int directory = mkdir(path, 0700) == 0 ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (directory < 0 || (geteuid() == 0 && fchown(directory, NOBODY, NOBODY) != 0))
		isolated_fail(isolated, errno, "cannot create %s", path);
	int messages;
	pid_t pid = uplink_fork(isolated, &messages);
	if (pid == 0)
		execute(isolated, program, directory);
	snprintf(address.local.sun_path, sizeof address.local.sun_path, "/proc/self/fd/%d/" SOCKET_NAME, directory);
	slirp = (struct hook){.socket = relay_socket(HOST, AF_UNIX, SOCK_SEQPACKET, 0), .ready = on_slirp};
	while (connect(slirp.socket, &address.any, address.size) != 0) {
		if (waitpid(pid, NULL, WNOHANG) != 0 || (!relay_has_monitor() && kill(pid, SIGKILL) == 0))
			uplink_fail(isolated, "slirp4netns", messages);
		usleep(CONNECT_POLL_US);
	}
	unlinkat(directory, SOCKET_NAME, 0);
	rmdir(path);
	close(directory);
	close(messages);
	tap = (struct hook){.socket = take_tap, .ready = on_tap};
	send_outgoing();
	return pid;
}
