/* Parses arbitrary bytes as a worker's answer. A refusal must have a message. An accepted answer must keep the promises
 * on which the state machine relies, and each of its commands must give the same when it is read again alone. */
#include "base/json.h"
#include "base/utf8.h"
#include "records/version.h"
#include "workflow/code/answer.h"

#include <assert.h>

#define FIRST_REF 5

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_text(struct slice text, size_t size_max)
{
	return text.size <= size_max && utf8_is_text(text);
}

static bool is_json(struct slice text)
{
	return text.data != NULL && json_check(text, NULL) == 0;
}

static void check_error(struct code_error error)
{
	assert(is_text(error.message, ERROR_MESSAGE_MAX) && is_text(error.type, ERROR_TYPE_MAX));
	assert(is_text(error.traceback, ERROR_TRACEBACK_MAX));
	assert(error.details.size == 0 || (error.details.size <= ERROR_DETAILS_MAX && is_json(error.details)));
	assert(error.caused_by.size == 0 || (error.caused_by.size <= ERROR_DETAILS_MAX && is_json(error.caused_by)));
}

static void check_command(struct arena *arena, const struct code_command *command)
{
	struct code_command again;
	struct error error;
	assert(command->op < CODE_OP_COUNT && command->name.size > 0 && is_text(command->name, 256));
	assert(is_json(command->value) || (command->op == CODE_RUN && command->value.data == NULL));
	assert(command->op == CODE_START ? utf8_is_text(command->key) : is_json(command->key));
	assert(utf8_is_text(command->queue) && command->ms >= -1 && command->until_ms >= -1);
	assert(command->op != CODE_SLEEP || (command->ms < 0) != (command->until_ms < 0));
	assert(command->op != CODE_SEND || (command->child == 0) != (command->instance == 0));
	assert(command->op != CODE_RUN || (command->value.data != NULL) + command->failed + command->started <= 1);
	check_error(command->error);
	assert(answer_read_command(arena, command->json, &again, &error) == 0);
	assert(again.op == command->op && again.ref == command->ref && slice_equal(again.name, command->name));
}

static void check_answer(struct arena *arena, const struct code_answer *answer)
{
	uint32_t next_ref = FIRST_REF;
	assert(is_text(answer->token, ANSWER_TOKEN_MAX) && is_text(answer->message, ERROR_MESSAGE_MAX));
	assert(answer->count <= (answer->blocked.size == 0 ? ANSWER_COMMANDS_MAX : 0));
	assert(answer->count > 0 || !answer->more);
	for (uint32_t i = 0; i < answer->count; i++) {
		const struct code_command *command = &answer->commands[i];
		check_command(arena, command);
		assert(command->child < next_ref);
		assert(command->op != CODE_CANCEL || (command->ref > 0 && command->ref < next_ref));
		assert(command->op < CODE_RETURN || (i + 1 == answer->count && !answer->more));
		assert(command->op > CODE_CHANGED || command->ref == next_ref);
		next_ref += command->op <= CODE_CHANGED;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena arena = {0};
	struct code_answer answer;
	struct error error = {0};
	struct slice text = {(const char *)data, size};
	bool was_valid = answer_read(&arena, FEATURE_ERROR_DETAILS - 1, text, FIRST_REF, &answer, &error) == 0;
	if (answer_read(&arena, MACHINE_VERSION, text, FIRST_REF, &answer, &error) == 0)
		check_answer(&arena, &answer);
	else
		assert(error.text[0] != '\0' && !was_valid);
	arena_finish(&arena);
	return 0;
}
