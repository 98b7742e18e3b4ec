/* Writes the definitions that call a webhook and a heartbeat URL with curl. */
#ifndef CLUSTERD_APPS_NOTICES_H
#define CLUSTERD_APPS_NOTICES_H

#include "base/buffer.h"

#define WEBHOOK_WORKFLOW "ClusterdNotice"

void notices_write_webhook(const char *secret, bool as_text, struct buffer *out);
void notices_write_heartbeat(const char *name, const char *secret, const char *schedule, struct buffer *out);

#endif
