/* `sacct` lists personal jobs for as long as the cluster keeps them. Each job that has started gets a second line for its
 * script, which has the memory that the whole job has used. */
#include "job_fields.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define FORMAT "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode"
#define BRIEF_FORMAT "JobID,State,ExitCode"
#define LONG_FORMAT \
	"JobID,JobIDRaw,JobName,Partition,MaxRSS,NTasks,AllocCPUS,Elapsed,State,ExitCode,ReqMem,ReqTRES,AllocTRES"

/* clang-format off */
const struct slurm_field sacct_fields[] = {
	{"JobID", 0, NULL, VALUE_ID, -12},
	{"JobIDRaw", 0, NULL, VALUE_RAW_ID, -12},
	{"JobName", 0, NULL, VALUE_NAME, 10},
	{"User", 0, NULL, VALUE_USER, 9},
	{"UID", 0, NULL, VALUE_UID, 6},
	{"Account", 0, NULL, VALUE_NONE, 10},
	{"QOS", 0, NULL, VALUE_NONE, 10},
	{"Cluster", 0, NULL, VALUE_CLUSTER, 10},
	{"Partition", 0, NULL, VALUE_PARTITION, 10},
	{"State", 0, NULL, VALUE_STATE, 10},
	{"Reason", 0, NULL, VALUE_REASON, 22},
	{"ExitCode", 0, NULL, VALUE_EXIT_CODE, 8},
	{"NodeList", 0, NULL, VALUE_NODE, 15},
	{"NNodes", 0, NULL, VALUE_NODES, 8},
	{"AllocCPUS", 0, NULL, VALUE_CPUS, 10},
	{"AllocNodes", 0, NULL, VALUE_NODES, 10},
	{"NCPUS", 0, NULL, VALUE_CPUS, 10},
	{"ReqCPUS", 0, NULL, VALUE_CPUS, 8},
	{"NTasks", 0, NULL, VALUE_TASKS, 8},
	{"ReqMem", 0, NULL, VALUE_MEMORY, 10},
	{"MaxRSS", 0, NULL, VALUE_PEAK_MEMORY, 10},
	{"ReqTRES", 0, NULL, VALUE_TRES, 10},
	{"AllocTRES", 0, NULL, VALUE_TRES, 10},
	{"Priority", 0, NULL, VALUE_PRIORITY, 10},
	{"Elapsed", 0, NULL, VALUE_ELAPSED, 10},
	{"ElapsedRaw", 0, NULL, VALUE_ELAPSED_RAW, 10},
	{"Timelimit", 0, NULL, VALUE_LIMIT, 10},
	{"TimelimitRaw", 0, NULL, VALUE_LIMIT_RAW, 10},
	{"CPUTime", 0, NULL, VALUE_CPU_TIME, 10},
	{"CPUTimeRAW", 0, NULL, VALUE_CPU_TIME_RAW, 10},
	{"TotalCPU", 0, NULL, VALUE_USED_CPU, 10},
	{"Submit", 0, NULL, VALUE_SUBMITTED, 19},
	{"Start", 0, NULL, VALUE_STARTED, 19},
	{"End", 0, NULL, VALUE_ENDED, 19},
	{"Comment", 0, NULL, VALUE_COMMENT, 14},
	{"WorkDir", 0, NULL, VALUE_DIRECTORY, 20},
	{0},
};
/* clang-format on */

/* As in Slurm, the beginning of a name is enough, and means the first such field in the alphabet. */
static const struct slurm_field *find_field(const struct slurm_field *fields, const char *name)
{
	const struct slurm_field *found = NULL;
	for (const struct slurm_field *field = fields; field->name != NULL && name[0] != '\0'; field++) {
		if (strncasecmp(field->name, name, strlen(name)) == 0 &&
		    (found == NULL || strcasecmp(field->name, found->name) < 0))
			found = field;
	}
	return found;
}

struct slurm_list accounting_names(const struct slurm_field *fields)
{
	struct slurm_list names = {0};
	for (const struct slurm_field *field = fields; field->name != NULL; field++)
		list_add(&names, field->name);
	return names;
}

int accounting_read_columns(const struct slurm_arguments *arguments, const struct slurm_field *fields,
                            const char *otherwise, struct slurm_columns *ret_columns)
{
	const char *format = slurm_option(arguments, "format"), *delimiter = slurm_option(arguments, "delimiter");
	bool is_bare = slurm_option(arguments, "parsable2") != NULL,
	     is_parsable = is_bare || slurm_option(arguments, "parsable") != NULL;
	if (slurm_option_source(arguments, "format") != FROM_COMMAND_LINE)
		format = slurm_option(arguments, "brief") != NULL  ? BRIEF_FORMAT
		         : slurm_option(arguments, "long") != NULL ? LONG_FORMAT
		                                                   : format;
	*ret_columns = (struct slurm_columns){.marks_cuts = true};
	if (format != NULL && strcasecmp(format, "all") == 0)
		format = list_join(accounting_names(fields), ",");
	LIST_EACH (item, list_split(format != NULL ? format : otherwise, ", ")) {
		const char *name = slurm_text("%.*s", (int)strcspn(item, "%"), item);
		const struct slurm_field *field = find_field(fields, name);
		if (field == NULL)
			return slurm_error("Invalid field requested: \"%s\"", name);
		int width = item[strlen(name)] == '%' ? (short)strtol(item + strlen(name) + 1, NULL, 10) : field->width;
		columns_add(ret_columns, (struct slurm_column){field, is_parsable ? 0 : width,
		                                               !is_parsable        ? " "
		                                               : delimiter != NULL ? delimiter
		                                                                   : "|"});
	}
	if (is_bare && ret_columns->count > 0)
		ret_columns->all[ret_columns->count - 1].suffix = "";
	return 0;
}

