/* See usage_store.h. A tier is a text file that is only appended to, with a line for each point:
 *
 *   TIME COUNT KILLS CPU_SUM CPU MEMORY DISK VERSION NAME;
 *
 * When the file covers the tier's span or is full, it replaces TIER.old. Nothing is synced, and a line that a crash has
 * cut off is skipped. A tier is computed from the files of the finer one, so that a restart loses nothing. */
#include "daemon/usage/usage_store.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MINUTE_MS ((msec)60000)
#define NUMBERS(point)                                                    \
	{&(point).count,  &(point).kills, &(point).cpu_sum, &(point).cpu, \
	 &(point).memory, &(point).disk,  &(point).version}

static const struct {
	const char *name;
	msec step;
	msec span;
} tiers[USAGE_TIERS] = {
	{"hour", USAGE_STEP_MS, 60 * MINUTE_MS},
	{"day", 5 * MINUTE_MS, 24 * 60 * MINUTE_MS},
	{"week", 30 * MINUTE_MS, USAGE_SPAN_MAX_MS},
};

/* Returns the point of the same step that `point` is merged into. */
static struct usage_point *find_point(struct usage_series **table, const char *name, const struct usage_point *point,
                                      msec step)
{
	struct usage_series *series;
	size_t size = strlen(name);
	HASH_FIND(hh, *table, name, size, series);
	if (series == NULL) {
		series = mem_zero(sizeof *series + size + 1);
		memcpy(series->name, name, size);
		HASH_ADD(hh, *table, name[0], size, series);
	}
	msec start = point->time - point->time % step;
	msec time = point->kills > 0 ? point->time : start;
	size_t at = series->count;
	for (size_t i = at; i > 0 && series->points[i - 1].time >= start; i--) {
		struct usage_point *other = &series->points[i - 1];
		if (other->time < start + step &&
		    (point->kills > 0 ? other->kills > 0 && other->version == point->version : other->kills == 0))
			return other;
		at -= other->time > time;
	}
	mem_grow(series->points, series->capacity, series->count + 1);
	memmove(series->points + at + 1, series->points + at, (series->count++ - at) * sizeof *series->points);
	series->points[at] = (struct usage_point){.time = time};
	return &series->points[at];
}

bool usage_is_of_job(const char *series, const char *job)
{
	size_t size = strlen(job);
	return strncmp(series, job, size) == 0 && (series[size] == '\0' || series[size] == '#');
}

struct usage_point *usage_table_at(struct usage_series **table, const char *name, msec time)
{
	return find_point(table, name, &(struct usage_point){.time = time}, 1);
}

void usage_table_finish(struct usage_series **table)
{
	struct usage_series *series = *table;
	HASH_CLEAR(hh, *table);
	for (struct usage_series *next; series != NULL; series = next) {
		next = series->hh.next;
		mem_free(series->points);
		mem_free(series);
	}
}

void usage_point_merge(struct usage_point *into, const struct usage_point *point)
{
	into->count += point->count;
	into->kills += point->kills;
	into->cpu_sum += point->cpu_sum;
	into->cpu = point->cpu > into->cpu ? point->cpu : into->cpu;
	into->memory = point->memory > into->memory ? point->memory : into->memory;
	into->disk = point->disk > into->disk ? point->disk : into->disk;
	into->version = point->version > into->version ? point->version : into->version;
}

/* A pass over files, which takes the points of [from, end). */
struct scan {
	const char *job;
	msec from, end, step;
	struct usage_series **table;
	msec first, last; /* the time of the first line, and the latest one */
};

static void scan_line(struct scan *scan, char *line, size_t size)
{
	struct usage_point point;
	uint64_t *const numbers[] = NUMBERS(point);
	if (size < 2 || line[size - 2] != ';')
		return;
	line[size - 2] = '\0';
	point.time = strtoll(line, &line, 10);
	if (*line != ' ' || point.time <= 0 || point.time > INT64_MAX / 2)
		return;
	scan->first = scan->first != 0 ? scan->first : point.time;
	scan->last = point.time > scan->last ? point.time : scan->last;
	if (point.time < scan->from || point.time >= scan->end)
		return;
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		*numbers[i] = strtoull(line, &line, 10);
		if (*line != ' ')
			return;
	}
	const char *name = line + 1;
	if (scan->job == NULL || strcmp(name, USAGE_MACHINE) == 0 || usage_is_of_job(name, scan->job))
		usage_point_merge(find_point(scan->table, name, &point, scan->step), &point);
}

