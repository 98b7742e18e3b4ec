/* `workflow recreate --kept`: fetches the directory of a call's last failed attempt. The node sends a tar stream, as for
 * a volume, in which a symbolic link stays a link. */
#include "ask.h"
#include "recreate.h"

#include "base/memory.h"
#include "os/file.h"
#include "process/program.h"
#include "queries/workflows.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_MS 100
#define PENDING_MAX_MS 60000

/* A failure can be recorded while the node is still stopping the program, or measuring its directory. */
static int ask_node(struct context *context, Clusterd__Wire__FetchStep *body, Clusterd__Wire__ContinueVolume *stream)
{
	struct waiting waiting = {
		.context = context, .interval = POLL_MS, .interval_max = 2000, .limit = PENDING_MAX_MS};
	struct slice json;
	int code;
	while ((code = try_json(context, REQUEST_WITH(fetch_step, body), &json)) == 0 &&
	       json_get_bool(json, "pending")) {
		if (wait_more(&waiting, NULL) != 0)
			return error_set(&context->error, ERR_TIMEOUT, "the directory is not ready yet; try again");
	}
	stream->node = body->node;
	stream->transfer = (uint64_t)json_get_number(json, "transfer");
	return code;
}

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
		body.node = (uint64_t)cell_number(node, 0);
		if ((code = ask_node(context, &body, stream)) == 0 || code == ERR_DENIED)
			return code;
		if (code != ERR_NOT_FOUND)
			error_set(&cause, code, "cannot fetch the directory from node %s: %s",
			          cell_text(context, node, 1), context->error.text);
	}
	context->error = cause;
	return cause.code;
}

static int download(struct context *context, Clusterd__Wire__ContinueVolume *stream, int file)
{
	int code;
	while ((code = try_send(context, REQUEST_WITH(continue_volume, stream), SLICE(""))) == 0 &&
	       context->last_reply.payload.size != 0) {
		if (file_write_all(file, context->last_reply.payload) != 0)
			return error_set(&context->error, ERR_IO, "cannot write the archive: %s", strerror(errno));
		stream->offset += context->last_reply.payload.size;
	}
	return code;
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
	char *archive = mem_format("%s.tar", target);
	const struct program_call tar = {
		.argv = PROGRAM_ARGV("tar", "--extract", "--file=../failed.tar", "--no-same-owner",
	                             "--no-same-permissions"),
		.env = (const char *const[]){NULL}, /* TAR_OPTIONS must not apply */
		.directory = target,
		.package = "tar",
	};
	int file = open(archive, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (file < 0 || mkdir(target, 0700) != 0)
		code = error_set(&context->error, ERR_IO, "cannot create %s: %s", target, strerror(errno));
	else if ((code = download(context, &stream, file)) != 0 || (code = program_run(&tar, &context->error)) != 0)
		file_remove_tree(target);
	if (file >= 0)
		close(file);
	unlink(archive);
	mem_free(archive);
	mem_free(target);
	return code;
}
