/* See aliases.h. An alias has exactly the meaning of its command. Words that are only similar get a hint (hints.c). */
#include "aliases.h"

#include "ask.h"

#include <stdlib.h>
#include <string.h>

enum { LIST, SHOW };

/* A noun takes each of these verbs for the first one in that row which it has. */
static const char *const verbs[][6] = {
	[LIST] = {"list", "ls", "ps"},
	[SHOW] = {"show", "status", "describe", "inspect", "info"},
	{"delete", "remove", "rm", "del"},
	{"logs", "log"},
};

/* Nouns and whole commands. A noun's plural needs no row, and a verb here is the first of its row above. */
static const struct alias {
	const char *names, *meaning;
} aliases[] = {
	{"alloc,allocs,pod,pods", "allocation"},
	{"ps", "job list"},
	{"log", "logs"},
	{"job exec", "exec"},
	{"info,cluster-info,leader show,leader list", "status"},
	{"server members", "member list"},
	{"problem,problem list,problem show,problems list,problems show", "problems"},
	{"compose show", "compose ps"},
	{"kv show", "kv get"},
	{"store show", "store get"},
	{"store list", "store replicas"},
	{"topic show,collection show", "topic lookup"},
	{"collection list", "topic list"},
	{"snapshot list", "backup list"},
	{"machine list,machine show", "member list"},
	{"heartbeat list,heartbeat show", "notices status"},
	{"time list,time show", "clock"},
};

bool is_among(const char *word, const char *list)
{
	while (!slice_is((struct slice){list, strcspn(list, ",")}, word) && (list = strchr(list, ',')) != NULL)
		list++;
	return list != NULL;
}

static const char *meaning_of(const char *name)
{
	for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++) {
		if (is_among(name, aliases[i].names))
			return aliases[i].meaning;
	}
	return name;
}

const char *verb_of(const struct command_line *command, const char *noun)
{
	size_t length = strlen(noun);
	bool has_noun = strncmp(command->words, noun, length) == 0 && command->words[length] == ' ';
	return has_noun ? command->words + length + 1 : NULL;
}

const struct command_line *command_named(const char *noun, const char *verb)
{
	for (size_t i = 0; i < command_count(); i++) {
		const char *own = verb[0] != '\0' ? verb_of(command_at(i), noun) : command_at(i)->words;
		if (own != NULL && strcmp(own, verb[0] != '\0' ? verb : noun) == 0)
			return command_at(i);
	}
	return NULL;
}

const char *noun_named(const char *word)
{
	static char noun[64];
	size_t length = (size_t)snprintf(noun, sizeof noun, "%s", meaning_of(word));
	for (size_t i = 0; i < 2 * command_count() && length > 0 && length < sizeof noun; i++) {
		if (i == command_count() && noun[length - 1] == 's')
			noun[length - 1] = '\0';
		if (verb_of(command_at(i % command_count()), noun) != NULL)
			return noun;
	}
	return NULL;
}

/* --- one row of a list --- */

static const struct command_line *whole_list;

static bool row_is_named(struct slice row, const char *name, struct arena *arena)
{
	struct slice noun = {whole_list->words, strcspn(whole_list->words, " ")};
	const char *columns[] = {"name", "id", arena_string(arena, noun)};
	struct buffer text = BUFFER_EMPTY;
	bool found = false;
	for (size_t i = 0; i < sizeof columns / sizeof columns[0] && !found; i++) {
		struct slice value = json_get(row, columns[i]);
		found = json_kind(value) == JSON_STRING ? strcmp(json_text(value, &text), name) == 0
		                                        : json_kind(value) == JSON_NUMBER && slice_is(value, name);
	}
	buffer_finish(&text);
	return found;
}

/* Runs the list with its output as JSON in memory, and prints the rows that have the name. */
static int run_rows_named(struct context *context, const struct arguments *arguments)
{
	struct arguments of_list = *arguments;
	enum output_form form = context->form;
	FILE *real = stdout;
	char *json = NULL;
	size_t size = 0;
	size_t count = 0;
	if (arguments->value_count == 0)
		return whole_list->run(context, arguments);
	if ((stdout = open_memstream(&json, &size)) == NULL)
		abort();
	of_list.value_count = 0;
	context->form = OUTPUT_JSON;
	int code = whole_list->run(context, &of_list);
	fclose(stdout);
	stdout = real;
	struct buffer rows = BUFFER_EMPTY;
	JSON_EACH (row, code == EXIT_DONE ? ((struct slice){json, size}) : SLICE("[]")) {
		if (row_is_named(row, arguments->values[0], &context->arena))
			buffer_format(&rows, "%c%.*s", count++ == 0 ? '[' : ',', SLICE_ARGS(row));
	}
	buffer_append_char(&rows, ']');
	if (count > 0)
		output_objects_report(form, buffer_slice(&rows), stdout);
	else if (code == EXIT_DONE)
		code = FAIL_WITH(EXIT_FAILED, "\"%s\" is not in `clusterctl %s`", arguments->values[0],
		                 whole_list->words);
	buffer_finish(&rows);
	free(json);
	return code;
}

