/* Upkeep alone: the disk, the catalog and the node are what is said here, in place of the daemon's. */
#include "daemon/storage/upkeep.h"
#include "records/node_faults.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#define MIB ((uint64_t)1 << 20)

static struct {
	uint64_t wal, log;
	bool checkpointing, held, installing;
	bool writing;        /* a transaction is open or being committed */
	uint64_t used;       /* of a disk of 100 MiB; 0: it is endless */
	uint64_t free_pages; /* bytes of them in the catalog */
	uint64_t returned;   /* of them, since the last checkpoint */
	uint64_t growth;     /* A checkpoint would add these bytes to the catalog's file. */
	msec locked_ms;
	bool install_locked;
	enum node_room room;
	char refusal[200];
} world;

uint64_t catalog_wal_size(const struct catalog *catalog)
{
	(void)catalog;
	return world.wal;
}

void catalog_wal_emptied(struct catalog *catalog)
{
	(void)catalog;
	assert_true(world.held && !world.installing && !world.writing);
	world.wal = 0;
}

bool catalog_writing(const struct catalog *catalog)
{
	(void)catalog;
	return world.writing;
}

bool catalog_committing(const struct catalog *catalog)
{
	return catalog_writing(catalog);
}

int catalog_space(struct catalog *catalog, struct catalog_space *ret_space)
{
	(void)catalog;
	assert_false(world.installing);
	*ret_space = (struct catalog_space){.total = 80 * MIB, .unused = world.free_pages, .growth = world.growth};
	return 0;
}

msec node_locked_ms(const struct node *node)
{
	(void)node;
	return world.locked_ms;
}

bool disk_install_locked(const struct disk *disk)
{
	(void)disk;
	return world.install_locked;
}

bool disk_installing(const struct disk *disk)
{
	(void)disk;
	return world.installing;
}

uint64_t disk_log_size(const struct disk *disk)
{
	(void)disk;
	return world.log;
}

int64_t disk_free_space(struct disk *disk)
{
	(void)disk;
	return world.used != 0 ? (int64_t)(100 * MIB - world.used) : INT64_MAX;
}

bool disk_checkpointing(const struct disk *disk)
{
	(void)disk;
	return world.checkpointing;
}

void disk_checkpoint(struct disk *disk)
{
	(void)disk;
	world.checkpointing = true;
}

void node_hold(struct node *node, bool hold)
{
	(void)node;
	world.held = hold;
}

void node_refuse(struct node *node, const char *reason)
{
	(void)node;
	snprintf(world.refusal, sizeof world.refusal, "%s", reason);
}

void node_set_room(struct node *node, enum node_room room, uint64_t spare_bytes)
{
	(void)node;
	(void)spare_bytes;
	world.room = room;
}

bool node_return_pages(struct node *node)
{
	(void)node;
	assert_false(world.held);
	if (world.free_pages == 0)
		return false;
	world.free_pages -= MIB;
	world.returned += MIB;
	return true;
}

/* A turn, and all checkpoints that come of it. */
static void turn(struct upkeep *upkeep, bool complete)
{
	upkeep_turn(upkeep);
	while (world.checkpointing) {
		world.checkpointing = false;
		world.used -= world.used != 0 ? world.returned : 0;
		world.returned = 0;
		upkeep_checkpointed(upkeep, complete);
	}
	assert_int_equal(world.held, world.writing);
}

static void second_checkpoint_waits_for_the_commit(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.wal = 70 * MIB;
	world.writing = true;
	turn(&upkeep, true);
	world.wal = 140 * MIB;
	turn(&upkeep, true);
	assert_int_equal(world.wal, 140 * MIB);
	world.writing = false;
	turn(&upkeep, true);
	assert_int_equal(world.wal, 0);
	turn(&upkeep, true);
	world.wal = 70 * MIB;
	world.installing = true; /* another connection writes */
	turn(&upkeep, true);
	assert_int_equal(world.wal, 70 * MIB);
	world.installing = false;
	world.wal = 0;
}

