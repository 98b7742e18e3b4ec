/* Drives the deletions of namespaces on the leader, and removes what a deleted namespace has left on this node.
 *
 * Each emptied namespace has a stamp in the table namespace_deletion. A node removes their files in the order of the
 * stamps, and stores the last stamp that it has completed. So it catches up however long it was down, and no repeated
 * message makes it remove anything twice. The leader gives a node no work of a namespace until the node has reported the
 * stamp of that name. So the files that a node removes never belong to a later namespace.
 *
 * A node without a stored stamp is new. It skips the deletions whose names may be in use again, because it may have
 * been given the volumes of such a later namespace. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "coordinator/state/cluster/namespace_deletion.h"
#include "node/cluster/cluster.h"
#include "workflow/registry/forgotten.h"

#include <stdio.h>

constexpr msec STEP_MS = 15; /* The leader pauses this long between commands, as it does for retention. */
constexpr uint64_t NEVER_CLEANED = UINT64_MAX;

struct deletions {
	/* The leader uses these. */
	msec step_at;
	uint64_t awaited;             /* This is the stamp of the last command that it has proposed. */
	uint64_t told;                /* The nodes have been told of the deletions up to this stamp. */
	char last[NAMESPACE_MAX + 1]; /* This namespace has had the last turn. */
	/* Every node uses these. */
	uint64_t cleaned_until;
	struct namespace_deletion current; /* Its stamp is 0 unless the node is removing it. */
	uint64_t forgotten_at; /* This is the applied index at which its definitions were gone, plus 1; or 0. */
	msec clean_at;
};

struct deletions *deletions_create(const struct node *node)
{
	struct deletions *deletions = mem_zero(sizeof *deletions);
	if (node->host->namespaces.cleaned_until != nullptr)
		deletions->cleaned_until = node->host->namespaces.cleaned_until(node->context);
	return deletions;
}

static bool catalog_ok(struct node *node, int code)
{
	struct error error;
	if (code < 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return code >= 0;
}

/* --- on the leader --- */

void deletions_tell(struct node *node, const struct tenant *tenant)
{
	const struct deletion_summary *summary = machine_deletions(node->machine);
	uint64_t cleaned_until = calls_cleaned_until(node, tenant->member);
	struct namespace_deletion row;
	if (cleaned_until >= summary->last_stamp ||
	    !catalog_ok(node, catalog_deletion_after(node->catalog, cleaned_until, &row)))
		return;
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	Clusterd__Wire__DeletedNamespace order = CLUSTERD__WIRE__DELETED_NAMESPACE__INIT;
	order.name = row.name;
	order.stamp = row.stamp;
	order.next_unit = row.next_unit;
	order.free_until = summary->free_until;
	message.deleted = &order;
	tenant_send(node, tenant, &message);
}

void deletions_take_report(struct node *node, uint64_t member, uint64_t cleaned_until)
{
	struct tenant *tenant = tenant_of(node->placing, member);
	if (calls_note_cleaned(node, member, cleaned_until))
		placing_peer_up(node, member); /* It is told all of its tasks again. */
	deletions_tell(node, tenant);
}

const char *deletions_find_old_member(const struct node *node, struct gossip_member *ret_member)
{
	for (uint64_t id = 0; gossip_next(node->gossip, id, ret_member); id = ret_member->id) {
		uint32_t version = versions_of_member(ret_member);
		if (version != 0 && version < FEATURE_FULL_DELETE)
			return ret_member->name;
	}
	return nullptr;
}

/* Names are freed in the order of their stamps, so that one stamp can tell a new node what to skip. */
static bool may_finish(struct node *node, const struct namespace_deletion *row)
{
	struct namespace_deletion first;
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if ((member.self || contact_has(node, member.id)) && calls_cleaned_until(node, member.id) < row->stamp)
			return false;
	}
	return deletions_find_old_member(node, &member) == nullptr &&
	       catalog_ok(node, catalog_deletion_after(node->catalog, machine_deletions(node->machine)->free_until,
	                                               &first)) &&
	       first.stamp == row->stamp;
}

static bool leader_has_work(const struct node *node)
{
	return node->leader && node->ready && machine_deletions(node->machine)->open != 0 &&
	       node->deletions->awaited <= machine_last_stamp(node->machine) && !catalog_committing(node->catalog);
}

