/* See event_log.h. */
#include "catalog/tables/event_log.h"

#include "catalog/statement.h"

#define ADDRESS(event) sql_name((event).signal), sql_name((event).key), sql_name((event).prefix)
#define ROLE(receipt) sql_name(slice_of(role_names[(receipt).role]))

constexpr int EVENTS_AT_ONCE = 256;
constexpr int RECEIPTS_AT_ONCE = 4096;

static const char *const role_names[] = {"started", "merged", "received", "missed", "skipped", "offered", "returned"};

/* Reads the first columns of the first row, and ends the statement. `bound` is the result of binding it. Returns 1, or 0
 * if there is no row. */
static int read_numbers(struct catalog *catalog, int bound, sqlite3_stmt *statement, uint64_t *ret_numbers, int count)
{
	if (bound != 0)
		return bound;
	int found = statement_row(catalog, statement);
	for (int i = 0; i < count && found == 1; i++)
		ret_numbers[i] = column_number(statement, i);
	statement_end(statement);
	return found;
}

/* --- events --- */

int catalog_event_insert(struct catalog *catalog, const struct catalog_event *event)
{
	int result = catalog_meta_set_number(catalog, META_LAST_EVENT, event->id);
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_EVENT_INSERT, sql_number(event->id), sql_name(event->name),
	                     sql_name(event->key), sql_number(event->time_ms), sql_filled(event->sender),
	                     sql_optional(event->sender_instance), sql_number(event->position),
	                     sql_number(event->next_instance), sql_number(event->value.size),
	                     sql_filled(event->traceparent), sql_filled(event->types), sql_filled(event->args_types),
	                     sql_name(event->value));
}

int catalog_event_read(struct catalog *catalog, uint64_t id, struct arena *arena, struct catalog_event *ret_event)
{
	struct slice *const texts[] = {&ret_event->name,  &ret_event->key,        &ret_event->traceparent,
	                               &ret_event->types, &ret_event->args_types, &ret_event->value};
	sqlite3_stmt *statement;
	*ret_event = (struct catalog_event){};
	int result = STATEMENT_BIND(catalog, STATEMENT_EVENT_READ, &statement, sql_number(id));
	while (statement_next(catalog, statement, &result)) {
		ret_event->id = id;
		for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
			struct slice text = column_text(statement, (int)i);
			*texts[i] = text.size != 0 ? (struct slice){arena_string(arena, text), text.size} : SLICE("");
		}
	}
	return result;
}

int catalog_event_after_start(struct catalog *catalog, uint64_t instance, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_EVENT_AFTER_START, ret_id, sql_number(instance));
}

int catalog_event_at_time(struct catalog *catalog, msec time, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_EVENT_AT_TIME, ret_id, sql_number(time));
}

int catalog_merge_put(struct catalog *catalog, uint64_t instance, uint64_t next_event)
{
	return STATEMENT_RUN(catalog, STATEMENT_MERGE_PUT, sql_number(instance), sql_number(next_event));
}

int catalog_merges_undo(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_MERGES_UNDO, sql_number(instance));
}

int catalog_event_next_whole(struct catalog *catalog, struct event_address address, uint64_t after, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_EVENT_NEXT_WHOLE, ret_id, ADDRESS(address), sql_number(after));
}

/* --- receipts --- */

int catalog_receipt_put(struct catalog *catalog, struct event_receipt receipt)
{
	return STATEMENT_RUN(catalog, STATEMENT_RECEIPT_PUT, sql_number(receipt.instance), sql_number(receipt.ref),
	                     sql_number(receipt.event), ROLE(receipt), sql_number(receipt.position));
}

int catalog_receipt_read(struct catalog *catalog, struct event_receipt *receipt)
{
	sqlite3_stmt *statement;
	uint64_t row[2] = {};
	int result = STATEMENT_BIND(catalog, STATEMENT_RECEIPT_READ, &statement, sql_number(receipt->instance),
	                            sql_number(receipt->ref), ROLE(*receipt));
	result = read_numbers(catalog, result, statement, row, 2);
	receipt->event = row[0];
	receipt->position = row[1];
	return result < 0 ? result : 0;
}

