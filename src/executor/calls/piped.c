#include "executor/calls/piped.h"

#include "base/memory.h"
#include "net/stream.h"
#include "os/log.h"

#include <unistd.h>

#define PIPE_CAPACITY (64 << 10)

/* All that could hold the pipes has been killed when the end is told; but a descriptor can be handed to a stranger. */
#define PIPES_PATIENCE_MS 1000

struct piped {
	struct loop *loop;
	struct child *child;
	struct stream *input; /* NULL: closed */
	struct stream *output;
	struct stream *complaints;
	int complaints_descriptor; /* of that stream */
	struct loop_timer *patience;
	struct buffer complaints_end;
	uint32_t complaints_max;
	struct mask_stream *output_mask; /* NULL: not masked */
	struct mask_stream *complaints_mask;
	struct buffer masked_output;
	const struct piped_handler *handler;
	void *context;
	struct runner_exit how;
	bool exited;
	bool told;
};

static void close_stream(struct stream **stream)
{
	stream_destroy(*stream);
	*stream = NULL;
}

static void flush_masks(struct piped *piped);

static void tell_when_over(struct piped *piped)
{
	if (!piped->exited || piped->output != NULL || piped->complaints != NULL || piped->told)
		return;
	piped->told = true;
	flush_masks(piped);
	piped->handler->ended(piped->context, &piped->how); /* may destroy it */
}

/* ---- From the streams ---- */

static void on_printed(void *context, struct stream *stream, struct buffer *input)
{
	struct piped *piped = context;
	(void)stream;
	if (piped->output_mask != NULL) {
		mask_stream_write(piped->output_mask, buffer_slice(input), &piped->masked_output);
		buffer_consume(input, input->size);
		input = &piped->masked_output;
	}
	piped->handler->printed(piped->context, input);
}

static void keep_complaints(struct piped *piped, struct slice bytes)
{
	struct buffer *end = &piped->complaints_end;
	if (piped->handler->complained != NULL)
		piped->handler->complained(piped->context, bytes);
	buffer_append_slice(end, bytes);
	if (end->size > piped->complaints_max)
		buffer_consume(end, end->size - piped->complaints_max);
}

static void take_complaints(struct piped *piped, struct slice bytes)
{
	struct buffer masked = BUFFER_EMPTY;
	if (piped->complaints_mask != NULL) {
		mask_stream_write(piped->complaints_mask, bytes, &masked);
		bytes = buffer_slice(&masked);
	}
	keep_complaints(piped, bytes);
	buffer_finish(&masked);
}

static void flush_masks(struct piped *piped)
{
	struct buffer rest = BUFFER_EMPTY;
	if (piped->output_mask != NULL) {
		mask_stream_end(piped->output_mask, &piped->masked_output);
		piped->handler->printed(piped->context, &piped->masked_output);
	}
	if (piped->complaints_mask != NULL) {
		mask_stream_end(piped->complaints_mask, &rest);
		keep_complaints(piped, buffer_slice(&rest));
	}
	buffer_finish(&rest);
}

static void on_complained(void *context, struct stream *stream, struct buffer *input)
{
	(void)stream;
	take_complaints(context, buffer_slice(input));
	buffer_consume(input, input->size);
}

void piped_read_complaints(struct piped *piped)
{
	char bytes[PIPE_CAPACITY];
	if (piped->complaints == NULL || piped->complaints_end.size == 0)
		return;
	ssize_t size = read(piped->complaints_descriptor, bytes, sizeof bytes);
	if (size > 0)
		take_complaints(piped, (struct slice){bytes, (size_t)size});
}

static void tell_broken(struct piped *piped)
{
	if (!piped->exited && piped->handler->broken != NULL)
		piped->handler->broken(piped->context);
}

static void on_input_closed(void *context, struct stream *stream, const char *reason)
{
	struct piped *piped = context;
	(void)stream, (void)reason;
	close_stream(&piped->input);
	tell_broken(piped);
}

static void on_output_closed(void *context, struct stream *stream, const char *reason)
{
	struct piped *piped = context;
	(void)stream, (void)reason;
	close_stream(&piped->output);
	tell_broken(piped);
	tell_when_over(piped);
}

