/* See chosen_namespace.h. */
#include "chosen_namespace.h"

#include "ask.h"
#include "safe_streams.h"

#include "client/client.h"
#include "client/namespace_choice.h"
#include "queries/cluster.h"
#include "records/problem_owner.h"
#include "wire/request_changes.h"

#include <stdlib.h>

/* Each entry is a command, or the first word of several. These commands work without a namespace, because they need the
 * stored names of all work, or the jobs, keys and secrets that the cluster itself has in `default`. */
#define FOR_CLUSTER                                                                                                 \
	"backup,ingress,notices,heartbeat,registry,node,member,machine,snapshot,store,extension,recover,partition," \
	"quota,cluster-secret,copies,doctor,slurm,file list,file forget,workflow purge,"
/* These are the ones that only read. A token of another namespace would find nothing with those of the first list. */
#define READS_DEFAULT "backup list,backup verify,ingress status,ingress task,notices status,"
#define READS_CLUSTER                                                                                                 \
	"node holdings,node status,member list,snapshot save,snapshot inspect,store get,store replicas,store backup," \
	"extension list,partition list,quota list,cluster-secret status,copies,doctor,slurm,file list,"

/* A process runs one command, and libclusterd passes no context to check_change. */
static struct {
	bool has_all_namespaces;
	bool has_named_namespace;
	const char *stored_name; /* The command has looked up an id by this name of another namespace. */
} chosen;

static bool is_among(const char *words, const char *list)
{
	for (const char *end; (end = strchr(list, ',')) != nullptr; list = end + 1) {
		size_t size = (size_t)(end - list);
		if (strncmp(words, list, size) == 0 && (words[size] == '\0' || words[size] == ' '))
			return true;
	}
	return false;
}

static void name_namespace_once(const char *namespace)
{
	if (namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0}).size != 0 && !chosen.has_named_namespace)
		fprintf(stderr, "namespace: %s\n", namespace);
	chosen.has_named_namespace = true;
}

static int refuse_stored_name(struct slice name, struct error *error)
{
	return error_set(error, ERR_INVALID, STORED_NAME_IN_CHANGE, SLICE_ARGS(name), SLICE_ARGS(name_namespace(name)),
	                 SLICE_ARGS(name_short(name)));
}

/* The output of `exec` is that of the user's program, so it gets no line about the namespace. */
static int check_change(const struct clusterd_client *client, const Clusterd__Wire__Request *message,
                        struct error *error)
{
	if (chosen.stored_name != nullptr)
		return refuse_stored_name(slice_of(chosen.stored_name), error);
	if (request_type_of(message)->kind != REQUEST_CONTROL ||
	    message->body_case == CLUSTERD__WIRE__REQUEST__BODY_BEGIN_VOLUME)
		name_namespace_once(client->base.namespace);
	return 0;
}

void apply_namespace_rules(struct client *client)
{
	client_library(client)->has_all_namespaces = chosen.has_all_namespaces;
	client_library(client)->check_change = check_change;
}

int note_looked_up_name(struct context *context, const char *name)
{
	struct slice namespace = name_namespace(slice_of(name)), row = {0};
	if (namespace.size == 0 || chosen.has_all_namespaces ||
	    (context->namespace != nullptr && context->namespace[0] != '\0'))
		return EXIT_DONE;
	int code = ask_row(context, SQL(NAMESPACE_EXISTS, arena_string(&context->arena, namespace)), &row);
	if (row.size != 0)
		chosen.stored_name = arena_string(&context->arena, slice_of(name));
	return code;
}

/* --- the directory of a project --- */

/* `found` has the namespace of the paths before this one. Whoever sets the variable need not trust another user's file. */
static int read_directory(struct context *context, const char *path, char found[NAMESPACE_MAX + 1])
{
	char name[NAMESPACE_MAX + 1], here[NAMESPACE_MAX + 1];
	const char *variable = getenv(NAMESPACE_VARIABLE);
	bool has_variable = variable != nullptr && variable[0] != '\0';
	int code = namespace_of_directory(path, name, &context->error);
	if (code != 0 && !(code == ERR_DENIED && has_variable))
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	if (name[0] == '\0')
		return EXIT_DONE;
	namespace_of_directory(".", here, &context->error);
	const char *const others[][2] = {{has_variable ? variable : "", NAMESPACE_VARIABLE},
	                                 {here, "that of the working directory"},
	                                 {found, "that of another path"}};
	for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
		if (others[i][0][0] != '\0' && strcmp(others[i][0], name) != 0)
			return FAIL_WITH(EXIT_USAGE,
			                 "the file " NAMESPACE_FILE
			                 " of %s names %s, but %s names %s; choose with --namespace",
			                 path, name, others[i][1], others[i][0]);
	}
	memcpy(found, name, sizeof name);
	return EXIT_DONE;
}

