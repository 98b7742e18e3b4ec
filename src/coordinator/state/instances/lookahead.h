/* Decides whether a call can reuse a result whose files were released and deleted. It can if nothing will need their content.
 *
 * The leader runs a copy of the instance ahead, and gives each call the result that a look-up would find, until only calls
 * are open that must run. The deleted files in the arguments of those calls, and in the instance's result, are *needed*. Those
 * that the copy still holds for later are *in doubt*. A step that runs again may write other bytes, so the pass is repeated
 * without the results that have such files, until it finds no further ones. The other results are safe to reuse.
 *
 * Nothing here changes the state. If a result disappears after a pass has counted on it, a step can lack an input, and fails. */
#ifndef CLUSTERD_COORDINATOR_STATE_LOOKAHEAD_H
#define CLUSTERD_COORDINATOR_STATE_LOOKAHEAD_H

#include "coordinator/state/instances/reuse.h"
#include "workflow/types/file_value.h"

enum content_need { CONTENT_UNNEEDED, CONTENT_IN_DOUBT, CONTENT_NEEDED };

struct lookahead;

/* Lists the files of a result that the servers no longer keep, sorted and without their sizes. A hash that no type locates
 * may be only text, so it counts only if an instance has released the result. */
void lookahead_list_deleted(struct machine *machine, const struct definition *process, const struct step_result *row,
                            struct slice value, msec now, struct file_ids *out);

/* Returns NULL if the instance cannot be run ahead, as a function cannot. None of its hits may be on their way. */
struct lookahead *lookahead_create(struct machine *machine, uint64_t instance);
void lookahead_destroy(struct lookahead *lookahead); /* NULL is fine. */
/* Tells it the result that was chosen for an open call. This must precede the first lookahead_advance. */
void lookahead_assume(struct lookahead *lookahead, uint32_t ref, const struct step_result *row, struct text *value);
/* Looks at one call. Returns false when it has finished. */
bool lookahead_advance(struct lookahead *lookahead, struct machine *machine, msec now);

/* Once it has finished, these say what becomes of the files of an assumed result, and whether a later call may take a result. */
enum content_need lookahead_need(const struct lookahead *lookahead, struct slice value);
bool lookahead_has_cleared(const struct lookahead *lookahead, uint64_t instance, const struct step_result *row);

#endif
