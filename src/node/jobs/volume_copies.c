/* Keeps the catalog and the directories of volumes in agreement. A node tells each new leader, and a leader that it
 * returns to, which directories it has.
 *
 * A restored catalog lacks the volumes that were created after the backup, and that of a new cluster lacks all. Their
 * tasks would start empty on any node. So the leader binds a directory that a node has inherited from an earlier member
 * to that node, unless the catalog has the volume. After that, a restored cluster stops waiting for the node
 * (coordinator/state/jobs/awaited_nodes.h).
 *
 * A restored catalog may also name a copy that a later move has left behind. So the leader has such a copy marked as
 * outdated: at once, or when its node returns. The mark reaches the node before any later order to use the directory
 * again, which removes it.
 *
 * `volume forget` marks its copy too, but a task that starts on that node uses it. No task may use a copy that was
 * outdated while the volume existed, so the leader has that one marked as superseded as well. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "base/json.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/awaited_nodes.h"
#include "records/bytes.h"

#include <string.h>

#define CLAIMS_SIZE_MAX (1U << 20)
#define SUPERSEDED '!' /* begins a line of outdated_volumes */

/* Removes the text up to `separator` from the front of `rest`, and returns it. */
static struct slice take_until(struct slice *rest, char separator)
{
	const char *end = rest->size != 0 ? memchr(rest->data, separator, rest->size) : NULL;
	struct slice taken = {rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
	*rest = end != NULL ? (struct slice){end + 1, rest->size - taken.size - 1} : SLICE("");
	return taken;
}

static bool parse_line(struct slice line, struct catalog_volume *ret_volume)
{
	struct slice job = take_until(&line, ' ');
	struct slice name = take_until(&line, ' ');
	long long task;
	if (!volume_name_is_valid(job) || !volume_name_is_valid(name) || line.size == 0 ||
	    json_integer(line, 0, UINT32_MAX, &task) != 0)
		return false;
	*ret_volume = (struct catalog_volume){job, name, (uint32_t)task};
	return true;
}

/* --- on the node that has the directories ------------------------------------------------------------------------- */

void volume_copies_send(struct node *node, bool only_stamps)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	struct buffer inherited = BUFFER_EMPTY;
	struct buffer used = BUFFER_EMPTY;
	struct buffer all = BUFFER_EMPTY;
	if (node->host->tasks.list_volumes == NULL)
		return;
	node->host->tasks.list_volumes(node->context, only_stamps ? NULL : &inherited, &used, &all);
	if (!only_stamps && inherited.size + used.size == 0)
		buffer_append_char(&used, '\n'); /* an empty line tells that there is no directory */
	message.inherited_volumes = to_bytes(buffer_slice(&inherited));
	message.used_volumes = to_bytes(buffer_slice(&used));
	message.volume_directories = to_bytes(buffer_slice(&all));
	tasks_tell_leader(node, &message);
	buffer_finish(&inherited);
	buffer_finish(&used);
	buffer_finish(&all);
}

void volume_copies_mark(struct node *node, struct slice lines)
{
	struct catalog_volume volume;
	while (lines.size != 0 && node->host->tasks.retire_volume != NULL) {
		struct slice line = take_until(&lines, '\n');
		if (parse_line(take_until(&line, SUPERSEDED), &volume))
			node->host->tasks.retire_volume(node->context, volume.job, volume.name, volume.task);
		else if (parse_line(line, &volume) && node->host->tasks.supersede_volume != NULL)
			node->host->tasks.supersede_volume(node->context, volume.job, volume.name, volume.task);
	}
}

/* --- on the leader ------------------------------------------------------------------------------------------------ */

static void send_marks(struct node *node, uint64_t member, struct slice lines)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	const struct tenant *tenant = tenant_of(node->placing, member);
	message.outdated_volumes = to_bytes(lines);
	if (contact_has(node, tenant->member) && lines.size != 0)
		tenant_send(node, tenant, &message);
}

void volume_copies_supersede(struct node *node, uint64_t member, const struct catalog_volume *volume)
{
	struct catalog_volume_row row;
	struct buffer line = BUFFER_EMPTY;
	if (catalog_volume_read(node->catalog, volume, &row) != 0 || !row.created)
		return;
	buffer_format(&line, "%c%.*s %.*s %u", SUPERSEDED, SLICE_ARGS(volume->job), SLICE_ARGS(volume->name),
	              volume->task);
	send_marks(node, member, buffer_slice(&line));
	buffer_finish(&line);
}

void volume_copies_retire(struct node *node, uint64_t member, struct slice lines)
{
	struct catalog_volume volume;
	send_marks(node, member, lines);
	while (lines.size != 0) {
		if (parse_line(take_until(&lines, '\n'), &volume))
			volume_copies_supersede(node, member, &volume);
	}
}

/* A home that is not the name of any node may be this member's former name, and then its copy is the current one.
 * A successor of the catalog's copy shows that the servers were rolled back to before a move. A predecessor with
 * a higher counter than the catalog records has writes that nobody has given up. */
static bool is_left_behind(const struct node *node, const struct node_use *member, const struct catalog_volume *volume)
{
	struct catalog_volume_row row;
	int code = catalog_volume_read(node->catalog, volume, &row);
	bool left = code == ERR_NOT_FOUND;
	if (code == 0 && strcmp(row.node, member->name) != 0 &&
	    !volume_stamps_is_ahead(node, member, volume, &row.stamp)) {
		for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next)
			left = left || strcmp(use->name, row.node) == 0;
	}
	return left;
}

