/* See setting_options.h. */
#include "setting_options.h"

#include "ask.h"
#include "variable_options.h"

#include "base/duration.h"
#include "base/json.h"
#include "base/memory.h"
#include "records/policy.h"
#include "workflow/jobs/changed_settings.h"
#include "workflow/jobs/job_outcomes.h"
#include "workflow/types/quantity.h"

#include <inttypes.h>
#include <string.h>

bool options_read_count(const char *option, const char *word, uint64_t most, uint64_t *number)
{
	if (word == NULL)
		return true;
	if (!parse_number(word, option, number))
		return false;
	if (*number >= 1 && *number <= most)
		return true;
	fprintf(stderr, "clusterctl: %s must be a number from 1 to %" PRIu64 ", not %s\n", option, most, word);
	return false;
}

/* --- Resources --- */

/* Unlike the language, it accepts ".5". */
static bool read_cpu(const char *word, uint64_t *ret_thousandths)
{
	char *number = mem_format("%s%s", word[0] == '.' ? "0" : "", word);
	bool valid = quantity_decimal(slice_of(number), 1000, JOB_CPU_MAX, true, ret_thousandths);
	mem_free(number);
	return valid;
}

static bool read_resources(const struct arguments *arguments, struct submitted_settings *settings)
{
	const char *cpu = flag_value(arguments, "--cpu");
	const char *memory = flag_value(arguments, "--memory");
	const char *limit = flag_value(arguments, "--time-limit");
	if (cpu != NULL && !read_cpu(cpu, &settings->cpu))
		return FAIL_WITH(false, "--cpu must be a number up to %u, such as 4 or 0.5, not \"%s\"",
		                 JOB_CPU_MAX / 1000, cpu);
	/* A bare number would be bytes, whereas Slurm takes it for megabytes. */
	if (memory != NULL && (!quantity_bytes(slice_of(memory), JOB_MEMORY_MAX, &settings->memory) ||
	                       (settings->memory != 0 && settings->memory < 1 << 20)))
		return FAIL_WITH(false, "--memory must be a size of at least 1M, such as 512M or 8G, not \"%s\"",
		                 memory);
	if (limit != NULL && (duration_parse(slice_of(limit), &settings->timeout) != 0 || settings->timeout <= 0))
		return FAIL_WITH(false, "--time-limit must be a duration such as 90s or 12h, not \"%s\"", limit);
	if (!parse_number(flag_or(arguments, "--gpus", "0"), "--gpus", &settings->gpus))
		return false;
	if (settings->gpus > RESOURCE_IDS_MAX)
		return FAIL_WITH(false, "--gpus must be a number from 0 to %u", RESOURCE_IDS_MAX);
	return options_read_count("--priority", flag_value(arguments, "--priority"), JOB_PRIORITY_MAX,
	                          &settings->priority);
}

/* --- Any setting --- */

static bool add(struct arena *arena, struct submitted_settings *settings, const char *name, struct slice value)
{
	if (submit_has_setting(settings, name))
		return FAIL_WITH(false, "the setting %s is given twice", name);
	struct submitted_setting *added = arena_alloc(arena, sizeof *added), **end = &settings->more;
	*added = (struct submitted_setting){name, arena_string(arena, value), NULL};
	while (*end != NULL)
		end = &(*end)->next;
	*end = added;
	return true;
}

/* Unlike flag_given, this accepts an option that the command does not have. */
static bool is_given(const struct arguments *arguments, const char *option)
{
	const struct given_flag *given = arguments->given, *end = given + arguments->given_count;
	while (given < end && strcmp(given->flag->name, option) != 0)
		given++;
	return given < end;
}

/* Returns the given option that also makes this setting, or NULL. */
static const char *find_rival(const struct arguments *arguments, const char *name)
{
	static const char *const rivals[][2] = {
		{"cpu", "--cpu"},           {"memory", "--memory"},
		{"gpus", "--gpus"},         {"timeout", "--time-limit"},
		{"priority", "--priority"}, {"env", "--env"},
		{"nodes", "--on"},          {"workers", "--workers"},
		{"group", "--group"},       {"placement", "--placement"},
		{"count", "--executors"},   {"count", "--array"},
		{"indexes", "--executors"}, {"indexes", "--array"},
	};
	for (size_t i = 0; i < sizeof rivals / sizeof *rivals; i++) {
		if (strcmp(name, rivals[i][0]) == 0 && is_given(arguments, rivals[i][1]))
			return rivals[i][1];
	}
	return NULL;
}

/* A shell removes quotation marks, so a value gets them if the setting takes neither numbers nor words. */
static bool read_set(const struct arguments *arguments, const char *given, struct arena *arena,
                     struct submitted_settings *settings)
{
	const char *name = arena_string(arena, (struct slice){given, strcspn(given, "=")});
	const char *value = given + strlen(name) + (given[strlen(name)] == '='), *rival = find_rival(arguments, name);
	struct buffer source = BUFFER_EMPTY;
	if (!is_identifier(slice_of(name)) || value[0] == '\0')
		return FAIL_WITH(false, "--set takes SETTING=VALUE, such as stop_grace=5m, not \"%s\"", given);
	if (rival != NULL)
		return FAIL_WITH(false, "give either %s or --set %s", rival, name);
	if (strcmp(name, "exec") == 0 || strcmp(name, "program") == 0)
		return FAIL_WITH(false, "--set cannot change %s, which is the submitted program with its arguments",
		                 name);
	if (strchr("\"[{", value[0]) != NULL || (job_setting_flags(name) & (YAML_SCALARS | YAML_WORDS)) != 0)
		buffer_append_string(&source, value);
	else
		json_quote(&source, slice_of(value));
	bool is_valid = job_setting_is_one(slice_of(name), buffer_slice(&source))
	                        ? add(arena, settings, name, buffer_slice(&source))
	                        : FAIL_WITH(false, "--set %s needs one value, written as in a job file, not: %s", name,
	                                    value);
	buffer_finish(&source);
	return is_valid;
}

