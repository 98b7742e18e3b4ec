/* See spare_memory.h. */
#include "daemon/spare_memory.h"

#include <malloc.h>
#include <sys/resource.h>

#define PERIOD_MS 2000 /* at least */
#define IDLE_PERCENT 2 /* of one processor */
#define FAULTS_MIN 64  /* with fewer, the process has hardly grown */

void spare_memory_review(struct spare_memory *spare, msec now)
{
	struct rusage usage;
	if (now - spare->looked_at < PERIOD_MS || getrusage(RUSAGE_SELF, &usage) != 0)
		return;
	msec cpu = (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 +
	           (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
	if ((cpu - spare->cpu) * 100 <= (now - spare->looked_at) * IDLE_PERCENT &&
	    usage.ru_minflt - spare->faults >= FAULTS_MIN) {
#ifdef __GLIBC__
		malloc_trim(0);
#endif
		spare->faults = usage.ru_minflt;
	}
	spare->looked_at = now;
	spare->cpu = cpu;
}
