/* Applies the settings of a `with` to a process. The process is chosen when the call is made (`@latest`, or a retry with
 * newer versions), so the replaced members are copied one by one. The other settings say what the process is, and a
 * variant changes those. */
#include "workflow/definitions/overrides.h"

#include <stddef.h>

/* The members from `first` to `last` of struct process_settings. */
/* NOLINTBEGIN(bugprone-sizeof-expression): a member may be a pointer */
#define MEMBERS(first, last)                      \
	offsetof(struct process_settings, first), \
		offsetof(struct process_settings, last) + sizeof((struct process_settings *)NULL)->last

static const struct {
	const char *name;
	size_t begin;
	size_t end;
} replaceable[] = {
	{"timeout", MEMBERS(timeout, has_timeout)},
	{"start_timeout", MEMBERS(start_timeout, start_timeout)},
	{"heartbeat", MEMBERS(heartbeat, heartbeat)},
	{"retries", MEMBERS(retries, retries)},
	{"backoff", MEMBERS(backoff, backoff)},
	{"backoff_max", MEMBERS(backoff_max, backoff_max)},
	{"env", MEMBERS(env, env_count)},
	{"on", MEMBERS(on, on_count)},
	{"jitter", MEMBERS(jitter, jitter)},
	{"cpu", MEMBERS(cpu, cpu_expression)},
	{"memory", MEMBERS(memory_expression, memory_count)},
	{"gpus", MEMBERS(gpus, gpus)},
	{"resources", MEMBERS(resources, resources)},
	{"partition", MEMBERS(partition, partition)},
};
/* NOLINTEND(bugprone-sizeof-expression) */

#define REPLACEABLE_COUNT (sizeof replaceable / sizeof replaceable[0])

uint32_t overrides_bit(struct slice name)
{
	for (size_t i = 0; i < REPLACEABLE_COUNT; i++)
		if (slice_is(name, replaceable[i].name))
			return 1u << i;
	return 0;
}

void overrides_apply(const struct overrides *overrides, struct process_settings *settings)
{
	for (size_t i = 0; i < REPLACEABLE_COUNT; i++) {
		size_t begin = replaceable[i].begin;
		if ((overrides->given & 1u << i) != 0)
			memcpy((char *)settings + begin, (const char *)&overrides->settings + begin,
			       replaceable[i].end - begin);
	}
	if (overrides->lowers_trust)
		settings->isolation.registrar = REGISTRAR_WRITER;
	if (settings->backoff_max >= settings->backoff)
		return;
	if ((overrides->given & overrides_bit(SLICE("backoff_max"))) != 0)
		settings->backoff = settings->backoff_max;
	else
		settings->backoff_max = settings->backoff;
}
