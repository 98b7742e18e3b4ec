/* Describes the caller of an SQL query. A zeroed struct stands for a caller that reads the tables unfiltered. */
#ifndef CLUSTERD_CATALOG_QUERY_VIEWER_H
#define CLUSTERD_CATALOG_QUERY_VIEWER_H

#include "records/namespace.h"
#include "records/personal_job.h"

struct query_viewer {
	bool is_public;                      /* It may read only the public columns (table_list.h). */
	char person[PERSONAL_OWNER_MAX + 1]; /* It may also read the private columns of this user's work. */
	char namespace[NAMESPACE_MAX + 1];   /* It reads only the rows of this namespace, without their prefix. */
	bool is_confined;                    /* It does not read the tables that are about all namespaces. */
	/* These two hide the other instances, and their rows in other tables. They hide nothing else, so such a viewer
	 * may run only the statements of clusterd itself. */
	const char *workflows; /* It reads the instances of these (records/name_patterns.h). NULL means all. */
	uint64_t instance;     /* It reads only this instance. 0 means all. */
};

/* The viewers of one kind need the same views, and so can share a connection. */
enum {
	VIEWS_PUBLIC = 1,
	VIEWS_OF_DEFAULT = 2,
	VIEWS_OF_PREFIX = 4,
	VIEWS_OF_PERSON = 7,
	VIEWS_UNCONFINED = 8, /* The viewer has chosen its namespace, and could as well read any other. */
	VIEWS_OF_SCOPE = 16,
	VIEWS_OF_INSTANCE = 32, /* It is never combined with another. */
	VIEW_KINDS = 33,
};

static inline unsigned query_viewer_kind(const struct query_viewer *viewer)
{
	unsigned kind = (viewer->is_public ? VIEWS_PUBLIC : 0U) | (viewer->workflows != nullptr ? VIEWS_OF_SCOPE : 0U);
	if (viewer->instance != 0)
		return VIEWS_OF_INSTANCE;
	if (viewer->namespace[0] == '\0')
		return kind;
	if (viewer->person[0] != '\0')
		return VIEWS_OF_PERSON;
	return kind | (viewer->is_confined ? 0U : VIEWS_UNCONFINED) |
	       (strcmp(viewer->namespace, NAMESPACE_DEFAULT) == 0 ? VIEWS_OF_DEFAULT : VIEWS_OF_PREFIX);
}

#endif
