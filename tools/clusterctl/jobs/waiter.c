/* See waiter.h. */
#include "waiter.h"

#include <string.h>

int waiter_run(struct waiter *waiter)
{
	bool has_failed = false;
	int code;
	while ((code = waiter->look(waiter)) == EXIT_DONE) {
		bool waits = false, is_under_way = false;
		for (const struct awaited *job = waiter->jobs; job < waiter->jobs + waiter->count; job++) {
			has_failed |= job->outcome == FAILED || job->replacement != 0;
			waits |= job->outcome == WAITING;
			is_under_way |= job->outcome == WAITING && job->is_under_way;
		}
		if (!(has_failed ? is_under_way : waits) || (code = waiter->pause(waiter)) != EXIT_DONE)
			break;
	}
	for (size_t i = 0; i < waiter->count; i++)
		buffer_finish(&waiter->jobs[i].shown);
	waiting_finish(&waiter->waiting);
	return has_failed ? EXIT_FAILED : code;
}

bool waiter_is_replaced(struct awaited *job, long long version, long long other)
{
	job->version = job->version != 0 ? job->version : version;
	if (job->version != version && job->version != other)
		job->replacement = version;
	return job->replacement != 0;
}

enum outcome waiter_outcome(const char *verdict)
{
	return strcmp(verdict, "ready") == 0 ? READY : strcmp(verdict, "failed") == 0 ? FAILED : WAITING;
}

bool waiter_is_news(struct awaited *job, struct slice text)
{
	if (text.size == 0 || slice_equal(text, buffer_slice(&job->shown)))
		return false;
	buffer_clear(&job->shown);
	buffer_append_slice(&job->shown, text);
	return true;
}
