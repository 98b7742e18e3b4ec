/* Finds the files that a step has declared with `output`. `outputs` is the JSON of workflow/steps/outputs.h. Steps with and
 * without resources both use this, and then collect the paths like those that a program prints. */
#ifndef CLUSTERD_EXECUTOR_CALLS_OUTPUT_FILES_H
#define CLUSTERD_EXECUTOR_CALLS_OUTPUT_FILES_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/error.h"
#include "base/mask.h"

/* Call this when the directory has all its files, and before the step starts. With `stdout = file`, it creates that
 * file and sets its whole path, in the arena. `outputs` may be empty. It appends to `digests` what
 * output_files_find needs to notice that the step has changed a given file which a pattern matches. */
int output_files_begin(struct slice outputs, const char *directory, struct arena *arena, struct buffer *digests,
                       const char **ret_stdout_path, struct error *error);
/* Returns all outputs of a step as a list of process/open_outputs.h, in the arena. With `reads_result`, the result is
 * read from `result_path`, or from standard output if that is empty. */
struct slice output_files_list(struct slice outputs, bool reads_result, struct slice result_path, struct arena *arena);
/* `value` has the JSON of the step's `result` file, or null. It is replaced by the result with the paths of the outputs.
 * False: an output is missing, and `value` has the message. `mask` may be NULL. The empty buffer `warnings` gets a line
 * for each sign that the result is not what the step's author expects. */
bool output_files_find(struct slice outputs, const char *directory, struct slice digests, struct mask *mask,
                       struct buffer *value, struct buffer *warnings);

#endif
