/* The rules of the replicator of stored files. Node 1 is the leader, or the server that catches up. */
#include "replicator_world.h"

#define FIRST (world.peers[1])

static struct file_ids files_from(size_t first, size_t count)
{
	struct file_ids files = {0};
	for (size_t number = first; number < first + count; number++) {
		const struct file_id file = file_of(number);
		file_ids_add(&files, &file);
	}
	return files;
}

/* The token is the number of the first file. */
static void replicate(uint64_t source, size_t first, size_t count)
{
	struct file_ids files = files_from(first, count);
	replicator_replicate(FIRST.replicator, world.now, first, &files, source, (const uint64_t[]){1, 2, 3}, SERVERS);
	file_ids_finish(&files);
}

/* The catalog refers to the first `count` files. */
static void search(size_t count, bool votes)
{
	static struct file_inventory inventory;
	inventory.mentioned = inventory.required = files_from(0, count);
	assert_true(replicator_begin_search(FIRST.replicator, world.now,
	                                    (struct log_position){(uint64_t)world.now, 1, true, votes}));
	replicator_searched(FIRST.replicator, world.now, &inventory);
	file_ids_finish(&inventory.mentioned);
}

static struct file_backlog backlog(void)
{
	return replicator_backlog(FIRST.replicator);
}

static size_t expired_on(size_t node)
{
	struct file_ids files = {0};
	replicator_list_expired(world.peers[node].replicator, world.now, &files);
	size_t count = files.count;
	file_ids_finish(&files);
	return count;
}

/* ---- Majorities ---- */

static void one_copy_of_one_file_is_not_enough(void **state)
{
	(void)state;
	give(1, 0, 40, 10);
	give(2, 0, 39, 10);
	world.peers[3].down = true;
	FIRST.piece_ms = 5000;
	replicate(1, 0, 40);
	run_for(4900);
	assert_false(world.replicated[0]);
	run_for(1000);
	assert_true(world.replicated[0]);
}

static void a_slow_minority_is_not_awaited(void **state)
{
	(void)state;
	give(2, 0, 40, 10);
	give(3, 0, 40, 10);
	world.peers[2].piece_ms = world.peers[3].piece_ms = STALLED_MS;
	replicate(1, 0, 40);
	run_for(200);
	assert_true(world.replicated[0]);
	assert_false(FIRST.has[0]);
}

static bool begins_search(bool caught_up)
{
	return replicator_begin_search(FIRST.replicator, world.now,
	                               (struct log_position){(uint64_t)world.now, 1, caught_up, true});
}

static void a_server_that_is_left_out_of_the_majority_soon_says_what_it_lacks(void **state)
{
	(void)state;
	give(2, 0, 4, 10);
	give(3, 0, 4, 10);
	world.peers[2].piece_ms = world.peers[3].piece_ms = STALLED_MS;
	search(0, true);
	replicate(2, 0, 4);
	run_for(1500);
	assert_false(begins_search(true));
	run_for(3000);
	search(4, true);
}

static void a_server_that_was_cut_off_searches_when_it_is_back(void **state)
{
	(void)state;
	search(0, true);
	run_for(5000);
	assert_false(begins_search(true));
	assert_false(begins_search(false));
	search(0, true);
}

static void it_fails_when_no_majority_can_store_it(void **state)
{
	(void)state;
	give(1, 0, 40, 10);
	world.peers[2].full = world.peers[3].down = true;
	replicate(1, 0, 40);
	run_for(1000);
	assert_int_equal(world.failure.code, ERR_NO_SPACE);
	assert_non_null(strstr(world.failure.text, "to a majority of the servers"));
	assert_non_null(strstr(world.failure.text, "not enough disk space"));
}

static void no_file_of_a_batch_expires_while_another_is_copied(void **state)
{
	(void)state;
	give(AGENT, 0, 100, 10);
	world.peers[AGENT].piece_ms = KEPT_MS / 25;
	replicate(AGENT, 0, 100);
	search(0, true);
	run_for(KEPT_MS * 3 / 2);
	search(0, true);
	assert_true(FIRST.has[0] && !FIRST.has[99]);
	assert_int_equal(expired_on(1) + expired_on(AGENT), 0);
}

