/* The leader's view of the nodes: what each can run, as its runner says, and the calls whose whereabouts are not known. Soft state, of
 * one term. For the node's own files.
 *
 * A node is asked (survey) when this one begins to lead and whenever a connection to it is new, and gets nothing before it has answered.
 * A call that is written down as running, or was handed out, at a node that cannot be heard is an orphan: it is handed out anew when
 * that node answers without naming it, is declared dead, has been out of contact for `lost_after`, or is in contact and
 * says nothing for SITE_WAIT_MS. A node that is declared dead
 * without having closed its connection may only be stalled, and is given the cluster setting `lost_after` to return.
 * One that only a worker can have is waited for
 * WORKER_BACK_MS longer: workers live on without their node, and come back through another. */
#ifndef CLUSTERD_NODE_CALLS_SITES_H
#define CLUSTERD_NODE_CALLS_SITES_H

#include "node/calls/call_reports.h"
#include "node/node.h"
#include "coordinator/command.h"

#include <sys/queue.h>
#include <uthash.h>

#define SITE_WAIT_MS 10000
#define SITE_SETTLE_MS 1000 /* a new leader hands out nothing before all nodes it hears have answered, or so long */
#define SITE_ASK_MS 1000    /* from one survey without an answer to the next */
#define SITE_REFUSED_MS 200 /* a call that was refused is offered again after it */

struct call;
struct site;

struct spot { /* what places in dispatch have as their context */
	struct site *site;
	uint64_t place;
};

struct orphan_list;

struct orphan {
	struct {
		uint64_t instance;
		uint64_t ref;
	} key;
	uint64_t attempt;
	uint64_t place, worker_id; /* of the worker that it was sent to; 0: not known */
	msec until;               /* of those that were refused */
	struct dispatch_share *share; /* of a concurrency limit; NULL: none */
	struct orphan_list *list;
	TAILQ_ENTRY(orphan) link;
	UT_hash_handle hh;
};

struct orphan_list {
	TAILQ_HEAD(, orphan) head;
};

struct site_worker {
	struct spot spot;         /* its place is the key */
	struct worker_origin origin;
	struct place *place;
	uint32_t credit;
	bool relieved; /* it is retiring, and other tasks of its build can take the calls */
	bool stopped; /* the cluster has asked its task to end */
	UT_hash_handle hh;
};

struct site_pool {
	const struct definition *process;
	struct place *place;
	struct site_pool *next;
};

struct told_run { /* a node has it: it is to be looked up whether it is wanted there */
	struct call_id call;
	uint64_t place;
	bool surveyed; /* it was in the answer to a survey, and may be older than what other nodes have reported */
	UT_hash_handle hh;
};

struct site {
	uint64_t member;          /* 0: not known */
	char *name;               /* NULL: not known */
	bool own;
	bool dead;                /* declared so */
	bool hung_up;             /* its connection was closed while it was considered alive */
	msec lost_at;             /* dead: when its calls are given up */
	bool answering;           /* the first part of the answer has come … */
	bool answered;            /* … and the last one, but not all that runs there is looked up */
	bool reported;            /* all of the answer is taken: it may get calls */
	uint64_t survey;
	msec asked_at;
	msec wait_until;          /* for orphans */
	msec worker_wait_until;   /* for those that a worker has */
	struct slice *tags;
	char *tag_words;
	struct place_site on;
	struct key_ids keys;
	uint64_t cleaned_until;   /* It has removed the files of the deleted namespaces up to this stamp. */
	bool is_withheld_from;    /* It has been denied work because of a later one. */
	struct spot spot;         /* of its executor */
	struct place *exec;
	uint32_t exec_slots;
	uint32_t pool_calls;
	struct site_pool *pools;
	struct site_worker *workers;
	struct orphan_list orphans;
	struct orphan_list worker_orphans;
	struct told_run *runs;    /* in the order in which it told them */
	/* Assignments made and not yet proposed. */
	Log__Assignment *assigned;
	size_t assigned_count;
	size_t assigned_capacity;
	TAILQ_ENTRY(site) link;
};

struct known_pool {
	const struct definition *process;
	UT_hash_handle hh;
};

struct sites {
	TAILQ_HEAD(, site) all;
	struct site *own;
	struct orphan *orphans;
	struct orphan_list refused; /* in the order of their times */
	struct known_pool *pools;
	size_t run_count;         /* of all sites: to be looked up */
	uint64_t last_survey;
	bool leading;
	bool settled;
	msec leading_since;
	msec settle_until;
};

void sites_init(struct node *node);
void sites_finish(struct node *node);
/* This node leads: all are asked. It does not any more: all that is known of calls is forgotten. */
void sites_lead(struct node *node);
void sites_unlead(struct node *node);
void sites_report(struct node *node, uint64_t member, const struct node_report *report);
/* The node is about to say what became of the call: that it has it, which it said before, is taken first. */
void sites_take_run(struct node *node, uint64_t member, struct call_id call);
struct site *site_of(const struct node *node, uint64_t member); /* NULL: not known */
void sites_note_result(struct node *node, uint64_t member, const struct definition *process, const struct call_result *result);
msec sites_deadline(const struct node *node);
/* Pools of the process are there from now on. */
void sites_need_pool(struct node *node, const struct definition *process);
/* The catalog says that it runs there. */
void sites_recorded(struct node *node, const struct call *call);
/* Where the call's last attempt has failed, there as long as `node`; NULL: nowhere that is known. */
const struct place_site *sites_before(const struct node *node, const struct call *call);

/* site_ranks.c */
void site_review_places(struct node *node, const struct site *site); /* the calls that wait for them choose again */
void site_set_input_room(struct node *node, struct site *site, uint64_t input_room);
/* Fails the call and returns true if the dispatcher has found only a node of RANK_FORBIDDEN. */
bool site_is_refused(struct node *node, const struct assignment *assignment);

/* orphans.c */
struct orphan *orphan_find(const struct node *node, uint64_t instance, uint32_t ref);
struct orphan *orphan_add(struct node *node, struct orphan_list *list, struct call_id id);
void orphan_add_of_worker(struct node *node, struct site *site, const struct site_worker *worker, struct call_id id);
/* After a whole answer of the node: dispatches the calls again whose worker is still there, and does not have them. */
void orphans_offer_undelivered(struct node *node, struct site *site);
struct site *orphan_site(const struct node *node, struct call_id id); /* where it may still run, or NULL */
void orphan_remove(struct node *node, struct orphan *orphan);
/* Gives up the attempt, and dispatches its call again. */
void orphan_offer(struct node *node, struct orphan *orphan);
/* Whether an unwanted call must be kept because it has an undo, and a former leader may have dispatched it without
 * recording that. It is offered again shortly, until a node reports it or all have answered. */
bool orphan_await_unrecorded(struct node *node, const struct call *call);
void orphans_offer(struct node *node, struct orphan_list *list);
/* It was refused: it is offered again some time later. */
void sites_refused(struct node *node, struct call_id call);
void sites_forget(struct node *node, struct call_id call); /* no orphan any more */

#endif
