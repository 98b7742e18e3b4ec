/* See port_probes.h. All addresses of a name are dialed at once, and the first answer counts. */
#include "daemon/port_probes.h"

#include "base/memory.h"

#include <errno.h>
#include <sys/queue.h>
#include <unistd.h>

#define SILENCE_MS 1400 /* TCP repeats its first packet after a second */

struct attempt {
	struct probe *probe;
	int socket;
	struct loop_watch *watch;
};

struct probe {
	struct port_probes *probes;
	uint64_t member;
	char *address;
	enum port_answer answer;
	struct attempt attempts[ADDRESS_CHOICES];
	size_t count;
	struct loop_timer *timer;
	LIST_ENTRY(probe) link;
};

struct port_probes {
	struct loop *loop;
	struct node *node;
	struct resolver *resolver;
	LIST_HEAD(, probe) running;
};

static void probe_destroy(struct probe *probe)
{
	LIST_REMOVE(probe, link);
	for (size_t i = 0; i < probe->count; i++) {
		loop_watch_destroy(probe->attempts[i].watch);
		close(probe->attempts[i].socket);
	}
	loop_timer_destroy(probe->timer);
	mem_free(probe->address);
	mem_free(probe);
}

static void report(void *context)
{
	struct probe *probe = context;
	if (probe->answer == PORT_SILENT)
		resolver_expire(probe->probes->resolver, probe->address);
	node_port_probed(probe->probes->node, probe->member, probe->answer);
	probe_destroy(probe);
}

/* Any other error, such as "no route to host", does not come from the machine itself. */
static void take_result(struct probe *probe, int code)
{
	if (code != 0 && code != ECONNREFUSED)
		return;
	probe->answer = code == 0 ? PORT_OPEN : PORT_REFUSED;
	loop_timer_set(probe->timer, loop_now(probe->probes->loop));
}

static void attempt_ended(void *context, bool readable, bool writable)
{
	struct attempt *attempt = context;
	int code = 0;
	socklen_t size = sizeof code;
	(void)readable;
	(void)writable;
	loop_watch_set(attempt->watch, false, false);
	if (getsockopt(attempt->socket, SOL_SOCKET, SO_ERROR, &code, &size) == 0)
		take_result(attempt->probe, code);
}

static void dial(struct probe *probe, const struct address *address)
{
	int descriptor = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (descriptor < 0)
		return;
	struct attempt *attempt = &probe->attempts[probe->count++];
	*attempt = (struct attempt){probe, descriptor,
	                            loop_watch_create(probe->probes->loop, descriptor, attempt_ended, attempt)};
	int code = connect(descriptor, &address->any, address->size) == 0 ? 0 : errno;
	loop_watch_set(attempt->watch, false, code == EINPROGRESS);
	take_result(probe, code);
}

void port_probes_start(struct port_probes *probes, uint64_t member, const char *address)
{
	struct address addresses[ADDRESS_CHOICES];
	struct error error = {0};
	struct probe *probe;
	size_t count;
	LIST_FOREACH (probe, &probes->running, link) {
		if (probe->member == member)
			return;
	}
	if (resolver_find(probes->resolver, address, addresses, &count, &error) != 1)
		return;
	probe = mem_alloc(sizeof *probe);
	*probe = (struct probe){
		.probes = probes, .member = member, .address = mem_string(address), .answer = PORT_SILENT};
	LIST_INSERT_HEAD(&probes->running, probe, link);
	probe->timer = loop_timer_create(probes->loop, report, probe);
	loop_timer_set(probe->timer, loop_now(probes->loop) + SILENCE_MS);
	for (size_t i = 0; i < count; i++)
		dial(probe, &addresses[i]);
	if (probe->count == 0)
		probe_destroy(probe);
}

struct port_probes *port_probes_create(struct loop *loop, struct resolver *resolver, struct node *node)
{
	struct port_probes *probes = mem_alloc(sizeof *probes);
	*probes = (struct port_probes){.loop = loop, .node = node, .resolver = resolver};
	return probes;
}

void port_probes_destroy(struct port_probes *probes)
{
	if (probes == NULL)
		return;
	for (struct probe *probe = LIST_FIRST(&probes->running), *next; probe != NULL; probe = next) {
		next = LIST_NEXT(probe, link);
		probe_destroy(probe);
	}
	mem_free(probes);
}