/* ---- Sources ---- */

static void a_file_leaves_an_agent_once_whoever_is_said_to_have_it(void **state)
{
	(void)state;
	world.peers[AGENT].piece_ms = 1500;
	for (size_t source = 1; source <= AGENT; source++) {
		give(AGENT, source, 1, 3 * PIECE);
		replicate(source, source, 1);
		run_for(6000);
		assert_true(world.replicated[source] && FIRST.has[source] && world.peers[2].has[source] &&
		            world.peers[3].has[source]);
		assert_int_equal(world.peers[AGENT].requested, source * 3 * PIECE);
	}
}

static void another_voter_fetches_what_does_not_fit_on_the_first(void **state)
{
	(void)state;
	give(AGENT, 0, 1, 3 * PIECE);
	FIRST.full = true;
	replicate(AGENT, 0, 1);
	run_for(1000);
	assert_true(world.replicated[0]);
	assert_int_equal(world.peers[AGENT].requested, 3 * PIECE);
}

static void the_agent_supplies_the_rest_if_the_first_server_fails(void **state)
{
	(void)state;
	give(AGENT, 0, 1, 5 * PIECE);
	FIRST.piece_ms = 100;
	replicate(AGENT, 0, 1);
	run_for(250);
	assert_true(FIRST.has[0] && !world.peers[2].has[0]);
	FIRST.down = true;
	run_for(1000);
	assert_true(world.peers[2].has[0] && world.peers[3].has[0]);
}

static void slow_agents_delay_only_their_own_files_within_bounded_memory(void **state)
{
	uint64_t requested = 0;
	(void)state;
	for (size_t agent = AGENT + 1; agent < NODES; agent++) {
		world.peers[agent].piece_ms = STALLED_MS;
		give(agent, agent * 20, 10, 100 * PIECE);
		give(agent, agent * 20 + 10, 10, PIECE);
		replicate(agent, agent * 20, 20);
	}
	run_for(100);
	give(2, 0, 1, 3 * PIECE);
	give(AGENT, 1, 1, 3 * PIECE);
	replicate(2, 0, 1);
	replicate(AGENT, 1, 1);
	run_for(100);
	assert_true(world.replicated[0] && world.replicated[1]);
	for (size_t agent = AGENT + 1; agent < NODES; agent++) {
		assert_true(world.peers[agent].requested > 0);
		requested += world.peers[agent].requested;
	}
	assert_true(requested <= FILE_MEMORY_MAX / 2);
}

static void a_small_file_passes_the_large_ones_of_its_source(void **state)
{
	(void)state;
	world.peers[AGENT].piece_ms = 100;
	give(AGENT, 1, 10, 100 * PIECE);
	give(AGENT, 0, 1, 3);
	replicate(AGENT, 1, 10);
	run_for(100);
	replicate(AGENT, 0, 1);
	run_for(700);
	assert_true(world.replicated[0]);
}

static void fetches_move_from_a_slow_server_to_a_fast_one(void **state)
{
	(void)state;
	give(2, 0, 8, 4 * PIECE);
	give(3, 0, 8, 4 * PIECE);
	world.peers[2].piece_ms = 2000;
	search(8, true);
	run_for(5000);
	assert_int_equal(backlog().files, 0);
	assert_int_equal(world.peers[2].requested, 2 * PIECE);
}

/* ---- The backlog ---- */

static void the_backlog_counts_the_files_and_bytes_that_remain(void **state)
{
	(void)state;
	give(2, 0, 1, 3 * PIECE);
	world.peers[2].piece_ms = 500;
	assert_false(replicator_begin_search(FIRST.replicator, world.now, (struct log_position){.applied = 1}));
	assert_false(backlog().known);
	search(1, true);
	run_for(1);
	assert_string_equal(FIRST.backlog, "[1,3145728,1,3145728]");
	run_for(600);
	assert_int_equal(backlog().bytes, 2 * PIECE);
	run_for(1000);
	assert_true(backlog().known_as_voter && backlog().files == 0 && FIRST.has[0]);
	assert_string_equal(FIRST.backlog, "");
}