int catalog_receipt_delete(struct catalog *catalog, struct event_receipt receipt)
{
	return STATEMENT_RUN(catalog, STATEMENT_RECEIPT_DELETE, sql_number(receipt.instance), sql_number(receipt.ref),
	                     sql_number(receipt.event), ROLE(receipt));
}

int catalog_event_is_had(struct catalog *catalog, uint64_t instance, uint64_t event)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_EVENT_IS_HAD, sql_number(instance), sql_number(event));
}

int catalog_event_returned_by(struct catalog *catalog, uint64_t instance, uint64_t event, uint64_t *ret_ref)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_RECEIPT_RETURNED, ret_ref, sql_number(instance), sql_number(event));
}

/* --- cursors --- */

int catalog_cursor_read(struct catalog *catalog, struct event_cursor *cursor)
{
	sqlite3_stmt *statement;
	uint64_t row[4] = {};
	int result = STATEMENT_BIND(catalog, STATEMENT_CURSOR_READ, &statement, ADDRESS(cursor->address),
	                            sql_number(cursor->instance));
	if ((result = read_numbers(catalog, result, statement, row, 4)) == 1)
		*cursor = (struct event_cursor){cursor->instance, cursor->address,       .first = row[1],
		                                .next = row[2],   .since = (msec)row[3], .has_missed = row[0] != 0};
	return result;
}

int catalog_cursor_put(struct catalog *catalog, const struct event_cursor *cursor)
{
	return STATEMENT_RUN(catalog, STATEMENT_CURSOR_PUT, ADDRESS(cursor->address), sql_number(cursor->instance),
	                     sql_number(cursor->has_missed), sql_number(cursor->first), sql_number(cursor->next),
	                     sql_number(cursor->since));
}

int catalog_cursor_search(struct catalog *catalog, const struct event_cursor *cursor, struct catalog_event *ret_event)
{
	sqlite3_stmt *statement;
	uint64_t row[2] = {};
	int result = STATEMENT_BIND(catalog, STATEMENT_EVENT_NEXT, &statement, ADDRESS(cursor->address),
	                            sql_number(cursor->instance), sql_number(cursor->next), sql_number(cursor->since));
	result = read_numbers(catalog, result, statement, row, 2);
	*ret_event = (struct catalog_event){.id = row[0], .position = row[1]};
	return result < 0 ? result : 0;
}

int catalog_cursors_hold(struct catalog *catalog, uint64_t instance, bool holds)
{
	return STATEMENT_RUN(catalog, STATEMENT_CURSORS_HOLD, sql_number(instance), sql_number(holds));
}

int catalog_cursors_restart(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_CURSORS_RESTART, sql_number(instance));
}

int catalog_cursors_begin(struct catalog *catalog)
{
	return statement_run_with(catalog, STATEMENT_CURSORS_BEGIN, nullptr, 0);
}

int catalog_cursor_drop_copies(struct catalog *catalog, const struct event_cursor *cursor)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_COPIES_DELETE, sql_number(cursor->instance),
	                           sql_name(cursor->address.signal), sql_name(cursor->address.key),
	                           sql_number(cursor->since));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

/* An origin that has completed has no cursors any more, so STATEMENT_FORK_WAITS derives them from its waits. */
int catalog_events_fork(struct catalog *catalog, const struct event_fork *fork)
{
	const struct sql_value instance = sql_number(fork->instance), origin = sql_number(fork->origin);
	uint64_t first = 0;
	int result = STATEMENT_RUN(catalog, STATEMENT_FORK_BEGINNING, instance, origin);
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_FORK_RECEIPTS, instance, origin, sql_number(fork->from));
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_FORK_CURSORS, instance, origin, sql_number(fork->from));
	if (result != 0 || (result = catalog_event_after_start(catalog, fork->instance, &first)) != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_FORK_WAITS, instance, origin, sql_number(fork->from),
	                     sql_name(fork->prefix), sql_number(first != 0 ? first : fork->next_event),
	                     sql_number(fork->next_event), sql_name(fork->denied_key));
}

