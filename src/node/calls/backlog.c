/* See backlog.h. The dispatcher calls back into this file from the middle of its own changes, so those callbacks only
 * update lists. Lanes and windows that still have work are freed by backlog_fill alone. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "catalog/tables/call_queues.h"

#include <assert.h>

/* The size of a window is a weight. An instance weighs 1, plus 1 for each WEIGHT_BYTES. Its weight is capped so that
 * LARGE_VISITS instances always fit. */
#define CACHE_PER_WINDOW 10 /* instances_cached, divided by the size of a window */
#define WEIGHT_BYTES 4096
#define LARGE_VISITS 16
/* When the total weight reaches that of FULL_WINDOWS windows, each window shrinks by the factor SMALL_WINDOW. */
#define FULL_WINDOWS 4
#define SMALL_WINDOW 32
#define REFILL_VISITS 64
/* The cost of loading an instance grows with its calls, so a larger one gets a longer turn. */
#define CALLS_PER_START 32

struct pass {
	uint64_t after, until; /* positions in the index; it is over when they meet */
	bool again;            /* something was left out since it began */
	uint64_t first;        /* the instance or lane at which the next one begins; 0: at the start */
};

TAILQ_HEAD(lane_list, window_lane);

struct window {
	uint64_t id;
	int32_t priority;
	char prefix[NAME_PREFIX_SIZE]; /* of its namespace */
	struct pass pass;
	size_t weight;
	size_t lane_count;
	struct lane_list open;  /* with visits */
	struct lane_list empty; /* to be refilled */
	struct lane_list woken; /* were limited, and need room */
	bool is_unfinished;
	TAILQ_ENTRY(window) link;
	UT_hash_handle hh;
};

struct window_lane {
	uint64_t key[2]; /* queue, value */
	struct window *window;
	struct pass pass;
	TAILQ_HEAD(, visit) visits;
	struct lane_list *list; /* NULL: it is limited, or is being changed */
	msec limited_until;
	size_t heap_index;
	TAILQ_ENTRY(window_lane) link;
	UT_hash_handle hh;
};

struct ticket {
	struct visit *visit;
	uint32_t ref;
	LIST_ENTRY(ticket) link;
};

struct visit {
	uint64_t key[3]; /* queue, value, instance */
	struct window_lane *lane;
	size_t weight, calls, starts;
	LIST_HEAD(, ticket) tickets;
	struct ticket first; /* most visits need no other */
	TAILQ_ENTRY(visit) link;
	UT_hash_handle hh;
};

static bool has_more(const struct pass *pass)
{
	return pass->again || pass->after < pass->until;
}

/* Those before the first that is left out have their turn in the window, so the first pass goes on from there. */
static void leave_out(struct pass *pass, uint64_t instance_or_lane)
{
	if (!has_more(pass))
		pass->first = instance_or_lane;
	pass->again = true;
}

/* --- windows and lanes --- */

static size_t full_size(const struct node *node)
{
	uint32_t size = node->calls->backlog.window_size;
	return size != 0 ? size : machine_settings(node->machine)->instances_cached / CACHE_PER_WINDOW;
}

static size_t window_size(const struct node *node)
{
	size_t size = full_size(node);
	return node->calls->backlog.weight < FULL_WINDOWS * size ? size : size / SMALL_WINDOW + 1;
}

/* As much again is kept for further lanes, so that one long lane does not keep them out. */
static bool has_room_for_lane(const struct node *node, const struct window *window)
{
	return window->weight < 2 * window_size(node);
}

static bool has_lanes_outside(const struct window *window)
{
	return has_more(&window->pass) || !TAILQ_EMPTY(&window->woken);
}

static struct window *need_window(struct backlog *backlog, const struct call_queue *queue)
{
	struct window *window;
	WORD_HASH_FIND(backlog->windows, &queue->id, window);
	if (window != NULL)
		return window;
	window = mem_zero(sizeof *window);
	window->id = queue->id;
	window->priority = queue->priority;
	memcpy(window->prefix, queue->process->name.data, name_prefix(queue->process->name).size);
	TAILQ_INIT(&window->open);
	TAILQ_INIT(&window->empty);
	TAILQ_INIT(&window->woken);
	WORD_HASH_ADD(backlog->windows, id, window);
	return window;
}

