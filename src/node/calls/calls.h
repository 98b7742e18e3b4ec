/* The part of the node that runs the steps of workflows. The leader dispatches calls and collects their results
 * (calls.c, sites.c); every node runs the calls that it is given (runner.c, workers.c, supply.c). It uses cluster and
 * replication. */
#ifndef CLUSTERD_NODE_CALLS_CALLS_H
#define CLUSTERD_NODE_CALLS_CALLS_H

#include "node/node_internal.h"
#include "workflow/types/file_value.h"

struct allocation;
struct build;
struct job;
struct place_list;

/* build_routes.c, trials.c and checks.c, on the leader */
/* What the workers in a task of a build are doing. */
struct task_load {
	bool known; /* Its node has reported. If not, the rest is zero. */
	bool polls;
	bool retiring; /* all of its workers are */
	bool busy;     /* it has calls, or may have */
	uint64_t slots;
	uint64_t peak; /* the most slots in use since the peak was last taken */
};
struct task_load calls_task_load(const struct node *node, const struct allocation *allocation, bool take_peak);
/* Appends the workers of a task that polls. */
void calls_task_workers(const struct node *node, const struct allocation *allocation, struct place_list *list);
/* Stops or resumes giving calls to the retiring workers of a task. */
void calls_relieve_task(struct node *node, const struct allocation *allocation, bool relieved);
void calls_tasks_changed(struct node *node); /* an allocation may have become unwanted */
/* Whether a build without tasks has got work, or a task has begun to poll, since the last call. */
bool calls_take_build_news(struct node *node);
void calls_set_build_failing(struct node *node, const struct definition *build, bool failing);
void calls_begin_check(struct node *node, const struct build *build);          /* unless a check is running */
void calls_request_move(struct node *node, uint64_t instance, uint64_t stamp); /* once that command is applied */

/* call_frames.c */
/* A frame of another node that is about calls. */
void frames_take(struct node *node, uint64_t member, int frame_type, const ProtobufCMessage *message,
                 struct slice payload);

/* calls.c */
/* This node leads, and has applied all that was committed before; it does not lead any more. */
void node_calls_lead(struct node *node);
void node_calls_unlead(struct node *node);
void node_calls_ready(struct node *node, uint64_t instance, uint32_t ref);
/* A call of it has failed for good: its others that still wait for a place are given up, and their jobs stopped that have not begun. */
void node_calls_failing(struct node *node, uint64_t instance);
void node_calls_pause_changed(struct node *node, uint64_t instance);
void node_calls_closed(struct node *node, struct call_id call);
void node_calls_abandoned(struct node *node, struct call_id call);
void node_calls_pump(struct node *node);
void node_calls_propose_assigned(struct node *node);
/* An open call of an atomic process, loaded when it is not in memory; NULL: it is over, or the node has failed. */
const struct call *node_calls_look(struct node *node, uint64_t instance, uint32_t ref);
/* Whether what a call has given is of its type, and not too large: then it is in `scratch`, as it is carried. ERR_LIMIT, ERR_TYPE. */
int node_calls_accept(struct node *node, const struct call *call, struct slice value, struct error *error);
/* This COMMAND_ASSIGNED was applied. */
void node_calls_recorded(struct node *node, const Log__Entry *command);

/* call_problems.c, on the leader */
void calls_find_problems(struct node *node, bool (*awaits_quota)(const struct node *node, const struct job *job),
                         struct problem_list *list);

/* calls_status.c */
const struct dispatch *calls_dispatcher(const struct node *node); /* for metrics */
/* dispatch_backlogs, with the deferred calls. */
void calls_backlogs(const struct node *node, void (*each)(void *context, const void *group, size_t calls),
                    void *context);
/* Visits the calls that `calls_waiting` counts, in several parts for each process. `waited` is the longest wait among those
 * that are not paused, as far as the leader has loaded them. */
typedef void calls_wait_visitor(void *context, struct slice process, uint64_t calls, msec waited);
void calls_each_wait(const struct node *node, calls_wait_visitor *each, void *context);
void calls_status_queues(const struct node *node, struct buffer *out);
void calls_status_results(const struct node *node, struct buffer *out);
void calls_status_unserved(const struct node *node, struct buffer *out);

/* admissions.c: a task of the job has been placed, or has ended. */
void calls_task_changed(struct node *node, uint64_t job_id);

/* calls_turn.c */
void calls_create(struct node *node, const struct node_config *config);
void calls_destroy(struct node *node);
void calls_registered(struct node *node); /* definitions have been added */
void calls_process_pause_changed(struct node *node);
void calls_withdraw(struct node *node, uint64_t instance, uint32_t ref);
void calls_results_applied(struct node *node, uint64_t instance);
/* The next timer must be looked up again. `may_propose`: no COMMAND_TIMERS is pending any more. */
void calls_timers_changed(struct node *node, bool may_propose);
void calls_timers_turn(struct node *node);
/* Between these two, the results of plain tasks briefly wait for a write to share a sync with. */
void calls_start_proposed(struct node *node);
void calls_request_received(struct node *node);
/* Proposes waiting assignments and results, and writes the batch if it is due. */
void calls_propose(struct node *node);
/* Proposes a command that nothing waits for. It shares the sync of another one, or gets its own after a few milliseconds. */
void calls_propose_soon(struct node *node, Log__Entry *command);
bool calls_all_proposed(const struct node *node);
bool calls_scanning(const struct node *node); /* a new leader is still loading the active instances */
msec calls_deadline(const struct node *node, msec now);