static void the_backlog_has_what_was_referenced_before_the_vote_and_still_is(void **state)
{
	(void)state;
	give(2, 0, 5, 10);
	world.peers[2].piece_ms = STALLED_MS;
	search(2, false);
	assert_true(backlog().files == 2 && !backlog().known_as_voter);
	assert_false(replicator_begin_search(FIRST.replicator, world.now, (struct log_position){5, 6, true, true}));
	search(3, true);
	assert_true(backlog().files == 3 && backlog().known_as_voter);
	run_for(3000);
	search(5, true);
	assert_int_equal(backlog().files, 3);
	run_for(3000);
	search(1, true);
	assert_int_equal(backlog().files, 1);
}

static void a_lost_file_is_exempt_only_when_every_server_has_answered(void **state)
{
	(void)state;
	world.sizes[0] = 10;
	world.peers[3].down = true;
	search(1, true);
	run_for(60000);
	assert_int_equal(backlog().files, 1);
	assert_non_null(strstr(backlog().failure, "the server three may have"));
	world.peers[3].down = false;
	run_for(2000);
	assert_int_equal(backlog().files, 0);
	assert_string_equal(FIRST.scarce, file_of(0).hash);
}

static void a_file_that_does_not_fit_is_exempt_only_on_a_majority(void **state)
{
	(void)state;
	FIRST.full = true;
	give(2, 0, 1, 10);
	give(AGENT, 0, 1, 10);
	search(1, true);
	run_for(60000);
	assert_non_null(strstr(backlog().failure, "not on a majority of the voters: not enough disk space"));
	give(3, 0, 1, 10);
	run_for(3000);
	assert_int_equal(backlog().files, 0);
	assert_string_equal(FIRST.scarce, "");
	assert_int_equal(world.peers[2].requested, 0);
}

/* ---- Deletion ---- */

static void a_server_deletes_only_what_current_searches_have_found_unused(void **state)
{
	(void)state;
	give(1, 0, 3, 10);
	search(2, true);
	run_for(KEPT_MS);
	assert_true(replicator_begin_search(FIRST.replicator, world.now, (struct log_position){7, 1, true, true}));
	replicator_searched(FIRST.replicator, world.now, NULL);
	assert_int_equal(expired_on(1), 0);
	run_for(KEPT_MS);
	assert_false(replicator_begin_search(FIRST.replicator, world.now, (struct log_position){7, 1, false, true}));
	search(2, true);
	assert_int_equal(expired_on(1), 0);
	run_for(KEPT_MS);
	search(1, true);
	assert_int_equal(expired_on(1), 1);
	run_for(KEPT_MS);
	search(1, true);
	assert_int_equal(expired_on(1), 2);
}

/* ---- Released files on a full disk ---- */

/* The files 0 to 3 are released, but the first `referenced` have another reference. If the server asks, the leader
 * responds with `pending`. Returns a bit for each file that may be deleted. */
static unsigned search_released(uint64_t applied, size_t referenced, const char *pending)
{
	static struct file_inventory inventory = {.has_unused = true};
	const Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	struct file_ids files = {0};
	unsigned bits = 0;
	world.now += 30000;
	inventory.mentioned = files_from(0, referenced);
	inventory.released = files_from(0, 4);
	assert_true(
		replicator_begin_search(FIRST.replicator, world.now, (struct log_position){applied, 1, true, true}));
	replicator_searched(FIRST.replicator, world.now, &inventory);
	file_ids_finish(&inventory.mentioned);
	file_ids_finish(&inventory.released);
	for (const struct file_action *action; (action = replicator_next(FIRST.replicator, world.now)) != NULL;) {
		if (action->kind == FILE_ASK)
			replicator_answered(FIRST.replicator, world.now, action->stream, &response,
			                    slice_of(action->request->record_files->list_pending ? pending : ""));
	}
	replicator_list_released(FIRST.replicator, &files);
	for (size_t i = 0; i < files.count; i++)
		bits |= 1U << number_of(files.all[i].hash);
	file_ids_finish(&files);
	return bits;
}