static void set_unfinished(struct backlog *backlog, struct window *window)
{
	if (!window->is_unfinished)
		TAILQ_INSERT_TAIL(&backlog->unfinished, window, link);
	window->is_unfinished = true;
	backlog->has_work = true;
}

static void free_window_if_unused(struct backlog *backlog, struct window *window)
{
	if (window->is_unfinished || window->lane_count != 0)
		return;
	HASH_DELETE(hh, backlog->windows, window);
	mem_free(window);
}

static struct window_lane *find_lane(const struct backlog *backlog, uint64_t queue, uint64_t value)
{
	const uint64_t key[] = {queue, value};
	struct window_lane *lane;
	WORD_HASH_FIND(backlog->lanes, &key, lane);
	return lane;
}

static struct window_lane *add_lane(struct backlog *backlog, struct window *window, uint64_t value)
{
	struct window_lane *lane = mem_alloc(sizeof *lane);
	*lane = (struct window_lane){.key = {window->id, value}, .window = window, .heap_index = HEAP_OUT};
	TAILQ_INIT(&lane->visits);
	WORD_HASH_ADD(backlog->lanes, key, lane);
	window->lane_count++;
	return lane;
}

static void set_list(struct window_lane *lane, struct lane_list *list)
{
	if (lane->list != NULL)
		TAILQ_REMOVE(lane->list, lane, link);
	lane->list = list;
	if (list != NULL)
		TAILQ_INSERT_TAIL(list, lane, link);
}

static void remove_lane(struct backlog *backlog, struct window_lane *lane)
{
	struct window *window = lane->window;
	assert(TAILQ_EMPTY(&lane->visits));
	set_list(lane, NULL);
	HASH_DELETE(hh, backlog->lanes, lane);
	mem_free(lane);
	window->lane_count--;
	free_window_if_unused(backlog, window);
}

/* Puts the lane into the list that fits its state, or frees it. */
static void settle_lane(struct backlog *backlog, struct window_lane *lane)
{
	if (!TAILQ_EMPTY(&lane->visits)) {
		set_list(lane, &lane->window->open);
	} else if (has_more(&lane->pass)) {
		set_list(lane, &lane->window->empty);
		set_unfinished(backlog, lane->window);
	} else {
		remove_lane(backlog, lane);
	}
}

/* --- entering and leaving --- */

static struct visit *find_visit(const struct backlog *backlog, const struct window_lane *lane, uint64_t instance)
{
	const uint64_t key[] = {lane->key[0], lane->key[1], instance};
	struct visit *visit;
	WORD_HASH_FIND(backlog->visits, &key, visit);
	return visit;
}

static void offer(struct node *node, const struct call *call, struct ticket *ticket)
{
	node_calls_offer_ready(node, call, ticket);
	if (ticket != NULL && stops_hold(node, call))
		backlog_exempt(node, call);
}

static void enter(struct node *node, struct window_lane *lane, const struct call *call)
{
	struct backlog *backlog = &node->calls->backlog;
	struct visit *visit = find_visit(backlog, lane, call->owner->id);
	if (visit == NULL) {
		size_t extra = running_size(call->owner) / WEIGHT_BYTES;
		size_t most = full_size(node) / LARGE_VISITS;
		visit = mem_alloc(sizeof *visit);
		*visit = (struct visit){.key = {lane->key[0], lane->key[1], call->owner->id}, .lane = lane};
		visit->weight = 1 + (extra < most ? extra : most);
		lane->window->weight += visit->weight;
		backlog->weight += visit->weight;
		TAILQ_INSERT_TAIL(&lane->visits, visit, link);
		WORD_HASH_ADD(backlog->visits, key, visit);
	}
	struct ticket *ticket = visit->calls == 0 ? &visit->first : mem_alloc(sizeof *ticket);
	*ticket = (struct ticket){.visit = visit, .ref = call->ref};
	LIST_INSERT_HEAD(&visit->tickets, ticket, link);
	visit->calls++;
	offer(node, call, ticket);
}

