/* Chooses among the requests for a start. */
#include "wire/start.h"

bool start_has_reuse_options(const Clusterd__Wire__Start *start)
{
	return start->resume || start->no_cache || start->keep_failed || start->keep_going || start->rerun[0] != '\0';
}

bool start_has_options(const Clusterd__Wire__Start *start)
{
	return start->queue[0] != '\0' || start->at_ms != 0 || start->delay_ms != 0 || start->reuse_key ||
	       start->signal[0] != '\0';
}

void start_attach(Clusterd__Wire__Request *request, Clusterd__Wire__Start *start)
{
	request->body_case = start_has_options(start) ? CLUSTERD__WIRE__REQUEST__BODY_START_WITH
	                                              : CLUSTERD__WIRE__REQUEST__BODY_START;
	if (start->ask || start->redeliver || start->labels[0] != '\0' || start->deadline_ms != 0)
		request->body_case = CLUSTERD__WIRE__REQUEST__BODY_START_EXTENDED;
	if (start->debounce_ms != 0 || start->debounce_max_ms != 0)
		request->body_case = CLUSTERD__WIRE__REQUEST__BODY_START_DEBOUNCED;
	request->start = start;
}
