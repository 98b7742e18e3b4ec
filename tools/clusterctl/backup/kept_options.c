/* Completes the options of `backup configure` with those in force, which it reads from the declaration of BACKUP_JOB. An
 * option with an empty value only removes the one in force. */
#include "support.h"
#include "dropped_options.h"

#include "ask.h"
#include "queries/jobs.h"

struct merge {
	struct context *context;
	const struct arguments *typed, *merged;
	const char *declaration;
};

static void keep(struct merge *merge, const char *option, const char *value)
{
	if (!flag_given(merge->typed, option) && value[0] != '\0')
		merge->merged = with_option(merge->context, merge->merged, option, value);
}

static struct slice setting(const struct merge *merge, const char *name)
{
	struct slice text = declared_setting(merge->context, merge->declaration, name);
	return json_check(text, NULL) == 0 ? text : SLICE("null");
}

static const char *text_of(const struct merge *merge, struct slice value)
{
	return json_keep(&merge->context->arena, value);
}

static bool sets_variable(const struct arguments *arguments, const char *option, const char *name)
{
	FLAG_EACH (given, arguments, option) {
		if (strncmp(given->value, name, strlen(name)) == 0 && given->value[strlen(name)] == '=')
			return true;
	}
	return false;
}

/* Some variables have options of their own. A variable that is typed replaces the one in force, whether that is secret or not. */
static void keep_variables(struct merge *merge, const char *name_of_setting, const char *option)
{
	static const char *const own[][3] = {
		{"--env", "RESTIC_REPOSITORY", "--repository"},
		{"--env", BACKUP_LIMIT_VARIABLE, "--time-limit"},
		{"--env", BACKUP_EVERY_VARIABLE, "--verify-every"},
		{"--env", BACKUP_PARTS_VARIABLE, "--verify-parts"},
		{"--secret", BACKUP_PASSWORD_VARIABLE, "--password-secret"},
	};
	struct arena *arena = &merge->context->arena;
	struct slice object = setting(merge, name_of_setting), key, value;
	struct json_iterator members;
	if (json_kind(object) != JSON_OBJECT)
		return;
	for (json_iterate(&members, object); json_next(&members, &key, &value);) {
		const char *name = arena_string(arena, key), *own_option = NULL;
		for (size_t i = 0; i < sizeof own / sizeof *own; i++)
			own_option = strcmp(own[i][0], option) == 0 && strcmp(own[i][1], name) == 0 ? own[i][2]
			                                                                            : own_option;
		if (sets_variable(merge->typed, "--env", name) || sets_variable(merge->typed, "--secret", name) ||
		    (strcmp(name, "RESTIC_REPOSITORY") == 0 && flag_given(merge->typed, "--repository")))
			continue;
		if (own_option != NULL)
			keep(merge, own_option, text_of(merge, value));
		else
			merge->merged = with_option(merge->context, merge->merged, option,
			                            backup_format_in(arena, "%s=%s", name, text_of(merge, value)));
	}
}

/* The last word of `exec` is the request: "take", and then the --keep options as NAME=N. */
static void keep_retention(struct merge *merge)
{
	struct slice request = slice_of(text_of(merge, json_at(setting(merge, "exec"), 3)));
	bool types_any = false;
	for (const char *const *option = backup_keep_options; *option != NULL; option++)
		types_any = types_any || flag_or(merge->typed, *option, "")[0] != '\0';
	if (json_check(request, NULL) != 0 || flag_given(merge->typed, "--no-prune"))
		return;
	if (json_count(request) == 1 && !types_any)
		merge->merged = with_option(merge->context, merge->merged, "--no-prune", "");
	JSON_EACH (word, request) {
		const char *text = text_of(merge, word);
		for (const char *const *option = backup_keep_options; *option != NULL; option++) {
			if (strncmp(text, *option, strlen(*option)) == 0 && text[strlen(*option)] == '=')
				keep(merge, *option, text + strlen(*option) + 1);
		}
	}
}

static bool only_removes(const struct given_flag *given)
{
	const char *equals = strchr(given->value, '=');
	if (strcmp(given->flag->name, "--env") == 0 || strcmp(given->flag->name, "--secret") == 0)
		return equals != NULL && equals[1] == '\0';
	return given->flag->argument != NULL && given->value[0] == '\0';
}

int backup_keep_options_in_force(struct context *context, const struct arguments *typed,
                                 const struct arguments **ret_merged)
{
	static const char *const none[FLAGS_MAX];
	const struct flag *own = typed->command->flags;
	struct arguments *empty = arena_alloc(&context->arena, sizeof *empty);
	struct slice row;
	int code = ask_row(context, SQL(SERVING_SOURCE, BACKUP_JOB, "or stopped"), &row);
	if (code != EXIT_DONE)
		return code;
	*empty = (struct arguments){.command = typed->command, .flags = none};
	struct merge merge = {context, typed, empty, cell_text(context, row, 0)};
	for (const struct given_flag *given = typed->given; given < typed->given + typed->given_count; given++) {
		if (given->flag >= own && given->flag < own + FLAGS_MAX && !only_removes(given))
			merge.merged = with_option(context, merge.merged, given->flag->name, given->value);
	}
	keep_variables(&merge, "env", "--env");
	keep_variables(&merge, "secrets", "--secret");
	keep_retention(&merge);
	keep(&merge, "--schedule", text_of(&merge, setting(&merge, "schedule")));
	keep(&merge, "--timezone", text_of(&merge, setting(&merge, "timezone")));
	JSON_EACH (node, setting(&merge, "nodes"))
		keep(&merge, "--node", text_of(&merge, node));
	*ret_merged = merge.merged;
	return EXIT_DONE;
}
