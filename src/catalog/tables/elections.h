/* The queries that spread the leaders of a group of elections. records/election_keys.h describes the keys. */
#ifndef CLUSTERD_CATALOG_TABLES_ELECTIONS_H
#define CLUSTERD_CATALOG_TABLES_ELECTIONS_H

#include "catalog/catalog.h"
#include "records/election_keys.h"

/* clang-format off */
/* The first candidate of ?2 already counts as its leader in `led`, so that is subtracted. */
#define ELECTION_STATEMENTS(X) \
	X(STATEMENT_ELECTION_PASSED_OVER, WITH_GROUP_CANDIDATES("?4 || 'election'") \
	  "SELECT key FROM candidate WHERE election = ?2 AND (SELECT token FROM leader WHERE election = ?2) > ?3" \
	  " AND created < (SELECT created FROM candidate AS c JOIN leader AS l USING (election)" \
	  "  LEFT JOIN led ON led.node IS c.node WHERE election = ?2" \
	  "  ORDER BY c.state IS NOT 'held', coalesce(elections, 0) - (c.node IS l.node), created LIMIT 1)" \
	  " ORDER BY created, key") \
	X(STATEMENT_ELECTION_UNEVEN, GROUP_UNEVEN_ELECTION("?4 || 'election'", \
	  "?3 = 0 OR c.node IS (SELECT node FROM lease WHERE id = ?3)"))
/* clang-format on */

/* If the key that was created at `left` led the election, this appends the keys that stand before the best candidate, each
 * with a NUL. The best one is the first of those whose nodes lead the fewest elections of the group. */
int catalog_election_passed_over(struct catalog *catalog, struct slice prefix, struct slice group,
                                 struct slice election, uint64_t left, struct buffer *out);
/* Finds the next leader to ask to step down, for the node of `lease`, or with 0 for any node. Returns 1, appends the name of
 * its election and sets its token. Returns 0 if the group is even or a leader has been asked already, or an ERR_. */
int catalog_election_uneven(struct catalog *catalog, struct slice prefix, struct slice group, uint64_t lease,
                            struct buffer *out, uint64_t *ret_token);

#endif
