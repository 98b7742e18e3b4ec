/* The commands `process list`, `process pause` and `process resume`. */
#include "ask.h"

#include "queries/workflows.h"

int run_process_list(struct context *context, const struct arguments *arguments)
{
	const char *sql = flag_given(arguments, "--all") ? DEFINITION_VERSIONS " ORDER BY name, version"
	                                                 : DEFINITION_LISTING " ORDER BY name";
	return print_query(context, sql, NULL, 0);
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
