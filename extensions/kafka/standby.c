/* Finds nodes that would run the bridge differently after a takeover. The node that holds the election stores its options
 * in the key kafka/PREFIX/options. Each other node compares its own options with that key, and reports a difference. */
#include "bridge.h"

#include <stdlib.h>
#include <string.h>

#define COMPARE_MS 2000

static void stored(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct bridge *bridge = context;
	(void)reply;
	bridge->standby.request = NULL;
	if (error != NULL)
		bridge_warn(bridge, "cannot store the options, retrying: %s", error->text);
}

/* Returns the first line of `own` that is not the same line of `other`, and that line in `ret_other`. Returns NULL if
 * there is none. */
static const char *find_difference(const char *own, const char *other, const char **ret_other)
{
	for (size_t size; *own != '\0'; own += size, other += size) {
		size = strcspn(own, "\n") + 1;
		if (strncmp(own, other, size) != 0) {
			*ret_other = other;
			return own;
		}
	}
	return NULL;
}

static void loaded(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct bridge *bridge = context;
	const char *summary = bridge->options.summary;
	const char *other = NULL;
	struct slice value = SLICE("");
	bridge->standby.request = NULL;
	if (error != NULL && error->code != CLUSTERD_ERR_NOT_FOUND)
		return; /* The next comparison tries again. */
	if (error == NULL)
		value.data = clusterd_reply_value(reply, &value.size);
	char *text = allocated(strndup(value.size != 0 ? value.data : "", value.size));
	const char *own = find_difference(summary, text, &other);
	bool holds = bridge->contender != NULL && clusterd_contender_standing(bridge->contender) == CLUSTERD_HOLDS;
	if (own != NULL && holds)
		bridge->standby.request = clusterd_key_put_begin(bridge->client, bridge->standby.key, summary,
		                                                 strlen(summary), 0, CLUSTERD_ALWAYS,
		                                                 REQUEST_TIMEOUT_MS, stored, bridge);
	if (own != NULL && !holds && error == NULL)
		problem_begin_options(bridge, (struct slice){own, strcspn(own, "\n")},
		                      (struct slice){other, strcspn(other, "\n")});
	else
		problem_end_options(bridge);
	free(text);
}

void standby_run(struct bridge *bridge)
{
	struct standby *standby = &bridge->standby;
	if (standby->request != NULL || bridge->now_ms < standby->due_ms)
		return;
	standby->due_ms = bridge->now_ms + COMPARE_MS;
	snprintf(standby->key, sizeof standby->key, "kafka/%s/options", bridge->options.prefix);
	standby->request = clusterd_key_get_begin(bridge->client, standby->key, REQUEST_TIMEOUT_MS, loaded, bridge);
}
