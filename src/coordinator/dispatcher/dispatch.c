#include "coordinator/dispatcher/dispatch_internal.h"

#include "base/memory.h"
#include "base/word_hash.h"

#include <assert.h>

#define LOOK_AHEAD 100 /* calls that wait for another node, before those behind them wait too */

static bool deadline_before(const void *left, const void *right)
{
	return ((const struct work *)left)->deadline < ((const struct work *)right)->deadline;
}

static void deadline_moved(void *item, size_t index)
{
	((struct work *)item)->heap_index = index;
}

struct dispatch *dispatch_create(void)
{
	struct dispatch *dispatch = mem_zero(sizeof *dispatch);
	dispatch->deadlines = (struct heap){.before = deadline_before, .moved = deadline_moved};
	dispatch->paced_until = MSEC_NEVER;
	limits_init(dispatch);
	TAILQ_INIT(&dispatch->blocked);
	TAILQ_INIT(&dispatch->places);
	TAILQ_INIT(&dispatch->suspects);
	return dispatch;
}

static void work_clear_deadline(struct dispatch *dispatch, struct work *work)
{
	if (work->heap_index != HEAP_OUT)
		heap_remove(&dispatch->deadlines, work->heap_index);
}

void work_set_deadline(struct dispatch *dispatch, struct work *work, msec deadline, enum expiry expiry)
{
	work_clear_deadline(dispatch, work);
	work->deadline = deadline;
	work->expiry = expiry;
	if (deadline != MSEC_NEVER)
		heap_insert(&dispatch->deadlines, work);
}

/* --- queues -------------------------------------------------------------------------------------------------------- */

static void queue_link(struct waiting *queue, struct place *place)
{
	mem_grow(queue->places, queue->place_capacity, queue->place_count + 1);
	queue->places[queue->place_count++] = place;
}

static void queue_unlink(struct waiting *queue, const struct place *place)
{
	for (size_t i = 0; i < queue->place_count; i++) {
		if (queue->places[i] == place) {
			queue->places[i] = queue->places[--queue->place_count];
			return;
		}
	}
}

void dispatch_queue_enter(struct dispatch *dispatch, struct waiting *queue, enum queue_state state)
{
	const struct lane *first = heap_top(&queue->lanes);
	if (queue->state == QUEUE_RUNNABLE)
		runnable_remove(queue);
	else if (queue->state == QUEUE_BLOCKED)
		TAILQ_REMOVE(&dispatch->blocked, queue, link);
	queue->state = first != NULL ? state : QUEUE_EMPTY;
	if (queue->state == QUEUE_RUNNABLE) {
		queue->priority = first->priority;
		runnable_add(dispatch, queue);
	} else if (queue->state == QUEUE_BLOCKED) {
		TAILQ_INSERT_TAIL(&dispatch->blocked, queue, link);
	}
}

/* The place can take a call, or takes none any more: whoever waits for one like it has another try. */
void place_wake(struct dispatch *dispatch, const struct place *place)
{
	struct waiting *next;
	for (struct waiting *queue = TAILQ_FIRST(&dispatch->blocked); queue != NULL; queue = next) {
		next = TAILQ_NEXT(queue, link);
		size_t i = 0;
		while (i < queue->place_count && queue->places[i] != place)
			i++;
		if (i < queue->place_count)
			dispatch_queue_enter(dispatch, queue, QUEUE_RUNNABLE);
	}
}

struct waiting *dispatch_queue_find(const struct dispatch *dispatch, const struct definition *process, const void *group)
{
	const void *const key[] = {process, group};
	struct waiting *queue;
	HASH_FIND(hh, dispatch->queues, key, sizeof key, queue);
	return queue;
}

struct waiting *dispatch_queue_of(struct dispatch *dispatch, const struct definition *process, const void *group)
{
	struct waiting *queue = dispatch_queue_find(dispatch, process, group);
	if (queue != NULL)
		return queue;
	queue = mem_zero(sizeof *queue);
	queue->process = process;
	queue->group = group;
	queue->namespace = namespace_queues_of(dispatch, name_prefix(process->name));
	limits_attach(dispatch, queue);
	HASH_ADD_KEYPTR(hh, dispatch->queues, queue, 2 * sizeof(void *), queue);
	struct place *place;
	TAILQ_FOREACH(place, &dispatch->places, link) {
		if (place_accepts(dispatch, place, queue))
			queue_link(queue, place);
	}
	return queue;
}

