/* The inventory of the cluster's data, and the problems that follow from it, as functions of the facts about the members. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/copies/checks.h"
#include "coordinator/problems/rules.h"

#define HAS_FILES "\"files\":{\"known\":true,\"any\":true}"

enum { A = 1, B, C, NEW_A };

static struct copy_inventory inventory;
static struct problem_list problems;
static struct buffer text;

static struct member_facts *member(uint64_t id)
{
	return inventory_find_member(&inventory, id);
}

static struct member_facts *add(uint64_t id, const char *name)
{
	struct member_facts *added = inventory_add_member(&inventory, id, slice_of(name));
	added->is_server = added->votes = added->has_log = added->has_files = true;
	return added;
}

/* Three voters have everything. */
static int begin(void **state)
{
	(void)state;
	for (uint64_t id = A; id <= C; id++) {
		struct member_facts *added = add(id, (const char[]){(char)('a' + id - A), '\0'});
		added->store = REPLICA_WHOLE;
		added->record = RECORD_FILLED;
	}
	return 0;
}

static int end(void **state)
{
	(void)state;
	inventory_finish(&inventory);
	problem_list_finish(&problems);
	buffer_finish(&text);
	return 0;
}

static void count(void)
{
	inventory.first = inventory.last = NULL;
	inventory_count(&inventory);
	problem_list_finish(&problems);
	rule_copies(&problems, &inventory);
}

static void rebuild_a(enum replica_report store)
{
	member(A)->presence = MEMBER_GONE;
	member(A)->votes = false;
	add(NEW_A, "a")->store = store;
}

/* "WHOLE/WANTED" for the catalog, the files and the store, and then the ids of the members that may not be lost. */
static const char *describe(void)
{
	buffer_clear(&text);
	for (const struct data_set *data = inventory.first; data != NULL; data = data->next)
		buffer_format(&text, "%zu/%zu ", data_whole_copies(data), data_wanted_copies(data));
	buffer_append_string(&text, "keep");
	for (size_t i = 0; i < inventory.member_count; i++) {
		if (!inventory_may_lose(&inventory, &inventory.members[i]))
			buffer_format(&text, " %d", (int)inventory.members[i].id);
	}
	return buffer_string(&text);
}

static const char *summary(void)
{
	count();
	return describe();
}

static const char *found(void)
{
	count();
	buffer_clear(&text);
	for (enum problem_kind kind = 0; kind < PROBLEM_KIND_COUNT; kind++) {
		for (const struct problem *problem = problems.of_kind[kind]; problem != NULL;
		     problem = problem->hh.next)
			buffer_format(&text, "%s %s;", problem_kind_name(kind), problem->subject.data);
	}
	return buffer_string(&text);
}

static const char *remedy(void)
{
	count();
	return problem_describe(&problems, problems.of_kind[PROBLEM_REPLICA_LOST]).remedy.data;
}

static void any_one_of_three_may_be_lost(void **state)
{
	(void)state;
	assert_string_equal(summary(), "3/3 3/3 3/3 keep");
	assert_string_equal(found(), "");
}

static void a_member_that_is_down_is_no_problem_but_the_quorum_needs_the_others(void **state)
{
	(void)state;
	member(A)->presence = MEMBER_DOWN;
	assert_string_equal(summary(), "2/3 2/3 2/3 keep 1 2 3");
	assert_string_equal(found(), "");
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_FILLED);
	assert_true(inventory_has_unknown_writes(&inventory, member(A)));
	member(A)->record = RECORD_NONE;
	assert_string_equal(summary(), "2/3 2/3 2/2 keep 2 3");
}

static void a_voter_without_the_log_has_no_files_and_no_part_in_the_quorum(void **state)
{
	(void)state;
	member(A)->has_log = false;
	assert_string_equal(summary(), "2/3 2/3 3/3 keep 2 3");
}