static void release_ticket(struct backlog *backlog, struct ticket *ticket)
{
	struct visit *visit = ticket->visit;
	struct window_lane *lane = visit->lane;
	LIST_REMOVE(ticket, link);
	if (ticket != &visit->first)
		mem_free(ticket);
	if (--visit->calls != 0)
		return;
	lane->window->weight -= visit->weight;
	backlog->weight -= visit->weight;
	backlog->has_work |= lane->window->is_unfinished;
	TAILQ_REMOVE(&lane->visits, visit, link);
	HASH_DELETE(hh, backlog->visits, visit);
	mem_free(visit);
	if (lane->list != NULL && TAILQ_EMPTY(&lane->visits))
		settle_lane(backlog, lane);
}

static void watch_timeout(struct node *node, const struct call *call)
{
	msec timeout = call->process->settings.start_timeout;
	msec *due = &node->calls->backlog.timeouts_at;
	if (timeout != 0)
		*due = msec_earlier(*due, deferred_since(node, call->process, call->entry.ready_ms) + timeout);
}

/* Takes the calls of a visit back from the dispatcher. One that an effect is about to withdraw is left to that effect. */
static void end_visit(struct node *node, struct visit *visit)
{
	uint64_t instance = visit->key[2];
	struct ticket *next;
	visit->lane->pass.again = true;
	for (struct ticket *ticket = LIST_FIRST(&visit->tickets); ticket != NULL; ticket = next) {
		const struct call *call = machine_call(node->machine, instance, ticket->ref);
		next = LIST_NEXT(ticket, link);
		if (call == NULL || call->state != CALL_READY) {
			dispatch_drop_ticket(node->calls->dispatch, instance, ticket->ref);
			continue;
		}
		dispatch_withdraw(node->calls->dispatch, instance, call->ref);
		machine_set_offered(node->machine, call, false);
		watch_timeout(node, call);
	}
}

/* Rule 2. When a call is served, the dispatcher has finished its changes. */
void backlog_call_left(void *context, void *take_ticket, bool served)
{
	struct node *node = context;
	struct visit *visit = ((struct ticket *)take_ticket)->visit;
	struct window_lane *lane = visit->lane;
	bool turn_is_over = served && ++visit->starts * CALLS_PER_START >= visit->calls;
	bool lane_leaves = turn_is_over && has_lanes_outside(lane->window);
	bool visit_leaves = visit->calls > 1 && (lane_leaves || (turn_is_over && has_more(&lane->pass)));
	struct visit *next;
	for (struct visit *other = lane_leaves ? TAILQ_FIRST(&lane->visits) : NULL; other != NULL; other = next) {
		next = TAILQ_NEXT(other, link);
		if (other != visit)
			end_visit(node, other);
	}
	release_ticket(&node->calls->backlog, take_ticket);
	if (visit_leaves)
		end_visit(node, visit);
}

bool backlog_has_deferred(const void *ticket)
{
	return has_more(&((const struct ticket *)ticket)->visit->lane->pass);
}

void backlog_exempt(struct node *node, const struct call *call)
{
	if (call->entry.queue != NULL && call->entry.queue->state == CALLS_READY)
		dispatch_drop_ticket(node->calls->dispatch, call->owner->id, call->ref);
}

/* --- rule 3 --- */

static bool wakes_before(const void *left, const void *right)
{
	return ((const struct window_lane *)left)->limited_until < ((const struct window_lane *)right)->limited_until;
}

static void lane_moved(void *lane, size_t index)
{
	((struct window_lane *)lane)->heap_index = index;
}

static struct call_id first_call(const struct window_lane *lane)
{
	const struct visit *visit = TAILQ_FIRST(&lane->visits);
	return (struct call_id){visit->key[2], LIST_FIRST(&visit->tickets)->ref, 0};
}

/* Looking at the oldest lane is enough: unless it is limited, it either gets its turn, or no lane can have one. */
static bool set_limited_lane_aside(struct node *node, struct window *window)
{
	struct window_lane *lane = TAILQ_FIRST(&window->open);
	msec now = node->host->clock.now(node->context);
	if (lane == NULL ||
	    (lane->limited_until = dispatch_limited_until(node->calls->dispatch, now, first_call(lane))) <= now)
		return false;
	set_list(lane, NULL);
	while (!TAILQ_EMPTY(&lane->visits))
		end_visit(node, TAILQ_FIRST(&lane->visits));
	lane->pass = (struct pass){.again = true};
	heap_insert(&node->calls->backlog.limited, lane);
	return true;
}

