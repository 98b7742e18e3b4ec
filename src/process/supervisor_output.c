/* Output of a command, on its way from a pipe into files of a bounded size. Whatever the disk says, the pipe is emptied: a command is
 * never held up or ended because of its log. */
#include "process/runner_internal.h"

#include "base/mask.h"
#include "base/memory.h"
#include "process/open_outputs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char chunk[32 << 10]; /* of all outputs: there is one thread */

int output_open(struct output *output, struct output *times, bool standard_error, const struct runner_settings *order)
{
	int pair[2];
	*output = (struct output){.pipe = -1, .file = -1, .log_size = order->log_size, .log_files = order->log_files};
	*times = *output;
	output->name = standard_error ? "stderr" : "stdout";
	output->times = times;
	times->name = standard_error ? "stderr" OUTPUT_TIMES_SUFFIX : "stdout" OUTPUT_TIMES_SUFFIX;
	times->log_size = (order->log_size / 2 / sizeof(struct output_mark) + 1) * sizeof(struct output_mark);
	if (pipe2(pair, O_CLOEXEC) != 0)
		return -1;
	fcntl(pair[0], F_SETFL, O_NONBLOCK);
	output->pipe = pair[0];
	return pair[1];
}

int output_redirect(int take_end, const char *path)
{
	if (path == NULL || take_end < 0)
		return take_end;
	close(take_end);
	return open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | OPEN_OUTPUTS_STDOUT_FLAG);
}

bool output_take(struct output *output)
{
	if (output->pipe < 0)
		return false;
	ssize_t size = read(output->pipe, chunk, sizeof chunk);
	if (size < 0 && errno == EINTR)
		return true;
	if (size < 0 && errno == EAGAIN)
		return false;
	if (size <= 0) {
		close(output->pipe);
		output->pipe = -1;
		return false;
	}
	struct buffer masked = BUFFER_EMPTY;
	struct slice bytes = {chunk, (size_t)size};
	if (output->mask != NULL) {
		mask_stream_write(output->mask, bytes, &masked);
		bytes = buffer_slice(&masked);
	}
	output_keep(output, bytes.data, bytes.size);
	buffer_finish(&masked);
	return true;
}

/* Call it before the mask is replaced. Masking may have changed a step's result, which the daemon must know. */
static void note_masked(struct output *output)
{
	int found = output->masked_names.size != 0 ? mask_stream_found(output->mask) : -1;
	const char *name = output->masked_names.data;
	for (int i = 0; i < found; i++)
		name += strlen(name) + 1;
	int file = found >= 0 ? open(SUPERVISOR_MASKED_VARIABLE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	if (file >= 0) {
		dprintf(file, "%s", name);
		close(file);
	}
	buffer_finish(&output->masked_names);
}

void outputs_mask(struct output *outputs, size_t count, char *const *entries, uint32_t entry_count, const char *token)
{
	note_masked(&outputs[0]);
	for (uint32_t i = 0; i < entry_count; i++)
		buffer_format(&outputs[0].masked_names, "%.*s%c", (int)strcspn(entries[i], "="), entries[i], '\0');
	buffer_append(&outputs[0].masked_names, "CLUSTERD_TOKEN", sizeof "CLUSTERD_TOKEN");
	struct slice *values = mem_array(entry_count + 1, sizeof *values);
	for (uint32_t i = 0; i < entry_count; i++)
		values[i] = slice_of(strchr(entries[i], '=') + 1);
	values[entry_count] = slice_of(token);
	struct mask *mask = mask_create(values, entry_count + (*token != '\0'));
	for (struct output *output = outputs; output < outputs + count; output++) {
		struct buffer freed = BUFFER_EMPTY;
		output->mask = output->mask != NULL ? mask_stream_switch(output->mask, mask, &freed) : mask_stream_create(mask);
		if (freed.size != 0)
			output_keep(output, freed.data, freed.size);
		buffer_finish(&freed);
	}
	mask_release(mask);
	mem_free(values);
}

uint32_t outputs_mask_file(struct output *outputs, size_t count, int file, const char *token)
{
	struct stat status;
	size_t size = fstat(file, &status) == 0 ? (size_t)status.st_size : 0;
	char *text = mem_zero(size + 1);
	char **entries = NULL;
	size_t capacity = 0;
	uint32_t found = 0;
	if (pread(file, text, size, 0) != (ssize_t)size)
		size = 0;
	for (char *entry = text; entry < text + size; entry += strlen(entry) + 1) {
		mem_grow(entries, capacity, found + 1);
		entries[found++] = entry;
	}
	if (found > 0)
		outputs_mask(outputs, count, entries, found, token);
	mem_free(entries);
	mem_free(text);
	return found;
}

void output_end(struct output *output)
{
	struct buffer rest = BUFFER_EMPTY;
	explicit_bzero(chunk, sizeof chunk); /* The runner may go on to another program. */
	if (output->mask == NULL)
		return;
	mask_stream_end(output->mask, &rest);
	output_keep(output, rest.data, rest.size);
	buffer_finish(&rest);
	note_masked(output);
	mask_stream_destroy(output->mask);
	output->mask = NULL;
}
