/* Collects the writes of a command as parts (records/part.h) of its one request. */
#ifndef CLUSTERCTL_PARTS_H
#define CLUSTERCTL_PARTS_H

#include "command.h"

#include "records/part.h"

/* Sets `context->parts`, so that the following writes are collected. */
void parts_begin(struct context *context);
/* Copies the name and the value. The caller may set further fields of the result. */
Clusterd__Wire__Part *parts_append(struct context *context, enum part_kind kind, enum part_time time, const char *name,
                                   struct slice value);
/* Puts a key, or deletes it if `value` is NULL: as a part after parts_begin, and otherwise now. Returns an exit code. */
int parts_write_key(struct context *context, const char *key, const char *value);
/* As try_ask, with the parts that have been collected. If the request is refused, they remain for the next one. */
int parts_send(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply);

#endif
