/* Saves one replica of the eventually consistent store. A backup without the store must not replace those that have it. So the
 * cluster remembers which member supplied the store last, and backups are incomplete while that member is gone and no other
 * has a replica with its first copy. */
#include "backup/backup.h"

#include <stdlib.h>

#define CATCH_UP_POLLS 150
#define POLL_MS 200

static int call_service(struct backup *backup, const char *node, const char *service, const char *method,
                        struct slice request)
{
	Clusterd__Wire__CallService body = CLUSTERD__WIRE__CALL_SERVICE__INIT;
	body.member = BACKUP_FIELD(node);
	body.service = BACKUP_FIELD(service);
	body.method = BACKUP_FIELD(method);
	body.timeout_ms = (uint32_t)backup->timeout_ms;
	int code = backup_ask_patiently(backup, BACKUP_REQUEST(CALL_SERVICE, call_service, &body), request);
	if (code == 0 && backup->response->service_reply->code != 0)
		code = error_set(&backup->error, ERR_IO, "%.*s", SLICE_ARGS(backup->payload));
	return code;
}

/* A reply ends with a NUL, so reading the netstring's length cannot run past the reply. */
static bool take_netstring(struct slice *rest, struct slice *ret_text)
{
	char *colon;
	size_t size = strtoul(rest->data, &colon, 10);
	size_t start = (size_t)(colon - rest->data) + 1;
	if (*colon != ':' || size >= rest->size - start)
		return false;
	*ret_text = (struct slice){rest->data + start, size};
	*rest = (struct slice){rest->data + start + size + 1, rest->size - start - size - 1};
	return true;
}

/* Each reply has the next request and a piece of the file. The last piece is empty. */
static int download_store(struct backup *backup, const char *node, struct backup_stream *stream)
{
	struct slice next = SLICE("");
	struct slice piece;
	int code;
	do {
		code = call_service(backup, node, "store", "backup", next);
		struct slice rest = backup->payload;
		if (code != 0)
			return code;
		if (!take_netstring(&rest, &next) || !take_netstring(&rest, &piece))
			return error_set(&backup->error, ERR_INVALID, "the store sent a malformed reply");
		code = backup_write(backup, stream, piece);
	} while (code == 0 && piece.size > 0);
	return code;
}

static bool lists_store(struct backup *backup, struct slice extensions)
{
	bool found = false;
	JSON_EACH (extension, extensions)
		found = found || strcmp(backup_member(backup, extension, "name"), "store") == 0;
	return found;
}

/* Lists the store's copies from the inventory. */
static int list_copies(struct backup *backup, struct slice *ret_copies)
{
	Clusterd__Wire__ListCopies body = CLUSTERD__WIRE__LIST_COPIES__INIT;
	int code = backup_ask(backup, BACKUP_REQUEST(LIST_COPIES, list_copies, &body), SLICE(""));
	*ret_copies = SLICE("[]");
	if (code != 0)
		return backup_fail("cannot list the replicas of the store: %s", backup->error.text);
	JSON_EACH (data, json_get(backup->payload, "data")) {
		if (json_is(json_get(data, "kind"), "store"))
			*ret_copies = slice_of(arena_string(&backup->arena, json_get(data, "copies")));
	}
	return EXIT_SUCCESS;
}

static bool has_copy(struct slice copies, const char *key, struct slice value, const char *state)
{
	JSON_EACH (copy, copies) {
		if (slice_equal(json_get(copy, key), value) && json_is(json_get(copy, "state"), state))
			return true;
	}
	return false;
}

/* When a replica returns, all are behind until they have pulled from each other. The one that has missed the least is whole
 * first. */
static int await_whole_copy(struct backup *backup, struct slice *ret_copies)
{
	int code = list_copies(backup, ret_copies);
	for (int polls = 0; code == EXIT_SUCCESS && polls < CATCH_UP_POLLS; polls++) {
		bool is_behind = false;
		if (has_copy(*ret_copies, "state", SLICE("\"whole\""), "whole"))
			break;
		JSON_EACH (copy, *ret_copies) {
			if (json_is(json_get(copy, "state"), "behind"))
				is_behind |= call_service(backup, backup_member(backup, copy, "node"), "store", "sync",
				                          SLICE("")) == 0;
		}
		if (!is_behind)
			break;
		backup_sleep(POLL_MS);
		code = list_copies(backup, ret_copies);
	}
	return code;
}

