/* Lets the configuration file have values without quotes, as most such files do: `name = web-1`, `join = [a:9189, b:9189]`. */
#ifndef CLUSTERD_DAEMON_CONFIG_QUOTES_H
#define CLUSTERD_DAEMON_CONFIG_QUOTES_H

#include "base/buffer.h"
#include "lang/diagnostic.h"

/* Appends `text` with its bare values in double quotes and with _ for - in the names of settings. Line numbers stay the same. A line
 * that could mean more than one thing is copied unchanged, so that the parser reports it. */
void config_add_quotes(struct slice text, struct buffer *out);
/* The parser knows nothing of lines. If its first error comes from a line without a value, or with a bare one that was left
 * unchanged, this replaces its errors with one that says so. */
void config_explain_errors(const struct source *source, struct diagnostics *diagnostics);

#endif
