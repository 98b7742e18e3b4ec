/* Starts the feeds that have waited for their publisher to begin; see first_epoch.h. */
#include "client/streams/first_epoch.h"

#include <assert.h>

void first_epoch_lower(struct clusterd_publisher *publisher, uint64_t epoch)
{
	if (!publisher->has_begun && epoch < publisher->first_epoch)
		publisher->first_epoch = epoch;
}

static void start_with_state(struct clusterd_publisher *publisher, struct feed *feed)
{
	struct backlog_state *state = publisher->state(publisher->state_context);
	assert(state != nullptr); /* No earlier state can be under way. */
	backlog_restart(&publisher->backlog, &feed->cursor, state);
	backlog_state_release(state);
}

/* The old cursor keeps the first messages in the backlog until the new one has joined. */
static void start_at_first_epoch(struct clusterd_publisher *publisher, struct feed *feed)
{
	struct backlog_cursor old = feed->cursor;
	backlog_join(&publisher->backlog, &feed->cursor, publisher->first_epoch);
	backlog_leave(&publisher->backlog, &old);
}

void first_epoch_begin(struct clusterd_publisher *publisher)
{
	struct feed *feed;
	if (publisher->has_begun)
		return;
	publisher->has_begun = true;
	door_refuse_state(publisher->door, false);
	TAILQ_FOREACH (feed, &publisher->feeds, entry) {
		if (feed->held && publisher->state != nullptr)
			start_with_state(publisher, feed);
		else if (feed->held && feed->from < publisher->first_epoch)
			start_at_first_epoch(publisher, feed);
		feed->held = false;
	}
}
