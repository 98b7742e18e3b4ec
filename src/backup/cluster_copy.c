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
	options.namespace_name = "";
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

int backup_copy_cluster(struct backup *backup, void *failures)
{
	if (save_catalog(backup) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	*(unsigned *)failures += backup_save_files(backup) != EXIT_SUCCESS;
	*(unsigned *)failures += backup_save_store(backup) != EXIT_SUCCESS;
	return EXIT_SUCCESS;
}
