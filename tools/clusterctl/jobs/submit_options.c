#include "submit_options.h"

#include "setting_options.h"
#include "variable_options.h"

#include "base/memory.h"
#include "lang/parser.h"
#include "workflow/jobs/job.h"

#include <inttypes.h>
#include <string.h>

/* --- names --------------------------------------------------------------------------------------------------------- */

static bool is_letter_or_digit(char byte)
{
	return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9');
}

/* What the language takes for the name of a job. */
static bool is_job_name(const char *name)
{
	size_t length = 0;
	while (is_letter_or_digit(name[length]) || name[length] == '_')
		length++;
	return parser_is_name(slice_of(name)) || (name[0] >= 'A' && name[0] <= 'Z' && name[length] == '\0');
}

/* One from the name of a file. */
static char *name_of(const char *path)
{
	const char *slash = strrchr(path, '/');
	char *name = mem_format("%.60s", slash != NULL ? slash + 1 : path);
	for (char *at = name; *at != '\0'; at++)
		*at = is_letter_or_digit(*at) ? *at : '_';
	if (name[0] == '_' || !is_job_name(name)) {
		char *longer = mem_format("job_%s", name);
		mem_free(name);
		name = longer;
	}
	return name;
}

/* --- options ------------------------------------------------------------------------------------------------------- */

static bool is_one_of(const char *option, const char *word, const char *const *words, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (strcmp(word, words[i]) == 0)
			return true;
	}
	fprintf(stderr, "clusterctl: %s must be ", option);
	for (size_t i = 0; i < count; i++)
		fprintf(stderr, "%s%s", i == 0 ? "" : i + 1 < count ? ", " : " or ", words[i]);
	fprintf(stderr, ", not \"%s\"\n", word);
	return false;
}

/* "a,b,c" in parts. */
static bool read_nodes(const char *word, struct submit_options *options)
{
	if (word == NULL)
		return true;
	options->list = mem_string(word);
	options->nodes = mem_array(JOB_NODES_MAX, sizeof *options->nodes);
	for (char *part = strtok(options->list, ","); part != NULL; part = strtok(NULL, ",")) {
		if (options->node_count == JOB_NODES_MAX) {
			fprintf(stderr, "clusterctl: --on has more than %u nodes\n", JOB_NODES_MAX);
			return false;
		}
		options->nodes[options->node_count++] = part;
	}
	if (options->node_count == 0)
		fprintf(stderr, "clusterctl: --on must be a comma-separated list of nodes, such as a,b,c\n");
	return options->node_count > 0;
}

static bool keeps_task_index(const struct deploy_texts *env)
{
	static const char variable[] = "CLUSTERD_TASK=";
	for (size_t i = 0; i < env->count; i++) {
		if (strncmp(env->all[i], variable, sizeof variable - 1) == 0)
			return FAIL_WITH(false, "--env cannot set CLUSTERD_TASK, which is the index of each task");
	}
	return true;
}

static bool has_any(const struct submitted_settings *settings, const char *const *names)
{
	while (*names != NULL && !submit_has_setting(settings, *names))
		names++;
	return *names != NULL;
}

static bool read_settings(const struct arguments *arguments, struct submit_options *options)
{
	struct submitted_settings *settings = &options->settings;
	if (!options_read_settings(arguments, &options->arena, settings))
		return false;
	bool names_resources = settings->cpu != 0 || settings->memory != 0 || settings->gpus != 0 ||
	                       has_any(settings, (const char *const[]){"cpu", "memory", "gpus", "resources", NULL});
	options->reserves = options->is_here || names_resources;
	options->is_sized = names_resources || settings->timeout != 0 || submit_has_setting(settings, "timeout");
	return options_read_pairs(arguments, "--env", "", &options->arena, &settings->env) && keeps_task_index(&settings->env);
}