/* cancellation.c: if the instance is a function that no worker was given, keeps it from them and returns true. The
 * second function must then follow. It ends the instance if that has been cancelled, and else offers it again. */
bool node_calls_withdraw_unseen(struct node *node, uint64_t instance);
void node_calls_cancel_unseen(struct node *node, uint64_t instance);
/* On the leader, appends a warning if the function never began, or if no worker can replay it now. */
void node_calls_cancel_warning(const struct node *node, const struct running *running, bool unseen, struct buffer *out);
/* Likewise for a new instance, if the current build of no worker job has its workflow. */
void node_calls_start_warning(const struct node *node, const struct definition *workflow, struct buffer *out);

/* explain.c */
/* Appends why the job of a step has not started, unless `why` is NULL. Returns the reason that a call without a job would
 * give in its place, or NULL. The jobs part has this function. */
typedef const char *job_explainer(const struct node *node, const struct job *job, struct buffer *why);
void node_calls_expire(struct node *node, job_explainer *explain_job); /* call_timeouts.c */
/* Appends the payload of the response to ExplainInstance. `running` is NULL for a finished instance. */
void node_calls_explain(const struct node *node, const struct running *running, job_explainer *explain_job,
                        struct buffer *out);
/* Appends the payload of the response to ExplainWorkload. */
void node_explain_workload(struct node *node, job_explainer *explain_job, struct buffer *out);

/* find_waiting.c */
#define WAITING_FOUND_MAX 1000000
struct waiting_request {
	const char *reason;
	bool takes_queues;                                        /* see FindWaiting */
	bool (*sees)(const void *context, struct slice workflow); /* NULL: the client sees all */
	const void *context;
	job_explainer *explain_job;
};
/* Dispatches what can start, because a limit that an attempt has just left would not show as the reason of the calls behind
 * it. Returns false if the reasons are not known yet. */
bool node_calls_catch_up(struct node *node);
/* Appends the payload of the response. Returns false if that would be too large. The node may fail. */
bool node_calls_find_waiting(struct node *node, const struct waiting_request *request, struct buffer *out);

/* takeover.c */
void node_calls_scan(struct node *node);
bool calls_scan_is_due(const struct node *node);

/* drained_sites.c */
struct json_writer;
void sites_review_drain(struct node *node, uint64_t member);
/* site_ranks.c. The first returns the options that dispatch_site_rank reads. */
struct ready_options calls_site_needs(const struct node *node, const struct call *call);
struct place_site *calls_site(const struct node *node, uint64_t member); /* NULL: unknown */
/* Fails a call without a retry, because its last attempt filled the disk of the only node that can run it. Idempotent. */
void calls_fail_for_disk(struct node *node, const struct call *call, uint64_t attempt);
/* Writes "steps", "steps_known" and "only_here" of a member's holdings. */
void sites_write_steps(const struct node *node, uint64_t member, struct json_writer *json);

/* lookups.c */
void calls_hit_applied(struct node *node, uint64_t instance, uint32_t ref);

/* file_gate.c */
/* Something that waits until files are on a majority of the voters. */
struct file_wait {
	/* `failure` is NULL if they are. */
	void (*resume)(struct node *node, const struct file_wait *wait, const struct error *failure);
	uint64_t member; /* probably has the files */
	uint64_t term;   /* set by files_hold */
	uint64_t connection;
	uint32_t stream;
	struct call_id call;
	struct text *message;
	struct text *payload;
	const struct image_record *image; /* during `resume`, if it has waited for a registry instead */
};
/* Leaves the files that a value must wait for, and returns whether there are any. A mention has FILE_SIZE_UNKNOWN. */
bool files_needed(struct node *node, struct file_ids *files);
/* Adds the files of the writes that wait for copies. Returns false if other results are on their way to the log. */
bool files_list_pending(const struct node *node, struct file_ids *files);
void files_hold(struct node *node, const struct file_ids *files, const struct file_wait *take_wait);
uint64_t files_add_wait(struct node *node, const struct file_wait *take_wait); /* returns its token */
void files_resume(struct node *node, uint64_t token); /* This ends the wait, unless it was dropped. */
size_t files_held_bytes(const struct node *node);
void files_forget(struct node *node, uint64_t connection); /* drops its requests; 0: everything */
/* Drops one request, which could otherwise take effect after the later writes of its client. */
void files_cancel(struct node *node, uint64_t connection, uint32_t stream);