static void only_kinds_that_the_cluster_has_are_listed(void **state)
{
	(void)state;
	for (uint64_t id = A; id <= C; id++)
		*member(id) = (struct member_facts){.id = id, .name = "x", .is_server = id == A, .has_log = true};
	member(B)->has_files = true; /* An agent's files are a cache. */
	assert_string_equal(summary(), "1/1 keep 1");
}

static void a_rebuilt_member_is_not_its_predecessor(void **state)
{
	(void)state;
	rebuild_a(REPLICA_NONE);
	assert_string_equal(summary(), "3/3 3/3 2/3 keep");
	assert_string_equal(found(), "replica_lost a;");
	assert_non_null(strstr(remedy(), "run: clusterctl extension load store --node a"));
	assert_true(replicas_lacks_predecessors(&inventory, member(NEW_A)));
	assert_false(replicas_awaits_copy(&inventory, member(NEW_A)));

	member(NEW_A)->store = REPLICA_NEW;
	assert_string_equal(summary(), "3/3 3/3 2/3 keep");
	assert_non_null(strstr(remedy(), "until a has its first copy"));
	assert_true(replicas_awaits_copy(&inventory, member(NEW_A)));
	assert_int_equal(replicas_decide(&inventory, member(NEW_A)), RECORD_COPYING);
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_FILLED);

	member(NEW_A)->store = REPLICA_WHOLE;
	assert_string_equal(summary(), "3/3 3/3 3/3 keep");
	assert_string_equal(found(), "");
	assert_false(replicas_lacks_predecessors(&inventory, member(NEW_A)));
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_NONE);
}

static void a_removed_replica_is_a_problem_until_it_is_forgotten(void **state)
{
	(void)state;
	member(A)->presence = MEMBER_GONE;
	assert_non_null(strstr(remedy(), "run: clusterctl store forget a"));
	member(A)->record = RECORD_NONE;
	assert_string_equal(found(), "");
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_NONE); /* Gossip still has its last words. */
}

static void an_incomplete_or_unloaded_replica_does_not_replace_a_whole_one(void **state)
{
	(void)state;
	member(B)->store = REPLICA_COPYING;
	member(C)->store = REPLICA_NONE;
	assert_string_equal(summary(), "3/3 3/3 1/3 keep 1 3");
	assert_string_equal(found(), "");
	member(A)->store = REPLICA_UNLOADED;
	assert_string_equal(summary(), "3/3 3/3 0/3 keep 1 2 3");
	assert_false(replicas_awaits_copy(&inventory, member(B)));
	assert_int_equal(replicas_decide(&inventory, member(B)), RECORD_FILLED);
}

static void an_emptied_replica_is_lost_until_it_is_forgotten(void **state)
{
	(void)state;
	member(A)->store = REPLICA_NEW;
	assert_string_equal(found(), ""); /* It copies the others. */
	for (uint64_t id = B; id <= C; id++) {
		member(id)->store = REPLICA_NONE;
		member(id)->record = RECORD_NONE;
	}
	assert_string_equal(found(), "replica_lost a;");
	assert_int_equal(inventory_find(&inventory, DATA_STORE)->copies[0].state, COPY_MISSING);
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_FILLED);
	assert_false(replicas_awaits_copy(&inventory, member(A)));
	member(B)->store = REPLICA_NEW;
	assert_int_equal(replicas_decide(&inventory, member(B)), RECORD_COPYING);
	member(A)->record = RECORD_NONE;
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_FIRST);
}

/* As summary, after a, b and c have given these responses. NULL stands for one that confirms everything. */
static const char *checked(const char *a, const char *b, const char *c)
{
	const char *responses[] = {a, b, c};
	for (uint64_t id = A; id <= C; id++) {
		const char *response = responses[id - A];
		inventory_take_check(&inventory, member(id),
		                     slice_of(response != NULL ? response : "{" HAS_FILES ",\"store\":6}"));
	}
	inventory_end_checks(&inventory);
	return describe();
}

