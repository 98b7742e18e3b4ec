/* See policy.h. */
#include "catalog/tables/jobs/policy.h"

#include "catalog/statement.h"

#include <stdio.h>

_Static_assert(POLICY_NONE + 1 == 0 && POLICY_KEEP + 2 == 0, "The statements contain these numbers.");

int catalog_partition_find(struct catalog *catalog, struct slice name, struct partition *ret_partition)
{
	sqlite3_stmt *statement;
	int found = 0, result = STATEMENT_BIND(catalog, STATEMENT_PARTITION_FIND, &statement, sql_name(name));
	for (; statement_next(catalog, statement, &result); found++) {
		*ret_partition = (struct partition){.is_default = column_number(statement, 2) != 0,
		                                    .default_time_ms = sqlite3_column_int64(statement, 3),
		                                    .max_time_ms = sqlite3_column_int64(statement, 4),
		                                    .memory_per_cpu = sqlite3_column_int64(statement, 5),
		                                    .max_memory = sqlite3_column_int64(statement, 6)};
		snprintf(ret_partition->name, sizeof ret_partition->name, "%s", column_text(statement, 0).data);
		snprintf(ret_partition->tag, sizeof ret_partition->tag, "%s", column_text(statement, 1).data);
	}
	return result != 0 ? result : found;
}

int catalog_partition_names(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement;
	int count = 0, result = STATEMENT_BIND(catalog, STATEMENT_PARTITION_NAMES, &statement, sql_name(SLICE("")));
	while (statement_next(catalog, statement, &result))
		buffer_format(out, "%s%s", count++ > 0 ? ", " : "", column_text(statement, 0).data);
	return result != 0 ? result : count;
}

int catalog_partition_put(struct catalog *catalog, const struct partition *partition)
{
	struct slice name = slice_of(partition->name);
	int code = partition->is_default ? STATEMENT_RUN(catalog, STATEMENT_PARTITION_UNDEFAULT, sql_name(name)) : 0;
	return code != 0 ? code
	                 : STATEMENT_RUN(catalog, STATEMENT_PARTITION_PUT, sql_name(name),
	                                 sql_name(slice_of(partition->tag)), sql_number(partition->is_default),
	                                 sql_number(partition->default_time_ms), sql_number(partition->max_time_ms),
	                                 sql_number(partition->memory_per_cpu), sql_number(partition->max_memory));
}

int catalog_quota_of(struct catalog *catalog, struct slice owner, struct quota *ret_limits)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_QUOTA_OF, &statement, sql_name(owner));
	while (statement_next(catalog, statement, &result)) {
		for (int resource = 0; resource < QUOTA_RESOURCES; resource++)
			ret_limits->of[resource] = sqlite3_column_int64(statement, resource);
		ret_limits->max_priority = sqlite3_column_int64(statement, QUOTA_RESOURCES);
	}
	return result;
}

int catalog_quota_owners(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_QUOTA_OWNERS, &statement, sql_name(SLICE("")));
	while (statement_next(catalog, statement, &result))
		buffer_append(out, column_text(statement, 0).data, column_text(statement, 0).size + 1);
	return result;
}

int catalog_quota_change(struct catalog *catalog, struct slice owner, const struct quota *changes)
{
	uint64_t others = 0;
	int code = STATEMENT_NUMBER(catalog, STATEMENT_QUOTA_OTHERS, &others, sql_name(owner));
	if (code != 0 || others >= QUOTAS_MAX ||
	    (code = STATEMENT_RUN(catalog, STATEMENT_QUOTA_INSERT, sql_name(owner))) != 0)
		return code;
	code = STATEMENT_RUN(catalog, STATEMENT_QUOTA_CHANGE, sql_name(owner), sql_number(changes->of[QUOTA_CPU]),
	                     sql_number(changes->of[QUOTA_MEMORY]), sql_number(changes->of[QUOTA_GPUS]),
	                     sql_number(changes->max_priority));
	return code != 0 ? code : 1;
}

static int delete_row(struct catalog *catalog, enum statement_id id, struct slice key)
{
	int code = STATEMENT_RUN(catalog, id, sql_name(key));
	return code != 0 ? code : sqlite3_changes(catalog->database);
}

int catalog_partition_delete(struct catalog *catalog, struct slice name)
{
	return delete_row(catalog, STATEMENT_PARTITION_DELETE, name);
}

int catalog_quota_delete(struct catalog *catalog, struct slice owner)
{
	return delete_row(catalog, STATEMENT_QUOTA_DELETE, owner);
}

int catalog_step_policy_read(struct catalog *catalog, uint64_t job, struct step_policy *ret_policy)
{
	sqlite3_stmt *statement;
	struct partition *partition = &ret_policy->partition;
	int found = 0, result = STATEMENT_BIND(catalog, STATEMENT_STEP_POLICY_READ, &statement, sql_number(job));
	for (; statement_next(catalog, statement, &result); found++) {
		*ret_policy = (struct step_policy){.memory = column_number(statement, 2),
		                                   .timeout = sqlite3_column_int64(statement, 3)};
		snprintf(partition->name, sizeof partition->name, "%s", column_text(statement, 0).data);
		snprintf(partition->tag, sizeof partition->tag, "%s", column_text(statement, 1).data);
		snprintf(ret_policy->refusal.text, sizeof ret_policy->refusal.text, "%s",
		         column_text(statement, 4).data);
	}
	return result != 0 ? result : found != 0 ? 0 : ERR_CORRUPT;
}

int catalog_step_policy_put(struct catalog *catalog, uint64_t job, const struct step_policy *policy)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_POLICY_PUT, sql_number(job),
	                     sql_name(slice_of(policy->partition.name)), sql_name(slice_of(policy->partition.tag)),
	                     sql_number(policy->memory), sql_number(policy->timeout),
	                     sql_name(slice_of(policy->refusal.text)));
}

int catalog_step_policy_delete(struct catalog *catalog, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_POLICY_DELETE, sql_number(job));
}

int catalog_account_read(struct catalog *catalog, struct slice user, struct catalog_account *ret_account)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_ACCOUNT_READ, &statement, sql_name(user));
	*ret_account = (struct catalog_account){0};
	while (statement_next(catalog, statement, &result))
		*ret_account = (struct catalog_account){(uint32_t)column_number(statement, 0),
		                                        column_number(statement, 1)};
	return result;
}

int catalog_account_put(struct catalog *catalog, struct slice user, struct catalog_account account)
{
	return STATEMENT_RUN(catalog, STATEMENT_ACCOUNT_PUT, sql_name(user), sql_number(account.uid),
	                     sql_number(account.first_job));
}

int catalog_account_find_use(struct catalog *catalog, struct slice user, struct buffer *what)
{
	int code = STATEMENT_TEXT(catalog, STATEMENT_ACCOUNT_USE, what, sql_name(user));
	return code < 0 ? code : 0;
}
