/* What one run of a program has used, together with the processes that it started. */
#ifndef CLUSTERD_RECORDS_PROGRAM_USAGE_H
#define CLUSTERD_RECORDS_PROGRAM_USAGE_H

#include <stdint.h>

struct program_usage {
	uint64_t cpu_ms;      /* user and system time */
	uint64_t peak_memory; /* resident bytes; 0: nothing was measured, and `cpu_ms` means nothing */
};

#endif
