/* The leader's part in retrying the calls of a worker that has crashed. The state machine counts the crashes of each call
 * (ending.c), and the dispatcher keeps such calls apart (dispatch_suspects.c). */
#include "node/calls/internal.h"

#define POSTPONE_MS 500

enum company crashes_company(const struct call *call)
{
	return call->crashes == 0 ? COMPANY_ANY : call_runs_alone(call) ? COMPANY_NONE : COMPANY_NO_SUSPECT;
}

struct text *crashes_metadata(const struct call *call)
{
	bool counts = !ref_is_activation(call->ref);
	return counts ? text_create(SLICE(CRASH_METADATA)) : NULL;
}

bool crashes_postpone_expiry(struct node *node, struct call_id id, enum expiry expiry)
{
	const struct place *place = dispatch_where(node->calls->dispatch, id);
	const struct spot *spot = place != NULL ? dispatch_place_context(place) : NULL;
	if (spot == NULL || spot->place == 0 || !((const struct site_worker *)spot)->origin.disconnected)
		return false;
	dispatch_postpone(node->calls->dispatch, id, node->host->clock.now(node->context) + POSTPONE_MS, expiry);
	return true;
}
