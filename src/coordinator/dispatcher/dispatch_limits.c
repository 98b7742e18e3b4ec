/* Applies `concurrency`, `rate` and `limit_by` in the dispatcher.
 *
 * All versions of a process name share the limits of the newest one. For each value of `limit_by` a bucket counts the
 * attempts; without the setting there is one bucket. The waiting calls of one definition and one bucket form a lane. A
 * lane that has reached its limit leaves its queue until an attempt of its bucket ends or its rate window moves on, so
 * a dispatch costs the same however many values are at their limits. An unused bucket is freed when its last start
 * has left the rate window.
 *
 * The activations and runs of a function do not share the limits of a process that has or had its name.
 * A run brings its limits with it, so its bucket has settings of its own: those of the run that came last. */
#include "coordinator/dispatcher/dispatch_internal.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "coordinator/limit_value.h"

#include <assert.h>

struct bucket {
	uint64_t value;
	struct limits *limits;
	struct throttle throttle;
	uint32_t beginning;           /* Counts the running attempts that are first activations. */
	struct process_settings *own; /* of runs; NULL: those of `limits` apply */
	LIST_HEAD(, lane) lanes;      /* one for each version with waiting calls */
	bool idle;
	TAILQ_ENTRY(bucket) idle_link;
	UT_hash_handle hh;
};

struct limits {
	const struct definition *process; /* whose settings apply */
	struct bucket *buckets;
	TAILQ_HEAD(, bucket) idle; /* kept only for their rate windows */
	LIST_HEAD(, dispatch_share) shares;
	bool has_starts;
	char *group; /* This is the key, unless the limits are those of a process. */
	UT_hash_handle hh;
};

/* --- buckets --- */

static struct bucket *bucket_of(struct limits *limits, uint64_t value)
{
	struct bucket *bucket;
	WORD_HASH_FIND(limits->buckets, &value, bucket);
	if (bucket == NULL) {
		bucket = mem_zero(sizeof *bucket);
		bucket->value = value;
		bucket->limits = limits;
		WORD_HASH_ADD(limits->buckets, value, bucket);
	}
	if (bucket->idle)
		TAILQ_REMOVE(&limits->idle, bucket, idle_link);
	bucket->idle = false;
	return bucket;
}

static const struct process_settings *bucket_settings(const struct bucket *bucket)
{
	return bucket->own != NULL ? bucket->own : &bucket->limits->process->settings;
}

static struct limits *limits_of_group(struct dispatch *dispatch, const struct definition *duty, const char *group)
{
	struct limits *limits;
	HASH_FIND(hh, dispatch->limits, group, strlen(group), limits);
	if (limits == NULL) {
		limits = mem_zero(sizeof *limits);
		limits->process = duty;
		limits->group = mem_string(group);
		TAILQ_INIT(&limits->idle);
		HASH_ADD_KEYPTR(hh, dispatch->limits, limits->group, strlen(limits->group), limits);
	}
	return limits;
}

static void lane_offer(struct dispatch *dispatch, struct lane *lane);

static void bucket_wake(struct dispatch *dispatch, const struct bucket *bucket)
{
	for (struct lane *lane = LIST_FIRST(&bucket->lanes); lane != NULL; lane = LIST_NEXT(lane, link)) {
		if (lane->throttled)
			lane_offer(dispatch, lane);
	}
}

static struct bucket *bucket_of_run(struct dispatch *dispatch, const struct definition *duty,
                                    const struct run_limits *run)
{
	struct bucket *bucket = bucket_of(limits_of_group(dispatch, duty, run->group), run->value);
	if (bucket->own == NULL)
		bucket->own = mem_zero(sizeof *bucket->own);
	if (bucket->own->concurrency != run->settings.concurrency ||
	    bucket->own->rate_count != run->settings.rate_count)
		bucket_wake(dispatch, bucket);
	*bucket->own = run->settings;
	return bucket;
}

