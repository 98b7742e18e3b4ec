/* See only_selected.h. */
#include "node/cluster/only_selected.h"

#include "base/json.h"
#include "node/cluster/internal.h"

bool only_selected_in(const char *tags)
{
	struct slice object = json_trim(slice_of(tags));
	struct slice value;
	return json_check(object, NULL) == 0 && json_kind(object) == JSON_OBJECT &&
	       json_member(object, SLICE(TAG_ONLY_SELECTED), &value);
}

bool only_selected_member(const struct gossip_member *member)
{
	struct slice value;
	return gossip_value(member, GOSSIP_KEY_TAG TAG_ONLY_SELECTED, &value);
}
