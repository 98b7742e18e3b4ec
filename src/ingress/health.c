/* Decides whether the health URL fails. A node tries to connect to the routed tasks only when there is reason for doubt:
 *
 * - Without a leader, its table cannot change, and it is cut off if one of the tasks accepts no connection.
 * - While any node has a problem with its tunnel, all nodes store which tasks they miss, and compare that. A node is cut
 *   off if another misses fewer, or as many while more nodes agree with it. So the best nodes always stay in service. */
#include "ingress/ingress.h"

#include "base/memory.h"
#include "queries/ingress.h"
#include "overlay/protocol.h"

#include <netdb.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <xxhash.h>

#define REVIEW_MS 2000
#define LEADERLESS_MS 10000                   /* an election must not take all nodes out of service */
#define CONNECT_S 3                           /* as for Caddy */
#define OUTRANKED_MS 5000                     /* the nodes do not try at the same moment */
#define MISSED_KEY "clusterd/ingress/missed/" /* and a node; its value is "COUNT HASH" */

/* In memory that is shared with the prober. */
struct missed_tasks {
	unsigned long long count, hash;
};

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
static void find_missed(const struct ingress_table *table, bool one_is_enough, struct missed_tasks *missed)
{
	sigset_t all;
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	setfsgid(INGRESS_GROUP);
	for (const struct ingress_upstreams *list = table->upstreams; list != NULL; list = list->hh.next) {
		for (size_t i = 0; i < list->count && !(one_is_enough && missed->count > 0); i++) {
			if (accepts(list->addresses[i]))
				continue;
			missed->count++;
			missed->hash += XXH3_64bits(list->addresses[i], strlen(list->addresses[i]));
		}
	}
}

static void start_prober(struct ingress_health *health, const struct ingress_table *table)
{
	void *shared = mmap(NULL, sizeof *health->missed, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED)
		return;
	health->missed = shared;
	health->probes_leaderless = health->leaderless;
	if ((health->prober = fork()) == 0) {
		find_missed(table, health->leaderless, health->missed);
		_exit(EXIT_SUCCESS);
	}
	if (health->prober < 0)
		munmap(shared, sizeof *health->missed);
}

static bool any_tunnel_fails(struct ingress_node *node)
{
	struct buffer state = BUFFER_EMPTY;
	bool fails = false;
	if (ingress_ask(node, REQUEST(members, Members, NO_FIELDS)) != 0)
		return false;
	JSON_EACH (member, node->response)
		fails = fails || (json_is(json_get(member, "state"), "alive") &&
		                  strstr(json_get_text(member, "network", &state), "problem") != NULL);
	buffer_finish(&state);
	return fails;
}

/* An empty value deletes the node's key. Returns whether the cluster has the value. */
static bool publish(struct ingress_health *health, struct ingress_node *node, const char *value)
{
	if (health->has_published && strcmp(health->published, value) == 0)
		return true;
	char *key = mem_format(MISSED_KEY "%s", getenv("CLUSTERD_NODE"));
	int code = node->send(
		node, value[0] != '\0' ? REQUEST(put, Put, .key = key) : REQUEST(delete_key, DeleteKey, .key = key),
		slice_of(value));
	mem_free(key);
	snprintf(health->published, sizeof health->published, "%s", value);
	return health->has_published = code == 0 || code == ERR_NOT_FOUND;
}

static bool is_outranked(struct ingress_health *health, struct ingress_node *node, struct missed_tasks missed)
{
	char value[sizeof health->published];
	snprintf(value, sizeof value, "%llu %llx", missed.count, missed.hash);
	return publish(health, node, value) && missed.count != 0 &&
	       ingress_ask(node, SQL(INGRESS_BETTER_NODES, MISSED_KEY, getenv("CLUSTERD_NODE"), INGRESS_JOB)) == 0 &&
	       json_number(ingress_cell(node, 0)) > 0;
}

static void take_result(struct ingress_health *health, struct ingress_node *node, msec now)
{
	const struct missed_tasks missed = *health->missed;
	munmap(health->missed, sizeof missed);
	health->prober = 0;
	if (health->probes_leaderless != health->leaderless)
		return;
	if (health->leaderless) {
		health->cut_off = missed.count > 0;
		return;
	}
	if (!health->compares || !is_outranked(health, node, missed))
		health->equal_at = now;
	health->cut_off = now >= health->equal_at + OUTRANKED_MS;
}

void health_review(struct ingress_health *health, struct ingress_task *task)
{
	msec now = loop_now(task->node->loop);
	if (health->prober > 0 && waitpid(health->prober, NULL, WNOHANG) == health->prober)
		take_result(health, task->node, now);
	if (now < health->reviewed_at + REVIEW_MS)
		return;
	health->reviewed_at = now;
	if (ingress_ask(task->node, REQUEST(status, Status, NO_FIELDS)) == 0 &&
	    json_get_bool(task->node->response, "ready"))
		health->led_at = now;
	health->leaderless = now >= health->led_at + LEADERLESS_MS;
	if (health->led_at == now && !(health->compares = any_tunnel_fails(task->node)))
		publish(health, task->node, "");
	if (!health->compares)
		health->equal_at = now;
	health->cut_off = health->cut_off && (health->leaderless || health->compares);
	if ((health->leaderless || (health->compares && health->led_at == now)) && health->prober <= 0)
		start_prober(health, &task->table);
}
