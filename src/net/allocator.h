/* Lets libevent use the calling thread's cache of freed blocks (mem_cache_start). An HTTP request takes some thirty. */
#ifndef CLUSTERD_NET_ALLOCATOR_H
#define CLUSTERD_NET_ALLOCATOR_H

/* Affects the whole process, so a library must not call it. Call it before any thread starts. */
void allocator_serve_libevent(void);

#endif
