/* See job_fields.h. */
#include "job_fields.h"

#include "runner.h"
#include "waiting_reason.h"

#include "os/clock.h"
#include "process/unix_user.h"
#include "records/personal_task.h"
#include "records/bytes.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DATE_SIZE 256

static const char *reason_of(struct context *context, const struct slurm_row *row)
{
	const struct slurm_job *job = row->job;
	switch (row->state) {
	case STATE_PENDING:
		return slurm_waiting_reason(context, job);
	case STATE_CANCELLED:
		return job->is_failed && job->next_task == 0 ? "DependencyNeverSatisfied" : "None";
	case STATE_FAILED:
		return row->exit_signal != 0 ? "JobLaunchFailure" : "NonZeroExitCode";
	case STATE_TIMEOUT:
		return "TimeLimit";
	case STATE_NODE_FAIL:
		return "NodeDown";
	case STATE_OUT_OF_MEMORY:
		return "OutOfMemory";
	default:
		return "None";
	}
}

static void append_tasks(const struct slurm_row *row, struct buffer *out)
{
	for (size_t first = 0, last; first < row->index_count; first = last + 1) {
		for (last = first; last + 1 < row->index_count && row->indexes[last + 1] == row->indexes[last] + 1;)
			last++;
		buffer_format(out, last > first ? "%s%u-%u" : "%s%u", first > 0 ? "," : "", row->indexes[first],
		              row->indexes[last]);
	}
	if (row->index_count > 1 && row->job->settings->max_running != 0)
		buffer_format(out, "%%%" PRIu64, (uint64_t)row->job->settings->max_running);
}

/* Returns 0 unless the row is one task with an id of its own. */
static uint64_t task_id_of(const struct slurm_row *row)
{
	const struct job_settings *settings = row->job->settings;
	return settings->task_ids && row->index_count == 1
	               ? personal_task_id(row->job->id, job_task_at(&settings->indexes, row->indexes[0]))
	               : 0;
}

static uint32_t nodes_of(const struct job_settings *settings)
{
	return settings->group ? settings->count : 1;
}

static void append_id(const struct slurm_row *row, bool is_raw, struct buffer *out)
{
	uint64_t own = is_raw ? task_id_of(row) : 0;
	buffer_append_decimal(out, (int64_t)(own != 0 ? own : row->job->id));
	if (row->job->is_array && own == 0 && !(is_raw && row->index_count > 1)) {
		buffer_append_string(out, row->index_count > 1 ? "_[" : "_");
		append_tasks(row, out);
		buffer_append_string(out, row->index_count > 1 ? "]" : "");
	}
	if (row->step != NULL)
		buffer_format(out, ".%s", row->step);
}

/* Without a unit, this uses the largest one that gives a whole number. */
static void append_size(uint64_t bytes, const char *unit, struct buffer *out)
{
	static const char units[] = "KMGT";
	const char *asked = unit != NULL && unit[0] != '\0' ? strchr(units, toupper((unsigned char)unit[0])) : NULL;
	int power = asked != NULL ? (int)(asked - units) : 0;
	uint64_t kilobytes = bytes >> 10;
	while (asked == NULL && power < 3 && kilobytes % (UINT64_C(1) << 10 * (power + 1)) == 0)
		power++;
	double size = (double)kilobytes / (double)(UINT64_C(1) << 10 * power);
	buffer_format(out, "%.*f%.*s", size == (double)(uint64_t)size ? 0 : 2, size, kilobytes != 0, &units[power]);
}

static void append_path(const Clusterd__Wire__PersonalInput *input, const struct slurm_row *row, bool is_errors,
                        struct buffer *out)
{
	const struct personal_task_names names = {row->job->id,
	                                          row->indexes[0],
	                                          slice_of(row->job->name),
	                                          slice_of(row->job->user),
	                                          slice_of(row->node != NULL ? slurm_row_member(row, 0)->node : "%N"),
	                                          task_id_of(row)};
	if (input == NULL || row->job->settings->attached)
		return;
	struct slice pattern = to_slice(is_errors ? input->errors : input->output);
	struct error error;
	if (pattern.size == 0 || pattern.data[0] != '/')
		buffer_format(out, "%.*s/", SLICE_ARGS(to_slice(input->directory)));
	personal_output_name(pattern, is_errors, &names, out, &error);
}