/* Returns the number of checkpoints that ran beside the commits. The WAL grows by the given MiB during each. */
static int count_passes(const uint64_t *growth)
{
	struct upkeep upkeep = {0};
	int passes = 0;
	world.wal = 64 * MIB;
	for (upkeep_turn(&upkeep); !world.held; upkeep_turn(&upkeep)) {
		assert_true(world.checkpointing);
		world.checkpointing = false;
		world.writing = true;
		upkeep_checkpointed(&upkeep, true);
		assert_true(world.held && !world.checkpointing); /* The open transaction counts too, so it is committed first. */
		world.wal += growth[passes++] * MIB;
		world.writing = false;
	}
	turn(&upkeep, true);
	assert_int_equal(world.wal, 0);
	return passes;
}

static void checkpoints_catch_up_before_one_holds_up_transactions(void **state)
{
	(void)state;
	assert_int_equal(count_passes((uint64_t[]){1}), 1);
	assert_int_equal(count_passes((uint64_t[]){20, 5, 1}), 3);
	assert_int_equal(count_passes((uint64_t[]){30, 20, 10, 5}), 4);
	assert_int_equal(count_passes((uint64_t[]){20, 20}), 2); /* The commits keep pace with the checkpoints. */
}

static void no_commit_runs_beside_the_checkpoint_of_a_long_wal(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.wal = 130 * MIB;
	upkeep_turn(&upkeep);
	assert_true(world.held && world.checkpointing);
	turn(&upkeep, true);
	assert_int_equal(world.wal, 0);
}

static void what_a_reader_made_too_long_is_taken_up_when_it_has_ended(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	while (world.refusal[0] == '\0') {
		assert_true(world.wal < 2048 * MIB);
		world.wal += 50 * MIB;
		turn(&upkeep, false);
		upkeep_room(&upkeep);
	}
	for (int i = 0; i < 3; i++) { /* nothing is written any more */
		turn(&upkeep, false);
		upkeep_room(&upkeep);
		assert_true(upkeep_refuses(&upkeep));
	}
	turn(&upkeep, true); /* the reader has ended */
	upkeep_room(&upkeep);
	assert_false(upkeep_refuses(&upkeep));
	assert_string_equal(world.refusal, "");
}

static void full_disk_gets_back_what_the_catalog_does_not_need(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.used = 40 * MIB;
	world.free_pages = 10 * MIB;
	upkeep_room(&upkeep);
	assert_true(upkeep_refuses(&upkeep));
	for (int i = 0; i < 10 && upkeep_refuses(&upkeep); i++) {
		turn(&upkeep, true);
		upkeep_room(&upkeep);
	}
	assert_false(upkeep_refuses(&upkeep));
	assert_int_equal(world.free_pages, 6 * MIB); /* what is left will be used again */
	turn(&upkeep, true);
	world.used = 99 * MIB; /* too little is left to write what that takes */
	upkeep_room(&upkeep);
	assert_int_equal(world.free_pages, 6 * MIB);
	world.used = 0;
}

static void free_pages_are_returned_once_they_are_a_large_share(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.free_pages = 19 * MIB;
	upkeep_room(&upkeep);
	turn(&upkeep, true);
	assert_int_equal(world.free_pages, 19 * MIB);
	world.free_pages = 30 * MIB;
	for (int i = 0; i < 5; i++) { /* a reader blocks checkpoints: more steps would only grow the WAL */
		upkeep_room(&upkeep);
		turn(&upkeep, false);
		assert_int_equal(world.free_pages, 29 * MIB);
	}
	upkeep_room(&upkeep);
	turn(&upkeep, true);
	upkeep_room(&upkeep);
	for (int i = 0; i < 40; i++)
		turn(&upkeep, true);
	assert_int_equal(world.free_pages, MIB);
}

static void shrinking_continues_after_a_reader_has_interrupted_it(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.free_pages = 20 * MIB;
	upkeep_room(&upkeep);
	for (int i = 0; i < 3; i++)
		turn(&upkeep, false);
	assert_int_equal(world.free_pages, 19 * MIB); /* too small a share to start shrinking */
	for (int i = 0; i < 30; i++) {
		upkeep_room(&upkeep);
		turn(&upkeep, true);
	}
	assert_int_equal(world.free_pages, MIB);
}

