#include "net/loop.h"

#include "base/error.h"
#include "base/heap.h"
#include "base/memory.h"
#include "net/turn.h"
#include "os/clock.h"

#include <event2/event.h>

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

struct turn_end {
	void (*call)(void *context);
	void *context;
};

TAILQ_HEAD(task_queue, loop_task);
TAILQ_HEAD(watch_list, loop_watch);

struct loop {
	struct event_base *base;
	struct task_queue tasks[LOOP_PHASES];
	struct watch_list watches;
	struct heap timers;
	uint64_t timers_set; /* how often a timer has been set */
	struct event *alarm; /* a timerfd that expires no later than the first timer */
	msec alarm_at;
	bool alarm_expired;
	struct turn_end *turn_ends;
	size_t turn_end_count;
	size_t turn_end_capacity;
	struct buffer scratch;
	size_t object_count; /* timers, watches and signals that point to this loop */
	long long turn_started_us;
	long long longest_us;
	struct histogram stalls;
	msec now;
	msec wall;
	bool in_turn;
	bool running;
	bool stopping;
	bool yielded;
};

struct loop_timer {
	struct loop *loop;
	loop_call *call;
	void *context;
	msec deadline;
	msec due;       /* the deadline, or the time at which it was set if that is later */
	uint64_t order; /* the value of timers_set at that time */
	size_t index;   /* in the heap, unless the deadline is MSEC_NEVER */
};

struct loop_watch {
	struct loop *loop;
	struct event *read;
	struct event *write;
	loop_ready *ready;
	void *context;
	bool for_reading;
	bool for_writing;
	short found; /* the events that serve_watches has yet to deliver */
	TAILQ_ENTRY(loop_watch) link;
};

struct loop_pause {
	struct loop *loop;
	struct loop_task work;
	struct loop_task done;
};

struct loop_signal {
	struct loop *loop;
	struct event *event;
	loop_call *call;
	void *context;
};

/* Neither descriptors nor memory of the kernel are left for the loop itself: nothing can go on without it. */
static void must(bool done, const char *what)
{
	if (!done) {
		fprintf(stderr, "event loop: cannot %s: %s\n", what, strerror(errno));
		abort();
	}
}

static bool timer_before(const void *left, const void *right)
{
	const struct loop_timer *a = left, *b = right;
	return a->due != b->due ? a->due < b->due : a->order < b->order;
}

static void timer_moved(void *timer, size_t index)
{
	((struct loop_timer *)timer)->index = index;
}

static void alarm_fired(evutil_socket_t descriptor, short what, void *loop)
{
	(void)descriptor;
	(void)what;
	((struct loop *)loop)->alarm_expired = true;
}

int loop_create(struct loop **ret_loop)
{
	struct event_config *config = event_config_new();
	must(config != NULL, "be configured");
	event_config_set_flag(config, EVENT_BASE_FLAG_NO_CACHE_TIME | EVENT_BASE_FLAG_NOLOCK);
	struct event_base *base = event_base_new_with_config(config);
	event_config_free(config);
	if (base == NULL)
		return ERR_IO;
	/* The timers of libevent are either several milliseconds off, or cost a system call before every wait. */
	int alarm = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	if (alarm < 0) {
		event_base_free(base);
		return ERR_IO;
	}
	/* A peer that has gone is an error of the write, on pipes too, where no flag can prevent the signal. */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a file that may not grow any more, likewise */
	struct loop *loop = mem_zero(sizeof *loop);
	loop->base = base;
	loop->timers = (struct heap){.before = timer_before, .moved = timer_moved};
	loop->alarm_at = MSEC_NEVER;
	loop->alarm = event_new(base, alarm, EV_READ | EV_PERSIST, alarm_fired, loop);
	must(loop->alarm != NULL && event_add(loop->alarm, NULL) == 0, "create a timer");
	TAILQ_INIT(&loop->watches);
	for (int i = 0; i < LOOP_PHASES; i++)
		TAILQ_INIT(&loop->tasks[i]);
	*ret_loop = loop;
	return 0;
}

void loop_destroy(struct loop *loop)
{
	if (loop == NULL)
		return;
	assert(!loop->running);
	assert(loop->object_count == 0);
	int alarm = event_get_fd(loop->alarm);
	event_free(loop->alarm);
	close(alarm);
	heap_finish(&loop->timers);
	event_base_free(loop->base);
	buffer_finish(&loop->scratch);
	mem_free(loop->turn_ends);
	mem_free(loop);
}

/* --- time --------------------------------------------------------------------------------------------------------- */

/* Called before anything that is ready is told so. CLOCK_BOOTTIME goes on while the machine sleeps, as the other nodes do: a leader that
 * wakes up must know that its time is over. */
