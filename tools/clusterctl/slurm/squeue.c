/* `squeue` lists the personal jobs that wait or run, and on request those that have just ended. */
#include "job_fields.h"

#include "os/clock.h"

#include <stdlib.h>
#include <string.h>

#define FORMAT "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"
#define LONG_FORMAT "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"

/* clang-format off */
const struct slurm_field squeue_fields[] = {
	{"JobArrayID", 'i', "JOBID", VALUE_ID, 0},
	{"JobID", 'A', "JOBID", VALUE_RAW_ID, 0},
	{"ArrayJobID", 'F', "ARRAY_JOB_ID", VALUE_ARRAY_ID, 0},
	{"ArrayTaskID", 'K', "ARRAY_TASK_ID", VALUE_ARRAY_TASKS, 0},
	{"Name", 'j', "NAME", VALUE_NAME, 0},
	{"UserName", 'u', "USER", VALUE_USER, 0},
	{"UserID", 'U', "UID", VALUE_UID, 0},
	{"Account", 'a', "ACCOUNT", VALUE_NONE, 0},
	{"QOS", 'q', "QOS", VALUE_NONE, 0},
	{"Cluster", 0, "CLUSTER", VALUE_CLUSTER, 0},
	{"Partition", 'P', "PARTITION", VALUE_PARTITION, 0},
	{"State", 'T', "STATE", VALUE_STATE, 0},
	{"StateCompact", 't', "ST", VALUE_SHORT_STATE, 0},
	{"Reason", 'r', "REASON", VALUE_REASON, 0},
	{"ReasonList", 'R', "NODELIST(REASON)", VALUE_NODE_OR_REASON, 0},
	{"NodeList", 'N', "NODELIST", VALUE_NODE, 0},
	{"BatchHost", 'B', "EXEC_HOST", VALUE_FIRST_NODE, 0},
	{"ReqNodes", 'n', "REQ_NODES", VALUE_ASKED_NODES, 0},
	{"Feature", 'f', "FEATURES", VALUE_FEATURES, 0},
	{"Dependency", 'E', "DEPENDENCY", VALUE_DEPENDENCY, 0},
	{"NumNodes", 'D', "NODES", VALUE_NODES, 0},
	{"NumCPUs", 'C', "CPUS", VALUE_CPUS, 0},
	{"NumTasks", 0, "TASKS", VALUE_TASKS, 0},
	{"MinCpus", 'c', "MIN_CPUS", VALUE_CPUS_PER_TASK, 0},
	{"cpus-per-task", 0, "CPUS_PER_TASK", VALUE_CPUS_PER_TASK, 0},
	{"MinMemory", 'm', "MIN_MEMORY", VALUE_MEMORY, 0},
	{"tres-per-node", 'b', "TRES_PER_NODE", VALUE_GRES, 0},
	{"tres-alloc", 0, "TRES_ALLOC", VALUE_TRES, 0},
	{"PriorityLong", 'Q', "PRIORITY", VALUE_PRIORITY, 0},
	{"RestartCnt", 0, "RESTART_COUNT", VALUE_RESTARTS, 0},
	{"exit_code", 0, "EXIT_CODE", VALUE_STATUS, 0},
	{"TimeUsed", 'M', "TIME", VALUE_ELAPSED, 0},
	{"TimeLimit", 'l', "TIME_LIMIT", VALUE_LIMIT, 0},
	{"TimeLeft", 'L', "TIME_LEFT", VALUE_LEFT, 0},
	{"SubmitTime", 'V', "SUBMIT_TIME", VALUE_SUBMITTED, 0},
	{"StartTime", 'S', "START_TIME", VALUE_STARTED, 0},
	{"EndTime", 'e', "END_TIME", VALUE_ENDED, 0},
	{"Comment", 'k', "COMMENT", VALUE_COMMENT, 0},
	{"Command", 'o', "COMMAND", VALUE_COMMAND, 0},
	{"WorkDir", 'Z', "WORK_DIR", VALUE_DIRECTORY, 0},
	{"StdOut", 0, "STDOUT", VALUE_OUTPUT, 0},
	{"StdErr", 0, "STDERR", VALUE_ERRORS, 0},
	{0},
};
/* clang-format on */

struct order {
	struct context *context;
	const struct slurm_arguments *arguments;
	struct slurm_columns keys; /* A negative width reverses the order. */
	struct buffer text;
};

