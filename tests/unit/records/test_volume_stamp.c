/* Runs the rule of stamps through seeded histories of one volume on three nodes. The model that checks it knows no ids
 * or counters: it gives every write a bit, and knows the set of writes that each directory derives from. A directory is
 * superseded if it lacks a write that the catalog has been told of. One on another node must be reported if it has a
 * write that the catalog neither knows nor has given up. */
#include "base/random.h"
#include "records/volume_stamp.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SEEDS 3000
#define STEPS 150
#define NODES 3
#define DISKS (NODES + 4) /* the others are clones, snapshots, and disks that were taken out */
#define BACKUPS 3
#define WRITES 64

enum bug {
	NO_BUG,
	COUNTER_IGNORED,
	REPORTED_FIRST,
	REPLACED_FORGOTTEN,
	REPLACED_COUNTER_IGNORED,
	FAILED_MOVE_TRUSTED,
	ONLY_SUCCESSORS_REPORTED,
	BACKUP_REPLACES_ALL,
	CHOICE_FORGOTTEN
};
enum outcome { CORRECT, SUPERSEDED_COPY_USED, TRUE_COPY_REFUSED, NEWER_COPY_IGNORED, OLDER_COPY_REPORTED };

struct disk {
	struct volume_copy copy;
	uint64_t writes;
	uint64_t origin; /* the write that made this copy */
	unsigned last;   /* the number of its last write */
};

struct catalog {
	unsigned node;
	struct volume_stamp stamp;
	uint64_t writes;
};

struct world {
	struct random random;
	enum bug bug;
	enum outcome outcome;
	struct disk disks[DISKS];
	struct disk reports[NODES]; /* on their way */
	struct catalog catalog;
	struct catalog backups[BACKUPS];
	uint64_t newest;           /* the writes of the copy that was last used or chosen */
	uint64_t next_use[WRITES]; /* the use that has followed each write */
	unsigned write_count, copy_count, starts, waits;
};

static unsigned pick(struct world *world, unsigned count)
{
	return (unsigned)random_below(&world->random, count);
}

static bool includes(uint64_t writes, uint64_t others)
{
	return (writes & others) == others;
}

static bool crashes(struct world *world, unsigned node)
{
	if (pick(world, 8) != 0)
		return false;
	if (pick(world, 2) == 0)
		world->reports[node] = (struct disk){0};
	return true;
}

static uint64_t add_write(struct world *world, struct disk *disk)
{
	char text[VOLUME_STAMP_SIZE];
	disk->copy.stamp = volume_stamp_parse(slice_of(volume_stamp_print(&disk->copy.stamp, text)));
	disk->last = world->write_count++;
	disk->writes |= UINT64_C(1) << disk->last;
	return UINT64_C(1) << disk->last;
}

/* The stated limit: a task may continue from a state whose later uses the catalog does not know. Stamps cannot tell the
 * two branches apart, so the abandoned one never comes back. */
static void abandon(struct world *world, uint64_t write)
{
	for (unsigned i = 0; i < DISKS + NODES; i++) {
		struct disk *disk = i < DISKS ? &world->disks[i] : &world->reports[i - DISKS];
		if ((disk->writes & write) != 0)
			*disk = (struct disk){0};
	}
	for (unsigned i = 0; i < BACKUPS; i++) {
		if ((world->backups[i].writes & write) != 0)
			world->backups[i] = world->catalog;
	}
}

static bool is_accepted(struct world *world, const struct disk *disk)
{
	struct volume_version expected = world->catalog.stamp.versions[0];
	bool same_id = disk->copy.stamp.versions[0].id == expected.id;
	if (world->bug == (same_id ? COUNTER_IGNORED : REPLACED_COUNTER_IGNORED))
		expected.counter = 0;
	bool accepted = volume_judge(expected, &disk->copy) == VOLUME_CURRENT;
	bool complete = disk->copy.exists && includes(disk->writes, world->catalog.writes);
	if (accepted && !complete)
		world->outcome = SUPERSEDED_COPY_USED;
	if (!accepted && (complete || (disk->copy.exists && disk->writes == world->newest)))
		world->outcome = TRUE_COPY_REFUSED;
	world->starts += accepted;
	world->waits += !accepted;
	return accepted;
}

