/* See scaling.h. */
#include "coordinator/scaling.h"

#include <assert.h>

/* Until a task polls, its concurrency is unknown, and so is whether the build can start at all. */
static uint64_t tasks_needed(const struct scaling_load *load)
{
	uint64_t calls = load->running + load->waiting;
	if (calls == 0)
		return 0;
	if (load->ready == 0 || load->slots == 0)
		return load->tasks > 0 ? load->tasks : 1;
	uint64_t needed = (calls * load->ready + load->slots - 1) / load->slots;
	bool may_grow = load->waiting > 0 && !load->crashing;
	return needed > load->tasks && !may_grow ? load->tasks : needed;
}

/* The number of tasks that are needed besides the retiring ones. */
static uint64_t others_needed(const struct scaling_load *load)
{
	struct scaling_load others = *load;
	assert(load->retiring <= load->ready);
	others.ready -= load->retiring;
	others.tasks = load->tasks > load->retiring ? load->tasks - load->retiring : 0;
	return tasks_needed(&others);
}

void scaling_add_kind(struct scaling_load *load, struct slot_kind kind)
{
	struct scaling_load part = *load;
	part.slots = kind.slots;
	part.running = kind.running;
	part.waiting = kind.waiting;
	if (others_needed(&part) > others_needed(load))
		*load = part;
}

static uint64_t successors_needed(const struct scaling_policy *policy, const struct scaling_load *load)
{
	uint64_t needed = others_needed(load);
	uint64_t least = policy->min > 0 ? policy->min : 1;
	return needed > least ? needed : least;
}

bool scaling_has_successors(const struct scaling_policy *policy, const struct scaling_load *load)
{
	return load->ready - load->retiring >= successors_needed(policy, load);
}

uint32_t scaling_decide(struct scaling *scaling, const struct scaling_policy *policy, const struct scaling_load *load,
                        msec now)
{
	assert(policy->min <= policy->max);
	uint64_t unbounded = load->retiring > 0 ? load->retiring + successors_needed(policy, load) : tasks_needed(load);
	uint32_t needed = unbounded < policy->min   ? policy->min
	                  : unbounded > policy->max ? policy->max
	                                            : (uint32_t)unbounded;
	uint32_t tasks = load->tasks < policy->max ? load->tasks : policy->max;
	if (needed >= tasks) {
		*scaling = (struct scaling){0};
		return needed;
	}
	if (!scaling->has_surplus)
		*scaling = (struct scaling){.has_surplus = true, .surplus_since = now};
	if (needed > scaling->most_needed)
		scaling->most_needed = needed;
	/* Removing a task forgets its backoff, so the next call would start it again at once. */
	msec wait = load->crashing && policy->backoff_max > policy->idle ? policy->backoff_max : policy->idle;
	if (now - scaling->surplus_since < wait)
		return tasks;
	tasks = scaling->most_needed < tasks ? scaling->most_needed : tasks;
	*scaling = (struct scaling){0};
	return tasks;
}
