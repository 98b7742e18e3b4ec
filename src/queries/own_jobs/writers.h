/* Private to this directory. Each function appends the .flow text for a JSON object of options. The text decides whether
 * a job has changed, so the same options must give the same text as in earlier releases. */
#ifndef CLUSTERD_QUERIES_OWN_JOBS_WRITERS_H
#define CLUSTERD_QUERIES_OWN_JOBS_WRITERS_H

#include "base/buffer.h"
#include "queries/own_jobs.h"

void backups_write_schedule(struct slice options, struct buffer *out);
void backups_write_tool(struct slice options, struct buffer *out);
void backups_write_setup(struct slice options, struct buffer *out);
void ingress_write_jobs(struct slice options, struct buffer *out);
void notices_write_webhook(struct slice options, struct buffer *out);
void notices_write_heartbeat(struct slice options, struct buffer *out);

#endif
