#include "base/path.h"

bool path_stays_inside(struct slice path)
{
	size_t start = 0;
	if (path.size == 0)
		return false;
	for (size_t i = 0; i <= path.size; i++) {
		if (i < path.size && path.data[i] != '/')
			continue;
		struct slice part = {path.data + start, i - start};
		if (part.size == 0 || slice_is(part, ".") || slice_is(part, ".."))
			return false;
		start = i + 1;
	}
	return true;
}
