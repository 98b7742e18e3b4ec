/* A personal token has no SQL of its own. The node runs only the statements of clusterctl that are listed for it. */
#ifndef CLUSTERD_QUERIES_PERSON_STATEMENTS_H
#define CLUSTERD_QUERIES_PERSON_STATEMENTS_H

enum person_statement {
	PERSON_STATEMENT_UNKNOWN,
	PERSON_STATEMENT_PUBLIC,  /* Everybody may see its result, whatever its parameters are. */
	PERSON_STATEMENT_OWN_JOB, /* It reads only the job with the id ?1, which must be the person's own. */
};

enum person_statement person_statement_of(const char *sql);

#endif
