/* A restored catalog lacks the volumes that were created after the backup, and that of a new cluster lacks all. Their
 * tasks would start empty on any node. So a node tells each new leader about the directories that it has inherited
 * from an earlier member, and the leader binds those that the catalog does not have to that node.
 *
 * A directory that this member has used, or that has been moved or forgotten, is not claimed. */
#include "node/jobs/placing_internal.h"

#include "base/json.h"
#include "catalog/tables/jobs/job_volumes.h"

#include <string.h>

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

/* Removes the text up to `separator` from the front of `rest`, and returns it. */
static struct slice take_until(struct slice *rest, char separator)
{
	const char *end = rest->size != 0 ? memchr(rest->data, separator, rest->size) : NULL;
	struct slice taken = {rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
	*rest = end != NULL ? (struct slice){end + 1, rest->size - taken.size - 1} : SLICE("");
	return taken;
}

/* Each is kept as the member's id and the line "JOB NAME TASK" until the cluster supports volumes, which a new one does
 * only after a moment. */
void volume_claims_take(struct node *node, uint64_t member, struct slice lines)
{
	struct buffer *claims = &node->placing->volume_claims;
	while (lines.size != 0 && claims->size < CLAIMS_SIZE_MAX) {
		buffer_append(claims, &member, sizeof member);
		buffer_append_slice(claims, take_until(&lines, '\n'));
		buffer_append_char(claims, '\n');
	}
}

static void claim(struct node *node, uint64_t id, struct slice line)
{
	struct slice job = take_until(&line, ' ');
	struct slice name = take_until(&line, ' ');
	struct gossip_member member;
	long long task;
	if (!volume_name_is_valid(job) || !volume_name_is_valid(name) || line.size == 0 ||
	    json_integer(line, 0, UINT32_MAX, &task) != 0 || !gossip_find(node->gossip, id, &member))
		return;
	const struct catalog_volume volume = {job, name, (uint32_t)task};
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
	for (struct slice rest = buffer_slice(&claims); rest.size != 0 && !node->failed;) {
		uint64_t member;
		memcpy(&member, rest.data, sizeof member);
		rest = (struct slice){rest.data + sizeof member, rest.size - sizeof member};
		claim(node, member, take_until(&rest, '\n'));
	}
	buffer_finish(&claims);
}
