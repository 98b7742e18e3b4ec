/* See help.h. */
#include "help.h"

#include "aliases.h"

#include "base/memory.h"
#include "process/help_text.h"

#include <string.h>

/* The short help: a title, or a command and what it is for. */
static const char *const everyday[][2] = {
	{"See how things are:"},
	{"status", "the node and its cluster, in short"},
	{"problems", "what is wrong, why, and what to do"},
	{"workload", "the tasks and steps that run or wait"},
	{"top", "the CPU, memory and disk of nodes and jobs"},
	{"logs JOB…", "the output of jobs; -f follows it"},
	{"node list", "the machines"},
	{"ui", "open the web UI"},
	{"Run services, batch jobs and schedules:"},
	{"compose up", "start or update a Compose project"},
	{"compose ps", "list its tasks"},
	{"job run FILE…", "start or update the jobs of a .flow file"},
	{"job list", "list jobs"},
	{"job status JOB", "show a job, its tasks and why they wait"},
	{"job stop JOB", "stop a job"},
	{"job start JOB", "start a stopped job again"},
	{"job restart JOB", "replace its tasks"},
	{"job revert JOB", "go back to its previous version"},
	{"exec JOB COMMAND…", "run a command in one of its tasks"},
	{"Run workflows and background tasks:"},
	{"dev -- COMMAND…", "develop with a local node and a worker"},
	{"deploy -- COMMAND…", "run this directory's worker on the cluster"},
	{"workflow start NAME", "start an instance"},
	{"workflow list", "list instances"},
	{"workflow show ID", "show an instance, and why it waits"},
};

static void print_row(FILE *file, const char *head, size_t width, const char *text)
{
	struct buffer out = BUFFER_EMPTY;
	help_row(&out, head, width, text);
	fputs(buffer_string(&out), file);
	buffer_finish(&out);
}

static void print_paragraph(const char *text)
{
	struct buffer out = BUFFER_EMPTY;
	help_paragraph(&out, text);
	fputs(buffer_string(&out), stdout);
	buffer_finish(&out);
}

static void print_flags(const struct flag *flags)
{
	for (; flags->name != NULL; flags++) {
		char head[64];
		snprintf(head, sizeof head, "%s%s%s%s%s", flags->letter != NULL ? flags->letter : "",
		         flags->letter != NULL ? ", " : "", flags->name, flags->argument != NULL ? " " : "",
		         flags->argument != NULL ? flags->argument : "");
		print_row(stdout, head, 24, flags->help);
	}
}

static void print_command(FILE *file, const struct command_line *command)
{
	char head[128];
	snprintf(head, sizeof head, "%s%s%s", command->words, command->usage[0] != '\0' ? " " : "", command->usage);
	print_row(file, head, 34, command->summary);
}

void print_commands(FILE *file, const char *noun)
{
	for (size_t i = 0; i < command_count(); i++) {
		if (verb_of(command_at(i), noun) != NULL)
			print_command(file, command_at(i));
	}
}

/* The first words of all commands that the short help does not show otherwise. */
static void print_first_words(const char *title, bool nouns)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer seen = BUFFER_EMPTY;
	for (size_t i = 0; i < sizeof everyday / sizeof everyday[0] && !nouns; i++)
		buffer_format(&seen, "%.*s,", (int)strcspn(everyday[i][0], " "), everyday[i][0]);
	for (size_t i = 0; i < command_count(); i++) {
		const char *words = command_at(i)->words;
		char first[64];
		snprintf(first, sizeof first, "%.*s", (int)strcspn(words, " "), words);
		if ((strchr(words, ' ') != NULL) != nouns || is_among(first, buffer_string(&seen)))
			continue;
		buffer_format(&seen, "%s,", first);
		buffer_format(&text, "%s%s", text.size > 0 ? ", " : "", first);
	}
	print_row(stdout, title, 8, buffer_string(&text));
	buffer_finish(&seen);
	buffer_finish(&text);
}

void print_help(void)
{
	print_paragraph("usage: clusterctl [OPTION]… COMMAND");
	for (size_t i = 0; i < sizeof everyday / sizeof everyday[0]; i++) {
		if (everyday[i][1] == NULL)
			printf("\n%s\n", everyday[i][0]);
		else
			print_row(stdout, everyday[i][0], 24, everyday[i][1]);
	}
	puts("\nMore:");
	print_first_words("groups", true);
	print_first_words("commands", false);
	print_paragraph("\nChoose the cluster with --context, --address or --data-dir. -o json prints JSON.\n"
	                "clusterctl GROUP --help lists a group, and COMMAND --help has an example.\n"
	                "clusterctl help --all lists every command and option.");
}

void print_all_help(void)
{
	print_paragraph("usage: clusterctl [OPTION]… COMMAND");
	for (const struct command_topic *const *topic = command_topics; *topic != NULL; topic++) {
		printf("\n%s:\n", (*topic)->title);
		for (size_t i = 0; i < (*topic)->count; i++)
			print_command(stdout, &(*topic)->commands[i]);
	}
	struct buffer aliases = BUFFER_EMPTY;
	buffer_append_char(&aliases, '\n');
	aliases_describe(&aliases);
	print_paragraph(buffer_string(&aliases));
	buffer_finish(&aliases);
	printf("\nOptions:\n");
	print_flags(global_flags);
	print_paragraph("\nExit codes: " EXIT_CODES_TEXT
	                ".\nRun clusterctl COMMAND --help for the options of a command.");
	printf("\nExample:\n  clusterctl run examples/countdown/countdown.flow 3\n");
}

void print_command_help(const struct command_line *command)
{
	char *text = mem_format("usage: clusterctl %s%s%s%s\n\n%s", command->words,
	                        command->flags[0].name != NULL ? " [OPTION]…" : "",
	                        command->usage[0] != '\0' ? " " : "", command->usage, command->summary);
	print_paragraph(text);
	mem_free(text);
	if (command->flags[0].name != NULL) {
		printf("\nOptions:\n");
		print_flags(command->flags);
	}
	printf("\nExample:\n  %s\n", command->example);
}

void print_noun_help(const char *noun)
{
	size_t first = 0;
	while (verb_of(command_at(first), noun) == NULL)
		first++;
	printf("usage: clusterctl %s VERB …\n\nCommands:\n", noun);
	print_commands(stdout, noun);
	printf("\nRun clusterctl %s VERB --help for details.\n\nExample:\n  %s\n", noun, command_at(first)->example);
}

void print_command_usage(const struct command_line *command)
{
	fprintf(stderr, "usage: clusterctl %s%s%s\nExample: %s\nSee: clusterctl %s --help\n", command->words,
	        command->usage[0] != '\0' ? " " : "", command->usage, command->example, command->words);
}
