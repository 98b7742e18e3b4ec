/* `node retire`: takes a running node out of the cluster without losing data. It keeps no state. Each step looks at what the
 * node still has, so the command can be repeated after it has stopped or was interrupted. */
#include "ask.h"
#include "copies.h"

#include "queries/volumes.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define POLL_MS 200
#define FIRST_COPY_MS 3600000
#define OTHER_REPLICAS 2 /* The store gets another replica if fewer would remain. */

struct retirement {
	struct context *context;
	const char *name;
	const char *target; /* of --to, or "" */
	struct slice inventory, member;
};

static int look(struct retirement *retirement)
{
	int code = ask_json(retirement->context, REQUEST(list_copies, ListCopies, NO_FIELDS), &retirement->inventory);
	retirement->member = copies_find_member(retirement->inventory, retirement->name, true);
	if (code == 0 && retirement->member.size == 0)
		return FAIL_WITH(EXIT_FAILED,
		                 "no member named %s responds; start it, or use member remove if it will not return",
		                 retirement->name);
	return code;
}

/* This comes first, so that no service is stopped for a command that cannot finish. */
static int check_movable(struct retirement *retirement)
{
	struct context *context = retirement->context;
	const char *paths = copies_names_of_kind(context, retirement->inventory, retirement->member, "host_path");
	const char *repository = copies_names_of_kind(context, retirement->inventory, retirement->member, "repository");
	const struct slice servers = copies_of_kind(retirement->inventory, "catalog");
	bool has_server = false;
	JSON_EACH (server, servers)
		has_server |= !json_is(json_get(server, "node"), retirement->name) &&
		              !json_is(json_get(server, "state"), "down");
	if (!has_server)
		return FAIL_WITH(EXIT_FAILED, "%s stays, because no other server runs; add one first",
		                 retirement->name);
	if (paths[0] != '\0')
		print_error("cannot move: %s; " HOST_PATH_ADVICE, paths);
	if (repository[0] != '\0')
		print_error("cannot move: %s; " REPOSITORY_ADVICE, repository);
	if (paths[0] != '\0' || repository[0] != '\0')
		return FAIL_WITH(EXIT_FAILED, "%s stays; deal with that data, and repeat the command",
		                 retirement->name);
	return 0;
}

static int list_targets(struct retirement *retirement, struct slice *ret_rows)
{
	return ask_json(retirement->context, SQL(RETIREMENT_TARGETS, retirement->name, retirement->target), ret_rows);
}

/* A move refuses an unsuitable node before it stops any task, so the next node can be tried. */
static int move_volume(struct retirement *retirement, struct slice volume)
{
	struct context *context = retirement->context;
	const char *job = json_keep(&context->arena, json_get(volume, "job"));
	const char *name = json_keep(&context->arena, json_get(volume, "name"));
	const char *task = arena_string(&context->arena, json_get(volume, "task"));
	struct slice targets;
	int code = list_targets(retirement, &targets);
	JSON_EACH (row, targets) {
		code = call_command(context, "volume move", LIST(job, name),
		                    LIST("--task", task, "--node", cell_text(context, row, 0)));
		if (code != EXIT_FAILED)
			return code;
	}
	return code != 0 && targets.size == 0
	               ? code
	               : FAIL_WITH(EXIT_FAILED, "%s stays, because no other node has taken the volume %s/%s.%s",
	                           retirement->name, job, name, task);
}

/* A move takes along the other volumes of the same tasks, so the list is read again after each. */
static int move_volumes(struct retirement *retirement)
{
	struct slice holdings;
	int code;
	while ((code = ask_json(retirement->context,
	                        REQUEST(list_holdings, ListHoldings, .member = unconst(retirement->name)),
	                        &holdings)) == 0) {
		const struct slice volume = json_at(json_get(holdings, "volumes"), 0);
		if (json_kind(volume) != JSON_OBJECT || (code = move_volume(retirement, volume)) != 0)
			break;
	}
	return code;
}

static bool replica_is_filled(struct slice copy)
{
	return json_is(json_get(copy, "state"), "whole") || json_is(json_get(copy, "state"), "behind");
}

static int load_store(struct retirement *retirement, const char *node)
{
	fprintf(stderr, "%s: loading the store on %s\n", retirement->name, node);
	return call_command(retirement->context, "extension load", LIST("store"), LIST("--node", node));
}

static int await_first_copies(struct retirement *retirement)
{
	struct waiting waiting = {.context = retirement->context, .interval = POLL_MS, .limit = FIRST_COPY_MS};
	int code;
	while ((code = look(retirement)) == 0) {
		bool has_source = false;
		bool is_copying = false;
		JSON_EACH (copy, copies_of_kind(retirement->inventory, "store")) {
			has_source |= replica_is_filled(copy);
			is_copying |= json_is(json_get(copy, "state"), "copying");
		}
		if (!has_source || !is_copying ||
		    (code = wait_more(&waiting, "the node stays, because the store is still being copied")) != 0)
			break;
	}
	return code;
}

static int replace_replica(struct retirement *retirement)
{
	struct context *context = retirement->context;
	const struct slice copies = copies_of_kind(retirement->inventory, "store");
	const struct slice own = copies_find_copy(copies, retirement->member);
	struct slice targets = {0};
	size_t others = 0;
	if (own.size == 0)
		return 0;
	JSON_EACH (copy, copies)
		others += copy.data != own.data &&
		          (replica_is_filled(copy) || json_is(json_get(copy, "state"), "copying"));
	int code = json_is(json_get(own, "state"), "unloaded") ? load_store(retirement, retirement->name) : 0;
	if (code == 0 && others < OTHER_REPLICAS)
		code = list_targets(retirement, &targets);
	JSON_EACH (row, targets) {
		const char *node = cell_text(context, row, 0);
		const struct slice copy = copies_find_copy(copies,
		                                           copies_find_member(retirement->inventory, node, true));
		if (copy.size == 0 || (others == 0 && json_is(json_get(copy, "state"), "unloaded"))) {
			code = load_store(retirement, node);
			break;
		}
	}
	return code != 0 ? code : await_first_copies(retirement);
}

/* The volumes move before the drain, which would keep their tasks down until their turn. A task may create another volume
 * before the drain has begun. */
int run_node_retire(struct context *context, const struct arguments *arguments)
{
	struct retirement retirement = {context, arguments->values[0], .target = flag_or(arguments, "--to", "")};
	struct slice targets;
	if (!check_text(retirement.name, "the node name"))
		return EXIT_USAGE;
	int code = look(&retirement);
	if (code == 0)
		code = check_movable(&retirement);
	if (code == 0 && retirement.target[0] != '\0' && (code = list_targets(&retirement, &targets)) == 0 &&
	    json_count(targets) == 0)
		return FAIL_WITH(EXIT_FAILED, "%s is not another live and eligible node; see clusterctl node status",
		                 retirement.target);
	if (code == 0)
		code = move_volumes(&retirement);
	if (code == 0)
		code = call_command(context, "node drain", LIST(retirement.name),
		                    flag_given(arguments, "--deadline")
		                            ? LIST("--steps", "", "--deadline", flag_value(arguments, "--deadline"))
		                            : LIST("--steps", ""));
	if (code == 0)
		code = move_volumes(&retirement);
	if (code == 0 && (code = look(&retirement)) == 0)
		code = replace_replica(&retirement);
	return code != 0 ? code : call_command(context, "member leave", LIST(retirement.name), NULL);
}
