/* The rules by which users share a pool. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "records/shared_pool.h"

static struct shared_pool pool;
static struct pool_claim claims[32];
static size_t count;
static struct error error;

static int setup(void **state)
{
	(void)state;
	pool = (struct shared_pool){.limits = {"seats", .common = 4, .spare = 2, .own = 3}};
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	while (count > 0)
		pool_claim_release(&claims[--count]);
	return pool.used != 0 || pool.heavy != 0 || pool.accounts != NULL;
}

static size_t take_all(struct pool_user user)
{
	size_t before = count;
	while (count < 32 && pool_claim_take(&claims[count], &pool, user, &error) == 0)
		count++;
	return count - before;
}

static struct pool_claim *claim(struct pool_user user, uint64_t amount)
{
	pool_claim_set(&claims[count], &pool, user, amount);
	return &claims[count++];
}

static void each_part_goes_to_its_users(void **state)
{
	(void)state;
	assert_int_equal(take_all(POOL_USER("a")), 4);
	assert_int_equal(take_all(POOL_USER("b")), 1);
	assert_int_equal(take_all(POOL_USER("c")), 1);
	assert_int_equal(take_all(POOL_USER("d")), 0);
	assert_int_equal(take_all(POOL_CLUSTER), 3);
	assert_string_equal(error.text, "the node's pool of seats is full (limit 4); try again later");
}

static void the_cluster_uses_its_own_part_first(void **state)
{
	(void)state;
	claim(POOL_CLUSTER, 3);
	assert_int_equal(take_all(POOL_USER("a")), 4);
}

static void an_excess_leaves_the_spare_part(void **state)
{
	(void)state;
	assert_false(pool_claim_fits(claim(POOL_USER("a"), 100), 0));
	assert_int_equal(take_all(POOL_USER("b")) + take_all(POOL_USER("c")) + take_all(POOL_USER("d")), 2);
}

static void users_take_turns(void **state)
{
	(void)state;
	struct pool_claim *first = claim(POOL_USER("a"), 0);
	struct pool_claim *second = claim(POOL_USER("a"), 0);
	struct pool_claim *other = claim(POOL_USER("b"), 0);
	assert_true(pool_claim_precedes(first, other));
	pool_claim_resize(first, 1);
	assert_true(pool_claim_precedes(claim(POOL_USER("c"), 0), second));
	pool_claim_release(first);
	assert_true(pool_claim_precedes(other, second));
}

static void light_users_are_protected_from_heavy_ones(void **state)
{
	(void)state;
	struct pool_claim *light = claim(POOL_USER("a"), 1);
	claim(POOL_USER("b"), 2);
	assert_false(pool_claim_is_protected(light));
	assert_false(pool_claim_is_protected(claim(POOL_USER("b"), 1)));
	assert_true(pool_claim_is_protected(light));
}

static void a_report_names_the_largest_user(void **state)
{
	(void)state;
	struct pool_report report = {0};
	claim(POOL_USER("a"), 1);
	shared_pool_report(&pool, &report);
	assert_string_equal(report.text, "");
	claim(POOL_USER("b"), 3);
	shared_pool_report(&pool, &report);
	assert_string_equal(report.text, "the node's pool of seats is full (limit 4); its largest user is b");
	pool.limits.name = "beds";
	shared_pool_report(&pool, &report);
	assert_string_equal(report.text, "these pools are full: seats (most by b), beds (most by b)");
	for (int i = 0; i < 5; i++)
		shared_pool_report(&pool, &report);
	assert_string_equal(report.text, "these pools are full: seats, beds, beds, beds, beds, beds, beds");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(each_part_goes_to_its_users),
		TEST(the_cluster_uses_its_own_part_first),
		TEST(an_excess_leaves_the_spare_part),
		TEST(users_take_turns),
		TEST(light_users_are_protected_from_heavy_ones),
		TEST(a_report_names_the_largest_user),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
