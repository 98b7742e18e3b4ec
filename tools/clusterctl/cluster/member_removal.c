/* `member leave` and `member remove`. Both say which node goes, and what goes with it. A node leaves only with data that
 * it can hand over, unless it is forced to. */
#include "ask.h"
#include "copies.h"
#include "default_node.h"
#include "files.h"
#include "holdings.h"

#include "base/memory.h"
#include "client/client.h"
#include "net/address.h"

#define POLL_MS 50
#define PROGRESS_MS 1000
#define LAST_FILES_MS 600000
#define REFREEZE_MS 20000 /* the store accepts writes again a minute after its handover */
#define EXIT_MS 10000
#define SILENCE_MS 300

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
	bool alive = false;
	struct slice payload;
	int code = ask_json(context, REQUEST(members, Members, NO_FIELDS), &payload);
	if (code != 0)
		return code;
	for (size_t i = 0; i < last; i++)
		addresses[i] = arena_string(&context->arena, slice_of(base->addresses[i]));
	JSON_EACH (member, payload) {
		if (json_is(json_get(member, "name"), name) &&
		    (addresses[last] == NULL || json_is(json_get(member, "state"), "alive"))) {
			addresses[last] = json_keep(&context->arena, json_get(member, "address"));
			alive = json_is(json_get(member, "state"), "alive");
		}
	}
	if (addresses[last] == NULL)
		return FAIL_WITH(EXIT_FAILED, "there is no member %s; see clusterctl member list", name);
	for (size_t i = 0; i <= last; i++) {
		const char *found = connect_only_to(context, addresses[i]);
		if (found != NULL && strcmp(found, name) == 0)
			return 0;
	}
	print_error("cannot reach %s at %s; run this on its machine, or use member remove if it will not return", name,
	            addresses[last]);
	if (alive)
		fprintf(stderr,
		        "%s counts as alive, but this command needs a direct connection, which an agent behind NAT or "
		        "with --outbound-only does not accept. On its machine, run: clusterctl member leave %s\n",
		        name, name);
	return EXIT_UNREACHABLE;
}

/* The node checks its files again when it leaves. This first round shows progress, and changes nothing if it fails. */
static int hand_over_files(struct context *context, const char *name, bool *ret_has_files)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS, .interval_max = PROGRESS_MS};
	struct slice state;
	msec show_at = 0;
	int code = try_json(context, REQUEST(hand_over_files, HandOverFiles, .begin = true), &state);
	if (code == ERR_INVALID) /* It is the last voter, which the leave then reports. */
		return 0;
	while (code == 0 && !json_get_bool(state, "done")) {
		if (json_get_number(state, "files") > 0 && waiting_time(&waiting) >= show_at) {
			show_at = waiting_time(&waiting) + PROGRESS_MS;
			fprintf(stderr, "%s: %lld of %lld stored files are on a majority of the other voters\n", name,
			        json_get_number(state, "copied"), json_get_number(state, "files"));
		}
		if (wait_more(&waiting, "the node stays, because its stored files are still being copied") != 0)
			return EXIT_TIME;
		code = try_json(context, REQUEST(hand_over_files, HandOverFiles, NO_FIELDS), &state);
	}
	*ret_has_files = json_get_number(state, "files") > 0;
	return code != 0 ? report(context) : 0;
}

struct departure {
	const char *name;
	bool is_forced;
	bool loses_data;
};

/* `what` may be empty. */
static void note_loss(struct departure *departure, const char *what, const char *remedy)
{
	if (what[0] == '\0')
		return;
	departure->loses_data = true;
	if (departure->is_forced)
		fprintf(stderr, "%s: leaves with: %s\n", departure->name, what);
	else
		fprintf(stderr, "%s: has the only copy of: %s; %s\n", departure->name, what, remedy);
}

static bool is_last_copy_of_store(struct slice member)
{
	JSON_EACH (data, json_get(member, "last_copy_of")) {
		if (json_is(json_get(data, "kind"), "store"))
			return true;
	}
	return false;
}

/* A replica that runs hands its records over, or keeps the node from leaving. So do the vote and the stored files. */
static int check_data(struct context *context, struct departure *departure, struct slice holdings)
{
	const struct slice inventory = copies_of(context);
	const struct slice member = copies_find_member(inventory, departure->name, true);
	const struct slice store = json_get(copies_find_copy(copies_of_kind(inventory, "store"), member), "state");
	if (member.size == 0 && !departure->is_forced)
		return FAIL_WITH(
			EXIT_FAILED,
			"%s stays, because the leader cannot tell which data only that node has: %s; repeat the "
			"command, or use --force",
			departure->name, inventory.size == 0 ? context->error.text : "the node does not respond to it");
	note_loss(departure, copies_names_of_kind(context, inventory, member, "volume"),
	          "move each, or give it up with `clusterctl volume delete` or `volume forget`");
	note_loss(departure, copies_names_of_kind(context, inventory, member, "host_path"), HOST_PATH_ADVICE);
	note_loss(departure, copies_names_of_kind(context, inventory, member, "job_files"),
	          "fetch or free those of each job with `clusterctl job files ID [DIR] --delete`");
	note_loss(departure, copies_names_of_kind(context, inventory, member, "repository"), REPOSITORY_ADVICE);
	if (json_is(store, "unloaded"))
		note_loss(departure, "its last writes to the store",
		          "load the store there, so that it can hand them over");
	else if ((json_is(store, "missing") || json_is(store, "damaged")) && is_last_copy_of_store(member))
		note_loss(departure, "the store, which is lost or damaged there", "see `clusterctl problems`");
	JSON_EACH (copy, json_get(holdings, "copies")) {
		char *what = mem_format("a directory that may be newer than the volume %s/%s.%lld",
		                        json_keep(&context->arena, json_get(copy, "job")),
		                        json_keep(&context->arena, json_get(copy, "name")),
		                        json_get_number(copy, "task"));
		if (json_is(json_get(copy, "state"), "may be newer"))
			note_loss(departure, what, "see `clusterctl problems`");
		mem_free(what);
	}
	if (!departure->loses_data || departure->is_forced)
		return 0;
	return FAIL_WITH(
		EXIT_FAILED,
		"%s stays, because that data would be lost; `clusterctl node retire %s` moves what it can, and "
		"`member leave --force` gives the data up",
		departure->name, departure->name);
}

