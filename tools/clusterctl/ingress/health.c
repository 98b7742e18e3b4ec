/* Decides whether the health URL fails. A node tries to connect to the routed tasks only when there is reason for doubt:
 *
 * - Without a leader, its table cannot change, and it is cut off if one of the tasks accepts no connection.
 * - While any node has a problem with its tunnel, all nodes store which tasks they miss, and compare that. A node is cut
 *   off if another misses fewer, or as many while more nodes agree with it. So the best nodes always stay in service. */
#include "ingress.h"

#include "base/memory.h"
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
		_exit(EXIT_DONE);
	}
	if (health->prober < 0)
		munmap(shared, sizeof *health->missed);
}

static bool any_tunnel_fails(struct context *context)
{
	struct buffer state = BUFFER_EMPTY;
	struct reply reply;
	bool fails = false;
	if (try_ask(context, REQUEST(members, Members, NO_FIELDS), &reply) != 0)
		return false;
	JSON_EACH (member, reply.payload)
		fails = fails || (json_is(json_get(member, "state"), "alive") &&
		                  strstr(json_get_text(member, "network", &state), "problem") != NULL);
	reply_finish(&reply);
	buffer_finish(&state);
	return fails;
}

/* An empty value deletes the node's key. Returns whether the cluster has the value. */
static bool publish(struct ingress_health *health, struct context *context, const char *value)
{
	if (health->has_published && strcmp(health->published, value) == 0)
		return true;
	char *key = mem_format(MISSED_KEY "%s", getenv("CLUSTERD_NODE"));
	int code = client_ask(context->client,
	                      value[0] != '\0' ? REQUEST(put, Put, .key = key)
	                                       : REQUEST(delete_key, DeleteKey, .key = key),
	                      slice_of(value), NULL, &context->error);
	mem_free(key);
	snprintf(health->published, sizeof health->published, "%s", value);
	return health->has_published = code == 0 || code == ERR_NOT_FOUND;
}

/* Only live nodes with an ingress count, because the others may have left a key behind. */
static bool is_outranked(struct ingress_health *health, struct context *context, struct missed_tasks missed)
{
	static const char sql[] =
		"WITH report AS (SELECT key, CAST(value AS INTEGER) AS missed,"
		" count(*) OVER (PARTITION BY value) AS alike FROM kv WHERE key IN (SELECT ?1 || n.name FROM job AS j"
		"  JOIN allocation AS a ON a.job = j.id JOIN node AS n ON n.id = a.node"
		"  WHERE j.name = ?3 AND a.finished_ms IS NULL AND a.state = 'running' AND n.state = 'alive'))"
		" SELECT count(*) FROM report AS own, report AS other"
		" WHERE own.key = ?1 || ?2 AND (other.missed, own.alike) < (own.missed, other.alike)";
	const char *const parameters[] = {MISSED_KEY, getenv("CLUSTERD_NODE"), INGRESS_JOB};
	char value[sizeof health->published];
	struct reply reply;
	snprintf(value, sizeof value, "%llu %llx", missed.count, missed.hash);
	if (!publish(health, context, value) || missed.count == 0 ||
	    try_ask(context, QUERY(sql, parameters, 3), &reply) != 0)
		return false;
	bool outranked = json_number(json_at(json_at(reply.payload, 0), 0)) > 0;
	reply_finish(&reply);
	return outranked;
}

static void take_result(struct ingress_health *health, struct context *context, msec now)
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
	if (!health->compares || !is_outranked(health, context, missed))
		health->equal_at = now;
	health->cut_off = now >= health->equal_at + OUTRANKED_MS;
}

void health_review(struct ingress_health *health, struct ingress_task *task)
{
	struct reply reply;
	msec now = client_clock(task->context->client);
	if (health->prober > 0 && waitpid(health->prober, NULL, WNOHANG) == health->prober)
		take_result(health, task->context, now);
	if (now < health->reviewed_at + REVIEW_MS)
		return;
	health->reviewed_at = now;
	if (try_ask(task->context, REQUEST(status, Status, NO_FIELDS), &reply) == 0) {
		if (json_get_bool(reply.payload, "ready"))
			health->led_at = now;
		reply_finish(&reply);
	}
	health->leaderless = now >= health->led_at + LEADERLESS_MS;
	if (health->led_at == now && !(health->compares = any_tunnel_fails(task->context)))
		publish(health, task->context, "");
	if (!health->compares)
		health->equal_at = now;
	health->cut_off = health->cut_off && (health->leaderless || health->compares);
	if ((health->leaderless || (health->compares && health->led_at == now)) && health->prober <= 0)
		start_prober(health, &task->table);
}
