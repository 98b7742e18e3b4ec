/* The dispatcher's choice of where a call runs: which places (exec slots, pools and workers) can serve a process, and
 * which of them is best. dispatch.h describes the policy. */
#include "coordinator/dispatcher/dispatch_internal.h"
#include "coordinator/limit_value.h"

#include "records/node_tags.h"
#include "workflow/code/signature.h"

#define FAILURES_MANY 3 /* after this many consecutive failures, the node itself is suspected */

static bool site_has(const struct place_site *site, struct slice tag)
{
	for (size_t i = 0; site != NULL && i < site->tag_count; i++) {
		if (slice_equal(site->tags[i], tag))
			return true;
	}
	return false;
}

bool dispatch_site_matches(const struct place_site *site, const struct definition *process)
{
	if (site != NULL && site->machine_version < process->since)
		return false;
	bool selects = false;
	for (uint32_t i = 0; i < process->settings.on_count; i++) {
		struct slice tag = process->settings.on[i];
		bool without = tag.size != 0 && tag.data[0] == '!';
		if (site_has(site, (struct slice){tag.data + without, tag.size - without}) == without)
			return false;
		selects = selects || !without;
	}
	return selects || !site_has(site, SLICE(TAG_ONLY_SELECTED));
}

bool dispatch_site_suits(const struct place_site *site, const struct definition *process)
{
	const struct isolation_settings *isolation = &process->settings.isolation;
	if (isolation_asks_for_sandbox(isolation) &&
	    site_has(site, isolation->image.name.size != 0 ? SLICE(TAG_NO_IMAGES) : SLICE(TAG_NO_SANDBOX)))
		return false;
	if (isolation_is_required(isolation) && site_has(site, SLICE(TAG_NO_ISOLATION)))
		return false;
	if (isolation->is_of_person && site != NULL && !site_has(site, SLICE(TAG_PEOPLE ANY_PERSON)))
		return false;
	return dispatch_site_matches(site, process);
}

bool place_serves(const struct place *place, const struct definition *process)
{
	if (process_is_scheduled(&process->settings))
		return place->kind == PLACE_SCHEDULER || place->kind == PLACE_ANY;
	switch (place->kind) {
	case PLACE_SCHEDULER:
		return false;
	case PLACE_ANY:
		return true;
	case PLACE_EXEC:
		return process->settings.exec_count > 0 && dispatch_site_suits(place->site, process);
	case PLACE_POOL:
		return place->only == process && dispatch_site_suits(place->site, process);
	case PLACE_WORKER:
		if (process->settings.exec_count + process->settings.pool_count > 0)
			return false;
		for (size_t i = 0; i < place->offer_count; i++) {
			const struct offer *offer = &place->offers[i];
			if (slice_equal(offer->process, process->name) &&
			    (place->group != NULL || offer_fits(offer->signature, process)))
				return true;
		}
		return false;
	}
	return false;
}

void dispatch_check_secrets(struct dispatch *dispatch, dispatch_secrets_check *check, void *context)
{
	dispatch->secrets_check = check;
	dispatch->secrets_context = context;
}

bool place_accepts(const struct dispatch *dispatch, const struct place *place, const struct waiting *queue)
{
	const struct definition *process = queue->process;
	if (place->kind == PLACE_SCHEDULER) /* It waits for the secrets itself. */
		return place_serves(place, process);
	return place->group == queue->group && place_serves(place, process) &&
	       (queue->namespace->prefix[0] == '\0' || dispatch->namespace_check == NULL ||
	        dispatch->namespace_check(dispatch->secrets_context, place, process)) &&
	       (process->settings.secrets.count == 0 || dispatch->secrets_check == NULL ||
	        dispatch->secrets_check(dispatch->secrets_context, place, process));
}

static bool site_fails(const struct place_site *site)
{
	return site != NULL && site->failures >= FAILURES_MANY;
}

/* The process's entry, or else the oldest. */
static size_t failures_index(const struct place_site *site, uint64_t name)
{
	size_t at = 0;
	while (at + 1 < sizeof site->by_process / sizeof *site->by_process && site->by_process[at].name != name)
		at++;
	return at;
}

static uint32_t failures_of(const struct place_site *site, uint64_t name)
{
	const struct failure_streak *entry = &site->by_process[failures_index(site, name)];
	return entry->name == name ? entry->count : 0;
}

