/* See update.h. The leader decides who may make which change. */
#include "update.h"

#include "jobs.h"

#include "apps/job_text.h"
#include "wire/actions.h"
#include "workflow/jobs/personal_settings.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

enum field { JOB_ID, TIME_LIMIT, PARTITION, ALL_CPUS, NODE_CPUS, NODE_MEMORY, CPU_MEMORY, GRES, FIELDS };

static const char *const field_names[FIELDS] = {"JobId",       "TimeLimit",     "Partition",    "NumCPUs",
                                                "MinCPUsNode", "MinMemoryNode", "MinMemoryCPU", "Gres"};

/* The sign of TimeLimit+=5 moves into the value, where Slurm also accepts it. */
static int read_field(const char *word, const char *values[FIELDS])
{
	size_t size = strcspn(word, "+-=");
	const char *name = slurm_text("%.*s", (int)size, word), *equals = strchr(word, '=');
	enum field field = JOB_ID;
	name = strcasecmp(name, "Job") == 0 ? "JobId" : strcasecmp(name, "TresPerNode") == 0 ? "Gres" : name;
	while (field < FIELDS && strcasecmp(name, field_names[field]) != 0)
		field++;
	if (strcasecmp(name, "NodeName") == 0 || strcasecmp(name, "PartitionName") == 0)
		return slurm_error(
			"only jobs can be updated; use `clusterctl node drain` or `clusterctl partition set`");
	if (field == FIELDS || equals == NULL || equals[1] == '\0' || equals > word + size + 1)
		return slurm_error(
			"Update of this parameter is not supported: %s; there are TimeLimit, Partition, NumCPUs, "
			"MinCPUsNode, MinMemoryNode, MinMemoryCPU and Gres",
			word);
	if (values[field] != NULL)
		return slurm_error("%s is given twice", field_names[field]);
	values[field] = slurm_text("%.*s%s", (int)(equals - word - (ptrdiff_t)size), word + size, equals + 1);
	return 0;
}

static int write_time(const char *text, msec old, struct job_text *changes)
{
	int sign = text[0] == '+' ? 1 : text[0] == '-' ? -1 : 0;
	uint64_t minutes;
	if (!slurm_read_minutes(text + (sign != 0), &minutes) || (sign != 0 && minutes == 0))
		return slurm_error("Invalid TimeLimit value");
	if (sign != 0 && old == 0)
		return slurm_error("the job has no time limit, so give TimeLimit without a sign");
	msec time = sign != 0 ? old + sign * slurm_time_limit(minutes) : slurm_time_limit(minutes);
	if (time <= 0)
		return slurm_error("TimeLimit decrement larger than current time limit");
	job_text_set(changes, "timeout", "%s", DURATION_WORD(msec_earlier(time, NO_TIME_LIMIT)));
	return 0;
}

static int write_gpus(const char *text, struct job_text *changes)
{
	uint64_t count = strcasecmp(text, "none") != 0;
	text += strncmp(text, "gres:", 5) == 0 || strncmp(text, "gres/", 5) == 0 ? 5 : 0;
	if (count != 0 && strcmp(text, "gpu") != 0 &&
	    (strncmp(text, "gpu:", 4) != 0 || !slurm_read_number(text + 4, RESOURCE_IDS_MAX, &count)))
		return slurm_error("Gres can change only the number of GPUs, as in gpu:2");
	job_text_set(changes, "gpus", "%" PRIu64, count);
	return 0;
}

