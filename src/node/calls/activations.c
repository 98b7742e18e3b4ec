/* What the leader does with the results of a workflow that is a function in a worker before it proposes them. The state
 * machine checks an answer's JSON and its contents, because only it knows which operations the instance has by then. */
#include "node/calls/internal.h"

#include "base/json.h"
#include "workflow/code/answer.h"

#include <assert.h>

#define EXCEPTION_METADATA_MAX (112u << 10) /* with details, a cause, and every byte of the traceback escaped */

static bool is_object(const struct text *json)
{
	return json != NULL && json_check(text_slice(json), NULL) == 0 && json_kind(text_slice(json)) == JSON_OBJECT;
}

struct text *activation_input_queuing_runs(const struct call *call)
{
	struct slice args = text_slice(call->args);
	assert(args.size > 2 && memcmp(args.data + args.size - 2, "}}", 2) == 0);
	return text_join((const struct slice[]){{args.data, args.size - 2}, SLICE(",\"queue_runs\":true}}")}, 2);
}

void activation_add_answer(struct node *node, const struct call *call, struct call_id id, struct text *answer,
                           struct text *metadata)
{
	struct returned returned = {.ref = id.ref, .attempt = id.attempt, .outcome = OUTCOME_RETURNED};
	struct error error = {0};
	if (answer->size > ANSWER_SIZE_MAX)
		error_set(&error, ERR_LIMIT, "a worker's answer has %u bytes; at most %u are allowed", answer->size,
		          ANSWER_SIZE_MAX);
	else if (!builds_describe_answer(node, metadata, &returned.metadata))
		error_set(&error, ERR_CLOSED, "the task that answered has ended");
	if (error.code != 0) {
		returned.outcome = OUTCOME_FAILED;
		returned.cause = error.code == ERR_CLOSED ? CAUSE_ERROR : CAUSE_LIMIT;
		returned.value = text_create(slice_of(error.text));
		sequencer_add(node->calls->sequencer, id.instance, &returned);
	} else {
		returned.value = text_hold(answer);
		files_add_result(node, call, &returned);
	}
}

struct text *exception_metadata(const struct call *call, struct text *metadata)
{
	bool wanted = is_object(metadata) && metadata->size <= EXCEPTION_METADATA_MAX &&
	              (call->owner->code != NULL || code_error_retry_after(text_slice(metadata)) >= 0);
	return wanted ? text_hold(metadata) : NULL;
}