static void append_setting(const struct slurm_row *row, enum job_value value, struct buffer *out)
{
	const struct job_settings *settings = row->job->settings;
	for (uint32_t i = 0; value == VALUE_ASKED_NODES && i < settings->node_count; i++)
		buffer_format(out, "%s%.*s", i > 0 ? "," : "", SLICE_ARGS(settings->nodes[i]));
	/* The tag of a declared partition is the last of those that do not keep the job off old nodes. */
	const struct job_tag *previous = NULL;
	size_t begin = out->size;
	for (uint32_t i = 0; value == VALUE_FEATURES && i < settings->on_count; i++) {
		struct slice tag = settings->on[i].text;
		if (tag.size > strlen(TAG_BEFORE) && memcmp(tag.data, TAG_BEFORE, strlen(TAG_BEFORE)) == 0)
			continue;
		const struct job_tag *shown = settings->partition.size != 0 ? previous : &settings->on[i];
		if (shown != NULL)
			buffer_format(out, "%s%.*s", out->size > begin ? "&" : "", SLICE_ARGS(shown->text));
		previous = &settings->on[i];
	}
	for (uint32_t i = 0; value == VALUE_DEPENDENCY && row->job->awaits_others && i < settings->after_count; i++)
		buffer_format(out, "%s%s:%" PRIu64 "%s(unfulfilled)", i > 0 ? "," : "",
		              slurm_dependency_names[settings->after[i].outcome], settings->after[i].job,
		              settings->after[i].outcome == AFTER_EACH ? "_*" : "");
	if (value == VALUE_DEPENDENCY && row->job->awaits_namesake)
		buffer_format(out, "%ssingleton(unfulfilled)", row->job->awaits_others ? "," : "");
	if (value == VALUE_TRES) {
		buffer_format(out, "cpu=%" PRIu64 "%s", ((uint64_t)settings->cpu + 999) / 1000 * nodes_of(settings),
		              settings->memory != 0 ? ",mem=" : "");
		if (settings->memory != 0)
			append_size(settings->memory * nodes_of(settings), NULL, out);
		buffer_format(out, ",node=%u", nodes_of(settings));
	}
	for (uint32_t i = 0; (value == VALUE_GRES || value == VALUE_TRES) && i < settings->resources.count; i++)
		buffer_format(out, value == VALUE_GRES ? "%sgres:%.*s:%u" : "%sgres/%.*s=%u", out->size > 0 ? "," : "",
		              SLICE_ARGS(settings->resources.items[i].name),
		              settings->resources.items[i].count * (value == VALUE_TRES ? nodes_of(settings) : 1));
}

/* Returns the text or, if that is NULL, has appended it. */
static const char *find_text(struct context *context, const struct slurm_row *row, enum job_value value,
                             struct buffer *out)
{
	struct slurm_job *job = row->job;
	const Clusterd__Wire__PersonalInput *input = value >= VALUE_DIRECTORY ? slurm_job_input(context, job) : NULL;
	bool hides_exit = row->step == NULL && (row->state == STATE_CANCELLED || row->state == STATE_TIMEOUT);
	switch (value) {
	case VALUE_ID:
	case VALUE_RAW_ID:
		append_id(row, value == VALUE_RAW_ID, out);
		return NULL;
	case VALUE_ARRAY_TASKS:
		append_tasks(row, out);
		return job->is_array ? NULL : "N/A";
	case VALUE_NAME:
		return row->step != NULL && !job->settings->attached ? row->step : job->name;
	case VALUE_USER:
		return job->user;
	case VALUE_PARTITION:
		return job->partition;
	case VALUE_CLUSTER:
		return CLUSTER_NAME;
	case VALUE_STATE:
	case VALUE_SHORT_STATE:
		return slurm_state_names[row->state][value == VALUE_SHORT_STATE];
	case VALUE_REASON:
		return reason_of(context, row);
	case VALUE_NODE:
		return row->node;
	case VALUE_FIRST_NODE:
		return slurm_row_member(row, 0)->node;
	case VALUE_NODE_OR_REASON:
		buffer_format(out, "(%s)", reason_of(context, row));
		return strcmp(reason_of(context, row), "None") != 0 ? NULL : row->node != NULL ? row->node : "";
	case VALUE_EXIT_CODE:
		buffer_format(out, "%d:%d", hides_exit ? 0 : row->exit_code, hides_exit ? 0 : row->exit_signal);
		return row->state == STATE_OUT_OF_MEMORY ? "0:125" : NULL;
	case VALUE_COMMENT:
	case VALUE_COMMAND:
		return slurm_job_variable(context, job, value == VALUE_COMMENT ? VARIABLE_COMMENT : VARIABLE_COMMAND);
	case VALUE_DIRECTORY:
		return input != NULL ? arena_string(&slurm_arena, to_slice(input->directory)) : NULL;
	case VALUE_OUTPUT:
	case VALUE_ERRORS:
		append_path(input, row, value == VALUE_ERRORS, out);
		return NULL;
	default:
		append_setting(row, value, out);
		return NULL;
	}
}

