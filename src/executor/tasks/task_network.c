/* What differs for a task in a cluster network: how it reaches its node, and how its health check reaches it. */
#include "executor/tasks/allocations_internal.h"

#include "overlay/ipv4.h"
#include "overlay/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

struct slice task_network_node_address(const Clusterd__Wire__TaskOrder *order, const char *address, struct arena *arena)
{
	uint32_t number = 0;
	const char *scheme = strstr(address, "://");
	const char *host = scheme != NULL ? scheme + strlen("://") : address;
	const struct slice name = {host, strcspn(host, ":")};
	if (!task_in_cluster_network(order) ||
	    !(slice_is(name, "localhost") || (ipv4_parse(name, &number) && ipv4_is_loopback(number))))
		return slice_of(address);
	size_t size = strlen(address) + sizeof ROUTER_HOST;
	char *text = arena_alloc(arena, size);
	snprintf(text, size, "%.*s" ROUTER_HOST "%s", (int)(host - address), address, host + name.size);
	return slice_of(text);
}

/* A socket stays in the namespace in which it was created. Entering one does not block. */
static int socket_in(pid_t pid)
{
	char path[64];
	int made = -1;
	snprintf(path, sizeof path, "/proc/%d/ns/net", (int)pid);
	int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
	int other = own >= 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (other >= 0 && setns(other, CLONE_NEWNET) == 0) {
		made = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		if (setns(own, CLONE_NEWNET) != 0)
			abort(); /* the daemon would open all further sockets in the task's network */
	}
	int failure = errno;
	if (own >= 0)
		close(own);
	if (other >= 0)
		close(other);
	errno = failure;
	return made;
}

/* The interface is missing for a moment if the router was killed. That says nothing about the task's health. */
int task_network_socket(const struct task *task, struct address *ret_address)
{
	struct ifreq interface = {.ifr_name = ROUTER_TASK_INTERFACE};
	int made = socket_in(task->pid);
	address_parse("127.0.0.1:1", ret_address);
	if (made >= 0 && ioctl(made, SIOCGIFADDR, &interface) == 0)
		ret_address->any = interface.ifr_addr;
	return made;
}
