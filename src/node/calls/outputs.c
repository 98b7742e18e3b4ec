/* Checks the output of a call against its limit and its type, before the leader proposes it. */
#include "base/json.h"
#include "node/calls/internal.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/sent_values.h"

int node_calls_accept(struct node *node, const struct call *call, struct slice value, struct error *error)
{
	uint32_t limit = machine_settings(node->machine)->value_max;
	if (value.size > limit)
		return error_set(error, ERR_LIMIT,
		                 "its output has %zu bytes; at most %u are allowed (setting value_max)", value.size,
		                 limit);
	buffer_clear(&node->scratch);
	int code = json_check(value, error);
	if (code == 0 && call->process->declared && value_is_encoded(machine_version(node->machine), value)) {
		buffer_append_slice(&node->scratch, value);
		return call->owner->workflow->declared ? 0 : error_set(error, ERR_TYPE, "its output " ENCODED_FOR_FLOW);
	}
	if (code == 0)
		code = type_accept_checked(machine_version(node->machine), call->process->result, value, TYPE_OUTPUT,
		                           &node->scratch, error);
	if (code != 0)
		error_prefix(error, "its output is not of the declared type");
	return code != 0 ? ERR_TYPE : 0;
}
