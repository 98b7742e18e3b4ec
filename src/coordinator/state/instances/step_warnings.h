/* A node may send warnings with the result of an `exec` step (executor/calls/output_files.h). Each line becomes an
 * event `step_warning`, which `clusterctl run` prints. */
#ifndef CLUSTERD_COORDINATOR_STATE_STEP_WARNINGS_H
#define CLUSTERD_COORDINATOR_STATE_STEP_WARNINGS_H

#include "coordinator/state/internal.h"

/* It does nothing before FEATURE_STEP_SETUP, and returns the catalog's code. */
int step_warnings_record(struct machine *machine, uint64_t instance, uint32_t ref, struct slice lines);
/* A step without resources has the lines in the metadata of its result. This records them and empties `metadata`. */
int step_warnings_take(struct machine *machine, const struct call *call, struct slice *metadata);
/* These store the lines of that metadata with a result that has a key, and record them again for a call that reuses it. */
int step_warnings_keep(struct machine *machine, const struct call *call, struct slice metadata);
int step_warnings_repeat(struct machine *machine, const struct call *call);
/* Turns the text in the report of a task into that metadata. */
struct text *step_warnings_of_task(struct slice lines);

#endif