static int64_t count_of_variable(struct context *context, struct slurm_job *job, const char *name)
{
	const char *text = slurm_job_variable(context, job, name);
	return text != NULL ? strtoll(text, NULL, 10) : job->input != NULL ? 1 : -1;
}

int64_t job_value_number(struct context *context, const struct slurm_row *row, enum job_value value)
{
	const struct job_settings *settings = row->job->settings;
	int64_t cpus = ((int64_t)settings->cpu + 999) / 1000 * nodes_of(settings),
		limit = settings->timeout > 0 ? (settings->timeout + 999) / 1000 : -1;
	int64_t elapsed = row->started != 0 ? ((row->finished != 0 ? row->finished : wall_ms()) - row->started) / 1000
	                                    : 0;
	struct unix_user user;
	elapsed = elapsed > 0 ? elapsed : 0; /* The clocks of two machines can differ. */
	switch (value) {
	case VALUE_ARRAY_ID:
		return (int64_t)row->job->id;
	case VALUE_UID:
		return unix_user_find(row->job->user, &slurm_arena, &user) ? (int64_t)user.uid : -1;
	case VALUE_ONE:
		return 1;
	case VALUE_NODES:
		return nodes_of(settings);
	case VALUE_CPUS:
		return cpus;
	case VALUE_TASKS:
	case VALUE_CPUS_PER_TASK:
		return count_of_variable(context, row->job,
		                         value == VALUE_TASKS ? "SLURM_NTASKS" : "SLURM_CPUS_PER_TASK");
	case VALUE_PRIORITY:
		return row->job->is_held ? 0 : row->job->priority;
	case VALUE_RESTARTS:
		return row->restarts;
	case VALUE_STATUS:
		return row->exit_code << 8 | row->exit_signal;
	case VALUE_MEMORY:
		return (int64_t)settings->memory;
	case VALUE_PEAK_MEMORY:
		return row->step != NULL && row->peak_memory != 0 ? (int64_t)row->peak_memory : -1;
	case VALUE_USED_MEMORY:
		return (int64_t)row->memory;
	case VALUE_ELAPSED:
	case VALUE_ELAPSED_RAW:
		return elapsed;
	case VALUE_CPU_TIME:
	case VALUE_CPU_TIME_RAW:
		return elapsed * cpus;
	case VALUE_USED_CPU:
	case VALUE_MEASURED_CPU:
		return (int64_t)row->cpu_ms / 1000;
	case VALUE_LIMIT:
		return limit;
	case VALUE_LIMIT_RAW:
		return limit < 0 ? -1 : (limit + 59) / 60;
	case VALUE_LEFT:
		return limit < 0 ? -1 : limit > elapsed ? limit - elapsed : 0;
	case VALUE_SUBMITTED:
		return row->job->submitted / 1000;
	case VALUE_STARTED:
		return row->started != 0 ? row->started / 1000
		       : settings->delay > 0 && row->state == STATE_PENDING
		               ? (row->job->submitted + settings->delay) / 1000
		               : -1;
	case VALUE_ENDED:
		return row->finished != 0               ? row->finished / 1000
		       : row->started != 0 && limit > 0 ? row->started / 1000 + limit
		                                        : -1;
	default:
		return -1;
	}
}

/* `squeue` leaves out hours that are zero, and the first zero of what remains. */
static void append_duration(int64_t seconds, bool is_short, struct buffer *out)
{
	int hours = (int)(seconds / 3600 % 24), minutes = (int)(seconds / 60 % 60), rest = (int)(seconds % 60);
	if (seconds >= 86400)
		buffer_format(out, "%" PRId64 "-%02d:%02d:%02d", seconds / 86400, hours, minutes, rest);
	else if (is_short && hours == 0)
		buffer_format(out, "%d:%02d", minutes, rest);
	else
		buffer_format(out, "%0*d:%02d:%02d", is_short ? 1 : 2, hours, minutes, rest);
}

