/* See dropped_options.h. */
#include "dropped_options.h"

#include "aliases.h"
#include "ask.h"

#include <string.h>

/* The names with a comma after each. One that sets a variable counts as "--env NAME". */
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
		int variable = is_among(flag->name, "--env,--secret") ? (int)strcspn(given->value, "=,") : 0;
		buffer_format(&list, "%s%s%.*s,", flag->name, variable > 0 ? " " : "", variable, given->value);
	}
	const char *text = arena_string(&context->arena, slice_of(buffer_string(&list)));
	buffer_finish(&list);
	return text;
}

static char *read_last(struct context *context, const char *subject, char key[300])
{
	struct reply reply;
	snprintf(key, 300, "clusterd/options/%s", subject);
	if (try_ask(context, REQUEST(get, Get, .key = key), &reply) != 0)
		return arena_string(&context->arena, SLICE(""));
	char *last = arena_string(&context->arena, reply.payload);
	reply_finish(&reply);
	return last;
}

void warn_of_dropped_options(struct context *context, const char *subject)
{
	struct buffer dropped = BUFFER_EMPTY;
	char key[300];
	const char *given = list_given(context, "");
	char *rest = read_last(context, subject, key);
	for (const char *name; (name = strsep(&rest, ",")) != NULL;) {
		if (!is_among(name, given))
			buffer_format(&dropped, "%s%s", dropped.size > 0 ? ", " : "", name);
	}
	if (dropped.size > 0)
		print_error("warning: the last `%s` had options that this one lacks, so they no longer apply: %s",
		            context->arguments->command->words, buffer_string(&dropped));
	buffer_finish(&dropped);
}

void remember_options(struct context *context, const char *subject, const char *passing)
{
	struct error ignored;
	struct reply reply;
	char key[300];
	const char *given = list_given(context, passing);
	if (strcmp(read_last(context, subject, key), given) != 0 &&
	    client_ask(context->client, REQUEST(put, Put, .key = key), slice_of(given), &reply, &ignored) == 0)
		reply_finish(&reply);
}
