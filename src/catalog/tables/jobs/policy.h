/* The tables `partition`, `quota`, `account` and `step_policy`. A value that is not set is NULL in a row, and POLICY_NONE
 * in memory. The functions return an ERR_ if the catalog fails. */
#ifndef CLUSTERD_CATALOG_POLICY_H
#define CLUSTERD_CATALOG_POLICY_H

#include "base/time.h"
#include "records/policy.h"

/* clang-format off */
#define OR_NONE(value) "coalesce(" value ", -1)"
#define QUOTA_LIMITS OR_NONE("own.cpu, base.cpu") ", " OR_NONE("own.memory, base.memory") ", " OR_NONE("own.gpus, base.gpus")
#define CHANGED(column, value) column " = iif(" value " = -2, " column ", nullif(" value ", -1))"
#define POLICY_STATEMENTS(X) \
	X(STATEMENT_PARTITION_FIND, "SELECT name, tag, is_default, " OR_NONE("default_time_ms") ", " OR_NONE("max_time_ms") \
	  ", " OR_NONE("memory_per_cpu") ", " OR_NONE("max_memory") " FROM partition WHERE iif(?1 = '', is_default, name = ?1)") \
	X(STATEMENT_PARTITION_NAMES, "SELECT name FROM partition WHERE name > ?1 ORDER BY name") \
	X(STATEMENT_PARTITION_PUT, "INSERT OR REPLACE INTO partition VALUES (?1, ?2, ?3, nullif(?4, -1), nullif(?5, -1)," \
	  " nullif(?6, -1), nullif(?7, -1))") \
	X(STATEMENT_PARTITION_UNDEFAULT, "UPDATE partition SET is_default = 0 WHERE is_default AND name <> ?1") \
	X(STATEMENT_PARTITION_DELETE, "DELETE FROM partition WHERE name = ?1") \
	X(STATEMENT_QUOTA_OF, "SELECT " QUOTA_LIMITS ", " OR_NONE("own.max_priority") \
	  " FROM (SELECT 1) LEFT JOIN quota AS own ON own.owner = ?1" \
	  " LEFT JOIN quota AS base ON base.owner = '" EVERYONE "' AND ?1 NOT GLOB '" OWNER_NAMESPACE "*'") \
	X(STATEMENT_QUOTA_OWNERS, "SELECT owner FROM quota WHERE owner > ?1 ORDER BY owner") \
	X(STATEMENT_QUOTA_OTHERS, "SELECT count(*) FROM quota WHERE owner <> ?1") \
	X(STATEMENT_QUOTA_INSERT, "INSERT OR IGNORE INTO quota (owner) VALUES (?1)") \
	X(STATEMENT_QUOTA_CHANGE, "UPDATE quota SET " CHANGED("cpu", "?2") ", " CHANGED("memory", "?3") ", " \
	  CHANGED("gpus", "?4") ", " CHANGED("max_priority", "?5") " WHERE owner = ?1") \
	X(STATEMENT_QUOTA_DELETE, "DELETE FROM quota WHERE owner = ?1") \
	X(STATEMENT_STEP_POLICY_READ, "SELECT partition, tag, memory, timeout_ms, refusal FROM step_policy WHERE job = ?1") \
	X(STATEMENT_STEP_POLICY_PUT, "INSERT INTO step_policy VALUES (?1, ?2, ?3, ?4, ?5, ?6)") \
	X(STATEMENT_STEP_POLICY_DELETE, "DELETE FROM step_policy WHERE job = ?1") \
	X(STATEMENT_ACCOUNT_READ, "SELECT uid, first_job FROM account WHERE unix_user = ?1") \
	X(STATEMENT_ACCOUNT_PUT, "INSERT OR REPLACE INTO account VALUES (?1, ?2, ?3)") \
	X(STATEMENT_ACCOUNT_USE, "SELECT what FROM (SELECT 1 AS rank, name, 'the token ' || name AS what FROM token" \
	  " WHERE unix_user = ?1 UNION ALL SELECT 2, id, 'job ' || id FROM job WHERE job_owner = ?1 AND finished_ms IS NULL)" \
	  " ORDER BY rank, name LIMIT 1")
/* clang-format on */

struct catalog;

/* Returns 1 if there is a partition of this name, and otherwise 0. An empty name finds the default partition. */
int catalog_partition_find(struct catalog *catalog, struct slice name, struct partition *ret_partition);
/* Appends the names, separated by commas, and returns their number. */
int catalog_partition_names(struct catalog *catalog, struct buffer *out);
int catalog_partition_put(struct catalog *catalog, const struct partition *partition);

/* Gives the owner's own limits. A person has those of EVERYONE for the other resources. */
int catalog_quota_of(struct catalog *catalog, struct slice owner, struct quota *ret_limits);
/* Appends each owner that has a row, in order, and each with a NUL after it. */
int catalog_quota_owners(struct catalog *catalog, struct buffer *out);
/* Returns 1 after changing the limits that are not POLICY_KEEP, or 0 if there would be more than QUOTAS_MAX rows. */
int catalog_quota_change(struct catalog *catalog, struct slice owner, const struct quota *changes);

/* Both return the number of deleted rows. */
int catalog_partition_delete(struct catalog *catalog, struct slice name);
int catalog_quota_delete(struct catalog *catalog, struct slice owner);

/* What the policy decided when it created the job of a person's step. */
struct step_policy {
	struct partition partition; /* Only its name and its tag are stored. Both are empty if the step has none. */
	uint64_t memory;
	msec timeout;
	struct error refusal; /* Only its text is stored, which is empty if the step may run. */
};
/* Returns ERR_CORRUPT if the job has no row. */
int catalog_step_policy_read(struct catalog *catalog, uint64_t job, struct step_policy *ret_policy);
int catalog_step_policy_put(struct catalog *catalog, uint64_t job, const struct step_policy *policy);
int catalog_step_policy_delete(struct catalog *catalog, uint64_t job);

/* Both members are 0 if the user has no row. */
struct catalog_account {
	uint32_t uid;
	uint64_t first_job; /* The user's jobs with lower ids belong to an earlier account of that name. */
};
int catalog_account_read(struct catalog *catalog, struct slice user, struct catalog_account *ret_account);
int catalog_account_put(struct catalog *catalog, struct slice user, struct catalog_account account);
/* Appends a text such as "job 12" if the user has a token or an unfinished job. */
int catalog_account_find_use(struct catalog *catalog, struct slice user, struct buffer *what);

#endif