/* --- places -------------------------------------------------------------------------------------------------------- */

static void place_link(struct dispatch *dispatch, struct place *place)
{
	for (struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		queue_unlink(queue, place);
		if (place_accepts(dispatch, place, queue))
			queue_link(queue, place);
	}
	place_wake(dispatch, place);
}

void dispatch_review_secrets(struct dispatch *dispatch)
{
	struct place *place;
	for (struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		if (queue->process->settings.secrets.count == 0 && queue->namespace->prefix[0] == '\0')
			continue;
		queue->place_count = 0;
		TAILQ_FOREACH(place, &dispatch->places, link) {
			if (place_accepts(dispatch, place, queue))
				queue_link(queue, place);
		}
		dispatch_queue_enter(dispatch, queue, QUEUE_RUNNABLE);
	}
}

struct place *dispatch_place_add(struct dispatch *dispatch, enum place_kind kind, uint32_t credit, void *context,
                                 const struct definition *only, struct place_site *site)
{
	struct place *place = mem_zero(sizeof *place);
	assert((kind == PLACE_POOL) == (only != NULL));
	place->node = place->site = site;
	place->kind = kind;
	place->credit = credit;
	place->context = context;
	place->only = only;
	TAILQ_INIT(&place->works);
	TAILQ_INSERT_TAIL(&dispatch->places, place, link);
	place_link(dispatch, place);
	return place;
}

static void offers_release(struct place *place)
{
	for (size_t i = 0; i < place->offer_count; i++) {
		mem_free((char *)(uintptr_t)place->offers[i].process.data);
		mem_free((char *)(uintptr_t)place->offers[i].signature.data);
	}
	mem_free(place->offers);
	place->offers = NULL;
	place->offer_count = 0;
}

static struct slice slice_copy(struct slice slice)
{
	return (struct slice){mem_copy(slice.data, slice.size), slice.size};
}

void dispatch_place_offer(struct dispatch *dispatch, struct place *place, const struct offer *offers, size_t count,
                          uint32_t credit)
{
	assert(place->kind == PLACE_WORKER);
	offers_release(place);
	place->offers = mem_array(count, sizeof *offers);
	for (size_t i = 0; i < count; i++)
		place->offers[i] = (struct offer){slice_copy(offers[i].process), slice_copy(offers[i].signature)};
	place->offer_count = count;
	place->credit = credit;
	place_link(dispatch, place);
}

void dispatch_place_credit(struct dispatch *dispatch, struct place *place, uint32_t credit)
{
	bool other = credit != place->credit;
	place->credit = credit;
	if (other)
		place_wake(dispatch, place);
}

static void work_enter(struct dispatch *dispatch, struct work *work, struct place *place)
{
	TAILQ_INSERT_TAIL(&place->works, work, link);
	work->place = place;
	if (work->options.company != COMPANY_ANY)
		place->suspect = work;
	if (work->options.company == COMPANY_NONE)
		place->reserved = work;
	++*place_load(place, work->queue->process);
	if (place_demand(place) > place->peak)
		place->peak = place_demand(place);
	if (place->site != NULL)
		place->site->running++;
	dispatch->running_count++;
	work->queue->namespace->slots += place->kind == PLACE_EXEC;
	share_take(dispatch, work);
}

static void work_enqueue(struct dispatch *dispatch, struct work *work, msec now)
{
	struct waiting *queue = work->queue;
	msec start_timeout = queue->process->settings.start_timeout;
	work->since = now;
	lane_add(dispatch, work);
	if ((work->options.urgent || queue->avoids_free_place) && queue->state == QUEUE_BLOCKED)
		dispatch_queue_enter(dispatch, queue, QUEUE_RUNNABLE);
	if (start_timeout != 0)
		work_set_deadline(dispatch, work, now + start_timeout, EXPIRY_START);
}

