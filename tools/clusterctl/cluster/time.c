/* `time correct`. */
#include "command.h"
#include "commands_cluster.h"

int run_time_correct(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CorrectTime body = CLUSTERD__WIRE__CORRECT_TIME__INIT;
	(void)arguments;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CORRECT_TIME;
	request.correct_time = &body;
	return ask_simple(context, &request, SLICE(""));
}
