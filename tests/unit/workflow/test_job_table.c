/* The table of job settings, against the manual and against what earlier releases rely on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buffer.h"
#include "base/duration.h"
#include "workflow/jobs/job.h"

#include <stdio.h>

#define LINE_SIZE 2000

/* Finds the row of a setting on a page, and returns the text after its first cell. */
static const char *find_row(const char *page, const char *name, char line[LINE_SIZE])
{
	char quoted[80];
	const char *rest = NULL;
	FILE *file = fopen(page, "r");
	assert_non_null(file);
	snprintf(quoted, sizeof quoted, "`%s`", name);
	while (rest == NULL && fgets(line, LINE_SIZE, file) != NULL) {
		const char *end = line[0] == '|' ? strchr(line + 1, '|') : NULL;
		const char *found = strstr(line, quoted);
		rest = end != NULL && found != NULL && found < end ? end + 2 : NULL;
	}
	fclose(file);
	return rest;
}

static void print_number(const struct setting_rule *rule, int64_t number, struct buffer *out)
{
	static const msec sizes[] = {86400000, 3600000, 60000, 1000, 1};
	static const char *const units[] = {"d", "h", "m", "s", "ms"};
	size_t unit = 0;
	while (number % sizes[unit] != 0)
		unit++;
	if (rule->kind == SETTING_BOOLEAN)
		buffer_append_string(out, number != 0 ? "`true`" : "`false`");
	else if (rule->kind == SETTING_DURATION)
		buffer_format(out, "`%lld%s`", (long long)(number / sizes[unit]), units[unit]);
	else if (rule->kind == SETTING_CORES)
		buffer_format(out, "%g", (double)number / 1000);
	else
		buffer_format(out, "%lld", (long long)number);
}

/* The cell for the value, and that for the default unless it is one that has to be explained in words. */
static void print_cells(const struct setting_rule *rule, struct buffer *out)
{
	if (rule->kind == SETTING_BOOLEAN) {
		buffer_append_string(out, "Boolean");
	} else if (rule->kind == SETTING_SIZE) {
		buffer_append_string(out, "A [size](#sizes-and-durations)");
	} else if (rule->kind == SETTING_DURATION && rule->most == DURATION_MAX_MS) {
		buffer_append_string(out, "A duration");
	} else {
		if (rule->kind == SETTING_DURATION && rule->least <= 1)
			buffer_append_string(out, "Up");
		else
			print_number(rule, rule->least, out);
		buffer_append_string(out, " to ");
		print_number(rule, rule->most, out);
	}
	buffer_append_string(out, " | ");
	if (rule->preset >= rule->least)
		print_number(rule, rule->preset, out);
}

static void the_manual_has_each_setting_with_its_range_and_default(void **state)
{
	(void)state;
	for (const struct setting_rule *rule = job_rules; rule < job_rules + job_rule_count; rule++) {
		char line[LINE_SIZE];
		struct buffer cells = BUFFER_EMPTY;
		const char *row = find_row(REFERENCE "/job-settings.md", rule->name, line);
		if (row == NULL)
			row = find_row(REFERENCE "/worker-jobs.md", rule->name, line);
		if (rule->kind != SETTING_OTHER)
			print_cells(rule, &cells);
		const char *start = buffer_string(&cells);
		if (row == NULL || strncmp(row, start, cells.size) != 0 ||
		    (cells.size > 0 && start[cells.size - 1] != ' ' && strchr(" ;", row[cells.size]) == NULL))
			fail_msg("job-settings.md needs a row that starts with: | `%s` | %s", rule->name, start);
		buffer_finish(&cells);
	}
}

/* In another order, a server would replace tasks that a server of an earlier release keeps. A change of one with a
 * star replaces none. */
static void released_settings_keep_their_order(void **state)
{
	static const char released[] =
		"type parameters exec command files program env count placement nodes on max_per_node secrets "
		"datacenter priority cpu cpu_limit memory processes disk user sandbox read_only writable image "
		"image_secret ports network aliases* outbound route* metrics* retries retries_within backoff "
		"backoff_max timeout stop_signal stop_grace health serves group register_timeout workers schedule "
		"timezone overlap catch_up workflow args update* lost_after on_lost fence needs* volumes templates "
		"on_change prepare move idle workflows init stop_children root_disk read_only_root directory "
		"host_name hosts project attached end_alone restart_on_success file_modes mounts backup* "
		"capabilities allow_calls ulimits sysctls keys ";
	struct buffer names = BUFFER_EMPTY;
	(void)state;
	for (size_t i = 0; i < job_rule_count && names.size < strlen(released); i++)
		buffer_format(&names, "%s%s ", job_rules[i].name, (job_rules[i].flags & KEEPS_TASKS) != 0 ? "*" : "");
	assert_string_equal(buffer_string(&names), released);
	buffer_finish(&names);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_manual_has_each_setting_with_its_range_and_default),
		cmocka_unit_test(released_settings_keep_their_order),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
