/* Saves one replica of the eventually consistent store. A backup without the store must not replace those that have it. So it is
 * incomplete if the inventory lists any replica, and none that has had its first copy can be read. */
#include "backup/backup.h"

#include <stdlib.h>

#define CATCH_UP_POLLS 150
#define FIRST_POLLS 10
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

static bool has_state(struct slice copies, const char *state)
{
	JSON_EACH (copy, copies) {
		if (json_is(json_get(copy, "state"), state))
			return true;
	}
	return false;
}

/* When a replica returns, all are behind until they have pulled from each other. The one that has missed the least is whole
 * first. The first replica of a cluster counts as copying for a moment. */
static int await_whole_copy(struct backup *backup, struct slice *ret_copies)
{
	int code = list_copies(backup, ret_copies);
	for (int polls = 0; code == EXIT_SUCCESS && polls < CATCH_UP_POLLS && !has_state(*ret_copies, "whole");
	     polls++) {
		bool may_catch_up = polls < FIRST_POLLS && has_state(*ret_copies, "copying");
		JSON_EACH (copy, *ret_copies) {
			if (json_is(json_get(copy, "state"), "behind"))
				may_catch_up |= call_service(backup, backup_member(backup, copy, "id"), "store", "sync",
				                             SLICE("")) == 0;
		}
		if (!may_catch_up)
			break;
		backup_sleep(POLL_MS);
		code = list_copies(backup, ret_copies);
	}
	return code;
}

static bool save_any(struct backup *backup, struct slice copies, const char *state)
{
	JSON_EACH (copy, copies) {
		if (!json_is(json_get(copy, "state"), state))
			continue;
		if (backup_save_as(backup, BACKUP_STORE, download_store, backup_member(backup, copy, "id"), NULL) == 0)
			return true;
		backup_fail("cannot save the store of %s: %s", backup_member(backup, copy, "node"), backup->error.text);
	}
	return false;
}

int backup_save_store(struct backup *backup)
{
	struct slice copies;
	const char *states = "";
	if (await_whole_copy(backup, &copies) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	if (json_count(copies) == 0 || save_any(backup, copies, "whole") || save_any(backup, copies, "behind"))
		return EXIT_SUCCESS;
	JSON_EACH (copy, copies)
		states = backup_format(backup, "%s%s%s (%s)", states, states[0] != '\0' ? ", " : "",
		                       backup_member(backup, copy, "node"), backup_member(backup, copy, "state"));
	return backup_fail(
		"cannot save the store, whose replicas are %s; start a node that has it and load the store there, "
		"or give a replica up with `clusterctl store forget NODE`%s",
		states, has_state(copies, "unloaded") ? " and by deleting its extensions/store" : "");
}
