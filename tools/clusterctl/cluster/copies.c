/* See copies.h. This also has `clusterctl copies` and the commands for host paths. */
#include "copies.h"

#include "ask.h"

#include "base/json_writer.h"
#include "base/size_text.h"
#include "queries/problems.h"
#include "records/version.h"
#include "workflows/registration.h"

#define POLL_MS 50
#define INVENTORY_MS 12000 /* The leader waits up to nine seconds for a silent node. */

struct slice copies_of(struct context *context)
{
	struct slice json;
	client_set_timeout(context->client, msec_earlier(context->timeout, INVENTORY_MS));
	try_json(context, REQUEST(list_copies, ListCopies, NO_FIELDS), &json);
	client_set_timeout(context->client, context->timeout);
	return json;
}

struct slice copies_of_kind(struct slice inventory, const char *kind)
{
	JSON_EACH (data, json_get(inventory, "data")) {
		if (json_is(json_get(data, "kind"), kind))
			return json_get(data, "copies");
	}
	return SLICE("");
}

static void append_name(struct context *context, struct slice data, struct buffer *out)
{
	static const struct {
		const char *kind, *prefix;
	} kinds[] = {{"volume", "volume "},
	             {"host_path", "host path "},
	             {"job_files", "files of the submitted jobs "},
	             {"repository", "repository "},
	             {"cluster_secret", "cluster secret "}};
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		buffer_append_string(out, json_is(json_get(data, "kind"), kinds[i].kind) ? kinds[i].prefix : "");
	buffer_append_string(out, json_keep(&context->arena, json_get(data, "name")));
}

/* ---- What goes with a node ---- */

static bool is_member(struct slice member, const char *node)
{
	return json_is(json_get(member, "node"), node) || slice_is(json_get(member, "id"), node);
}

struct slice copies_find_member(struct slice inventory, const char *node, bool is_running)
{
	JSON_EACH (member, json_get(inventory, "nodes")) {
		if (is_member(member, node) && json_is(json_get(member, "state"), "alive") == is_running)
			return member;
	}
	return SLICE("");
}

struct slice copies_find_copy(struct slice copies, struct slice member)
{
	JSON_EACH (copy, copies) {
		if (slice_equal(json_get(copy, "id"), json_get(member, "id")))
			return copy;
	}
	return SLICE("");
}

/* A single copy counts even if it is missing, because its disk may only be unmounted, and its tasks wait for that node. */
const char *copies_names_of_kind(struct context *context, struct slice inventory, struct slice member, const char *kind)
{
	struct buffer names = BUFFER_EMPTY;
	JSON_EACH (data, json_get(inventory, "data")) {
		if (!json_is(json_get(data, "kind"), kind) ||
		    copies_find_copy(json_get(data, "copies"), member).size == 0)
			continue;
		buffer_append_string(&names, names.size != 0 ? ", " : "");
		append_name(context, data, &names);
	}
	const char *text = arena_string(&context->arena, buffer_slice(&names));
	buffer_finish(&names);
	return text;
}

void warn_of_last_copies(struct context *context, struct slice inventory, const char *node)
{
	JSON_EACH (member, json_get(inventory, "nodes")) {
		if (!is_member(member, node) || json_is(json_get(member, "state"), "alive"))
			continue;
		JSON_EACH (data, json_get(member, "last_copy_of")) {
			if (json_is(json_get(data, "kind"), "store"))
				print_error("warning: %s has the last copy of the store; keep extensions/store from "
				            "its data "
				            "directory, if you still have it",
				            node);
			else if (json_is(json_get(data, "kind"), "repository"))
				print_error("warning: %s has the repository of the backups, %s", node,
				            json_keep(&context->arena, json_get(data, "name")));
		}
	}
}

/* A script that asks `problems` next must not be ahead of the leader, which looks for them about once a second. */
void warn_of_lost_replica(struct context *context, const char *node)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS};
	struct slice row = {0};
	long long replicas = 0;
	bool is_lost = false;
	JSON_EACH (copy, copies_of_kind(copies_of(context), "store")) {
		if (!json_is(json_get(copy, "node"), node))
			continue;
		is_lost |= json_is(json_get(copy, "state"), "gone") || json_is(json_get(copy, "state"), "down");
		replicas++;
	}
	if (!is_lost && replicas < 2)
		return;
	while (try_row(context, SQL(LOST_REPLICA_PROBLEM, node), &row) == 0 && row.size == 0 &&
	       waiting_time(&waiting) < LEADER_RESPONSE_MS && wait_more(&waiting, NULL) == 0)
		continue;
	print_error("warning: the former %s had a replica of the store, and this node has no copy of it. %s", node,
	            row.size != 0 ? cell_text(context, row, 0)
	                          : "Load the store here, and repeat this command, before you wipe another node.");
}