static struct bucket *bucket_of_call(struct dispatch *dispatch, struct limits *limits, uint64_t instance, uint32_t ref)
{
	const struct process_settings *settings = &limits->process->settings;
	const struct dispatch_source *source = &dispatch->source;
	struct run_limits run;
	if (limits->process->duty != DUTY_CALL && source->run_limits != NULL &&
	    source->run_limits(source->context, instance, ref, &run))
		return bucket_of_run(dispatch, limits->process, &run);
	if (source->tenant != NULL && (limits->process->duty != DUTY_CALL || !settings_have_limits(settings)))
		return bucket_of(limits, source->tenant(source->context, instance, ref));
	if (settings->limit_by.size == 0 || source->arguments == NULL)
		return bucket_of(limits, 0);
	return bucket_of(limits, limit_value(settings, source->arguments(source->context, instance, ref)));
}

static void bucket_destroy(struct limits *limits, struct bucket *bucket)
{
	if (bucket->idle)
		TAILQ_REMOVE(&limits->idle, bucket, idle_link);
	HASH_DELETE(hh, limits->buckets, bucket);
	mem_free(bucket->throttle.starts);
	mem_free(bucket->own);
	mem_free(bucket);
}

/* The bucket for "no value" stays, so that a process without `limit_by` does not create one for each call. */
static void bucket_let_go(struct bucket *bucket)
{
	if (bucket->value == 0 || bucket->throttle.running != 0 || !LIST_EMPTY(&bucket->lanes))
		return;
	if (throttle_window_end(&bucket->throttle) == 0) {
		bucket_destroy(bucket->limits, bucket);
		return;
	}
	bucket->idle = true;
	TAILQ_INSERT_TAIL(&bucket->limits->idle, bucket, idle_link);
}

static void bucket_note_start(struct bucket *bucket, msec time)
{
	struct limits *limits = bucket->limits;
	struct bucket *next;
	throttle_note_start(&bucket->throttle, bucket_settings(bucket), time);
	limits->has_starts |= bucket_settings(bucket)->rate_count != 0;
	for (struct bucket *oldest = TAILQ_FIRST(&limits->idle);
	     oldest != NULL && throttle_window_end(&oldest->throttle) <= time; oldest = next) {
		next = TAILQ_NEXT(oldest, idle_link);
		bucket_destroy(limits, oldest);
	}
}

/* --- lanes --- */

static bool lane_before(const void *left_item, const void *right_item)
{
	const struct lane *left = left_item;
	const struct lane *right = right_item;
	return left->priority != right->priority ? left->priority > right->priority : left->turn < right->turn;
}

static bool lane_wakes_before(const void *left_item, const void *right_item)
{
	const struct lane *left = left_item;
	const struct lane *right = right_item;
	return left->throttled_until != right->throttled_until ? left->throttled_until < right->throttled_until
	                                                       : left->turn < right->turn;
}

static void lane_moved(void *item, size_t index)
{
	((struct lane *)item)->heap_index = index;
}

static void lane_detach(struct dispatch *dispatch, struct lane *lane)
{
	if (lane->heap_index != HEAP_OUT)
		heap_remove(lane->throttled ? &dispatch->throttled : &lane->queue->lanes, lane->heap_index);
	lane->throttled = false;
}

/* Gives the lane another try. */
static void lane_offer(struct dispatch *dispatch, struct lane *lane)
{
	lane_detach(dispatch, lane);
	lane->priority = ((const struct work *)fair_queue_first(&lane->works))->options.priority;
	heap_insert(&lane->queue->lanes, lane);
	dispatch_queue_enter(dispatch, lane->queue, QUEUE_RUNNABLE);
}

/* The first activations of a workflow function share one turn for each priority, so instances that have begun go on
 * first. Otherwise a burst of starts would push every function out of the workers' caches before its second activation. */
static uint64_t turn_owner(const struct work *work)
{
	return work_begins_instance(work) ? UINT64_C(1) << 63 | (uint32_t)work->options.priority : work->key.instance;
}

