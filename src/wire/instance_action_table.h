/* The table of actions on instances. The node, the HTTP API and clusterctl take their parts of a row from here, and so do the
 * messages that list the actions. An action's first version is in wire.proto.
 *
 *	CONTROL(ACTION, name, past participle, (node), (route), (bulk))
 *	OTHER(name, past participle, bulk)
 *
 * A CONTROL row is an action of the request Control. It is CONTROL_ACTION_##ACTION on the wire and CONTROL_##ACTION in the log.
 * An OTHER row has a type of request and a route of its own. The groups are members of these structs:
 *
 *	node    struct request_action in wire/actions.h
 *	route   struct route in http/route.h, beginning with the method, the path below /v1/instances/{id}, the name and the summary
 *	bulk    struct instance_action in queries/instance_actions.h */
#ifndef CLUSTERD_WIRE_INSTANCE_ACTION_TABLE_H
#define CLUSTERD_WIRE_INSTANCE_ACTION_TABLE_H

#define CONTROL_ON_WIRE(action) CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_##action
#define MEMBERS_OF(...) __VA_ARGS__ /* It removes the parentheses of a group. */
#define SKIP_ROW(...)

/* A scoped token could otherwise fill the disk with instances that no setting deletes. */
#define SCOPES_CANNOT_KEEP .scopes_cannot = "change which workflows are kept"

/* clang-format off */
#define INSTANCE_ACTIONS(CONTROL, OTHER) \
	OTHER("retry", "retried", .state = "failed", .reaches_children = true, .request = BODY(RETRY), .fill = fill_retry) \
	OTHER("fork", "forked", .state = "failed", .takes_other_state = true, .only = ONLY_UNFORKED, .request = BODY(FORK), \
	      .fill = fill_fork) \
	OTHER("cancel", "cancelled", .only = ONLY_UNFINISHED | ONLY_UNCANCELLED, .ends = true, .request = BODY(CANCEL)) \
	CONTROL(TERMINATE, "terminate", "terminated", (), \
	        ("POST", "/terminate", "terminateInstance", "Cancel an instance without running its undo steps"), \
	        (.only = ONLY_UNFINISHED, .ends = true)) \
	CONTROL(PAUSE, "pause", "paused", (), ("POST", "/pause", "pauseInstance", "Start no more steps of an instance"), \
	        (.state = "running", .is_independent = true)) \
	CONTROL(RESUME, "resume", "resumed", (), ("POST", "/resume", "resumeInstance", "Resume a paused instance"), \
	        (.state = "paused", .is_independent = true)) \
	OTHER("move", "asked to move", .only = ONLY_UNFINISHED | ONLY_OLD_BUILDS_OR_TASKS, .request = BODY(MOVE_INSTANCE), \
	      .fill = fill_move) \
	OTHER("signal", "signalled", .only = ONLY_UNFINISHED, .request = BODY(SIGNAL), .fill = fill_signal) \
	CONTROL(DELETE, "delete", "deleted", (), ("DELETE", "", "deleteInstance", "Delete a finished instance"), \
	        (.only = ONLY_FINISHED)) \
	CONTROL(RELEASE_FILES, "release", "released", (), \
	        ("POST", "/release", "releaseFiles", "Release the intermediate files of a completed instance"), \
	        (.state = "completed")) \
	CONTROL(KEEP, "keep", "kept", (.audit = "workflow keep", SCOPES_CANNOT_KEEP), \
	        ("POST", "/keep", "keepInstance", "Exempt an instance and its children from retention", \
	         .response = "{warning?:string}"), ()) \
	CONTROL(UNKEEP, "unkeep", "left to retention", (.audit = "workflow keep --undo", SCOPES_CANNOT_KEEP), \
	        ("POST", "/unkeep", "unkeepInstance", "Let retention delete a kept instance again"), ())
/* clang-format on */

#endif
