/* Evaluates TERM_OPERATION once its operands are ground. An operation that has no result fails its scope. */
#include "base/memory.h"
#include "workflow/types/normal_text.h"
#include "workflow/types/number.h"
#include "workflow/types/sent_values.h"
#include "workflow/engine/state.h"

/* An operation counts as one more reduction for each 256 bytes that it reads or writes. */
#define OPERATION_WEIGHT 4

static int take_item(struct instance *instance, struct value list, struct value index, struct value *ret_item,
                     struct error *error)
{
	uint32_t count = value_item_count(instance, list);
	int64_t position = 0;
	reduce_weigh(instance, index.size);
	if (!number_to_integer(number_parse(value_slice(index)), &position))
		return error_set(error, ERR_INVALID, "the index is not a 64-bit integer");
	if (position < 0 || position >= count)
		return error_set(error, ERR_INVALID, "index %lld is out of range for a list of %u items",
		                 (long long)position, count);
	*ret_item = value_item(instance, list, (uint32_t)position);
	return 0;
}

static int convert(struct instance *instance, const struct task *task, const struct value *values, struct buffer *out,
                   struct error *error)
{
	const struct program *program = task->frame->program;
	const struct type *type = program->types[number_parse(value_slice(values[1])).integer];
	int code = type_accept_sent(program->version, type, value_slice(values[0]), TYPE_OUTPUT, out, error);
	reduce_weigh(instance, OPERATION_WEIGHT * (values[0].size + out->size));
	if (code == 0 && out->size > instance->limits.value_size)
		return error_set(error, ERR_LIMIT, "the result is larger than %u bytes (setting value_max)",
		                 instance->limits.value_size);
	return code;
}

/* Stops when the operands so far are too large for a result. */
static void normalize(const struct instance *instance, const struct task *task, struct slice *operands, uint32_t count,
                      struct arena *arena)
{
	struct buffer normal = BUFFER_EMPTY;
	size_t size = 0;
	for (uint32_t i = 0; i < count && size <= instance->limits.value_size; i++) {
		if (json_kind(operands[i]) == JSON_STRING)
			continue;
		buffer_clear(&normal);
		normal_text_append(task->frame->program->types[task->term->types + i], operands[i], &normal);
		operands[i] = (struct slice){arena_string(arena, buffer_slice(&normal)), normal.size};
		size += normal.size;
	}
	buffer_finish(&normal);
}

static int compute(struct instance *instance, const struct task *task, const struct value *values, uint32_t count,
                   struct value *ret_result, struct error *error)
{
	enum operation operation = term_operation(task->term);
	struct buffer result = BUFFER_EMPTY;
	int code = 0;
	if (operation == OPERATION_INDEX)
		return take_item(instance, values[0], values[1], ret_result, error);
	if (operation == OPERATION_COUNT) {
		buffer_append_decimal(&result, value_item_count(instance, values[0]));
	} else if (operation == OPERATION_CONVERT) {
		code = convert(instance, task, values, &result, error);
	} else {
		struct arena arena = {0};
		struct slice *operands = mem_array((size_t)count + 1, sizeof *operands);
		size_t size = 0;
		for (uint32_t i = 0; i < count; i++) {
			operands[i] = value_slice(values[i]);
			size += operands[i].size;
		}
		if (operation == OPERATION_FORMAT && !instance->limits.text_keeps_layout)
			normalize(instance, task, operands, count, &arena);
		code = operation_apply(operation, operands, count, instance->limits.value_size, &result, error);
		reduce_weigh(instance, OPERATION_WEIGHT * (size + result.size));
		mem_free(operands);
		arena_finish(&arena);
	}
	if (code == 0)
		*ret_result = value_copy(instance, buffer_slice(&result));
	buffer_finish(&result);
	return code;
}

/* `reason` is a Text or a Failure. */
static void fail_with(struct instance *instance, struct task *task, struct slice reason)
{
	reduce_weigh(instance, OPERATION_WEIGHT * reason.size);
	if (json_kind(reason) == JSON_STRING) {
		struct buffer message = BUFFER_EMPTY;
		json_unquote(&message, reason);
		task_raise(instance, task, "raised", buffer_slice(&message));
		buffer_finish(&message);
		return;
	}
	struct text *failure = text_create(reason);
	task_fail(instance, task, (struct failure){failure, 0});
	text_release(failure);
}

static void fail_by_error(struct instance *instance, struct task *task, const struct error *error)
{
	const struct program *program = task->frame->program;
	struct buffer message = BUFFER_EMPTY;
	buffer_format(&message, "%s in `%.*s`", error->text,
	              SLICE_ARGS(program->names[term_operation_source(task->term)]));
	const char *cause = error->code == ERR_LIMIT ? "limit" : error->code == ERR_TYPE ? "type" : "error";
	task_raise(instance, task, cause, buffer_slice(&message));
	buffer_finish(&message);
	/* Without scopes nothing has depended on the failure, so a retry under a higher limit can go on from here. */
	if (error->code == ERR_LIMIT && !instance->workflow->scoped)
		instance->state = INSTANCE_OVERFLOW;
}

void evaluate_task(struct instance *instance, struct task *task)
{
	enum operation operation = term_operation(task->term);
	uint32_t count = task->term->count;
	struct value *values = mem_array((size_t)count + 1, sizeof *values);
	struct value result = {NULL, 0, 0};
	struct error error;
	uint32_t taken = 0;
	reduce_count(instance);
	while (taken < count && value_json(instance, task_operand(task, taken), &values[taken]) == 0)
		taken++;
	if (taken < count) {
		error_set(&error, ERR_LIMIT,
		          "an operand is larger than %u bytes (setting value_max) or nested too deeply",
		          instance->limits.value_size);
		fail_by_error(instance, task, &error);
	} else if (operation == OPERATION_FAIL) {
		fail_with(instance, task, value_slice(values[0]));
	} else if (compute(instance, task, values, count, &result, &error) != 0) {
		fail_by_error(instance, task, &error);
	}
	while (taken > 0)
		value_release(instance, values[--taken]);
	mem_free(values);
	if (result.block == NULL) {
		if (task->state != TASK_FAILED)
			task->state = TASK_DROPPED;
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		state_discard(instance, task_operand(task, i));
	state_send(instance, frame_channel(task->frame, task->term->subject), result);
	task_destroy(instance, task);
}
