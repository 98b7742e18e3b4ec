/* Keeps a person's tasks off a node that cannot start them, as when the node lacks the user or the home directories. The
 * node gives such a task back, and the task waits as if it had never been placed. Without this, one faulty node would take
 * every queued job in turn, and fail it.
 *
 * The leader tries the node again after a pause, which doubles up to a limit. The fault ends when a task of that owner starts
 * there. A new leader knows no faults, and learns of them with the next task. */
#include "base/memory.h"
#include "catalog/tables/jobs/policy.h"
#include "coordinator/problems/list.h"
#include "node/cluster/people.h"
#include "node/jobs/placing_internal.h"

#include <stdio.h>

#define PAUSE_FIRST_MS 2000
#define PAUSE_MAX_MS 300000

struct owner_fault {
	uint64_t member;
	char tag[sizeof TAG_FAULT + PERSONAL_OWNER_MAX];
	struct error cause;
	msec pause;
	msec until; /* The node has the tag until then. Afterwards, the fault is forgotten once no task has confirmed it. */
	bool has_tag;
	struct owner_fault *next;
};

static struct owner_fault **faults_of(const struct placing *placing)
{
	return placing->states[PART_OWNER_FAULTS];
}

static const char *owner_of(const struct owner_fault *fault)
{
	return fault->tag + strlen(TAG_FAULT);
}

static struct owner_fault **find(const struct placing *placing, uint64_t member, struct slice owner)
{
	struct owner_fault **link = faults_of(placing);
	while (*link != NULL && ((*link)->member != member || !slice_is(owner, owner_of(*link))))
		link = &(*link)->next;
	return link;
}

static void forget(struct owner_fault **link)
{
	struct owner_fault *fault = *link;
	*link = fault->next;
	mem_free(fault);
}

/* If the leader's own user database agrees with the node, the account has been replaced, and no node will run the task. */
static bool is_replaced(const struct node *node, struct slice owner)
{
	struct catalog_account account;
	char name[PERSONAL_OWNER_MAX + 1];
	snprintf(name, sizeof name, "%.*s", SLICE_ARGS(owner));
	uint32_t uid = people_find_uid(node, name);
	return uid != 0 && catalog_account_read(node->catalog, owner, &account) == 0 && account.uid != uid;
}

bool owner_faults_note(struct node *node, const struct allocation *allocation, enum end_cause cause, struct slice text)
{
	struct slice owner = allocation->definition->job->owner;
	struct owner_fault **link = find(node->placing, allocation->node, owner), *fault = *link;
	bool is_new = fault == NULL || !fault->has_tag;
	if (is_new && cause == END_CAUSE_OTHER_UID && is_replaced(node, owner))
		return false;
	if (fault == NULL) {
		fault = *link = mem_zero(sizeof *fault);
		fault->member = allocation->node;
		snprintf(fault->tag, sizeof fault->tag, TAG_FAULT "%.*s", SLICE_ARGS(owner));
	}
	error_set(&fault->cause, ERR_IO, "%.*s", SLICE_ARGS(text));
	if (!is_new)
		return true;
	fault->pause = fault->pause == 0 ? PAUSE_FIRST_MS : msec_earlier(2 * fault->pause, PAUSE_MAX_MS);
	fault->until = node->host->clock.now(node->context) + fault->pause;
	fault->has_tag = true;
	placing_member_changed(node, fault->member);
	return true;
}

void owner_faults_note_start(struct node *node, const struct allocation *allocation)
{
	struct owner_fault **link = find(node->placing, allocation->node, allocation->definition->job->owner);
	if (*link == NULL)
		return;
	forget(link);
	placing_member_changed(node, allocation->node);
}

void owner_faults_add_tags(const struct placing *placing, uint64_t member, struct slice **tags, size_t *count,
                           size_t *capacity)
{
	for (const struct owner_fault *fault = *faults_of(placing); fault != NULL; fault = fault->next) {
		if (fault->member != member || !fault->has_tag)
			continue;
		mem_grow(*tags, *capacity, *count + 1);
		(*tags)[(*count)++] = slice_of(fault->tag);
	}
}

void owner_faults_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	for (const struct owner_fault *fault = *faults_of(node->placing); fault != NULL; fault = fault->next) {
		if (fault->has_tag && slice_is(job_person(job->definition->job), owner_of(fault)))
			buffer_format(why, "A task %s.\n", fault->cause.text);
	}
}

void owner_faults_find_problems(const struct node *node, struct problem_list *list)
{
	for (const struct owner_fault *fault = *faults_of(node->placing); fault != NULL; fault = fault->next) {
		const struct node_use *use = machine_node(node->machine, fault->member);
		if (use == NULL)
			continue;
		struct problem *problem = problem_add(list, PROBLEM_NODE_FAILING, slice_of(use->name),
		                                      "the jobs of %s keep away from this node, because a task %s",
		                                      owner_of(fault), fault->cause.text);
		problem_remedy(list, problem,
		               "Repair that on the node. The waiting jobs try it again within five minutes.");
	}
}

void owner_faults_turn(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	for (struct owner_fault **link = faults_of(node->placing), *fault; (fault = *link) != NULL;) {
		if (now >= fault->until && !fault->has_tag) {
			forget(link);
			continue;
		}
		if (now >= fault->until) {
			fault->has_tag = false;
			fault->until = now + PAUSE_MAX_MS;
			placing_member_changed(node, fault->member);
		}
		link = &fault->next;
	}
}

msec owner_faults_deadline(const struct node *node)
{
	msec due = MSEC_NEVER;
	for (const struct owner_fault *fault = *faults_of(node->placing); fault != NULL; fault = fault->next)
		due = msec_earlier(due, fault->until);
	return due;
}

void *owner_faults_create(void)
{
	return mem_zero(sizeof(struct owner_fault *));
}

void owner_faults_clear(struct placing *placing)
{
	while (*faults_of(placing) != NULL)
		forget(faults_of(placing));
}
