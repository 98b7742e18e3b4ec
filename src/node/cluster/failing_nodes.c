/* Finds nodes on which programs fail that work elsewhere. Retries prefer other nodes, so the work succeeds and no other
 * problem would mention such a node. For each node, the leader counts the steps and tasks that failed only there and then
 * succeeded on another, since anything last succeeded on it. A node that an array avoids counts too.
 * Only such a node affects the placement of other jobs. */
#include "node/cluster/internal.h"

#include "base/memory.h"
#include "coordinator/problems/list.h"

#include <inttypes.h>

#define FAILURES_MIN 3
#define REMEMBERED 32

struct failing_node {
	uint64_t member;
	uint64_t term; /* of the count, since other leaders may have seen successes */
	struct failed_work {
		struct work_id id;
		bool only_here;
	} recent[REMEMBERED];
	uint32_t recent_count;
	uint32_t confirmed;
	uint64_t avoided_by; /* The last job that has avoided it, or 0. */
	msec confirmed_at;
	struct error last;
	struct failing_node *next;
};

static void remove_at(struct failing_node **place)
{
	struct failing_node *failing = *place;
	*place = failing->next;
	mem_free(failing);
}

static struct failed_work *find_work(struct failing_node *failing, struct work_id id)
{
	for (struct failed_work *work = failing->recent; work < failing->recent + REMEMBERED; work++) {
		if (work->id.instance == id.instance && work->id.job == id.job && work->id.number == id.number)
			return work;
	}
	return NULL;
}

void failing_nodes_note_success(struct node *node, uint64_t member, struct work_id id)
{
	for (struct failing_node **place = &node->cluster->failing; *place != NULL;) {
		struct failing_node *failing = *place;
		if (failing->member == member || failing->term != raft_term(node->raft)) {
			remove_at(place);
			continue;
		}
		struct failed_work *work = find_work(failing, id);
		if (work != NULL && work->only_here) {
			work->only_here = false;
			failing->confirmed++;
			failing->confirmed_at = node->host->clock.now(node->context);
		}
		place = &failing->next;
	}
}

static struct failing_node *find(const struct node *node, uint64_t member)
{
	struct failing_node *failing = node->cluster->failing;
	while (failing != NULL && (failing->member != member || failing->term != raft_term(node->raft)))
		failing = failing->next;
	return failing;
}

void failing_nodes_note_failure(struct node *node, uint64_t member, struct work_id id, struct slice program,
                                struct slice error)
{
	struct failing_node *failing = find(node, member);
	bool only_here = true;
	for (struct failing_node *other = node->cluster->failing; other != NULL; other = other->next) {
		struct failed_work *work = other != failing ? find_work(other, id) : NULL;
		if (work != NULL)
			work->only_here = only_here = false;
	}
	if (failing == NULL) {
		failing = mem_alloc(sizeof *failing);
		*failing = (struct failing_node){
			.member = member, .term = raft_term(node->raft), .next = node->cluster->failing};
		node->cluster->failing = failing;
	}
	if (find_work(failing, id) == NULL)
		failing->recent[failing->recent_count++ % REMEMBERED] = (struct failed_work){id, only_here};
	error_set(&failing->last, ERR_IO, "%.*s%s%.*s", SLICE_ARGS(program), error.size != 0 ? ": " : "",
	          SLICE_ARGS(error));
}

void failing_nodes_note_avoided(struct node *node, uint64_t member, uint64_t job)
{
	struct failing_node *failing = find(node, member);
	if (failing == NULL) /* Other work has succeeded there since. */
		return;
	failing->avoided_by = job;
	failing->confirmed_at = node->host->clock.now(node->context);
}

static bool is_recent(const struct node *node, const struct failing_node *failing)
{
	return node->host->clock.now(node->context) - failing->confirmed_at <
	       machine_settings(node->machine)->problem_quiet;
}

size_t failing_nodes_avoided(const struct node *node, uint64_t *ret_members, size_t most)
{
	size_t count = 0;
	for (const struct failing_node *one = node->cluster->failing; one != NULL && count < most; one = one->next) {
		if (one->avoided_by != 0 && one->term == raft_term(node->raft) && is_recent(node, one))
			ret_members[count++] = one->member;
	}
	return count;
}

void failing_nodes_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list)
{
	const struct failing_node *failing = find(node, member->id);
	if (failing == NULL || !is_recent(node, failing))
		return;
	if (failing->avoided_by != 0)
		problem_add(list, PROBLEM_NODE_FAILING, slice_of(member->name),
		            "job %" PRIu64
		            " has avoided this node, because its tasks failed here and succeeded on others; "
		            "the last to fail was %s",
		            failing->avoided_by, failing->last.text);
	else if (failing->confirmed >= FAILURES_MIN)
		problem_add(list, PROBLEM_NODE_FAILING, slice_of(member->name),
		            "programs have failed on this node and then succeeded on others; the last to fail was %s",
		            failing->last.text);
}

void failing_nodes_destroy(struct node *node)
{
	while (node->cluster->failing != NULL)
		remove_at(&node->cluster->failing);
}
