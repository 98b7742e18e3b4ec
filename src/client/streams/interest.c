/* Keeps one AwaitPublishers request open; see interest.h. */
#include "client/streams/interest.h"

#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 1000

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct interest *interest = context;
	struct link_base *base = &interest->client->base;
	(void)reply;
	interest->request = NULL;
	interest->pause = error == NULL ? 0 : backoff_next(interest->pause, PAUSE_MIN_MS, PAUSE_MAX_MS);
	timers_set(&base->timers, &interest->retry, base->now + interest->pause);
}

static void ask(void *context)
{
	struct interest *interest = context;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__AwaitPublishers body = CLUSTERD__WIRE__AWAIT_PUBLISHERS__INIT;
	body.topic = (char *)(uintptr_t)interest->topic;
	body.subscriber = interest->subscriber;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_AWAIT_PUBLISHERS;
	request.await_publishers = &body;
	interest->request = request_begin(interest->client, &request, SLICE(""), CLUSTERD_NO_TIMEOUT, answered,
	                                  interest);
}

void interest_init(struct interest *interest, struct clusterd_client *client, const char *topic, uint64_t subscriber)
{
	*interest = (struct interest){.client = client, .topic = topic, .subscriber = subscriber};
	interest->retry = (struct timer){.call = ask, .context = interest};
	ask(interest);
}

void interest_finish(struct interest *interest)
{
	if (interest->client == NULL)
		return;
	timers_set(&interest->client->base.timers, &interest->retry, MSEC_NEVER);
	clusterd_request_cancel(interest->request);
	*interest = (struct interest){0};
}
