/* The SQL about nodes, settings, keys, secrets and topics. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_CLUSTER_H
#define CLUSTERD_QUERIES_CLUSTER_H

/* clang-format off */

/* Nodes with the number of their unfinished tasks. */
#define NODE_LISTING \
	"SELECT node.*, coalesce(used.tasks, 0) AS tasks FROM node LEFT JOIN" \
	" (SELECT node, count(*) AS tasks FROM allocation INDEXED BY allocation_finished WHERE finished_ms IS NULL" \
	"  GROUP BY node) AS used ON used.node = node.id"

/* The cluster settings that have been changed. */
/* The two rows that releases up to 0.10 may have stored have no effect. */
#define SETTING_LISTING \
	"SELECT name, value FROM (SELECT * FROM setting WHERE name NOT IN ('require_tls', 'allow_plaintext_peers'))"

/* The id and the name of each live node. */
#define LIVE_NODES "SELECT max(id), name FROM node WHERE state = 'alive' GROUP BY name"

/* Each of these has a row, with a text, if what it says is true. */
#define CLUSTER_IS_PAUSED "SELECT name FROM setting WHERE name = 'paused' AND value = 'true'"
#define NODE_IS_ALIVE "SELECT name FROM node WHERE name = ?1 AND state = 'alive'"
#define NAMESPACE_EXISTS "SELECT name FROM namespace WHERE name = ?1"
#define SECRET_EXISTS "SELECT name FROM secret WHERE name = ?1"

/* The value of the setting, the key, or the fact about the catalog with the name ?1. */
#define SETTING_VALUE "SELECT value FROM setting WHERE name = ?1"
#define KEY_VALUE "SELECT value FROM kv WHERE key = ?1"
#define META_VALUE "SELECT value FROM meta WHERE key = ?1"

#define TOPIC_TABLE \
	"SELECT id, name, kind, schema, partitions, (SELECT count(*) FROM publication WHERE topic = topic.id) AS publications," \
	" (SELECT count(*) FROM subscription WHERE topic = topic.id) AS subscriptions" \
	" FROM topic ORDER BY name"
#define LEASE_COLUMNS "SELECT id, ttl_ms, owner, granted_ms, state"
#define LEASE_TABLE LEASE_COLUMNS ", (SELECT count(*) FROM lease_key WHERE lease = lease.id) AS keys FROM lease ORDER BY id"

/* The leader of each election is the candidate whose key election/NAME/… was created first. */
#define ELECTION_LEADERS \
	"SELECT substr(directory, 10, length(directory) - 10) AS election, min(created) AS token, value" \
	" FROM (SELECT rtrim(key, replace(key, '/', '')) AS directory, created, value FROM kv WHERE key GLOB 'election/*/*')" \
	" GROUP BY directory ORDER BY directory"

#define NAMESPACE_TABLE "SELECT 'default' AS name, NULL AS unix_user UNION ALL SELECT name, unix_user FROM namespace"

/* The last ?3 entries since the time ?2, of the token ?1 unless that is empty. */
#define AUDIT_TABLE \
	"SELECT time_ms, token, action, object FROM (SELECT * FROM audit WHERE ?1 IN ('', token)" \
	" AND time_ms >= CAST(?2 AS INTEGER) ORDER BY id DESC LIMIT CAST(?3 AS INTEGER)) ORDER BY id"

/* How many stored values are encrypted with each cluster secret. */
#define VALUES_BY_SECRET "SELECT key_id, count(*) FROM encrypted_value GROUP BY 1 ORDER BY 1"

/* The backups that began up to this time may need the cluster secret ?1. Without a record of its rotation, all may. There is
 * no row if the cluster has never encrypted a value. */
#define SECRET_NEEDED_UNTIL \
	"SELECT coalesce(rotated, 1 << 62) FROM (SELECT (SELECT CAST(value AS INTEGER) FROM meta" \
	" WHERE key = 'reencrypted_ms.' || lower(?1)) AS rotated)" \
	" WHERE rotated IS NOT NULL OR EXISTS (SELECT 1 FROM encrypted_value)"

#define HAS_STORED_FILES "SELECT 1 FROM stored_file LIMIT 1"
#define LIVE_NODE_ID "SELECT ?1, max(id) FROM node WHERE name = ?1 AND state = 'alive'"
#define KEYS_BELOW "SELECT key FROM kv WHERE key > ?1 || '/' AND key < ?1 || '0'"

/* The node with the name or id ?1, or all. ?2 is a JSON object with what gossip knows of each node's id, and ?3 is NODE_ROOM. */
#define NODE_TABLE \
	"WITH held AS MATERIALIZED (SELECT node, r.key AS resource, sum(json_array_length(r.value)) AS number" \
	" FROM allocation INDEXED BY allocation_finished, json_each(resources) AS r" \
	" WHERE finished_ms IS NULL GROUP BY 1, 2)" \
	"SELECT id, name, role, state, eligible, coalesce(drain, '') AS drain, drain_until_ms," \
	" cpu / 1000.0 AS cpu, memory, tasks, coalesce(json_extract(?2, '$.' || id || '.memory_limits'), '') AS memory_limits," \
	" coalesce(json_extract(?2, '$.' || id || '.network'), '') AS network," \
	" coalesce((SELECT group_concat(r.key || ' ' || coalesce(number, 0) || '/' || json_array_length(r.value), ', ')" \
	"  FROM json_each(resources) AS r LEFT JOIN held ON held.node = n.id AND resource = r.key), '') AS resources," \
	" ?3 ->> ('$.' || id || '[0]') AS reserved_cpu, ?3 ->> ('$.' || id || '[1]') AS free_cpu," \
	" ?3 ->> ('$.' || id || '[2]') AS reserved_memory, ?3 ->> ('$.' || id || '[3]') AS free_memory" \
	" FROM (" NODE_LISTING ") AS n WHERE ?1 = '' OR name = ?1 OR CAST(id AS TEXT) = ?1 ORDER BY name, id"

#define SERVER_ADDRESSES "SELECT group_concat(address) FROM node WHERE role = 'server' AND state = 'alive'"

/* clang-format on */

#endif