enum choice { WHOLE, FILLED, INCOMPLETE };

static enum choice choice_of(struct slice copies, struct slice member)
{
	struct slice id = json_get(member, "id");
	return has_copy(copies, "id", id, "whole")     ? WHOLE
	       : has_copy(copies, "id", id, "copying") ? INCOMPLETE
	                                               : FILLED;
}

/* Saves the first replica of this kind that can be read. Returns its node, or an empty text. */
static struct slice save_first(struct backup *backup, struct slice nodes, struct slice copies, enum choice choice,
                               int *code)
{
	JSON_EACH (member, nodes) {
		const char *node = backup_member(backup, member, "name");
		if (choice_of(copies, member) != choice)
			continue;
		if (call_service(backup, node, "clusterd", "extensions", SLICE("")) != 0)
			*code = backup_fail("cannot look for the store on %s: %s", node, backup->error.text);
		else if (!lists_store(backup, backup->payload))
			continue;
		else if (backup_save_as(backup, BACKUP_STORE, download_store, node, NULL) == 0)
			return member;
		else
			*code = backup_fail("cannot save the store of %s: %s", node, backup->error.text);
	}
	return SLICE("");
}

static int note_supplier(struct backup *backup, struct slice member)
{
	int code = backup_put(backup, BACKUP_KEY_STORE_ID, arena_string(&backup->arena, member));
	return code != EXIT_SUCCESS ? code
	                            : backup_put(backup, BACKUP_KEY_STORE, backup_member(backup, member, "name"));
}

/* Fails if the member that supplied the store last, as `name`, does not run. If its id is not known, the inventory tells whether
 * a member of that name has gone with a replica. */
static int check_supplier(struct backup *backup, const char *name, struct slice nodes, struct slice copies)
{
	const char *text;
	if (backup_get(backup, BACKUP_KEY_STORE_ID, &text))
		return EXIT_FAILURE;
	struct slice supplier = json_check(slice_of(text), NULL) == 0 ? slice_of(text) : SLICE("{}");
	bool has_id = json_is(json_get(supplier, "name"), name);
	const char *why = "is not alive";
	JSON_EACH (member, nodes) {
		bool is_named = json_is(json_get(member, "name"), name);
		if (has_id ? slice_equal(json_get(member, "id"), json_get(supplier, "id"))
		           : is_named && !has_copy(copies, "node", json_get(member, "name"), "gone"))
			return EXIT_SUCCESS;
		why = is_named ? "was replaced, and no running node has a copy" : why;
	}
	return backup_fail("cannot save the store: its node %s %s; if the store is permanently lost, run "
	                   "`clusterctl backup forget-store`",
	                   name, why);
}

/* A replica without its first copy has only the writes since it was loaded. It is saved only if it cannot hide the loss of the
 * others, because a restore would take it for the whole store. */
int backup_save_store(struct backup *backup)
{
	static const char sql[] =
		"SELECT json_group_array(json_object('id', id, 'name', name)) FROM node WHERE state = 'alive'";
	const char *text, *last;
	struct slice copies;
	int code = EXIT_SUCCESS;
	if (await_whole_copy(backup, &copies) || backup_query(backup, sql, NULL, &text))
		return EXIT_FAILURE;
	const struct slice nodes = slice_of(text);
	struct slice supplier = save_first(backup, nodes, copies, WHOLE, &code);
	if (supplier.size == 0)
		supplier = save_first(backup, nodes, copies, FILLED, &code);
	if (supplier.size != 0)
		return note_supplier(backup, supplier);
	if (code != EXIT_SUCCESS || backup_get(backup, BACKUP_KEY_STORE, &last) ||
	    (last[0] != '\0' && check_supplier(backup, last, nodes, copies)))
		return EXIT_FAILURE;
	supplier = save_first(backup, nodes, copies, INCOMPLETE, &code);
	if (supplier.size == 0)
		return code;
	return last[0] == '\0' ? note_supplier(backup, supplier) : EXIT_SUCCESS;
}