void accounting_print_header(const struct slurm_arguments *arguments, const struct slurm_columns *columns)
{
	columns_print_header(arguments, columns);
	if (slurm_option(arguments, "noheader") != NULL || columns->count == 0 || columns->all[0].width == 0)
		return;
	for (size_t i = 0; i < columns->count; i++) {
		for (int j = 0; j < abs(columns->all[i].width); j++)
			putchar('-');
		putchar(' ');
	}
	putchar('\n');
}

/* An id with a step, such as 12.batch, selects only that step's line. `step` is NULL for the line of the job. */
static bool is_selected(const struct job_filter *filter, uint64_t job, const char *step)
{
	for (const struct job_selector *id = job_filter_find(filter, job); id != NULL && id->job == job; id++) {
		if (id->step == NULL || (step != NULL && strcmp(id->step, step) == 0))
			return true;
	}
	return filter->id_count == 0;
}

/* With --starttime, a job also counts as running or waiting if it has done so at some time in the period. */
static bool has_been_in(const struct slurm_row *row, unsigned states, msec start, msec end)
{
	bool has_run = start != MSEC_NEVER && row->started != 0 && row->started <= end;
	bool has_waited = start != MSEC_NEVER && (row->started == 0 || row->started >= start);
	return states == 0 || (states & (1U << row->state | (has_run ? 1U << STATE_RUNNING : 0) |
	                                 (has_waited ? 1U << STATE_PENDING : 0))) != 0;
}

static int read_filter(struct context *context, const struct slurm_arguments *arguments, struct job_filter *filter,
                       msec *ret_end)
{
	const char *start = slurm_option(arguments, "starttime"), *end = slurm_option(arguments, "endtime");
	const char *units = slurm_option(arguments, "units");
	if (units != NULL && (units[0] == '\0' || strchr("KMGTkmgt", units[0]) == NULL))
		return slurm_error("Invalid --units specification");
	if (job_filter_read(context, arguments, filter) != 0)
		return EXIT_FAILED;
	start = start != NULL || filter->id_count > 0 ? start : "midnight";
	if (start != NULL && !slurm_read_date(start, &filter->ended_since))
		return slurm_error("Invalid time specification: %s", start);
	if (end != NULL && !slurm_read_date(end, ret_end))
		return slurm_error("Invalid time specification: %s", end);
	*ret_end = end == NULL || strcasecmp(end, "now") == 0 ? MSEC_NEVER
	                                                      : *ret_end; /* The leader's clock may be ahead. */
	bool is_for_all = slurm_option(arguments, "allusers") != NULL || filter->id_count > 0 || geteuid() == 0;
	return filter->users.count > 0 || is_for_all ? 0 : job_filter_add_caller(context, filter);
}

int run_sacct(struct context *context, const struct slurm_arguments *arguments)
{
	struct job_filter filter = {0};
	struct slurm_columns columns;
	struct slurm_rows rows;
	msec end = MSEC_NEVER;
	if (slurm_option(arguments, "helpformat") != NULL)
		return puts(list_join(accounting_names(sacct_fields), "\n")) < 0;
	if (arguments->word_count > 0)
		return slurm_error("Unknown arguments: %s", arguments->words[0]);
	if (accounting_read_columns(arguments, sacct_fields, FORMAT, &columns) != 0 ||
	    read_filter(context, arguments, &filter, &end) != 0)
		return EXIT_FAILED;
	unsigned states = filter.states;
	msec start = slurm_option(arguments, "starttime") != NULL ? filter.ended_since : MSEC_NEVER;
	filter.states = 0;
	if (slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	accounting_print_header(arguments, &columns);
	bool has_steps = slurm_option(arguments, "allocations") == NULL;
	for (size_t i = 0; i < rows.count; i++) {
		struct slurm_row row = rows.all[i];
		if (row.job->submitted > end)
			continue;
		if (row.state == STATE_COMPLETING) /* Slurm's accounting lacks that state. */
			row.state = row.job->is_ending && !row.has_outcome ? STATE_CANCELLED : STATE_RUNNING;
		if (!has_been_in(&row, states, start, end))
			continue;
		if (is_selected(&filter, row.job->id, NULL))
			job_row_print(context, arguments, &columns, &row);
		row.step = row.job->settings->attached ? "0" : "batch";
		row.state = row.state == STATE_TIMEOUT ? STATE_CANCELLED : row.state;
		if (has_steps && row.started != 0 && is_selected(&filter, row.job->id, row.step))
			job_row_print(context, arguments, &columns, &row);
	}
	return 0;
}
