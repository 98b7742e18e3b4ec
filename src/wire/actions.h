/* Some types of request stand for several actions. Each action has a row, which connects its value on the wire with its value
 * in the log and its name in the audit table. Its role is that of its request, and its first version is in wire.proto. */
#ifndef CLUSTERD_WIRE_ACTIONS_H
#define CLUSTERD_WIRE_ACTIONS_H

#include "base/buffer.h"
#include "proto/wire.pb-c.h"

#define ROLLOUT_ON_WIRE(action) CLUSTERD__WIRE__ROLLOUT_REQUEST__ROLLOUT_REQUEST_##action
#define SCHEDULE_ON_WIRE(action) CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_##action

struct request_action {
	uint32_t request;          /* This is the number of the request's field in Request.body. */
	uint32_t value;            /* This is the value on the wire. */
	uint32_t logged;           /* This is the action of the command that the leader proposes, if it proposes one. */
	const char *audit;         /* The action is not audited if this is NULL. */
	const char *scopes_cannot; /* If scoped tokens are refused, then this completes "a scoped token cannot". */
};

/* These return NULL if the type has no such action, or no actions at all. */
const struct request_action *request_action_find(uint32_t request, uint32_t value);
const struct request_action *request_action_of(const Clusterd__Wire__Request *request);

/* These append a list such as "a, b or c". The first names all actions on instances, and the second those of Control. */
void list_instance_actions(struct buffer *out);
void list_control_actions(struct buffer *out);

#endif