static void review_used(struct node *node, uint64_t id, struct slice lines)
{
	const struct node_use *member = machine_node(node->machine, id);
	struct buffer outdated = BUFFER_EMPTY;
	struct catalog_volume volume;
	while (lines.size != 0 && member != NULL) {
		struct slice line = take_until(&lines, '\n');
		if (parse_line(line, &volume) && is_left_behind(node, member, &volume))
			buffer_format(&outdated, "%.*s\n", SLICE_ARGS(line));
	}
	volume_copies_retire(node, id, buffer_slice(&outdated));
	buffer_finish(&outdated);
}

struct volume_claims_state {
	struct buffer claims;
	uint64_t last_index; /* of the last claim that was proposed */
	bool listed;         /* Some node has `volumes_listed` set. */
};

static inline struct volume_claims_state *state_of(const struct placing *placing)
{
	return placing->states[PART_VOLUME_CLAIMS];
}

/* An inherited directory is kept as the member's id and its line until propose_claims takes it. */
void volume_copies_take(struct node *node, uint64_t member, const Clusterd__Wire__TaskReports *reports)
{
	struct slice lines = to_slice(reports->inherited_volumes);
	struct buffer *claims = &state_of(node->placing)->claims;
	while (lines.size != 0 && claims->size < CLAIMS_SIZE_MAX) {
		buffer_append(claims, &member, sizeof member);
		buffer_append_slice(claims, take_until(&lines, '\n'));
		buffer_append_char(claims, '\n');
	}
	if (reports->inherited_volumes.len + reports->used_volumes.len != 0 && lines.size == 0) {
		tenant_of(node->placing, member)->volumes_listed = true;
		state_of(node->placing)->listed = true;
	}
	if (reports->volume_directories.len != 0) {
		volume_stamps_take(&tenant_of(node->placing, member)->copies, to_slice(reports->volume_directories));
		volume_stamps_wake(node->placing, false);
	}
	struct tenant *tenant = tenant_of(node->placing, member);
	if (reports->inherited_volumes.len + reports->used_volumes.len != 0) {
		buffer_clear(&tenant->used_volumes);
		buffer_append_slice(&tenant->used_volumes, to_slice(reports->used_volumes));
	}
	/* A node that has just started sends its stamps later. */
	bool lacks_stamps = reports->used_volumes.len != 0 && reports->volume_directories.len == 0;
	if (tenant->used_volumes.size != 0 && (tenant->copies.current || lacks_stamps)) {
		review_used(node, member, buffer_slice(&tenant->used_volumes));
		buffer_finish(&tenant->used_volumes);
	}
}

static void claim(struct node *node, uint64_t id, struct slice line)
{
	struct catalog_volume volume;
	struct gossip_member member;
	if (!parse_line(line, &volume) || !gossip_find(node->gossip, id, &member))
		return;
	Log__Entry command = ENTRY_JOB_CONTROL();
	struct catalog_volume_row row;
	*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_ASSIGN_VOLUME, .job_name = to_bytes(volume.job),
	                                       .volume = to_bytes(volume.name), .task = volume.task,
	                                       .node_name = bytes_of(member.name));
	if (catalog_volume_read(node->catalog, &volume, &row) != ERR_NOT_FOUND)
		return;
	node_propose(node, &command, true);
	state_of(node->placing)->last_index = raft_last_index(node->raft);
}

/* A node's claims wait until those of the previous node are applied. A second claim of one volume would move it, and mark
 * the first copy as outdated although that may be the newer one. */
static void propose_claims(struct node *node)
{
	struct buffer claims = state_of(node->placing)->claims;
	if (claims.size == 0)
		return;
	state_of(node->placing)->claims = (struct buffer){0};
	struct slice rest = buffer_slice(&claims);
	for (uint64_t member, previous = 0; rest.size != 0 && !node->failed; previous = member) {
		memcpy(&member, rest.data, sizeof member);
		if (member != previous && state_of(node->placing)->last_index > machine_applied_index(node->machine))
			break;
		rest = (struct slice){rest.data + sizeof member, rest.size - sizeof member};
		claim(node, member, take_until(&rest, '\n'));
	}
	buffer_append_slice(&state_of(node->placing)->claims, rest);
	buffer_finish(&claims);
}

bool placing_end_awaiting(struct node *node, const char *name)
{
	Log__Entry command = ENTRY_JOB_CONTROL();
	if (!machine_awaits_node(node->machine, slice_of(name)))
		return false;
	*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_END_AWAITING, .node_name = bytes_of(name));
	node_propose(node, &command, true);
	return true;
}

/* A node's claims precede the end of the wait for it in the log. */
void volume_claims_turn(struct node *node)
{
	struct placing *placing = node->placing;
	struct gossip_member member;
	propose_claims(node);
	if (!state_of(placing)->listed || state_of(placing)->claims.size != 0)
		return;
	state_of(placing)->listed = false;
	for (struct tenant *tenant = placing->tenants; tenant != NULL && !node->failed; tenant = tenant->hh.next) {
		if (tenant->volumes_listed && gossip_find(node->gossip, tenant->member, &member))
			placing_end_awaiting(node, member.name);
		tenant->volumes_listed = false;
	}
}

void *volume_claims_create(void)
{
	return mem_zero(sizeof(struct volume_claims_state));
}

msec volume_claims_deadline(const struct node *node)
{
	return state_of(node->placing)->claims.size != 0 ? 0 : MSEC_NEVER;
}

void volume_claims_clear(struct placing *placing)
{
	buffer_finish(&state_of(placing)->claims);
}
