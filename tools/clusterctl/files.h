/* The files of workflows on the command line. Unless stated otherwise, the functions return 0, or an ERR_ code with the
 * error in the context. */
#ifndef CLUSTERCTL_FILES_H
#define CLUSTERCTL_FILES_H

#include "command.h"
#include "executor/files/transfer.h"
#include "executor/images/outline.h"

/* files.c */

/* Opens a regular file. Returns its descriptor, or an ERR_ code. */
int open_regular_file(const char *path, uint64_t *ret_size, struct error *error);
/* Computes the hash of an open file whose `size` is set, and uploads it unless `only_hash` is set. */
int upload_open_file(struct context *context, int descriptor, const char *path, bool only_hash, struct file_id *file);
/* The same for the bytes from `start` on. */
int upload_range(struct context *context, int descriptor, const char *path, uint64_t start, bool only_hash,
                 struct file_id *file);
/* The same for the program of `submit`. */
int upload_program(struct context *context, int descriptor, const char *path, struct file_id *file);
int upload_file(struct context *context, const char *path, bool only_hash, struct file_id *ret_file);
bool cluster_has_file(struct context *context, const char *hash);
/* Writes the content to a descriptor and verifies it. `name` is for messages. */
int download_into(struct context *context, const char *hash, int descriptor, const char *name);
/* The same for a path, at which the file appears only when it is complete. */
int download_file(struct context *context, const char *hash, const char *path, mode_t mode);
int make_directories(const char *path, struct error *error);

/* image_upload.c */

/* As upload_file for the archive of an image. It may be divided: `ret_file` is then its outline, and `ret_outline` has
 * the parts. `path` may also be an outline from the cluster. */
int upload_image(struct context *context, const char *path, bool only_hash, struct file_id *ret_file,
                 struct outline *ret_outline);
/* The same for an archive that the cluster cannot have as a whole, which is therefore read only once. */
int upload_new_image(struct context *context, const char *path, struct file_id *ret_file);

/* file_arguments.c */

/* Where the arguments and the result of a definition have Files; the shapes are in the arena, and empty if there are
 * none or the definition does not exist. Version 0 is the newest. */
int ask_file_shapes(struct context *context, const char *name, uint32_t version, struct arena *arena,
                    struct slice *ret_arguments, struct slice *ret_result);
/* Uploads the files that the arguments of a workflow or job name by their paths, and replaces the paths by File values
 * in `words`, or in the object of arguments `json` if that is not NULL. The new texts are in the arena. */
int upload_arguments(struct context *context, const char *name, uint32_t version, struct arena *arena, char ***words,
                     size_t count, struct slice *json);
/* Does the same for a start. Words beyond the last parameter join it if it is a list of files. */
int upload_start_arguments(struct context *context, Clusterd__Wire__Start *start, struct slice *json);
/* The same for a job, whose only word may be an object with all its arguments. */
int upload_job_arguments(struct context *context, const char *name, uint32_t version, struct arena *arena,
                         char ***words, size_t count);

/* file_results.c */

/* Sends InspectProcess with `files`, and returns an ERR_ code. The JSON is in the arena, and may be empty. */
int try_describe(struct context *context, Clusterd__Wire__InspectProcess *what, struct arena *arena,
                 struct slice *ret_json);
/* Whether the word for a File or Directory parameter is a plain path, as it is even if it looks like a number. */
bool word_is_path(struct slice word);
/* Refuses options for the download that would have no effect. Returns an exit code. */
int check_result_options(const struct arguments *arguments, bool waits);
/* Replaces a result that an SDK has moved to a stored file with the content of that file. An encrypted result stays. */
int decode_result(struct context *context, struct slice *result, bool *ret_is_encrypted);
/* As await_end, and downloads the files of the result for --output-dir and --output-tree. Returns an exit code. */
int await_end_with_files(struct context *context, uint64_t id, const struct arguments *arguments);

/* backup_files.c */

/* Downloads the files that the saved backup refers to into BACKUP.files, or else warns that it lacks them. */
int save_backup_files(struct context *context, const char *backup, bool include);
/* Copies BACKUP.files into the store of a restored data directory, and warns about missing files. */
int restore_backup_files(const char *backup, const char *data_dir, struct error *error);
/* How many of the stored files that the backup refers to are not in the data directory. */
size_t count_missing_files(const char *backup, const char *data_dir);

/* worker_files.c: the store of `worker run`. Transfers use blocking requests, so they wait for the main loop. */

struct worker_files {
	struct context *context;
	struct transfer **waiting;
	size_t count;
	size_t capacity;
	bool any; /* for client_await */
};

void worker_files_start(void *context, struct transfer *take_transfer); /* of a file_store */
void worker_files_run(struct worker_files *files);                      /* carries out those that wait */
void worker_files_finish(struct worker_files *files);

/* Later uploads no longer keep the earlier ones from expiring. A command that makes many writes calls this for each. */
void forget_uploads(void);
/* Lifts the default time limit if the text refers to a stored file, because its write waits for the copies. Warns if
 * it is a File value that no node has. */
void allow_time_for_files(struct context *context, struct slice text);

#endif
