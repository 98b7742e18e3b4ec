/* Hashes the value of a `limit_by` parameter. The limits keep only the hash, because a value can be large. */
#include "coordinator/limit_value.h"

#include "base/json.h"
#include "workflow/code/run_settings.h"
#include "workflow/compiler/operation.h"

#include <stdio.h>

#define HASH_START 0xCBF29CE484222325U

/* FNV-1a, but never 0. */
static uint64_t hash_more(uint64_t hash, struct slice text)
{
	for (size_t i = 0; i < text.size; i++)
		hash = (hash ^ (unsigned char)text.data[i]) * 0x100000001B3U;
	return hash != 0 ? hash : 1;
}

uint64_t limit_hash(uint64_t seed, struct slice text)
{
	return hash_more((HASH_START ^ seed) * 0x9E3779B97F4A7C15U, text);
}

uint64_t limit_value(const struct process_settings *settings, struct slice args)
{
	struct buffer canonical = BUFFER_EMPTY;
	struct slice value;
	if (settings->limit_by.size == 0 || !limit_by_find(settings->limit_by, args, &value))
		return 0;
	operation_canonical(value, &canonical);
	uint64_t hash = hash_more(HASH_START, buffer_slice(&canonical));
	buffer_finish(&canonical);
	return hash;
}

bool run_limits_read(const struct definition *duty, struct slice name, struct slice settings,
                     struct run_limits *ret_limits)
{
	if (duty->duty != DUTY_RUN || !run_settings_limits(settings, &ret_limits->settings))
		return false;
	ret_limits->value = hash_more(HASH_START ^ limit_value(&ret_limits->settings, settings), name);
	snprintf(ret_limits->group, sizeof ret_limits->group, "%.*s/%lld", SLICE_ARGS(duty->name),
	         (long long)ret_limits->settings.rate_period);
	return true;
}