static int write_resources(const char *const values[FIELDS], const struct job_settings *old, struct job_text *changes)
{
	uint64_t cpus = ((uint64_t)old->cpu + 999) / 1000, nodes = old->group ? old->count : 1, megabytes;
	const char *cpu_text = values[ALL_CPUS] != NULL ? values[ALL_CPUS] : values[NODE_CPUS];
	const char *memory_text = values[NODE_MEMORY] != NULL ? values[NODE_MEMORY] : values[CPU_MEMORY];
	if ((values[ALL_CPUS] != NULL && values[NODE_CPUS] != NULL) ||
	    (values[NODE_MEMORY] != NULL && values[CPU_MEMORY] != NULL))
		return slurm_error("give the CPUs and the memory in one way each");
	if (cpu_text != NULL && (!slurm_read_number(cpu_text, JOB_CPU_MAX / 1000, &cpus) || cpus == 0))
		return slurm_error("Invalid number of CPUs: %s", cpu_text);
	cpus = values[ALL_CPUS] != NULL ? (cpus + nodes - 1) / nodes : cpus;
	uint64_t factor = MEBIBYTE * (values[CPU_MEMORY] != NULL ? cpus : 1);
	if (memory_text != NULL &&
	    (!slurm_read_megabytes(memory_text, &megabytes) || megabytes == 0 || megabytes > JOB_MEMORY_MAX / factor))
		return slurm_error("Invalid size of memory: %s", memory_text);
	if (cpu_text != NULL)
		job_text_set(changes, "cpu", "%" PRIu64, cpus);
	if (memory_text != NULL)
		job_text_set(changes, "memory", "%" PRIu64, megabytes * factor);
	return values[GRES] != NULL ? write_gpus(values[GRES], changes) : 0;
}

static int refuse(uint64_t job, const char *why)
{
	fprintf(stderr, "%s for job %" PRIu64 "\n", why, job);
	return EXIT_FAILED;
}

static int update_job(struct context *context, struct job_selector id, const char *const values[FIELDS])
{
	struct job_selector ids[2] = {id};
	struct job_filter filter = {.ids = ids, .id_count = 1, .states = ACTIVE_STATES, .ended_since = MSEC_NEVER};
	struct slurm_rows rows;
	struct buffer text = BUFFER_EMPTY;
	if (slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	if (rows.count == 0)
		return refuse(id.job, ids->is_found ? "Job has already finished" : "Invalid job id specified");
	if (ids->tasks.tasks != 0)
		return refuse(ids->job, "Only a whole array can be updated");
	const struct job_settings *old = rows.all->job->settings;
	struct job_text *changes = job_text_begin("changed");
	int code = values[TIME_LIMIT] != NULL ? write_time(values[TIME_LIMIT], old->timeout, changes) : 0;
	code = code != 0 ? code : write_resources(values, old, changes);
	if (values[PARTITION] != NULL)
		job_text_set(changes, "partition", "%s", job_text_quote(changes, values[PARTITION]));
	job_text_end_settings(changes, &text);
	Clusterd__Wire__Request *request = REQUEST(control_schedule, ControlSchedule, .job = id.job,
	                                           .action = SCHEDULE_ON_WIRE(UPDATE),
	                                           .settings = unconst(slurm_keep(&text)));
	return code == 0 && try_ask(context, request, NULL) != 0 ? refuse(id.job, context->error.text) : code;
}

int slurm_update(struct context *context, const struct slurm_arguments *arguments)
{
	const char *values[FIELDS] = {0};
	struct job_filter filter = {0};
	int code = 0;
	bool begins_with_id = arguments->word_count > 2 && strcasecmp(arguments->words[1], "job") == 0;
	values[JOB_ID] = begins_with_id ? arguments->words[2] : NULL;
	int first = begins_with_id ? 3 : 1;
	for (int i = first; i < arguments->word_count && code == 0; i++)
		code = read_field(arguments->words[i], values);
	if (code != 0 || job_filter_add_ids(&filter, values[JOB_ID]) != 0)
		return EXIT_FAILED;
	if (filter.id_count == 0 || arguments->word_count < 3 + begins_with_id)
		return slurm_error("give a job and a change, as in: scontrol update JobId=12 TimeLimit=2:00:00");
	for (size_t i = 0; i < filter.id_count; i++)
		code = update_job(context, filter.ids[i], values) != 0 ? EXIT_FAILED : code;
	return code;
}
