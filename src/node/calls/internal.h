/* The state of the calls part, and the functions that its files share. */
#ifndef CLUSTERD_NODE_CALLS_INTERNAL_H
#define CLUSTERD_NODE_CALLS_INTERNAL_H

#include "coordinator/state/functions/code.h"
#include "node/calls/admissions.h"
#include "node/calls/backlog.h"
#include "node/calls/builds.h"
#include "node/calls/calls.h"
#include "node/calls/lookups.h"
#include "node/cluster/cluster.h"
#include "node/replication/replication.h"
#include "node/calls/runner.h"
#include "node/calls/sites.h"
#include "node/calls/stops.h"
#include "node/calls/supply.h"
#include "workflow/engine/sequencer.h"

/* A result that another node has sent and that is not yet committed: who is to be told. */
struct report {
	struct call_id call;
	uint64_t member;
	UT_hash_handle hh;
};

/* The progress of the leader's pass over the stored envelopes. */
struct reencryption {
	uint64_t term;
	uint64_t revision; /* of the cluster secret */
	uint64_t awaited;  /* the log index that must be applied before the next batch */
	size_t table;
	struct buffer after; /* the last name that was examined in that table */
};

struct calls {
	struct sequencer *sequencer;
	struct dispatch *dispatch;
	struct backlog backlog;
	struct admissions admissions;
	struct lookups lookups;
	struct sites sites;
	struct stops stops;
	struct calls_builds builds;
	struct report *reports;
	struct unrecorded *unrecorded;
	size_t assigned_count; /* assignments not yet proposed; each site has its own list */
	msec assigned_since;
	msec sync_by;        /* for calls_propose_soon; 0: nothing waits */
	uint64_t scan_after; /* active instances up to this id have been looked at */
	bool scanning;
	msec next_timer; /* node_time */
	bool timers_changed;
	bool timers_proposed;
	struct runner runner;
	struct supply supply;
	struct reencryption reencryption;
	struct buffer lineage; /* see node_lineage */
	bool secrets_changed;
	struct held *held; /* what waits for files */
	size_t held_bytes;
	struct awaited_transfer *inputs_awaited, *results_awaited;
	uint64_t last_token;
	const struct held *resumed;  /* what is being resumed, or NULL */
	uint32_t task_results;       /* of plain tasks, given to the sequencer since results were last proposed */
	uint64_t last_start;         /* the index of its entry; see NEXT_REQUEST_MS */
	msec request_expected_until; /* MSEC_NEVER until that entry is applied */
};

/* call_frames.c */
void frames_send_survey(struct node *node, uint64_t member, uint64_t term, uint64_t number);
void frames_send_order(struct node *node, uint64_t member, const struct call_order *order);
void frames_send_deleted_secret(struct node *node, uint64_t member, struct slice name);
void frames_send_abandon(struct node *node, uint64_t member, struct call_id call, Clusterd__Wire__Abandon__Stage stage);
void frames_send_timeout(struct node *node, uint64_t member, struct call_id call, Clusterd__Wire__Abandon__Stage stage);
void frames_send_taken(struct node *node, uint64_t member, struct call_id call);
void frames_send_report(struct node *node, uint64_t member, const struct node_report *report);
void frames_send_result(struct node *node, uint64_t member, const struct call_result *result);
void frames_send_heartbeat(struct node *node, uint64_t member, struct call_id call, bool renew);

/* file_gate.c: passes the result of a call to the sequencer, once its files are on a majority of the voters. */
void files_add_result(struct node *node, const struct call *call, struct returned *take_returned);
void files_list_awaited(const struct node *node, struct file_ids *files); /* adds those that are being copied */

/* transfers.c: which calls wait for files to be copied. */
void transfers_note_inputs(struct node *node, uint64_t member, const Clusterd__Wire__Heartbeat *message);
void transfers_begin_result(struct node *node, struct call_id call, uint64_t member);
void transfers_end_result(struct node *node, struct call_id call);
bool transfers_explain(const struct node *node, const struct call *call, struct buffer *message);
void transfers_forget_inputs(struct node *node, msec heard_before);

/* file_records.c: gives the mentions of stored files their sizes, and removes those that are certainly text. */
void file_records_resolve(struct node *node, struct file_ids *files);

/* cancellation.c */
bool node_calls_holds_unseen_run(const struct node *node, const struct call *call);
/* Whether the function's cancellation waits for such runs and nothing else. */
bool node_calls_only_unseen_runs(const struct node *node, const struct running *running);

/* activations.c */
struct text *activation_input_queuing_runs(const struct call *call); /* the caller releases it */
void activation_add_answer(struct node *node, const struct call *call, struct call_id id, struct text *answer,
                           struct text *metadata);
