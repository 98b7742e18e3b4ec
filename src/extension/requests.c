/* Client requests that extensions need and that clusterd.h does not have. */
#include "extension/clusterd_extension.h"

#include "catalog/event_queries.h"
#include "client/request.h"

#include <inttypes.h>
#include <stdio.h>

static char *field(const char *text)
{
	return (char *)(uintptr_t)(text != NULL ? text : "");
}

struct clusterd_request *clusterd_workflow_signal_once_begin(struct clusterd_client *client, uint64_t instance,
                                                             const char *name, const char *key, const char *value,
                                                             const char *idempotency_key, int timeout_ms,
                                                             clusterd_done *done, void *context)
{
	return clusterd_workflow_signal_checked_begin(client, instance, name, key, value, idempotency_key, NULL,
	                                              timeout_ms, done, context);
}

struct clusterd_request *clusterd_workflow_signal_checked_begin(struct clusterd_client *client, uint64_t instance,
                                                                const char *name, const char *key, const char *value,
                                                                const char *idempotency_key, const char *fingerprint,
                                                                int timeout_ms, clusterd_done *done, void *context)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Signal body = CLUSTERD__WIRE__SIGNAL__INIT;
	body.instance = instance;
	body.name = field(name);
	body.key = field(key);
	request.idempotency_key = field(idempotency_key);
	request.fingerprint = field(fingerprint);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
	request.signal = &body;
	return request_begin_public(client, &request, slice_of(value != NULL ? value : "null"), timeout_ms, done,
	                            context);
}

bool clusterd_reply_other_arguments(const struct clusterd_reply *reply)
{
	return clusterd_reply_existed(reply) && reply->response->started->other_arguments;
}

static struct clusterd_request *read_history(struct clusterd_client *client, const char *sql, uint64_t after,
                                             uint32_t limit, int timeout_ms, clusterd_done *done, void *context)
{
	char after_text[24];
	char limit_text[24];
	const char *parameters[] = {after_text, limit_text};
	snprintf(after_text, sizeof after_text, "%" PRIu64, after);
	snprintf(limit_text, sizeof limit_text, "%" PRIu32, limit);
	return clusterd_query_begin(client, sql, parameters, 2, timeout_ms, done, context);
}

struct clusterd_request *clusterd_history_read_begin(struct clusterd_client *client, uint64_t after, uint32_t limit,
                                                     int timeout_ms, clusterd_done *done, void *context)
{
	return read_history(client, EVENTS_OF_ALL, after, limit, timeout_ms, done, context);
}

struct clusterd_request *clusterd_history_read_keyed_begin(struct clusterd_client *client, uint64_t after,
                                                           uint32_t limit, int timeout_ms, clusterd_done *done,
                                                           void *context)
{
	return read_history(client, EVENTS_OF_ALL_WITH(EVENT_COLUMNS ", " EVENT_INSTANCE_KEY), after, limit, timeout_ms,
	                    done, context);
}