static void turn_begin(struct loop *loop)
{
	if (loop->in_turn)
		return;
	loop->in_turn = true;
	loop->turn_started_us = clock_us(CLOCK_BOOTTIME);
	loop->now = loop->turn_started_us / 1000;
	loop->wall = clock_us(CLOCK_REALTIME) / 1000;
}

msec loop_now(const struct loop *loop)
{
	return loop->in_turn ? loop->now : clock_us(CLOCK_BOOTTIME) / 1000;
}

msec loop_wall(const struct loop *loop)
{
	return loop->in_turn ? loop->wall : clock_us(CLOCK_REALTIME) / 1000;
}

const struct histogram *loop_stalls(const struct loop *loop)
{
	return &loop->stalls;
}

long long loop_longest_stall_us(struct loop *loop)
{
	long long longest = loop->longest_us;
	loop->longest_us = 0;
	return longest;
}

/* --- turns -------------------------------------------------------------------------------------------------------- */

void loop_at_turn_end(struct loop *loop, void (*call)(void *context), void *context)
{
	mem_grow(loop->turn_ends, loop->turn_end_capacity, loop->turn_end_count + 1);
	loop->turn_ends[loop->turn_end_count++] = (struct turn_end){call, context};
}

void loop_forget_turn_end(struct loop *loop, void (*call)(void *context), void *context)
{
	size_t kept = 0;
	for (size_t i = 0; i < loop->turn_end_count; i++) {
		struct turn_end *end = &loop->turn_ends[i];
		if (end->call != call || end->context != context)
			loop->turn_ends[kept++] = *end;
	}
	loop->turn_end_count = kept;
}

void loop_task_queue(struct loop *loop, enum loop_phase phase, struct loop_task *task)
{
	if (task->queued)
		return;
	task->queued = true;
	TAILQ_INSERT_TAIL(&loop->tasks[phase], task, link);
}

void loop_task_cancel(struct loop *loop, enum loop_phase phase, struct loop_task *task)
{
	if (!task->queued)
		return;
	task->queued = false;
	TAILQ_REMOVE(&loop->tasks[phase], task, link);
}

static void run_task(struct loop *loop, enum loop_phase phase, struct loop_task *task)
{
	loop_task_cancel(loop, phase, task);
	task->call(task->context); /* may free the task */
}

/* Those queued up to now; what they queue themselves has to wait, or descriptors would starve. */
static void run_ready_tasks(struct loop *loop)
{
	size_t count = 0;
	struct loop_task *task;
	TAILQ_FOREACH(task, &loop->tasks[LOOP_READY], link)
		count++;
	while (count-- > 0 && (task = TAILQ_FIRST(&loop->tasks[LOOP_READY])) != NULL) {
		turn_begin(loop);
		run_task(loop, LOOP_READY, task);
	}
}

static void note_stall(struct loop *loop, long long began_us)
{
	long long took_us = clock_us(CLOCK_BOOTTIME) - began_us;
	histogram_add(&loop->stalls, took_us);
	if (took_us > loop->longest_us)
		loop->longest_us = took_us;
}

static void turn_finish(struct loop *loop)
{
	struct loop_task *task;
	for (size_t i = 0; i < loop->turn_end_count; i++)
		loop->turn_ends[i].call(loop->turn_ends[i].context);
	while ((task = TAILQ_FIRST(&loop->tasks[LOOP_FLUSH])) != NULL)
		run_task(loop, LOOP_FLUSH, task);
	note_stall(loop, loop->turn_started_us);
	loop->in_turn = false;
}

static void run_pauses(struct loop *loop)
{
	struct loop_task *task = TAILQ_FIRST(&loop->tasks[LOOP_PAUSE]);
	if (task == NULL)
		return;
	long long began_us = clock_us(CLOCK_BOOTTIME);
	for (; task != NULL; task = TAILQ_FIRST(&loop->tasks[LOOP_PAUSE])) {
		struct loop_pause *pause = task->context;
		loop_task_queue(loop, LOOP_READY, &pause->done);
		loop_task_cancel(loop, LOOP_PAUSE, task);
		task->call(pause->done.context);
	}
	note_stall(loop, began_us);
}

static void serve_watches(struct loop *loop);
static bool set_alarm(struct loop *loop);
static void run_timers(struct loop *loop, uint64_t set_before);

void loop_run(struct loop *loop)
{
	assert(!loop->running);
	loop->running = true;
	while (!loop->stopping) {
		bool waiting = false; /* for something that was queued outside a turn */
		for (int i = 0; i < LOOP_PHASES; i++)
			waiting = waiting || !TAILQ_EMPTY(&loop->tasks[i]);
		uint64_t timers_set = loop->timers_set;
		int flags = EVLOOP_ONCE | (waiting || !set_alarm(loop) ? EVLOOP_NONBLOCK : 0);
		must(event_base_loop(loop->base, flags) >= 0, "wait");
		if (loop->yielded)
			serve_watches(loop);
		if (waiting)
			turn_begin(loop);
		run_timers(loop, timers_set);
		run_ready_tasks(loop);
		if (loop->in_turn)
			turn_finish(loop);
		run_pauses(loop);
	}
	loop->stopping = false;
	loop->running = false;
}

