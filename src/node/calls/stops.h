/* A cleanup must not begin while an attempt that it cleans up after is still at work. The state machine closes a
 * cancelled call at once, so the nodes track the time until its attempt has really ended. This is soft state.
 *
 * A runner remembers the attempts that it has told its executor or a worker to stop, until they have ended. The leader
 * asks it to confirm each end, and asks again every second. A runner lists these attempts before it answers a survey,
 * which is how a new leader learns of them. A worker brings them along to another node, so a new leader first gives the
 * workers time to return. An attempt on a node that the leader gives up counts as lost. For a step that
 * is a job, the job's state says the same.
 *
 * While an instance has such an attempt, the leader starts none of its cleanup steps. It does the same while a child
 * has one, or has a cancellation that has yet to reach its attempts.
 *
 * An attempt that has timed out also holds back its own retry, if its worker lists it in a poll. Only a worker that will
 * exit for such an attempt does that, so the wait has an end. Private to this directory. */
#ifndef CLUSTERD_NODE_CALLS_STOPS_H
#define CLUSTERD_NODE_CALLS_STOPS_H

#include "node/calls/call_reports.h"
#include "node/node.h"

struct running;
struct site;
struct worker;

/* Part of the leader's state. */
struct stops {
	struct awaited_stop *awaited;
	struct stopping_instance *instances;
	uint64_t *changed; /* instances whose cleanup jobs must be reviewed */
	size_t changed_count, changed_capacity;
	msec ask_at;
	msec workers_back_at; /* since this node became the leader */
};

/* stops.c, on the leader */
/* Tells the site to stop the attempt, and waits for its end. */
void stops_request(struct node *node, struct site *site, struct call_id call);
/* The member reports that the attempt is still stopping, or that it has ended. */
void stops_report(struct node *node, uint64_t member, struct call_id call, bool ended);
/* The attempt is still stopping, and the next one of its call has to wait for it. */
void stops_report_overdue(struct node *node, uint64_t member, struct call_id call);
void stops_move(struct node *node, const struct site *from, struct site *to);
void stops_lead(struct node *node);
/* For each instance that a new leader finds. */
void stops_resume(struct node *node, const struct running *running);
void stops_clear(struct node *node);
void stops_turn(struct node *node, msec now);
msec stops_deadline(const struct node *node);

/* runner_stops.c, on every node */
/* `worker` is NULL for the executor. */
void runner_stop_begun(struct node *node, struct call_id call, struct worker *worker);
/* A poll lists the attempt. The worker may have been told to stop it by another node, or before this one restarted. */
void runner_stop_arrived(struct node *node, struct call_id call, struct worker *worker);
/* Abandons the attempt, and tells the leader when it has ended. */
void runner_stop(struct node *node, struct call_id call);
void runner_list_stops(struct node *node);
/* Any result confirms the end. Returns false if the worker was not stopping this attempt. */
bool runner_take_stop(struct node *node, struct worker *worker, struct call_id call);
void runner_end_stops(struct node *node, struct worker *worker); /* they count as lost */
void runner_release_stops(struct node *node);

#endif
