/* `member leave` and `member remove`. Both say which node goes, and which volumes go with it. */
#include "ask.h"
#include "default_node.h"
#include "files.h"

#include "base/memory.h"
#include "client/client.h"
#include "net/address.h"
#include "queries/volumes.h"

#define VOLUMES_MS 5000

const char *volumes_of_node(struct context *context, const char *node, bool running)
{
	const char *parameters[] = {node, running ? "running" : ""};
	struct reply reply;
	int code = try_ask_within(context, msec_earlier(context->timeout, VOLUMES_MS),
	                          QUERY(VOLUMES_OF_NODE, parameters, 2), &reply);
	if (code != 0)
		return code == ERR_INVALID ? "" : NULL; /* servers before release 0.3 have no volumes */
	const char *volumes = json_keep(&context->arena, json_at(json_at(reply.payload, 0), 0));
	reply_finish(&reply);
	return volumes;
}

void warn_of_volumes(const char *node, const char *volumes)
{
	if (volumes == NULL)
		print_error("warning: cannot tell whether %s has volumes; see clusterctl volume list", node);
	else if (volumes[0] != '\0')
		print_error("warning: these volumes exist only on %s, so their tasks cannot run elsewhere: %s", node,
		            volumes);
}

/* Connects to one address, so that no request fails over to another node. Returns that node's name, or NULL. */
static const char *connect_only_to(struct context *context, const char *address)
{
	struct client_options options = client_options_of(context);
	struct slice json;
	char *token = options.token == NULL && !address_is_file(address) ? token_beside_socket(context->address) : NULL;
	options.token = token != NULL ? token : options.token;
	options.address = address;
	client_close(context->client);
	context->client = NULL;
	int code = client_open(&options, &context->client, &context->error);
	mem_free(token);
	if (code != 0 || try_json(context, REQUEST(status, Status, NO_FIELDS), &json) != 0)
		return NULL;
	return json_keep(&context->arena, json_get(json, "node"));
}

/* The client's own addresses come first, because it may be unable to reach the advertised one. */
static int connect_to_member(struct context *context, const char *name)
{
	const struct link_base *base = &client_library(context->client)->base;
	const char *addresses[LINK_ADDRESSES_MAX + 1] = {NULL};
	size_t last = base->address_count;
	struct slice payload;
	int code = ask_json(context, REQUEST(members, Members, NO_FIELDS), &payload);
	if (code != 0)
		return code;
	for (size_t i = 0; i < last; i++)
		addresses[i] = arena_string(&context->arena, slice_of(base->addresses[i]));
	JSON_EACH (member, payload) {
		if (json_is(json_get(member, "name"), name) &&
		    (addresses[last] == NULL || json_is(json_get(member, "state"), "alive")))
			addresses[last] = json_keep(&context->arena, json_get(member, "address"));
	}
	if (addresses[last] == NULL)
		return FAIL_WITH(EXIT_FAILED, "there is no member %s; see clusterctl member list", name);
	for (size_t i = 0; i <= last; i++) {
		const char *found = connect_only_to(context, addresses[i]);
		if (found != NULL && strcmp(found, name) == 0)
			return 0;
	}
	return FAIL_WITH(EXIT_UNREACHABLE,
	                 "cannot reach %s at %s; run this on its machine, or use member remove if it will not return",
	                 name, addresses[last]);
}

int run_member_leave(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->value_count > 0 ? arguments->values[0] : NULL;
	bool frozen = false;
	int code = need_client(context);
	if (code != 0)
		return code;
	const struct clusterd_client *library = client_library(context->client);
	bool by_chance = name == NULL && library->base.address_count > 1;
	if (name != NULL)
		code = connect_to_member(context, name);
	else
		name = connect_only_to(context, arena_string(&context->arena, slice_of(link_address(library->link))));
	if (code != 0 || name == NULL)
		return code != 0 ? code : report(context);
	const char *volumes = volumes_of_node(context, name, true);
	warn_of_volumes(name, volumes);
	if (by_chance && (volumes == NULL || volumes[0] != '\0'))
		return FAIL_WITH(EXIT_FAILED,
		                 "%s stays, because it is only the first node that responded; name one: clusterctl "
		                 "member leave NAME",
		                 name);
	if (by_chance)
		print_error("warning: no node was named, so this applies to %s, the first that responded", name);
	code = store_hand_over(context, &frozen);
	if (code == 0)
		code = ask_simple(context, REQUEST(leave, Leave, NO_FIELDS), SLICE(""));
	if (code == 0)
		fprintf(stderr, "%s has left the cluster\n", name);
	else if (frozen)
		store_resume(context);
	return code;
}

int run_member_remove(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0];
	int code = need_client(context);
	if (code != 0)
		return code;
	const char *volumes = volumes_of_node(context, name, false);
	code = ask_simple(context, REQUEST(remove, Remove, .member = unconst(name)), SLICE(""));
	if (code == 0) {
		fprintf(stderr, "removed the failed member %s\n", name);
		warn_of_volumes(name, volumes);
	}
	return code;
}
