#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "records/bytes.h"
#include "coordinator/assignment.h"
#include "node/jobs/held_orders.h"
#include "wire/frame.h"

/* Tasks of jobs on this node: what the leader wants goes to the host, what the host reports goes to the leader. The host keeps them, and
 * reports an end again to whoever asks until it was taken; so what is lost on the way, or between leaders, costs nothing: a new leader, or
 * a new connection of it, names all that should be here, and hears of each; and all is told once more when the connection to it is new. */

#define REPORTS_AT_ONCE 500 /* in one frame */
#define LEASE_NONE (-1)
#define STOP_NOTICE_MS 1000 /* how long a stopping daemon waits for the leader to confirm the stop (restarts.c) */
#define OUTPUTS_AT_ONCE (4u << 20) /* bytes; no more reports once they have so many */

/* The leader that receives this node's reports, and the reports that wait to be sent. */
struct tasks {
	uint64_t leader; /* 0: none so far */
	uint64_t term;
	Clusterd__Wire__TaskReport **reports;
	size_t count;
	size_t capacity;
	struct arena arena;    /* It holds the reports and their texts. */
	struct buffer outputs; /* The outputs of the reports follow one another here. */
	uint64_t list;   /* the last complete list of assignments received in this term; 0: none */
	uint64_t *known; /* the list that is being received in parts */
	size_t known_count;
	size_t known_capacity;
	struct buffer network_map; /* likewise */
	struct held_order *held;
	msec renew_every; /* how often to ask for a renewal of fenced tasks (fences.c); 0: there are none */
	msec renew_at;
	bool volumes_changed;
	bool ordered;      /* this daemon has been given a task */
	bool end_together; /* the tasks cannot outlive the daemon */
	struct {
		msec until;    /* 0: not begun */
		uint64_t term; /* of the leader that was told */
		bool over;
	} notice;
};

struct tasks *tasks_create(void)
{
	return mem_zero(sizeof(struct tasks));
}

static void reports_clear(struct node *node)
{
	node->tasks->count = 0;
	arena_reset(&node->tasks->arena);
	buffer_finish(&node->tasks->outputs);
}

void tasks_destroy(struct node *node)
{
	reports_clear(node);
	held_orders_keep_only(&node->tasks->held, NULL, 0);
	arena_finish(&node->tasks->arena);
	mem_free(node->tasks->reports);
	mem_free(node->tasks->known);
	buffer_finish(&node->tasks->network_map);
	mem_free(node->tasks);
}

void node_task_report(struct node *node, const Clusterd__Wire__TaskReport *report, struct slice output)
{
	struct tasks *tasks = node->tasks;
	if (report->state == TASK_ENDED)
		workers_note_task_end(node, report);
	if (node->failed || tasks->leader == 0)
		return; /* it is asked for when there is a leader */
	Clusterd__Wire__TaskReport *kept = arena_alloc(&tasks->arena, sizeof *kept);
	*kept = *report;
	kept->text.data = (uint8_t *)arena_string(&tasks->arena, to_slice(report->text));
	if (report->host_paths.len != 0)
		kept->host_paths.data = (uint8_t *)arena_string(&tasks->arena, to_slice(report->host_paths));
	kept->output_size = report->output != TASK_OUTCOME_NONE ? output.size : 0;
	buffer_append(&tasks->outputs, output.data, kept->output_size);
	mem_grow(tasks->reports, tasks->capacity, tasks->count + 1);
	tasks->reports[tasks->count++] = kept;
}

void node_volumes_changed(struct node *node)
{
	node->tasks->volumes_changed = true;
}

/* --- from the leader ------------------------------------------------------------------------------------------------ */

