/* Private: the task in which this program runs. */
#ifndef CLUSTERD_CLIENT_OWN_ALLOCATION_H
#define CLUSTERD_CLIENT_OWN_ALLOCATION_H

#include <stdint.h>
#include <stdlib.h>

/* 0 outside a task. */
static inline uint64_t client_own_allocation(void)
{
	const char *id = getenv("CLUSTERD_ALLOCATION");
	return id != NULL ? strtoull(id, NULL, 10) : 0;
}

#endif
