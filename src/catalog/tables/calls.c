/* pi_call and pi_history: what an instance called, and what happened to it. Clustered by instance. */
#include "catalog/catalog.h"
#include "catalog/tables/pending.h"
#include "catalog/statement.h"

int catalog_call_put(struct catalog *catalog, const struct catalog_call *call)
{
	struct catalog_call row = *call;
	int result = call_values_share(catalog, &row);
	return result != 0 ? result : pending_add_row(catalog, PENDING_CALL, row.instance, &row);
}

int catalog_call_used(struct catalog *catalog, uint64_t instance, uint32_t ref, uint64_t attempt)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALL_USED, sql_number(instance), sql_number(ref), sql_number(attempt));
}

static struct catalog_call call_of(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_call, CALL_COLUMNS);
	return row;
}

int catalog_calls(struct catalog *catalog, uint64_t instance, enum catalog_call_order order,
                  int (*each)(void *context, const struct catalog_call *call), void *context)
{
	sqlite3_stmt *statement;
	enum statement_id id = (enum statement_id)(STATEMENT_CALLS_BY_REF + (int)order);
	/* Selecting by the checkpoint costs several times as much as reading the calls of a small instance. */
	int omits = STATEMENT_HAS_ROW(catalog, STATEMENT_CHECKPOINT_OMITS, sql_number(instance));
	if (omits == 0)
		id = order == CATALOG_CALLS_BY_REF ? STATEMENT_CALLS_ALL_BY_REF : STATEMENT_CALLS_ALL_BY_STEP;
	int result = omits < 0 ? omits : statement_get(catalog, id, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, instance);
	while ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_call call = call_of(statement);
		result = each(context, &call);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result;
}

int catalog_call_read(struct catalog *catalog, uint64_t instance, uint32_t ref,
                      void (*found)(void *context, const struct catalog_call *call), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CALL_READ, &statement, sql_number(instance), sql_number(ref));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_call call = call_of(statement);
		found(context, &call);
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_history_append(struct catalog *catalog, uint64_t seq, uint64_t instance, msec time, struct slice kind,
                           uint32_t ref, struct slice detail)
{
	struct pending_event event = {seq, instance, time, kind, ref, detail};
	return pending_add_row(catalog, PENDING_HISTORY, instance, &event);
}

int catalog_ended_by_limits(struct catalog *catalog, uint64_t instance)
{
	uint64_t ended = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_ENDED_BY_LIMITS, &ended, sql_number(instance));
	return result != 0 ? result : ended != 0;
}
