/* The file with a cluster's secret (wire/crypto/secret.h). Who names none has one of his own, which all that he starts on this machine
 * finds: it works together without an option, and nobody else gets in. */
#ifndef CLUSTERD_NET_SECRET_FILE_H
#define CLUSTERD_NET_SECRET_FILE_H

#include "base/buffer.h"
#include "base/error.h"

/* $XDG_CONFIG_HOME/clusterd/secret, else $HOME/.config/clusterd/secret, for mem_free; NULL where neither is known. */
char *secret_file_own(void);
/* Unless it is there: with random bytes, readable for its owner alone, as are the directories that it makes for it. Of several that do so
 * at once, all find the same one then. ERR_IO. */
int secret_file_make(const char *path, struct error *error);
/* Appends what it has, as far as a list of secrets may be long. ERR_DENIED: others may change it, or read it outside a read-only tmpfs;
 * ERR_IO. */
int secret_file_read(const char *path, struct buffer *out, struct error *error);
/* Appends a new random secret, as a line of text. ERR_IO. */
int secret_file_generate(struct buffer *out, struct error *error);
/* Atomically replaces the contents of an existing file, following symbolic links. It keeps its owner, group and mode. ERR_IO. */
int secret_file_replace(const char *path, struct slice contents, struct error *error);
/* Leaves nothing of it in memory, and the buffer empty. */
void secret_file_forget(struct buffer *text);

#endif
