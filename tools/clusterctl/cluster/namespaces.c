/* See namespaces.h. */
#include "namespaces.h"

#include "ask.h"
#include "safe_streams.h"

#include "client/namespace_choice.h"
#include "queries/cluster.h"

#include <stdlib.h>

/* These commands use keys, secrets and jobs of the cluster itself, or need the stored names of all work. */
static bool is_for_whole_cluster(const struct command_line *command)
{
	static const char *const nouns[] = {"backup",  "ingress",   "notices",        "heartbeat", "registry",
	                                    "node",    "member",    "machine",        "snapshot",  "store",
	                                    "recover", "host-path", "cluster-secret", "copies",    "doctor",
	                                    "slurm",   "partition", "quota"};
	struct slice first = {command->words, strcspn(command->words, " ")};
	for (size_t i = 0; i < sizeof nouns / sizeof *nouns; i++) {
		if (slice_is(first, nouns[i]))
			return true;
	}
	return false;
}

/* These change the volumes and paths of jobs. A name that was meant for a chosen namespace would be that of `default`. */
static bool takes_stored_names(const struct command_line *command)
{
	return strcmp(command->words, "backup restore") == 0 ||
	       strncmp(command->words, "host-path", strlen("host-path")) == 0;
}

static int keep_to_stored_names(struct context *context, const struct command_line *command, const char *given)
{
	char name[NAMESPACE_MAX + 1] = "";
	if (takes_stored_names(command) && namespace_choose(given, name, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	const char *chosen = given != NULL                  ? given
	                     : !takes_stored_names(command) ? ""
	                     : name[0] != '\0'              ? name
	                                                    : context->namespace;
	context->namespace = NULL;
	if (chosen == NULL || namespace_prefix(chosen, (char[NAME_PREFIX_SIZE]){0}).size == 0)
		return EXIT_DONE;
	return FAIL_WITH(EXIT_USAGE,
	                 "`%s` is for the whole cluster, but the namespace %s is chosen; repeat it with `--namespace "
	                 "default`, and write names as %s~NAME",
	                 command->words, chosen, chosen);
}

int choose_namespace(struct context *context, const struct command_line *command, const char *given)
{
	char name[NAMESPACE_MAX + 1];
	if (is_for_whole_cluster(command))
		return keep_to_stored_names(context, command, given);
	if (namespace_choose(given, name, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	if (name[0] != '\0' || given != NULL)
		context->namespace = arena_string(&context->arena, slice_of(name));
	if (given != NULL) {
		setenv(NAMESPACE_VARIABLE, given, 1); /* for the programs that it starts, such as the worker of `dev` */
		safe_streams_set_namespace(given);
	}
	return EXIT_DONE;
}

void keep_to_one_namespace(struct context *context, const struct arguments *arguments, const char **flags)
{
	const char *words = arguments->command->words;
	bool is_workflow_action = strncmp(words, "workflow ", strlen("workflow ")) == 0 &&
	                          strcmp(words, "workflow show") != 0;
	bool changes_many = false;
	for (int i = 0; i < arguments->given_count; i++) {
		const char *flag = arguments->given[i].flag->name;
		changes_many |= strcmp(flag, "--all") == 0 && (is_workflow_action || strcmp(words, "job stop") == 0);
		changes_many |= strcmp(flag, "--prefix") == 0 && strcmp(words, "kv delete") == 0;
	}
	if (!changes_many || (context->namespace != NULL && context->namespace[0] != '\0'))
		return;
	context->namespace = NAMESPACE_OWN;
	for (int i = 0; i < arguments->given_count; i++) {
		struct slice value = slice_of(arguments->given[i].value);
		if (strcmp(arguments->given[i].flag->name, "--process") != 0 || name_prefix(value).size == 0)
			continue;
		context->namespace = arena_string(&context->arena, name_namespace(value));
		flags[flag_index(arguments->command->flags, "--process")] = name_short(value).data;
	}
}

int run_namespace_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, NAMESPACE_TABLE, NULL, 0);
}

int run_namespace_delete(struct context *context, const struct arguments *arguments)
{
	if (!check_text(arguments->values[0], "the name"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == 0 &&
	    try_ask(context, REQUEST(delete_namespace, DeleteNamespace, .name = unconst(arguments->values[0])), NULL) !=
	            0)
		return report(context);
	return code;
}
