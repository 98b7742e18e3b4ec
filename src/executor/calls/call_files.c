/* The files of a call: its inputs are placed before a child gets it, and the files of its result are collected
 * afterwards. Meanwhile the call is in the executor's `moving` list, and its timeouts do not run. */
#include "base/memory.h"
#include "executor/calls/call.h"
#include "workflow/types/file_layout.h"
#include "records/namespace.h"

static void enter(struct call *call, struct transfer *transfer)
{
	call->transfer = transfer;
	call->running_in = NULL;
	TAILQ_INSERT_TAIL(&call->executor->moving, call, waiting);
}

static void leave(struct call *call)
{
	struct pool_child *lender = call->lender;
	TAILQ_REMOVE(&call->executor->moving, call, waiting);
	call->transfer = NULL;
	call->lender = NULL;
	if (lender != NULL)
		pool_child_collected(lender);
}

static void on_placed(void *owner, const char *failure, struct slice value)
{
	struct call *call = owner;
	(void)value;
	leave(call);
	if (failure != NULL)
		call_fail_soon(call, failure);
	else if (call->kind == CALL_EXEC)
		exec_placed(call);
	else
		pool_placed(call);
}

static void warn_of_unpaired_inputs(struct call *call)
{
	struct file_layout layout;
	struct buffer line = BUFFER_EMPTY;
	file_layout_init(&layout, call->process->argument_files, text_slice(call->args));
	if (file_layout_warn(&layout, &line)) {
		buffer_append_char(&line, '\n');
		call_log(call, call->process->name, buffer_slice(&line));
	}
	buffer_finish(&line);
	file_layout_finish(&layout);
}

bool call_place_files(struct call *call, const struct process_file *attachments, uint32_t count)
{
	struct arena arena = {0};
	uint32_t input_count = 0;
	struct transfer *transfer = transfer_create(call->directory, on_placed, call);
	struct process_file *inputs = file_values_as_attachments(call->process->argument_files, text_slice(call->args),
	                                                         &arena, &input_count);
	if (input_count > 2)
		warn_of_unpaired_inputs(call);
	/* The child of a pool may be a user whom the daemon does not know, and so cannot give the files of its calls. */
	bool has_owner = isolation_find_owner(&call->executor->options.isolation, &call->process->settings.isolation,
	                                      &(struct isolation_owner){0});
	for (uint32_t i = 0; i < input_count && !has_owner && call->kind != CALL_EXEC; i++)
		inputs[i].mode |= (inputs[i].mode & 0500) >> 3 | (inputs[i].mode & 0500) >> 6;
	transfer->isolated = call->isolated;
	transfer->instance = call->key.instance;
	transfer->ref = call->key.ref;
	transfer_add_attachments(transfer, attachments, count);
	transfer_add_attachments(transfer, inputs, input_count);
	arena_finish(&arena);
	const struct executor_options *options = &call->executor->options;
	transfer = images_start_transfer(options->isolation.images, &call->process->settings.isolation.image,
	                                 call->secrets, transfer, &options->store, POOL_STEPS);
	if (transfer != NULL)
		enter(call, transfer);
	return transfer != NULL;
}

static void on_collected(void *owner, const char *failure, struct slice value)
{
	struct call *call = owner;
	struct text *metadata = call->metadata;
	call->metadata = NULL;
	leave(call);
	if (failure != NULL)
		call_fail(call, false, slice_of(failure));
	else
		call_succeed(call, value, text_slice(metadata));
	text_release(metadata);
	mem_free(call);
}

bool call_collect_files(struct call *call, struct slice shape, struct slice value, struct slice metadata,
                        const char *child_directory)
{
	if (shape.size == 0)
		return false;
	bool pooled = child_directory != NULL;
	struct transfer *transfer = transfer_create(pooled ? child_directory : call->directory, on_collected, call);
	transfer->isolated = call->isolated;
	transfer->only_paths = name_prefix(call->process->name).size != 0;
	transfer_add_results(transfer, shape, value, pooled && !call->isolated ? call->directory : NULL, !pooled);
	transfer = transfer_start(transfer, &call->executor->options.store);
	if (transfer == NULL)
		return false;
	call->metadata = text_create(metadata);
	enter(call, transfer);
	return true;
}

void call_drop_moving(struct call *call)
{
	transfer_cancel(call->transfer);
	leave(call);
	text_release(call->metadata);
	call_forget(call);
	mem_free(call);
}
