/* Which version a failed update falls back to, and which one a revert returns to. Each release has changed these rules,
 * and an entry must be applied with those of its own version of the state machine, so all of them are in this one file.
 * Functions that ask a question return 1, 0 or an error. */
#ifndef CLUSTERD_COORDINATOR_STATE_GOOD_VERSIONS_H
#define CLUSTERD_COORDINATOR_STATE_GOOD_VERSIONS_H

#include "coordinator/state/jobs/job_builds.h"

/* The caller flushes the jobs first, if it applies an entry. */
int version_keeps_crashing(const struct machine *machine, struct slice job_name, uint32_t version);
/* Whether a project's revert overlooks the crashes of a version that it would leave as it is. */
bool revert_overlooks_unchanged(const struct machine *machine);

/* A version that a user has reverted is not good until it is deployed again. `target` is the version that replaces it,
 * or 0 if the revert removes the job. */
int version_note_reverted(struct machine *machine, const struct definition *definition, uint32_t target);
int version_note_deployed(struct machine *machine, const struct definition *definition);
int version_was_reverted(const struct machine *machine, const struct definition *definition); /* NULL was not */

bool rollout_is_unfinished_update(const struct rollout *rollout);
/* The version to which the next update can fall back. NULL: the job has never worked. */
int job_find_fallback(struct machine *machine, const struct job *job, const struct definition **ret_version);
/* The default target of `job revert`, or NULL. Appends the versions that it skips, and why. */
int job_find_revert_target(struct machine *machine, const struct job *job, const struct definition **ret_target,
                           struct buffer *skipped);

bool build_is_good(const struct build *build);
/* Sets `crashed` of a build that is being replaced, because the rows of its tasks will expire. */
int build_note_crashes(struct machine *machine, struct build *build);

#endif
