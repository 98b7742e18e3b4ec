/* `scontrol` shows jobs, nodes, the configuration and lists of hosts, and holds, releases and requeues jobs.
 * update.c changes them. */
#include "job_fields.h"
#include "nodes.h"
#include "runner.h"
#include "update.h"

#include "os/clock.h"
#include "wire/actions.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* A name that begins with a line break starts a new line, and one that begins with ? is left out if it has no value. */
static const struct {
	const char *name;
	enum job_value value;
} job_lines[] = {
	{"JobName=", VALUE_NAME},        {"\nUserId=", VALUE_USER},          {"(", VALUE_UID},
	{"\nPriority=", VALUE_PRIORITY}, {"Account=", VALUE_NONE},           {"QOS=", VALUE_NONE},
	{"\nJobState=", VALUE_STATE},    {"Reason=", VALUE_REASON},          {"Dependency=", VALUE_DEPENDENCY},
	{"\nRestarts=", VALUE_RESTARTS}, {"ExitCode=", VALUE_EXIT_CODE},     {"\nRunTime=", VALUE_ELAPSED},
	{"TimeLimit=", VALUE_LIMIT},     {"\nSubmitTime=", VALUE_SUBMITTED}, {"\nStartTime=", VALUE_STARTED},
	{"EndTime=", VALUE_ENDED},       {"\nPartition=", VALUE_PARTITION},  {"\nReqNodeList=", VALUE_ASKED_NODES},
	{"\nNodeList=", VALUE_NODE},     {"?BatchHost=", VALUE_FIRST_NODE},  {"\nNumNodes=", VALUE_NODES},
	{"NumCPUs=", VALUE_CPUS},        {"NumTasks=", VALUE_TASKS},         {"CPUs/Task=", VALUE_CPUS_PER_TASK},
	{"\nTRES=", VALUE_TRES},         {"\nMinMemoryNode=", VALUE_MEMORY}, {"\nFeatures=", VALUE_FEATURES},
	{"\nCommand=", VALUE_COMMAND},   {"\nWorkDir=", VALUE_DIRECTORY},    {"?Comment=", VALUE_COMMENT},
	{"?StdErr=", VALUE_ERRORS},      {"?StdOut=", VALUE_OUTPUT},         {"?TresPerNode=", VALUE_GRES},
};

static void print_job(struct context *context, const struct slurm_arguments *arguments, const struct slurm_row *row)
{
	bool is_one_line = slurm_option(arguments, "oneliner") != NULL;
	printf("JobId=%s", job_value_text(context, arguments, row, VALUE_RAW_ID));
	if (row->job->is_array)
		printf(" ArrayJobId=%" PRIu64 " ArrayTaskId=%s", row->job->id,
		       job_value_text(context, arguments, row, VALUE_ARRAY_TASKS));
	for (size_t i = 0; i < sizeof job_lines / sizeof *job_lines; i++) {
		const char *name = job_lines[i].name,
			   *text = job_value_text(context, arguments, row, job_lines[i].value);
		bool starts_line = name[0] == '\n' || name[0] == '?';
		if (name[0] == '(')
			printf("(%s)", text);
		else if (name[0] != '?' || (text[0] != '\0' && !is_among(text, "(null),N/A")))
			printf("%s%s%s", starts_line && !is_one_line ? "\n   " : " ", name + starts_line, text);
	}
	printf(is_one_line ? "\n" : "\n\n");
}