static bool read_array(const struct arguments *arguments, struct submit_options *options)
{
	const char *size = flag_value(arguments, "--array");
	options->is_array = size != NULL;
	options->no_wait = options->is_array || flag_given(arguments, "--no-wait") ||
	                   has_any(&options->settings, (const char *const[]){"after", "paused", "count", "indexes", NULL});
	if (size == NULL)
		return true;
	if (flag_given(arguments, "--executors") || options->group != NULL)
		return FAIL_WITH(false, "--array runs independent tasks, so it cannot be combined with --executors or --group");
	if (!options_read_array(size, &options->arena, &options->settings, &options->tasks))
		return false;
	/* Otherwise nothing would keep all tasks from starting at once. */
	if (!flag_given(arguments, "--cpu") && options->settings.memory == 0 &&
	    !has_any(&options->settings, (const char *const[]){"cpu", "memory", "max_running", NULL})) {
		options->settings.cpu = 1000;
		options->reserves = true;
	}
	return true;
}

/* A randomly placed task preempts nothing, and takes a part of a node that a larger request could have had whole. */
static const char *default_placement(const struct submit_options *options)
{
	if (options->is_array || has_any(&options->settings, (const char *const[]){"indexes", "max_running", NULL}) ||
	    (options->reserves && options->tasks == 1))
		return "pack";
	return options->node_count > 0 ? "pinned" : "random";
}

static bool read_placement(const char *word, struct submit_options *options)
{
	static const char *const placements[] = {"random", "spread", "pinned"};
	options->placement = word != NULL ? word : default_placement(options);
	if (word != NULL && !is_one_of("--placement", word, placements, 3))
		return false;
	if (strcmp(options->placement, "pinned") != 0)
		return true;
	if (options->is_array && options->tasks != options->node_count)
		return FAIL_WITH(false, "--placement pinned runs one task on each node of --on; "
		                        "leave it out to spread the array over them");
	if (options->node_count == 0)
		fprintf(stderr, "clusterctl: --placement pinned needs --on NODE,…\n");
	else if (options->tasks != options->node_count)
		fprintf(stderr, "clusterctl: --on has %zu node%s and runs one task on each, so --executors cannot be %" PRIu64
		                " (unless --placement is spread or random)\n",
		        options->node_count, options->node_count == 1 ? "" : "s", options->tasks);
	return options->node_count != 0 && options->tasks == options->node_count;
}

bool submit_options_read(const struct arguments *arguments, struct submit_options *ret_options)
{
	static const char *const groups[] = {"stop", "restart"};
	const char *name = flag_value(arguments, "--name");
	struct submit_options *options = ret_options;
	*options = (struct submit_options){.group = flag_value(arguments, "--group")};
	options->is_here = flag_given(arguments, "--here");
	if (!options->is_here && (flag_given(arguments, "--stdout") || flag_given(arguments, "--stderr") ||
	                          flag_given(arguments, "--append")))
		return FAIL_WITH(false, "--stdout, --stderr and --append need --here; `job logs` has the output of other jobs");
	if (!options->is_here && flag_given(arguments, "--partition"))
		return FAIL_WITH(false, "--partition needs --here, because only personal jobs are in a partition");
	if (name == NULL && options->is_here)
		name = strrchr(arguments->values[0], '/') != NULL ? strrchr(arguments->values[0], '/') + 1 : arguments->values[0];
	options->name = name != NULL ? mem_string(name) : name_of(arguments->values[0]);
	if (!options->is_here && !is_job_name(options->name)) {
		fprintf(stderr,
		        "clusterctl: --name must start with a letter, contain only letters, digits and _, and not be a "
		        "keyword; got \"%s\"\n",
		        options->name);
		return false;
	}
	if (!read_nodes(flag_value(arguments, "--on"), options))
		return false;
	options->tasks = options->node_count > 0 ? options->node_count : 1;
	return options_read_count("--executors", flag_value(arguments, "--executors"), JOB_COUNT_MAX, &options->tasks) &&
	       options_read_count("--workers", flag_value(arguments, "--workers"), JOB_WORKERS_MAX, &options->workers) &&
	       read_settings(arguments, options) && read_array(arguments, options) &&
	       read_placement(flag_value(arguments, "--placement"), options) &&
	       (options->group == NULL || is_one_of("--group", options->group, groups, 2));
}

void submit_options_finish(struct submit_options *options)
{
	mem_free(options->name);
	mem_free(options->nodes);
	mem_free(options->list);
	arena_finish(&options->arena);
}