static void work_dequeue(struct dispatch *dispatch, struct work *work)
{
	if (work->lane != NULL)
		lane_remove(dispatch, work, false);
	else if (work->is_aside)
		suspect_leave(dispatch, work);
}

/* Out of its queue, or out of its place. */
static void work_leave(struct dispatch *dispatch, struct work *work)
{
	struct place *place = work->place;
	if (place != NULL) {
		TAILQ_REMOVE(&place->works, work, link);
		work->place = NULL;
		work_set_unplaced(work, false);
		if (place->suspect == work)
			place->suspect = place->reserved = NULL;
		--*place_load(place, work->queue->process);
		if (place->site != NULL)
			place->site->running--;
		dispatch->running_count--;
		work->queue->namespace->slots -= place->kind == PLACE_EXEC;
		share_release(dispatch, &work->share);
		place_wake(dispatch, place);
		return;
	}
	work_dequeue(dispatch, work);
	dispatch->waiting_count--;
}

static void work_release(struct dispatch *dispatch, struct work *work)
{
	work_clear_deadline(dispatch, work);
	HASH_DELETE(hh, dispatch->works, work);
	work_leave(dispatch, work);
	work_return_ticket(dispatch, work, false);
	mem_free(work);
}

static struct call_id work_id(const struct work *work)
{
	return (struct call_id){work->key.instance, (uint32_t)work->key.ref, work->attempt};
}

bool dispatch_place_remove(struct dispatch *dispatch, struct place *take_place, struct call_id *ret_call)
{
	struct work *work;
	take_place->credit = 0;
	while ((work = TAILQ_FIRST(&take_place->works)) != NULL) {
		bool reported = work->reported;
		*ret_call = work_id(work);
		work_release(dispatch, work);
		if (!reported)
			return true;
	}
	place_wake(dispatch, take_place);
	for (struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next)
		queue_unlink(queue, take_place);
	TAILQ_REMOVE(&dispatch->places, take_place, link);
	offers_release(take_place);
	mem_free(take_place);
	return false;
}

void *dispatch_place_context(const struct place *place)
{
	return place->context;
}

uint32_t dispatch_place_running(const struct place *place)
{
	return place->running;
}

/* --- calls --------------------------------------------------------------------------------------------------------- */

struct work *work_find(const struct dispatch *dispatch, uint64_t instance, uint32_t ref)
{
	struct {
		uint64_t instance;
		uint64_t ref;
	} key = {instance, ref};
	struct work *work;
	WORD_HASH_FIND(dispatch->works, &key, work);
	return work;
}

static struct work *work_create(struct dispatch *dispatch, struct call_id call, const struct definition *process,
                                const void *group)
{
	struct work *work = mem_zero(sizeof *work);
	work->key.instance = call.instance;
	work->key.ref = call.ref;
	work->attempt = call.attempt;
	work->queue = dispatch_queue_of(dispatch, process, group);
	work->heap_index = HEAP_OUT;
	work->deadline = MSEC_NEVER;
	WORD_HASH_ADD(dispatch->works, key, work);
	return work;
}

void dispatch_ready(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                    struct ready_options options)
{
	if (work_find(dispatch, call.instance, call.ref) != NULL)
		return;
	struct work *work = work_create(dispatch, call, process, options.group);
	work->options = options;
	dispatch->waiting_count++;
	if (!options.paused)
		work_enqueue(dispatch, work, now);
}

void dispatch_pause(struct dispatch *dispatch, msec now, uint64_t instance, uint32_t ref, bool paused)
{
	struct work *work = work_find(dispatch, instance, ref);
	if (work == NULL || work->place != NULL || work->options.paused == paused)
		return;
	work->options.paused = paused;
	work->options.waited = 0;
	if (paused) {
		work_clear_deadline(dispatch, work);
		work_dequeue(dispatch, work);
	} else {
		work_enqueue(dispatch, work, now);
	}
}

