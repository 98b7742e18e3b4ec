/* See command_problems.h. */
#include "wire/commands/command_problems.h"

#include "base/json.h"
#include "base/utf8.h"
#include "wire/bytes.h"

void command_problems_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	Clusterd__Log__Problems *message = entry->problems = arena_alloc(arena, sizeof *message);
	clusterd__log__problems__init(message);
	message->workflow = to_bytes(command->problems.workflow);
	message->args = to_bytes(command->problems.args);
	message->acknowledged_until_ms = command->problems.acknowledged_until_ms;
	message->n_rows = command->problems.count;
	message->rows = arena_alloc(arena, message->n_rows * sizeof *message->rows);
	for (size_t i = 0; i < message->n_rows; i++) {
		const struct problem_row *from = &command->problems.rows[i];
		Clusterd__Log__ProblemRow *to = message->rows[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__problem_row__init(to);
		to->kind = to_bytes(from->kind);
		to->subject = to_bytes(from->subject);
		to->severity = to_bytes(from->severity);
		to->cause = to_bytes(from->cause);
		to->remedy = to_bytes(from->remedy);
		to->since_ms = from->since_ms;
		to->instance = from->instance;
		to->job = from->job;
		to->ended_ms = from->ended_ms;
		to->announced = from->announced;
		to->deleted = from->deleted;
	}
}

static bool is_valid(const struct problem_row *row)
{
	const struct slice texts[] = {row->kind, row->subject, row->severity, row->cause, row->remedy};
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
		if (texts[i].size > PROBLEM_TEXT_MAX || !utf8_is_text(texts[i]))
			return false;
	}
	return row->kind.size != 0;
}

int command_problems_decode(const Clusterd__Log__Problems *message, struct arena *arena, struct command *command,
                            struct error *error)
{
	struct problem_row *rows = arena_alloc(arena, message->n_rows * sizeof *rows);
	for (size_t i = 0; i < message->n_rows; i++) {
		const Clusterd__Log__ProblemRow *from = message->rows[i];
		rows[i] = (struct problem_row){
			.kind = to_slice(from->kind),
			.subject = to_slice(from->subject),
			.severity = to_slice(from->severity),
			.cause = to_slice(from->cause),
			.remedy = to_slice(from->remedy),
			.since_ms = from->since_ms,
			.instance = from->instance,
			.job = from->job,
			.ended_ms = from->ended_ms,
			.announced = from->announced != 0,
			.deleted = from->deleted != 0,
		};
		if (!is_valid(&rows[i]))
			return error_set(error, ERR_CORRUPT, "a log entry has an invalid problem");
	}
	command->kind = COMMAND_PROBLEMS;
	command->problems.rows = rows;
	command->problems.count = message->n_rows;
	command->problems.workflow = to_slice(message->workflow);
	command->problems.args = to_slice(message->args);
	command->problems.acknowledged_until_ms = message->acknowledged_until_ms;
	if (message->acknowledged_until_ms != 0 && message->n_rows != 1)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid acknowledgement");
	if (command->problems.workflow.size != 0 && json_check(command->problems.args, NULL) != 0)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid notice");
	return 0;
}
