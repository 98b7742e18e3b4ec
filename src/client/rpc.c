/* Calls of extensions' RPC services. request.c sends such a request at most once. A service's error arrives inside a
 * successful response, so that a code such as ERR_BUSY causes no retry. */
#include "client/clusterd_rpc.h"

#include "base/memory.h"
#include "client/client.h"

struct message {
	Clusterd__Wire__Request request;
	Clusterd__Wire__CallService body;
};

static void prepare(struct message *message, const char *node, const char *service, const char *method, int timeout_ms)
{
	*message = (struct message){CLUSTERD__WIRE__REQUEST__INIT, CLUSTERD__WIRE__CALL_SERVICE__INIT};
	message->body.member = (char *)(uintptr_t)(node != NULL ? node : "");
	message->body.service = (char *)(uintptr_t)service;
	message->body.method = (char *)(uintptr_t)method;
	message->body.timeout_ms = timeout_ms < 0 ? INT32_MAX : (uint32_t)timeout_ms;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CALL_SERVICE;
	message->request.call_service = &message->body;
}

int reply_service_error(const struct clusterd_reply *reply, struct error *error)
{
	const Clusterd__Wire__Response *response = reply->response;
	if (response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_SERVICE_REPLY || response->service_reply->code == 0)
		return 0;
	int code = response->service_reply->code;
	return error_set(error, code < 0 ? code : ERR_INVALID, "%s", reply->payload.data);
}

int request_call_service(struct clusterd_client *client, const char *node, const char *service, const char *method,
                         struct slice data, struct clusterd_reply **ret_reply, int timeout_ms,
                         struct clusterd_error *error)
{
	struct message message;
	struct clusterd_reply *reply;
	struct error failure;
	prepare(&message, node, service, method, timeout_ms);
	int code = request_ask_for(client, &message.request, data, timeout_ms,
	                           CLUSTERD__WIRE__RESPONSE__BODY_SERVICE_REPLY, &reply, error);
	if (code != 0)
		return code;
	if (reply_service_error(reply, &failure) != 0)
		code = client_say(error, &failure);
	if (code == 0 && ret_reply != NULL)
		*ret_reply = reply;
	else
		clusterd_reply_destroy(reply);
	return code;
}

int clusterd_client_rpc(struct clusterd_client *client, const char *node, const char *service, const char *method,
                        const void *data, size_t size, char **ret_reply, size_t *ret_size, int timeout_ms,
                        struct clusterd_error *error)
{
	struct clusterd_reply *reply = NULL;
	int code = request_call_service(client, node, service, method, (struct slice){data, size}, &reply, timeout_ms,
	                                error);
	if (code == 0 && ret_reply != NULL)
		*ret_reply = mem_copy(reply->payload.data, reply->payload.size + 1);
	if (code == 0 && ret_size != NULL)
		*ret_size = reply->payload.size;
	clusterd_reply_destroy(reply);
	return code;
}

struct clusterd_request *clusterd_client_rpc_begin(struct clusterd_client *client, const char *node,
                                                   const char *service, const char *method, const void *data,
                                                   size_t size, int timeout_ms, clusterd_done *done, void *context)
{
	struct message message;
	prepare(&message, node, service, method, timeout_ms);
	return request_begin_public(client, &message.request, (struct slice){data, size}, timeout_ms, done, context);
}
