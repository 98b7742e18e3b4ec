/* IPv4 addresses and ranges as numbers in host byte order. */
#ifndef CLUSTERD_OVERLAY_IPV4_H
#define CLUSTERD_OVERLAY_IPV4_H

#include "base/slice.h"

#include <stdint.h>

#define IPV4(a, b, c, d) ((uint32_t)(a) << 24 | (uint32_t)(b) << 16 | (uint32_t)(c) << 8 | (uint32_t)(d))
#define IPV4_LOOPBACK IPV4(127, 0, 0, 1)

/* For printf. */
#define IPV4_FORMAT "%u.%u.%u.%u"
#define IPV4_ARGS(address) (address) >> 24, (address) >> 16 & 255U, (address) >> 8 & 255U, 255U & (address)

struct ipv4_range {
	uint32_t first;
	uint32_t prefix; /* its length in bits, up to 32 */
};

/* These accept only decimal numbers without leading zeros. A range must start at its first address. */
bool ipv4_parse(struct slice text, uint32_t *ret_address);
bool ipv4_range_parse(struct slice text, struct ipv4_range *ret_range);

uint32_t ipv4_range_last(struct ipv4_range range);
bool ipv4_range_has(struct ipv4_range range, uint32_t address);
bool ipv4_ranges_overlap(struct ipv4_range left, struct ipv4_range right);

static inline bool ipv4_is_loopback(uint32_t address)
{
	return address >> 24 == 127;
}

#endif
