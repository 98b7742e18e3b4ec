/* `workflow recreate --kept`: fetches the directory of a call's last failed attempt. */
#include "ask.h"
#include "kept_directory.h"
#include "recreate.h"

#include "base/memory.h"
#include "queries/workflows.h"

#include <inttypes.h>

/* The catalog has only the node of the latest attempt. If an earlier one is wanted, any node may have it. */
static int start_export(const struct recreation *recreation, Clusterd__Wire__ContinueVolume *stream)
{
	struct context *context = recreation->context;
	Clusterd__Wire__FetchStep body = {.instance = recreation->instance, .ref = recreation->ref};
	struct slice row, nodes;
	struct error cause;
	int code = try_row(context, SQL(SQL_LAST_FAILED_ATTEMPT, DECIMAL(body.instance), DECIMAL(body.ref)), &row);
	if (code != 0)
		return code;
	body.attempt = (uint32_t)cell_number(row, 0);
	if (body.attempt == 0)
		return error_set(&context->error, ERR_NOT_FOUND, "no attempt of call %u has failed", body.ref);
	bool is_latest = body.attempt == json_get_number(recreation->call, "attempt");
	const char *name = is_latest ? json_keep(&context->arena, json_get(recreation->call, "node")) : "";
	if ((code = try_json(context, SQL(SQL_NODES_OF_ATTEMPT, name), &nodes)) != 0)
		return code;
	error_set(&cause, ERR_NOT_FOUND,
	          "no node has the directory of attempt %u: it may have expired with its log, or exceeded the node's "
	          "--failed-kept-size. Leave out --kept to recreate the call",
	          body.attempt);
	JSON_EACH (node, nodes) {
		stream->node = body.node = (uint64_t)cell_number(node, 0);
		code = kept_directory_ask(context, REQUEST_WITH(fetch_step, &body), &stream->transfer);
		if (code == 0 || code == ERR_DENIED)
			return code;
		if (code != ERR_NOT_FOUND)
			error_set(&cause, code, "cannot fetch the directory from node %s: %s",
			          cell_text(context, node, 1), context->error.text);
	}
	context->error = cause;
	return cause.code;
}

int recreate_fetch_kept(const struct recreation *recreation)
{
	struct context *context = recreation->context;
	Clusterd__Wire__ContinueVolume stream = CLUSTERD__WIRE__CONTINUE_VOLUME__INIT;
	if (!json_get_bool(recreation->call, "keep_failed"))
		return error_set(&context->error, ERR_NOT_FOUND,
		                 "workflow %" PRIu64 " was not started with --keep-failed", recreation->instance);
	int code = start_export(recreation, &stream);
	if (code != 0)
		return code;
	char *target = mem_format("%s/failed", recreation->directory);
	code = kept_directory_download(context, REQUEST_WITH(continue_volume, &stream), &stream, target);
	mem_free(target);
	return code;
}