/* --- Conditions --- */

/* An outcome applies to the ids after it, up to the next outcome. */
static bool read_conditions(const char *given, struct arena *arena, struct buffer ids[OUTCOME_COUNT])
{
	size_t outcome = AFTER_SUCCESS;
	for (const char *at = given;; at++) {
		const char *word = arena_string(arena, (struct slice){at, strcspn(at, ":,")});
		size_t named = 0;
		long long id;
		at += strlen(word);
		while (named < OUTCOME_COUNT && strcmp(word, job_outcome_names[named]) != 0)
			named++;
		if (named < OUTCOME_COUNT && *at == ':')
			outcome = named;
		else if (json_integer(slice_of(word), 1, UINT32_MAX, &id) == 0)
			buffer_format(&ids[outcome], "%s%lld", ids[outcome].size != 0 ? ", " : "", id);
		else
			return FAIL_WITH(
				false, "--after takes the ids of jobs, as in 12,13 or failure:12 or end:12, not \"%s\"",
				given);
		if (*at == '\0')
			return true;
	}
}

static bool read_after(const struct arguments *arguments, struct arena *arena, struct submitted_settings *settings)
{
	struct buffer ids[OUTCOME_COUNT] = {0}, source = BUFFER_EMPTY;
	bool is_valid = true;
	FLAG_EACH (given, arguments, "--after")
		is_valid = is_valid && read_conditions(given->value, arena, ids);
	for (size_t i = 0; i < OUTCOME_COUNT; i++) {
		if (ids[i].size != 0)
			buffer_format(&source, "%s%s: [%s]", source.size != 0 ? ", " : "{", job_outcome_names[i],
			              buffer_string(&ids[i]));
		buffer_finish(&ids[i]);
	}
	if (is_valid) {
		buffer_append_char(&source, '}');
		is_valid = add(arena, settings, "after", buffer_slice(&source));
	}
	buffer_finish(&source);
	return is_valid;
}

static bool read_partition(const char *name, struct arena *arena, struct submitted_settings *settings)
{
	struct error error;
	char quoted[PARTITION_NAME_MAX + 3];
	if (name == NULL)
		return true;
	if (partition_check_name(slice_of(name), &error) != 0)
		return FAIL_WITH(false, "--partition: %s", error.text);
	snprintf(quoted, sizeof quoted, "\"%s\"", name);
	return add(arena, settings, "partition", slice_of(quoted));
}

bool options_read_settings(const struct arguments *arguments, struct arena *arena, struct submitted_settings *settings)
{
	bool is_valid = read_resources(arguments, settings) &&
	                read_partition(flag_value(arguments, "--partition"), arena, settings) &&
	                (!is_given(arguments, "--after") || read_after(arguments, arena, settings)) &&
	                (!is_given(arguments, "--paused") || add(arena, settings, "paused", SLICE("true")));
	FLAG_EACH (given, arguments, "--set")
		is_valid = is_valid && read_set(arguments, given->value, arena, settings);
	return is_valid;
}

/* --- Arrays --- */

static bool read_indexes(const char *list, struct arena *arena, struct submitted_settings *settings,
                         uint64_t *ret_tasks)
{
	struct job_indexes indexes;
	struct buffer source = BUFFER_EMPTY;
	struct error error;
	if (job_indexes_parse(slice_of(list), JOB_COUNT_MAX, arena, &indexes, &error) != 0)
		return FAIL_WITH(false, "--array: %s", error.text);
	*ret_tasks = indexes.tasks;
	json_quote(&source, slice_of(list));
	bool is_valid = add(arena, settings, "indexes", buffer_slice(&source));
	buffer_finish(&source);
	return is_valid;
}

bool options_read_array(const char *word, struct arena *arena, struct submitted_settings *settings, uint64_t *ret_tasks)
{
	const char *list = arena_string(arena, (struct slice){word, strcspn(word, "%")}), *limit = strchr(word, '%');
	char digits[24];
	uint64_t running = 0;
	if (strpbrk(list, "-,") != NULL ? !read_indexes(list, arena, settings, ret_tasks)
	                                : !options_read_count("--array", list, JOB_COUNT_MAX, ret_tasks))
		return false;
	settings->max_failures = *ret_tasks < JOB_FAILURES_MAX ? *ret_tasks : JOB_FAILURES_MAX;
	if (limit == NULL)
		return true;
	if (!options_read_count("the limit after % in --array", limit + 1, JOB_COUNT_MAX, &running))
		return false;
	write_decimal(digits, running);
	return add(arena, settings, "max_running", slice_of(digits));
}
