/* Decides whether the health URL fails. While a node has a leader, its table is as good as any other node's. Without one
 * the table cannot change, and the node is cut off if one of the routed tasks in it accepts no connection. */
#include "ingress.h"

#include "base/memory.h"
#include "network/protocol.h"

#include <netdb.h>
#include <signal.h>
#include <sys/fsuid.h>
#include <sys/wait.h>
#include <unistd.h>

#define REVIEW_MS 2000
#define LEADERLESS_MS 10000 /* an election must not take all nodes out of service */
#define CONNECT_S 3         /* as for Caddy */

static bool accepts(const char *address)
{
	const char *port = strrchr(address, ':') + 1;
	bool bracketed = address[0] == '[';
	char *host = mem_format("%.*s", (int)(port - address) - 1 - 2 * bracketed, address + bracketed);
	struct addrinfo *found = NULL;
	bool connected = false;
	if (getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
		found = NULL;
	for (const struct addrinfo *one = found; one != NULL && !connected; one = one->ai_next) {
		int probe = socket(one->ai_family, SOCK_STREAM, 0);
		setsockopt(probe, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){CONNECT_S, 0}, sizeof(struct timeval));
		connected = connect(probe, one->ai_addr, one->ai_addrlen) == 0;
		close(probe);
	}
	if (found != NULL)
		freeaddrinfo(found);
	mem_free(host);
	return connected;
}

/* Runs in a child process, because it blocks, and needs Caddy's group to reach private networks. */
static bool all_accept(const struct ingress_table *table)
{
	sigset_t all;
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	setfsgid(INGRESS_GROUP);
	for (const struct ingress_upstreams *list = table->upstreams; list != NULL; list = list->hh.next) {
		for (size_t i = 0; i < list->count; i++) {
			if (!accepts(list->addresses[i]))
				return false;
		}
	}
	return true;
}

void health_review(struct ingress_health *health, struct ingress_task *task)
{
	struct reply reply;
	int status;
	msec now = client_clock(task->context->client);
	if (health->prober > 0 && waitpid(health->prober, &status, WNOHANG) == health->prober) {
		health->prober = 0;
		health->cut_off = status != 0 && health->leaderless;
	}
	if (now < health->reviewed_at + REVIEW_MS)
		return;
	health->reviewed_at = now;
	if (try_ask(task->context, REQUEST(status, Status, NO_FIELDS), &reply) == 0) {
		if (json_get_bool(reply.payload, "ready"))
			health->led_at = now;
		reply_finish(&reply);
	}
	health->leaderless = now >= health->led_at + LEADERLESS_MS;
	health->cut_off = health->cut_off && health->leaderless;
	if (health->leaderless && health->prober <= 0 && (health->prober = fork()) == 0)
		_exit(all_accept(&task->table) ? EXIT_DONE : EXIT_FAILED);
}
