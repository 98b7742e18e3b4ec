/* Chooses among the requests for a start. */
#include "wire/start.h"

#include <string.h>

bool start_has_reuse_options(const Clusterd__Wire__Start *start)
{
	return start->resume || start->no_cache || start->keep_failed || start->keep_going || start->rerun[0] != '\0';
}

bool start_has_options(const Clusterd__Wire__Start *start)
{
	return start->queue[0] != '\0' || start->at_ms != 0 || start->delay_ms != 0 || start->reuse_key ||
	       start->signal[0] != '\0';
}

int check_same_start(const Clusterd__Wire__Response *response, struct error *error)
{
	if (response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_STARTED || !response->started->other_arguments)
		return 0;
	/* The stored text ends by saying that the arguments were ignored. */
	const char *text = response->started->warning, *end = strrchr(text, ';');
	return error_set(error, ERR_REUSED, "%.*s; use another key for this request",
	                 end != NULL ? (int)(end - text) : (int)strlen(text), text);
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
