/* Turns the output of a task that has ended into its result, or into the text of its failure. */
#include "executor/tasks/allocations_internal.h"
#include "executor/calls/output.h"
#include "process/output_log.h"

#include <inttypes.h>

void task_output_add_line(const char *directory, struct slice line)
{
	struct buffer tail = BUFFER_EMPTY;
	output_log_tail(directory, "stderr", line.size, &tail);
	if (!slice_equal(buffer_slice(&tail), line)) {
		if (tail.size > 0 && tail.data[tail.size - 1] != '\n')
			output_log_append(directory, "stderr", SLICE("\n"));
		output_log_append(directory, "stderr", line);
	}
	buffer_finish(&tail);
}

static int printed_too_much(uint64_t limit, struct error *error)
{
	struct buffer most = BUFFER_EMPTY;
	output_size(&most, limit);
	error_set(error, ERR_LIMIT, "printed more than %s on stdout", buffer_string(&most));
	buffer_finish(&most);
	return ERR_LIMIT;
}

/* All of stdout, or why it is not to be had: what is cut may still look like a result. */
static int read_all(const char *directory, uint64_t limit, struct buffer *out, struct error *error)
{
	uint64_t offset;
	bool at_end = false;
	while (!at_end) {
		size_t before = out->size;
		int code = output_log_read(directory, "stdout", (int64_t)before, SIZE_MAX, out, &offset, &at_end, error);
		if (code != 0)
			return code;
		if (out->size > limit || offset != before) /* or what was first is not kept any more */
			return printed_too_much(limit, error);
		if (!at_end && out->size == before)
			return error_set(error, ERR_IO, "cannot read its output in %s", directory);
	}
	return 0;
}

enum task_outcome task_output_value(const char *directory, enum task_output output, uint64_t output_max,
                                    uint64_t dropped, struct buffer *ret_value)
{
	struct buffer printed = BUFFER_EMPTY;
	struct buffer scratch = BUFFER_EMPTY;
	struct error error = {0};
	struct slice value;
	enum task_outcome outcome = TASK_OUTCOME_FAULT;
	if (output > TASK_OUTPUT_UNIT) {
		buffer_append_string(ret_value, "this node does not support the task's output format");
	} else if (output != TASK_OUTPUT_UNIT && dropped > 0) {
		buffer_format(ret_value, "%" PRIu64 " bytes of its output could not be saved", dropped);
	} else if (output != TASK_OUTPUT_UNIT && read_all(directory, output_max, &printed, &error) != 0) {
		buffer_append_string(ret_value, error.text);
	} else if (output_value((enum stdout_form)(output - TASK_OUTPUT_JSON), buffer_slice(&printed), &scratch, &value,
	                        &error) != 0) {
		buffer_append_string(ret_value, error.text);
	} else {
		buffer_append_slice(ret_value, value);
		outcome = TASK_OUTCOME_VALUE;
	}
	buffer_finish(&printed);
	buffer_finish(&scratch);
	return outcome;
}

/* Replaces the rest of a word that was cut, unless it is long, with an ellipsis. */
static void mark_cut(struct buffer *text)
{
	static const char ellipsis[] = "…";
	size_t start = strlen(ellipsis);
	size_t end = start;
	while (end < text->size / 4 && text->data[end] != ' ' && text->data[end] != '\n')
		end++;
	if (end >= text->size / 4)
		return;
	memcpy(text->data, ellipsis, start);
	memmove(text->data + start, text->data + end, text->size - end);
	text->size -= end - start;
}

void task_output_complaint(const char *directory, int exit_code, size_t size, struct buffer *ret_text)
{
	struct buffer complaints = BUFFER_EMPTY;
	const struct runner_exit how = {.code = exit_code};
	if (output_log_tail(directory, "stderr", size, &complaints))
		mark_cut(&complaints);
	output_exit(ret_text, &how, buffer_slice(&complaints));
	buffer_finish(&complaints);
}
