#include "command.h"

#include "projects/commands_projects.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

const struct flag global_flags[FLAGS_MAX + 1] = {
	{"--address", NULL, "HOST:PORT,…",
         "nodes to try, in order (default: CLUSTERD_SOCKET, CLUSTERD_ADDRESS, or the socket in the data directory)"},
	{"--data-dir", NULL, "DIR",
         "data directory of a local node (default: CLUSTERD_DATA_DIR, except to stop or restore one)"},
	{"--output", "-o", "FORM",
         "output format: table, json, jsonl, or wide, which is a table that shortens no cell"},
	{"--timeout", NULL, "DURATION", "how long to wait for a response (default 10s)"},
	{"--help", "-h", NULL, "show help for a command"},
	{"--version", NULL, NULL, "print the version"},
	{"--consistency", NULL, "HOW",
         "read consistency: linearizable, leader, or local, which may be stale (default: CLUSTERD_CONSISTENCY, or "
         "linearizable)"},
	{"--token-file", NULL, "FILE",
         "file with the token that authenticates TCP connections, such as a node's DIR/token (default: CLUSTERD_TOKEN, "
         "the data "
         "directory's token, or the token of your own secret)"},
	{"--context", NULL, "NAME", "use the addresses and token of this saved context (default: CLUSTERD_CONTEXT)"},
	{"--namespace", NULL, "NAME",
         "use the names of this namespace (default: CLUSTERD_NAMESPACE, the nearest file .clusterd-namespace, or the "
         "context's)"},
};

const struct command_topic *const command_topics[] = {
	&commands_dev,
	&commands_workflows,
	&commands_jobs,
	&commands_projects,
	&commands_compose,
	&commands_slurm,
	&commands_policy,
	&commands_volumes,
	&commands_ingress,
	&commands_keys,
	&commands_secrets,
	&commands_topics,
	&commands_cluster,
	&commands_machines,
	&commands_problems,
	&commands_usage,
	&commands_access,
	&commands_catalog,
	&commands_backup,
	&commands_extensions,
	&commands_store,
	&commands_shell,
	NULL,
};

size_t command_count(void)
{
	size_t count = 0;
	for (size_t i = 0; command_topics[i] != NULL; i++)
		count += command_topics[i]->count;
	return count;
}

const struct command_line *command_at(size_t index)
{
	const struct command_topic *const *topic = command_topics;
	while (index >= (*topic)->count)
		index -= (*topic++)->count;
	const struct command_line *command = &(*topic)->commands[index];
	/* The compiler accepts an option in the place that must end the list. */
	if (command->flags[FLAGS_MAX].name != NULL) {
		print_error("the command %s has more than %d options; raise FLAGS_MAX", command->words, FLAGS_MAX);
		abort();
	}
	return command;
}

size_t flag_index(const struct flag *flags, const char *name)
{
	for (size_t i = 0; flags[i].name != NULL; i++) {
		if (strcmp(flags[i].name, name) == 0)
			return i;
	}
	fprintf(stderr, "clusterctl: internal error: option %s is not declared\n", name);
	abort();
}

const char *flag_value(const struct arguments *arguments, const char *name)
{
	return arguments->flags[flag_index(arguments->command->flags, name)];
}

bool flag_given(const struct arguments *arguments, const char *name)
{
	return flag_value(arguments, name) != NULL;
}

const char *flag_or(const struct arguments *arguments, const char *name, const char *otherwise)
{
	return flag_given(arguments, name) ? flag_value(arguments, name) : otherwise;
}

const struct given_flag *flag_next(const struct arguments *arguments, const char *name, const struct given_flag *last)
{
	for (int i = last != NULL ? (int)(last - arguments->given) + 1 : 0; i < arguments->given_count; i++) {
		if (strcmp(arguments->given[i].flag->name, name) == 0)
			return &arguments->given[i];
	}
	return NULL;
}

static bool names_file(const struct flag *flag)
{
	const char *what = flag->argument != NULL ? flag->argument : "";
	return strstr(what, "FILE") != NULL || strcmp(what, "DIR") == 0 || strcmp(what, "PATH") == 0;
}

int arguments_check_text(const struct arguments *arguments, bool values_too)
{
	bool valid = true;
	for (int i = 0; i < arguments->given_count && valid; i++) {
		const struct given_flag *given = &arguments->given[i];
		valid = names_file(given->flag) || check_text(given->value, given->flag->name);
	}
	for (int i = 0; values_too && i < arguments->value_count && valid; i++)
		valid = check_text(arguments->values[i], "an argument");
	for (int i = 0; values_too && i < arguments->rest_count && valid; i++)
		valid = check_text(arguments->rest[i], "an argument");
	return valid ? EXIT_DONE : EXIT_USAGE;
}

int call_command(struct context *context, const char *words, const char *const *values, const char *const *options)
{
	const char *flags[FLAGS_MAX] = {NULL};
	struct arguments arguments = {.command = command_at(0), .flags = flags, .values = values};
	for (size_t i = 1; strcmp(arguments.command->words, words) != 0; i++)
		arguments.command = command_at(i);
	for (; options != NULL && options[0] != NULL; options += 2)
		flags[flag_index(arguments.command->flags, options[0])] = options[1];
	while (values[arguments.value_count] != NULL)
		arguments.value_count++;
	return arguments.command->run(context, &arguments);
}

bool flag_number(const struct arguments *arguments, const char *name, uint64_t *ret_number)
{
	return !flag_given(arguments, name) || parse_number(flag_value(arguments, name), name, ret_number);
}

void print_error(const char *format, ...)
{
	va_list values;
	va_start(values, format);
	fputs("clusterctl: ", stderr);
	vfprintf(stderr, format, values);
	fputc('\n', stderr);
	va_end(values);
}

uint64_t random_id(void)
{
	uint64_t id;
	if (getrandom(&id, sizeof id, 0) != sizeof id)
		exit(FAIL_WITH(EXIT_FAILED, "the system gives no random numbers"));
	return id | 1;
}