void loop_stop(struct loop *loop)
{
	loop->stopping = true;
}

void loop_yield(struct loop *loop)
{
	loop->yielded = true;
	event_base_loopbreak(loop->base);
}

struct buffer *loop_scratch(struct loop *loop)
{
	return &loop->scratch;
}

struct event_base *loop_base(struct loop *loop)
{
	return loop->base;
}

/* --- timers ------------------------------------------------------------------------------------------------------- */

/* Prepares for a wait, or returns false if a timer is due already. Most timers are postponed or cancelled before they are
 * due, so an alarm that is too early stays as it is. Setting the timerfd also resets its expiry. */
static bool set_alarm(struct loop *loop)
{
	const msec farthest = 3600 * 1000;
	const struct loop_timer *first = heap_top(&loop->timers);
	long long now_us = clock_us(CLOCK_BOOTTIME);
	/* A far deadline is reached in steps, so that no sum can overflow. */
	msec due = msec_earlier(first != NULL ? first->due : MSEC_NEVER, now_us / 1000 + farthest);
	long long wait_us = due * 1000 - now_us;
	if (wait_us > 0 && (loop->alarm_expired || due < loop->alarm_at)) {
		struct itimerspec wait = {.it_value = {.tv_sec = wait_us / 1000000, .tv_nsec = wait_us % 1000000 * 1000}};
		must(timerfd_settime(event_get_fd(loop->alarm), 0, &wait, NULL) == 0, "arm a timer");
		loop->alarm_at = due;
		loop->alarm_expired = false;
	}
	return wait_us > 0;
}

/* A timer that was set during this turn waits for the next one, or descriptors would starve. `set_before` is the value of
 * timers_set before the turn. Such a timer sorts behind all the others that are due. */
static void run_timers(struct loop *loop, uint64_t set_before)
{
	struct loop_timer *timer;
	while ((timer = heap_top(&loop->timers)) != NULL && timer->order < set_before && timer->due <= loop_now(loop)) {
		turn_begin(loop);
		loop_timer_set(timer, MSEC_NEVER);
		timer->call(timer->context);
	}
}

struct loop_timer *loop_timer_create(struct loop *loop, loop_call *call, void *context)
{
	struct loop_timer *timer = mem_zero(sizeof *timer);
	*timer = (struct loop_timer){.loop = loop, .call = call, .context = context, .deadline = MSEC_NEVER};
	loop->object_count++;
	return timer;
}

void loop_timer_destroy(struct loop_timer *timer)
{
	if (timer == NULL)
		return;
	timer->loop->object_count--;
	loop_timer_set(timer, MSEC_NEVER);
	mem_free(timer);
}

void loop_timer_set(struct loop_timer *timer, msec deadline)
{
	if (timer->deadline == deadline)
		return;
	if (timer->deadline != MSEC_NEVER)
		heap_remove(&timer->loop->timers, timer->index);
	timer->deadline = deadline;
	if (deadline == MSEC_NEVER)
		return;
	msec now = loop_now(timer->loop);
	timer->due = deadline > now ? deadline : now;
	timer->order = timer->loop->timers_set++;
	heap_insert(&timer->loop->timers, timer);
}

/* --- descriptors -------------------------------------------------------------------------------------------------- */

static void watch_fired(evutil_socket_t descriptor, short what, void *context)
{
	(void)descriptor;
	struct loop_watch *watch = context;
	turn_begin(watch->loop);
	watch->ready(watch->context, (what & EV_READ) != 0, (what & EV_WRITE) != 0);
}

struct loop_watch *loop_watch_create(struct loop *loop, int descriptor, loop_ready *ready, void *context)
{
	assert(descriptor >= 0);
	struct loop_watch *watch = mem_zero(sizeof *watch);
	*watch = (struct loop_watch){.loop = loop, .ready = ready, .context = context};
	/* Two events: switching one of them on or off is one change at the kernel, not a removal and an addition. */
	watch->read = event_new(loop->base, descriptor, EV_READ | EV_PERSIST, watch_fired, watch);
	watch->write = event_new(loop->base, descriptor, EV_WRITE | EV_PERSIST, watch_fired, watch);
	must(watch->read != NULL && watch->write != NULL, "watch a descriptor");
	TAILQ_INSERT_TAIL(&loop->watches, watch, link);
	loop->object_count++;
	return watch;
}

