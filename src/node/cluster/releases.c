/* Which release of clusterd each member runs, for `member list`, `status` and the metrics. It is only displayed: what a
 * member supports is decided by its state machine version (versions.c). */
#include "node/cluster/internal.h"

#include "base/json_writer.h"

#include <stdio.h>

#define RELEASE_SIZE_MAX 32
#define RELEASES_COUNTED_MAX 16

/* Another node chose the text, and it becomes the label of a metric. */
static bool is_release(struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		if ((text.data[i] < '0' || text.data[i] > '9') && text.data[i] != '.')
			return false;
	}
	return text.size > 0 && text.size <= RELEASE_SIZE_MAX;
}

const char *release_of_build(void)
{
	return CLUSTERD_VERSION;
}

const char *release_of_version(uint32_t version)
{
	/* An agent of release 0.1 reports no version. */
	static const char *const releases[MACHINE_VERSION + 1] = {"0.1", "0.1", "0.1", "0.2", "0.3",  "0.4",  "0.5",
	                                                          "0.6", "0.7", "0.8", "0.9", "0.10", "0.11", "0.12"};
	return version <= MACHINE_VERSION && releases[version] != NULL ? releases[version] : "unknown";
}

struct slice release_of_member(const struct gossip_member *member)
{
	struct slice release;
	if (gossip_value(member, KEY_RELEASE, &release) && is_release(release))
		return release;
	return slice_of(release_of_version(versions_of_member(member)));
}

void releases_status(const struct node *node, struct buffer *out)
{
	struct {
		struct slice release;
		uint64_t members;
	} counts[RELEASES_COUNTED_MAX + 1] = {[RELEASES_COUNTED_MAX] = {SLICE("other"), 0}};
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!gossip_is_live(&member))
			continue;
		struct slice release = release_of_member(&member);
		size_t at = 0;
		while (at < RELEASES_COUNTED_MAX && counts[at].members > 0 && !slice_equal(counts[at].release, release))
			at++;
		if (at < RELEASES_COUNTED_MAX)
			counts[at].release = release;
		counts[at].members++;
	}
	status_text(out, "version", release_of_build());
	buffer_append_string(out, ",\"member_versions\":");
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i <= RELEASES_COUNTED_MAX; i++) {
		char key[RELEASE_SIZE_MAX + 1];
		if (counts[i].members == 0)
			continue;
		snprintf(key, sizeof key, "%.*s", SLICE_ARGS(counts[i].release));
		json_write_uint(&json, key, counts[i].members);
	}
	json_end_object(&json);
}
