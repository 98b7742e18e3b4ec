/* Reads the list of a record's unreadable fields. */
#include "workflow/types/sent_values.h"

#include "base/json_reader.h"

bool member_lists_unreadable(uint64_t version, struct slice key, struct slice value)
{
	return version >= FEATURE_UNREADABLE_FIELDS && json_key_equal(key, SLICE(UNREADABLE_MEMBER)) &&
	       json_kind(value) == JSON_ARRAY;
}

bool unreadable_list_has(struct slice list, struct slice name)
{
	JSON_EACH (item, list) {
		if (json_kind(item) == JSON_STRING &&
		    json_key_equal((struct slice){item.data + 1, item.size - 2}, name))
			return true;
	}
	return false;
}
