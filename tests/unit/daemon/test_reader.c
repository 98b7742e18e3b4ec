/* Who asks the catalog, by the threads of daemon/storage/reader.c. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"

#include "daemon/storage/reader.h"

#include <unistd.h>

#include "slowness.h"

#define WITHOUT_END "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"

static struct fixture *fixture;
static struct loop *loop;
static struct loop_timer *deadline;
static struct reader *reader;
static int codes[10]; /* of the answers, by connection */
static int answered;
static int awaited;

static void note_answer(void *context, const struct reader_answer *answer)
{
	(void)context;
	codes[answer->connection] = answer->code;
	if (answer->copy_path != NULL)
		unlink(answer->copy_path);
	if (++answered == awaited)
		loop_stop(loop);
}

static void too_late(void *context)
{
	(void)context;
	fail_msg("the deadline passed");
}

static void wait_for(int count)
{
	awaited = count;
	loop_timer_set(deadline, loop_now(loop) + 20000 * slowness());
	if (answered < count)
		loop_run(loop);
	loop_timer_set(deadline, MSEC_NEVER);
}

static int ask_as(struct pool_user user, uint64_t connection, const char *sql, msec time_limit)
{
	const struct node_query query = {.sql = sql, .time_limit = time_limit, .user = user};
	return reader_query(reader, connection, 1, &query, &(struct error){0});
}

static void ask(uint64_t connection, const char *sql, msec time_limit)
{
	assert_int_equal(ask_as(POOL_USER("a"), connection, sql, time_limit), 0);
}

static int setup(void **state)
{
	struct error error;
	answered = 0;
	if (fixture_setup(state) != 0 || loop_create(&loop) != 0)
		return -1;
	fixture = *state;
	deadline = loop_timer_create(loop, too_late, NULL);
	return reader_create(loop, fixture->path, fixture->directory, note_answer, NULL, &reader, &error);
}

static int teardown(void **state)
{
	reader_destroy(reader);
	loop_timer_destroy(deadline);
	loop_destroy(loop);
	return fixture_teardown(state);
}

static void closing_waits_for_no_query(void **state)
{
	(void)state;
	ask(1, "SELECT 1", 0);
	wait_for(1);
	for (uint64_t i = 2; i < 10; i++)
		ask(i, WITHOUT_END, 1000);
	reader_destroy(reader);
	reader = NULL;
	assert_int_equal(answered, 1);
}

static void what_somebody_has_asked_who_is_gone_is_not_begun(void **state)
{
	(void)state;
	for (int i = 0; i < QUERY_THREADS; i++) /* the later queries have to wait */
		ask(4, WITHOUT_END, READER_TIME_MAX);
	ask(1, WITHOUT_END, 100);
	ask(2, "SELECT 1", 0);
	ask(3, "SELECT 1", 0);
	reader_closed(reader, 2, 0);
	reader_closed(reader, 4, 0);
	wait_for(QUERY_THREADS + 3);
	assert_int_equal(codes[1], ERR_TIMEOUT);
	assert_int_equal(codes[2], ERR_CLOSED);
	assert_int_equal(codes[3], 0);
}

static void query_of_somebody_who_is_gone_ends(void **state)
{
	(void)state;
	for (uint32_t stream = 0; stream < 2; stream++) { /* the client, or its request alone */
		answered = 0;
		ask(1, WITHOUT_END, READER_TIME_MAX);
		assert_int_equal(reader_copy(reader, 2, 1), 0);
		wait_for(1); /* the query has begun as well by now */
		reader_closed(reader, 1, 2);
		reader_closed(reader, 1, stream);
		wait_for(2);
		assert_int_equal(codes[1], ERR_CLOSED);
	}
	ask(3, "SELECT 1", 0);
	wait_for(3);
	assert_int_equal(codes[3], 0);
}

static void queries_and_copies_do_not_wait_for_one_another(void **state)
{
	(void)state;
	codes[1] = 1;
	ask(1, WITHOUT_END, 5000);
	assert_int_equal(reader_copy(reader, 2, 1), 0);
	wait_for(1);
	assert_int_equal(codes[1], 1);
	assert_int_equal(codes[2], 0);
}

static void a_full_queue_holds_up_only_its_user(void **state)
{
	(void)state;
	codes[2] = codes[3] = codes[4] = 1;
	for (int i = 0; i < READER_QUEUE_MAX; i++)
		ask(1, WITHOUT_END, READER_TIME_MAX);
	assert_int_equal(ask_as(POOL_USER("a"), 1, "SELECT 1", 0), ERR_BUSY);
	for (int i = 0; i < 10; i++)
		assert_int_equal(ask_as(POOL_USER("b"), 2, "SELECT 1", 0), 0);
	wait_for(10);
	for (char name = 'c'; name < 'h'; name++)
		assert_int_equal(ask_as((struct pool_user){{name}}, 1, WITHOUT_END, READER_TIME_MAX), 0);
	assert_int_equal(ask_as(POOL_CLUSTER, 3, "SELECT 1", 0), 0);
	assert_int_equal(reader_copy(reader, 4, 1), 0);
	wait_for(12);
	assert_int_equal(codes[2] | codes[3] | codes[4], 0);
	reader_closed(reader, 1, 0);
	wait_for(12 + 5 + READER_QUEUE_MAX);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_full_queue_holds_up_only_its_user),
		TEST(closing_waits_for_no_query),
		TEST(what_somebody_has_asked_who_is_gone_is_not_begun),
		TEST(query_of_somebody_who_is_gone_ends),
		TEST(queries_and_copies_do_not_wait_for_one_another),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