void dispatch_regroup(struct dispatch *dispatch, uint64_t instance, uint32_t ref, const void *group)
{
	struct work *work = work_find(dispatch, instance, ref);
	if (work == NULL || work->place != NULL || work->queue->group == group)
		return;
	work_dequeue(dispatch, work);
	work->queue = dispatch_queue_of(dispatch, work->queue->process, group);
	if (!work->options.paused)
		lane_add(dispatch, work);
}

/* The first call that has a place; NULL: none has one. Where all calls fail at once is always room: one that has failed there does not go
 * there again, but waits for another node. The call of a crashed worker is returned without a place. */
static struct work *lane_next(struct dispatch *dispatch, const struct lane *lane, msec now, struct place **ret_place)
{
	size_t seen = 0;
	struct fair_entry *entry = fair_queue_first(&lane->works);
	while (entry != NULL && pacing_holds(dispatch, (struct work *)entry, now))
		entry = fair_queue_next_owner(entry);
	for (; entry != NULL; entry = fair_queue_next(entry)) {
		struct work *work = (struct work *)entry;
		enum duty duty = lane->queue->process->duty;
		if (work->options.company != COMPANY_ANY) {
			*ret_place = NULL;
			return work;
		}
		if (lane->queue->place_count != 0 && lane->queue->places[0]->kind == PLACE_SCHEDULER) {
			*ret_place = admission_place(work);
			return *ret_place != NULL ? work : NULL;
		}
		struct place *place = duty == DUTY_CALL ? best_place(lane->queue, &work->options) : duty_place(work);
		if (place != NULL) {
			*ret_place = place;
			return work;
		}
		bool avoids = duty == DUTY_CALL && (work->options.before != NULL || work->options.input_bytes > 0) &&
		              best_place(lane->queue, &(struct ready_options){0}) != NULL;
		lane->queue->avoids_free_place = avoids && seen + 1 < LOOK_AHEAD;
		if ((work->options.before == NULL && !avoids && duty != DUTY_STARTED) || ++seen == LOOK_AHEAD)
			break;
	}
	return NULL;
}

static msec next_deadline(const struct work *work, msec now, enum expiry *ret_expiry)
{
	const struct process_settings *settings = &work->queue->process->settings;
	msec heartbeat = settings->exec_count == 0 ? settings->heartbeat : 0; /* a child of `exec` cannot send one */
	*ret_expiry = EXPIRY_FINISH;
	if (heartbeat == 0 || now + heartbeat >= work->finish_deadline)
		return work->finish_deadline;
	*ret_expiry = EXPIRY_HEARTBEAT;
	return now + heartbeat;
}

/* From now on it runs, and has to end in time. */
static void watch_over(struct dispatch *dispatch, struct work *work, msec now, msec elapsed)
{
	msec timeout = work->queue->process->settings.timeout;
	enum expiry expiry;
	work->finish_deadline = timeout != 0 ? now + timeout - elapsed : MSEC_NEVER;
	msec deadline = next_deadline(work, now, &expiry);
	work_set_deadline(dispatch, work, deadline, expiry);
}

static struct work *work_next(struct dispatch *dispatch, msec now, struct place **ret_place)
{
	struct work *work = suspects_next(dispatch, now, ret_place);
	struct waiting *queue;
	size_t passed = 0; /* This counts the lanes of the queue that pacing has held back. */
	while (work == NULL && (queue = runnable_first(dispatch)) != NULL) {
		struct lane *lane = heap_top(&queue->lanes);
		if (!lane_admits(dispatch, lane, now))
			continue;
		work = lane_next(dispatch, lane, now, ret_place);
		if (work != NULL && *ret_place == NULL && suspect_set_aside(dispatch, work)) {
			work = suspects_next(dispatch, now, ret_place);
		} else if (work == NULL && ++passed < queue->lanes.size &&
		           pacing_holds(dispatch, (struct work *)fair_queue_first(&lane->works), now)) {
			lane_pass_turn(dispatch, lane);
		} else if (work == NULL || *ret_place == NULL) {
			passed = 0;
			dispatch_queue_enter(dispatch, queue, QUEUE_BLOCKED);
			work = NULL;
		}
	}
	return work;
}

