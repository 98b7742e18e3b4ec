/* `time correct`. */
#include "ask.h"
#include "commands_cluster.h"

int run_time_correct(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = ask_simple(context, REQUEST(correct_time, CorrectTime, NO_FIELDS), SLICE(""));
	if (code == 0)
		print_error("warning: scheduled times that have fired while the time was ahead will fire again");
	return code;
}