static int leave(struct context *context, const char *name, bool is_forced, msec limit)
{
	struct waiting waiting = {.context = context};
	bool frozen = false;
	msec left;
	int code;
	do {
		left = limit == MSEC_NEVER ? limit : limit - waiting_time(&waiting);
		if ((code = store_hand_over(context, name, is_forced, &frozen)) != 0)
			return code;
		code = try_ask_within(context, frozen ? msec_earlier(left, REFREEZE_MS) : left,
		                      REQUEST(leave, Leave, NO_FIELDS), NULL);
	} while (code == ERR_TIMEOUT && frozen && left > REFREEZE_MS && waiting_time(&waiting) + POLL_MS < limit);
	if (code == 0)
		return 0;
	code = report(context);
	if (frozen)
		store_resume(context);
	return code;
}

/* The daemon exits when it has told the other members. If it were turned off earlier, they could take it for failed. */
static void await_exit(struct context *context)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS};
	while (waiting_time(&waiting) < EXIT_MS &&
	       try_ask_within(context, SILENCE_MS, REQUEST(status, Status, NO_FIELDS), NULL) == 0 &&
	       wait_more(&waiting, NULL) == 0)
		continue;
}

int run_member_leave(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->value_count > 0 ? arguments->values[0] : NULL;
	bool has_files = false;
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
	struct slice holdings = holdings_of(context, name);
	struct departure departure = {name, .is_forced = flag_given(arguments, "--force")};
	if (by_chance && departure.is_forced)
		return FAIL_WITH(EXIT_FAILED,
		                 "%s stays, because it is only the first node that responded; name one: clusterctl "
		                 "member leave NAME",
		                 name);
	if (by_chance)
		print_error("warning: no node was named, so this applies to %s, the first that responded", name);
	if ((code = check_data(context, &departure, holdings)) != 0)
		return code;
	holdings_print_leftovers(context, holdings);
	holdings_print(context, holdings, "tasks", "tasks that end when it leaves");
	holdings_print(context, holdings, "steps", "steps that end when it leaves");
	holdings_print(context, holdings, "only_here", "steps that no other node can run");
	code = hand_over_files(context, name, &has_files);
	if (code != 0 || (code = leave(context, name, departure.is_forced,
	                               has_files ? timeout_or(context, LAST_FILES_MS) : context->timeout)) != 0)
		return code;
	await_exit(context);
	fprintf(stderr, "%s has left the cluster\n", name);
	return EXIT_DONE;
}

/* A request removes one member, but a node that was rebuilt shares its name with its predecessors. */
static int remove_all_named(struct context *context, const char *name)
{
	struct slice members = {0};
	int code = ask_simple(context, REQUEST(remove, Remove, .member = unconst(name)), SLICE(""));
	if (code == 0)
		code = ask_json(context, REQUEST(members, Members, NO_FIELDS), &members);
	JSON_EACH (member, members) {
		if (code != 0 || !json_is(json_get(member, "name"), name) ||
		    !json_is(json_get(member, "state"), "failed"))
			continue;
		char *id = unconst(arena_string(&context->arena, json_get(member, "id")));
		int removed = try_ask(context, REQUEST(remove, Remove, .member = id), NULL);
		code = removed != 0 && removed != ERR_NOT_FOUND ? report(context) : 0;
	}
	return code;
}

int run_member_remove(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0];
	int code = need_client(context);
	if (code != 0)
		return code;
	struct slice holdings = holdings_of(context, name);
	struct slice copies = copies_of(context);
	code = remove_all_named(context, name);
	if (code != 0)
		return code;
	fprintf(stderr, "removed the failed member %s\n", name);
	warn_of_last_copies(context, copies, name);
	bool checked = warn_of_lost_files(context, name);
	if (json_get_bool(holdings, "alive") && json_get_bool(holdings_of(context, name), "alive")) {
		print_error("warning: another member named %s counts as alive, so it stays. Use `member leave` on it, "
		            "or repeat this command when it has failed",
		            name);
		return EXIT_DONE;
	}
	holdings_warn(context, name, holdings);
	holdings_print(context, holdings, "tasks", "it stays listed until these tasks count as lost");
	if (!checked && json_get_bool(holdings, "stored_files"))
		fprintf(stderr, "%s: it had stored files; `clusterctl problems` will report any that are now scarce\n",
		        name);
	if (json_get_bool(holdings, "store"))
		fprintf(stderr, "%s: it had a replica of the store; see `clusterctl store replicas`\n", name);
	return EXIT_DONE;
}
