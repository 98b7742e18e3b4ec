/* `time correct`. */
#include "ask.h"
#include "commands_cluster.h"

int run_time_correct(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return ask_simple(context, REQUEST(correct_time, CorrectTime, NO_FIELDS), SLICE(""));
}
