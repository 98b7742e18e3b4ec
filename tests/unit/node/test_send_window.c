/* A sender that always has data fills its window on a link with a given rate and round trip. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/replication/send_window.h"

#define PIECES_MAX 1024

struct link {
	struct send_window window;
	struct piece {
		uint64_t size;
		msec sent_at, acknowledged_at;
	} pieces[PIECES_MAX];
	size_t first, next;
	uint64_t in_flight, queued;
	msec now;
	/* Of the last run. */
	uint64_t percent_used;
	msec longest_wait;
};

static void run(struct link *link, uint64_t bytes_per_ms, msec round_trip, msec time)
{
	uint64_t carried = 0;
	link->longest_wait = 0;
	for (msec end = link->now + time; link->now < end; link->now++) {
		for (; link->first < link->next; link->first++) {
			const struct piece *piece = &link->pieces[link->first % PIECES_MAX];
			if (piece->acknowledged_at > link->now)
				break;
			send_window_acknowledged(&link->window, piece->size, link->now - piece->sent_at, true,
			                         link->now);
			link->in_flight -= piece->size;
		}
		uint64_t window = send_window_size(&link->window, link->now);
		for (uint64_t size = window / 4; link->in_flight + size <= window; link->in_flight += size) {
			link->queued += size;
			msec wait = (msec)(link->queued / bytes_per_ms);
			link->pieces[link->next++ % PIECES_MAX] = (struct piece){size, link->now,
			                                                         link->now + wait + round_trip};
			link->longest_wait = wait > link->longest_wait ? wait : link->longest_wait;
		}
		uint64_t leaving = link->queued < bytes_per_ms ? link->queued : bytes_per_ms;
		link->queued -= leaving;
		carried += leaving;
	}
	link->percent_used = 100 * carried / (bytes_per_ms * (uint64_t)time);
}

static void link_is_used_and_its_queue_stays_short(void **state)
{
	static const struct {
		uint64_t bytes_per_ms;
		msec round_trip;
	} cases[] = {{500, 1}, {1250, 1}, {1250, 40}, {1250, 200}, {12500, 20}, {12500, 200}, {125000, 1}};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct link link = {0};
		send_window_init(&link.window, 250);
		run(&link, cases[i].bytes_per_ms, cases[i].round_trip, 300000);
		assert_in_range(link.percent_used, 85, 100);
		assert_in_range(link.longest_wait, 0, 90 + cases[i].round_trip / 2);
	}
}

static void window_follows_a_link_that_changes(void **state)
{
	struct link link = {0};
	(void)state;
	send_window_init(&link.window, 250);
	run(&link, 12500, 1, 5000);
	run(&link, 1250, 1, 2000);
	run(&link, 1250, 1, 5000);
	assert_in_range(link.longest_wait, 0, 90);
	run(&link, 1250, 200, 10000);
	run(&link, 1250, 200, 5000);
	assert_in_range(link.percent_used, 85, 100);
}

static void idle_link_starts_again(void **state)
{
	struct link link = {0};
	(void)state;
	send_window_init(&link.window, 250);
	uint64_t first = send_window_size(&link.window, 0);
	run(&link, 125000, 1, 1000);
	assert_true(send_window_size(&link.window, link.now) > 100 * first);
	assert_int_equal(send_window_size(&link.window, link.now + 1000), first);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(link_is_used_and_its_queue_stays_short),
		cmocka_unit_test(window_follows_a_link_that_changes),
		cmocka_unit_test(idle_link_starts_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