static void on_complaints_closed(void *context, struct stream *stream, const char *reason)
{
	struct piped *piped = context;
	(void)stream, (void)reason;
	close_stream(&piped->complaints);
	tell_when_over(piped);
}

static void on_drained(void *context, struct stream *stream)
{
	struct piped *piped = context;
	(void)stream;
	if (piped->handler->drained != NULL)
		piped->handler->drained(piped->context);
}

static void on_nothing(void *context, struct stream *stream, struct buffer *input)
{
	(void)context, (void)stream;
	buffer_consume(input, input->size);
}

static const struct stream_handler input_handler = {on_nothing, on_input_closed, on_drained};
static const struct stream_handler output_handler = {on_printed, on_output_closed, NULL};
static const struct stream_handler complaints_handler = {on_complained, on_complaints_closed, NULL};

/* ---- From the child ---- */

static void on_patience_over(void *context)
{
	struct piped *piped = context;
	close_stream(&piped->output);
	close_stream(&piped->complaints);
	tell_when_over(piped);
}

static void on_exited(void *context, const struct runner_exit *how)
{
	struct piped *piped = context;
	piped->exited = true;
	piped->how = *how;
	if (how->text[0] != '\0' && !how->not_started)
		log_write(LOG_WARNING, "executor", "child %d: %s", child_pid(piped->child), how->text);
	close_stream(&piped->input);
	if (piped->output != NULL || piped->complaints != NULL) {
		piped->patience = loop_timer_create(piped->loop, on_patience_over, piped);
		loop_timer_set(piped->patience, loop_now(piped->loop) + PIPES_PATIENCE_MS);
	}
	tell_when_over(piped);
}

/* ---- The door ---- */

int piped_start(struct loop *loop, struct runners *runners, const struct child_options *options, uint32_t complaints_max,
                const struct piped_handler *handler, void *context, struct piped **ret_piped, struct error *error)
{
	int descriptors[3];
	struct piped *piped = mem_zero(sizeof *piped);
	int result = child_start(runners, options, on_exited, piped, descriptors, &piped->child, error);
	if (result != 0) {
		mem_free(piped);
		return result;
	}
	piped->loop = loop;
	piped->handler = handler;
	piped->context = context;
	piped->complaints_max = complaints_max;
	piped->input = stream_create(loop, descriptors[0], &input_handler, piped);
	piped->output = stream_create(loop, descriptors[1], &output_handler, piped);
	piped->complaints = stream_create(loop, descriptors[2], &complaints_handler, piped);
	piped->complaints_descriptor = descriptors[2];
	*ret_piped = piped;
	return 0;
}

void piped_mask(struct piped *piped, struct mask *mask, bool with_stdout)
{
	if (mask == NULL)
		return;
	piped->complaints_mask = mask_stream_create(mask);
	piped->output_mask = with_stdout ? mask_stream_create(mask) : NULL;
}

int piped_masked_value(const struct piped *piped)
{
	return mask_stream_found(piped->output_mask);
}

void piped_destroy(struct piped *piped)
{
	if (piped == NULL)
		return;
	child_destroy(piped->child);
	loop_timer_destroy(piped->patience);
	stream_destroy(piped->input);
	stream_destroy(piped->output);
	stream_destroy(piped->complaints);
	buffer_finish(&piped->complaints_end);
	mask_stream_destroy(piped->output_mask);
	mask_stream_destroy(piped->complaints_mask);
	buffer_finish(&piped->masked_output);
	mem_free(piped);
}

void piped_write(struct piped *piped, const struct slice *slices, size_t count)
{
	if (piped->input == NULL)
		return;
	stream_write_slices(piped->input, slices, count);
}

void piped_finish(struct piped *piped)
{
	if (piped->input != NULL)
		stream_finish(piped->input);
}

size_t piped_queued(const struct piped *piped)
{
	return piped->input != NULL ? stream_queued(piped->input) : 0;
}

void piped_terminate(struct piped *piped)
{
	child_terminate(piped->child);
}

void piped_kill(struct piped *piped)
{
	child_kill(piped->child);
}

struct slice piped_complaints(const struct piped *piped)
{
	return buffer_slice(&piped->complaints_end);
}
