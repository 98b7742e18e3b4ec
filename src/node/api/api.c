/* The life cycle of the request layer: its work in each loop iteration, and what happens to waiting requests when
 * leadership, the log or the catalog changes. */
#include "node/api/access.h"
#include "node/api/consistency.h"
#include "node/api/credentials.h"
#include "node/api/forward.h"
#include "node/api/requests/left_volumes.h"

#include "base/memory.h"
#include "base/random.h"

#include <assert.h>

/* Sequences of requests to open a session: those of several leaders must not meet in the log (waiters find their answers by them). */
static uint64_t first_nonce(const struct node_config *config)
{
	struct random random = {config->seed ^ config->id ^ config->generation};
	return random_next(&random) % (UINT64_C(1) << 52) + 1;
}

void api_create(struct node *node, const struct node_config *config)
{
	struct api *api = mem_zero(sizeof *api);
	node->api = api;
	node->waiters = waiters_create();
	api->forwarding = forwarding_create();
	api->credentials = credentials_create();
	api->tokens = tokens_create();
	api->consistency = consistency_create(config->seed);
	api->leases = lease_clock_create();
	api->next_nonce = api->told.seen = first_nonce(config);
	api->availability.stalled_since = MSEC_NEVER;
	api->told.state = STATUS_INACTIVE;
}

void api_destroy(struct node *node)
{
	struct api *api = node->api;
	sessions_destroy(node);
	surveys_destroy(node);
	credentials_destroy(api->credentials);
	tokens_destroy(api->tokens);
	forwarding_destroy(api->forwarding);
	consistency_destroy(api->consistency);
	waiters_destroy(node->waiters);
	lease_clock_destroy(api->leases);
	mem_free(api->woken);
	mem_free(api);
}

void node_tell(struct node *node, enum wait_kind kind, uint64_t first)
{
	struct waiter waiter;
	while (waiters_take(node->waiters, kind, first, 0, &waiter)) {
		Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
		node_respond(node, waiter.connection, waiter.stream, &response, SLICE(""));
	}
}

void api_leave_refused(struct node *node, const struct error *error)
{
	struct waiter waiter;
	while (waiters_take(node->waiters, WAIT_LEFT, 0, 0, &waiter))
		respond_error(node, waiter.connection, waiter.stream, error->code, slice_of(error->text));
}

void api_stepped_down(struct node *node)
{
	lease_clock_clear(node->api->leases);
	waiters_not_leader(node);
}

/* The group was to change, and what is known of that is gone. */
static void tell_unchanged(struct node *node, const struct waiter *waiter)
{
	respond_error(node, waiter->connection, waiter->stream, ERR_NOT_LEADER,
	              SLICE("the leader changed and this membership change may have been lost; try again"));
}

void api_entry_truncated(struct node *node, uint64_t index)
{
	struct waiter waiter;
	while (waiters_take(node->waiters, WAIT_CONFIGURATION, index, 0, &waiter))
		tell_unchanged(node, &waiter);
}

void api_snapshot_installed(struct node *node)
{
	struct waiter waiter;
	while (waiters_take_any(node->waiters, WAIT_CONFIGURATION, &waiter))
		tell_unchanged(node, &waiter);
	requests_look_again(node);
	deliver_chunks(node, 0);
	watches_changed_all(node);
	tokens_changed(node);
}

/* A transfer is decided when this node leads on, or hears from another leader. Stepping down is not enough: the
 * election that follows may go to anybody. */
static void check_transfer(struct node *node)
{
	struct waiter waiter;
	uint64_t leader = raft_leader(node->raft);
	if (!node->api->handing_over || raft_transferee(node->raft) != 0 || leader == 0)
		return;
	node->api->handing_over = false;
	if (!node->leader && (node->api->successor == 0 || node->api->successor == leader))
		node_tell(node, WAIT_LEADER, 0);
	while (waiters_take(node->waiters, WAIT_LEADER, 0, 0, &waiter))
		respond_error(
			node, waiter.connection, waiter.stream, ERR_BUSY,
			node->leader ? SLICE("leadership transfer timed out; try again later")
				     : SLICE("leadership transfer failed: another member won the election; try again"));
}

void api_turn(struct node *node, msec now)
{
	check_transfer(node);
	topics_turn(node);
	credentials_turn(node);
	tokens_turn(node, now);
	if (!node->failed)
		forward_turn(node);
	if (!node->failed)
		surveys_turn(node, now);
	if (!node->failed)
		consistency_turn(node);
	if (!node->failed)
		presence_turn(node, now);
	if (!node->failed)
		watches_turn(node, now);
	if (!node->failed)
		catalog_watches_turn(node);
}

static void tell_ready(struct node *node)
{
	struct waiter waiter;
	assert(strcmp(status_state(node), STATUS_INACTIVE) != 0);
	while (waiters_take(node->waiters, WAIT_READY, 0, 0, &waiter))
		followers_answer(node, waiter.connection, waiter.stream, false);
}

void api_end_turn(struct node *node)
{
	if (!node->failed)
		availability_turn(node);
	if (!node->failed)
		followers_turn(node);
	if (!node->failed && waiters_count(node->waiters) > 0 && node_has_joined(node))
		tell_ready(node);
}

msec api_deadline(const struct node *node)
{
	msec deadline = msec_earlier(forward_deadline(node), consistency_deadline(node));
	deadline = msec_earlier(deadline, surveys_deadline(node));
	deadline = msec_earlier(deadline, msec_earlier(credentials_deadline(node), tokens_deadline(node)));
	deadline = msec_earlier(deadline, msec_earlier(presence_deadline(node), waiters_deadline(node->waiters)));
	return node->ready ? msec_earlier(deadline, lease_clock_deadline(node->api->leases)) : deadline;
}
