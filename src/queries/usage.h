/* The SQL about what attempts have used. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_USAGE_H
#define CLUSTERD_QUERIES_USAGE_H

/* clang-format off */

/* The attempts of the instance ?1, with `cpu` in cores. It avoids the view attempt_usage, which no scope limits. */
#define INSTANCE_USAGE \
	"SELECT ref, (SELECT process FROM pi_call WHERE instance = u.instance AND ref = u.ref) AS process," \
	" attempt & 65535 AS attempt, nullif(allocation, 0) AS allocation, cpu / 1000.0 AS cpu, cpu_ms, memory, peak_memory" \
	" FROM pi_usage AS u WHERE instance = CAST(?1 AS INTEGER)"
/* Those of the calls after ?2, up to ?3. */
#define INSTANCE_USAGE_PAGE \
	INSTANCE_USAGE " AND ref > CAST(?2 AS INTEGER) AND ref <= CAST(?3 AS INTEGER) ORDER BY ref, attempt, allocation"
#define INSTANCE_USAGE_RANKED \
	"SELECT * FROM (SELECT row_number() OVER (ORDER BY peak_memory DESC, ref, attempt, allocation) AS rank, *" \
	" FROM (" INSTANCE_USAGE "))"

/* clang-format on */

#endif
