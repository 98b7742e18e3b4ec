/* See dropped_options.h. */
#include "dropped_options.h"

#include "aliases.h"
#include "ask.h"

#include "base/memory.h"
#include "queries/jobs.h"
#include "workflow/jobs/changed_settings.h"
#include "workflow/jobs/job.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

const struct arguments *with_option(struct context *context, const struct arguments *arguments, const char *name,
                                    const char *value)
{
	struct arguments *copy = arena_alloc(&context->arena, sizeof *copy);
	const char **flags = arena_alloc(&context->arena, FLAGS_MAX * sizeof *flags);
	struct given_flag *given = arena_alloc(&context->arena, ((size_t)arguments->given_count + 1) * sizeof *given);
	const struct flag *declared = arguments->command->flags;
	*copy = *arguments;
	copy->flags = flags;
	copy->given = given;
	for (int i = 0; i < arguments->given_count; i++)
		given[i] = arguments->given[i];
	for (size_t i = 0; i < FLAGS_MAX && declared[i].name != NULL; i++) {
		bool is_added = strcmp(declared[i].name, name) == 0;
		flags[i] = is_added ? value : arguments->flags[i];
		if (is_added)
			given[copy->given_count++] = (struct given_flag){&declared[i], value};
	}
	assert(copy->given_count == arguments->given_count + 1);
	return copy;
}

struct slice declared_setting(struct context *context, const char *declaration, const char *name)
{
	struct buffer text = BUFFER_EMPTY;
	job_setting_text(slice_of(declaration), name, &text);
	struct slice kept = slice_of(arena_string(&context->arena, slice_of(buffer_string(&text))));
	buffer_finish(&text);
	return kept;
}

/* The names with a comma after each. One that may be repeated has its value, up to any "=", as in "--env NAME". */
static const char *list_given(struct context *context, const char *passing)
{
	const struct arguments *arguments = context->arguments;
	struct buffer list = BUFFER_EMPTY;
	for (const struct given_flag *given = arguments->given; given < arguments->given + arguments->given_count;
	     given++) {
		const struct flag *flag = given->flag;
		if (is_among(flag->name, passing) || flag < arguments->command->flags ||
		    flag > arguments->command->flags + FLAGS_MAX)
			continue;
		int variable = is_among(flag->name, "--env,--secret,--exclude,--include,--trusted-proxy,--node")
		                       ? (int)strcspn(given->value, "=,")
		                       : 0;
		buffer_format(&list, "%s%s%.*s,", flag->name, variable > 0 ? " " : "", variable, given->value);
	}
	const char *text = arena_string(&context->arena, slice_of(buffer_string(&list)));
	buffer_finish(&list);
	return text;
}

#define KEY_SIZE 300

/* The key's value is the version of the job that the options made, a comma, and the list. */
static char *read_last(struct context *context, const char *subject, char key[KEY_SIZE], long long *ret_version)
{
	struct slice row;
	struct slice value;
	snprintf(key, KEY_SIZE, JOB_OPTIONS_KEY "%s", subject);
	try_row(context, SQL(SERVING_VERSION, subject), &row);
	*ret_version = cell_number(row, 0);
	try_json(context, REQUEST(get, Get, .key = key), &value);
	return arena_string(&context->arena, value.size > 0 ? value : SLICE(""));
}

void warn_of_dropped_options(struct context *context, const char *subject)
{
	struct buffer dropped = BUFFER_EMPTY;
	char key[KEY_SIZE];
	long long version;
	const char *given = list_given(context, "");
	const char *command = context->arguments->command->words;
	char *rest = read_last(context, subject, key, &version);
	if (strtoll(strsep(&rest, ","), NULL, 10) != version && version != 0) {
		print_error("warning: this replaces all options of the last `%s`, which are not on record for version "
		            "%lld; "
		            "`clusterctl process show %s@%lld` prints its settings",
		            command, version, subject, version);
		return;
	}
	for (const char *name; (name = strsep(&rest, ",")) != NULL;) {
		if (!is_among(name, given))
			buffer_format(&dropped, "%s%s", dropped.size > 0 ? ", " : "", name);
	}
	if (dropped.size > 0)
		print_error("warning: the last `%s` had options that this one lacks, so they no longer apply: %s",
		            command, buffer_string(&dropped));
	buffer_finish(&dropped);
}

void attach_options(struct context *context, const char *subject, const char *passing, enum part_time time)
{
	char key[KEY_SIZE];
	snprintf(key, KEY_SIZE, JOB_OPTIONS_KEY "%s", subject);
	parts_append(context, PART_OPTIONS, time, key, slice_of(list_given(context, passing)));
}
