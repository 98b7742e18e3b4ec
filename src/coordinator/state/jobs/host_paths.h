/* The replicated state of host paths (catalog/tables/jobs/host_paths.h). A task of a service stays on the node where it has
 * written to a host path, until the job no longer mounts that path or gives it the `backup` method `skip`, or the path is
 * forgotten. As for volumes, the node is identified by its name, which outlasts a rebuild and a restore. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_HOST_PATHS_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_HOST_PATHS_H

#include "coordinator/state/jobs/jobs.h"
#include "records/host_path_stamp.h"

/* These call `visit` for each path of its node that a step or task may write to, except for devices. A path may come twice. */
void isolation_each_host_path(const struct isolation_settings *isolation,
                              void (*visit)(void *context, struct slice path), void *context);
void job_each_host_path(const struct job_settings *settings, void (*visit)(void *context, struct slice path),
                        void *context);
bool job_mounts_host_path(const struct job_settings *settings, struct slice path);
bool job_skips_host_path(const struct job_settings *settings, struct slice path);
/* Returns the name that the rows of this job's path have. */
struct slice job_host_path_user(const struct definition *definition, struct slice path);
/* The newest version of the job with that name decides, so that `skip` needs no running task. */
bool machine_skips_host_path(const struct machine *machine, struct slice user, struct slice path);

struct path_home {
	char node[256]; /* It is empty if the task has no host path that ties it to a node. */
	char path[256]; /* This is for messages, and may be cut short. */
};
int machine_path_home(const struct machine *machine, const struct definition *definition, uint32_t task,
                      struct path_home *ret_home);

/* Reads the stamp that a task must find at the path. It is empty if any will do. */
int machine_path_stamp(const struct machine *machine, const char *node, struct slice path,
                       char ret_stamp[HOST_PATH_STAMP_SIZE]);

/* The rest is private to the state machine. */
int host_path_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);
int host_paths_note_node(struct machine *machine, const struct catalog_node *row); /* before the row is stored */

#endif