/* The start or end of a task, an export, or the periodic raise. */
static bool use(struct world *world)
{
	unsigned node = world->catalog.node;
	struct disk raised = world->disks[node];
	unsigned before = raised.last;
	if (!is_accepted(world, &raised))
		return false;
	abandon(world, world->next_use[before]);
	world->newest = raised.writes;
	raised.copy.stamp.versions[0].counter++;
	world->next_use[before] = add_write(world, &raised);
	if (world->bug == REPORTED_FIRST)
		world->reports[node] = raised;
	if (crashes(world, node))
		return false;
	world->disks[node] = raised;
	world->newest = raised.writes;
	if (crashes(world, node))
		return false;
	world->reports[node] = raised;
	return true;
}

/* The catalog now describes another line of copies than the one that was used last. */
static void review_newest(struct world *world)
{
	if (!includes(world->newest, world->catalog.writes))
		world->newest = UINT64_MAX;
}

static void deliver(struct world *world, unsigned node)
{
	struct catalog *catalog = &world->catalog;
	struct disk report = world->reports[node];
	bool on_its_node = node == catalog->node;
	bool is_successor = !includes(catalog->writes, report.origin);
	bool was_used = report.origin != UINT64_C(1) << report.last;
	if (volume_stamp_advances(catalog->stamp.versions[0], &report.copy,
	                          on_its_node || (world->bug == FAILED_MOVE_TRUSTED && is_successor)))
		catalog->stamp = report.copy.stamp;
	if (!report.copy.exists || !includes(report.writes, catalog->writes) ||
	    !(on_its_node || (is_successor && was_used)))
		return;
	catalog->writes = report.writes;
	if (!on_its_node || includes(world->disks[node].writes, report.writes))
		review_newest(world);
}

static void adopt(struct world *world, unsigned node)
{
	static const struct volume_stamp none;
	struct disk *disk = &world->disks[node];
	if (!disk->copy.exists || world->copy_count == VOLUME_STAMP_VERSIONS || crashes(world, node))
		return;
	world->copy_count++;
	disk->copy.stamp = volume_stamp_renew(&disk->copy.stamp,
	                                      world->bug == REPLACED_FORGOTTEN ? &none : &world->catalog.stamp,
	                                      random_next(&world->random) | 1);
	disk->writes |= world->catalog.writes;
	disk->origin = add_write(world, disk);
	if (crashes(world, node))
		return;
	world->catalog = (struct catalog){node, disk->copy.stamp, disk->writes};
	world->newest = disk->writes;
}

static void import(struct world *world, unsigned node)
{
	world->disks[node] = (struct disk){.copy.exists = true};
	world->reports[node] = (struct disk){0};
	adopt(world, node);
}

/* The node restarts with another disk, and lists what it has. */
static void change_disk(struct world *world, unsigned node)
{
	struct disk *spare = &world->disks[NODES + pick(world, DISKS - NODES)];
	struct disk before = world->disks[node];
	switch (pick(world, 5)) {
	case 0: /* it is rolled back, or a clone boots */
		world->disks[node] = *spare;
		break;
	case 1: /* it is absent, and an empty directory may be in its place */
		world->disks[node] = (struct disk){.copy.exists = pick(world, 2) == 0};
		*spare = before;
		break;
	case 2: /* only the directory goes, or comes back */
		world->disks[node].copy.exists = !before.copy.exists;
		break;
	default: /* another returns */
		world->disks[node] = *spare;
		*spare = before;
	}
	world->reports[node] = world->disks[node];
}

static void step(struct world *world)
{
	unsigned node = pick(world, 2) == 0 ? world->catalog.node : pick(world, NODES);
	unsigned dice = pick(world, 100);
	if (dice < 30) {
		use(world);
	} else if (dice < 55) {
		deliver(world, node);
	} else if (dice < 62) {
		world->reports[node] = world->disks[node];
	} else if (dice < 72) {
		world->disks[NODES + pick(world, DISKS - NODES)] = world->disks[node];
	} else if (dice < 82) {
		change_disk(world, node);
	} else if (dice < 87) {
		world->backups[pick(world, BACKUPS)] = world->catalog;
	} else if (dice < 91) {
		world->catalog = world->backups[pick(world, BACKUPS)];
		review_newest(world);
	} else if (dice < 94) {
		adopt(world, node);
	} else if (dice < 96 || use(world)) { /* a move begins with an export */
		import(world, node);
	}
}

