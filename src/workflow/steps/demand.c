/* See demand.h. */
#include "workflow/steps/demand.h"

#include "base/duration.h"
#include "base/json.h"
#include "workflow/jobs/job.h"
#include "workflow/steps/command_words.h"
#include "workflow/types/number.h"

/* Without this, 1.1 CPUs would be rounded up to 1101 thousandths, because a double is not exact. */
#define ROUNDING_SLACK 1e-7

struct computed {
	const char *name;
	const struct definition *expression; /* This is NULL for a constant. */
	double scale;                        /* This converts the expression's value to units. */
	uint64_t most;                       /* This counts units. */
};

static int compute(struct computed setting, struct slice args, uint32_t attempt, uint64_t *units, struct error *error)
{
	if (setting.expression == NULL)
		return 0;
	struct arena arena = {0};
	struct buffer all = BUFFER_EMPTY;
	struct slice value;
	args = json_trim(args);
	buffer_append(&all, args.data, args.size - 1);
	buffer_format(&all, "%s\"attempt\":%u}", json_count(args) != 0 ? "," : "", attempt);
	int code = command_evaluate(setting.expression, buffer_slice(&all), WORDS_NORMAL, &arena, &value, error);
	double exact = code == 0 ? number_parse(json_trim(value)).real * setting.scale : 0;
	if (code != 0)
		error_prefix(error, "cannot evaluate `%s`", setting.name);
	else if (exact < 0 || exact > (double)setting.most)
		code = error_set(error, ERR_INVALID, "the expression of `%s` gives %.*s, which is %s", setting.name,
		                 SLICE_ARGS(value), exact < 0 ? "negative" : "more than a step can ask for");
	else
		*units = exact <= 1 ? 1 : (uint64_t)exact + (exact - (double)(uint64_t)exact > ROUNDING_SLACK);
	buffer_finish(&all);
	arena_finish(&arena);
	return code;
}

struct step_demand step_demand_constant(const struct process_settings *settings, uint32_t attempt)
{
	uint64_t memory = settings->memory_count != 0 ? settings->memory[process_memory_index(settings, attempt)] : 0;
	return (struct step_demand){settings->cpu, memory, settings->timeout};
}

int step_demand_of(const struct definition *process, struct slice args, uint32_t attempt, struct step_demand *demand,
                   struct error *error)
{
	const struct process_settings *settings = &process->settings;
	const struct computed all[] = {
		{"cpu", settings->cpu_expression, 1000, JOB_CPU_MAX},
		{"memory", settings->memory_expression, 1.0 / JOB_MEMORY_MIN, JOB_MEMORY_MAX / JOB_MEMORY_MIN},
		{"timeout", settings->timeout_expression, 1, DURATION_MAX_MS},
	};
	uint64_t units[] = {settings->cpu, 0, (uint64_t)settings->timeout};
	struct error unwanted;
	int code = 0;
	for (size_t i = 0; i < sizeof all / sizeof *all && code == 0; i++)
		code = compute(all[i], args, attempt, &units[i], error != NULL ? error : &unwanted);
	*demand = (struct step_demand){(uint32_t)units[0], units[1] * JOB_MEMORY_MIN, (msec)units[2]};
	if (settings->memory_count != 0)
		demand->memory = step_demand_constant(settings, attempt).memory;
	return code;
}
