/* The SQL about stored files. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_FILES_H
#define CLUSTERD_QUERIES_FILES_H

/* clang-format off */

#define FILE_KEPT_BY \
	"CASE WHEN instance IS NOT NULL THEN 'workflow' WHEN source = 'kv' THEN 'key'" \
	" WHEN source IN ('unit', 'process') THEN 'definition' ELSE source END"

/* The space that each instance, key and job keeps. A file counts for each of them, but is releasable only if all
 * references to it are intermediate. The last part has the files that are about to be deleted. */
#define FILE_USAGE \
	"WITH held AS MATERIALIZED (SELECT " FILE_KEPT_BY " AS kept_by, instance, iif(instance IS NULL, owner, NULL) AS holder," \
	"  sha256, size, min(min(intermediate)) OVER (PARTITION BY sha256) AS intermediate FROM file_reference GROUP BY 1, 2, 3, 4)" \
	" SELECT kept_by, instance, coalesce(holder, i.process) AS name, i.state, count(*) AS files, sum(size) AS disk," \
	"  sum(iif(i.state = 'completed', size * intermediate, NULL)) AS releasable" \
	"  FROM held LEFT JOIN pi_instance AS i ON i.id = instance GROUP BY 1, 2, 3" \
	" UNION ALL SELECT 'nothing', NULL, NULL, NULL, count(*), sum(size), NULL FROM stored_file" \
	"  WHERE state <> 'forgotten' AND hash_prefix NOT IN (SELECT substr(sha256, 1, 32) FROM held) GROUP BY 1" \
	" ORDER BY disk DESC, instance, name"

/* The files of the instance ?1. A file has a row for each of its names, and for each call that has returned it. */
#define FILES_OF_INSTANCE \
	"WITH held AS MATERIALIZED (SELECT sha256, name, size, min(intermediate) AS intermediate FROM file_reference" \
	"  WHERE instance = CAST(?1 AS INTEGER) GROUP BY sha256, name)," \
	" made AS MATERIALIZED (SELECT DISTINCT t.value ->> 'sha256' AS sha256, t.value ->> 'name' AS name, process, ref" \
	"  FROM pi_call, json_tree(iif(json_valid(result), result, 'null')) AS t" \
	"  WHERE instance = CAST(?1 AS INTEGER) AND kind = 'process' AND t.type = 'object')" \
	" SELECT sha256, name, size AS disk, intermediate, process, ref AS call FROM held LEFT JOIN made USING (sha256, name)" \
	" WHERE name IS NOT NULL OR sha256 NOT IN (SELECT sha256 FROM held WHERE name IS NOT NULL)" \
	" ORDER BY size DESC, name, ref"

/* A page of the files after the hash ?2, each with one of its references; those of the instance ?1, unless that is 0. */
#define FILE_PAGE \
	"SELECT sha256, max(name) AS name, size AS disk, " FILE_KEPT_BY " AS kept_by, instance, owner FROM file_reference" \
	" WHERE CAST(?1 AS INTEGER) IN (0, instance) AND sha256 > ?2 GROUP BY sha256 ORDER BY sha256 LIMIT 20000"
#define FILE_PAGE_COLUMNS "sha256", "name", "disk", "kept_by", "instance", "owner"

/* A JSON array of [HASH, SIZE] for a page of the files after the hash ?1. */
#define FILE_SIZES_PAGE \
	"SELECT json_group_array(json_array(sha256, size)) FROM (SELECT sha256, size FROM file_reference WHERE sha256 > ?1" \
	" GROUP BY sha256 ORDER BY sha256 LIMIT 5000)"

/* A row if the JSON array ?1 has the hash of a stored file. */
#define FILE_ANY_STORED "SELECT 1 FROM json_each(?1) CROSS JOIN stored_file ON hash_prefix = substr(value, 1, 32) LIMIT 1"

/* The first hash in the JSON array ?1 that the catalog knows nothing about. */
#define FILE_FIRST_UNKNOWN \
	"SELECT value FROM json_each(?1) WHERE substr(value, 1, 32) NOT IN (SELECT hash_prefix FROM stored_file)" \
	" AND value NOT IN (SELECT sha256 FROM file_reference) LIMIT 1"

/* clang-format on */

/* It fails if the caller cannot see that table. */
#define HAS_FILE_REFERENCES "SELECT 1 FROM file_reference LIMIT 0"

#endif