/* ---- clusterctl copies ---- */

static void append_copy(struct context *context, struct slice copy, struct buffer *out)
{
	long long entries = json_get_number(copy, "entries_missing");
	long long files = json_get_number(copy, "files_missing");
	bool is_whole = json_is(json_get(copy, "state"), "whole");
	buffer_format(out, "%s%s", out->size != 0 ? ", " : "", json_keep(&context->arena, json_get(copy, "node")));
	if (!is_whole)
		buffer_format(out, " (%s", json_keep(&context->arena, json_get(copy, "state")));
	if (entries > 0)
		buffer_format(out, ": %lld entr%s left", entries, entries == 1 ? "y" : "ies");
	if (files > 0)
		buffer_format(out, ": %lld file%s, %s left", files, files == 1 ? "" : "s",
		              SIZE_TEXT(json_get_number(copy, "bytes_missing")));
	if (!is_whole)
		buffer_append_char(out, ')');
}

static void write_data_row(struct context *context, struct slice data, struct json_writer *json, struct buffer *cell)
{
	append_name(context, data, cell);
	json_write_slice(json, "data", buffer_slice(cell));
	json_write_int(json, "whole", json_get_number(data, "whole"));
	json_write_int(json, "wanted", json_get_number(data, "wanted"));
	buffer_clear(cell);
	JSON_EACH (copy, json_get(data, "copies"))
		append_copy(context, copy, cell);
	json_write_slice(json, "nodes", buffer_slice(cell));
}

static void write_node_row(struct context *context, struct slice member, struct json_writer *json, struct buffer *cell)
{
	const char *separator = "has the last copy of: ";
	buffer_format(cell, "%s%s", json_keep(&context->arena, json_get(member, "node")),
	              json_is(json_get(member, "state"), "gone") ? " (former)" : "");
	json_write_slice(json, "node", buffer_slice(cell));
	buffer_clear(cell);
	json_write_raw(json, "state", json_get(member, "state"));
	json_write_string(json, "may_lose", json_get_bool(member, "may_lose") ? "yes" : "no");
	if (json_get_bool(member, "needed_for_quorum")) {
		buffer_append_string(cell, "is needed for a quorum");
		separator = "; has the last copy of: ";
	}
	if (json_get_bool(member, "has_unknown_writes")) {
		buffer_format(cell, "%smay have writes to the store that no other node has",
		              cell->size != 0 ? "; " : "");
		separator = "; has the last copy of: ";
	}
	JSON_EACH (data, json_get(member, "last_copy_of")) {
		buffer_append_string(cell, separator);
		append_name(context, data, cell);
		separator = ", ";
	}
	json_write_slice(json, "because", buffer_slice(cell));
}

static void print_table(struct context *context, struct slice items,
                        void (*write_row)(struct context *context, struct slice item, struct json_writer *json,
                                          struct buffer *cell))
{
	struct buffer rows = BUFFER_EMPTY;
	struct buffer cell = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	JSON_EACH (item, items) {
		buffer_clear(&cell);
		json_begin_object(&json, NULL);
		write_row(context, item, &json, &cell);
		json_end_object(&json);
	}
	json_end_array(&json);
	output_objects(OUTPUT_TABLE, buffer_slice(&rows), stdout);
	buffer_finish(&cell);
	buffer_finish(&rows);
}

static int change_host_path(struct context *context, const struct arguments *arguments, bool forgets)
{
	Clusterd__Wire__ChangeHostPath body = CLUSTERD__WIRE__CHANGE_HOST_PATH__INIT;
	if (!flag_given(arguments, "--node"))
		return FAIL_WITH(EXIT_USAGE, "name the path's node with --node; see clusterctl copies");
	body.member = unconst(flag_value(arguments, "--node"));
	body.path = unconst(arguments->values[0]);
	return ask_simple(context,
	                  forgets ? REQUEST_WITH(forget_host_path, &body) : REQUEST_WITH(adopt_host_path, &body),
	                  SLICE(""));
}

int run_host_path_adopt(struct context *context, const struct arguments *arguments)
{
	return change_host_path(context, arguments, false);
}

int run_host_path_forget(struct context *context, const struct arguments *arguments)
{
	return change_host_path(context, arguments, true);
}

int run_copies(struct context *context, const struct arguments *arguments)
{
	struct slice inventory;
	(void)arguments;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = try_json(context, REQUEST(list_copies, ListCopies, NO_FIELDS), &inventory);
	if (code != 0)
		return report(context);
	if (context->form != OUTPUT_TABLE) {
		output_object(context->form, inventory, stdout);
		return EXIT_DONE;
	}
	output_keep_cells_whole();
	print_table(context, json_get(inventory, "data"), write_data_row);
	putchar('\n');
	print_table(context, json_get(inventory, "nodes"), write_node_row);
	return EXIT_DONE;
}