void lane_add(struct dispatch *dispatch, struct work *work)
{
	struct waiting *queue = work->queue;
	struct bucket *bucket = bucket_of_call(dispatch, queue->limits, work->key.instance, (uint32_t)work->key.ref);
	struct lane *lane = LIST_FIRST(&bucket->lanes);
	while (lane != NULL && lane->queue != queue)
		lane = LIST_NEXT(lane, link);
	if (lane == NULL) {
		lane = mem_zero(sizeof *lane);
		*lane = (struct lane){
			.queue = queue, .bucket = bucket, .turn = ++dispatch->turns, .heap_index = HEAP_OUT};
		fair_queue_init(&lane->works);
		LIST_INSERT_HEAD(&bucket->lanes, lane, link);
	}
	if (queue->count++ == 0)
		queue->turn = ++dispatch->turns;
	work->lane = lane;
	fair_queue_add(&lane->works, &work->entry, turn_owner(work), work->options.priority);
	if (!lane->throttled)
		lane_offer(dispatch, lane);
}

void lane_remove(struct dispatch *dispatch, struct work *work, bool served)
{
	struct lane *lane = work->lane;
	fair_queue_remove(&lane->works, &work->entry, served);
	work->lane = NULL;
	lane->queue->count--;
	lane_detach(dispatch, lane);
	if (served)
		lane->turn = ++dispatch->turns;
	if (fair_queue_first(&lane->works) != NULL) {
		lane_offer(dispatch, lane);
		return;
	}
	dispatch_queue_enter(dispatch, lane->queue, QUEUE_RUNNABLE);
	LIST_REMOVE(lane, link);
	bucket_let_go(lane->bucket);
	mem_free(lane);
}

bool lane_admits(struct dispatch *dispatch, struct lane *lane, msec now)
{
	const struct throttle *throttle = &lane->bucket->throttle;
	const struct process_settings *settings = bucket_settings(lane->bucket);
	if (!throttle_applies(settings))
		return true;
	bool blocked = dispatch->recovering || throttle_is_full(throttle, settings);
	lane->throttled_until = blocked ? MSEC_NEVER : throttle_next_start(throttle, settings, now);
	if (lane->throttled_until <= now)
		return true;
	lane_detach(dispatch, lane);
	lane->throttled = true;
	heap_insert(&dispatch->throttled, lane);
	dispatch_queue_enter(dispatch, lane->queue, QUEUE_RUNNABLE);
	return false;
}

void lane_pass_turn(struct dispatch *dispatch, struct lane *lane)
{
	lane_detach(dispatch, lane);
	lane->turn = ++dispatch->turns;
	lane_offer(dispatch, lane);
}

const struct lane *lane_of_runs(const struct lane *activations, const struct waiting *runs)
{
	if (activations->bucket->value == 0)
		return heap_top(&runs->lanes);
	const struct lane *lane = LIST_FIRST(&activations->bucket->lanes);
	while (lane != NULL && lane->queue != runs)
		lane = LIST_NEXT(lane, link);
	return lane;
}

uint32_t lane_beginning(const struct lane *lane)
{
	return lane->bucket->value != 0 ? lane->bucket->beginning : 0;
}

void lanes_wake(struct dispatch *dispatch, msec now)
{
	struct lane *lane;
	while ((lane = heap_top(&dispatch->throttled)) != NULL && lane->throttled_until <= now)
		lane_offer(dispatch, lane);
}

/* --- questions --- */

static msec bucket_next_start(const struct bucket *bucket, msec now)
{
	const struct process_settings *settings = bucket_settings(bucket);
	return throttle_is_full(&bucket->throttle, settings) ? MSEC_NEVER
	                                                     : throttle_next_start(&bucket->throttle, settings, now);
}

static enum dispatch_obstacle bucket_obstacle(const struct bucket *bucket, msec now)
{
	msec start = bucket != NULL ? bucket_next_start(bucket, now) : now;
	return start == MSEC_NEVER ? OBSTACLE_CONCURRENCY : start > now ? OBSTACLE_RATE : OBSTACLE_NONE;
}

enum dispatch_obstacle lane_obstacle(const struct lane *lane, msec now)
{
	return bucket_obstacle(lane->bucket, now);
}

msec dispatch_limited_until(const struct dispatch *dispatch, msec now, struct call_id call)
{
	const struct lane *lane = work_find(dispatch, call.instance, call.ref)->lane;
	return lane != NULL ? bucket_next_start(lane->bucket, now) : now;
}

