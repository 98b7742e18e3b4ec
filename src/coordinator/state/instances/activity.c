/* Keeps the table workflow_activity. Counts are gathered in memory, so that a commit writes one row for each workflow and
 * not one for each instance. Servers flush at different moments, but the sums and the expired rows come out the same. */
#include "coordinator/state/instances/activity.h"

#include "coordinator/state/internal.h"

#define MINUTE_MS 60000
#define ACTIVITY_KEPT_MS (7 * 24 * 3600 * 1000LL)

int activity_flush(struct machine *machine)
{
	struct activity_buffer *buffer = &machine->activity;
	int code = 0;
	for (size_t i = 0; i < buffer->count && code == 0; i++)
		code = catalog_activity_add(machine->catalog, &buffer->rows[i]);
	if (code == 0 && buffer->count != 0)
		code = catalog_activity_expire(machine->catalog,
		                               buffer->rows[buffer->count - 1].minute_ms - ACTIVITY_KEPT_MS);
	buffer->count = 0;
	return code;
}

static struct catalog_activity *find_row(struct activity_buffer *buffer, msec minute, struct slice process)
{
	for (size_t i = 0; i < buffer->count; i++) {
		if (buffer->rows[i].minute_ms == minute && slice_equal(buffer->rows[i].process, process))
			return &buffer->rows[i];
	}
	return NULL;
}

int activity_count(struct machine *machine, const struct running *running, enum activity_event event)
{
	struct activity_buffer *buffer = &machine->activity;
	msec minute = machine->now - machine->now % MINUTE_MS;
	if (machine->version < FEATURE_ACTIVITY)
		return 0;
	struct catalog_activity *row = find_row(buffer, minute, running->workflow->name);
	int code = row == NULL && buffer->count == ACTIVITY_BUFFERED ? activity_flush(machine) : 0;
	if (row == NULL) {
		row = &buffer->rows[buffer->count++];
		*row = (struct catalog_activity){.minute_ms = minute, .process = running->workflow->name};
	}
	row->counts[event]++;
	msec elapsed = machine->now - (running->due_ms > running->started_ms ? running->due_ms : running->started_ms);
	if (event == ACTIVITY_COMPLETED && elapsed > 0) {
		row->total_ms += elapsed;
		row->longest_ms = elapsed > row->longest_ms ? elapsed : row->longest_ms;
	}
	return code;
}
