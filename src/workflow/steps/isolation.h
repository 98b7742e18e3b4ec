/* The isolation settings of a process or job: `user`, `sandbox`, `read_only`, `writable`, `image` and `trusted`.
 * The node that runs the work combines them with its own options (executor/calls/isolation_policy.h). */
#ifndef CLUSTERD_WORKFLOW_ISOLATION_H
#define CLUSTERD_WORKFLOW_ISOLATION_H

#include "base/arena.h"
#include "records/registrar.h"
#include "workflow/jobs/container.h"
#include "workflow/jobs/image.h"

#include <stdint.h>

#define ISOLATION_PATHS_MAX 64U /* in each list */
#define ISOLATION_PORTS_MAX 16U

enum sandbox_setting { SANDBOX_UNSET, SANDBOX_ON, SANDBOX_OFF }; /* sent in a TaskIsolation message */

/* Whether our init is process 1 of an image. Sent in a TaskIsolation message. */
enum init_setting { INIT_OURS, INIT_IF_NEEDED /* only without an OCI runtime */, INIT_NEVER };

struct isolation_settings {
	enum registrar registrar; /* The registry sets it; see workflow/registry/trust.h. */
	bool trusted;
	bool is_of_person; /* It is in the namespace of `user`, and so runs only where a personal job of that user can. */
	struct slice user; /* empty: not set */
	/* The definition is in this namespace. The name is empty for `default`. */
	struct slice namespace;
	enum sandbox_setting sandbox;
	struct slice *read_only;
	struct slice *writable;
	uint32_t read_only_count;
	uint32_t writable_count;
	struct image_settings image;
	struct container_settings container;
	enum init_setting init;
	uint64_t root_disk;                        /* bytes of changes to the image's root; 0: as the node says */
	bool network;                              /* a job has a port with `to`, so its tasks have their own network */
	bool in_cluster_network;                   /* it has `network`; the field above is set too */
	uint16_t inner_ports[ISOLATION_PORTS_MAX]; /* the `to` of each port; 0: the same number as outside */
};

/* Declaring a path asks for a sandbox, unless a variant has turned it off. */
static inline bool isolation_asks_for_sandbox(const struct isolation_settings *settings)
{
	return settings->sandbox == SANDBOX_ON ||
	       (settings->sandbox == SANDBOX_UNSET && settings->read_only_count + settings->writable_count > 0);
}

/* Whether the work must avoid the nodes that have TAG_NO_ISOLATION. */
static inline bool isolation_is_required(const struct isolation_settings *settings)
{
	return settings->registrar == REGISTRAR_WRITER && !isolation_asks_for_sandbox(settings);
}

bool isolation_user_is_valid(struct slice name);
bool isolation_image_user_is_valid(struct slice name); /* also USER:GROUP */
/* An absolute path without empty, "." or ".." parts. */
bool isolation_path_is_valid(struct slice path);
struct isolation_settings isolation_settings_copy(const struct isolation_settings *settings, struct arena *arena);

#endif
