/* Writes what HTTP workers log, and their tracebacks, to the step logs of this node. From there on they are read, bounded
 * and expired like the output of a step that the node ran itself. */
#include "http/workers.h"
#include "workflow/code/answer.h"

#define OPEN_LOGS_MAX 256 /* Each has a file descriptor. Further ones are closed after each write. */

static void close_log(struct http *http, struct worker_log *log)
{
	if (log->open == NULL)
		return;
	http->options.logs.close(log->open, log->failed);
	http->open_logs--;
	log->open = NULL;
}

void worker_log_write(struct http *http, struct worker_log *log, const struct call_name *call, uint32_t ref,
                      struct slice text)
{
	const struct http_step_logs *logs = &http->options.logs;
	bool in_activation = (call->ref & ACTIVATION_REF_BIT) != 0;
	if (logs->open == NULL || text.size == 0)
		return;
	if (in_activation && ref != log->ref) {
		close_log(http, log);
		log->failed = false;
	}
	if (log->open == NULL) {
		log->ref = in_activation ? ref : (uint32_t)call->ref;
		log->open = logs->open(logs->context, call->instance, log->ref,
		                       in_activation ? 1 : (uint32_t)(call->attempt & ATTEMPT_NUMBER_MASK),
		                       log->process != NULL ? log->process : "worker");
		http->open_logs++;
	}
	logs->write(log->open, text);
	if (http->open_logs > OPEN_LOGS_MAX)
		close_log(http, log);
}

void worker_log_failure(struct http *http, struct worker_log *log, const struct call_name *call, uint32_t ref,
                        struct slice traceback)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_append_slice(&text, traceback);
	if (text.size != 0 && text.data[text.size - 1] != '\n')
		buffer_append_char(&text, '\n');
	worker_log_write(http, log, call, ref, buffer_slice(&text));
	log->failed = true;
	buffer_finish(&text);
}

void worker_log_answer(struct http *http, struct worker_log *log, const struct call_name *call, struct slice answer)
{
	struct arena arena = {0};
	struct json_iterator commands;
	struct slice list;
	struct slice key;
	struct slice json;
	if ((call->ref & ACTIVATION_REF_BIT) == 0 || memmem(answer.data, answer.size, "\"traceback\"", 11) == NULL ||
	    json_kind(answer) != JSON_OBJECT || !json_member(answer, SLICE("commands"), &list) ||
	    json_kind(list) != JSON_ARRAY)
		return;
	json_iterate(&commands, list);
	for (int i = 0; i < ANSWER_COMMANDS_MAX && json_next(&commands, &key, &json); i++) {
		struct code_command command;
		struct error ignored;
		if (answer_read_command(&arena, json, &command, &ignored) == 0 && command.error.traceback.size != 0)
			worker_log_failure(http, log, call, command.ref, command.error.traceback);
	}
	arena_finish(&arena);
}

void worker_log_end(struct http *http, struct worker_log *log, const struct call_name *call, struct ended_logs *ended)
{
	size_t at = ended->next++ % ENDED_LOGS_KEPT;
	close_log(http, log);
	mem_free(ended->logs[at].process);
	ended->logs[at] = *log;
	ended->calls[at] = *call;
}

void ended_logs_write(struct http *http, struct ended_logs *ended, const struct call_name *call, uint32_t ref,
                      struct slice text)
{
	for (size_t i = 0; i < ENDED_LOGS_KEPT && i < ended->next; i++) {
		if (memcmp(&ended->calls[i], call, CALL_KEY_SIZE) != 0)
			continue;
		worker_log_write(http, &ended->logs[i], call, ref, text);
		close_log(http, &ended->logs[i]);
		return;
	}
}

void ended_logs_finish(struct ended_logs *ended)
{
	for (size_t i = 0; i < ENDED_LOGS_KEPT; i++)
		mem_free(ended->logs[i].process);
}
