/* Reads and applies the options that select jobs. See jobs.h. */
#include "jobs.h"

#include "process/unix_user.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* No job here has one of these states, but programs name them in lists. */
#define OTHER_STATES                                                                                                 \
	"SUSPENDED,S,PREEMPTED,PR,BOOT_FAIL,BF,DEADLINE,DL,CONFIGURING,CF,RESIZING,RS,RESV_DEL_HOLD,RD,REQUEUED,RQ," \
	"REQUEUE_FED,RF,REQUEUE_HOLD,RH,REVOKED,RV,SIGNALING,SI,SPECIAL_EXIT,SE,STAGE_OUT,SO,STOPPED,ST"
#define NO_SUCH_STATE (1U << 31)

const char *const slurm_state_names[][2] = {
	{"PENDING", "PD"}, {"RUNNING", "R"},  {"COMPLETING", "CG"}, {"COMPLETED", "CD"},      {"CANCELLED", "CA"},
	{"FAILED", "F"},   {"TIMEOUT", "TO"}, {"NODE_FAIL", "NF"},  {"OUT_OF_MEMORY", "OOM"},
};

static bool read_id(const char *text, struct job_selector *ret_id)
{
	size_t digits = strspn(text, "0123456789"), size = strcspn(text, ".");
	const char *tasks = slurm_text("%.*s", (int)(size - digits), text + digits);
	*ret_id = (struct job_selector){.job = strtoull(text, NULL, 10),
	                                .step = text[size] == '.' ? text + size + 1 : NULL};
	if (digits == 0 || digits > 18 || (tasks[0] != '\0' && tasks[0] != '_'))
		return false;
	if (tasks[0] == '\0' || strcmp(tasks, "_*") == 0)
		return true;
	bool is_list = tasks[1] == '[' && tasks[strlen(tasks) - 1] == ']';
	struct slice list = is_list ? (struct slice){tasks + 2, strcspn(tasks + 2, "%]")} : slice_of(tasks + 1);
	struct error error;
	return job_indexes_parse(list, JOB_COUNT_MAX, &slurm_arena, &ret_id->tasks, &error) == 0;
}

static int by_job(const void *left, const void *right)
{
	const struct job_selector *one = left, *other = right;
	return (one->job > other->job) - (one->job < other->job);
}

void job_filter_sort(struct job_filter *filter)
{
	if (filter->id_count > 0)
		qsort(filter->ids, filter->id_count, sizeof *filter->ids, by_job);
}

int job_filter_add_ids(struct job_filter *filter, const char *text)
{
	LIST_EACH (word, list_split(text, ", ")) {
		filter->ids = slurm_grow(filter->ids, filter->id_count, sizeof *filter->ids);
		if (!read_id(word, &filter->ids[filter->id_count++]))
			return slurm_error("Invalid job id: %s", word);
	}
	job_filter_sort(filter);
	return 0;
}

static unsigned read_state(const char *word)
{
	for (unsigned state = 0; state <= STATE_OUT_OF_MEMORY; state++) {
		if (strcasecmp(word, slurm_state_names[state][0]) == 0 ||
		    strcasecmp(word, slurm_state_names[state][1]) == 0)
			return 1U << state;
	}
	LIST_EACH (other, list_split(OTHER_STATES, ",")) {
		if (strcasecmp(word, other) == 0)
			return NO_SUCH_STATE;
	}
	return strcasecmp(word, "all") == 0 ? ~0U : 0;
}

int job_filter_read(struct context *context, const struct slurm_arguments *arguments, struct job_filter *filter)
{
	LIST_EACH (word, list_split(slurm_option(arguments, arguments->command == SACCT ? "state" : "states"), ",")) {
		filter->states |= read_state(word);
		if (read_state(word) == 0)
			return slurm_error("Invalid job state specified: %s", word);
	}
	LIST_EACH (user, list_split(slurm_option(arguments, "user"), ",")) {
		uint64_t uid;
		list_add(&filter->users, user);
		const char *name = slurm_read_number(user, UINT32_MAX, &uid)
		                           ? unix_user_name_of((uid_t)uid, &slurm_arena)
		                           : NULL;
		if (name != NULL)
			list_add(&filter->users, name);
	}
	if (slurm_option(arguments, "me") != NULL && job_filter_add_caller(context, filter) != 0)
		return EXIT_FAILED;
	filter->names = list_split(slurm_option(arguments, "name"), ",");
	filter->partitions = list_split(slurm_option(arguments, "partition"), ",");
	filter->expands = slurm_option(arguments, "array") != NULL;
	if (!slurm_read_hosts(slurm_option(arguments, "nodelist"), &filter->nodes))
		return slurm_error("Invalid node name %s", slurm_option(arguments, "nodelist"));
	return job_filter_add_ids(filter, slurm_option(arguments, "jobs"));
}

int job_filter_add_caller(struct context *context, struct job_filter *filter)
{
	const char *user = slurm_caller(context);
	if (user != NULL)
		list_add(&filter->users, user);
	return user != NULL ? 0 : EXIT_FAILED;
}

struct job_selector *job_filter_find(const struct job_filter *filter, uint64_t job)
{
	struct job_selector *id = filter->id_count == 0 ? NULL
	                                                : bsearch(&(struct job_selector){.job = job}, filter->ids,
	                                                          filter->id_count, sizeof *filter->ids, by_job);
	while (id != NULL && id > filter->ids && id[-1].job == job)
		id--;
	return id;
}

bool job_filter_has_task(const struct job_filter *filter, uint64_t job, uint32_t index)
{
	for (const struct job_selector *id = job_filter_find(filter, job); id != NULL && id->job == job; id++) {
		if (id->tasks.tasks == 0 || job_task_at(&id->tasks, index) < id->tasks.tasks)
			return true;
	}
	return filter->id_count == 0;
}

/* A job without a declared partition is in the default one, and also in that of each tag that it requires. */
bool job_filter_has_row(const struct job_filter *filter, const struct slurm_row *row)
{
	const struct job_settings *settings = row->job->settings;
	bool is_declared = settings->partition.size != 0;
	bool is_in_partition = filter->partitions.count == 0 ||
	                       list_has(filter->partitions, is_declared ? row->job->partition : DEFAULT_PARTITION);
	for (uint32_t i = 0; i < settings->on_count && !is_in_partition && !is_declared; i++)
		is_in_partition = !settings->on[i].without &&
		                  list_has(filter->partitions, arena_string(&slurm_arena, settings->on[i].text));
	bool is_on_node = filter->nodes.count == 0;
	for (size_t i = 0; i < row->node_count && !is_on_node; i++)
		is_on_node = list_has(filter->nodes, slurm_row_member(row, i)->node);
	return is_in_partition && (filter->states == 0 || (filter->states & 1U << row->state) != 0) &&
	       (row->state <= STATE_COMPLETING || row->finished == 0 || row->finished >= filter->ended_since) &&
	       is_on_node;
}
