/* The settings of a job that only an image can have, apart from the image itself (image.h). */
#ifndef CLUSTERD_WORKFLOW_JOBS_CONTAINER_H
#define CLUSTERD_WORKFLOW_JOBS_CONTAINER_H

#include "base/slice.h"
#include "records/confinement.h"

#include <stdint.h>

#define CONTAINER_MOUNTS_MAX 32U
#define CONTAINER_HOSTS_MAX 64U
#define CONTAINER_SYSCTLS_MAX 32U
#define CONTAINER_ULIMITS 16U /* kinds, numbered as Linux numbers its resource limits */
#define ULIMIT_UNLIMITED UINT64_MAX

enum mount_from { MOUNT_FROM_HOST, MOUNT_FROM_FILES, MOUNT_FROM_MEMORY }; /* sent in a TaskMount message */

struct container_mount {
	enum mount_from from;
	struct slice target;
	struct slice source; /* an absolute path, a path in `files`, or empty */
	bool read_only;
	uint64_t size; /* of a tmpfs, in bytes */
	bool create;   /* a path of the host that is missing becomes a directory */
};

struct container_ulimit {
	uint32_t resource;
	uint64_t soft;
	uint64_t hard;
};

struct container_sysctl {
	struct slice name;
	struct slice value;
};

struct container_settings {
	struct container_mount *mounts;
	struct container_ulimit *ulimits;
	struct container_sysctl *sysctls;
	uint32_t mount_count;
	uint32_t ulimit_count;
	uint32_t sysctl_count;
	struct confinement confinement;
	struct slice directory; /* where the command starts; these three may be empty */
	struct slice host_name;
	struct slice hosts;   /* lines for /etc/hosts */
	bool image_directory; /* `directory = image` */
};

static inline uint32_t container_elements(const struct container_settings *settings)
{
	return settings->mount_count + settings->ulimit_count + settings->sysctl_count;
}

bool container_host_name_is_valid(struct slice name);
bool container_mount_is_valid(const struct container_mount *mount);
/* Only those that act within the task's own network or IPC namespace are. */
bool container_sysctl_is_valid(const struct container_sysctl *sysctl);

#endif
