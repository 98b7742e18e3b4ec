/* Files that travel with a definition, on their way into working directories: fetched once, kept in a directory by
 * hash. */
#ifndef CLUSTERD_EXECUTOR_CALLS_ATTACHMENTS_H
#define CLUSTERD_EXECUTOR_CALLS_ATTACHMENTS_H

#include "base/buffer.h"
#include "base/error.h"
#include "workflow/definitions/definition.h"

struct attachments;

/* executor_handler.fetch */
typedef int attachments_fetch(void *context, struct slice hash, struct buffer *ret_content, struct error *error);

/* `cache` is an empty directory, by its absolute path. */
struct attachments *attachments_create(const char *cache, attachments_fetch *fetch, void *context);
void attachments_destroy(struct attachments *attachments); /* the files stay; NULL is fine */
/* Deletes all cached files, because the cache does not know which are those of a deleted namespace. */
void attachments_clear(struct attachments *attachments);
/* Puts copies (never links: a child may change what it gets) into a fresh working directory. What fetch returns;
 * ERR_IO, ERR_NO_SPACE; ERR_INVALID: a path or hash that no definition may have. */
int attachments_place(struct attachments *attachments, const struct process_file *files, uint32_t count,
                      const char *directory, struct error *error);
/* attachments_place leaves out those whose content is in the store. A transfer puts them into a staging directory, from
 * which attachments_link links them into a working directory. */
bool attachments_are_stored(const struct process_file *files, uint32_t count); /* at least one is */
int attachments_link(const struct process_file *files, uint32_t count, const char *staging, const char *directory,
                     struct error *error);

#endif