static struct world run(uint64_t seed, enum bug bug)
{
	struct world world = {.random = {seed}, .bug = bug};
	while (world.catalog.writes == 0)
		import(&world, 0);
	for (unsigned i = 0; i < BACKUPS; i++)
		world.backups[i] = world.catalog;
	for (unsigned i = 0; i < STEPS && world.write_count + 2 < WRITES && world.outcome == CORRECT; i++) {
		step(&world);
		for (unsigned node = 0; node < NODES && bug == NO_BUG; node++) {
			const struct disk *disk = &world.disks[node];
			if (disk->copy.exists && !includes(world.catalog.writes, disk->writes) &&
			    !volume_may_be_newer(&world.catalog.stamp, &disk->copy))
				world.outcome = NEWER_COPY_IGNORED;
		}
	}
	return world;
}

static void no_superseded_copy_is_used_and_no_true_one_is_refused(void **state)
{
	unsigned starts = 0;
	unsigned waits = 0;
	(void)state;
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		struct world world = run(seed, NO_BUG);
		if (world.outcome != CORRECT)
			fail_msg("seed %u has the outcome %d", seed, (int)world.outcome);
		starts += world.starts;
		waits += world.waits;
	}
	assert_true(starts > 10 * SEEDS && waits > 10 * SEEDS);
}

static bool is_found(enum bug bug, enum outcome outcome)
{
	unsigned seed = 0;
	while (seed < SEEDS && run(seed, bug).outcome != outcome)
		seed++;
	return seed < SEEDS;
}

static void injected_bugs_are_found(void **state)
{
	(void)state;
	assert_true(is_found(COUNTER_IGNORED, SUPERSEDED_COPY_USED));
	assert_true(is_found(REPLACED_COUNTER_IGNORED, SUPERSEDED_COPY_USED));
	assert_true(is_found(REPORTED_FIRST, TRUE_COPY_REFUSED));
	assert_true(is_found(REPLACED_FORGOTTEN, TRUE_COPY_REFUSED));
	assert_true(is_found(FAILED_MOVE_TRUSTED, TRUE_COPY_REFUSED));
}

/* --- After a disaster. Every copy stays on its node, and `writes` is what it has or what an operator has given up for it. --- */

static void write_and_report(struct world *world)
{
	struct disk *disk = &world->disks[world->catalog.node];
	for (unsigned left = pick(world, 3); left > 0; left--) {
		disk->copy.stamp.versions[0].counter++;
		add_write(world, disk);
	}
	world->catalog.stamp = disk->copy.stamp;
	world->catalog.writes = disk->writes;
}

static void make_copy(struct world *world, unsigned node, struct volume_stamp replaced, uint64_t writes)
{
	struct disk *disk = &world->disks[node];
	*disk = (struct disk){.copy.exists = true, .writes = writes};
	disk->copy.stamp = volume_stamp_renew(&disk->copy.stamp, &replaced, random_next(&world->random) | 1);
	world->catalog.node = node;
	write_and_report(world);
}

static void move_around(struct world *world)
{
	for (unsigned left = pick(world, 3); left > 0; left--)
		make_copy(world, pick(world, NODES), world->catalog.stamp, world->catalog.writes);
	write_and_report(world);
}

static bool is_reported(const struct world *world, unsigned node)
{
	const struct volume_copy *copy = &world->disks[node].copy;
	if (world->bug == ONLY_SUCCESSORS_REPORTED)
		return volume_stamp_advances(world->catalog.stamp.versions[0], copy, false);
	return node != world->catalog.node && volume_may_be_newer(&world->catalog.stamp, copy);
}

/* No lost write goes unreported, and nothing is reported once an operator has chosen a copy. */
static enum outcome review_copies(struct world *world)
{
	struct volume_stamp all = world->catalog.stamp;
	uint64_t known = world->catalog.writes;
	uint64_t existing = 0;
	for (unsigned node = 0; node < NODES; node++) {
		existing |= world->disks[node].writes;
		if (!is_reported(world, node))
			continue;
		known |= world->disks[node].writes;
		if (world->bug != CHOICE_FORGOTTEN)
			all = volume_stamp_with(&all, world->disks[node].copy.stamp.versions[0]);
	}
	if (!includes(known, existing))
		return NEWER_COPY_IGNORED;
	make_copy(world, pick(world, NODES), all, known);
	for (unsigned node = 0; node < NODES; node++) {
		if (is_reported(world, node))
			return OLDER_COPY_REPORTED;
	}
	return CORRECT;
}

