/* Creates and destroys the extension runtime, and turns clients' requests into RPC calls. */
#include "extension/internal.h"

#include "base/json.h"

#include <libgen.h>
#include <stdlib.h>

struct client_call {
	struct extensions *runtime;
	uint64_t connection;
	uint32_t stream;
};

static char *default_library_dir(void)
{
	char *program = realpath("/proc/self/exe", NULL);
	char *path = mem_format("%s/%s", program != NULL ? dirname(program) : "/usr/bin", EXTENSION_RELATIVE_DIR);
	free(program);
	return path;
}

static void end_of_iteration(void *context)
{
	struct extensions *runtime = context;
	struct clusterd_extension *extension;
	channels_send_batches(runtime);
	arena_reset(&runtime->strings);
	TAILQ_FOREACH (extension, &runtime->loaded, entry)
		resources_schedule_client(extension);
}

struct extensions *extensions_create(struct loop *loop, const struct extensions_options *options,
                                     const struct extensions_handler *handler, void *context)
{
	struct extensions *runtime = mem_zero(sizeof *runtime);
	runtime->loop = loop;
	runtime->node = options->node;
	runtime->node_id = options->node_id;
	runtime->handler = handler;
	runtime->context = context;
	runtime->random.state = options->seed;
	runtime->last_call = random_next(&runtime->random) >> 2; /* A reply to an earlier process matches no call. */
	runtime->library_dir = options->library_dir != NULL ? mem_string(options->library_dir) : NULL;
	runtime->bundled_dir = default_library_dir();
	runtime->state_dir = mem_format("%s/extensions", options->data_dir);
	runtime->socket_path = mem_string(options->socket_path);
	TAILQ_INIT(&runtime->loaded);
	pthread_mutex_init(&runtime->clock_lock, NULL);
	clock_init(&runtime->clock, 0, CLUSTERD_CLOCK_DRIFT_MS);
	rpc_init(runtime);
	runtime->builtin.runtime = runtime;
	memcpy(runtime->builtin.name, BUILTIN_NAME, sizeof BUILTIN_NAME);
	clusterd_rpc_add_service(&runtime->builtin, BUILTIN_NAME, admin_serve, runtime);
	loop_at_turn_end(loop, end_of_iteration, runtime);
	return runtime;
}

void extensions_destroy(struct extensions *extensions)
{
	if (extensions == NULL)
		return;
	loader_stop_all(extensions);
	residents_finish(extensions);
	services_remove_all(&extensions->builtin);
	rpc_end_calls(&extensions->builtin);
	rpc_finish(extensions);
	channels_destroy(extensions);
	loop_forget_turn_end(extensions->loop, end_of_iteration, extensions);
	pthread_mutex_destroy(&extensions->clock_lock);
	arena_finish(&extensions->strings);
	mem_free(extensions->library_dir);
	mem_free(extensions->bundled_dir);
	mem_free(extensions->state_dir);
	mem_free(extensions->socket_path);
	mem_free(extensions);
}

/* An error of the call is not an error of the request, because the client would retry some of those. */
static void answer_client(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct client_call *call = context;
	struct extensions *runtime = call->runtime;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__ServiceReply body = CLUSTERD__WIRE__SERVICE_REPLY__INIT;
	body.code = error != NULL ? error->code : 0;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_SERVICE_REPLY;
	response.service_reply = &body;
	runtime->handler->answer(runtime->context, call->connection, call->stream, &response,
	                         error != NULL ? slice_of(error->text) : (struct slice){reply->data, reply->size});
	mem_free(call);
}

static bool find_member(const struct extensions *runtime, const char *name_or_id, struct gossip_member *ret_member)
{
	const struct gossip *gossip = node_gossip(runtime->node);
	long long id;
	return gossip_find_name(gossip, name_or_id, ret_member) ||
	       (json_integer(slice_of(name_or_id), 1, GOSSIP_ID_MAX, &id) == 0 &&
	        gossip_find(gossip, (uint64_t)id, ret_member));
}

void extensions_request(struct extensions *extensions, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__CallService *request, struct slice payload)
{
	struct client_call *call = mem_copy(&(struct client_call){extensions, connection, stream}, sizeof *call);
	struct gossip_member member = {0};
	struct clusterd_error error;
	if (request->member[0] != '\0' && !find_member(extensions, request->member, &member)) {
		clusterd_error_set(&error, CLUSTERD_ERR_NOT_FOUND, "no member named %s", request->member);
		answer_client(call, NULL, &error);
		return;
	}
	int timeout_ms = request->timeout_ms < INT32_MAX ? (int)request->timeout_ms : INT32_MAX;
	clusterd_rpc_call(&extensions->builtin, member.id, request->service, request->method, payload.data,
	                  payload.size, timeout_ms, answer_client, call);
}
