/* What a command does when its name is listed or lost; see listed_name.h. */
#include "listed_name.h"

#include "command.h"

/* The last two mean that the other program uses another kind, number of partitions or schema. */
static bool is_taken(int code)
{
	return code == CLUSTERD_ERR_EXISTS || code == CLUSTERD_ERR_CONFLICT || code == CLUSTERD_ERR_TYPE;
}

bool listed_name_update(struct listed_name *name, const struct clusterd_error *news, struct clusterd_error *error)
{
	if (news == NULL) {
		if (name->reported != 0)
			print_error("the cluster lists \"%s\" again", name->text);
		name->was_listed = true;
		name->reported = 0;
		return true;
	}
	if (!name->was_listed) {
		*error = *news;
		return false;
	}
	if (is_taken(news->code) && !name->keeps_running) {
		error->code = news->code;
		snprintf(error->text, sizeof error->text,
		         "another program has taken over the name: %.380s" LISTED_NAME_HINT, news->text);
		return false;
	}
	if (news->code != name->reported && is_taken(news->code))
		print_error("warning: another program has taken over the name: %s; retrying", news->text);
	else if (news->code != name->reported)
		print_error("warning: the cluster no longer lists \"%s\" (%s); retrying", name->text, news->text);
	name->reported = news->code;
	return true;
}
