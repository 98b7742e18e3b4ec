/* now() and W@latest depend on the world outside the instance. Each opens a timer that is due at once, and gets the
 * time or the version as its result. That is recorded like the result of any call, so a replay finds the same. */
#include "workflow/engine/timers.h"

#include "base/memory.h"
#include "workflow/engine/state.h"
#include "workflow/definitions/latest.h"

#include <assert.h>

struct text *instance_timer_result(const struct instance *instance, uint32_t ref, msec called_ms)
{
	const struct task *task = calls_find(instance, ref);
	const struct term *term = task->term;
	if (term->kind == TERM_SLEEP && term->index != SLEEP_CLOCK)
		return text_create(SLICE("null"));
	struct buffer number = BUFFER_EMPTY;
	if (term->kind == TERM_SLEEP)
		buffer_append_decimal(&number, called_ms);
	else
		buffer_append_decimal(
			&number,
			latest_version(instance->workflow, task->frame->program->callees[term->index])->version);
	struct text *result = text_create(buffer_slice(&number));
	buffer_finish(&number);
	return result;
}

bool instance_timer_is_clock(const struct instance *instance, uint32_t ref)
{
	const struct term *term = calls_find(instance, ref)->term;
	return term->kind == TERM_SLEEP && term->index == SLEEP_CLOCK;
}

const struct definition *timers_adopt(struct instance *instance, const struct definition *called, uint32_t version)
{
	const struct definition *found = called;
	while (found != NULL && found->version != version)
		found = found->newer;
	assert(found != NULL);
	bool known = found == called;
	for (size_t i = 0; i < instance->adopted_count && !known; i++)
		known = instance->adopted[i] == found;
	if (!known) {
		mem_grow(instance->adopted, instance->adopted_capacity, instance->adopted_count + 1);
		instance->adopted[instance->adopted_count++] = found;
	}
	return found;
}