static void event_switch(struct event *event, bool *state, bool on)
{
	if (*state == on)
		return;
	*state = on;
	must((on ? event_add(event, NULL) : event_del(event)) == 0, "watch a descriptor");
}

void loop_watch_set(struct loop_watch *watch, bool for_reading, bool for_writing)
{
	event_switch(watch->read, &watch->for_reading, for_reading);
	event_switch(watch->write, &watch->for_writing, for_writing);
}

void loop_watch_destroy(struct loop_watch *watch)
{
	if (watch == NULL)
		return;
	watch->loop->object_count--;
	TAILQ_REMOVE(&watch->loop->watches, watch, link);
	event_free(watch->read);
	event_free(watch->write);
	mem_free(watch);
}

/* Moves the watches that are ready to the front of the list. */
static void find_ready_watches(struct loop *loop)
{
	struct pollfd *polled = mem_array(loop->object_count + 1, sizeof *polled);
	struct loop_watch *watch;
	nfds_t count = 0;
	TAILQ_FOREACH(watch, &loop->watches, link) {
		short events = (short)((watch->for_reading ? POLLIN : 0) | (watch->for_writing ? POLLOUT : 0));
		polled[count++] = (struct pollfd){events != 0 ? event_get_fd(watch->read) : -1, events, 0};
	}
	if (poll(polled, count, 0) <= 0)
		count = 0;
	watch = TAILQ_FIRST(&loop->watches);
	for (nfds_t i = 0; i < count; i++) {
		struct loop_watch *next = TAILQ_NEXT(watch, link);
		watch->found = (short)(polled[i].revents & (POLLIN | POLLOUT));
		if (watch->found != 0) {
			TAILQ_REMOVE(&loop->watches, watch, link);
			TAILQ_INSERT_HEAD(&loop->watches, watch, link);
		}
		watch = next;
	}
	mem_free(polled);
}

/* libevent runs callbacks in the order in which they became ready, so after loop_yield a watch could wait behind thousands of
 * others. This serves the ready watches now. Switching the event off and on removes it from libevent's queue. */
static void serve_watches(struct loop *loop)
{
	struct loop_watch *watch;
	loop->yielded = false;
	find_ready_watches(loop);
	while ((watch = TAILQ_FIRST(&loop->watches)) != NULL && watch->found != 0) {
		bool reads = (watch->found & POLLIN) != 0 && watch->for_reading;
		bool writes = !reads && (watch->found & POLLOUT) != 0 && watch->for_writing;
		watch->found = reads ? (short)(watch->found & POLLOUT) : 0;
		if (watch->found == 0) {
			TAILQ_REMOVE(&loop->watches, watch, link);
			TAILQ_INSERT_TAIL(&loop->watches, watch, link);
		}
		if (!reads && !writes)
			continue;
		struct event *event = reads ? watch->read : watch->write;
		must(event_del(event) == 0 && event_add(event, NULL) == 0, "watch a descriptor");
		watch_fired(-1, reads ? EV_READ : EV_WRITE, watch);
	}
}

/* --- pauses ------------------------------------------------------------------------------------------------------- */

struct loop_pause *loop_pause_create(struct loop *loop, loop_call *work, loop_call *done, void *context)
{
	struct loop_pause *pause = mem_zero(sizeof *pause);
	*pause = (struct loop_pause){
		.loop = loop,
		.work = {.call = work, .context = pause},
		.done = {.call = done, .context = context},
	};
	loop->object_count++;
	return pause;
}

void loop_pause_ask(struct loop_pause *pause)
{
	loop_task_queue(pause->loop, LOOP_PAUSE, &pause->work);
}

void loop_pause_destroy(struct loop_pause *pause)
{
	if (pause == NULL)
		return;
	pause->loop->object_count--;
	loop_task_cancel(pause->loop, LOOP_PAUSE, &pause->work);
	loop_task_cancel(pause->loop, LOOP_READY, &pause->done);
	mem_free(pause);
}

/* --- signals ------------------------------------------------------------------------------------------------------ */

static void signal_fired(evutil_socket_t number, short what, void *context)
{
	(void)number;
	(void)what;
	struct loop_signal *signal = context;
	turn_begin(signal->loop);
	signal->call(signal->context);
}

struct loop_signal *loop_signal_create(struct loop *loop, int number, loop_call *call, void *context)
{
	struct loop_signal *signal = mem_zero(sizeof *signal);
	*signal = (struct loop_signal){.loop = loop, .call = call, .context = context};
	signal->event = evsignal_new(loop->base, number, signal_fired, signal);
	must(signal->event != NULL && event_add(signal->event, NULL) == 0, "watch for a signal");
	loop->object_count++;
	return signal;
}

void loop_signal_destroy(struct loop_signal *signal)
{
	if (signal == NULL)
		return;
	signal->loop->object_count--;
	event_free(signal->event);
	mem_free(signal);
}
