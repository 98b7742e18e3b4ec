/* A cluster of one node whose work depends only on its input. It runs the real node, state machine and catalog, and
 * decodes and encodes real frames. Its clock is virtual, its log counts what it is given, and programs end at once. */
#ifndef CLUSTERD_BUDGET_SERVER_H
#define CLUSTERD_BUDGET_SERVER_H

#include "base/buffer.h"

#include <stdint.h>

enum { CLIENT_CONNECTION = 1, WORKER_CONNECTION = 2 };

struct server;

/* Totals since the start of the program. */
struct counts {
	uint64_t statements;  /* that SQLite has begun, including triggers */
	uint64_t rows;        /* inserted, updated or deleted */
	uint64_t allocations; /* by clusterd's own code */
	uint64_t log_bytes;
	uint64_t syncs;
	uint64_t programs; /* exec steps and tasks that were started */
};

struct server *server_create(const char *catalog_path);
void server_destroy(struct server *server);
/* Takes the frames in `input`, works until nothing is left to do, and appends the frames of all connections to `output`.
 * Each call is a millisecond later than the last; with nothing to do it waits for the node's next deadline. */
void server_run(struct server *server, struct slice input, struct buffer *output);
/* Commits the catalog, so that rows which wait in memory are counted. */
void server_commit(struct server *server);
struct counts server_counts(const struct server *server);

void fail(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

#endif