/* A command that takes a name, and shows only that part of a list. */
static const struct command_line *rows_named(const struct command_line *list)
{
	static struct command_line command;
	if (list == NULL || list->values_min > 0)
		return list;
	whole_list = list;
	command = *list;
	command.usage = "[NAME]";
	command.values_max = 1;
	command.run = run_rows_named;
	return &command;
}

/* --- finding a command --- */

static const char *const *row_of(const char *verb)
{
	for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
		for (const char *const *each = verbs[i]; *each != NULL; each++) {
			if (strcmp(*each, verb) == 0)
				return verbs[i];
		}
	}
	return NULL;
}

static const struct command_line *with_verb(const char *noun, const char *verb)
{
	const char *const *row = row_of(verb);
	const struct command_line *command = command_named(noun, verb);
	char both[128];
	snprintf(both, sizeof both, "%s %s", noun, row != NULL ? row[0] : verb);
	if (command == NULL)
		command = command_named(meaning_of(both), "");
	for (const char *const *each = row; each != NULL && *each != NULL && command == NULL; each++)
		command = command_named(noun, *each);
	const struct command_line *status = command_named(noun, "status");
	if (command == NULL && row == verbs[LIST] && status != NULL && status->values_min == 0)
		return status;
	return command == NULL && row == verbs[SHOW] ? rows_named(command_named(noun, "list")) : command;
}

/* The verb may come first if it only reads, as in `get jobs` and `describe node a`. */
static const struct command_line *with_two_words(const char *first, const char *second)
{
	const char *noun = noun_named(first);
	const struct command_line *command = with_verb(noun != NULL ? noun : first, second);
	if (command != NULL || command_named(first, "") != NULL || (noun = noun_named(second)) == NULL)
		return command;
	if (strcmp(first, "get") == 0)
		return command_named(noun, "get") != NULL ? command_named(noun, "get")
		                                          : rows_named(with_verb(noun, "list"));
	return row_of(first) == verbs[LIST] || row_of(first) == verbs[SHOW] ? with_verb(noun, first) : NULL;
}

const struct command_line *find_command(const char *const *words, int count, int *ret_taken)
{
	const struct command_line *command = count > 1 && words[1][0] != '\0' ? with_two_words(words[0], words[1])
	                                                                      : NULL;
	*ret_taken = command != NULL ? 2 : 1;
	if (command != NULL || count == 0)
		return command;
	command = command_named(meaning_of(words[0]), "");
	const char *noun = noun_named(words[0]);
	bool is_plural = noun != NULL && strcmp(noun, words[0]) != 0 && words[0][strlen(words[0]) - 1] == 's';
	return command == NULL && count == 1 && is_plural ? with_verb(noun, "list") : command;
}

bool option_is_needless(const char *const *words, int count, const char *option)
{
	static const struct alias needless[] = {
		{"-t,--timestamps,--all-containers", "logs"},
		{"-verbose,--verbose,-A,--all-namespaces,--no-trunc",
	         "job list,job status,node status,allocation list,allocation status"},
		{"-enable,-yes,--yes,--ignore-daemonsets,--delete-emptydir-data", "node drain"},
		{"-d,-detach,--detach,-yes", "job run,job stop,job dispatch"},
	};
	int taken;
	const struct command_line *command = find_command(words, count, &taken);
	for (size_t i = 0; i < sizeof needless / sizeof needless[0] && command != NULL; i++) {
		if (is_among(option, needless[i].names) && is_among(command->words, needless[i].meaning))
			return true;
	}
	return false;
}

const char *without_kind(const struct command_line *command, const char *argument)
{
	char kind[16];
	size_t length = strcspn(argument, "/");
	snprintf(kind, sizeof kind, "%.*s", (int)length, argument);
	bool takes_job = is_among(command->words, "logs,exec") ||
	                 (verb_of(command, "job") != NULL && strncmp(command->usage, "NAME", 4) == 0);
	return takes_job && argument[length] == '/' && is_among(kind, "deployment,deploy,service,svc,job,cronjob,pod")
	               ? argument + length + 1
	               : argument;
}

void aliases_describe(struct buffer *out)
{
	buffer_append_string(out, "Every noun takes these verbs for each other:");
	for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
		for (const char *const *each = verbs[i]; *each != NULL; each++)
			buffer_format(out, "%s `%s`", each != verbs[i] ? "," : i > 0 ? ";" : "", *each);
	}
	buffer_append_string(out, ". A noun may be plural, and a verb that reads may come first, as in `get jobs`.");
}
