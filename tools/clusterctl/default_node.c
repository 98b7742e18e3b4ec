/* Chooses a node when none is named; see default_node.h. */
#include "default_node.h"

#include "command.h"

#include "store/lock.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCAL_DIRECTORY "clusterd-data"
#define LOCAL_SOCKET LOCAL_DIRECTORY "/clusterd.sock"
#define SERVICE_SOCKET "/var/lib/clusterd/clusterd.sock"
#define DEFAULT_PORT "127.0.0.1:9189"

/* Finds ./clusterd-data, or else the nearest one above it that belongs to this user. */
static bool find_project(char ret_directory[PATH_MAX])
{
	char parent[PATH_MAX - sizeof LOCAL_SOCKET];
	if (getcwd(parent, sizeof parent) == NULL)
		return false;
	for (bool here = true;; here = false) {
		struct stat status;
		snprintf(ret_directory, PATH_MAX, "%s/" LOCAL_DIRECTORY, parent);
		if (stat(ret_directory, &status) == 0 && S_ISDIR(status.st_mode) &&
		    (here || status.st_uid == geteuid()))
			return true;
		char *slash = strrchr(parent, '/');
		if (slash == NULL)
			return false;
		*slash = '\0';
	}
}

const char *default_address(void)
{
	static char socket[PATH_MAX + sizeof LOCAL_SOCKET];
	char project[PATH_MAX];
	if (access(LOCAL_SOCKET, F_OK) == 0)
		return LOCAL_SOCKET;
	if (find_project(project) && lock_is_held(project)) {
		snprintf(socket, sizeof socket, "%s/clusterd.sock", project);
		if (access(socket, F_OK) == 0)
			return socket;
	}
	return access(SERVICE_SOCKET, W_OK) == 0 ? SERVICE_SOCKET : DEFAULT_PORT;
}

void tell_of_fallback(const struct context *context)
{
	char project[PATH_MAX];
	if (context->address_is_default &&
	    (strcmp(context->address, SERVICE_SOCKET) == 0 || strcmp(context->address, DEFAULT_PORT) == 0) &&
	    find_project(project))
		fprintf(stderr, "clusterctl: no node is running in %s; using the node at %s\n", project,
		        context->address);
	const char *url = getenv("CLUSTERD_URL");
	if (context->address_is_default && url != NULL && url[0] != '\0')
		fprintf(stderr, "clusterctl: CLUSTERD_URL is only for the SDKs; using the node at %s (see --address)\n",
		        context->address);
}