void dispatch_site_note_result(struct place_site *site, struct slice process, bool failed)
{
	site->failures = failed ? site->failures + 1 : 0;
	if (!failed && site->by_process[0].name == 0) /* Nothing has ever failed there. */
		return;
	uint64_t name = limit_hash(0, process);
	uint32_t before = failures_of(site, name);
	if (!failed && before == 0)
		return;
	memmove(site->by_process + 1, site->by_process, failures_index(site, name) * sizeof *site->by_process);
	site->by_process[0] = (struct failure_streak){name, failed ? before + 1 : 0};
}

enum site_rank dispatch_site_rank(const struct place_site *site, const struct ready_options *options,
                                  struct slice process)
{
	if (site == NULL)
		return RANK_GOOD;
	uint64_t room = site->input_room != 0 ? site->input_room - 1 : UINT64_MAX;
	if (site == options->before && options->filled_disk)
		return RANK_FORBIDDEN;
	if (room < options->input_bytes)
		return RANK_NO_ROOM;
	if (site == options->before && (site_fails(site) || failures_of(site, limit_hash(0, process)) >= FAILURES_MANY))
		return RANK_FAILING;
	return room / 2 < options->input_bytes ? RANK_TIGHT_ROOM : RANK_GOOD;
}

static bool place_is_better(const struct place *place, const struct place *than)
{
	if (site_fails(place->site) != site_fails(than->site))
		return site_fails(than->site);
	uint64_t load = (uint64_t)place->running * than->credit;
	uint64_t other = (uint64_t)than->running * place->credit;
	if (load != other)
		return load < other;
	if (place->site != NULL && than->site != NULL && place->site != than->site) {
		if (place->site->running != than->site->running)
			return place->site->running < than->site->running;
		if (place->site->last != than->site->last)
			return than->site->last;
	}
	return place->credit - place->running > than->credit - than->running;
}

void dispatch_place_locate(struct place *place, const struct place_site *node)
{
	place->node = node;
}

void dispatch_place_review(struct dispatch *dispatch, const struct place *place)
{
	place_wake(dispatch, place);
}

void dispatch_place_calls(const struct place *place, dispatch_call_visitor *visit, void *context)
{
	const struct work *work;
	TAILQ_FOREACH (work, &place->works, link)
		visit(context, (struct call_id){work->key.instance, (uint32_t)work->key.ref, work->attempt},
		      work->queue->process);
}

static bool is_drained(const struct place *place)
{
	return place->site != NULL && place->site->drained;
}

/* Whether another node that is not drained accepts such calls, even if it is busy now. */
static bool queue_goes_elsewhere(const struct waiting *queue, const struct place_site *site)
{
	for (size_t i = 0; i < queue->place_count; i++) {
		if (queue->places[i]->node != site && queue->places[i]->credit > 0 && !is_drained(queue->places[i]))
			return true;
	}
	return false;
}

static bool takes_calls(const struct waiting *queue, const struct place *place)
{
	return place->credit > 0 && !(is_drained(place) && queue_goes_elsewhere(queue, place->site));
}

static enum site_rank highest_rank(const struct waiting *queue, const struct ready_options *options)
{
	enum site_rank highest = RANK_FORBIDDEN;
	for (size_t i = 0; i < queue->place_count && highest != RANK_GOOD; i++) {
		enum site_rank rank = dispatch_site_rank(queue->places[i]->site, options, queue->process->name);
		if (rank > highest && takes_calls(queue, queue->places[i]))
			highest = rank;
	}
	return highest;
}

struct place *best_place(const struct waiting *queue, const struct ready_options *options)
{
	const struct place_site *before = options->before;
	bool elsewhere = before != NULL && queue_goes_elsewhere(queue, before);
	enum site_rank rank = highest_rank(queue, options);
	struct place *best = NULL;
	struct place *again = NULL;
	for (size_t i = 0; i < queue->place_count; i++) {
		struct place *place = queue->places[i];
		if (!takes_calls(queue, place) || dispatch_site_rank(place->site, options, queue->process->name) < rank)
			continue;
		struct place **found = elsewhere && place->node == before ? &again : &best;
		bool reserve = options->urgent && place->kind == PLACE_EXEC;
		if (place->reserved == NULL && place->running < place->credit + reserve &&
		    (*found == NULL || place_is_better(place, *found)))
			*found = place;
	}
	return best != NULL ? best : again;
}
