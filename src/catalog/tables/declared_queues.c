/* See declared_queues.h. */
#include "catalog/tables/declared_queues.h"

#include "catalog/statement.h"

int catalog_queue_place(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position)
{
	return STATEMENT_RUN(catalog, STATEMENT_QUEUE_PLACE, sql_number(instance), sql_name(queue),
	                     sql_number(position));
}

int catalog_queue_position(struct catalog *catalog, uint64_t instance, uint64_t *ret_position)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_POSITION, ret_position, sql_number(instance));
}

int catalog_queue_count(struct catalog *catalog, struct slice queue, uint64_t below, uint64_t *ret_count)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_COUNT, ret_count, sql_name(queue), sql_number(below));
}

int catalog_queue_next(struct catalog *catalog, struct slice queue, uint64_t from, uint64_t below, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_NEXT, ret_id, sql_name(queue), sql_number(from),
	                        sql_number(below));
}

int catalog_queue_last(struct catalog *catalog, struct slice queue, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_LAST, ret_id, sql_name(queue));
}

int catalog_queue_older(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t below, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_OLDER, ret_id, sql_name(queue), sql_number(id),
	                        sql_number(below));
}

int catalog_queue_newer(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_NEWER, ret_id, sql_name(queue), sql_number(id));
}

int catalog_queue_completed(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_COMPLETED, ret_id, sql_name(queue), sql_number(id));
}

int catalog_replaced_put(struct catalog *catalog, uint64_t id, uint64_t successor)
{
	return STATEMENT_RUN(catalog, STATEMENT_REPLACED_PUT, sql_number(id), sql_number(successor));
}

int catalog_replaced_read(struct catalog *catalog, uint64_t id, uint64_t *ret_successor)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_REPLACED_READ, ret_successor, sql_number(id));
}

int catalog_replace_older(struct catalog *catalog, struct slice queue, uint64_t successor)
{
	return STATEMENT_RUN(catalog, STATEMENT_REPLACED_OLDER, sql_name(queue), sql_number(successor));
}

int catalog_instance_set_queue(struct catalog *catalog, uint64_t id, struct slice queue)
{
	return STATEMENT_RUN(catalog, STATEMENT_INSTANCE_SET_QUEUE, sql_number(id), sql_name(queue));
}

int catalog_queue_ancestor(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t except, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_ANCESTOR, ret_id, sql_name(queue), sql_number(id),
	                        sql_number(except));
}

int catalog_is_ancestor(struct catalog *catalog, uint64_t ancestor, uint64_t id, uint64_t *ret_is)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_IS_ANCESTOR, ret_is, sql_number(ancestor), sql_number(id));
}

int catalog_queue_rate(struct catalog *catalog, struct slice group, uint64_t value, msec after, uint32_t count,
                       uint64_t *ret_first)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_RATE, ret_first, sql_name(group), sql_number(value),
	                        sql_number(after), sql_number(count));
}
