/* Private to src/http: charges the memory of each connection, and its event stream or log reader, to its user. */
#ifndef CLUSTERD_HTTP_POOLS_H
#define CLUSTERD_HTTP_POOLS_H

#include "records/shared_pool.h"

#define SMALL_REQUEST (32u << 10) /* accepted even if the pool is full */

struct evbuffer;
struct exchange;
struct http;

struct http_pools {
	struct shared_pool requests, responses, event_streams, log_readers;
};

/* What one connection uses. */
struct http_usage {
	struct pool_user user;
	struct pool_claim request, response;
	bool has_head;           /* the headers of the current request have been searched */
	bool is_identified;      /* `user` is that of the current request, and not of the one before */
	char authorization[256]; /* that header's value */
};

void http_pools_init(struct http_pools *pools);
void http_usage_init(struct http *http, struct http_usage *usage);
void http_usage_finish(struct http_usage *usage);
/* Call these before evhttp reads `input`: the first when a response has been sent, the second when bytes have come. */
void http_usage_next_request(struct http_usage *usage, struct evbuffer *input);
void http_usage_read_head(struct http_usage *usage, struct evbuffer *input);
bool http_usage_request_fits(struct http *http, struct http_usage *usage);

void exchange_set_user(struct exchange *exchange, struct pool_user user);
bool exchange_output_is_full(const struct exchange *exchange); /* its user may add no large response */
/* Takes a place until the exchange ends. Returns false if it has responded with 429 instead. */
bool exchange_claim(struct exchange *exchange, struct shared_pool *pool);
void reply_pool_full(struct exchange *exchange, struct shared_pool *pool);

#endif
