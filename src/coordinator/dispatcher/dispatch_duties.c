/* The dispatcher's choice of a worker for the activations and runs of a workflow that is a function.
 *
 * Both prefer the worker that has the function in its cache, since any other must replay it. Activations need no credit,
 * so that slow steps cannot hold up timers and signals. A run that a worker has begun already goes to that worker
 * whatever its load, or it would run twice. */
#include "coordinator/dispatcher/dispatch_internal.h"

#define ACTIVATIONS_MAX 256 /* of one worker */

void dispatch_place_identify(struct place *place, uint64_t worker)
{
	place->worker = worker;
}

const struct offer *dispatch_place_offers(const struct place *place, size_t *ret_count)
{
	*ret_count = place->offer_count;
	return place->offers;
}

uint32_t dispatch_place_activations(const struct place *place)
{
	return place->activations + place->suspects;
}

uint32_t *place_load(struct place *place, const struct definition *process)
{
	if (process->duty == DUTY_SUSPECT)
		return &place->suspects;
	return process->duty == DUTY_ACTIVATION ? &place->activations : &place->running;
}

static uint32_t place_room(struct place *place, const struct definition *process)
{
	uint32_t load = *place_load(place, process);
	uint32_t limit = process->duty == DUTY_SUSPECT      ? 1
	                 : process->duty == DUTY_ACTIVATION ? ACTIVATIONS_MAX
	                                                    : place->credit;
	return place->credit > 0 && place->reserved == NULL && load < limit ? limit - load : 0;
}

/* Each further turn begins with the next worker, so that every worker is tried. */
static struct place *place_in_turn(const struct work *work)
{
	const struct waiting *queue = work->queue;
	for (size_t i = 0; i < queue->place_count; i++) {
		struct place *place = queue->places[(work->key.instance + work->options.turn + i) % queue->place_count];
		if (place_room(place, queue->process) > 0)
			return place;
	}
	return NULL;
}

struct place *duty_place(const struct work *work)
{
	const struct waiting *queue = work->queue;
	struct place *best = NULL;
	struct place *own = NULL; /* of the worker that has begun the run */
	uint32_t best_room = 0;
	if (work->options.turn != 0)
		return place_in_turn(work);
	for (size_t i = 0; i < queue->place_count; i++) {
		/* The rotation spreads instances over workers that are equally idle. */
		struct place *place = queue->places[(work->key.instance + i) % queue->place_count];
		uint32_t room = place_room(place, queue->process);
		bool preferred = work->options.worker != 0 && place->worker == work->options.worker;
		if (preferred && room > 0)
			return place;
		/* A worker that has moved also has a place without credit at its former node, for a while. */
		if (preferred && queue->process->duty == DUTY_STARTED && (own == NULL || place->credit > own->credit))
			own = place;
		if (room > best_room) {
			best = place;
			best_room = room;
		}
	}
	return own != NULL ? own : best;
}
