/* The commands `process list`, `process pause` and `process resume`. */
#include "ask.h"

#include "queries/workflows.h"

int run_process_list(struct context *context, const struct arguments *arguments)
{
	struct slice has_pauses;
	int code = ask_row(context, SQL(HAS_PAUSED_PROCESSES), &has_pauses);
	if (code != 0)
		return code;
	if (flag_given(arguments, "--all"))
		return print_query(context,
		                   has_pauses.size != 0
		                           ? DEFINITION_VERSIONS(PROCESS_IS_PAUSED) " ORDER BY name, version"
		                           : DEFINITION_VERSIONS("0") " ORDER BY name, version",
		                   NULL, 0);
	return print_query(context,
	                   has_pauses.size != 0 ? DEFINITION_LISTING(PROCESS_IS_PAUSED) " ORDER BY name"
	                                        : DEFINITION_LISTING("0") " ORDER BY name",
	                   NULL, 0);
}

static int set_paused(struct context *context, const char *name, bool paused)
{
	if (!check_text(name, "the name of the process"))
		return EXIT_USAGE;
	if (strchr(name, '@') != NULL)
		return FAIL_WITH(EXIT_USAGE, "a pause holds all versions of a process, so give its name without one");
	return ask_simple(context, REQUEST(pause_process, PauseProcess, .name = unconst(name), .paused = paused),
	                  SLICE(""));
}

int run_process_pause(struct context *context, const struct arguments *arguments)
{
	return set_paused(context, arguments->values[0], true);
}

int run_process_resume(struct context *context, const struct arguments *arguments)
{
	return set_paused(context, arguments->values[0], false);
}
