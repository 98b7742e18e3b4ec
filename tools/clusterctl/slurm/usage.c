/* `sstat` measures running jobs on their nodes, and `seff` compares what an ended job has used with what it has reserved. */
#include "job_fields.h"

#include <inttypes.h>
#include <string.h>

#define FORMAT "JobID,MaxRSS,MaxRSSNode,AveRSS,AveCPU,NTasks"

/* clang-format off */
const struct slurm_field sstat_fields[] = {
	{"JobID", 0, NULL, VALUE_RAW_ID, -12},
	{"MaxRSS", 0, NULL, VALUE_PEAK_MEMORY, 10},
	{"MaxRSSNode", 0, NULL, VALUE_NODE, 10},
	{"AveRSS", 0, NULL, VALUE_USED_MEMORY, 10},
	{"AveCPU", 0, NULL, VALUE_MEASURED_CPU, 10},
	{"NTasks", 0, NULL, VALUE_ONE, 8},
	{"Nodelist", 0, NULL, VALUE_NODE, 20},
	{0},
};
/* clang-format on */

/* Prints one line for the job's task on one node. */
static int measure(struct context *context, const struct slurm_arguments *arguments,
                   const struct slurm_columns *columns, struct slurm_row row)
{
	if (try_send(context, REQUEST(read_output, ReadOutput, .node = row.node_id, .usage_of_job = row.job->id),
	             SLICE("")) != 0)
		return slurm_report(context);
	JSON_EACH (task, context->last_reply.payload) {
		if ((uint64_t)json_number(json_get(task, "allocation")) != row.allocation)
			continue;
		row.step = row.job->settings->attached ? "0" : "batch";
		row.cpu_ms = (uint64_t)json_number(json_get(task, "cpu_ms"));
		row.memory = (uint64_t)json_number(json_get(task, "memory"));
		row.peak_memory = (uint64_t)json_number(json_get(task, "peak_memory"));
		row.peak_memory = row.peak_memory > row.memory ? row.peak_memory : row.memory;
		job_row_print(context, arguments, columns, &row);
	}
	return 0;
}

int run_sstat(struct context *context, const struct slurm_arguments *arguments)
{
	struct job_filter filter = {.states = 1U << STATE_RUNNING, .ended_since = MSEC_NEVER};
	struct slurm_list words = {unconst(arguments->words), (size_t)arguments->word_count};
	struct slurm_columns columns;
	struct slurm_rows rows;
	int code = 0;
	if (slurm_option(arguments, "helpformat") != NULL)
		return puts(list_join(accounting_names(sstat_fields), "\n")) < 0;
	if (accounting_read_columns(arguments, sstat_fields, FORMAT, &columns) != 0 ||
	    job_filter_add_ids(&filter, slurm_option(arguments, "jobs")) != 0 ||
	    job_filter_add_ids(&filter, list_join(words, ",")) != 0)
		return EXIT_FAILED;
	if (filter.id_count == 0)
		return slurm_error("You didn't give me any jobs to stat.");
	if (slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	accounting_print_header(arguments, &columns);
	for (const struct slurm_row *row = rows.all; row < rows.all + rows.count; row++) {
		for (size_t i = 0; i < row->node_count && code == 0; i++)
			code = measure(context, arguments, &columns, *slurm_row_member(row, i));
	}
	if (rows.count == 0)
		slurm_error("couldn't get steps for job %" PRIu64, filter.ids[0].job);
	return code;
}

static const char *spell_time(uint64_t seconds)
{
	return slurm_text("%s%02u:%02u:%02u", seconds >= 86400 ? slurm_text("%" PRIu64 "-", seconds / 86400) : "",
	                  (unsigned)(seconds / 3600 % 24), (unsigned)(seconds / 60 % 60), (unsigned)(seconds % 60));
}

static const char *spell_size(uint64_t bytes)
{
	bool is_large = bytes >= 1024 * MEBIBYTE;
	return slurm_text("%.2f %s", (double)bytes / (double)(is_large ? 1024 * MEBIBYTE : MEBIBYTE),
	                  is_large ? "GB" : "MB");
}

static double percent(uint64_t part, uint64_t whole)
{
	return whole != 0 ? 100.0 * (double)part / (double)whole : 0;
}

static void print_efficiency(struct context *context, const struct slurm_arguments *arguments,
                             const struct slurm_row *row)
{
	const struct job_settings *settings = row->job->settings;
	uint64_t elapsed_ms = row->started != 0 && row->finished > row->started
	                              ? (uint64_t)(row->finished - row->started)
	                              : 0;
	uint64_t cpus = (uint64_t)job_value_number(context, row, VALUE_CPUS);
	uint64_t nodes = (uint64_t)job_value_number(context, row, VALUE_NODES);
	printf("Job ID: %s\n", job_value_text(context, arguments, row, VALUE_RAW_ID));
	if (row->job->is_array)
		printf("Array Job ID: %s\n", job_value_text(context, arguments, row, VALUE_ID));
	printf("Cluster: " CLUSTER_NAME "\nUser: %s\nState: %s", row->job->user, slurm_state_names[row->state][0]);
	printf(row->state > STATE_COMPLETING ? " (exit code %d)\n" : "\n", row->exit_code);
	printf("Nodes: %" PRIu64 "\nCores per node: %" PRIu64 "\n", nodes, cpus / nodes);
	if (row->state <= STATE_COMPLETING) {
		puts("Efficiency not available until the job has ended; sstat measures a running job.");
		return;
	}
	printf("CPU Utilized: %s\n", spell_time(row->cpu_ms / 1000));
	printf("CPU Efficiency: %.2f%% of %s core-walltime\n", percent(row->cpu_ms, elapsed_ms * cpus),
	       spell_time(elapsed_ms * cpus / 1000));
	printf("Job Wall-clock time: %s\n", spell_time(elapsed_ms / 1000));
	printf("Memory Utilized: %s%s\n", spell_size(row->peak_memory), nodes > 1 ? " (on the fullest node)" : "");
	if (settings->memory != 0)
		printf("Memory Efficiency: %.2f%% of %s\n", percent(row->peak_memory, settings->memory),
		       spell_size(settings->memory));
}

int run_seff(struct context *context, const struct slurm_arguments *arguments)
{
	struct job_filter filter = {0};
	struct slurm_rows rows;
	if (arguments->word_count != 1 || job_filter_add_ids(&filter, arguments->words[0]) != 0 || filter.id_count != 1)
		return slurm_error("give the id of one job");
	if (slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	for (size_t i = 0; i < rows.count; i++) {
		fputs(i > 0 ? "\n" : "", stdout);
		print_efficiency(context, arguments, &rows.all[i]);
	}
	return rows.count > 0 ? 0 : slurm_error("Job not found.");
}
