/* An import gives a shared volume the content of an archive from a client, in three steps:
 *
 *   1. The daemon unpacks the archive beside the volume, and seals it. Such an upload has no effect yet.
 *   2. The daemon activates the upload when a task that names it is about to start.
 *   3. The next task that starts with the volume moves the files in, which uses the upload up. So a task of an older
 *      version does not bring older files back. If this step is interrupted, the next task continues it.
 *
 * A record lists what an import contained. Only files that differ from the previous record are moved in. Without `sync`,
 * the files that the client has removed are removed too, and the upload is discarded if tasks have changed the volume.
 * Without a previous record nothing shows who has changed a file, so `sync` then only adds what the volume lacks.
 *
 * No file is destroyed. What an import displaces goes to COPY-removed and COPY-replaced beside the volume. These are
 * outdated copies, which the `volume` commands list, export and delete.
 *
 * These functions block. `volume` is the path of the volume's directory. */
#ifndef CLUSTERD_PROCESS_VOLUME_IMPORT_H
#define CLUSTERD_PROCESS_VOLUME_IMPORT_H

#include "base/error.h"
#include "base/json_writer.h"
#include "base/slice.h"

#include <stdbool.h>

/* These three are appended to the volume's path. */
#define IMPORT_UPLOAD ".upload-" /* a directory; the import's name follows */
#define IMPORT_ACTIVE ".active"  /* the same, after step 2 */
#define IMPORT_APPLIED ".import" /* the record of the last import */
#define IMPORT_CONTENT "content" /* in an upload */
#define IMPORT_NAME_SIZE 64
#define IMPORT_COPIES_KEPT 10 /* of replaced files, for each volume; a project keeps as many revisions */

enum import_state { IMPORT_ABSENT, IMPORT_ACTIVATED, IMPORT_UPLOADED, IMPORT_UPLOADED_SYNC };

char *volume_import_path(const char *volume, struct slice name); /* of an upload; the caller frees it */
/* Removes devices and the setuid and setgid bits of files from `upload`, and writes its record. ERR_IO. */
int volume_import_seal(const char *upload, const char *name, bool sync, struct error *error);
enum import_state volume_import_find(const char *volume, struct slice name);
/* It has no effect while another upload is active. */
void volume_import_activate(const char *volume, struct slice name);
/* Applies the active upload, if there is one. Returns 1 if the volume has ever had an import, 0 if not, or ERR_IO. */
int volume_import_apply(const char *volume, struct error *error);
/* Writes the members "displaced", a text that names the files which the upload will displace, and "copy". ERR_IO. */
int volume_import_preview(const char *volume, struct slice name, struct json_writer *json, struct error *error);
/* Moves the files of a copy back, and writes the same members for what they displace. ERR_NOT_FOUND, ERR_IO. */
int volume_import_put_back(const char *volume, const char *copy, struct json_writer *json, struct error *error);
void volume_import_applied(const char *volume, char ret_name[IMPORT_NAME_SIZE]); /* "": there was none */
/* Returns 1 if a file or link differs from the record in its name, mode or content, 0 if none does, or ERR_IO. Owners do
 * not count, because entry points change them. Nor do directories and new empty files, because mounts create them. */
int volume_import_changed(const char *volume, struct error *error);

#endif
