/* Each scheduled time of a periodic job fires once, with one exception: when a correction takes the cluster's time back
 * before a time that has fired under the wrong clock, that time comes again, and fires once more. */
#include "sim/sim_due.h"

#include "base/memory.h"
#include "coordinator/state/jobs/internal.h"
#include "sim/sim_bugs.h"

#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

struct correction {
	uint64_t index;
	msec time; /* to which the cluster's time went back */
	struct correction *next;
};

struct firing {
	struct {
		uint64_t job;
		msec due;
		uint64_t correction; /* the index of the last one that went back before `due`; 0: none */
	} key;
	uint64_t index;
	bool is_repeat;
	char job_name[64];
	UT_hash_handle hh;
};

static struct correction *corrections;
static struct firing *firings;

static uint64_t last_correction(msec due, uint64_t index)
{
	uint64_t last = 0;
	for (const struct correction *one = corrections; one != NULL; one = one->next) {
		if (one->time < due && one->index < index && one->index > last)
			last = one->index;
	}
	return last;
}

static bool has_fired(uint64_t job, msec due)
{
	const struct firing *firing = firings;
	while (firing != NULL && (firing->key.job != job || firing->key.due != due))
		firing = firing->hh.next;
	return firing != NULL;
}

void due_check(const struct job *job, msec due, uint64_t index)
{
	struct firing wanted = {.key = {job->id, due, last_correction(due, index)}, .index = index};
	struct firing *firing;
	HASH_FIND(hh, firings, &wanted.key, sizeof wanted.key, firing);
	if (firing == NULL) {
		firing = mem_alloc(sizeof *firing);
		*firing = wanted;
		firing->is_repeat = has_fired(job->id, due);
		snprintf(firing->job_name, sizeof firing->job_name, "%.*s", SLICE_ARGS(job->definition->name));
		HASH_ADD(hh, firings, key, sizeof firing->key, firing);
	}
	if (firing->index != index)
		sim_fail(sim_running,
		         "job %" PRIu64 " has run for %lld by entry %" PRIu64 ", and again by entry %" PRIu64, job->id,
		         (long long)due, firing->index, index);
}

static void count_repeats(sqlite3_context *context, int count, sqlite3_value **values)
{
	const char *name = (const char *)sqlite3_value_text(values[0]);
	msec due = sqlite3_value_int64(values[1]) * 1000;
	int repeats = 0;
	(void)count;
	for (const struct firing *firing = firings; firing != NULL && name != NULL; firing = firing->hh.next)
		repeats += firing->is_repeat && firing->key.due == due && strcmp(firing->job_name, name) == 0;
	sqlite3_result_int(context, repeats);
}

void due_define_repeats(struct sim *sim, sqlite3 *database)
{
	if (sqlite3_create_function(database, "repeats", 2, SQLITE_UTF8, NULL, count_repeats, NULL, NULL) != SQLITE_OK)
		sim_fail(sim, "cannot define repeats(): %s", sqlite3_errmsg(database));
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_apply_correct_clock(struct machine *machine, msec time);
int __wrap_apply_correct_clock(struct machine *machine, msec time);

int __wrap_apply_correct_clock(struct machine *machine, msec time)
{
	struct correction *correction;
	LL_SEARCH_SCALAR(corrections, correction, index, machine->applied_index);
	if (correction == NULL && time < machine->now) {
		correction = mem_alloc(sizeof *correction);
		*correction = (struct correction){machine->applied_index, time, corrections};
		corrections = correction;
	}
	return __real_apply_correct_clock(machine, time);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
