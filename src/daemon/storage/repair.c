/* Finds the other servers, downloads a snapshot from one of them, checks that it fits this server's Raft log, and
 * installs it. repair.h explains why this is safe. */
#include "daemon/storage/repair.h"

#include "base/memory.h"
#include "catalog/file/copy.h"
#include "client/client.h"
#include "daemon/storage/damage.h"
#include "daemon/storage/servers.h"
#include "wire/crypto/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONNECT_MS 2000
#define CHUNK_MS 600000 /* the first chunk arrives only when the server has copied its whole catalog */
#define POLL_MS 100

/* --- the other servers --------------------------------------------------------------------------------------------- */

/* Appends addresses, each ending in a NUL. The table of nodes may be what was changed, so --join counts too. */
static void list_servers(const struct config *config, const char *path, uint64_t self, bool damaged, struct buffer *out)
{
	if (!damaged && servers_only_one(path))
		return;
	for (size_t i = 0; i < config->join_count; i++)
		buffer_append(out, config->join[i], strlen(config->join[i]) + 1);
	servers_from_catalog(path, self, out);
	if (damaged)
		servers_from_file(path, out);
}

/* The client token that this node wrote when it last ran. All nodes derive it from the cluster secret. */
static void read_token(const struct config *config, char *token, size_t size)
{
	char *path = mem_format("%s/token", config->data_dir);
	FILE *file = fopen(path, "re");
	if (file == NULL || fgets(token, (int)size, file) == NULL)
		token[0] = '\0';
	token[strcspn(token, "\n")] = '\0';
	if (file != NULL)
		fclose(file);
	mem_free(path);
}

/* --- downloading --------------------------------------------------------------------------------------------------- */

struct download {
	struct clusterd_request *request; /* NULL once it has finished */
	const char *path;
	FILE *file;
	struct error error;
};

static void write_failed(struct download *download)
{
	if (download->error.code == 0)
		error_set(&download->error, ERR_IO, "cannot write %s: %s", download->path, strerror(errno));
}

static void take_chunk(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct download *download = context;
	if (error != NULL)
		download->error = *error;
	else if (reply->payload.size > 0 && fwrite(reply->payload.data, reply->payload.size, 1, download->file) != 1)
		write_failed(download);
	if (error != NULL || !reply->response->more)
		download->request = NULL;
	else
		request_prolong(download->request, CHUNK_MS);
}