/* --- retention --- */

struct oldest_event {
	uint64_t id; /* This is 0 if no event has the state. */
	msec time_ms;
	uint64_t next_instance;
};

static int read_oldest(struct catalog *catalog, enum statement_id id, struct oldest_event *ret_event)
{
	sqlite3_stmt *statement;
	uint64_t row[3] = {};
	int result = statement_get(catalog, id, &statement);
	result = read_numbers(catalog, result, statement, row, 3);
	*ret_event = (struct oldest_event){row[0], (msec)row[1], row[2]};
	return result < 0 ? result : 0;
}

/* Finds an event that must now be held or expire, or else 0. */
static int find_due(struct catalog *catalog, const struct event_retention *retention, uint64_t *ret_id)
{
	struct oldest_event oldest;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_EVENT_HELD_BEFORE, ret_id, sql_number(retention->held_before));
	if (result != 0 || *ret_id != 0 || (result = read_oldest(catalog, STATEMENT_EVENT_OLDEST, &oldest)) != 0)
		return result;
	*ret_id = oldest.time_ms < retention->before || oldest.id <= retention->last_due ? oldest.id : 0;
	return 0;
}

/* Finds a trace that no wait could reach any more, or that is beyond the bound, or else 0. */
static int find_useless_trace(struct catalog *catalog, const struct event_retention *retention, uint64_t *ret_id)
{
	struct oldest_event trace;
	uint64_t instance = 0;
	int result = read_oldest(catalog, STATEMENT_EVENT_OLDEST_TRACE, &trace);
	if (result == 0 && trace.id > retention->last_traced)
		result = STATEMENT_NUMBER(catalog, STATEMENT_OLDEST_LISTENER, &instance,
		                          sql_number(trace.next_instance));
	*ret_id = instance == 0 || instance >= trace.next_instance ? trace.id : 0;
	return result;
}

int catalog_events_are_due(struct catalog *catalog, const struct event_retention *retention)
{
	uint64_t id = 0;
	int result = find_due(catalog, retention, &id);
	if (result == 0 && id == 0)
		result = find_useless_trace(catalog, retention, &id);
	return result != 0 ? result : id != 0;
}

static int hold_or_expire(struct catalog *catalog, const struct event_retention *retention, uint64_t id)
{
	int is_awaited = STATEMENT_HAS_ROW(catalog, STATEMENT_EVENT_IS_AWAITED, sql_number(id),
	                                   sql_number(retention->held_count), sql_number(retention->held_bytes));
	if (is_awaited == 1)
		return STATEMENT_RUN(catalog, STATEMENT_EVENT_HOLD, sql_number(id), sql_number(retention->now));
	return is_awaited < 0 ? is_awaited : STATEMENT_RUN(catalog, STATEMENT_EVENT_EXPIRE, sql_number(id));
}

int catalog_events_expire(struct catalog *catalog, const struct event_retention *retention)
{
	uint64_t id = 0;
	int result = 0, receipts = 0;
	for (int i = 0; i < EVENTS_AT_ONCE && result == 0; i++) {
		if ((result = find_due(catalog, retention, &id)) != 0 || id == 0)
			break;
		result = hold_or_expire(catalog, retention, id);
	}
	for (int i = 0; i < EVENTS_AT_ONCE && receipts < RECEIPTS_AT_ONCE && result == 0; i++) {
		if ((result = find_useless_trace(catalog, retention, &id)) != 0 || id == 0)
			break;
		result = STATEMENT_RUN(catalog, STATEMENT_RECEIPTS_DELETE, sql_number(id));
		receipts += sqlite3_changes(catalog->database);
		if (result == 0)
			result = STATEMENT_RUN(catalog, STATEMENT_EVENT_DELETE, sql_number(id));
	}
	return result;
}
