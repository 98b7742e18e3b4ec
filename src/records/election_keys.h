/* The keys of elections. A candidate has the key election/NAME/LEASE, and the one whose key was created first leads. The
 * group GROUP has the elections GROUP/WORD, if its key exists. */
#ifndef CLUSTERD_RECORDS_ELECTION_KEYS_H
#define CLUSTERD_RECORDS_ELECTION_KEYS_H

#define ELECTION_PREFIX "election/"
#define ELECTION_GROUP_PREFIX "election-group/"
#define ELECTION_YIELD_PREFIX \
	"election-yield/" /* The key of an election asks the leader whose token is its value to step down. */

/* clang-format off */
/* These begin a query about the group ?1. `candidate` has its candidates, and `led` how many elections each node leads. */
#define WITH_GROUP_CANDIDATES \
	"WITH candidate AS MATERIALIZED (SELECT key, value, created, lease, node, state," \
	"  substr(directory, 10, length(directory) - 10) AS election" \
	"  FROM (SELECT *, rtrim(key, replace(key, '/', '')) AS directory FROM kv" \
	"   WHERE key > 'election/' || ?1 || '/' AND key < 'election/' || ?1 || '0') AS k" \
	"  LEFT JOIN lease ON lease.id = k.lease" \
	"  WHERE length(directory) - length(replace(directory, '/', '')) = length(?1) - length(replace(?1, '/', '')) + 3)," \
	" leader AS MATERIALIZED (SELECT election, min(created) AS token, value, lease, node FROM candidate GROUP BY election)," \
	" led AS MATERIALIZED (SELECT node, count(*) AS elections FROM leader GROUP BY node) "
/* clang-format on */

#endif