bool dispatch_next(struct dispatch *dispatch, msec now, struct assignment *ret_assignment)
{
	struct place *place;
	lanes_wake(dispatch, now);
	pacing_wake(dispatch, now);
	struct work *work = work_next(dispatch, now, &place);
	if (work == NULL)
		return false;
	struct waiting *queue = work->queue;
	dispatch_queue_enter(dispatch, queue, QUEUE_EMPTY);
	runnable_note_turn(dispatch, queue);
	work_enter(dispatch, work, place);
	share_note_start(&work->share, now);
	lane_remove(dispatch, work, true);
	dispatch->waiting_count--;
	if (place->kind == PLACE_SCHEDULER) {
		work_set_unplaced(work, true); /* Its start_timeout goes on. */
	} else {
		work->since = now;
		watch_over(dispatch, work, now, 0);
	}
	*ret_assignment = (struct assignment){work_id(work), queue->process, place, work->options.refused,
	                                      pacing_queues_runs(dispatch, work, now)};
	work_return_ticket(dispatch, work, true);
	return true;
}

struct work *work_adopt(struct dispatch *dispatch, struct call_id call, const struct definition *process,
                        struct place *place, const void *group)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	if (work != NULL)
		work_release(dispatch, work);
	work = work_create(dispatch, call, process, group);
	work_enter(dispatch, work, place);
	return work;
}

void dispatch_adopt(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                    struct place *place, msec elapsed)
{
	struct work *work = work_adopt(dispatch, call, process, place, place->group);
	work->since = now - elapsed;
	watch_over(dispatch, work, now, elapsed);
}

void dispatch_set_recovering(struct dispatch *dispatch, bool recovering)
{
	if (dispatch->recovering && !recovering)
		lanes_wake(dispatch, MSEC_NEVER);
	dispatch->recovering = recovering;
}

enum dispatch_obstacle dispatch_obstacle(const struct dispatch *dispatch, msec now, uint64_t instance, uint32_t ref)
{
	const struct work *work = work_find(dispatch, instance, ref);
	if (work == NULL)
		return OBSTACLE_UNKNOWN;
	if (work->place != NULL)
		return OBSTACLE_NONE;
	const struct waiting *queue = work->queue;
	if (queue->place_count == 0)
		return OBSTACLE_NO_PLACE;
	enum dispatch_obstacle limit = work->lane != NULL ? lane_obstacle(work->lane, now) : OBSTACLE_NONE;
	return limit != OBSTACLE_NONE ? limit : OBSTACLE_CAPACITY;
}

bool dispatch_knows(const struct dispatch *dispatch, uint64_t instance, uint32_t ref, uint64_t *ret_attempt)
{
	const struct work *work = work_find(dispatch, instance, ref);
	if (work != NULL)
		*ret_attempt = work->attempt;
	return work != NULL;
}

bool dispatch_is_new(const struct dispatch *dispatch, uint64_t instance, uint32_t ref)
{
	const struct work *work = work_find(dispatch, instance, ref);
	return work != NULL && work->place == NULL && work->options.is_new;
}

struct place *dispatch_close(struct dispatch *dispatch, struct call_id call)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	if (work == NULL || work->attempt != call.attempt)
		return NULL;
	struct place *place = work->place;
	work_release(dispatch, work);
	return place;
}

void dispatch_withdraw(struct dispatch *dispatch, uint64_t instance, uint32_t ref)
{
	struct work *work = work_find(dispatch, instance, ref);
	if (work != NULL && work->place == NULL)
		work_release(dispatch, work);
}

struct place *dispatch_where(const struct dispatch *dispatch, struct call_id call)
{
	const struct work *work = work_find(dispatch, call.instance, call.ref);
	return work != NULL && work->attempt == call.attempt ? work->place : NULL;
}

void dispatch_heartbeat(struct dispatch *dispatch, msec now, struct call_id call)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	enum expiry expiry;
	if (work == NULL || work->attempt != call.attempt || work->place == NULL || work->deadline == MSEC_NEVER)
		return;
	msec deadline = next_deadline(work, now, &expiry);
	work_set_deadline(dispatch, work, deadline, expiry);
}

