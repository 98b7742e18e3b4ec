/* Reads the catalog for others: SQL queries on a few threads, and on another one copies and hashes, which may take long. */
#ifndef CLUSTERD_DAEMON_STORAGE_READER_H
#define CLUSTERD_DAEMON_STORAGE_READER_H

#include "catalog/query.h"
#include "node/node.h"
#include "net/loop.h"

struct reader;

/* How a query or a copy ended; lent for the call. */
struct reader_answer {
	uint64_t connection;
	uint32_t stream;
	int code;
	struct error error;
	struct query_result result; /* of a query */
	const char *copy_path;      /* of a copy: the callee removes the file */
	uint64_t hashed;            /* of a hash: the index that it was asked with; else 0 */
	uint64_t hash;
};

typedef void reader_done(void *context, const struct reader_answer *answer);

int reader_create(struct loop *loop, const char *catalog_path, const char *copy_directory, reader_done *done, void *context,
                  struct reader **ret_reader, struct error *error);
/* Waits for nothing, and nobody is told: what the threads are at ends by itself, or with the process. NULL is fine. */
void reader_destroy(struct reader *reader);
/* The common parts of two pools: the queries that run, and those that run or wait. As many copies can wait. ERR_BUSY. */
#define QUERY_THREADS 4
#define READER_QUEUE_MAX 256
#define READER_TIME_MAX 60000 /* ms; a query that may take longer is stopped then all the same: others wait for it */
int reader_query(struct reader *reader, uint64_t connection, uint32_t stream, const struct node_query *query,
                 struct error *error);
void reader_report_pools(struct reader *reader, struct pool_report *report);
int reader_copy(struct reader *reader, uint64_t connection, uint32_t stream);
/* Of all tables as they are now; `index`, not 0, comes back with it. */
void reader_hash(struct reader *reader, uint64_t index);
/* Nobody wants what it has asked for in this stream (0: in any): that is not begun any more, and a query that runs is ended. */
void reader_closed(struct reader *reader, uint64_t connection, uint32_t stream);

#endif
