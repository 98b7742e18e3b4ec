/* Reads the files that a command line names, where "-" is standard input. base/text_file.h has the rule for encodings.
 * Each function fills an empty buffer, and returns 0 or an ERR_ code. */
#ifndef CLUSTERCTL_INPUT_H
#define CLUSTERCTL_INPUT_H

#include "base/buffer.h"
#include "base/error.h"

#include <stdio.h>
#include <sys/stat.h>

/* The bytes as they are. */
int read_stream(FILE *file, const char *name, size_t limit, struct buffer *out, struct error *error);
int read_file_or_stdin(const char *path, size_t limit, struct buffer *out, struct error *error);
/* As UTF-8. A byte order mark stays, because the cluster stores a source as it was written. */
int read_source_file(const char *path, size_t limit, struct buffer *out, struct error *error);
/* As UTF-8 without a byte order mark. */
int read_text_file(const char *path, size_t limit, struct buffer *out, struct error *error);
/* A JSON value, which it checks. */
int read_json(const char *path, struct buffer *out, struct error *error);
/* JSON on the command line: the word itself, or for "-", standard input on one line. */
int read_json_word(const char *word, struct buffer *out, struct error *error);

/* The command remembers which files it has read or uploaded, so that a download cannot destroy one of them. */
void remember_input(const char *path);
bool is_remembered_input(const struct stat *status);

#endif
