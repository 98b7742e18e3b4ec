/* Copies the account, the certificates and the local authority from the volume of an ingress of release 0.4 into the
 * cluster's secrets. The volume is only read. `enable` stores its settings afterwards, which ends the imports. */
#include "ingress/ingress.h"

#include "base/memory.h"
#include "os/file.h"
#include "queries/ingress.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>

#define OLD_AUTHORITY "/" CADDY_STORAGE "/pki/authorities/local/root"

static int download(struct ingress_node *node, uint64_t holder, const char *directory)
{
	int code = ingress_ask(node, REQUEST(begin_volume, VolumeFiles, .node = holder, .job = unconst(INGRESS_JOB),
	                                     .name = unconst(INGRESS_OLD_VOLUME), .action = VOLUME_ACTION(EXPORT),
	                                     .live = true));
	if (code != 0)
		return code;
	Clusterd__Wire__ContinueVolume next = {.node = holder,
	                                       .transfer = (uint64_t)json_get_number(node->response, "transfer")};
	setenv("CLUSTERD_IMPORT", directory, 1);
	FILE *tar = popen("tar -xof - -C \"$CLUSTERD_IMPORT\"", "we"); /* NOLINT(cert-env33-c): a constant command */
	for (size_t size = 1;
	     tar != NULL && size != 0 && (code = ingress_ask(node, REQUEST_WITH(continue_volume, &next))) == 0;) {
		size = fwrite(node->response.data, 1, node->response.size, tar);
		next.offset += size;
	}
	if ((tar == NULL || pclose(tar) != 0) && code == 0)
		code = error_set(node->error, ERR_IO, "tar cannot unpack it");
	return code;
}

static int store_certificates(struct ingress_node *node, struct slice settings, const char *directory)
{
	struct buffer path = BUFFER_EMPTY;
	int code = 0;
	buffer_format(&path, "%s/", directory);
	caddy_certificate_path(settings, "", &path);
	DIR *hosts = opendir(buffer_string(&path));
	for (const struct dirent *entry; hosts != NULL && code == 0 && (entry = readdir(hosts)) != NULL;) {
		code = entry->d_name[0] != '.' ? store_issued(node, settings, directory, entry->d_name) : 0;
		code = code == ERR_NOT_FOUND ? 0 : code;
	}
	if (hosts != NULL)
		closedir(hosts);
	buffer_finish(&path);
	return code;
}

static int store_all(struct ingress_node *node, struct slice settings, const char *directory)
{
	struct buffer path = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	bool has_acme = json_kind(json_get(settings, "directory")) == JSON_STRING;
	int code = has_acme ? store_certificates(node, settings, directory) : 0;
	buffer_format(&path, "%s/", directory);
	caddy_account_path(settings, &path);
	if (code == 0 && has_acme && ingress_read_file(buffer_string(&path), ".key", &value))
		code = secret_store(node, ACCOUNT, json_get_text(settings, "account", &path), buffer_slice(&value));
	buffer_clear(&value);
	if (code == 0 && ingress_read_file(directory, OLD_AUTHORITY ".crt", &value) &&
	    ingress_read_file(directory, OLD_AUTHORITY ".key", &value))
		code = secret_store(node, AUTHORITY, "", buffer_slice(&value));
	buffer_finish(&value);
	buffer_finish(&path);
	return code;
}

/* Returns 1, 0 if there is no volume, or an ERR_ code. */
static int unpack_volume(struct ingress_node *node, const char *directory)
{
	struct buffer name = BUFFER_EMPTY;
	int code = ingress_ask(node, SQL(INGRESS_OLD_VOLUME_NODE));
	if (code != 0 || json_count(node->response) == 0)
		return code;
	uint64_t holder = (uint64_t)json_number(ingress_cell(node, 1));
	json_text(ingress_cell(node, 0), &name);
	code = holder != 0 ? download(node, holder, directory)
	                   : error_set(node->error, ERR_CONFLICT, "the node is down");
	if (code != 0)
		error_prefix(node->error,
		             "nothing was changed, because the certificates on node %s cannot be read (to do without "
		             "them, run `clusterctl volume forget " INGRESS_JOB " " INGRESS_OLD_VOLUME "`)",
		             buffer_string(&name));
	buffer_finish(&name);
	return code == 0 ? 1 : code;
}

int import_volume(struct ingress_node *node, struct slice settings)
{
	char *copy = mem_format("%s/ingress.XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
	int code = mkdtemp(copy) != NULL
	                   ? unpack_volume(node, copy)
	                   : error_set(node->error, ERR_IO, "cannot create %s: %s", copy, strerror(errno));
	if (code == 1)
		code = store_all(node, settings, copy);
	file_remove_tree(copy);
	mem_free(copy);
	return code;
}