static void scan_file(const struct usage_store *store, int tier, const char *suffix, struct scan *scan)
{
	char line[1024];
	char *path = mem_format("%s/%s%s", store->directory, tiers[tier].name, suffix);
	FILE *file = fopen(path, "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL)
		scan_line(scan, line, strlen(line));
	if (file != NULL)
		fclose(file);
	mem_free(path);
}

static void scan_tier(const struct usage_store *store, int tier, struct scan *scan)
{
	if (store->first[tier] == 0 || store->first[tier] >= scan->from)
		scan_file(store, tier, ".old", scan);
	scan_file(store, tier, "", scan);
}

static void load(struct usage_store *store)
{
	for (int tier = 0; tier < USAGE_TIERS && !store->loaded; tier++) {
		struct scan scan = {0};
		scan_file(store, tier, "", &scan);
		store->first[tier] = scan.first;
		if (scan.first == 0)
			scan_file(store, tier, ".old", &scan);
		store->complete[tier] = scan.last != 0 ? scan.last - scan.last % tiers[tier].step + tiers[tier].step
		                                       : 0;
	}
	store->loaded = true;
}

/* The text starts with a line break, which ends a line that was cut off. */
static void format_table(const struct usage_series *table, struct buffer *text)
{
	buffer_append_char(text, '\n');
	for (const struct usage_series *series = table; series != NULL; series = series->hh.next) {
		for (const struct usage_point *point = series->points; point < series->points + series->count;
		     point++) {
			const uint64_t *const numbers[] = NUMBERS(*point);
			buffer_append_decimal(text, point->time);
			for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
				buffer_append_char(text, ' ');
				buffer_append_decimal(text, (int64_t)*numbers[i]);
			}
			buffer_format(text, " %s;\n", series->name);
		}
	}
}

static int append(struct usage_store *store, int tier, const struct usage_series *table, msec now, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	struct stat status;
	char *path = mem_format("%s/%s", store->directory, tiers[tier].name);
	char *old = mem_format("%s.old", path);
	int code = 0;
	format_table(table, &text);
	if (stat(path, &status) != 0) {
		mkdir(store->directory, 0700);
		store->first[tier] = now;
	} else if ((size_t)status.st_size + text.size > store->file_size_max ||
	           now - store->first[tier] > tiers[tier].span + tiers[tier].step) {
		code = rename(path, old);
		store->first[tier] = now;
	}
	int file = code == 0 ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
	if (file < 0 || file_write_all(file, buffer_slice(&text)) != 0)
		code = error_set(error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
	buffer_finish(&text);
	mem_free(path);
	mem_free(old);
	return code;
}

int usage_store_add(struct usage_store *store, const struct usage_series *table, msec now, struct error *error)
{
	int code = 0;
	load(store);
	for (int tier = 1; tier < USAGE_TIERS; tier++) {
		struct usage_series *merged = NULL;
		msec step = tiers[tier].step;
		struct scan scan = {
			.from = store->complete[tier], .end = now - now % step, .step = step, .table = &merged};
		if (scan.from < scan.end)
			scan_tier(store, tier - 1, &scan);
		if (merged != NULL && code == 0)
			code = append(store, tier, merged, now, error);
		if (code == 0) /* also if the clock was set back */
			store->complete[tier] = scan.end;
		usage_table_finish(&merged);
	}
	return append(store, 0, table, now, error) != 0 ? ERR_IO : code;
}

msec usage_store_read(struct usage_store *store, const char *job, msec from, msec until, msec now,
                      struct usage_series **table)
{
	int tier = 0;
	load(store);
	while (tier < USAGE_TIERS - 1 && now - from > tiers[tier].span)
		tier++;
	msec step = tiers[tier].step;
	struct scan scan = {.job = job, .from = from - from % step, .end = until + 1, .step = step, .table = table};
	for (; tier >= 0; tier--) {
		scan_tier(store, tier, &scan);
		scan.from = store->complete[tier] > scan.from ? store->complete[tier] : scan.from;
	}
	return step;
}

/* Removes the samples whose name has the prefix. Each line of the file ends with its sample's name. */
static int forget_in_file(const char *path, const char *prefix, struct error *error)
{
	struct buffer kept = BUFFER_EMPTY;
	char line[1024];
	bool has_any = false;
	FILE *file = fopen(path, "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		const char *space = strrchr(line, ' ');
		if (space != NULL && strncmp(space + 1, prefix, strlen(prefix)) == 0)
			has_any = true;
		else
			buffer_append_string(&kept, line);
	}
	if (file != NULL)
		fclose(file);
	int code = has_any && file_replace(AT_FDCWD, path, buffer_slice(&kept), 0600, FILE_ATOMIC) != 0
	                   ? error_set(error, ERR_IO, "cannot write %s: %s", path, strerror(errno))
	                   : 0;
	buffer_finish(&kept);
	return code;
}

int usage_store_forget(struct usage_store *store, const char *prefix, struct error *error)
{
	int code = 0;
	for (int i = 0; i < 2 * USAGE_TIERS && code == 0; i++) {
		char *path = mem_format("%s/%s%s", store->directory, tiers[i / 2].name, i % 2 != 0 ? ".old" : "");
		code = forget_in_file(path, prefix, error);
		mem_free(path);
	}
	return code;
}
