/* SQLite's race between a checkpoint and a reset of the WAL, with the node on either side of it. The tests place the
 * second connection's transaction at the critical point of the first connection's checkpoint. */
#include "catalog/file/copy.h"
#include "catalog_fixture.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define CHECKPOINT_LOCK 1
#define TAKE (SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE)
#define RELEASE (SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE)

/* Another program's connection, with access to the WAL index. */
struct other {
	sqlite3 *database;
	sqlite3_file *file;
	const volatile uint32_t *index;
};

static struct other other;
static int exposed_checkpoints; /* passive ones that started on a fully checkpointed WAL */

static uint32_t last_frame(void)
{
	return other.index[4];
}

static uint32_t salt(void)
{
	return other.index[8];
}

static bool fully_checkpointed(void)
{
	return last_frame() > 0 && other.index[24] == last_frame();
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names for --wrap */
int __real_sqlite3_wal_checkpoint_v2(sqlite3 *database, const char *name, int mode, int *frames, int *moved);
int __wrap_sqlite3_wal_checkpoint_v2(sqlite3 *database, const char *name, int mode, int *frames, int *moved);

int __wrap_sqlite3_wal_checkpoint_v2(sqlite3 *database, const char *name, int mode, int *frames, int *moved)
{
	if (other.index != NULL && mode == SQLITE_CHECKPOINT_PASSIVE && fully_checkpointed())
		exposed_checkpoints++;
	return __real_sqlite3_wal_checkpoint_v2(database, name, mode, frames, moved);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void other_run(const char *sql)
{
	assert_int_equal(sqlite3_exec(other.database, sql, NULL, NULL, NULL), SQLITE_OK);
}

static void other_lock(int flags)
{
	assert_int_equal(other.file->pMethods->xShmLock(other.file, CHECKPOINT_LOCK, 1, flags), SQLITE_OK);
}

static void write_index(struct fixture *fixture, uint64_t index)
{
	begin(fixture);
	must(fixture, catalog_meta_set_number(fixture->catalog, "applied_index", index));
	commit(fixture);
}

/* The WAL has frames, and another program has checkpointed all of them. */
static int setup(void **state)
{
	void volatile *region = NULL;
	if (fixture_setup(state) != 0)
		return -1;
	write_index(*state, 1);
	other.database = outside_open(*state, SQLITE_OPEN_READWRITE);
	other_run("SELECT * FROM meta; PRAGMA wal_checkpoint(PASSIVE)");
	sqlite3_file_control(other.database, "main", SQLITE_FCNTL_FILE_POINTER, &other.file);
	other.file->pMethods->xShmMap(other.file, 0, 32768, 0, &region);
	other.index = region;
	exposed_checkpoints = 0;
	return fully_checkpointed() ? 0 : -1;
}

static int teardown(void **state)
{
	sqlite3_close(other.database);
	other = (struct other){0};
	return fixture_teardown(state);
}

static void expect_complete_checkpoint(struct fixture *fixture, uint64_t expected)
{
	uint64_t index = 0;
	bool complete = false;
	assert_int_equal(catalog_checkpoint(fixture->path, &index, &complete, &fixture->error), 0);
	assert_true(complete);
	assert_int_equal(index, expected);
	assert_int_equal(exposed_checkpoints, 0);
}

static void install_own_copy(struct fixture *fixture)
{
	char *copy = mem_format("%s/copy.db", fixture->directory);
	assert_int_equal(catalog_copy(fixture->path, copy, &fixture->error), 0);
	assert_int_equal(catalog_install(copy, fixture->path, 0, &fixture->error), 0);
	must(fixture, catalog_accept(fixture->catalog));
	mem_free(copy);
}

static void no_checkpoint_starts_after_a_foreign_or_earlier_one(void **state)
{
	expect_complete_checkpoint(*state, 1);
	write_index(*state, 2);
	expect_complete_checkpoint(*state, 2);
	expect_complete_checkpoint(*state, 2);
}

static void no_checkpoint_starts_after_a_snapshot_is_installed(void **state)
{
	install_own_copy(*state);
	assert_true(fully_checkpointed());
	expect_complete_checkpoint(*state, 1);
}

static void transaction_does_not_reset_the_wal_during_a_checkpoint(void **state)
{
	uint32_t before = salt();
	other_lock(TAKE);
	write_index(*state, 2);
	assert_int_equal(salt(), before);
	other_lock(RELEASE);
	expect_complete_checkpoint(*state, 2);
	write_index(*state, 3);
	assert_int_not_equal(salt(), before);
	other_lock(TAKE); /* the reset has released the lock */
	other_lock(RELEASE);
}

static void install_does_not_reset_the_wal_during_a_checkpoint(void **state)
{
	uint32_t before = salt();
	other_lock(TAKE);
	install_own_copy(*state);
	assert_int_equal(salt(), before);
}

/* The checkpoint at startup must not go on without the write lock, whose holder could reset the WAL. */
static void startup_leaves_the_wal_to_a_foreign_writer(void **state)
{
	struct fixture *fixture = *state;
	write_index(fixture, 2);
	catalog_close(fixture->catalog);
	fixture->catalog = NULL;
	other_run("BEGIN IMMEDIATE");
	assert_int_equal(catalog_open(fixture->path, NULL, &fixture->catalog, &fixture->error), 0);
	assert_int_equal(other.index[24], 0);
	other_run("ROLLBACK");
	expect_complete_checkpoint(fixture, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(no_checkpoint_starts_after_a_foreign_or_earlier_one),
		TEST(no_checkpoint_starts_after_a_snapshot_is_installed),
		TEST(transaction_does_not_reset_the_wal_during_a_checkpoint),
		TEST(install_does_not_reset_the_wal_during_a_checkpoint),
		TEST(startup_leaves_the_wal_to_a_foreign_writer),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