static const struct bucket *find_buckets(const struct dispatch *dispatch, const struct definition *process,
                                         const struct run_limits *run)
{
	struct slice name = run != NULL ? slice_of(run->group) : process->name;
	const struct limits *limits;
	HASH_FIND(hh, dispatch->limits, name.data, name.size, limits);
	return limits != NULL && (run != NULL || process->duty == DUTY_CALL) ? limits->buckets : NULL;
}

enum dispatch_obstacle dispatch_limit_obstacle(const struct dispatch *dispatch, msec now,
                                               const struct definition *process, const struct run_limits *run,
                                               uint64_t value)
{
	const struct bucket *buckets = find_buckets(dispatch, process, run);
	const struct bucket *bucket;
	WORD_HASH_FIND(buckets, &value, bucket);
	return bucket_obstacle(bucket, now);
}

void dispatch_each_limited(const struct dispatch *dispatch, msec now, const struct definition *process,
                           const struct run_limits *run,
                           void (*each)(void *context, uint64_t value, enum dispatch_obstacle limit), void *context)
{
	for (const struct bucket *bucket = find_buckets(dispatch, process, run); bucket != NULL;
	     bucket = bucket->hh.next) {
		if (bucket_obstacle(bucket, now) != OBSTACLE_NONE)
			each(context, bucket->value, bucket_obstacle(bucket, now));
	}
}

/* --- running attempts --- */

static void share_enter(struct dispatch_share *share, struct bucket *bucket, uint64_t instance, uint32_t ref)
{
	*share = (struct dispatch_share){.instance = instance, .ref = ref, .bucket = bucket};
	LIST_INSERT_HEAD(&bucket->limits->shares, share, link);
	bucket->throttle.running++;
}

void share_take(struct dispatch *dispatch, struct work *work)
{
	uint32_t ref = (uint32_t)work->key.ref;
	struct bucket *bucket = work->lane != NULL
	                                ? work->lane->bucket
	                                : bucket_of_call(dispatch, work->queue->limits, work->key.instance, ref);
	share_enter(&work->share, bucket, work->key.instance, ref);
	work->share.begins = work_begins_instance(work);
	bucket->beginning += work->share.begins;
}

void share_note_start(const struct dispatch_share *share, msec now)
{
	bucket_note_start(share->bucket, now);
}

void share_release(struct dispatch *dispatch, struct dispatch_share *share)
{
	struct bucket *bucket = share->bucket;
	assert(bucket->throttle.running > 0);
	if (dispatch->source.released != NULL && throttle_applies(bucket_settings(bucket)))
		dispatch->source.released(dispatch->source.context, bucket->value);
	bucket->throttle.running--;
	bucket->beginning -= share->begins;
	LIST_REMOVE(share, link);
	/* The next instance of the tenant may wait for the workers of another build. */
	for (struct lane *lane = LIST_FIRST(&bucket->lanes); lane != NULL && share->begins;
	     lane = LIST_NEXT(lane, link)) {
		if (bucket->value != 0 && lane->queue->state == QUEUE_BLOCKED)
			dispatch_queue_enter(dispatch, lane->queue, QUEUE_RUNNABLE);
	}
	bucket_wake(dispatch, bucket);
	bucket_let_go(bucket);
}

struct dispatch_share *dispatch_reserve(struct dispatch *dispatch, struct call_id call,
                                        const struct definition *process)
{
	struct dispatch_share *share = mem_zero(sizeof *share);
	struct limits *limits = dispatch_queue_of(dispatch, process, NULL)->limits;
	share_enter(share, bucket_of_call(dispatch, limits, call.instance, call.ref), call.instance, call.ref);
	return share;
}

void dispatch_unreserve(struct dispatch *dispatch, struct dispatch_share *take_share)
{
	share_release(dispatch, take_share);
	mem_free(take_share);
}

void dispatch_note_start(struct dispatch *dispatch, const struct definition *process, uint64_t value, msec time)
{
	struct bucket *bucket = bucket_of(dispatch_queue_of(dispatch, process, NULL)->limits, value);
	bucket_note_start(bucket, time);
	bucket_let_go(bucket);
}

bool dispatch_has_starts(struct dispatch *dispatch, const struct definition *process)
{
	return dispatch_queue_of(dispatch, process, NULL)->limits->has_starts;
}

