/* Probes a node, and searches for another if it cannot serve; see failover.h. */
#include "client/failover.h"

#include "base/json.h"
#include "wire/probe.h"

#define PROBE_MS 900 /* a little less than the silence after which link.c would send one too */
#define FAULT_PROBE_MS 400
#define SETTLE_MS 2000

static bool says_unavailable(const struct frame *frame, struct slice *ret_reason)
{
	*ret_reason = probe_member(frame->payload, PROBE_UNAVAILABLE);
	return json_kind(*ret_reason) == JSON_STRING;
}

/* Any node that answers is better than no connection. */
static bool is_better(void *context, const struct frame *response)
{
	const struct failover *failover = context;
	struct slice reason;
	return !link_is_open(failover->link) ||
	       (failover->need == NEED_CLUSTER && !says_unavailable(response, &reason));
}

static void found(void *context, struct link *take_link)
{
	struct failover *failover = context;
	failover->handler->move(failover->context, take_link);
}

static void search_others(void *context)
{
	struct failover *failover = context;
	search_start(&failover->search, failover->link, true);
}

/* With one address, the probes that link.c sends after silence are enough to learn of a fault. */
static bool wants_probes(const struct failover *failover)
{
	if (failover->need == NEED_NOTHING || !link_is_open(failover->link))
		return false;
	return failover->fault.code != 0 || failover->need == NEED_CLUSTER;
}

static void schedule_probe(struct failover *failover)
{
	if (failover->timer.place == 0 && wants_probes(failover))
		timers_set(&failover->search.base->timers, &failover->timer, failover->next_probe);
}

static void probe(void *context)
{
	struct failover *failover = context;
	if (!wants_probes(failover))
		return;
	link_probe(failover->link);
	failover->next_probe = MSEC_NEVER; /* until it is answered */
}

bool failover_take_frame(struct failover *failover, const struct frame *frame)
{
	struct slice reason;
	msec now = failover->search.base->now;
	if (frame->stream != LINK_PROBE_STREAM)
		return false;
	if (says_unavailable(frame, &reason)) {
		error_set(&failover->fault, ERR_NOT_LEADER, "the node at %s cannot serve: %.*s",
		          link_address(failover->link), (int)reason.size - 2, reason.data + 1);
		if (failover->need == NEED_CLUSTER)
			search_others(failover);
	} else {
		failover->fault.code = 0;
		search_stop(&failover->search);
	}
	failover->next_probe = now + (failover->fault.code != 0 ? FAULT_PROBE_MS : PROBE_MS);
	schedule_probe(failover);
	if (!failover->settled && (failover->fault.code == 0 || now >= failover->opened_at + SETTLE_MS)) {
		failover->settled = true;
		if (failover->handler->settled != NULL)
			failover->handler->settled(failover->context);
	}
	return true;
}

void failover_set_need(struct failover *failover, enum failover_need need)
{
	failover->need = need;
	schedule_probe(failover);
}

void failover_watch(struct failover *failover, struct link *link)
{
	struct link_base *base = failover->search.base;
	failover_finish(failover);
	failover->link = link;
	failover->opened_at = failover->next_probe = base->now;
	failover->settled = base->address_count == 1;
	link_when_slow(link, search_others, failover);
	schedule_probe(failover);
}

void failover_init(struct failover *failover, struct link_base *base, Clusterd__Wire__Role role,
                   const struct failover_handler *handler, void *context)
{
	static const struct search_handler search_handler = {link_probe, is_better, found};
	*failover = (struct failover){
		.handler = handler,
		.context = context,
		.search = {.base = base, .role = role, .handler = &search_handler, .context = failover},
		.timer = {.call = probe, .context = failover},
	};
}

void failover_finish(struct failover *failover)
{
	search_stop(&failover->search);
	timers_set(&failover->search.base->timers, &failover->timer, MSEC_NEVER);
}