static int read_project_directories(struct context *context, const struct arguments *arguments,
                                    char ret_name[NAMESPACE_MAX + 1])
{
	const char *words = arguments->command->words;
	int code = EXIT_DONE;
	for (int i = 0; strcmp(words, "apply") == 0 && i < arguments->value_count && code == EXIT_DONE; i++)
		code = read_directory(context, arguments->values[i], ret_name);
	for (int i = 0; is_among(words, "compose,") && i < arguments->given_count && code == EXIT_DONE; i++) {
		if (is_among(arguments->given[i].flag->name, "--file,--project-directory,"))
			code = read_directory(context, arguments->given[i].value, ret_name);
	}
	return code;
}

/* --- the choice --- */

static int add_prefix(struct context *context, const char *namespace, const char **name)
{
	struct slice prefix = namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0});
	if (name_prefix(slice_of(*name)).size != 0 && refuse_stored_name(slice_of(*name), &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	*name = name_with_prefix(&context->arena, prefix, slice_of(*name)).data;
	name_namespace_once(namespace);
	return EXIT_DONE;
}

/* `volume` is JOB/NAME. A shared volume has the prefix in its own name, and any other in that of its job. */
static int add_prefix_to_volume(struct context *context, const char *namespace, const char **volume)
{
	struct slice rest = name_without_prefix(SLICE(SHARED_VOLUME_SUBJECT), slice_of(*volume));
	struct slice start = {*volume, strlen(*volume) - rest.size};
	int code = add_prefix(context, namespace, &rest.data);
	*volume = name_with_prefix(&context->arena, start, slice_of(rest.data)).data;
	return code;
}

/* Without this, a command that changes many things at once would select them in all namespaces. */
static int keep_to_one_namespace(struct context *context, const struct arguments *arguments)
{
	const char *words = arguments->command->words;
	bool has_many = is_among(words, "workflow,job stop,") && strcmp(words, "workflow show") != 0;
	bool changes_many = false;
	struct slice process = SLICE("");
	for (int i = 0; i < arguments->given_count; i++) {
		const char *flag = arguments->given[i].flag->name;
		changes_many |= strcmp(flag, "--all") == 0 && has_many;
		changes_many |= strcmp(flag, "--prefix") == 0 && strcmp(words, "kv delete") == 0;
		process = strcmp(flag, "--process") == 0 ? slice_of(arguments->given[i].value) : process;
	}
	if (changes_many && name_prefix(process).size != 0 && refuse_stored_name(process, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	if (changes_many && (context->namespace == NULL || context->namespace[0] == '\0'))
		context->namespace = NAMESPACE_OWN;
	return EXIT_DONE;
}

/* A move and a restore are tools of the cluster that act on one volume, so they get its stored name. */
static int choose_for_cluster(struct context *context, const struct arguments *arguments, const char **values,
                              const char **flags)
{
	const struct command_line *command = arguments->command;
	const char *namespace = context->namespace != nullptr ? context->namespace : "";
	context->namespace = nullptr;
	chosen.has_all_namespaces = true;
	if (strcmp(command->words, "volume move") == 0)
		return add_prefix(context, namespace, &values[strcmp(values[0], "all-jobs") == 0]);
	if (strcmp(command->words, "backup restore") == 0 && flag_given(arguments, "--volume"))
		return add_prefix_to_volume(context, namespace, &flags[flag_index(command->flags, "--volume")]);
	if (namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0}).size == 0)
		return EXIT_DONE;
	return FAIL_WITH(EXIT_USAGE,
	                 "`%s` would change the whole cluster, but the namespace %s is chosen; repeat it with "
	                 "`--namespace default`",
	                 command->words, namespace);
}

int choose_namespace(struct context *context, const struct arguments *arguments, const char *given, const char **values,
                     const char **flags)
{
	const char *words = arguments->command->words;
	char name[NAMESPACE_MAX + 1], of_project[NAMESPACE_MAX + 1] = "";
	if (is_among(words, READS_DEFAULT READS_CLUSTER)) {
		context->namespace = nullptr;
		chosen.has_all_namespaces = is_among(words, READS_DEFAULT);
		return EXIT_DONE;
	}
	int code = given == nullptr ? read_project_directories(context, arguments, of_project) : EXIT_DONE;
	if (code != EXIT_DONE)
		return code;
	given = of_project[0] != '\0' ? arena_string(&context->arena, slice_of(of_project)) : given;
	if (namespace_choose(given, name, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	if (name[0] != '\0' || given != NULL)
		context->namespace = arena_string(&context->arena, slice_of(name));
	if (given != NULL)
		setenv(NAMESPACE_VARIABLE, given, 1); /* for the programs that it starts, such as the worker of `dev` */
	if (is_among(words, FOR_CLUSTER "volume move,"))
		return choose_for_cluster(context, arguments, values, flags);
	if (given != NULL)
		safe_streams_set_namespace(given);
	return keep_to_one_namespace(context, arguments);
}