/* The part of a failure's metadata that the state machine needs, as a new reference, or NULL. */
struct text *exception_metadata(const struct call *call, struct text *metadata);

/* crashes.c */
enum company crashes_company(const struct call *call);
struct text *crashes_metadata(const struct call *call); /* of its failure; a new reference or NULL */
/* A node takes some seconds to be sure that a worker is gone. Its calls do not time out meanwhile, which would use their
 * retries. Returns whether this is such a call. */
bool crashes_postpone_expiry(struct node *node, struct call_id id, enum expiry expiry);

/* deleted_namespaces.c */
dispatch_secrets_check place_is_clean; /* Its context is the node. */

/* reencrypt.c */
void reencrypt_turn(struct node *node);

/* secrets.c */
struct key_ids secrets_own_keys(const struct node *node);
bool key_ids_contain(const struct key_ids *keys, uint64_t id);
void secrets_take_keys(struct node *node, struct site *site, const struct key_ids *keys); /* from its report */
dispatch_secrets_check secrets_reach;                                                     /* its context is the node */
/* As secrets_obstacle, for a call that no node has been given. */
const char *secrets_explain_call(const struct node *node, const struct call *call, struct buffer *why);

/* calls.c */
void node_calls_finish(struct node *node);
void node_calls_propose_results(struct node *node);
/* From the runner of a member. */
void node_calls_result(struct node *node, uint64_t member, const struct call_result *result);
void node_calls_heartbeat(struct node *node, struct call_id call);
/* As node_calls_look; NULL also when a job runs it. */
const struct call *node_calls_open(struct node *node, uint64_t instance, uint32_t ref);
/* The call waits to be handed out, with an attempt above all that it has had. `refused`: its last attempt never started. */
void node_calls_offer(struct node *node, const struct call *call, bool refused);
/* The same with the attempt that follows `last`. */
enum offer_cause { OFFER_READY, OFFER_AGAIN, OFFER_REFUSED };
void node_calls_offer_after(struct node *node, const struct call *call, uint64_t last, enum offer_cause cause);
void node_calls_offer_ready(struct node *node, const struct call *call, void *ticket); /* for backlog.c */
uint32_t node_calls_unrecorded_results(const struct node *node);
void node_calls_fail(struct node *node, struct call_id call, enum failure_cause cause, bool final, const char *format,
                     ...) __attribute__((format(printf, 5, 6)));
uint64_t node_calls_last_attempt(const struct node *node, const struct call *call); /* recorded or not */
/* Decides again whether a call that the dispatcher has may start, and which build gets it. */
void node_calls_review(struct node *node, const struct call *call);
/* Counts an attempt that an earlier leader started, but did not record, against the rate of its process. */
void node_calls_count_start(struct node *node, const struct call *call);
/* When a rate limit next lets a call start, or MSEC_NEVER. */
msec node_calls_next_start(const struct node *node);
/* It is to be written down that it runs there. */
void node_calls_note(struct node *node, struct site *site, struct call_id call, bool after_refusal);
void node_calls_stop_at(struct node *node, const struct site *site, struct call_id call);

/* call_timeouts.c: fails the call for its start_timeout. */
void node_calls_fail_unstarted(struct node *node, const struct call *call, uint64_t attempt,
                               job_explainer *explain_job);

/* calls_turn.c: node_calls_review for each call that waits in the dispatcher. */
void calls_review_waiting(struct node *node);

/* rates.c: reads the recent starts that count against the rate of this call, unless the dispatcher has them. */
void rates_load(struct node *node, const struct call *call);

/* explain.c: why no place serves the call. Returns the code of the reason. */
const char *explain_unserved(const struct node *node, const struct call *call, struct buffer *message);
/* Appends what the scheduler says about the call's job, or about the one ahead of it. Returns the cause, or NULL. */
const char *explain_job_of(const struct node *node, const struct call *call, job_explainer *explain_job,
                           struct buffer *message);
/* The code of the reason why the deferred calls of this call's queue wait, if their limits are left aside. */
const char *explain_queue(const struct node *node, const struct call *call);
/* Whether a call with this reason is among those that the request asks for. */
bool explain_matches(const struct node *node, const struct call *call, const char *reason,
                     const struct waiting_request *request);
/* Whether a call of that queue that is at a limit reports the limit instead of this reason. */
bool explain_prefers_limit(const struct node *node, const struct call *call, const char *reason);
/* Whether node_calls_explain would give this reason or cause for one of the steps or for the function. */
bool node_calls_wait_for(const struct node *node, const struct running *running, const struct waiting_request *request);

/* result_room.c */
void result_room_note(struct node *node, size_t size); /* takes the size of a step's arguments or result */
bool result_room_is_short(const struct node *node);
bool result_room_allows_step(const struct node *node);

#endif
