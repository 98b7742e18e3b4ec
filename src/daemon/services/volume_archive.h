/* A volume that is being read or written as a tar stream, by the program tar. These functions block. An import is
 * unpacked beside the volume and takes its place only when the whole archive has arrived. */
#ifndef CLUSTERD_DAEMON_SERVICES_VOLUME_ARCHIVE_H
#define CLUSTERD_DAEMON_SERVICES_VOLUME_ARCHIVE_H

#include "base/buffer.h"
#include "base/error.h"

struct volume_archive;

/* With `live`, files may change while they are read. */
int volume_archive_export(const char *path, bool live, struct volume_archive **ret_archive, struct error *error);
/* `staging` is created, on the volume's file system. */
int volume_archive_import(const char *path, const char *staging, struct volume_archive **ret_archive,
                          struct error *error);
/* The same for an upload (process/volume_import.h), of which the archive's sender need not be trusted. */
int volume_archive_upload(const char *path, const char *staging, const char *import, bool sync,
                          struct volume_archive **ret_archive, struct error *error);
/* Moves the piece at `offset`: an export replaces `data` with it, and an import takes it from there. An empty piece
 * ends the stream. After that, or after an error, the archive can only be destroyed. */
int volume_archive_step(struct volume_archive *archive, uint64_t offset, struct buffer *data, struct error *error);
bool volume_archive_imports(const struct volume_archive *archive);
void volume_archive_destroy(struct volume_archive *archive); /* discards an unfinished import; NULL is fine */
/* `volumes` is the path of one, or a pattern. With an `age` in seconds, newer uploads stay. */
void volume_remove_uploads(const char *volumes, const char *suffix, long age);

#endif