/* A part that does not go on where the one before it ended is of no use: all of it comes again. */
static void take_part(struct node *node, const Clusterd__Wire__Tasks *message)
{
	size_t count = message->known_after != 0 ? node->tasks->known_count : 0;
	if (message->known_after != (count > 0 ? node->tasks->known[count - 1] : 0) || count > JOB_COUNT_MAX) {
		node->counts.messages_refused++;
		return;
	}
	mem_grow(node->tasks->known, node->tasks->known_capacity, count + message->n_known);
	memcpy(node->tasks->known + count, message->known, message->n_known * sizeof *message->known);
	node->tasks->known_count = count + message->n_known;
	if (!message->known_end)
		return;
	held_orders_keep_only(&node->tasks->held, node->tasks->known, node->tasks->known_count);
	node->host->tasks.keep_only(node->context, node->tasks->known, node->tasks->known_count);
	node->tasks->known_count = 0;
	node->tasks->list = message->list;
	volume_copies_send(node, false);
}

/* Returns the time from which the renewal counts, or LEASE_NONE. */
static msec take_renewal(struct node *node, const Clusterd__Wire__FenceRenewal *renewal)
{
	const Clusterd__Wire__FenceStamp *stamp = renewal->stamp;
	msec now = node->host->clock.now(node->context);
	node->tasks->renew_every = renewal->interval_ms < JOB_DELAY_MAX ? (msec)renewal->interval_ms : JOB_DELAY_MAX;
	node->tasks->renew_at = msec_earlier(node->tasks->renew_at,
	                                     stamp == NULL ? now : now + node->tasks->renew_every);
	/* The clock of an earlier run of this daemon may be that of an earlier boot. */
	if (stamp == NULL || stamp->generation != node->generation || stamp->clock_ms < 0 || stamp->clock_ms > now)
		return LEASE_NONE;
	for (size_t i = 0; i < renewal->n_ids && i < renewal->n_fence_ms; i++) {
		if (renewal->fence_ms[i] <= JOB_DELAY_MAX)
			node->host->tasks.extend(node->context, renewal->ids[i],
			                         stamp->clock_ms + (msec)renewal->fence_ms[i]);
	}
	return stamp->clock_ms;
}

static void take_order(struct node *node, const Clusterd__Wire__TaskOrder *order, msec lease_from)
{
	msec deadline = 0;
	if (!task_order_is_valid(order)) {
		node->counts.messages_refused++;
		return;
	}
	if (order->fence_ms != 0 && lease_from == LEASE_NONE && !order->begun)
		return;           /* it comes again with the next renewal */
	if (order->fence_ms != 0) /* one that has begun is only reported, so its deadline is not used */
		deadline = lease_from != LEASE_NONE ? lease_from + (msec)order->fence_ms : 1;
	if (!held_orders_offer(node, &node->tasks->held, order, deadline))
		node->host->tasks.start(node->context, order, deadline);
}

void tasks_take(struct node *node, uint64_t member, const Clusterd__Wire__Tasks *message)
{
	if (message->term < node->tasks->term)
		return; /* of a leader that was */
	if (message->term > node->tasks->term)
		node->tasks->list = 0;
	node->tasks->term = message->term;
	node->tasks->leader = member;
	node->tasks->ordered = node->tasks->ordered || message->n_orders > 0;
	node->tasks->notice.over = node->tasks->notice.over || (message->stop_noted && node->draining);
	if (message->deleted != NULL || message->whole || message->known_end)
		deletions_take_order(node, message->deleted);
	if (message->network != NULL)
		networks_take_map(node, &node->tasks->network_map, message->network);
	volume_copies_mark(node, to_slice(message->outdated_volumes));
	if (message->whole) {
		held_orders_keep_only(&node->tasks->held, message->known, message->n_known);
		node->host->tasks.keep_only(node->context, message->known, message->n_known);
		node->tasks->list = message->list;
		volume_copies_send(node, false);
	} else if (message->n_known > 0) {
		take_part(node, message);
	}
	/* Said before this node was started again, or the list was lost with a connection: what is to end may have the ports. */
	bool follows = message->list == 0 || message->list == node->tasks->list;
	msec lease_from = message->renewal != NULL ? take_renewal(node, message->renewal) : LEASE_NONE;
	for (size_t i = 0; i < message->n_orders && follows; i++)
		take_order(node, message->orders[i], lease_from);
	if (message->pull != NULL)
		task_image_pull(node, message->pull);
	for (size_t i = 0; i < message->n_stop; i++) {
		held_orders_release(node, &node->tasks->held, message->stop[i]);
		node->host->tasks.stop(node->context, message->stop[i]);
	}
	for (size_t i = 0; i < message->n_taken; i++)
		node->host->tasks.taken(node->context, message->taken[i]);
}