static void the_responses_of_the_members_replace_what_they_said_earlier(void **state)
{
	(void)state;
	const char *lacks_files = "{\"files\":{\"known\":true,\"missing\":4},\"store\":6}";
	count();
	assert_string_equal(checked(NULL, NULL, NULL), "3/3 3/3 3/3 keep");
	assert_string_equal(checked(NULL, lacks_files, lacks_files), "3/3 1/3 3/3 keep 1");
	assert_string_equal(checked(NULL, "{" HAS_FILES ",\"store\":6,\"unshared\":true}", NULL), "3/3 3/3 3/3 keep 2");
	assert_string_equal(checked(NULL, NULL, ""), "2/3 2/3 2/3 keep 1 2 3");
}

static void a_path_is_a_last_copy_unless_it_is_on_a_shared_disk(void **state)
{
	(void)state;
	count();
	inventory_add_volume(&inventory, SLICE("db/data.0"), "a", true, "");
	inventory_add_path(&inventory, DATA_HOST_PATH, SLICE("/deleted"), "a")->is_optional = true;
	inventory_add_path(&inventory, DATA_HOST_PATH, SLICE("/unmounted"), "b");
	inventory_add_path(&inventory, DATA_REPOSITORY, SLICE("/nfs"), "c");
	assert_string_equal(describe(), "3/3 3/3 3/3 1/1 1/1 1/1 1/1 keep 1 2 3");
	assert_string_equal(checked("{" HAS_FILES ",\"store\":6,\"items\":[1,1]}",
	                            "{" HAS_FILES ",\"store\":6,\"items\":[2]}",
	                            "{" HAS_FILES ",\"store\":6,\"items\":[3]}"),
	                    "3/3 3/3 3/3 0/1 0/1 keep 2");
}

static void a_secret_is_on_the_members_that_announce_it(void **state)
{
	(void)state;
	member(A)->secret_ids = SLICE("22bb 11aa");
	member(B)->secret_ids = member(C)->secret_ids = SLICE("22bb");
	count();
	inventory_add_secret(&inventory, SLICE("00ff"));
	inventory_add_secret(&inventory, SLICE("11aa"));
	inventory_add_secret(&inventory, SLICE("22bb"));
	assert_string_equal(checked(NULL, NULL, NULL), "3/3 3/3 3/3 0/0 1/1 3/3 keep 1");
}

static void a_replica_that_is_behind_can_be_copied_but_replaces_no_other(void **state)
{
	(void)state;
	member(A)->store = member(B)->store = REPLICA_BEHIND;
	assert_string_equal(summary(), "3/3 3/3 1/3 keep 3");
	assert_int_equal(replicas_decide(&inventory, member(A)), RECORD_FILLED);
	assert_false(replicas_awaits_copy(&inventory, member(A)));
	member(C)->store = REPLICA_COPYING;
	assert_true(replicas_awaits_copy(&inventory, member(C)));
	assert_string_equal(found(), "");
}

static void a_damaged_replica_is_a_problem_if_none_can_repair_it(void **state)
{
	(void)state;
	member(A)->store = REPLICA_DAMAGED;
	assert_string_equal(found(), "");
	member(B)->presence = member(C)->presence = MEMBER_DOWN;
	assert_string_equal(found(), "replica_lost a;");
}

static void an_empty_replica_is_the_first_only_if_no_other_may_have_data(void **state)
{
	(void)state;
	rebuild_a(REPLICA_NEW);
	member(B)->store = member(C)->store = REPLICA_COPYING;
	member(B)->record = member(C)->record = RECORD_COPYING;
	for (uint64_t id = B; id <= NEW_A; id++)
		assert_int_equal(replicas_decide(&inventory, member(id)), RECORD_COPYING);
	assert_non_null(strstr(remedy(), "from a backup"));
	assert_true(replicas_awaits_copy(&inventory, member(B))); /* The new one may turn out to be the first. */
	member(NEW_A)->store = REPLICA_COPYING;
	assert_false(replicas_awaits_copy(&inventory, member(B)));

	member(A)->record = RECORD_NONE;
	assert_int_equal(replicas_decide(&inventory, member(B)), RECORD_FIRST);
	assert_int_equal(replicas_decide(&inventory, member(C)), RECORD_COPYING);
	member(C)->record = RECORD_FIRST;
	assert_int_equal(replicas_decide(&inventory, member(B)), RECORD_COPYING);
	assert_int_equal(replicas_decide(&inventory, member(C)), RECORD_FIRST);
}

