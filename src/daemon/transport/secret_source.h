/* The node's secret file: reads it at the start, and again whenever it changes, so that the secret can be rotated. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_SECRET_SOURCE_H
#define CLUSTERD_DAEMON_TRANSPORT_SECRET_SOURCE_H

#include "daemon/config.h"
#include "net/loop.h"
#include "wire/crypto/secret.h"

struct secret_source;

/* Creates the default file if none is configured. `changed` is called after the keys were replaced. */
int secret_source_open(struct loop *loop, const struct config *config, loop_call *changed, void *context,
                       struct secret_source **ret_source, struct error *error);
void secret_source_close(struct secret_source *source); /* NULL is fine */

/* The same pointer for the life of the source. */
const struct secret *secret_source_secret(const struct secret_source *source);
const char *secret_source_path(const struct secret_source *source);
/* Reads the file now instead of at the next interval. */
void secret_source_check(struct secret_source *source);
/* Appends `,"name":value` for `status`. */
void secret_source_status(const struct secret_source *source, struct buffer *out);

#endif
