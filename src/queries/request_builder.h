/* Builds a request in one expression, for the clients that send them: clusterctl and the ingress. */
#ifndef CLUSTERD_QUERIES_REQUEST_BUILDER_H
#define CLUSTERD_QUERIES_REQUEST_BUILDER_H

#include "proto/wire.pb-c.h"

/* A pointer to a request that lives until the end of the enclosing block. The arguments are a member of Request's
 * `body`, the type of that member, and initializers of its fields, or NO_FIELDS. A NULL string is sent as empty. */
#define REQUEST(member, type, ...) REQUEST_WITH(member, (&(Clusterd__Wire__##type){__VA_ARGS__}))
#define NO_FIELDS .base.descriptor = NULL
/* The same for a body that exists. */
#define REQUEST_WITH(member, body) request_complete(&(Clusterd__Wire__Request){.member = (body)}, #member)
#define QUERY(text, values, count) \
	REQUEST(query, Query, .sql = unconst(text), .parameters = unconst(values), .n_parameters = (count))
/* A query from its text and then its parameters: SQL(JOB_OF_NAME, name). */
#define SQL(...)             \
	request_split_words( \
		QUERY(NULL, ((const char *[]){__VA_ARGS__}), sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *)))
#define VOLUME_ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name

/* These are for the macros. */
Clusterd__Wire__Request *request_split_words(Clusterd__Wire__Request *request);
Clusterd__Wire__Request *request_complete(Clusterd__Wire__Request *request, const char *member);

/* The fields of messages are not const, although sending does not change them. */
static inline void *unconst(const void *pointer)
{
	return (void *)(uintptr_t)pointer;
}

#endif
