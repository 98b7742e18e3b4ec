/* The check whether a subscriber's machine is gone; see liveness.h. */
#include "client/streams/liveness.h"

#include "base/memory.h"

#include <sys/socket.h>

#define CHECK_MS 1000

struct liveness {
	const struct channel *channel;
	struct request_session session; /* the subscriber's id, without its secret */
	struct clusterd_request *request;
	struct timer timer;
};

static void check_later(struct liveness *liveness)
{
	struct link_base *base = &liveness->session.client->base;
	timers_set(&base->timers, &liveness->timer, base->now + CHECK_MS);
}

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct liveness *liveness = context;
	(void)reply;
	liveness->request = NULL;
	if (error != NULL && error->code == ERR_EXPIRED && channel_is_silent(liveness->channel))
		shutdown(liveness->channel->descriptor, SHUT_RDWR);
	else
		check_later(liveness);
}

/* A renewal without the secret renews nothing: the leader answers ERR_DENIED while the session lives, and ERR_EXPIRED
 * afterwards. Unlike a query, this works for an isolated task, which may not read the catalog. */
static void check(void *context)
{
	struct liveness *liveness = context;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__KeepSession body = CLUSTERD__WIRE__KEEP_SESSION__INIT;
	if (!channel_is_silent(liveness->channel)) {
		check_later(liveness);
		return;
	}
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_KEEP_SESSION;
	message.keep_session = &body;
	liveness->request = request_begin_in(&liveness->session, &message, CLUSTERD_NO_TIMEOUT, answered, liveness);
}

struct liveness *liveness_create(struct clusterd_client *client, const struct channel *channel, uint64_t session)
{
	struct liveness *liveness = mem_zero(sizeof *liveness);
	liveness->channel = channel;
	liveness->session = (struct request_session){.client = client, .id = session};
	liveness->timer = (struct timer){.call = check, .context = liveness};
	check_later(liveness);
	return liveness;
}

void liveness_destroy(struct liveness *liveness)
{
	if (liveness == NULL)
		return;
	clusterd_request_cancel(liveness->request);
	timers_set(&liveness->session.client->base.timers, &liveness->timer, MSEC_NEVER);
	mem_free(liveness);
}