void dispatch_note_run_start(struct dispatch *dispatch, const struct definition *duty, const struct run_limits *run,
                             uint64_t value, msec time)
{
	struct bucket *bucket = bucket_of(limits_of_group(dispatch, duty, run->group), value);
	if (bucket->own == NULL)
		*(bucket->own = mem_zero(sizeof *bucket->own)) = run->settings;
	bucket_note_start(bucket, time);
	bucket_let_go(bucket);
}

bool dispatch_has_run_starts(struct dispatch *dispatch, const struct definition *duty, const struct run_limits *run)
{
	return limits_of_group(dispatch, duty, run->group)->has_starts;
}

/* --- the limits of each process name --- */

static const struct definition *current_limits(const struct dispatch *dispatch, const struct definition *process)
{
	bool asks = dispatch->source.limits != NULL && process->duty == DUTY_CALL;
	return asks ? dispatch->source.limits(dispatch->source.context, process) : process;
}

void limits_init(struct dispatch *dispatch)
{
	dispatch->throttled = (struct heap){.before = lane_wakes_before, .moved = lane_moved};
}

void dispatch_set_source(struct dispatch *dispatch, struct dispatch_source source)
{
	dispatch->source = source;
}

void limits_attach(struct dispatch *dispatch, struct waiting *queue)
{
	struct slice name = queue->process->name;
	struct limits *limits;
	HASH_FIND(hh, dispatch->limits, name.data, name.size, limits);
	if (queue->process->duty != DUTY_CALL) {
		char *group = mem_format("%.*s/", SLICE_ARGS(name));
		limits = limits_of_group(dispatch, queue->process, group);
		mem_free(group);
	} else if (limits == NULL) {
		limits = mem_zero(sizeof *limits);
		limits->process = current_limits(dispatch, queue->process);
		TAILQ_INIT(&limits->idle);
		HASH_ADD_KEYPTR(hh, dispatch->limits, name.data, name.size, limits);
	}
	queue->limits = limits;
	queue->lanes = (struct heap){.before = lane_before, .moved = lane_moved};
}

/* `limit_by` has changed, or limits have come or gone, so every call may belong to another bucket. */
static void regroup(struct dispatch *dispatch, struct limits *limits)
{
	for (struct dispatch_share *share = LIST_FIRST(&limits->shares); share != NULL;
	     share = LIST_NEXT(share, link)) {
		share->bucket->throttle.running--;
		bucket_let_go(share->bucket);
		share->bucket = bucket_of_call(dispatch, limits, share->instance, share->ref);
		share->bucket->throttle.running++;
	}
	for (struct work *work = dispatch->works; work != NULL; work = work->hh.next) {
		if (work->lane == NULL || work->queue->limits != limits)
			continue;
		lane_remove(dispatch, work, false);
		lane_add(dispatch, work);
	}
}

bool dispatch_review_limits(struct dispatch *dispatch)
{
	bool changed = false;
	for (struct limits *limits = dispatch->limits; limits != NULL; limits = limits->hh.next) {
		const struct definition *before = limits->process;
		limits->process = current_limits(dispatch, before);
		changed |= limits->process != before;
		if (!slice_equal(limits->process->settings.limit_by, before->settings.limit_by) ||
		    settings_have_limits(&limits->process->settings) != settings_have_limits(&before->settings))
			regroup(dispatch, limits);
	}
	if (changed)
		lanes_wake(dispatch, MSEC_NEVER);
	return changed;
}

static void limits_destroy(struct dispatch *dispatch, struct limits *limits)
{
	HASH_DELETE(hh, dispatch->limits, limits);
	while (limits->buckets != NULL)
		bucket_destroy(limits, limits->buckets);
	mem_free(limits->group);
	mem_free(limits);
}

void limits_forget_namespace(struct dispatch *dispatch, struct slice prefix)
{
	struct limits *limits, *next;
	HASH_ITER (hh, dispatch->limits, limits, next) {
		if (name_has_prefix(limits->process->name, prefix))
			limits_destroy(dispatch, limits);
	}
}

void limits_clear(struct dispatch *dispatch)
{
	while (dispatch->limits != NULL)
		limits_destroy(dispatch, dispatch->limits);
	heap_finish(&dispatch->throttled);
	limits_init(dispatch);
}
