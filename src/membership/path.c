/* See path.h. */
#include "membership/path.h"

#include <assert.h>
#include <stddef.h>

#define RETRANSMIT_MS 500 /* added to two election timeouts, so that TCP can repeat a packet twice */
#define IDLE_TICKS_MIN 2
#define PROBES_PER_SECOND 10 /* of one node, to all members together */
#define EAGER_TICKS 8        /* a silence begins with an attempt in each of this many ticks */
#define LARGE_PROBE_TICKS 20
#define LARGE_PROBE_SIZE 1500
#define RETRY_TICKS 4
#define FAILED_RETRY_TICKS 20
#define DIRECT_RETRY_TICKS 12

void paths_init(struct paths *paths, msec election_timeout)
{
	*paths = (struct paths){.silence_ticks = (uint32_t)((2 * election_timeout + RETRANSMIT_MS) / PATH_TICK_MS)};
	TAILQ_INIT(&paths->all);
}

void path_add(struct paths *paths, struct path *path, uint64_t id)
{
	*path = (struct path){.id = id};
	TAILQ_INSERT_TAIL(&paths->all, path, entry);
	paths->count++;
}

void path_remove(struct paths *paths, struct path *path)
{
	assert(paths->count > 0);
	TAILQ_REMOVE(&paths->all, path, entry);
	paths->count--;
}

void path_sent(struct path *path)
{
	if (path->waiting)
		return;
	path->waiting = true;
	path->ticks = 0;
}

void path_opened(struct path *path, uint64_t relay)
{
	assert(relay != path->id);
	path->connected = true;
	path->state.relay = relay;
	path->age = 0;
	path_sent(path);
}

void path_closed(struct path *path)
{
	path->connected = false;
	path_sent(path);
}

void path_acknowledged(struct path *path, uint32_t bits)
{
	assert(path->connected);
	path->state.silent_back = (bits & PATH_ACK_SILENT_BACK) != 0;
	path->state.dialed_back = (bits & PATH_ACK_DIALED_BACK) != 0;
	if ((bits & PATH_ACK_PROGRESS) == 0)
		return;
	path->waiting = path->state.silent = false;
	path->ticks = 0;
}

uint32_t path_acknowledgement(const struct path *path, bool progress)
{
	return (progress ? PATH_ACK_PROGRESS : 0u) | (path != NULL && path->state.silent ? PATH_ACK_SILENT_BACK : 0u) |
	       (path != NULL && path->state.relay == PATH_DIAL_BACK ? PATH_ACK_DIALED_BACK : 0u);
}

bool path_is_relayed(const struct path *path)
{
	return path->connected && !path->state.silent && path->state.relay != 0;
}

bool path_accepts_relayed(const struct path *path)
{
	return (path->member.live || path->connected) && !path->state.silent &&
	       (path->state.relay == 0 || path->state.relay == PATH_DIAL_BACK);
}

bool path_needs_dial_back(const struct path *path)
{
	return path->member.may_dial_back &&
	       (path->member.indirect || (path->state.relay == PATH_DIAL_BACK && !path->state.silent));
}

/* The servers that this node reaches directly take turns, in the order of their ids. */
static uint64_t next_relay(const struct paths *paths, struct path *path)
{
	const struct path *other;
	uint64_t next = 0;
	TAILQ_FOREACH (other, &paths->all, entry) {
		bool suits = other->member.server && other->connected && path_accepts_relayed(other);
		if (suits && (next == 0 || other->id - path->last_relay - 1 < next - path->last_relay - 1))
			next = other->id;
	}
	return path->last_relay = next;
}

uint64_t path_route(const struct paths *paths, struct path *path)
{
	if (path_needs_dial_back(path))
		return PATH_DIAL_BACK;
	return path->member.indirect ? next_relay(paths, path) : 0;
}

struct path_actions path_tick(const struct paths *paths, struct path *path)
{
	struct path_actions actions = {0};
	uint32_t idle_ticks = paths->count * (1000 / PATH_TICK_MS) / PROBES_PER_SECOND;
	path->ticks++;
	path->age++;
	bool is_idle = !path->waiting && path->ticks >= IDLE_TICKS_MIN && path->ticks >= idle_ticks;
	/* Heartbeats are small, so a busy connection needs a large probe too. */
	if (path->connected && !path->state.silent)
		actions.probe = path->age % LARGE_PROBE_TICKS == 0 ? LARGE_PROBE_SIZE : is_idle;
	if (actions.probe != 0 && !path->waiting) {
		path->waiting = true;
		path->ticks = 1;
	}
	path->state.silent = path->waiting && path->ticks > paths->silence_ticks;
	if (path->state.silent) {
		uint32_t ticks = path->ticks - paths->silence_ticks;
		bool tries = ticks <= EAGER_TICKS || ticks % RETRY_TICKS == 0;
		actions.try_direct = tries && (path->connected ||
		                               path->member.indirect); /* otherwise it is being dialed anyway */
		actions.try_dial_back = tries;
		/* Gossip may take the member for failed only because of this path, if UDP is blocked too. */
		bool rests = !path->member.live && ticks > EAGER_TICKS && ticks % FAILED_RETRY_TICKS != 0;
		actions.try_relay = tries && !rests ? next_relay(paths, path) : 0;
	} else if (path_is_relayed(path)) {
		actions.try_direct = path->age % DIRECT_RETRY_TICKS == 0;
		actions.try_dial_back = actions.try_direct && path->state.relay != PATH_DIAL_BACK;
	}
	actions.try_direct &= !path->member.never_direct;
	actions.try_dial_back &= path->member.may_dial_back;
	return actions;
}

static int cost(uint64_t relay)
{
	return relay == 0 ? 0 : relay == PATH_DIAL_BACK ? 1 : 2;
}

bool path_prefers(const struct path *path, uint64_t relay)
{
	return path->state.silent || cost(relay) < cost(path->state.relay);
}

bool path_take_change(struct path *path)
{
	struct path_state before = path->reported;
	path->reported = path->state;
	return before.silent != path->state.silent || before.silent_back != path->state.silent_back ||
	       before.relay != path->state.relay || before.dialed_back != path->state.dialed_back;
}