static unsigned search_twice(const char *pending)
{
	search_released(5, 0, pending);
	return search_released(5, 0, pending);
}

static void keep(size_t number)
{
	struct file_id file = file_of(number);
	replicator_serve_keep(FIRST.replicator, world.now, 2, 1,
	                      &(Clusterd__Wire__KeepProgram){.hash = file.hash, .size = file.size});
}

static void only_a_full_server_deletes_early_and_only_with_the_leaders_word(void **state)
{
	(void)state;
	give(1, 0, 5, 10);
	assert_int_equal(search_twice("{\"index\":5}"), 0);
	replicator_set_full(FIRST.replicator, true);
	assert_int_equal(search_twice(""), 0); /* a leader of release 0.8 */
	assert_int_equal(search_twice("{\"index\":5}"), 0xF);
	replicator_set_full(FIRST.replicator, false);
	assert_int_equal(search_twice("{\"index\":5}"), 0);
}

/* The write of file 0 is in the log, that of file 1 waits for copies, and that of file 2 begins after the response. */
static void a_pending_write_keeps_a_released_file(void **state)
{
	char pending[128];
	(void)state;
	give(1, 0, 4, 10);
	replicator_set_full(FIRST.replicator, true);
	snprintf(pending, sizeof pending, "{\"index\":9,\"hashes\":[\"%064d\"]}", 1);
	assert_int_equal(search_released(5, 0, pending), 0);
	assert_int_equal(search_released(8, 0, pending), 0);
	keep(2);
	assert_int_equal(search_released(9, 1, pending), 1 << 3);
}

static void clients_and_unreported_results_keep_a_released_file(void **state)
{
	const char *idle = "{\"index\":5}";
	Clusterd__Wire__Program upload = CLUSTERD__WIRE__PROGRAM__INIT;
	(void)state;
	give(1, 0, 4, upload.size = 10);
	replicator_set_full(FIRST.replicator, true);
	replicator_uploaded(FIRST.replicator, world.now, 2, 1, file_of(0).hash, &upload);
	replicator_serve_find(FIRST.replicator, world.now, 2, 1, file_of(1).hash);
	replicator_note_output(FIRST.replicator, file_of(2).hash);
	assert_int_equal(search_twice(idle), 0x8);
	keep(2);
	assert_int_equal(search_twice(idle), 0xC);
	world.now += KEPT_MS;
	assert_int_equal(search_twice(idle), 0xF);
	replicator_report_all(FIRST.replicator); /* as after a restart */
	assert_int_equal(search_twice(idle), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_create, world_destroy)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(one_copy_of_one_file_is_not_enough),
		TEST(a_slow_minority_is_not_awaited),
		TEST(a_server_that_is_left_out_of_the_majority_soon_says_what_it_lacks),
		TEST(a_server_that_was_cut_off_searches_when_it_is_back),
		TEST(it_fails_when_no_majority_can_store_it),
		TEST(no_file_of_a_batch_expires_while_another_is_copied),
		TEST(a_file_leaves_an_agent_once_whoever_is_said_to_have_it),
		TEST(another_voter_fetches_what_does_not_fit_on_the_first),
		TEST(the_agent_supplies_the_rest_if_the_first_server_fails),
		TEST(slow_agents_delay_only_their_own_files_within_bounded_memory),
		TEST(a_small_file_passes_the_large_ones_of_its_source),
		TEST(fetches_move_from_a_slow_server_to_a_fast_one),
		TEST(the_backlog_counts_the_files_and_bytes_that_remain),
		TEST(the_backlog_has_what_was_referenced_before_the_vote_and_still_is),
		TEST(a_lost_file_is_exempt_only_when_every_server_has_answered),
		TEST(a_file_that_does_not_fit_is_exempt_only_on_a_majority),
		TEST(a_server_deletes_only_what_current_searches_have_found_unused),
		TEST(only_a_full_server_deletes_early_and_only_with_the_leaders_word),
		TEST(a_pending_write_keeps_a_released_file),
		TEST(clients_and_unreported_results_keep_a_released_file),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