/* file_records.c: records an event for those of the files whose rows it may change. Returns whether it has proposed any. */
bool file_records_propose(struct node *node, enum stored_file_event event, const struct file_ids *files, msec kept);

/* runner.c */
/* A connection to a member is new: what was sent before may be lost. */
void runner_peer_up(struct node *node, uint64_t member);
void runner_definitions(struct node *node);
void runner_drain(struct node *node);
void runner_turn(struct node *node);
bool runner_quiet(const struct node *node);
uint64_t runner_leader(const struct node *node); /* the leader that this node reports to; 0: none */
uint64_t runner_term(const struct node *node);
void runner_capacity_changed(struct node *node);
void runner_tags_changed(struct node *node);

/* secrets.c, on the leader */
/* Appends the bundle (wire/crypto/user_secret.h) for a call or task. */
void secrets_bundle(const struct node *node, struct secret_uses uses, struct buffer *bundle);
/* The same for an image: with its `image_secret`, or else with the cluster's login for its registry, if there is one. */
void secrets_bundle_for_image(const struct node *node, const struct image_settings *image, struct buffer *bundle);
/* Returns NULL if the member can get these secrets. Otherwise returns the code of the reason, and appends its message to
 * `why` unless that is NULL. */
const char *secrets_obstacle(const struct node *node, struct secret_uses uses, uint64_t member, struct buffer *why);
void secrets_changed(struct node *node);
void secrets_deleted(struct node *node, struct slice name); /* the leader tells the nodes that may have its value */
bool secrets_turn(struct node *node); /* true: a secret, or the keys of a node, changed since the last turn */

/* sites.c */
void sites_stepped_down(struct node *node); /* all nodes hear that this one leads no more */
void sites_peer_up(struct node *node, uint64_t member);
void sites_peer_down(struct node *node, uint64_t member, bool closed); /* `closed`: by the member, not by silence */
/* What nodes have said to run is looked up, some of it in each turn; orphans whose time has come are offered; nodes that do not answer
 * are asked again. */
void sites_turn(struct node *node);

/* stops.c, on the leader */
/* Whether the step must not start yet, because its instance is being cancelled or has attempts that are stopping. */
bool stops_hold(const struct node *node, const struct call *call);
bool stops_hold_retry(const struct node *node, const struct call *call); /* because its last attempt still runs */
/* An instance for which that may have changed since the last call, or 0. */
uint64_t stops_next_changed(struct node *node);
void stops_instance_changed(struct node *node, uint64_t instance); /* its cancellation may have progressed */
void stops_job_changed(struct node *node, uint64_t job);

/* supply.c */
void supply_turn(struct node *node, msec now);
void supply_asked(struct node *node, uint64_t member, const Clusterd__Wire__Fetch *fetch);
void supply_got(struct node *node, const Clusterd__Wire__Fetched *fetched, struct slice piece);
bool supply_has_file(struct node *node, struct slice hash);
void supply_want_file(struct node *node, struct slice hash); /* for a task; replaces the last one, and may be empty */
bool supply_wanted(const struct node *node);                 /* this agent may still lack definitions */

/* workers.c */
/* node_worker_offer, after the permission check. */
int worker_offer(struct node *node, uint64_t connection, const Clusterd__Wire__Offer *offer,
                 const char *workflows /* its scope, or NULL */, uint64_t task /* whose token it has, or 0 */,
                 struct error *error);
/* A task of this node has ended. The calls that its workers have lost say how. */
void workers_note_task_end(struct node *node, const Clusterd__Wire__TaskReport *report);
void worker_gone(struct node *node, uint64_t connection);

/* workers.c: whether the worker with this id was given the call. */
bool worker_receipt_fits(const struct node *node, uint64_t worker, bool scoped, struct call_id call, uint64_t receipt);
/* worker_list.c: appends the workers that the leader knows, as JSON. */
void node_calls_list_workers(const struct node *node, const char *namespace, struct buffer *out);
/* This is false on a new leader, until the workers have had time to return. */
bool node_calls_know_workers(const struct node *node);
/* Whether a worker has the start rules of this version, or may have them for all that the leader knows. */
bool node_calls_claim_rules(const void *node, const struct definition *newest);

/* Whether a step waits that a node with these tags, a JSON object, could run. */
bool calls_await_node(const struct node *node, const char *tags);

/* deleted_namespaces.c */
/* These are for the leader. The third tells whether a member may get work that has this stored name. */
uint64_t calls_cleaned_until(const struct node *node, uint64_t member);
bool calls_note_cleaned(struct node *node, uint64_t member, uint64_t stamp); /* true: work has been withheld from it */
bool calls_member_is_clean(struct node *node, uint64_t member, struct slice name);
void calls_forget_namespace(struct node *node, struct slice prefix);
/* On an agent, forgets the namespace's definitions. Returns false if it must be called again. */
struct namespace_deletion;
bool calls_forget_units(struct node *node, const struct namespace_deletion *deletion);

#endif
