/* These queries tell which token has registered a version of a definition. All users share the names of definitions, so
 * the newest version may be somebody else's program. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_REGISTRATIONS_H
#define CLUSTERD_QUERIES_REGISTRATIONS_H

/* clang-format off */

/* This is the token that registered the row `p` of the table process. Only the audit table has that token, in a row with
 * the time of the registration. The row of a project names the project, and not its definitions. */
#define REGISTERING_TOKEN(p) \
	"(SELECT token FROM audit WHERE time_ms = " p ".registered_ms" \
	" AND (action IN ('apply', 'project revert', 'compose up', 'compose revert') OR action IN ('register', 'job run')" \
	" AND instr(', ' || object || ',', ', ' || " p ".name || ',')) ORDER BY id DESC LIMIT 1)"

/* For the retry ?1, this gives the version of the job that it repeats, and the token that registered its own version,
 * unless that token also started the retry. */
#define ORIGIN_OF_RETRY \
	"SELECT (SELECT version FROM job WHERE id < j.id AND retried_by = j.id ORDER BY id DESC LIMIT 1)," \
	" nullif(" REGISTERING_TOKEN("p") ", j.started_by)" \
	" FROM job AS j JOIN process AS p ON p.name = j.name AND p.version = j.version WHERE j.id = CAST(?1 AS INTEGER)"

/* This lists the name, version and token of each process that the last retry of the instance ?1 has taken from another
 * token than the one that started the instance. */
#define VERSIONS_OF_OTHER_TOKENS \
	"SELECT p.name, p.version, " REGISTERING_TOKEN("p") " AS other FROM json_each((SELECT detail FROM pi_history" \
	"  WHERE instance = CAST(?1 AS INTEGER) AND kind = 'retried' ORDER BY seq DESC LIMIT 1), '$.versions') AS v" \
	" JOIN process AS p ON p.name = v.value ->> 'process' AND p.version = v.value ->> 'to'" \
	" WHERE other <> (SELECT started_by FROM pi_instance WHERE id = CAST(?1 AS INTEGER))"

/* This gives the token that registered the version before version ?2 of the definition ?1, unless it registered both. */
#define TOKEN_OF_REPLACED_VERSION \
	"SELECT " REGISTERING_TOKEN("old") " AS other FROM process AS p" \
	" JOIN process AS old ON old.name = p.name AND old.version = p.version - 1" \
	" WHERE p.name = ?1 AND p.version = CAST(?2 AS INTEGER) AND other <> " REGISTERING_TOKEN("p")
/* clang-format on */

#endif