static void wake_lane(struct backlog *backlog, struct window_lane *lane)
{
	heap_remove(&backlog->limited, lane->heap_index);
	set_list(lane, &lane->window->woken);
	set_unfinished(backlog, lane->window);
}

static void wake_lanes(struct backlog *backlog, msec now)
{
	struct window_lane *lane;
	while ((lane = heap_top(&backlog->limited)) != NULL && lane->limited_until <= now)
		wake_lane(backlog, lane);
}

void backlog_limit_released(void *node, uint64_t value)
{
	struct backlog *backlog = &((struct node *)node)->calls->backlog;
	for (const struct window *window = backlog->windows; window != NULL && backlog->limited.size != 0;
	     window = window->hh.next) {
		struct window_lane *lane = find_lane(backlog, window->id, value);
		if (lane != NULL && lane->heap_index != HEAP_OUT && lane->limited_until == MSEC_NEVER)
			wake_lane(backlog, lane);
	}
}

void backlog_limits_changed(struct node *node)
{
	wake_lanes(&node->calls->backlog, MSEC_NEVER);
}

/* --- new calls --- */

/* An attempt that is on its way into the log will make the call a running one, which no pass would find. */
static bool bypasses_window(const struct node *node, const struct call *call)
{
	uint64_t attempt;
	return !call_queue_is_ready(call->entry.queue) || node_calls_last_attempt(node, call) != call->attempt ||
	       dispatch_knows(node->calls->dispatch, call->owner->id, call->ref, &attempt);
}

void backlog_admit(struct node *node, const struct call *call)
{
	struct backlog *backlog = &node->calls->backlog;
	if (bypasses_window(node, call)) {
		offer(node, call, NULL);
		return;
	}
	struct window *window = need_window(backlog, call->entry.queue);
	struct window_lane *lane = find_lane(backlog, window->id, call->entry.lane);
	if (lane == NULL && !has_lanes_outside(window) &&
	    (has_room_for_lane(node, window) || set_limited_lane_aside(node, window))) {
		lane = add_lane(backlog, window, call->entry.lane);
		set_list(lane, &window->open);
		enter(node, lane, call);
	} else if (lane == NULL) {
		leave_out(&window->pass, call->entry.lane);
		set_unfinished(backlog, window);
	} else if (find_visit(backlog, lane, call->owner->id) != NULL ||
	           (!has_more(&lane->pass) && window->weight < window_size(node))) {
		enter(node, lane, call);
	} else {
		leave_out(&lane->pass, call->owner->id);
	}
	if (!call->offered)
		watch_timeout(node, call);
}

static void take_moved_calls(struct node *node)
{
	const struct call *call;
	while (!node->failed && (call = machine_take_moved_call(node->machine)) != NULL) {
		const struct ticket *ticket = dispatch_ticket(node->calls->dispatch, call->owner->id, call->ref);
		if (call->state != CALL_READY || call->process->settings.job != NULL)
			continue;
		if (ticket != NULL &&
		    (ticket->visit->key[0] != call->entry.queue->id || ticket->visit->key[1] != call->entry.lane)) {
			dispatch_withdraw(node->calls->dispatch, call->owner->id, call->ref);
			machine_set_offered(node->machine, call, false);
		}
		if (!call->offered)
			backlog_admit(node, call);
	}
}

/* --- passes --- */

struct refill {
	struct node *node;
	struct window_lane *lane;
	size_t visits_left;
	long long until_us;
};

static bool is_late(const struct node *node, long long until_us)
{
	return node->host->clock.now_us(node->context) >= until_us;
}

static bool wants_visit(const struct refill *refill)
{
	return TAILQ_EMPTY(&refill->lane->visits) ||
	       (refill->visits_left > 0 && refill->lane->window->weight < window_size(refill->node) &&
	        !is_late(refill->node, refill->until_us));
}

