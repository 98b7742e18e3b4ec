/* Tracks which waiting subscribers have yet to connect; see audience.h. */
#include "client/streams/audience.h"

#include "base/memory.h"

static size_t find(const struct audience *audience, uint64_t subscriber)
{
	size_t i = 0;
	while (i < audience->count && audience->subscribers[i] != subscriber)
		i++;
	return i;
}

static void add(struct audience *audience, uint64_t subscriber)
{
	if (find(audience, subscriber) < audience->count)
		return;
	mem_grow(audience->subscribers, audience->capacity, audience->count + 1);
	audience->subscribers[audience->count++] = subscriber;
}

void audience_init(struct audience *audience, struct backlog *backlog)
{
	*audience = (struct audience){.backlog = backlog};
	backlog_join(backlog, &audience->cursor, 0);
}

void audience_finish(struct audience *audience)
{
	if (audience->backlog != NULL)
		backlog_leave(audience->backlog, &audience->cursor);
	mem_free(audience->subscribers);
	*audience = (struct audience){0};
}

void audience_name(struct audience *audience, const uint64_t *subscribers, size_t count)
{
	if (audience->backlog == NULL || audience->named)
		return;
	struct audience early = *audience;
	audience->named = true;
	audience->subscribers = NULL;
	audience->count = audience->capacity = 0;
	for (size_t i = 0; i < count; i++) {
		if (find(&early, subscribers[i]) == early.count)
			add(audience, subscribers[i]);
	}
	mem_free(early.subscribers);
	if (audience->count == 0)
		audience_finish(audience);
}

bool audience_expects(const struct audience *audience, uint64_t subscriber)
{
	return audience->backlog != NULL && (!audience->named || find(audience, subscriber) < audience->count);
}

void audience_arrived(struct audience *audience, uint64_t subscriber)
{
	if (!audience_expects(audience, subscriber))
		return;
	if (!audience->named) {
		add(audience, subscriber);
		return;
	}
	size_t i = find(audience, subscriber);
	audience->subscribers[i] = audience->subscribers[--audience->count];
	if (audience->count == 0)
		audience_finish(audience);
}