static void tell_all(struct node *node)
{
	struct gossip_member member;
	node->deletions->told = machine_deletions(node->machine)->last_stamp;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.self || contact_has(node, member.id))
			deletions_tell(node, tenant_of(node->placing, member.id));
	}
}

static void lead(struct node *node, msec now)
{
	struct deletions *deletions = node->deletions;
	struct namespace_deletion row;
	deletions->step_at = now + STEP_MS;
	if (deletions->told != machine_deletions(node->machine)->last_stamp)
		tell_all(node);
	if (!catalog_ok(node, catalog_deletion_next_open(node->catalog, slice_of(deletions->last), &row)))
		return;
	memcpy(deletions->last, row.name, sizeof row.name);
	bool is_empty = row.state == DELETION_EMPTIED;
	int waits = is_empty ? !may_finish(node, &row)
	                     : machine_deletion_awaits_tasks(node->machine, slice_of(row.name));
	if (!catalog_ok(node, waits) || waits)
		return;
	Log__Entry command = ENTRY_DELETE_NAMESPACE(.name = bytes_of(row.name), .continues = !is_empty,
	                                            .finishes = is_empty);
	node_propose(node, &command, true);
	deletions->awaited = command.stamp;
}

void deletions_emptied(struct node *node, struct slice prefix)
{
	calls_forget_namespace(node, prefix);
	node->placing->builds.review_at = 0;
}

/* --- on every node --- */

static bool clean_host(struct node *node, const char *name, uint64_t stamp)
{
	return node->host->namespaces.clean == nullptr || node->host->namespaces.clean(node->context, name, stamp);
}

/* `order` is NULL if the message has none. The leader tells a node of a deletion before it sends the list of its tasks. */
void deletions_take_order(struct node *node, const Clusterd__Wire__DeletedNamespace *order)
{
	struct deletions *deletions = node->deletions;
	if (deletions->cleaned_until == NEVER_CLEANED) {
		deletions->cleaned_until = order != nullptr ? order->free_until : 0;
		clean_host(node, "", deletions->cleaned_until);
	}
	if (order == nullptr || deletions->current.stamp != 0 || namespace_check(slice_of(order->name), nullptr) != 0)
		return;
	deletions->current = (struct namespace_deletion){.stamp = order->stamp, .next_unit = order->next_unit};
	snprintf(deletions->current.name, sizeof deletions->current.name, "%s", order->name);
	deletions->forgotten_at = 0;
	deletions->clean_at = 0;
}

/* A server forgets the definitions when it applies the log, and must commit that, or a restart would load them again.
 * They can be freed once no call points to them. */
static bool clean(struct node *node)
{
	struct deletions *deletions = node->deletions;
	const struct namespace_deletion *current = &deletions->current;
	char buffer[NAME_PREFIX_SIZE];
	struct slice prefix = namespace_prefix(current->name, buffer);
	if (deletions->forgotten_at == 0) {
		if (node->agent ? !calls_forget_units(node, current)
		                : machine_last_stamp(node->machine) < current->stamp)
			return false;
		deletions->forgotten_at = machine_applied_index(node->machine) + 1;
		node_request_commit(node);
	}
	if (!node_on_namespace_forgotten(node, prefix, deletions->forgotten_at - 1) ||
	    !clean_host(node, current->name, current->stamp))
		return false;
	registry_free_forgotten(machine_registry(node->machine), prefix);
	deletions->cleaned_until = current->stamp;
	return true;
}

static void follow(struct node *node, msec now)
{
	struct deletions *deletions = node->deletions;
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	deletions->clean_at = now + STEP_MS;
	if (deletions->current.stamp > deletions->cleaned_until && !clean(node))
		return;
	deletions->current.stamp = 0;
	message.cleaned_until = deletions->cleaned_until;
	tasks_tell_leader(node, &message);
}

/* --- turns --- */

void deletions_turn(struct node *node)
{
	if (deletions_deadline(node) == MSEC_NEVER)
		return;
	msec now = node->host->clock.now(node->context);
	if (node->deletions->current.stamp != 0 && now >= node->deletions->clean_at)
		follow(node, now);
	if (!node->failed && leader_has_work(node) && now >= node->deletions->step_at)
		lead(node, now);
}

msec deletions_deadline(const struct node *node)
{
	if (node->installing)
		return MSEC_NEVER;
	msec deadline = node->deletions->current.stamp != 0 ? node->deletions->clean_at : MSEC_NEVER;
	return leader_has_work(node) ? msec_earlier(deadline, node->deletions->step_at) : deadline;
}