void dispatch_renew(struct dispatch *dispatch, msec now, struct call_id call)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	if (work != NULL && work->attempt == call.attempt && work->place != NULL && work->deadline != MSEC_NEVER)
		watch_over(dispatch, work, now, 0);
}

void dispatch_reported(struct dispatch *dispatch, struct call_id call, bool failed)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	if (work == NULL || work->attempt != call.attempt)
		return;
	if (work->place != NULL && work->place->site != NULL)
		dispatch_site_note_result(work->place->site, work->queue->process->name, failed);
	work->reported = true;
	work_set_deadline(dispatch, work, MSEC_NEVER, EXPIRY_FINISH);
}

msec dispatch_deadline(const struct dispatch *dispatch)
{
	const struct work *first = heap_top(&dispatch->deadlines);
	return first != NULL ? first->deadline : MSEC_NEVER;
}

msec dispatch_next_start(const struct dispatch *dispatch)
{
	const struct lane *first = heap_top(&dispatch->throttled);
	return msec_earlier(first != NULL ? first->throttled_until : MSEC_NEVER, dispatch->paced_until);
}

bool dispatch_expired(struct dispatch *dispatch, msec now, struct call_id *ret_call, enum expiry *ret_expiry,
                      const struct definition **ret_process)
{
	if (dispatch_deadline(dispatch) > now)
		return false;
	struct work *work = heap_top(&dispatch->deadlines);
	*ret_call = work_id(work);
	*ret_expiry = work->expiry;
	*ret_process = work->queue->process;
	work_set_deadline(dispatch, work, MSEC_NEVER, EXPIRY_FINISH);
	return true;
}

void dispatch_postpone(struct dispatch *dispatch, struct call_id call, msec deadline, enum expiry expiry)
{
	work_set_deadline(dispatch, work_find(dispatch, call.instance, call.ref), deadline, expiry);
}

void dispatch_drop_queues(struct dispatch *dispatch, const struct namespace_queues *only)
{
	struct work *work;
	struct work *next_work;
	struct waiting *queue;
	struct waiting *next_queue;
	HASH_ITER(hh, dispatch->works, work, next_work) {
		if (only == NULL || work->queue->namespace == only)
			work_release(dispatch, work);
	}
	HASH_ITER(hh, dispatch->queues, queue, next_queue) {
		if (only != NULL && queue->namespace != only)
			continue;
		dispatch_queue_enter(dispatch, queue, QUEUE_EMPTY);
		HASH_DELETE(hh, dispatch->queues, queue);
		heap_finish(&queue->lanes);
		mem_free(queue->places);
		mem_free(queue);
	}
}

void dispatch_clear(struct dispatch *dispatch)
{
	dispatch_drop_queues(dispatch, NULL);
	namespace_queues_clear(dispatch);
	limits_clear(dispatch);
}

uint32_t dispatch_waiting(const struct dispatch *dispatch)
{
	return dispatch->waiting_count;
}

uint32_t dispatch_running(const struct dispatch *dispatch)
{
	return dispatch->running_count;
}

msec dispatch_started(const struct dispatch *dispatch, struct call_id call)
{
	const struct work *work = work_find(dispatch, call.instance, call.ref);
	return work != NULL && work->attempt == call.attempt && work->place != NULL ? work->since : MSEC_NEVER;
}

struct slice dispatch_unserved(const struct dispatch *dispatch)
{
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		if (queue->count != 0 && queue->place_count == 0)
			return queue->process->name;
	}
	return SLICE("");
}

void dispatch_destroy(struct dispatch *dispatch)
{
	struct call_id call;
	if (dispatch == NULL)
		return;
	dispatch_clear(dispatch);
	while (!TAILQ_EMPTY(&dispatch->places))
		dispatch_place_remove(dispatch, TAILQ_FIRST(&dispatch->places), &call);
	heap_finish(&dispatch->deadlines);
	mem_free(dispatch);
}
