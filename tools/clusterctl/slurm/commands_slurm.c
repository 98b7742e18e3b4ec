/* The commands listed under "Slurm", and the dispatch of Slurm's own commands by the name of the program. */
#include "default_node.h"
#include "options.h"
#include "runner.h"

#include "os/file.h"
#include "os/log.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TIMEOUT_MS \
	60000 /* A request outlasts an election, because workflow tools take a failed command for a failed job. */

/* There are no accounts, so both commands list nothing. */
static int run_accounts(struct context *context, const struct slurm_arguments *arguments)
{
	(void)context;
	if (arguments->command == SACCTMGR &&
	    (arguments->word_count == 0 || !is_among(arguments->words[0], "list,show")))
		return slurm_error("clusterd has no accounts, so sacctmgr can only list them");
	return 0;
}

const struct slurm_command slurm_commands[] = {
	{"sbatch", SBATCH, "[OPTION…] [SCRIPT [ARG…]]", run_sbatch},
	{"srun", SRUN, "[OPTION…] PROGRAM [ARG…]", run_srun},
	{"salloc", SALLOC, "[OPTION…] [PROGRAM [ARG…]]", run_salloc},
	{"squeue", SQUEUE, "[OPTION…]", run_squeue},
	{"sacct", SACCT, "[OPTION…]", run_sacct},
	{"sstat", SSTAT, "[OPTION…] [ID]", run_sstat},
	{"seff", SEFF, "ID", run_seff},
	{"scancel", SCANCEL, "[OPTION…] [ID…]", run_scancel},
	{"sinfo", SINFO, "[OPTION…]", run_sinfo},
	{"scontrol", SCONTROL,
         "show job|node|partition|config|hostnames [NAME] | hold|uhold|release|requeue ID… | update JobId=ID "
         "NAME=VALUE…",
         run_scontrol},
	{"sacctmgr", SACCTMGR, "list …", run_accounts},
	{"sshare", SSHARE, "[OPTION…]", run_accounts},
	{0},
};

int slurm_connect(struct context *ret_context)
{
	*ret_context = (struct context){.timeout = TIMEOUT_MS};
	log_set_level(LOG_WARNING);
	return choose_node(ret_context, &(struct command_line){.words = ""}, NULL, NULL, NULL) != 0 ? EXIT_FAILED : 0;
}

void slurm_disconnect(struct context *context)
{
	reply_finish(&context->last_reply);
	client_close(context->client);
	arena_finish(&context->arena);
}

static int run_named(const struct slurm_command *command, int argc, char **argv)
{
	struct slurm_arguments arguments = {.command = command->id};
	struct context context = {0};
	int code = slurm_options_read(&arguments, FROM_COMMAND_LINE, argc, argv);
	if (code == 0 && slurm_option(&arguments, "help") != NULL)
		slurm_options_print(command);
	else if (code == 0 && slurm_option(&arguments, "version") != NULL)
		puts("slurm " SLURM_RELEASE);
	else if (code == 0 && (code = slurm_connect(&context)) == 0)
		code = command->run(&context, &arguments);
	slurm_disconnect(&context);
	return code;
}

bool slurm_main(int argc, char **argv, int *ret_code)
{
	const struct slurm_command *command = slurm_commands;
	if (argc > 2 && is_among(argv[1], RUNNER_ARGUMENT "," SCRIPT_COPY_ARGUMENT))
		*ret_code = runner_main(argv + 2);
	else {
		while (command->name != NULL && (argc == 0 || strcmp(basename(argv[0]), command->name) != 0))
			command++;
		if (command->name == NULL)
			return false;
		slurm_name = command->name;
		*ret_code = run_named(command, argc, argv);
	}
	return true;
}

static bool leads_here(const char *path)
{
	char *target = realpath(path, NULL);
	bool is_same = target != NULL && strcmp(target, slurm_program()) == 0;
	free(target);
	return is_same;
}

/* Every name is checked first, so that a directory with the real Slurm stays as it is. */
static int run_install(struct context *context, const struct arguments *arguments)
{
	const char *directory = arguments->values[0];
	char target[4096];
	(void)context;
	if (directory[0] == '\0' || file_make_parents(AT_FDCWD, slurm_text("%s/", directory), 0777) != 0)
		return FAIL_WITH(EXIT_FAILED, "cannot create the directory \"%s\": %s", directory,
		                 strerror(directory[0] == '\0' ? ENOENT : errno));
	for (const struct slurm_command *command = slurm_commands; command->name != NULL; command++) {
		const char *path = slurm_text("%s/%s", directory, command->name);
		if (!leads_here(path) && (readlink(path, target, sizeof target) >= 0 || errno != ENOENT))
			return FAIL_WITH(EXIT_FAILED,
			                 "%s exists and is not a link to %s; remove it, or choose another directory",
			                 path, slurm_program());
	}
	for (const struct slurm_command *command = slurm_commands; command->name != NULL; command++) {
		const char *path = slurm_text("%s/%s", directory, command->name);
		if (!leads_here(path) && symlink(slurm_program(), path) != 0)
			return FAIL_WITH(EXIT_FAILED, "cannot create %s: %s", path, strerror(errno));
	}
	printf("Slurm's commands are in %s; put that directory on your PATH\n", directory);
	return 0;
}

static int run_options(struct context *context, const struct arguments *arguments)
{
	(void)context, (void)arguments;
	slurm_options_print_reference();
	return 0;
}

static const struct command_line commands[] = {
	{
		.words = "slurm install",
		.usage = "DIR",
		.summary = "link sbatch, srun, squeue and Slurm's other commands into a directory",
		.example = "clusterctl slurm install ~/.local/bin",
		.values_min = 1,
		.values_max = 1,
		.run = run_install,
		.takes_bytes = true,
		.no_cluster = true,
	},
	{
		.words = "slurm options",
		.usage = "",
		.summary = "print the options and output fields of those commands in Markdown",
		.example = "clusterctl slurm options",
		.run = run_options,
		.no_cluster = true,
	},
};

const struct command_topic commands_slurm = {"Slurm", commands, sizeof commands / sizeof commands[0]};
