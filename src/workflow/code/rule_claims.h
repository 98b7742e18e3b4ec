/* A rollback and an old worker that restarts during a rollout declare the same earlier start rules. Only the workers that
 * are connected tell them apart: the earlier rules wait while any worker has those of the newest version.
 *
 * The response to a declaration therefore gives the worker a claim for each workflow, which it sends with its offers. A claim
 * has the hash of the worker's rules, and the version that was the newest at that time. */
#ifndef CLUSTERD_WORKFLOW_CODE_RULE_CLAIMS_H
#define CLUSTERD_WORKFLOW_CODE_RULE_CLAIMS_H

#include "base/buffer.h"
#include "workflow/definitions/definition.h"

/* Rules wait only for those of a higher rank. So the result does not depend on the order in which workers declare them. */
static inline uint32_t claim_rank(const struct definition *definition)
{
	return definition->restores != 0 ? definition->restores : definition->version;
}

/* Appends a JSON string. */
void claim_print(const struct definition *declared, struct buffer *out);
/* Whether the offer with this signature claims the rules of `newest`. */
bool claim_has_rules(struct slice signature, const struct definition *newest);
/* Whether the worker with this offer must repeat its declaration, because its rules wait. That includes a worker that was
 * disconnected while another one restored earlier rules. */
bool claim_waits(struct slice signature, const struct definition *newest);

#endif