/* The leader's own connection to this node may have lasted: then it does not ask. */
void tasks_peer_up(struct node *node, uint64_t member)
{
	if (member != node->tasks->leader)
		return;
	node->host->tasks.report_all(node->context);
	volume_copies_send(node, false);
}

/* --- to the leader -------------------------------------------------------------------------------------------------- */

static void send_reports(struct node *node, Clusterd__Wire__TaskReports *message, struct slice payload)
{
	message->term = node->tasks->term;
	if (node->tasks->leader == node->id)
		placing_reports(node, node->id, message, payload);
	else
		node->host->peers.send(node->context, node->tasks->leader, FRAME_TASK_REPORTS, 0, &message->base,
		                       &payload, 1);
}

void tasks_tell_leader(struct node *node, Clusterd__Wire__TaskReports *message)
{
	if (!node->failed && node->tasks->leader != 0)
		send_reports(node, message, SLICE(""));
}

static void ask_for_renewal(struct node *node)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__FenceStamp stamp = CLUSTERD__WIRE__FENCE_STAMP__INIT;
	stamp.generation = node->generation;
	stamp.clock_ms = node->host->clock.now(node->context);
	if (stamp.clock_ms < node->tasks->renew_at)
		return;
	node->tasks->renew_at = stamp.clock_ms + node->tasks->renew_every;
	message.renew = &stamp;
	send_reports(node, &message, SLICE(""));
}

void node_tasks_end_with_daemon(struct node *node)
{
	node->tasks->end_together = true;
}

void node_machine_shuts_down(struct node *node)
{
	node->tasks->notice.over = true;
}

bool tasks_quiet(const struct node *node)
{
	return !node->tasks->ordered || node->tasks->notice.over;
}

static void announce_stop(struct node *node)
{
	struct tasks *tasks = node->tasks;
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__DaemonStop stop = CLUSTERD__WIRE__DAEMON_STOP__INIT;
	msec now = node->host->clock.now(node->context);
	if (tasks->notice.until == 0)
		tasks->notice.until = now + STOP_NOTICE_MS;
	tasks->notice.over = now >= tasks->notice.until;
	if (tasks->notice.term == tasks->term)
		return;
	tasks->notice.term = tasks->term;
	stop.generation = node->generation;
	stop.tasks_end = tasks->end_together;
	message.stop = &stop;
	send_reports(node, &message, SLICE(""));
}

msec tasks_deadline(const struct node *node)
{
	if (node->tasks->volumes_changed)
		return 0;
	msec renewal = node->tasks->renew_every != 0 ? node->tasks->renew_at : MSEC_NEVER;
	renewal = msec_earlier(renewal, held_orders_deadline(node->tasks->held));
	return node->draining && !tasks_quiet(node) ? msec_earlier(renewal, node->tasks->notice.until) : renewal;
}

void tasks_turn(struct node *node)
{
	held_orders_turn(node, &node->tasks->held);
	if (node->tasks->renew_every != 0)
		ask_for_renewal(node);
	if (node->draining && !tasks_quiet(node))
		announce_stop(node);
	if (node->tasks->volumes_changed) /* A list is withdrawn before the report that a new volume's task runs. */
		volume_copies_send(node, true);
	node->tasks->volumes_changed = false;
	for (size_t i = 0, offset = 0; i < node->tasks->count;) {
		Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
		Clusterd__Wire__TaskReport *reports[REPORTS_AT_ONCE];
		size_t size = 0;
		for (; i < node->tasks->count && message.n_reports < REPORTS_AT_ONCE && size < OUTPUTS_AT_ONCE; i++) {
			reports[message.n_reports++] = node->tasks->reports[i];
			size += node->tasks->reports[i]->output_size;
		}
		message.reports = reports;
		send_reports(node, &message, size != 0 ? (struct slice){node->tasks->outputs.data + offset, size} : SLICE(""));
		offset += size;
	}
	if (node->tasks->count > 0)
		reports_clear(node);
}
