/* Which incomplete backups the retention keeps, and when a repository has two live branches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/backup.h"

/* Each backup is its id, a mark, and a letter for each volume; the newest comes first. The mark is + if it is complete,
 * - if it is incomplete, ! if it was interrupted, and @ if it is another cluster's. Returns y or n for each with a -. */
static const char *kept(const char *const *keep, const char *const *backups)
{
	static char result[16];
	struct arena arena = {0};
	struct backup_snapshot all[32];
	struct backup_snapshots snapshots = {all, 0};
	size_t count = 0;
	for (; *backups != NULL; backups++) {
		const char *mark = strchr(*backups, 'Z') + 1;
		for (const char *at = mark + (*mark == '!'); *at != '\0'; at++)
			all[snapshots.count++] = (struct backup_snapshot){
				.id = arena_string(&arena, (struct slice){*backups, (size_t)(mark - *backups)}),
				.origin = *mark == '@' ? "other" : "own",
				.cluster = "",
				.content = arena_string(&arena, (struct slice){at, at != mark}),
				.is_last = at == mark,
				.complete = *at == '+' || *at == '@'};
	}
	for (size_t i = 0; i < snapshots.count; i++) {
		if (all[i].is_last && !all[i].complete)
			result[count++] = backup_is_retained(&snapshots, &all[i], keep) ? 'y' : 'n';
	}
	result[count] = '\0';
	arena_finish(&arena);
	return result;
}

static void each_volume_has_its_own_count(void **state)
{
	const char *const *backups = WORDS("20260306T030000Z+ab", "20260305T030000Z-", "20260304T030000Z-a",
	                                   "20260303T030000Z-a", "20260302T030000Z-b", "20260301T030000Z-b");
	(void)state;
	assert_string_equal(kept(WORDS("--keep-last=1"), backups), "nnnnn");
	assert_string_equal(kept(WORDS("--keep-last=2"), backups), "yynyn");
	assert_string_equal(kept(WORDS("--keep-last=3"), backups), "yyyyy");
	assert_string_equal(kept(WORDS("--keep-within=1d"), backups), "yyyyy");
}

static void a_period_keeps_its_newest_copy(void **state)
{
	const char *const *backups = WORDS("20260303T033000Z+a", "20260303T030000Z-a", "20260303T020000Z-a",
	                                   "20260302T030000Z-a", "20260301T030000Z-a", "20260228T030000Z-a");
	(void)state;
	assert_string_equal(kept(WORDS("--keep-hourly=2"), backups), "nynnn");
	assert_string_equal(kept(WORDS("--keep-daily=2"), backups), "nnynn");
	assert_string_equal(kept(WORDS("--keep-weekly=9"), backups), "nnnyn");
	assert_string_equal(kept(WORDS("--keep-last=2", "--keep-monthly=2"), backups), "ynnny");
}

static void only_backups_of_the_cluster_count(void **state)
{
	(void)state;
	assert_string_equal(kept(WORDS("--keep-last=2"), WORDS("20260304T030000Z+a", "20260303T030000Z!a",
	                                                       "20260302T030000Z@a", "20260301T030000Z-a")),
	                    "y");
}

static void the_copies_of_a_deleted_volume_expire(void **state)
{
	const char *const *backups = WORDS("20260303T030000Z+a", "20260302T030000Z+a", "20260301T030000Z-b");
	(void)state;
	assert_string_equal(kept(WORDS("--keep-daily=3"), backups), "y");
	assert_string_equal(kept(WORDS("--keep-daily=2"), backups), "n");
}

/* The child was restored from the parent's backup of time 1, and has taken one at time 6. */
static bool needs_id(const char *restored, const char *cluster, const char *id)
{
	const struct backup_snapshot child = {.id = "6",
	                                      .origin = "parent",
	                                      .cluster = "child",
	                                      .history = "child:9/parent:1/",
	                                      .restored = restored,
	                                      .is_last = true};
	const struct backup_snapshot other = {.id = id,
	                                      .origin = "parent",
	                                      .cluster = cluster,
	                                      .history = "parent:9/",
	                                      .restored = "",
	                                      .is_last = true};
	struct backup_snapshot all[] = {other, child, other};
	return backup_need_one_branch(&(struct backup_snapshots){all + (id[0] < '6'), 2}) != EXIT_SUCCESS;
}

static void an_id_is_needed_if_the_parent_has_outlived_the_restore(void **state)
{
	(void)state;
	assert_false(needs_id("4", "parent", "1"));
	assert_false(needs_id("4", "parent", "3"));
	assert_true(needs_id("4", "parent", "5"));
	assert_true(needs_id("4", "parent", "7"));
	assert_false(needs_id("4", "sibling", "5"));
	assert_false(needs_id("", "parent", "3"));
	assert_true(needs_id("", "parent", "7"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_id_is_needed_if_the_parent_has_outlived_the_restore),
		cmocka_unit_test(each_volume_has_its_own_count),
		cmocka_unit_test(a_period_keeps_its_newest_copy),
		cmocka_unit_test(only_backups_of_the_cluster_count),
		cmocka_unit_test(the_copies_of_a_deleted_volume_expire),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
