/* The factor by which tests multiply each deadline whose expiry is a failure. */
#ifndef TESTS_SLOWNESS_H
#define TESTS_SLOWNESS_H

#include <stdint.h>
#include <stdlib.h>

static inline uint16_t slowness(void)
{
	const char *factor = getenv("CLUSTERD_TEST_SLOWNESS");
	return factor != NULL && *factor != '\0' ? (uint16_t)strtoul(factor, NULL, 10) : 1;
}

#endif
