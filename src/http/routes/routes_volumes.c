/* The routes for volumes. The catalog names a volume's node, and that node handles its files. evhttp buffers a whole
 * request, so an archive that is larger than a request body is uploaded in several requests. */
#include "base/json_reader.h"
#include "http/internal.h"
#include "queries/volume_deletion.h"
#include "queries/volumes.h"
#include "records/volume_stamp.h"

#include <stdio.h>
#include <stdlib.h>

#define ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name
#define SHARED_JOB "all-jobs"
#define PIECE_SIZE (1U << 20)

struct transfer {
	char *job;
	char *stamp;
	uint64_t node;
	uint64_t id;
	uint64_t offset;
	size_t sent; /* of the request body */
	bool has_ended;
};

static void list_volumes(struct exchange *exchange)
{
	struct query query = query_begin(
		"SELECT * FROM (SELECT row_number() OVER (ORDER BY job, name, task) AS position, *"
		" FROM (" VOLUME_LISTING ")) WHERE 1");
	query_filter(exchange, &query, "AND job = ?", "job");
	query_filter(exchange, &query, "AND position > CAST(? AS INTEGER)", "after");
	query_reply_list(exchange, &query, "ORDER BY position");
}

static void create_volume(struct exchange *exchange)
{
	Clusterd__Wire__ChangeVolume *body = native_bind(exchange);
	if (body->move_to[0] == '\0')
		body->move_to = exchange->http->id;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void node_found(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct transfer *transfer = exchange->state;
	struct slice row;
	bool found = row_first(payload, &row);
	transfer->stamp = found ? json_keep(&exchange->arena, row_cell(row, 1)) : NULL;
	if (!found)
		reply_problem(exchange, 404, "not_found", "there is no such volume; see /v1/volumes");
	else if ((transfer->node = (uint64_t)row_number(row, 0)) == 0)
		reply_problem(exchange, 409, "conflict", "the volume's node is away");
	else
		exchange->then(exchange);
}

/* A route without `job` is for shared volumes. */
static void find_node(struct exchange *exchange, exchange_step *then)
{
	struct transfer *transfer = exchange->state = arena_alloc(&exchange->arena, sizeof *transfer);
	transfer->job = parameter_find(exchange, "job") != NULL ? parameter_text(exchange, "job")
	                                                        : arena_string(&exchange->arena, SLICE(SHARED_JOB));
	exchange->then = then;
	struct query query = query_begin("SELECT node_id, iif(created, " VOLUME_STAMP_SQL ", '') FROM (" VOLUME_LISTING
	                                 ") AS v");
	query_add_text(exchange, &query, "WHERE job = ?", transfer->job);
	query_add_text(exchange, &query, "AND name = ?", parameter_text(exchange, "name"));
	query_add_number(exchange, &query, "AND task = ?", parameter_number(exchange, "task"));
	query_send(exchange, &query, 1, node_found);
}

static Clusterd__Wire__VolumeFiles *bind_volume(struct exchange *exchange)
{
	Clusterd__Wire__VolumeFiles *body = native_bind(exchange);
	body->node = ((struct transfer *)exchange->state)->node;
	body->stamp = ((struct transfer *)exchange->state)->stamp;
	return body;
}

/* Sends the route's own request to the volume's node, which may need long for many files. */
static void ask_node(struct exchange *exchange, uint32_t action, native_done *done)
{
	bind_volume(exchange)->action = action;
	native_wait(&exchange->native, SLICE(""), done, MSEC_NEVER, NULL);
}

static void measure(struct exchange *exchange)
{
	ask_node(exchange, ACTION(MEASURE), reply_payload);
}

static void get_volume_size(struct exchange *exchange)
{
	find_node(exchange, measure);
}

/* --- deleting --- */

static void reply_deleted(struct exchange *exchange)
{
	reply_payload(exchange, NULL, SLICE(""));
}

static void start_deletion(struct exchange *exchange)
{
	struct volume_deletion *deletion = arena_alloc(&exchange->arena, sizeof *deletion);
	volume_deletion_begin(deletion, bind_volume(exchange), "its node");
	operation_start(exchange, &deletion->operation, reply_deleted);
}

static void delete_volume(struct exchange *exchange)
{
	find_node(exchange, start_deletion);
}

/* --- archives --- */

static void move_piece(struct exchange *exchange, uint32_t type, struct slice piece, native_done *done)
{
	struct transfer *transfer = exchange->state;
	Clusterd__Wire__ContinueVolume *body = native_prepare(exchange, &exchange->native, type);
	body->node = transfer->node;
	body->transfer = transfer->id;
	body->offset = transfer->offset;
	transfer->offset += piece.size;
	native_wait(&exchange->native, piece, done, MSEC_NEVER, NULL);
}

static void read_piece(struct exchange *exchange);

static void piece_read(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	((struct transfer *)exchange->state)->offset += payload.size;
	((struct transfer *)exchange->state)->has_ended = payload.size == 0;
	if (payload.size != 0)
		reply_stream_write(exchange, payload, read_piece);
	else
		reply_stream_end(exchange);
}

static void read_piece(struct exchange *exchange)
{
	move_piece(exchange, BODY(CONTINUE_VOLUME), SLICE(""), piece_read);
}

/* A wrong offset ends the transfer, for which a task may be waiting. */
static void cancel_export(struct exchange *exchange)
{
	const struct transfer *transfer = exchange->state;
	if (transfer->has_ended)
		return;
	Clusterd__Wire__ContinueVolume *body = native_prepare(exchange, &exchange->native, BODY(CONTINUE_VOLUME));
	body->node = transfer->node;
	body->transfer = transfer->id;
	body->offset = UINT64_MAX;
	native_notify(&exchange->native);
}

static void export_begun(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	((struct transfer *)exchange->state)->id = (uint64_t)json_get_number(payload, "transfer");
	exchange->cleanup = cancel_export;
	if (reply_stream_begin(exchange, "application/x-tar", -1))
		read_piece(exchange);
}

static void begin_export(struct exchange *exchange)
{
	ask_node(exchange, ACTION(EXPORT), export_begun);
}

static void export_volume(struct exchange *exchange)
{
	find_node(exchange, begin_export);
}

/* It follows the request that begins the upload, and each piece. */
static void write_piece(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct transfer *transfer = exchange->state;
	size_t left = exchange->body.size - transfer->sent;
	const struct slice piece = {exchange->body.data + transfer->sent, left < PIECE_SIZE ? left : PIECE_SIZE};
	char upload[24];
	if (transfer->id == 0)
		transfer->id = (uint64_t)json_get_number(payload, "transfer");
	if (left != 0 || (!transfer->has_ended && parameter_number(exchange, "more") == 0)) {
		transfer->sent += piece.size;
		transfer->has_ended = left == 0;
		move_piece(exchange, BODY(CONTINUE_UPLOAD), piece, write_piece);
		return;
	}
	snprintf(upload, sizeof upload, "%" PRIx64, transfer->id);
	json_begin_object(&exchange->json, NULL);
	json_write_string(&exchange->json, "upload", upload);
	json_write_uint(&exchange->json, "offset", transfer->offset);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void begin_upload(struct exchange *exchange)
{
	struct transfer *transfer = exchange->state;
	transfer->id = strtoull(parameter_text(exchange, "upload"), NULL, 16);
	transfer->offset = (uint64_t)parameter_number(exchange, "offset");
	if (transfer->id != 0)
		write_piece(exchange, NULL, SLICE(""));
	else
		ask_node(exchange, ACTION(UPLOAD), write_piece);
}

static void upload_import(struct exchange *exchange)
{
	find_node(exchange, begin_upload);
}

/* clang-format off */
#define NAME PATH("name", AS_TEXT, "The name of the volume", .field = "name")
#define VOLUME PATH("job", AS_TEXT, "The name of the job", .field = "job"), NAME, \
	QUERY("task", AS_NUMBER, "The number of the task; default 0", .field = "task")

const struct route volume_routes[] = {
	{"GET", "/v1/volumes", "listVolumes", "List volumes", list_volumes, .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .parameters = PARAMETERS(QUERY("job", AS_TEXT, "Only those of the job with this name"), PAGE(AS_NUMBER)),
	 .response = LIST_OF("Volume{position:integer,job:string,name:string,task:integer,node:string,"
	                     "created:integer,node_id:integer?,in_use:integer}")},
	{"POST", "/v1/volumes", "createVolume", "Create an empty shared volume", create_volume,
	 .request = BODY(CREATE_VOLUME), .parameters = PARAMETERS(
		MEMBER("name", AS_TEXT, "The name of the volume", .field = "name", .required = true),
		MEMBER("node", AS_TEXT, "The name of its node; default: this one", .field = "move_to"))},
	{"DELETE", "/v1/volumes/{job}/{name}", "deleteVolume", "Delete a volume that no job uses", delete_volume,
	 .request = BODY(BEGIN_VOLUME), .parameters = PARAMETERS(VOLUME)},
	{"GET", "/v1/volumes/{job}/{name}/size", "getVolumeSize", "Measure a volume on its node", get_volume_size,
	 .request = BODY(MEASURE_VOLUME),
	 .response = "{bytes:integer,differs:boolean,uid:integer,gid:integer,mode:integer,empty:boolean,mounted:boolean,"
	             "doubt?:string}",
	 .parameters = PARAMETERS(VOLUME, CONSISTENCY)},
	{"GET", "/v1/volumes/{job}/{name}/archive", "exportVolume", "Download a volume as a tar archive", export_volume,
	 .request = BODY(BEGIN_VOLUME), .response = "application/x-tar", .parameters = PARAMETERS(VOLUME,
		QUERY("live", AS_BOOL, "Even while a task uses it", .field = "live"))},
	{"PUT", "/v1/volumes/" SHARED_JOB "/{name}/imports/{import}", "uploadImport",
	 "Upload a tar archive, or a part of one, for the mounts that name this import", upload_import,
	 .request = BODY(PREPARE_VOLUME), .body = "application/x-tar", .response = "{upload:string,offset:integer}",
	 .parameters = PARAMETERS(NAME, PATH("import", AS_TEXT, "A new name for this content", .field = "import"),
		QUERY("sync", AS_BOOL, "Copy its changed files even if tasks have changed the volume", .field = "sync"),
		QUERY("more", AS_BOOL, "Another part follows within a minute"),
		QUERY("upload", AS_TEXT, "After the first part: from the previous response"),
		QUERY("offset", AS_NUMBER, "After the first part: from the previous response"))},
	{.method = NULL},
};
/* clang-format on */
