/* A restored catalog lacks the volumes that were created after the backup, and that of a new cluster lacks all. Their
 * tasks would start empty on any node. So a node tells each new leader about the directories that it has inherited
 * from an earlier member, and the leader binds those that the catalog does not have to that node.
 *
 * A directory that this member has used, or that has been moved or forgotten, is not claimed. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/jobs/job_volumes.h"

#include <inttypes.h>
#include <stdlib.h>

#define CLAIMS_SIZE_MAX (1U << 20)

void volume_claims_send(struct node *node)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	struct buffer lines = BUFFER_EMPTY;
	if (node->host->tasks.inherited_volumes != NULL)
		node->host->tasks.inherited_volumes(node->context, &lines);
	message.inherited_volumes.data = (uint8_t *)lines.data;
	message.inherited_volumes.len = lines.size;
	if (lines.size != 0)
		tasks_tell_leader(node, &message);
	buffer_finish(&lines);
}

/* Each is kept as "MEMBER JOB NAME TASK" until the cluster supports volumes, which a new one does only after a moment. */
void volume_claims_take(struct node *node, uint64_t member, struct slice lines)
{
	struct buffer *claims = &node->placing->volume_claims;
	for (const char *end; claims->size < CLAIMS_SIZE_MAX && (end = memchr(lines.data, '\n', lines.size)) != NULL;) {
		size_t size = (size_t)(end - lines.data);
		buffer_format(claims, "%" PRIu64 " %.*s\n", member, (int)size, lines.data);
		lines = (struct slice){end + 1, lines.size - size - 1};
	}
}

static void claim(struct node *node, char *line)
{
	uint64_t id = strtoull(strsep(&line, " "), NULL, 10);
	const char *job = strsep(&line, " ");
	const char *name = strsep(&line, " ");
	struct gossip_member member;
	if (line == NULL || !volume_name_is_valid(slice_of(job)) || !volume_name_is_valid(slice_of(name)) ||
	    !gossip_find(node->gossip, id, &member))
		return;
	const struct catalog_volume volume = {slice_of(job), slice_of(name), (uint32_t)strtoul(line, NULL, 10)};
	struct command command = {.kind = COMMAND_JOB_CONTROL};
	struct buffer home = BUFFER_EMPTY;
	bool created;
	command.job_control = (struct job_control){
		.action = JOB_ACTION_ASSIGN_VOLUME,
		.job_name = volume.job,
		.volume = volume.name,
		.task = volume.task,
		.node_name = slice_of(member.name),
	};
	if (catalog_volume_read(node->catalog, &volume, &home, &created) == ERR_NOT_FOUND)
		node_propose(node, &command, true);
	buffer_finish(&home);
}

void volume_claims_turn(struct node *node)
{
	struct buffer claims = node->placing->volume_claims;
	if (claims.size == 0 || versions_current(node) < FEATURE_VOLUMES)
		return;
	node->placing->volume_claims = (struct buffer){0};
	buffer_append_char(&claims, '\0');
	for (char *rest = claims.data; rest != NULL && !node->failed;)
		claim(node, strsep(&rest, "\n"));
	buffer_finish(&claims);
}
