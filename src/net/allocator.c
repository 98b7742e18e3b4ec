/* See allocator.h. */
#include "net/allocator.h"

#include "base/memory.h"

#include <event2/event.h>

void allocator_serve_libevent(void)
{
	event_set_mem_functions(mem_alloc, mem_resize, mem_free);
}