static void files_are_at_risk_when_one_server_has_them_and_another_lags(void **state)
{
	(void)state;
	member(B)->missing = (struct file_count){2, 2048};
	assert_string_equal(summary(), "3/3 2/3 3/3 keep");
	assert_string_equal(found(), "");
	member(C)->presence = MEMBER_DOWN;
	assert_string_equal(found(), "files_at_risk b;");
	assert_true(data_depends_on(inventory_find(&inventory, DATA_STORED_FILES), member(A)));
	assert_false(data_depends_on(inventory_find(&inventory, DATA_STORED_FILES), member(B)));
	member(B)->backlog = member(B)->missing;
	assert_string_equal(found(), "files_missing b;");
}

static void a_server_that_has_not_searched_its_catalog_has_no_whole_files(void **state)
{
	(void)state;
	member(B)->is_joining = member(C)->is_joining = true;
	assert_string_equal(summary(), "3/3 1/3 3/3 keep 1");
	assert_string_equal(found(), "");
}

static void a_volume_has_one_copy_also_while_it_moves(void **state)
{
	(void)state;
	rebuild_a(REPLICA_WHOLE);
	count();
	inventory_add_volume(&inventory, SLICE("db/data.0"), "a", false, "");
	assert_ptr_equal(inventory.last->copies[0].member, member(NEW_A));
	assert_int_equal(inventory.last->copies[0].state, COPY_MISSING);
	assert_true(inventory_may_lose(&inventory, member(NEW_A)));

	inventory_add_volume(&inventory, SLICE("db/data.1"), "b", true, "c");
	assert_int_equal(data_wanted_copies(inventory.last), 1);
	assert_int_equal(inventory.last->copies[1].state, COPY_ARRIVING);
	assert_false(inventory_may_lose(&inventory, member(B)));
	assert_true(inventory_may_lose(&inventory, member(C)));

	inventory_add_volume(&inventory, SLICE("db/data.2"), "removed", true, "");
	assert_int_equal(inventory.last->copies[0].state, COPY_GONE);
	rule_copies(&problems, &inventory);
	assert_null(problems.of_kind[PROBLEM_REPLICA_LOST]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(any_one_of_three_may_be_lost),
		TEST(a_member_that_is_down_is_no_problem_but_the_quorum_needs_the_others),
		TEST(a_voter_without_the_log_has_no_files_and_no_part_in_the_quorum),
		TEST(only_kinds_that_the_cluster_has_are_listed),
		TEST(a_rebuilt_member_is_not_its_predecessor),
		TEST(a_removed_replica_is_a_problem_until_it_is_forgotten),
		TEST(an_incomplete_or_unloaded_replica_does_not_replace_a_whole_one),
		TEST(a_replica_that_is_behind_can_be_copied_but_replaces_no_other),
		TEST(an_emptied_replica_is_lost_until_it_is_forgotten),
		TEST(the_responses_of_the_members_replace_what_they_said_earlier),
		TEST(a_path_is_a_last_copy_unless_it_is_on_a_shared_disk),
		TEST(a_secret_is_on_the_members_that_announce_it),
		TEST(a_damaged_replica_is_a_problem_if_none_can_repair_it),
		TEST(an_empty_replica_is_the_first_only_if_no_other_may_have_data),
		TEST(files_are_at_risk_when_one_server_has_them_and_another_lags),
		TEST(a_server_that_has_not_searched_its_catalog_has_no_whole_files),
		TEST(a_volume_has_one_copy_also_while_it_moves),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
