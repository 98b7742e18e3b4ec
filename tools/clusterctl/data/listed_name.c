/* What a command does when its name is listed, taken or lost; see listed_name.h. */
#include "listed_name.h"

#include "command.h"

#include "client/contender.h"

#include <stdlib.h>

#define LOOKUP_MS 1000

/* The last two mean that the other program uses another kind, number of partitions or schema. */
static bool is_taken(int code)
{
	return code == CLUSTERD_ERR_EXISTS || code == CLUSTERD_ERR_CONFLICT || code == CLUSTERD_ERR_TYPE;
}

/* A process can outlive the lock whose variables it has inherited, so the cluster is asked. If it does not answer, the
 * lock counts as held: its holder stops this command when the lease ends. */
static bool holds(struct clusterd_client *client, const char *kind, const char *name)
{
	const char *own = getenv("CLUSTERD_FENCING_TOKEN");
	uint64_t token;
	if (name == NULL || own == NULL)
		return false;
	int code = contender_find_token(client, kind, name, &token, LOOKUP_MS);
	return code == 0 ? token == strtoull(own, NULL, 10) : code != CLUSTERD_ERR_NOT_FOUND;
}

/* Returns "lock" or "election", or NULL if this command runs under neither. */
static const char *held_kind(struct clusterd_client *client)
{
	if (holds(client, "election", getenv("CLUSTERD_ELECTION")))
		return "election";
	return holds(client, "lock", getenv("CLUSTERD_LOCK")) ? "lock" : NULL;
}

void listed_name_update(struct listed_name *name, const struct clusterd_error *news)
{
	name->refusal = news != NULL ? *news : (struct clusterd_error){0};
	if (news != NULL)
		return;
	if (name->reported != 0 && name->was_listed)
		print_error("the cluster lists \"%s\" again", name->text);
	name->was_listed = true;
	name->reported = 0;
}

bool listed_name_check(struct listed_name *name, struct clusterd_client *client, struct clusterd_error *error)
{
	const struct clusterd_error news = name->refusal;
	if (news.code == 0)
		return true;
	bool may_lose_name = name->was_listed && name->keeps_running;
	const char *held = is_taken(news.code) && !may_lose_name ? held_kind(client) : NULL;
	if (name->refusal.code == 0) /* It was listed meanwhile. */
		return true;
	name->refusal.code = 0;
	bool was_waiting = name->reported != 0 && !is_taken(news.code);
	if (held == NULL && !name->was_listed && !was_waiting) {
		*error = news;
		return false;
	}
	if (held == NULL && is_taken(news.code) && !may_lose_name) {
		error->code = news.code;
		snprintf(error->text, sizeof error->text,
		         "another program has taken over the name: %.380s" LISTED_NAME_HINT, news.text);
		return false;
	}
	if (news.code == name->reported)
		return true;
	name->reported = news.code;
	if (held != NULL)
		print_error("another program has the name \"%s\"; waiting for it while the %s is held", name->text,
		            held);
	else if (is_taken(news.code))
		print_error("warning: another program has taken over the name: %s; retrying", news.text);
	else
		print_error("warning: the cluster no longer lists \"%s\" (%s); retrying", name->text, news.text);
	return true;
}
