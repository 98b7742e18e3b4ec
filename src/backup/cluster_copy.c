/* Downloads what a backup has besides the volumes: the catalog, the stored files that it refers to, and the store. The
 * layout is that of `snapshot save --with-files`. */
#include "backup/backup.h"

#include "catalog/file/copy.h"
#include "client/client.h"
#include "daemon/storage/backup_checksum.h"
#include "executor/files/file_io.h"
#include "store/room.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define TOKEN_SIZE_MAX 1024

int backup_save_as(struct backup *backup, const char *name, backup_download *fill, const char *what, void *context)
{
	const char *path = backup_staged(backup, name);
	struct backup_stream stream = {
		.file = file_create_below(AT_FDCWD, path, 0600), .purpose = ROOM_FOR_BACKUP, .context = context};
	if (stream.file < 0)
		return error_set(&backup->error, ERR_IO, "cannot create %s: %s", path, strerror(errno));
	int code = fill(backup, what, &stream);
	close(stream.file);
	if (code != 0)
		unlink(path);
	return code;
}

/* ---- The catalog ---- */

struct catalog_download {
	struct backup *backup;
	struct backup_stream *stream;
	int code;
	bool over;
};

static void take_piece(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct catalog_download *into = context;
	if (into->code == 0)
		into->code = error != NULL ? error_set(&into->backup->error, error->code, "%s", error->text)
		                           : backup_write(into->backup, into->stream, buffer_slice(&reply->payload));
	into->over = error != NULL || !reply->response->more;
}

static int receive_catalog(struct backup *backup, struct clusterd_client *client, struct backup_stream *stream)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__SaveSnapshot body = CLUSTERD__WIRE__SAVE_SNAPSHOT__INIT;
	struct catalog_download into = {.backup = backup, .stream = stream};
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SAVE_SNAPSHOT;
	request.save_snapshot = &body;
	request_begin(client, &request, SLICE(""), CLUSTERD_NO_TIMEOUT, take_piece, &into);
	int code = client_turn_until(client, &into.over, MSEC_NEVER, &backup->error);
	return code != 0 ? code : into.code;
}

/* An agent has no catalog, and does not pass on anything so large. The servers accept the token beside its socket. */
static int download_catalog(struct backup *backup, const char *servers, struct backup_stream *stream)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_client *client;
	struct clusterd_error failure;
	char token[TOKEN_SIZE_MAX] = "";
	int code = receive_catalog(backup, backup->client, stream);
	if (code != ERR_UNSUPPORTED)
		return code;
	int directory = (int)(strrchr(backup->socket, '/') - backup->socket);
	int file = open(backup_format(backup, "%.*s/token", directory, backup->socket), O_RDONLY | O_CLOEXEC);
	if (file >= 0) {
		options.token = file_read_all(file, token, sizeof token - 1) > 0 ? token : NULL;
		token[strcspn(token, "\r\n")] = '\0';
		close(file);
	}
	options.addresses = servers;
	if (clusterd_client_create(&options, &client, &failure) != 0)
		return error_set(&backup->error, failure.code, "%s", failure.text);
	code = clusterd_client_connect(client, backup->timeout_ms, &failure) == 0
	               ? receive_catalog(backup, client, stream)
	               : error_set(&backup->error, failure.code, "%s", failure.text);
	clusterd_client_destroy(client);
	return code;
}

static int save_catalog(struct backup *backup)
{
	static const char sql[] = "SELECT group_concat(address) FROM node WHERE role = 'server' AND state = 'alive'";
	const char *path = backup_staged(backup, BACKUP_CATALOG);
	const char *servers;
	if (backup_query(backup, sql, NULL, &servers) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	int code = backup_save_as(backup, BACKUP_CATALOG, download_catalog, servers, NULL);
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	if (code == 0)
		code = catalog_facts_read(path, &facts, &backup->error);
	catalog_facts_finish(&facts);
	if (code == 0)
		code = catalog_trim_backup(path, &backup->error);
	if (code == 0 || code == ERR_VERSION) /* one from a newer server is not trimmed */
		code = backup_checksum_append(path, &backup->error);
	return code == 0 ? EXIT_SUCCESS : backup_fail("cannot save the catalog: %s", backup->error.text);
}

/* ---- The store ---- */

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

/* A reply is terminated, so the number ends within it. */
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

/* Saves the first replica that can be read. If there is none because its node is away, this backup must not replace those
 * that have the store. */
static int save_store(struct backup *backup)
{
	static const char away_sql[] = "SELECT value FROM kv WHERE key = ?1"
				       " AND NOT EXISTS (SELECT 1 FROM node WHERE name = kv.value AND state = 'alive')";
	const char *nodes;
	const char *away;
	int code = backup_query(backup, "SELECT json_group_array(name) FROM node WHERE state = 'alive'", NULL, &nodes);
	JSON_EACH (name, slice_of(code == EXIT_SUCCESS ? nodes : "[]")) {
		const char *node = backup_text(backup, name);
		if (call_service(backup, node, "clusterd", "extensions", SLICE("")) != 0)
			code = backup_fail("cannot look for the store on %s: %s", node, backup->error.text);
		else if (!lists_store(backup, backup->payload))
			continue;
		else if (backup_save_as(backup, BACKUP_STORE, download_store, node, NULL) == 0)
			return backup_put(backup, BACKUP_KEY_STORE, node);
		else
			code = backup_fail("cannot save the store of %s: %s", node, backup->error.text);
	}
	if (code != EXIT_SUCCESS || (code = backup_query(backup, away_sql, BACKUP_KEY_STORE, &away)) != EXIT_SUCCESS ||
	    away[0] == '\0')
		return code;
	return backup_fail("cannot save the store: its node %s is not alive; if the store is permanently lost, run "
	                   "`clusterctl backup forget-store`",
	                   away);
}

int backup_copy_cluster(struct backup *backup, void *failures)
{
	if (save_catalog(backup) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	*(unsigned *)failures += backup_save_files(backup) != EXIT_SUCCESS;
	*(unsigned *)failures += save_store(backup) != EXIT_SUCCESS;
	return EXIT_SUCCESS;
}