static void append_date(time_t time, struct buffer *out)
{
	const char *format = runner_variable("SLURM_TIME_FORMAT", "");
	static bool has_warned;
	struct tm date;
	if (!has_warned && format[0] != '\0' && strchr(format, '%') == NULL && strcmp(format, "standard") != 0) {
		fprintf(stderr, "%s: warning: SLURM_TIME_FORMAT=%s has no effect; use a format of strftime\n",
		        slurm_name, format);
		has_warned = true;
	}
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* strftime takes no arguments by its format. */
	out->size += strftime(buffer_reserve(out, DATE_SIZE), DATE_SIZE, strchr(format, '%') != NULL ? format : "%FT%T",
	                      localtime_r(&time, &date));
#pragma GCC diagnostic pop
}

static const char *spell_number(const struct slurm_arguments *arguments, const struct slurm_row *row,
                                enum job_value value, int64_t number, struct buffer *out)
{
	bool is_squeue = arguments->command == SQUEUE, is_sacct = arguments->command == SACCT;
	if (value >= VALUE_SUBMITTED && (number < 0 || (is_sacct && (value == VALUE_ENDED     ? row->finished
	                                                             : value == VALUE_STARTED ? row->started
	                                                                                      : 1) == 0)))
		return is_squeue ? "N/A" : "Unknown";
	if (number < 0)
		return value == VALUE_LIMIT || value == VALUE_LIMIT_RAW || value == VALUE_LEFT ? "UNLIMITED"
		       : is_sacct                                                              ? ""
		                                                                               : "N/A";
	if (value >= VALUE_SUBMITTED)
		append_date(number, out);
	else if (value == VALUE_USED_CPU && number < 3600 && row->cpu_ms > 0)
		buffer_format(out, "%02d:%02d.%03d", (int)(number / 60), (int)(number % 60), (int)(row->cpu_ms % 1000));
	else if (value >= VALUE_ELAPSED)
		append_duration(number, is_squeue, out);
	else if (value >= VALUE_MEMORY)
		append_size((uint64_t)number,
		            slurm_option(arguments, "noconvert") != NULL ? "M" : slurm_option(arguments, "units"), out);
	else
		buffer_append_decimal(out, number);
	return NULL;
}

const char *job_value_text(struct context *context, const struct slurm_arguments *arguments,
                           const struct slurm_row *row, enum job_value value)
{
	static struct buffer out;
	buffer_clear(&out);
	bool is_of_job_only = value == VALUE_USER || value == VALUE_UID || value == VALUE_PARTITION ||
	                      value == VALUE_REASON || value == VALUE_COMMENT || value == VALUE_DIRECTORY ||
	                      value == VALUE_PRIORITY || value == VALUE_MEMORY || value == VALUE_LIMIT ||
	                      value == VALUE_LIMIT_RAW;
	if (row->step != NULL ? is_of_job_only : arguments->command == SACCT && value == VALUE_TASKS)
		return "";
	const char *text = value >= VALUE_ARRAY_ID
	                           ? spell_number(arguments, row, value, job_value_number(context, row, value), &out)
	                           : find_text(context, row, value, &out);
	if (text != NULL || out.size > 0)
		return text != NULL ? text : buffer_string(&out);
	if (arguments->command == SACCT)
		return value == VALUE_NODE ? "None assigned" : "";
	if (value == VALUE_NODE || value == VALUE_FIRST_NODE ||
	    (value == VALUE_ASKED_NODES && arguments->command == SQUEUE))
		return "";
	return value == VALUE_GRES ? "N/A" : "(null)";
}

void job_row_print(struct context *context, const struct slurm_arguments *arguments,
                   const struct slurm_columns *columns, const struct slurm_row *row)
{
	static struct buffer line;
	buffer_clear(&line);
	for (size_t i = 0; i < columns->count; i++) {
		const struct slurm_field *field = columns->all[i].field;
		columns_append(columns, i,
		               field != NULL ? job_value_text(context, arguments, row, (enum job_value)field->value)
		                             : "",
		               &line);
	}
	puts(buffer_string(&line));
}
