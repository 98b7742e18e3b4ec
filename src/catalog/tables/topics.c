/* topic, publication and subscription: who publishes what where. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_topic_put(struct catalog *catalog, const struct catalog_topic *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOPIC_PUT, ROW_VALUES(TOPIC_COLUMNS));
}

int catalog_topic_version(struct catalog *catalog, uint64_t id, uint64_t version)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOPIC_VERSION, sql_number(id), sql_number(version));
}

int catalog_topic_delete(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOPIC_DELETE, sql_number(id));
}

int catalog_topics(struct catalog *catalog, int (*each)(void *context, const struct catalog_topic *topic), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOPICS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_topic, TOPIC_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

int catalog_publication_put(struct catalog *catalog, const struct catalog_publication *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_PUBLICATION_PUT, ROW_VALUES(PUBLICATION_COLUMNS));
}

int catalog_publication_delete(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_PUBLICATION_DELETE, sql_number(id));
}

int catalog_publications(struct catalog *catalog,
                         int (*each)(void *context, const struct catalog_publication *publication), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_PUBLICATIONS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_publication, PUBLICATION_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

int catalog_subscription_put(struct catalog *catalog, const struct catalog_subscription *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_SUBSCRIPTION_PUT, ROW_VALUES(SUBSCRIPTION_COLUMNS));
}

int catalog_subscription_delete(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_SUBSCRIPTION_DELETE, sql_number(id));
}

int catalog_subscriptions(struct catalog *catalog,
                          int (*each)(void *context, const struct catalog_subscription *subscription), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_SUBSCRIPTIONS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_subscription, SUBSCRIPTION_COLUMNS);
		result = each(context, &row);
	}
	return result;
}
