/* Finds out how each node enforces memory limits, and the state of its network, for `node status`. Nodes publish this by
 * gossip, so it is not in the catalog. */
#include "memory_limits.h"

#include "ask.h"

#include "base/json_writer.h"

int memory_limits_of_nodes(struct context *context, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct slice id, value;
	struct slice payload;
	int code = ask_json(context, REQUEST(members, Members, NO_FIELDS), &payload);
	if (code != 0)
		return code;
	json_begin_object(&json, NULL);
	JSON_EACH (member, payload) {
		if (json_member(member, SLICE("id"), &id)) {
			json_write_key(&json, id);
			json_begin_object(&json, NULL);
			if (json_member(member, SLICE("memory_limits"), &value))
				json_write_raw(&json, "memory_limits", value);
			if (json_member(member, SLICE("network"), &value))
				json_write_raw(&json, "network", value);
			json_end_object(&json);
		}
	}
	json_end_object(&json);
	return 0;
}
