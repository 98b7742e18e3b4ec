/* Copies the account, the certificates and the local authority from the volume of an ingress of release 0.4 into the
 * cluster's secrets. The volume is only read. `enable` stores its settings afterwards, which ends the imports. */
#include "ingress.h"

#include "jobs/job_query.h"
#include "jobs/volume.h"

#include "base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#define VOLUME "data"
#define OLD_AUTHORITY "/" CADDY_STORAGE "/pki/authorities/local/root"

static int download(struct context *context, uint64_t node, const char *directory)
{
	struct reply reply;
	Clusterd__Wire__ContinueVolume next = CLUSTERD__WIRE__CONTINUE_VOLUME__INIT;
	int code = try_ask(context,
	                   REQUEST(begin_volume, VolumeFiles, .node = node, .job = unconst(INGRESS_JOB),
	                           .name = unconst(VOLUME), .action = VOLUME_ACTION(EXPORT), .live = true),
	                   &reply);
	if (code != 0)
		return code;
	next.node = node;
	next.transfer = (uint64_t)json_get_number(reply.payload, "transfer");
	reply_finish(&reply);
	setenv("CLUSTERD_IMPORT", directory, 1);
	FILE *tar = popen("tar -xof - -C \"$CLUSTERD_IMPORT\"", "we"); /* NOLINT(cert-env33-c): a constant command */
	for (size_t size = 1; tar != NULL && size != 0 &&
	                      (code = try_ask(context, REQUEST_WITH(continue_volume, &next), &reply)) == 0;) {
		size = fwrite(reply.payload.data, 1, reply.payload.size, tar);
		next.offset += size;
		reply_finish(&reply);
	}
	if ((tar == NULL || pclose(tar) != 0) && code == 0)
		code = error_set(&context->error, ERR_IO, "tar cannot unpack it");
	return code;
}

static int store_certificates(struct context *context, struct slice settings, const char *directory)
{
	struct buffer path = BUFFER_EMPTY;
	int code = 0;
	buffer_format(&path, "%s/", directory);
	caddy_certificate_path(settings, "", &path);
	DIR *hosts = opendir(buffer_string(&path));
	for (const struct dirent *entry; hosts != NULL && code == 0 && (entry = readdir(hosts)) != NULL;) {
		code = entry->d_name[0] != '.' ? store_issued(context, settings, directory, entry->d_name) : 0;
		code = code == ERR_NOT_FOUND ? 0 : code;
	}
	if (hosts != NULL)
		closedir(hosts);
	buffer_finish(&path);
	return code;
}

static int store_all(struct context *context, struct slice settings, const char *directory)
{
	struct buffer path = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	bool has_acme = json_kind(json_get(settings, "directory")) == JSON_STRING;
	int code = has_acme ? store_certificates(context, settings, directory) : 0;
	buffer_format(&path, "%s/", directory);
	caddy_account_path(settings, &path);
	if (code == 0 && has_acme && ingress_read_file(buffer_string(&path), ".key", &value))
		code = secret_store(context, ACCOUNT, json_get_text(settings, "account", &path), buffer_slice(&value));
	buffer_clear(&value);
	if (code == 0 && ingress_read_file(directory, OLD_AUTHORITY ".crt", &value) &&
	    ingress_read_file(directory, OLD_AUTHORITY ".key", &value))
		code = secret_store(context, AUTHORITY, "", buffer_slice(&value));
	buffer_finish(&value);
	buffer_finish(&path);
	return code;
}

/* Returns 1, 0 if there is no volume, or an ERR_ code. */
static int unpack_volume(struct context *context, const char *directory)
{
	static const char sql[] = "SELECT v.node, (SELECT id FROM node WHERE name = v.node AND state = 'alive')"
				  " FROM volume AS v WHERE job = '" INGRESS_JOB "' AND name = '" VOLUME "'";
	struct buffer row = BUFFER_EMPTY;
	struct buffer node = BUFFER_EMPTY;
	int code = query_row(context, sql, NULL, 0, &row);
	if (code == 0 && row.size != 0) {
		code = row_number(&row, 1) != 0 ? download(context, (uint64_t)row_number(&row, 1), directory)
		                                : error_set(&context->error, ERR_CONFLICT, "the node is down");
		if (code != 0)
			error_prefix(&context->error,
			             "nothing was changed, because the certificates on node %s cannot be read (to do "
			             "without "
			             "them, run `clusterctl volume forget " INGRESS_JOB " " VOLUME "`)",
			             row_text(&row, 0, &node));
		code = code == 0 ? 1 : code;
	}
	buffer_finish(&node);
	buffer_finish(&row);
	return code;
}

int import_volume(struct context *context, struct slice settings, const char *directory)
{
	char *copy = mem_format("%s/volume", directory);
	int code = mkdir(copy, 0700) == 0
	                   ? unpack_volume(context, copy)
	                   : error_set(&context->error, ERR_IO, "cannot create %s: %s", copy, strerror(errno));
	if (code == 1)
		code = store_all(context, settings, copy);
	ingress_remove_tree(copy); /* now, because the user may interrupt the rollout that follows */
	mem_free(copy);
	return code;
}