static void wal_stays_within_a_share_of_little_room(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.wal = 8 * MIB;
	turn(&upkeep, true);
	assert_true(world.wal == 8 * MIB && world.room == NODE_ROOM_AMPLE);
	world.used = 20 * MIB;
	world.wal += MIB;
	turn(&upkeep, true);
	assert_true(world.wal == 0 && world.room == NODE_ROOM_TIGHT && !upkeep_refuses(&upkeep));
	world.used = 70 * MIB; /* by that checkpoint */
	turn(&upkeep, true);
	assert_true(world.room == NODE_ROOM_SCARCE && upkeep_refuses(&upkeep));
	world.used = 100 * MIB - MIB / 4;
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_EXHAUSTED && upkeep.fault == FAULT_BELOW_RESERVE);
	upkeep.fills_disk = true;
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_SCARCE && upkeep_refuses(&upkeep));
	world.used = 100 * MIB; /* which is how a lack of inodes is reported */
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_TIGHT && upkeep.fault == FAULT_NO_NEW_FILES);
	world.used = 0;
}

static void commits_do_not_outrun_a_slow_checkpoint_on_a_full_disk(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.wal = 0;
	world.used = 84 * MIB;
	world.free_pages = MIB;
	upkeep_room(&upkeep);
	assert_true(world.checkpointing); /* It returns the free pages. */
	world.wal = MIB / 2;
	upkeep_turn(&upkeep);
	assert_false(world.held);
	world.wal = 2 * MIB;
	upkeep_turn(&upkeep);
	assert_true(world.held);

	world.checkpointing = false;
	upkeep_checkpointed(&upkeep, true);
	assert_true(world.held && world.checkpointing); /* The first checkpoint has missed those commits. */
	assert_int_equal(world.wal, 2 * MIB);
	turn(&upkeep, true);
	assert_int_equal(world.wal, 0);
	world.used = 0;
}

static void space_that_the_next_checkpoint_needs_is_not_free(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.used = 20 * MIB;
	world.growth = 60 * MIB; /* A reader has blocked the checkpoints. */
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_SCARCE && strstr(world.refusal, ": 20 MiB free") != NULL);

	world.writing = true; /* The catalog cannot be measured during a commit. */
	world.growth = 90 * MIB;
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_SCARCE && upkeep_refuses(&upkeep));
	world.writing = false;
	upkeep_turn(&upkeep);
	assert_true(world.room == NODE_ROOM_EXHAUSTED && upkeep.fault == FAULT_BELOW_RESERVE);

	world.growth = 0;
	upkeep_room(&upkeep);
	assert_true(world.room == NODE_ROOM_TIGHT && !upkeep_refuses(&upkeep));
	world.used = 0;
}

static void full_disk_repeats_a_checkpoint_that_a_reader_has_blocked(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	world.used = 84 * MIB;
	world.wal = 2 * MIB;
	turn(&upkeep, false);
	assert_int_equal(world.wal, 2 * MIB);
	upkeep_room(&upkeep);
	turn(&upkeep, true);
	assert_int_equal(world.wal, 0);
	world.used = 0;
}

static void lasting_write_lock_is_reported_until_it_ends(void **state)
{
	struct upkeep upkeep = {0};
	(void)state;
	upkeep_room(&upkeep);
	world.locked_ms = 500;
	turn(&upkeep, true);
	assert_string_equal(world.refusal, "");
	for (int installing = 0; installing < 2; installing++) {
		world.locked_ms = installing ? 0 : 1000;
		world.install_locked = installing;
		turn(&upkeep, true);
		assert_non_null(strstr(world.refusal, "write lock"));
		world.locked_ms = 0;
		world.install_locked = false;
		turn(&upkeep, true);
		assert_string_equal(world.refusal, "");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(second_checkpoint_waits_for_the_commit),
		cmocka_unit_test(checkpoints_catch_up_before_one_holds_up_transactions),
		cmocka_unit_test(no_commit_runs_beside_the_checkpoint_of_a_long_wal),
		cmocka_unit_test(what_a_reader_made_too_long_is_taken_up_when_it_has_ended),
		cmocka_unit_test(full_disk_gets_back_what_the_catalog_does_not_need),
		cmocka_unit_test(free_pages_are_returned_once_they_are_a_large_share),
		cmocka_unit_test(shrinking_continues_after_a_reader_has_interrupted_it),
		cmocka_unit_test(lasting_write_lock_is_reported_until_it_ends),
		cmocka_unit_test(wal_stays_within_a_share_of_little_room),
		cmocka_unit_test(commits_do_not_outrun_a_slow_checkpoint_on_a_full_disk),
		cmocka_unit_test(space_that_the_next_checkpoint_needs_is_not_free),
		cmocka_unit_test(full_disk_repeats_a_checkpoint_that_a_reader_has_blocked),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
