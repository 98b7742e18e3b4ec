/* The SQL of `deploy --token-env`. */
#ifndef CLUSTERD_QUERIES_STEPS_TOKEN_H
#define CLUSTERD_QUERIES_STEPS_TOKEN_H

/* clang-format off */
/* A row if a task of the worker job ?1 has any value of the secret ?2, which may have been deleted. */
#define TASK_HAS_SECRET \
	"SELECT 1 FROM job AS j JOIN allocation AS a ON a.job = j.id" \
	" JOIN definition_reference AS r ON r.name = j.name AND r.version = j.version AND kind = 'secret' AND target = ?2" \
	" WHERE j.name = ?1 AND j.type = 'build' AND a.finished_ms IS NULL LIMIT 1"
/* clang-format on */

#endif
