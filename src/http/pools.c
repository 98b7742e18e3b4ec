/* See pools.h. evhttp shows a request only when its whole body is in memory, which is too late to ask whose memory
 * that is. So this file finds the token in the input itself. That token grants nothing but a share of the pool. */
#include "http/internal.h"

#include <event2/buffer.h>
#include <stdio.h>
#include <strings.h>

#define BUFFERED_MAX (64u << 20)
#define TOKEN_HEADER "Authorization:"
#define ANONYMOUS POOL_USER("clients without a token")

void http_pools_init(struct http_pools *pools)
{
	const uint64_t largest = HTTP_BODY_MAX + (1u << 20);
	pools->requests.limits = (struct pool_limits){"HTTP requests", .common = BUFFERED_MAX, .spare = 2 * largest,
	                                              .light = largest, .is_bytes = true};
	pools->responses.limits = pools->requests.limits;
	pools->responses.limits.name = "unread HTTP responses";
	pools->event_streams.limits = (struct pool_limits){"event streams", .common = 256, .spare = 32};
	/* Each may hold 16 MiB. */
	pools->log_readers.limits = (struct pool_limits){"log readers", .common = 32, .spare = 4};
}

void http_report_pools(struct http *http, struct pool_report *report)
{
	shared_pool_report(&http->pools.requests, report);
	shared_pool_report(&http->pools.responses, report);
	shared_pool_report(&http->pools.event_streams, report);
	shared_pool_report(&http->pools.log_readers, report);
}

static void set_user(struct http *http, struct http_usage *usage, struct pool_user user)
{
	usage->is_identified = true;
	if (strcmp(usage->user.name, user.name) == 0)
		return;
	usage->user = user;
	pool_claim_set(&usage->request, &http->pools.requests, user, usage->request.amount);
	pool_claim_set(&usage->response, &http->pools.responses, user, usage->response.amount);
}

void http_usage_init(struct http *http, struct http_usage *usage)
{
	set_user(http, usage, ANONYMOUS);
}

void http_usage_finish(struct http_usage *usage)
{
	pool_claim_release(&usage->request);
	pool_claim_release(&usage->response);
	explicit_bzero(usage->authorization, sizeof usage->authorization);
}

/* evhttp removes only whole lines, so the input starts with one. */
void http_usage_read_head(struct http_usage *usage, struct evbuffer *input)
{
	char head[HTTP_HEADERS_MAX];
	ssize_t size = usage->has_head ? 0 : evbuffer_copyout(input, head, sizeof head);
	for (char *line = head, *end; size > 0 && !usage->has_head; line = end + 1) {
		end = memchr(line, '\n', (size_t)(head + size - line));
		if (end == NULL)
			return;
		end[end > line && end[-1] == '\r' ? -1 : 0] = '\0';
		usage->has_head = line[0] == '\0';
		if (strncasecmp(line, TOKEN_HEADER, strlen(TOKEN_HEADER)) != 0)
			continue;
		line += strlen(TOKEN_HEADER);
		snprintf(usage->authorization, sizeof usage->authorization, "%.255s", line + strspn(line, " "));
		usage->has_head = true;
		usage->is_identified = false;
	}
}

void http_usage_next_request(struct http_usage *usage, struct evbuffer *input)
{
	usage->has_head = usage->is_identified = false;
	usage->authorization[0] = '\0';
	http_usage_read_head(usage, input);
}

bool http_usage_request_fits(struct http *http, struct http_usage *usage)
{
	if (usage->request.amount <= SMALL_REQUEST)
		return true;
	if (!usage->is_identified) {
		const struct credential *credential = auth_find_credential(http, usage->authorization, &(msec){0});
		set_user(http, usage, credential != NULL ? node_pool_user(http->node, credential) : ANONYMOUS);
	}
	return pool_claim_fits(&usage->request, 0);
}

void exchange_set_user(struct exchange *exchange, struct pool_user user)
{
	if (exchange->connection != NULL)
		set_user(exchange->http, connection_usage(exchange->connection), user);
}

bool exchange_output_is_full(const struct exchange *exchange)
{
	return exchange->connection != NULL && !pool_claim_fits(&connection_usage(exchange->connection)->response, 0);
}

void reply_pool_full(struct exchange *exchange, struct shared_pool *pool)
{
	struct error error;
	shared_pool_refuse(pool, &error);
	reply_problem(exchange, 429, "busy", "%s", error.text);
}

bool exchange_claim(struct exchange *exchange, struct shared_pool *pool)
{
	struct error error;
	if (exchange->connection != NULL &&
	    pool_claim_take(&exchange->claim, pool, connection_usage(exchange->connection)->user, &error) != 0)
		reply_pool_full(exchange, pool);
	return exchange->connection != NULL;
}