/* `job_is_newer`: the backup lacks the job, which is run again and gets an empty volume. */
static enum outcome run_disaster(uint64_t seed, enum bug bug, bool job_is_newer)
{
	struct world world = {.random = {seed}, .bug = bug};
	make_copy(&world, 0, world.catalog.stamp, 0);
	move_around(&world);
	const struct catalog backup = job_is_newer ? (struct catalog){0} : world.catalog;
	move_around(&world);
	world.catalog = backup;
	unsigned heir = pick(&world, NODES);
	for (unsigned node = 0; node < NODES; node++) { /* Some nodes join before the volume is restored. */
		const struct volume_copy *copy = &world.disks[node].copy;
		if (node != heir && pick(&world, 2) == 0 &&
		    volume_stamp_advances(world.catalog.stamp.versions[0], copy, false))
			world.catalog.stamp = copy->stamp;
	}
	make_copy(&world, heir,
	          bug == BACKUP_REPLACES_ALL ? world.catalog.stamp : volume_stamp_of_backup(&world.catalog.stamp),
	          backup.writes);
	return review_copies(&world);
}

static unsigned count_disasters(enum bug bug, bool job_is_newer, enum outcome outcome)
{
	unsigned count = 0;
	for (unsigned seed = 0; seed < SEEDS; seed++)
		count += run_disaster(seed, bug, job_is_newer) == outcome;
	return count;
}

static void moves_after_the_last_backup_are_reported(void **state)
{
	(void)state;
	assert_int_equal(count_disasters(NO_BUG, false, CORRECT), SEEDS);
	assert_true(count_disasters(ONLY_SUCCESSORS_REPORTED, false, NEWER_COPY_IGNORED) > 0);
	assert_true(count_disasters(BACKUP_REPLACES_ALL, false, NEWER_COPY_IGNORED) > 0);
	assert_true(count_disasters(CHOICE_FORGOTTEN, false, OLDER_COPY_REPORTED) > 0);
}

static void volumes_of_jobs_newer_than_the_catalog_are_reported(void **state)
{
	(void)state;
	assert_int_equal(count_disasters(NO_BUG, true, CORRECT), SEEDS);
	assert_true(count_disasters(ONLY_SUCCESSORS_REPORTED, true, NEWER_COPY_IGNORED) > 0);
}

static void volume_of_an_older_release_takes_the_stamp_of_its_own_node(void **state)
{
	const struct volume_version none = {0};
	struct volume_copy copy = {.exists = true};
	(void)state;
	assert_int_equal(volume_judge(none, &copy), VOLUME_CURRENT);
	assert_false(volume_stamp_advances(none, &copy, true));
	copy.stamp = volume_stamp_parse(SLICE("5 a:1"));
	assert_true(volume_stamp_advances(none, &copy, true));
	assert_false(volume_stamp_advances(none, &copy, false));
	copy.outdated = true;
	assert_int_equal(volume_judge(none, &copy), VOLUME_OUTDATED);
	assert_false(volume_stamp_advances(none, &copy, true));
}

static void full_stamp_drops_the_oldest_copy(void **state)
{
	struct volume_copy copy = {.exists = true};
	char text[VOLUME_STAMP_SIZE];
	(void)state;
	for (uint64_t id = 1; id <= VOLUME_STAMP_VERSIONS + 1; id++) {
		copy.stamp = volume_stamp_renew(&copy.stamp, &copy.stamp, id);
		copy.stamp.used_ms = copy.stamp.versions[0].counter = UINT64_MAX;
	}
	copy.stamp = volume_stamp_parse(slice_of(volume_stamp_print(&copy.stamp, text)));
	assert_int_equal(volume_judge((struct volume_version){2, UINT64_MAX}, &copy), VOLUME_CURRENT);
	assert_int_equal(volume_judge((struct volume_version){1, 0}, &copy), VOLUME_OTHER);
}

static void damaged_text_is_no_stamp(void **state)
{
	static const char *const texts[] = {"", "0", "x", "5 a", "5 a:1 ", "5 a:1x", "5 0:1 a:1", "5 a:1 b"};
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		assert_int_equal(volume_stamp_parse(slice_of(texts[i])).versions[0].id, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_superseded_copy_is_used_and_no_true_one_is_refused),
		cmocka_unit_test(injected_bugs_are_found),
		cmocka_unit_test(moves_after_the_last_backup_are_reported),
		cmocka_unit_test(volumes_of_jobs_newer_than_the_catalog_are_reported),
		cmocka_unit_test(volume_of_an_older_release_takes_the_stamp_of_its_own_node),
		cmocka_unit_test(full_stamp_drops_the_oldest_copy),
		cmocka_unit_test(damaged_text_is_no_stamp),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
