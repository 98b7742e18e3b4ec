/* The keys of elections. A candidate has the key election/NAME/LEASE, and the one whose key was created first leads. The
 * group GROUP has the elections GROUP/WORD, if its key exists. */
#ifndef CLUSTERD_RECORDS_ELECTION_KEYS_H
#define CLUSTERD_RECORDS_ELECTION_KEYS_H

#define ELECTION_PREFIX "election/"
#define ELECTION_GROUP_PREFIX "election-group/"
#define ELECTION_GROUP_AUTO "auto-rebalance" /* A group whose key has this value rebalances itself. */
#define ELECTION_YIELD_PREFIX \
	"election-yield/" /* The key of an election asks the leader whose token is its value to step down. */

/* clang-format off */
/* These begin a query about the group ?1. `root` is an expression for the word `election` with the prefix of its namespace.
 * `candidate` has the group's candidates, and `led` how many elections each node leads. */
#define WITH_GROUP_CANDIDATES(root) \
	"WITH candidate AS MATERIALIZED (SELECT key, value, created, lease, node, state," \
	"  substr(directory, length(" root ") + 2, length(directory) - length(" root ") - 2) AS election" \
	"  FROM (SELECT *, rtrim(key, replace(key, '/', '')) AS directory FROM kv" \
	"   WHERE key > " root " || '/' || ?1 || '/' AND key < " root " || '/' || ?1 || '0') AS k" \
	"  LEFT JOIN lease ON lease.id = k.lease" \
	"  WHERE length(directory) - length(replace(directory, '/', '')) = length(?1) - length(replace(?1, '/', '')) + 3)," \
	" leader AS MATERIALIZED (SELECT election, min(created) AS token, value, lease, node FROM candidate GROUP BY election)," \
	" led AS MATERIALIZED (SELECT node, count(*) AS elections FROM leader GROUP BY node) "

/* This is the rule of both `election rebalance` and the state machine. It finds an election whose leader's node leads at
 * least two more than the node of a candidate `c` that meets `condition`. A leader that has been asked to step down comes
 * first, so that only one is asked at a time. The JSON array ?2 has the tokens of leaders to skip. */
#define GROUP_UNEVEN_ELECTION(root, condition) \
	WITH_GROUP_CANDIDATES(root) "SELECT election, token, l.lease, EXISTS (SELECT 1 FROM kv" \
	"  WHERE key = " root " || '-yield/' || election AND CAST(kv.value AS TEXT) = CAST(token AS TEXT)) AS is_asked" \
	" FROM leader AS l JOIN led AS own ON own.node IS l.node" \
	" JOIN candidate AS c USING (election) LEFT JOIN led AS other ON other.node IS c.node" \
	" WHERE own.elections >= coalesce(other.elections, 0) + 2 AND c.state = 'held'" \
	" AND token NOT IN (SELECT value FROM json_each(?2)) AND (is_asked OR " condition ")" \
	" ORDER BY is_asked DESC, own.elections - coalesce(other.elections, 0) DESC, election LIMIT 1"
/* clang-format on */

#endif