/* A row may be older than its call. */
static bool take_row(void *context, const struct catalog_call_entry *row)
{
	struct refill *refill = context;
	struct node *node = refill->node;
	struct window_lane *lane = refill->lane;
	bool is_next = row->instance != lane->pass.after;
	if (row->instance > lane->pass.until)
		lane->pass.after = lane->pass.until;
	if (row->instance > lane->pass.until || (is_next && !wants_visit(refill)))
		return false;
	lane->pass.after = row->instance;
	const struct call *call = node_calls_open(node, row->instance, row->ref);
	if (call != NULL && is_next && call->owner->phase == PHASE_CANCELLING)
		stops_resume(node, call->owner);
	if (call == NULL || call->offered || call->entry.queue->id != lane->key[0] || call->entry.lane != lane->key[1])
		return !node->failed;
	if (refill->visits_left > 0 && find_visit(&node->calls->backlog, lane, row->instance) == NULL)
		refill->visits_left--;
	if (bypasses_window(node, call))
		offer(node, call, NULL);
	else
		enter(node, lane, call);
	return !node->failed;
}

static void refill_lane(struct node *node, struct window_lane *lane, long long until_us)
{
	struct refill refill = {node, lane, has_lanes_outside(lane->window) ? 1 : REFILL_VISITS, until_us};
	struct pass *pass = &lane->pass;
	set_list(lane, NULL);
	while (has_more(pass) && wants_visit(&refill) && !node->failed && call_index_is_available(node->machine)) {
		int code = 0;
		if (pass->after >= pass->until) {
			*pass = (struct pass){.after = pass->first != 0 ? pass->first - 1 : 0,
			                      .until = machine_last_instance(node->machine),
			                      .again = pass->first != 0};
			code = call_index_write(node->machine);
		}
		if (code == 0)
			code = catalog_calls_of_lane(node->catalog, lane->key[0], lane->key[1], pass->after, take_row,
			                             &refill);
		if (calls_catalog_ok(node, code) && code == 0)
			pass->after = pass->until;
	}
	settle_lane(&node->calls->backlog, lane);
}

/* Takes one step of the window's pass. Returns the lane that it has come to, unless the window has that already. */
static struct window_lane *next_lane(struct node *node, struct window *window)
{
	struct pass *pass = &window->pass;
	uint64_t value = 0;
	int code = 0;
	if (pass->after >= pass->until) {
		uint64_t first = pass->first;
		*pass = (struct pass){.again = first != 0};
		code = call_index_write(node->machine);
		if (code == 0 && first != 0)
			code = catalog_call_lane_before(node->catalog, window->id, first, &pass->after);
		if (code == 0)
			code = catalog_call_lane_last(node->catalog, window->id, &pass->until);
	}
	if (code == 0)
		code = catalog_call_lane_next(node->catalog, window->id, &pass->after, &value);
	if (code == 0)
		pass->after = pass->until;
	if (!calls_catalog_ok(node, code) || code == 0 || find_lane(&node->calls->backlog, window->id, value) != NULL)
		return NULL;
	struct window_lane *lane = add_lane(&node->calls->backlog, window, value);
	lane->pass.again = true;
	return lane;
}

static bool needs_lane(struct node *node, struct window *window)
{
	while (has_lanes_outside(window) && !has_room_for_lane(node, window)) {
		if (!set_limited_lane_aside(node, window))
			return false;
	}
	return has_lanes_outside(window);
}

/* Returns false if work is left. */
static bool fill_window(struct node *node, struct window *window, long long until_us)
{
	for (;;) {
		struct window_lane *lane = TAILQ_FIRST(&window->empty);
		if (lane != NULL && has_lanes_outside(window)) { /* rule 2 */
			window->pass.again = true;
			remove_lane(&node->calls->backlog, lane);
			continue;
		}
		if (lane == NULL && !needs_lane(node, window))
			return true;
		if (node->failed || !call_index_is_available(node->machine))
			return false;
		if (node->calls->backlog.has_read && is_late(node, until_us))
			return false;
		node->calls->backlog.has_read = true;
		if (lane == NULL && window->pass.after >= window->pass.until)
			lane = TAILQ_FIRST(&window->woken); /* It has had its turn in that pass. */
		if (lane == NULL)
			lane = next_lane(node, window);
		if (lane != NULL)
			refill_lane(node, lane, until_us);
	}
}

