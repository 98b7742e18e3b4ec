/* See job_indexes.h. */
#include "workflow/jobs/job_indexes.h"

#include "base/memory.h"

#include <stdlib.h>

struct index_list {
	uint32_t *all;
	size_t count, capacity;
};

static void skip_spaces(struct slice *text)
{
	while (text->size > 0 && text->data[0] == ' ')
		*text = (struct slice){text->data + 1, text->size - 1};
}

static bool take_sign(struct slice *text, char sign)
{
	skip_spaces(text);
	if (text->size == 0 || text->data[0] != sign)
		return false;
	*text = (struct slice){text->data + 1, text->size - 1};
	return true;
}

static bool take_number(struct slice *text, uint32_t *ret_number)
{
	uint64_t number = 0;
	size_t digits = 0;
	skip_spaces(text);
	for (; digits < text->size && text->data[digits] >= '0' && text->data[digits] <= '9' && number <= JOB_INDEX_MAX;
	     digits++)
		number = number * 10 + (uint64_t)(text->data[digits] - '0');
	*text = (struct slice){text->data + digits, text->size - digits};
	*ret_number = (uint32_t)number;
	return digits > 0 && number <= JOB_INDEX_MAX;
}

static int expand(struct slice text, uint32_t most, struct index_list *list)
{
	do {
		uint32_t first, last, step = 1;
		if (!take_number(&text, &first))
			return ERR_INVALID;
		last = first;
		if (take_sign(&text, '-') &&
		    (!take_number(&text, &last) || (take_sign(&text, ':') && !take_number(&text, &step))))
			return ERR_INVALID;
		if (last < first || step == 0)
			return ERR_INVALID;
		size_t count = (last - first) / step + 1;
		if (list->count + count > most)
			return ERR_LIMIT;
		mem_grow(list->all, list->capacity, list->count + count);
		for (uint32_t i = 0; i < count; i++)
			list->all[list->count++] = first + i * step;
	} while (take_sign(&text, ','));
	return text.size == 0 ? 0 : ERR_INVALID;
}

static int by_value(const void *left, const void *right)
{
	uint32_t one = *(const uint32_t *)left, other = *(const uint32_t *)right;
	return (one > other) - (one < other);
}

/* Returns the number of runs, and writes them unless `runs` is NULL. */
static uint32_t find_runs(const uint32_t *indexes, uint32_t count, struct index_run *runs)
{
	uint32_t found = 0;
	for (uint32_t task = 0; task < count; found++) {
		const struct index_run run = {task, indexes[task],
		                              task + 1 < count ? indexes[task + 1] - indexes[task] : 1};
		for (task++; task < count && indexes[task] - indexes[task - 1] == run.step;)
			task++;
		if (runs != NULL)
			runs[found] = run;
	}
	return found;
}

int job_indexes_parse(struct slice text, uint32_t most, struct arena *arena, struct job_indexes *ret_indexes,
                      struct error *error)
{
	struct index_list list = {0};
	uint32_t tasks = 0;
	int code = expand(text, most, &list);
	if (code == 0) {
		qsort(list.all, list.count, sizeof *list.all, by_value);
		for (size_t i = 0; i < list.count; i++) {
			if (tasks == 0 || list.all[i] != list.all[tasks - 1])
				list.all[tasks++] = list.all[i];
		}
		struct index_run *runs = arena_alloc(arena, find_runs(list.all, tasks, NULL) * sizeof *runs);
		*ret_indexes = (struct job_indexes){runs, find_runs(list.all, tasks, runs), tasks};
	}
	mem_free(list.all);
	if (code == ERR_LIMIT)
		return error_set(error, code, "an array can have at most %u tasks", most);
	return code == 0 ? 0
	                 : error_set(error, code,
	                             "indexes must be numbers up to %u or rising ranges, such as 1,4,10-20 or 0-100:5",
	                             JOB_INDEX_MAX);
}

/* Returns the last run that begins at or before the task or the index, or else the first run. */
static const struct index_run *find_run(const struct job_indexes *indexes, uint32_t value, bool is_index)
{
	uint32_t low = 0, high = indexes->run_count;
	while (high - low > 1) {
		uint32_t middle = low + (high - low) / 2;
		if ((is_index ? indexes->runs[middle].first : indexes->runs[middle].first_task) <= value)
			low = middle;
		else
			high = middle;
	}
	return &indexes->runs[low];
}

uint32_t job_index_of(const struct job_indexes *indexes, uint32_t task)
{
	if (indexes->run_count == 0)
		return task;
	const struct index_run *run = find_run(indexes, task, false);
	return run->first + (task - run->first_task) * run->step;
}

uint32_t job_task_at(const struct job_indexes *indexes, uint32_t index)
{
	if (indexes->run_count == 0)
		return index;
	const struct index_run *run = find_run(indexes, index, true);
	uint32_t task = index >= run->first ? run->first_task + (index - run->first) / run->step : UINT32_MAX;
	return task < indexes->tasks && job_index_of(indexes, task) == index ? task : UINT32_MAX;
}