/* The signal stays pending for the caller. */
static bool is_asked_to_stop(void)
{
	sigset_t pending;
	return sigpending(&pending) == 0 && (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

static void receive(struct clusterd_client *client, struct download *download)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__SaveSnapshot body = CLUSTERD__WIRE__SAVE_SNAPSHOT__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SAVE_SNAPSHOT;
	request.save_snapshot = &body;
	download->request = request_begin(client, &request, SLICE(""), CHUNK_MS, take_chunk, download);
	while (download->request != NULL && download->error.code == 0) {
		clusterd_client_poll(client, POLL_MS);
		if (download->request != NULL && (!link_is_open(client->link) || is_asked_to_stop()))
			error_set(&download->error, ERR_CLOSED, "the transfer was interrupted");
	}
	clusterd_request_cancel(download->request);
}

static int save_snapshot(struct clusterd_client *client, const char *path, struct error *error)
{
	struct download download = {.path = path};
	int descriptor = open(path, O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
	download.file = descriptor >= 0 ? fdopen(descriptor, "w") : NULL;
	if (download.file != NULL)
		receive(client, &download);
	if (download.file == NULL || fclose(download.file) != 0)
		write_failed(&download);
	*error = download.error;
	return error->code;
}

/* The read is local because the others may have no quorum without this server. Any applied state is committed. */
static int download_from(const struct config *config, const char *address, const char *path, struct error *error)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.namespace_name = "";
	struct clusterd_client *client = NULL;
	struct clusterd_error failure;
	char token[SECRET_TOKEN_SIZE + 1];
	read_token(config, token, sizeof token);
	options.addresses = address;
	options.token = token;
	options.name = "clusterd repair";
	options.consistency = CLUSTERD_LOCAL;
	int code = clusterd_client_create(&options, &client, &failure);
	explicit_bzero(token, sizeof token);
	if (code != 0)
		return error_set(error, code, "%s", failure.text);
	code = clusterd_client_connect(client, CONNECT_MS, &failure);
	code = code != 0 ? error_set(error, code, "%s", failure.text) : save_snapshot(client, path, error);
	clusterd_client_destroy(client);
	return code;
}

/* --- installing ---------------------------------------------------------------------------------------------------- */

/* The log must continue where the snapshot ends. If the snapshot is ahead of the log, the start empties the log. */
static int check_snapshot(const struct data_dir *data, const char *copy, struct catalog_facts *facts,
                          struct error *error)
{
	struct buffer change = BUFFER_EMPTY;
	int code = catalog_facts_read(copy, facts, error);
	if (code == 0)
		code = catalog_check(copy, error);
	if (code == 0)
		code = catalog_find_change(copy, &change, error);
	if (code == 0 && change.size > 0)
		code = error_set(error, ERR_CONFLICT, "its catalog has been changed too");
	buffer_finish(&change);
	if (code != 0)
		return code;
	if (strcmp(facts->cluster_id, data->vote.cluster_id) != 0)
		return error_set(error, ERR_CONFLICT, "it belongs to another cluster");
	if (facts->applied_index == 0 || facts->applied_index + 1 < data->recovery.first_index)
		return error_set(error, ERR_BUSY, "it is too far behind");
	return 0;
}

/* `damaged` is the data directory if SQLite cannot be trusted to write to the old file, and NULL otherwise. */
static int install(struct data_dir *data, const char *copy, const char *path, const char *damaged, uint64_t term,
                   struct error *error)
{
	int code = 0;
	/* A server's term is never below that of its last entry. */
	if (term > data->vote.term) {
		data->vote.term = term;
		data->vote.voted_for = 0;
		code = disk_keep(data->disk, &data->vote, error);
	}
	if (code == 0 && damaged != NULL) {
		code = damage_set_catalog_aside(damaged, error);
		if (code == 0)
			code = catalog_copy(copy, path, error);
		chmod(path, DATA_DIR_CATALOG_MODE);
		return code;
	}
	if (code == 0)
		code = catalog_wal_sync(path, error);
	return code == 0 ? catalog_install(copy, path, 0, error) : code;
}

static int repair_from(const struct config *config, struct data_dir *data, const char *path, const char *address,
                       bool damaged, struct error *error)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	char *directory = mem_format("%s/snapshot", config->data_dir); /* emptied at every start */
	char *copy = mem_format("%s/repair.db", directory);
	mkdir(directory, 0700);
	int code = download_from(config, address, copy, error);
	if (code == 0)
		code = check_snapshot(data, copy, &facts, error);
	if (code == 0)
		code = install(data, copy, path, damaged ? config->data_dir : NULL, facts.applied_term, error);
	if (code != 0)
		error_prefix(error, "%s", address);
	catalog_facts_finish(&facts);
	unlink(copy);
	mem_free(copy);
	mem_free(directory);
	return code;
}

int repair_catalog(const struct config *config, struct data_dir *data, const char *path, const char *cause,
                   bool damaged, struct error *error)
{
	struct buffer servers = BUFFER_EMPTY;
	struct error failure = {0};
	list_servers(config, path, data->vote.node_id, damaged, &servers);
	int code = servers.size == 0 ? ERR_NOT_FOUND : ERR_BUSY;
	for (size_t at = 0; at < servers.size && code != 0 && !is_asked_to_stop();
	     at += strlen(servers.data + at) + 1) {
		if (repair_from(config, data, path, servers.data + at, damaged, &failure) == 0) {
			log_write(LOG_WARNING, "catalog", "%s; replaced it with a snapshot from %s", cause,
			          servers.data + at);
			code = 0;
		}
	}
	if (code == ERR_BUSY)
		error_set(error, code,
		          "%s; waiting for a snapshot from another server, see docs/reference/recovery.md (%s)", cause,
		          failure.text);
	buffer_finish(&servers);
	return code;
}
