/* Warnings about values of cluster settings; see setting_text.h. */
#include "coordinator/state/cluster/setting_text.h"

#include "base/duration.h"

#include <inttypes.h>

bool setting_warning(const char *name, const char *value, struct buffer *out)
{
	int64_t ms;
	if (setting_is_duration(name))
		return duration_warn_without_unit(name, slice_of(value), out);
	if (duration_parse(slice_of(value), &ms) != 0)
		return false;
	buffer_format(out,
	              "%s is not a duration, but %s has a unit of time, so it means %" PRId64 "; write a plain number",
	              name, value, ms);
	return true;
}