static int compare_rows(const void *left, const void *right, void *state)
{
	const struct slurm_row *one = left, *other = right;
	struct order *order = state;
	for (const struct slurm_column *key = order->keys.all; key < order->keys.all + order->keys.count; key++) {
		enum job_value value = (enum job_value)key->field->value;
		uint64_t first = (uint64_t)job_value_number(order->context, one, value);
		uint64_t second = (uint64_t)job_value_number(order->context, other, value);
		int result = (first > second) - (first < second);
		if (value < VALUE_ARRAY_ID) {
			buffer_clear(&order->text);
			buffer_append_string(&order->text,
			                     job_value_text(order->context, order->arguments, one, value));
			result = strverscmp(buffer_string(&order->text),
			                    job_value_text(order->context, order->arguments, other, value));
		}
		if (result != 0)
			return key->width * result;
	}
	return 0;
}

/* This is Slurm's default order, which is quicker without the texts. */
static int compare_usually(const void *left, const void *right)
{
	const struct slurm_row *one = left, *other = right;
	int result = strcmp(one->job->partition, other->job->partition);
	result = result != 0 ? result : strcmp(slurm_state_names[one->state][1], slurm_state_names[other->state][1]);
	result = result != 0 ? result : (one->job->id > other->job->id) - (one->job->id < other->job->id);
	return result != 0 ? result : (one->indexes[0] > other->indexes[0]) - (one->indexes[0] < other->indexes[0]);
}

static int read_order(const char *text, struct slurm_columns *keys)
{
	LIST_EACH (item, list_split(text, ",")) {
		const char *letter = item + strspn(item, "+-");
		const struct slurm_field *field = columns_find(squeue_fields, strcmp(letter, "p") == 0 ? "Q" : letter);
		if (field == NULL)
			return slurm_error("Invalid sort specification: %s", item);
		columns_add(keys, (struct slurm_column){field, item[0] == '-' ? -1 : 1, ""});
	}
	return 0;
}

/* Programs poll a single id until it is invalid. As in Slurm, other options play no part in that. */
static int check_id(struct context *context, const struct job_filter *filter, msec since)
{
	struct job_selector ids[2] = {filter->ids[0]};
	struct slurm_rows rows;
	if (!ids->is_found &&
	    slurm_rows_load(context, &(struct job_filter){.ids = ids, .id_count = 1, .ended_since = MSEC_NEVER},
	                    &rows) != 0)
		return EXIT_FAILED;
	if (ids->is_found && (ids->finished == 0 || ids->finished >= since))
		return 0;
	fprintf(stderr, "slurm_load_jobs error: Invalid job id specified\n");
	return EXIT_FAILED;
}

int run_squeue(struct context *context, const struct slurm_arguments *arguments)
{
	msec since = wall_ms() - (msec)ENDED_JOBS_SECONDS * 1000;
	struct job_filter filter = {0};
	struct order order = {.context = context, .arguments = arguments};
	struct slurm_columns columns;
	struct slurm_rows rows;
	if (arguments->word_count > 0)
		return slurm_error("Unrecognized option: %s", arguments->words[0]);
	if (columns_read(arguments, squeue_fields, slurm_option(arguments, "long") != NULL ? LONG_FORMAT : FORMAT,
	                 &columns) != 0 ||
	    read_order(slurm_option(arguments, "sort"), &order.keys) != 0 ||
	    job_filter_read(context, arguments, &filter) != 0)
		return EXIT_FAILED;
	filter.states = filter.states != 0 ? filter.states : ACTIVE_STATES;
	filter.ended_since = (filter.states & ~ACTIVE_STATES) == 0 ? MSEC_NEVER : since;
	if (slurm_rows_load(context, &filter, &rows) != 0 ||
	    (filter.id_count == 1 && check_id(context, &filter, since) != 0))
		return EXIT_FAILED;
	if (rows.count > 0)
		qsort(rows.all, rows.count, sizeof *rows.all, compare_usually);
	if (rows.count > 0 && order.keys.count > 0)
		qsort_r(rows.all, rows.count, sizeof *rows.all, compare_rows, &order);
	buffer_finish(&order.text);
	columns_print_header(arguments, &columns);
	for (size_t i = 0; i < rows.count; i++)
		job_row_print(context, arguments, &columns, &rows.all[i]);
	return 0;
}