void backlog_fill(struct node *node, long long until_us)
{
	struct backlog *backlog = &node->calls->backlog;
	bool has_work = false;
	struct window *next;
	take_moved_calls(node);
	if (backlog->limited.size != 0)
		wake_lanes(backlog, node->host->clock.now(node->context));
	dispatch_release_priorities(node->calls->dispatch);
	for (struct window *window = TAILQ_FIRST(&backlog->unfinished); window != NULL; window = next) {
		/* Rule 1. Opening lanes can take long, so that holds up only lower priorities. */
		if (!fill_window(node, window, until_us)) {
			has_work = true;
			dispatch_hold_below(node->calls->dispatch, slice_of(window->prefix),
			                    (int64_t)window->priority + !TAILQ_EMPTY(&window->empty));
		}
		next = TAILQ_NEXT(window, link);
		if (!TAILQ_EMPTY(&window->empty) || has_lanes_outside(window))
			continue;
		TAILQ_REMOVE(&backlog->unfinished, window, link);
		window->is_unfinished = false;
		free_window_if_unused(backlog, window);
	}
	backlog->has_work = has_work;
}

/* The windows take turns at being first, so that one with many lanes does not use up the time of every turn. */
void backlog_begin_turn(struct node *node)
{
	struct backlog *backlog = &node->calls->backlog;
	struct window *first = TAILQ_FIRST(&backlog->unfinished);
	backlog->has_read = false;
	if (first == NULL)
		return;
	TAILQ_REMOVE(&backlog->unfinished, first, link);
	TAILQ_INSERT_TAIL(&backlog->unfinished, first, link);
}

msec backlog_deadline(const struct node *node)
{
	const struct backlog *backlog = &node->calls->backlog;
	const struct window_lane *limited = heap_top(&backlog->limited);
	if (!node->ready)
		return MSEC_NEVER;
	if (machine_has_moved_calls(node->machine) || (backlog->has_work && call_index_is_available(node->machine)))
		return 0;
	return msec_earlier(limited != NULL ? limited->limited_until : MSEC_NEVER, deferred_deadline(node));
}

void backlog_count(const struct node *node)
{
	dispatch_forget_deferred(node->calls->dispatch);
	for (const struct window *window = node->calls->backlog.windows; window != NULL; window = window->hh.next) {
		const struct call_queue *queue = machine_call_queue(node->machine, window->id);
		if (queue != NULL && queue->state == CALLS_READY && !TAILQ_EMPTY(&window->open))
			dispatch_add_deferred(node->calls->dispatch, first_call(TAILQ_FIRST(&window->open)),
			                      queue->calls - queue->offered);
	}
}

/* --- leading --- */

void backlog_prepare(struct backlog *backlog, uint32_t window_size)
{
	*backlog = (struct backlog){.window_size = window_size, .timeouts_at = MSEC_NEVER};
	backlog->limited = (struct heap){.before = wakes_before, .moved = lane_moved};
	TAILQ_INIT(&backlog->unfinished);
}

void backlog_lead(struct node *node)
{
	struct backlog *backlog = &node->calls->backlog;
	machine_set_leading(node->machine, true);
	for (const struct call_queue *queue = machine_call_queues(node->machine); queue != NULL;
	     queue = queue->hh.next) {
		if (!call_queue_is_ready(queue) || queue->calls == 0)
			continue;
		struct window *window = need_window(backlog, queue);
		window->pass.again = true;
		set_unfinished(backlog, window);
		backlog->timeouts_at = 0;
	}
}

void backlog_clear(struct node *node)
{
	struct backlog *backlog = &node->calls->backlog;
	struct window_lane *lane;
	struct window_lane *next_lane;
	struct window *next;
	assert(backlog->visits == NULL && backlog->weight == 0);
	machine_set_leading(node->machine, false);
	heap_finish(&backlog->limited);
	HASH_ITER (hh, backlog->lanes, lane, next_lane)
		remove_lane(backlog, lane);
	for (struct window *window = TAILQ_FIRST(&backlog->unfinished); window != NULL; window = next) {
		next = TAILQ_NEXT(window, link);
		window->is_unfinished = false;
		free_window_if_unused(backlog, window);
	}
	backlog_prepare(backlog, backlog->window_size);
}