static int show_jobs(struct context *context, const struct slurm_arguments *arguments, const char *ids)
{
	struct job_filter filter = {.ended_since = ids != NULL ? 0 : wall_ms() - (msec)ENDED_JOBS_SECONDS * 1000};
	struct slurm_rows rows;
	if (job_filter_add_ids(&filter, ids) != 0 || slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	slurm_rows_read_inputs(context, rows.all, rows.count);
	for (size_t i = 0; i < rows.count; i++)
		print_job(context, arguments, &rows.all[i]);
	if (rows.count == 0 && ids != NULL)
		fprintf(stderr, "slurm_load_jobs error: Invalid job id specified\n");
	else if (rows.count == 0)
		puts("No jobs in the system");
	return rows.count == 0 && ids != NULL ? EXIT_FAILED : 0;
}

/* Programs give this command only a few seconds, so it does not ask the cluster. */
static int show_config(void)
{
	struct tm fields;
	char date[32];
	strftime(date, sizeof date, "%FT%T", localtime_r(&(time_t){time(NULL)}, &fields));
	printf("Configuration data as of %s\n"
	       "ClusterName             = " CLUSTER_NAME "\n"
	       "KillWait                = %d sec\n"
	       "MaxArraySize            = %u\n"
	       "MinJobAge               = %d sec\n"
	       "SLURM_VERSION           = " SLURM_RELEASE "\n",
	       date, KILL_WAIT_SECONDS, JOB_COUNT_MAX, ENDED_JOBS_SECONDS);
	return 0;
}

static int show_hosts(const char *text)
{
	struct slurm_list hosts;
	if (!slurm_read_hosts(text != NULL ? text : getenv("SLURM_JOB_NODELIST"), &hosts))
		return slurm_error("Invalid hostlist: %s", text != NULL ? text : "SLURM_JOB_NODELIST");
	LIST_EACH (host, hosts)
		puts(host);
	return hosts.count > 0 ? 0 : slurm_error("host list is empty");
}

/* As in Slurm, the first `least` letters of a keyword are enough. */
static bool is_keyword(const char *word, const char *keyword, size_t least)
{
	return strlen(word) >= least && strncasecmp(word, keyword, strlen(word)) == 0;
}

static int show(struct context *context, const struct slurm_arguments *arguments)
{
	const char *word = arguments->word_count > 1 ? arguments->words[1] : "", *equals = strchr(word, '=');
	const char *what = slurm_text("%.*s", (int)strcspn(word, "="), word);
	const char *which = equals != NULL ? equals + 1 : arguments->word_count > 2 ? arguments->words[2] : NULL;
	if (arguments->word_count > 3)
		return slurm_error("too many arguments for keyword:show");
	if (is_keyword(what, "jobs", 1) || is_keyword(what, "jobid", 1))
		return show_jobs(context, arguments, which);
	if (is_keyword(what, "config", 1))
		return show_config();
	if (is_keyword(what, "hostnames", 5))
		return show_hosts(which);
	if (is_keyword(what, "nodes", 1) || is_keyword(what, "partitions", 2))
		return slurm_nodes_show(context, is_keyword(what, "nodes", 1), which,
		                        slurm_option(arguments, "oneliner") != NULL);
	fprintf(stderr, "invalid entity:%s for keyword:show; there are job, node, partition, config and hostnames\n",
	        what);
	return EXIT_FAILED;
}

/* Returns why the action is impossible, or NULL after it has been taken for the selected tasks of one job. */
static const char *act(struct context *context, struct job_selector id, Clusterd__Wire__ScheduleAction action,
                       bool as_owner)
{
	struct job_selector ids[2] = {id};
	struct job_filter filter = {.ids = ids, .id_count = 1, .states = ACTIVE_STATES, .ended_since = MSEC_NEVER};
	struct slurm_rows rows;
	if (slurm_rows_load(context, &filter, &rows) != 0)
		return "Unable to contact the cluster";
	bool requeues = action == SCHEDULE_ON_WIRE(REQUEUE), is_of_tasks = ids->tasks.tasks != 0, has_acted = false;
	if (rows.count == 0)
		return !ids[0].is_found ? "Invalid job id specified"
		       : requeues
		               ? "Job has already finished, and only `clusterctl job retry` or sbatch can run it again"
		               : "Job has already finished";
	if (is_of_tasks && !requeues)
		return "Only a whole array can be held or released";
	if (requeues && (rows.all->job->settings->attached || !rows.all->job->settings->requeue))
		return "Requested operation is presently disabled";
	for (const struct slurm_row *row = rows.all; row < rows.all + rows.count && (is_of_tasks || !has_acted);
	     row++) {
		if (requeues && row->state == STATE_PENDING)
			continue;
		if (try_ask(context,
		            REQUEST(control_schedule, ControlSchedule, .job = ids->job, .as_owner = as_owner,
		                    .task = is_of_tasks ? row->indexes[0] : 0,
		                    .action = is_of_tasks ? SCHEDULE_ON_WIRE(REQUEUE_TASK) : action),
		            NULL) != 0)
			return context->error.code == ERR_DENIED ? "Access/permission denied" : context->error.text;
		has_acted = true;
	}
	return has_acted ? NULL : "Job is pending execution";
}

static int act_on_jobs(struct context *context, const struct slurm_arguments *arguments,
                       Clusterd__Wire__ScheduleAction action)
{
	struct job_filter filter = {0};
	int code = 0;
	for (int i = 1; i < arguments->word_count; i++) {
		const char *word = arguments->words[i];
		if (job_filter_add_ids(&filter, word + (strncasecmp(word, "jobid=", 6) == 0 ? 6 : 0)) != 0)
			return EXIT_FAILED;
	}
	if (filter.id_count == 0)
		return slurm_error("too few arguments for keyword:%s", arguments->words[0]);
	signal(SIGTERM, SIG_IGN); /* A job that requeues itself is stopped before the answer arrives. */
	for (size_t i = 0; i < filter.id_count; i++) {
		const char *failure = act(context, filter.ids[i], action, is_keyword(arguments->words[0], "uhold", 5));
		if (failure != NULL)
			fprintf(stderr, "%s for job %" PRIu64 "\n", failure, filter.ids[i].job);
		code = failure != NULL ? EXIT_FAILED : code;
	}
	return code;
}

int run_scontrol(struct context *context, const struct slurm_arguments *arguments)
{
	const char *verb = arguments->word_count > 0 ? arguments->words[0] : "";
	if (is_keyword(verb, "show", 3))
		return show(context, arguments);
	if (is_keyword(verb, "hold", 4) || is_keyword(verb, "uhold", 5))
		return act_on_jobs(context, arguments, SCHEDULE_ON_WIRE(PAUSE));
	if (is_keyword(verb, "release", 3))
		return act_on_jobs(context, arguments, SCHEDULE_ON_WIRE(RESUME));
	if (is_keyword(verb, "requeue", 3))
		return act_on_jobs(context, arguments, SCHEDULE_ON_WIRE(REQUEUE));
	if (is_keyword(verb, "update", 1))
		return slurm_update(context, arguments);
	fprintf(stderr, "invalid keyword: %s; there are show, update, hold, uhold, release and requeue\n", verb);
	return EXIT_FAILED;
}
