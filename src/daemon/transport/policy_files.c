/* Empty files are created and removed atomically, and need no free disk space. */
#include "daemon/transport/policy_files.h"

#include "base/memory.h"
#include "os/log.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define PEERS_FILE "tls-only-peers"
#define CLIENTS_FILE "tls-only-clients"

/* In doubt, plain text is refused. */
static bool is_set(const char *directory, const char *name)
{
	char *path = mem_format("%s/%s", directory, name);
	bool set = access(path, F_OK) == 0 || errno != ENOENT;
	mem_free(path);
	return set;
}

struct tls_policy policy_files_load(const char *directory)
{
	return (struct tls_policy){.peers = is_set(directory, PEERS_FILE), .clients = is_set(directory, CLIENTS_FILE)};
}

static bool store(int directory, const char *name, bool set)
{
	if (!set)
		return unlinkat(directory, name, 0) == 0 || errno == ENOENT;
	int file = openat(directory, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	return file >= 0 && close(file) == 0;
}

void policy_files_save(const char *directory, struct tls_policy policy)
{
	int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (descriptor < 0 || !store(descriptor, PEERS_FILE, policy.peers) ||
	    !store(descriptor, CLIENTS_FILE, policy.clients) || fsync(descriptor) != 0)
		log_write(LOG_WARNING, "network",
		          "cannot store the TLS policy in %s: %s; after a restart, the node uses the previous policy "
		          "until it reaches the leader",
		          directory, strerror(errno));
	if (descriptor >= 0)
		close(descriptor);
}
