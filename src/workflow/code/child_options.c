/* See child_options.h. */
#include "workflow/code/child_options.h"

#include "workflow/code/members.h"
#include "workflow/code/start_rules.h"

#define TIME_MAX (INT64_C(1) << 48)

int child_options_read(struct arena *arena, const struct code_command *command, struct child_options *ret_options,
                       struct error *error)
{
	enum { NUMBERS = 4, RERUN = 8, COUNT };
	static const char *const names[] = {"version",       "at_ms",  "debounce_ms", "debounce_max_ms", "reuse_key",
	                                    "release_files", "resume", "no_cache",    "rerun",           NULL};
	struct child_options options = {.rerun = ""};
	int64_t *const numbers[] = {&options.version, &options.at_ms, &options.debounce, &options.debounce_max};
	bool *const flags[] = {&options.reuse_key, &options.release_files, &options.resume, &options.no_cache};
	struct slice values[COUNT] = {0}, rerun = SLICE("");
	*ret_options = options;
	if (command->options.size == 0)
		return 0;
	int code = members_read(command->options, names, values, error);
	for (int i = 0; i < RERUN && code == 0; i++)
		code = i < NUMBERS ? member_integer(names[i], values[i], 1, i == 0 ? INT32_MAX : TIME_MAX, numbers[i],
		                                    error)
		                   : member_flag(names[i], values[i], flags[i - NUMBERS], error);
	if (code != 0 || (code = member_text(arena, "rerun", values[RERUN], &rerun, error)) != 0)
		return code;
	if ((options.at_ms != 0) + (options.debounce != 0) + (command->ms > 0) > 1)
		return error_set(error, ERR_INVALID, "a start can have only one of a time, a delay and a debounce");
	if (options.debounce_max != 0 && (options.debounce == 0 || options.debounce > options.debounce_max))
		return error_set(error, ERR_INVALID,
		                 "the maximum of a debounce needs a debounce that is no longer than it");
	if (command->key.size == 0 && (options.reuse_key || options.debounce != 0))
		return error_set(error, ERR_INVALID, "a start that is debounced or reuses its key needs a key");
	if (options.debounce_max == 0)
		options.debounce_max = DEBOUNCES_BY_DEFAULT * options.debounce;
	options.rerun = arena_string(arena, rerun);
	*ret_options = options;
	return 0;
}
