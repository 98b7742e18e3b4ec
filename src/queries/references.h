/* Lets a query that reads the secrets or prepared directories in definition_reference run on a cluster that does not have
 * FEATURE_REFERENCES yet. The rows are then guessed from the source, so nothing may be deleted because of the result. */
#ifndef CLUSTERD_QUERIES_REFERENCES_H
#define CLUSTERD_QUERIES_REFERENCES_H

/* clang-format off */
#define WITH_REFERENCES(has_feature, sql) ((has_feature) ? sql : "WITH definition_reference AS NOT MATERIALIZED (" \
	"SELECT p.name, p.version, 'secret' AS kind, s.name AS target FROM process AS p" \
	" JOIN secret AS s ON instr(source, '\"' || s.name || '\"')" \
	" UNION ALL SELECT name, version, 'prepared', '' FROM process WHERE instr(source, 'prepare')) SELECT * FROM (" sql ")")
/* clang-format on */

#endif
