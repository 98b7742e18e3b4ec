/* A node that its cluster has refused records why, and does not start again. Otherwise a service manager would restart it,
 * each time with a higher generation, until the true member is down for a moment and loses its place. */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "discovery/whole_file.h"
#include "os/log.h"

#define REFUSED_FILE "refused"

void host_record_refusal(struct host *host)
{
	struct error error;
	/* A node that has been ready is no old copy; the message was meant for one that advertises the same address. */
	if (!node_was_refused(host->node) || (host->ready_said && host->failure.code != ERR_EXISTS))
		return;
	if (network_write_file(host->network, REFUSED_FILE, host->failure.text, 0644, &error) != 0)
		log_write(LOG_ERROR, "node", "%s; do not start this node again", error.text);
}

int host_check_refusal(const struct host *host, struct error *error)
{
	struct buffer reason = BUFFER_EMPTY;
	struct error ignored;
	char *path = mem_format("%s/" REFUSED_FILE, host->config->data_dir);
	int code = 0;
	if (whole_file_read(path, ERROR_TEXT_SIZE, &reason, &ignored) == 0) {
		const char *text = buffer_string(&reason);
		code = error_set(error, ERR_CONFLICT,
		                 "the cluster has refused this node (delete %s to try again): %.*s", path,
		                 (int)strcspn(text, "\n"), text);
	}
	buffer_finish(&reason);
	mem_free(path);
	return code;
}
