/* See usage_report.h. */
#include "daemon/usage/usage_report.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "records/namespace.h"

#include <stdlib.h>

static void write_values(struct json_writer *json, const struct usage_point *point, uint64_t cpu)
{
	json_write_double(json, "cpu", (double)cpu / 1000);
	json_write_uint(json, "memory", point->memory);
	json_write_uint(json, "disk", point->disk);
}

static void write_kill(struct json_writer *json, const char *key, const struct usage_point *point)
{
	json_begin_object(json, key);
	json_write_int(json, "time_ms", point->time);
	json_write_uint(json, "version", point->version);
	json_write_uint(json, "kills", point->kills);
	json_end_object(json);
}

static void write_points(struct json_writer *json, const struct usage_series *series, msec step)
{
	json_begin_array(json, "killed");
	for (size_t i = 0; i < series->count; i++) {
		if (series->points[i].kills > 0)
			write_kill(json, NULL, &series->points[i]);
	}
	json_end_array(json);
	json_write_int(json, "step_ms", step);
	json_begin_array(json, "points");
	for (const struct usage_point *point = series->points; point < series->points + series->count; point++) {
		if (point->kills > 0)
			continue;
		json_begin_object(json, NULL);
		json_write_int(json, "time_ms", point->time);
		write_values(json, point, point->count > 0 ? point->cpu_sum / point->count : 0);
		json_end_object(json);
	}
	json_end_array(json);
}

static void write_row(struct json_writer *json, const struct usage_report *report, const struct usage_series *series)
{
	bool is_job = strcmp(series->name, USAGE_MACHINE) != 0;
	struct usage_point peak = {0};
	const struct usage_point *killed = NULL;
	const struct usage_point *sampled = NULL;
	for (const struct usage_point *point = series->points; point < series->points + series->count; point++) {
		usage_point_merge(&peak, point);
		if (point->kills == 0)
			sampled = point;
		else if (killed == NULL)
			killed = point;
	}
	json_begin_object(json, NULL);
	if (is_job)
		json_write_string(json, "job", series->name);
	json_write_string(json, "node", report->node);
	write_values(json, &peak, peak.cpu);
	json_write_uint(json, "kills", peak.kills);
	if (is_job)
		json_write_uint(json, "version", sampled != NULL ? sampled->version : peak.version);
	if (is_job && killed != NULL)
		write_kill(json, "first_kill", killed);
	if (report->detailed != NULL && usage_is_of_job(series->name, report->detailed))
		write_points(json, series, report->step);
	json_end_object(json);
}

static bool has_job(const char *namespace, struct slice job)
{
	return namespace == nullptr || namespace[0] == '\0' ||
	       slice_equal(name_prefix(job), namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0}));
}

void usage_report_write(const struct usage_report *report, const struct usage_series *table, struct buffer *out)
{
	struct buffer all = BUFFER_EMPTY;
	struct json_writer json = {.out = &all};
	json_begin_object(&json, NULL);
	for (int jobs = 0; jobs < 2; jobs++) {
		json_begin_array(&json, jobs ? "jobs" : "nodes");
		for (const struct usage_series *series = table; series != NULL; series = series->hh.next) {
			bool is_job = strcmp(series->name, USAGE_MACHINE) != 0;
			if (is_job && !has_job(report->namespace, slice_of(series->name)))
				continue;
			if (is_job == jobs &&
			    (!is_job || report->job == NULL || usage_is_of_job(series->name, report->job)))
				write_row(&json, report, series);
		}
		json_end_array(&json);
	}
	json_end_object(&json);
	json = (struct json_writer){.out = out};
	json_begin_object(&json, NULL);
	usage_report_merge(&(struct slice){all.data, all.size}, 1, "", &json); /* which limits the rows */
	json_end_object(&json);
	buffer_finish(&all);
}

struct row {
	long long memory;
	struct slice json; /* It starts with the names. */
};

static int compare_rows(const void *left, const void *right)
{
	const struct row *a = left;
	const struct row *b = right;
	return a->memory != b->memory ? (a->memory < b->memory) - (a->memory > b->memory)
	                              : slice_compare(a->json, b->json);
}

static bool is_in_namespace(struct slice row, const char *namespace)
{
	struct buffer name = BUFFER_EMPTY;
	bool is_in = has_job(namespace, slice_of(json_text(json_get(row, "job"), &name)));
	buffer_finish(&name);
	return is_in;
}

/* Returns the number of rows that it has left out for their number. */
static size_t merge_rows(const struct slice *parts, size_t part_count, bool jobs, const char *namespace,
                         struct json_writer *json)
{
	const char *key = jobs ? "jobs" : "nodes";
	struct row *rows = NULL;
	size_t count = 0;
	size_t capacity = 0;
	for (size_t i = 0; i < part_count; i++) {
		JSON_EACH (row, json_get(parts[i], key)) {
			if (!is_in_namespace(row, namespace))
				continue;
			mem_grow(rows, capacity, count + 1);
			rows[count++] = (struct row){jobs ? json_get_number(row, "memory") : 0, row};
		}
	}
	if (count > 0)
		qsort(rows, count, sizeof *rows, compare_rows);
	size_t kept = jobs && count > USAGE_JOBS_MAX ? USAGE_JOBS_MAX : count;
	json_begin_array(json, key);
	for (size_t i = 0; i < kept; i++) {
		struct buffer row = BUFFER_EMPTY;
		namespace_omit(namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0}), rows[i].json, &row);
		json_write_raw(json, NULL, buffer_slice(&row));
		buffer_finish(&row);
	}
	json_end_array(json);
	mem_free(rows);
	return count - kept;
}

void usage_report_merge(const struct slice *parts, size_t count, const char *namespace, struct json_writer *json)
{
	merge_rows(parts, count, false, "", json);
	uint64_t omitted = merge_rows(parts, count, true, namespace, json);
	for (size_t i = 0; i < count; i++)
		omitted += (uint64_t)json_get_number(parts[i], "omitted");
	json_write_uint(json, "omitted", omitted);
}
