/* Turns the query parameters that select instances into the SQL of queries/instance_query.h. */
#include "http/routes/instance_filter.h"

#include <assert.h>

static const char *text_or_null(const struct exchange *exchange, const char *name)
{
	return parameter_text(exchange, name)[0] != '\0' ? parameter_text(exchange, name) : NULL;
}

bool filter_read(struct exchange *exchange, struct instance_filter *ret_filter)
{
	struct error error;
	*ret_filter = (struct instance_filter){
		.state = text_or_null(exchange, "state"),
		.process = text_or_null(exchange, "process"),
		.labels = text_or_null(exchange, "labels"),
		.error = text_or_null(exchange, "error"),
		.error_group = text_or_null(exchange, "error_group"),
		.waiting = text_or_null(exchange, "waiting"),
		.key = text_or_null(exchange, "key"),
		.key_prefix = text_or_null(exchange, "key_prefix"),
		.key_contains = text_or_null(exchange, "key_contains"),
		.argument = text_or_null(exchange, "argument"),
		.queue = text_or_null(exchange, "queue"),
		.build = text_or_null(exchange, "build"),
		.phase = text_or_null(exchange, "phase"),
		.since_ms = parameter_number(exchange, "since"),
		.until_ms = parameter_number(exchange, "until"),
		.parent = (uint64_t)parameter_number(exchange, "parent"),
		.forked_from = (uint64_t)parameter_number(exchange, "forked_from"),
	};
	if (ret_filter->error != nullptr || ret_filter->error_group != nullptr)
		ret_filter->only = ONLY_WITH_ERROR;
	if (instance_filter_check(ret_filter, NULL, &error) != 0) {
		reply_error(exchange, error.code, error.text);
		return false;
	}
	return true;
}

static void found_waiting(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct instance_filter *filter = exchange->state;
	filter->waiting_ids = arena_string(&exchange->arena, payload);
	exchange->then(exchange);
}

void filter_resolve(struct exchange *exchange, exchange_step *next)
{
	const struct instance_filter *filter = exchange->state;
	if (!instance_filter_asks_leader(filter)) {
		next(exchange);
		return;
	}
	Clusterd__Wire__FindWaiting *body = native_prepare(exchange, &exchange->native, BODY(FIND_WAITING));
	body->reason = (char *)(uintptr_t)filter->waiting;
	body->takes_queues = true;
	exchange->then = next;
	native_send(&exchange->native, SLICE(""), found_waiting);
}

struct query filter_query(struct exchange *exchange, const struct instance_filter *filter, const char *columns)
{
	struct instance_query built;
	int code = instance_query_build(filter, columns, &built, NULL);
	assert(code == 0); /* filter_read has checked it. */
	struct query query = query_begin(built.sql);
	for (size_t i = 0; i < built.parameter_count; i++)
		query_add_text(exchange, &query, "", built.parameters[i]);
	instance_query_finish(&built);
	return query;
}
