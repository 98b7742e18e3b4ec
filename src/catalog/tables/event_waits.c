/* See event_waits.h. */
#include "catalog/tables/event_waits.h"

#include "catalog/statement.h"

#define ADDRESS(event) sql_name((event).signal), sql_name((event).key), sql_name((event).prefix)

int catalog_event_waits(struct catalog *catalog, struct event_address event, uint32_t max, uint64_t *ret_instances)
{
	return STATEMENT_IDS(catalog, STATEMENT_EVENT_WAITS, ret_instances, ADDRESS(event), sql_number(max));
}

int catalog_listener_put(struct catalog *catalog, uint64_t instance, struct event_address event, uint64_t wait_seq)
{
	return STATEMENT_RUN(catalog, STATEMENT_LISTENER_PUT, sql_number(instance), ADDRESS(event),
	                     sql_number(wait_seq));
}

int catalog_listener_missed(struct catalog *catalog, uint64_t instance, struct event_address event)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_LISTENER_MISSED, sql_number(instance), sql_name(event.signal),
	                         sql_name(event.key));
}

int catalog_listeners_choose(struct catalog *catalog, struct event_address event, uint32_t max, uint64_t *ret_instances)
{
	int count = STATEMENT_IDS(catalog, STATEMENT_LISTENERS_IDLE, ret_instances, ADDRESS(event),
	                          sql_number(max + 1));
	if (count <= (int)max)
		return count;
	int result = STATEMENT_RUN(catalog, STATEMENT_LISTENERS_MISS, ADDRESS(event), sql_number(max));
	return result != 0 ? result : (int)max;
}

int catalog_listeners_restore(struct catalog *catalog, uint64_t instance, uint32_t first_ref, struct slice prefix,
                              uint64_t wait_seq, struct slice denied_key)
{
	return STATEMENT_RUN(catalog, STATEMENT_LISTENERS_RESTORE, sql_number(instance), sql_number(first_ref),
	                     sql_name(prefix), sql_number(wait_seq), sql_name(denied_key));
}

int catalog_listeners_move(struct catalog *catalog, uint64_t from, uint64_t to)
{
	return STATEMENT_RUN(catalog, STATEMENT_LISTENERS_MOVE, sql_number(from), sql_number(to));
}

int catalog_listeners_delete(struct catalog *catalog, uint64_t instance)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_CURSORS_DELETE, sql_number(instance));
	return result != 0 ? result : STATEMENT_RUN(catalog, STATEMENT_KEPT_EVENTS_DELETE, sql_number(instance));
}

int catalog_run_put(struct catalog *catalog, struct slice program, struct slice run, uint32_t kept)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PROGRAM_RUN_PUT, sql_name(program), sql_name(run));
	return result != 0 ? result
	                   : STATEMENT_RUN(catalog, STATEMENT_PROGRAM_RUNS_TRIM, sql_name(program), sql_number(kept));
}

int catalog_run_is_outdated(struct catalog *catalog, struct slice program, struct slice run)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_PROGRAM_RUN_OLD, sql_name(program), sql_name(run));
}

int catalog_subscriber_put(struct catalog *catalog, struct slice workflow, struct slice program, struct slice run)
{
	return STATEMENT_RUN(catalog, STATEMENT_SUBSCRIBER_PUT, sql_name(workflow), sql_name(program), sql_name(run));
}

int catalog_subscribers_drop(struct catalog *catalog, struct slice program, struct slice run)
{
	return STATEMENT_RUN(catalog, STATEMENT_SUBSCRIBERS_DROP, sql_name(program), sql_name(run));
}

int catalog_subscriber_dropped(struct catalog *catalog, struct slice workflow)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_SUBSCRIBER_DROPPED, sql_name(workflow));
}
