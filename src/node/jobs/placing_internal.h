/* Tasks of jobs, as the leader sees to them: what the scheduler decides is proposed, what is placed is ordered from its node, what nodes
 * report is proposed, and what is not wanted any more is stopped. Soft state of one term; a new leader makes it anew from the catalog.
 * And the node's own part (tasks.c): orders to the host, reports to the leader.
 *
 *   a connection to a node is new   → all that is written down for it is ordered once more (whole); what it has beside that, it ends
 *   an order                        → the node begins it, or tells what has become of it
 *   it has begun, says the catalog, → it is lost: the node cannot have forgotten it, but its directory is another
 *   and the node does not know it
 *   an end is applied               → its node may forget it
 *
 * What the files of this part share:
 *   placing.c   what the scheduler knows
 *   reports.c   what nodes report
 *   decisions.c what the scheduler decides
 *   tenants.c   what each node is told
 *   periodic.c  periodic jobs that are due
 *   drains.c    nodes that are emptied
 *   updates.c   replacing tasks, in rollouts and drains
 *   losses.c    tasks whose node is absent
 *   fences.c    deadlines of fenced tasks
 *   groups.c    groups of which not all have registered */
#ifndef CLUSTERD_NODE_JOBS_PLACING_INTERNAL_H
#define CLUSTERD_NODE_JOBS_PLACING_INTERNAL_H

#include "base/table.h"
#include "coordinator/scheduler/scheduler.h"
#include "cron/timetable.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/failure_streaks.h"
#include "node/jobs/builds.h"
#include "node/jobs/job_room.h"
#include "node/jobs/jobs.h"
#include "node/jobs/networks.h"
#include "node/jobs/placing_parts.h"
#include "node/jobs/replacements.h"
#include "node/jobs/templates.h"
#include "node/jobs/verdicts.h"
#include "coordinator/assignment.h"
#include "node/replication/replication.h"

struct ids {
	uint64_t *list;
	size_t count;
	size_t capacity;
};

/* A node's request to renew the deadlines of its fenced tasks. */
struct fence_request {
	bool present;
	uint64_t generation; /* of the node */
	msec clock;          /* the node's clock when it asked */
};

/* A node's latest list of the directories of volumes (volume_stamps.c). */
struct listed_copies {
	struct arena arena;
	struct listed_copy *all;
	bool current;  /* the node has been connected since */
	bool reviewed; /* its newer stamps have been proposed */
};

/* What this server knows of the port of a stopped daemon; see restarts.c. */
struct stopped_port {
	uint64_t generation; /* of that daemon */
	uint64_t term;
	msec probe_at;
	bool refused;      /* at least once */
	uint32_t silences; /* in a row, after that */
	bool unlisted;
};

/* A node, as far as it runs tasks. */
struct tenant {
	uint64_t member;
	bool whole;    /* it is to be told all */
	uint64_t list; /* so often it was, in this term */
	struct ids orders;
	struct ids stops;
	struct ids taken;
	struct listed_copies copies;
	struct buffer used_volumes; /* lines that wait for `copies`; see volume_copies.c */
	uint64_t network_hash; /* of the map that it was sent last; 0: none */
	struct known_pull *pulls;
	size_t pull_count;
	size_t pull_capacity;
	bool absent;                    /* the catalog does not list it as alive */
	msec absent_since;              /* when this leader first saw that */
	msec router_seen;               /* when another node last said that its router answers */
	uint64_t failures;              /* node_use.failures at that time */
	msec fences_from;               /* no deadline of its fenced tasks counts from later than this */
	bool volumes_listed;            /* it has just listed its directories */
	bool stop_announced;            /* its daemon waits for the confirmation of a planned stop */
	uint64_t stop_entry;            /* the stamp of the entry that records the stop */
	bool tasks_end;                 /* together with that daemon */
	struct stopped_port port;
	struct fence_request asked;     /* received */
	struct fence_request confirmed; /* received before the confirming entry was proposed */
	struct fence_request granted;   /* answered in this turn */
	UT_hash_handle hh;
};

/* What was reported and is proposed, until it is applied: it is not proposed again. */
struct pending {
	uint64_t id;
	bool ended;
	UT_hash_handle hh;
};

/* A job, as the scheduler has it. */
struct known_job {
	uint64_t id;
	bool paused; /* These two are what the scheduler was last told. */
	uint32_t priority;
	const struct definition *definition;
	uint32_t count;
	uint32_t missing;   /* tasks that nodes did not have when it was told */
	uint64_t rollout;   /* the revision of its rollout at that time */
	uint32_t reached;   /* tasks before this one were placed once all is applied that is proposed */
	bool awaits_others; /* job_order.c polls it */
	bool updating;      /* it may have a rollout, or tasks to replace */
	msec update_at;     /* when to examine it next */
	uint64_t passed;    /* the last allocation for whose replacement there was no capacity */
	struct table crashes; /* This is the cache of job_room_derive. */
	struct earlier_nodes earlier;
	bool avoids_nodes; /* The scheduler was last told to keep this service off failing nodes. */
	struct failure_streaks streaks; /* They are kept only for an array. */
	uint32_t old_task_failures; /* This many tasks have failed beside its canaries. */
	msec old_task_at;           /* No such task starts again before this time. */
	struct replacement_wait replacement;
	enum replacement_step step; /* as last decided for that replacement */
	bool lacks_room;    /* the last replacement that was tried could not start */
	uint64_t awaited;   /* the stamp of the last command proposed for it by updates.c */
	msec retry_at;      /* a task failed: no replacement starts before this */
	TAILQ_ENTRY(known_job) update_link; /* The job is in the list of updates.c while `updating` is set. */
	UT_hash_handle hh;
};

struct placing {
	uint64_t seed;
	bool leading;
	struct scheduler *scheduler;
	struct placing_builds builds;
	struct tenant *tenants;
	struct pending *pending;
	struct known_job *jobs;
	Log__AllocationChange *changes;
	size_t change_count;
	size_t change_capacity;
	struct arena texts;               /* of the changes */
	struct ids stopping;              /* to be proposed */
	struct table stops;               /* This leader has proposed to stop these allocations, which have not ended. */
	msec follower_probes_at;          /* restarts.c */
	struct table serving;             /* by allocation: what was last proposed about its check `serves` */
	struct check_cause *check_causes; /* by allocation (reports.c) */
	struct network_news networks;
	msec leading_since;
	void *states[PARTS]; /* Only the file of each part knows the type. */
};

void ids_add(struct ids *ids, uint64_t id);
void ids_finish(struct ids *ids);

struct tenant *tenant_of(struct placing *placing, uint64_t member); /* made when it is not known */
void tenant_clear(struct tenant *tenant);
/* Sends what is to be said. */
void tenant_serve(struct node *node, struct tenant *tenant);
void tenant_send(struct node *node, const struct tenant *tenant, Clusterd__Wire__Tasks *message);
/* periodic.c */
void periodic_effect(struct node *node, const struct effect *effect);

/* schedule_times.c */
/* Consecutive scheduled times that get no run. */
struct job_skip {
	enum skip_reason reason;
	msec first; /* 0: there are none */
	msec last;
	uint64_t count; /* 0: too many to count */
};
/* The time that follows the one which is due, given the time `now`. `ret_skipped`: the times that get no run. */
msec schedule_advance(const struct job *job, const struct timetable *timetable, const struct timetable_zone *zone,
                      msec now, struct job_skip *ret_skipped);

/* changes.c */
void changes_propose(struct node *node);
/* Before the scheduler decides: gives it the room of tasks whose end has been reported, and proposes those ends. */
void changes_release_early(struct node *node);

/* decisions.c */
void decisions_applied(struct placing *placing); /* A placement was applied or refused. */

void decisions_await(struct placing *placing, uint64_t stamp); /* Nothing is placed until that command is applied. */

/* drains.c */
void drains_wake(struct placing *placing);

/* updates.c */
void updates_add(struct placing *placing, struct known_job *known);
void updates_remove(struct placing *placing, struct known_job *known); /* Call this before the job is freed. */
/* The job is not examined until the command with this stamp has been applied. */
void updates_await(struct placing *placing, struct known_job *known, uint64_t stamp);
/* A task has failed. `partner` is its other allocation, or NULL. */
void updates_note_failure(const struct node *node, struct known_job *known, const struct job *job, const struct allocation *partner);
void updates_wake(struct placing *placing, uint64_t job); /* examines the job in the next turn */
#define STOPPED_BY_DRAIN "its node is drained"
#define STOPPED_BY_TEMPLATE "its templates have changed"

/* homes.c */
scheduler_home_finder homes_find; /* its context is the node */
const struct node_use *homes_live_node(const struct node *node, const char *name); /* or NULL */
/* Returns whether the settings allow a task on that node. If the node is not a member, only its name is compared. */
bool homes_may_use(const struct node *node, const struct job_settings *settings, struct slice name);
/* Whether the task cannot run, because the node of its volumes is drained, or has been away for `lost_after`. `one` is
 * its allocation, or NULL. */
bool homes_is_absent(const struct node *node, const struct job *job, uint32_t task, const struct allocation *one,
                     struct volume_home *ret_home);
/* Whether the allocation's successor is tied to the same node by its volumes. */
bool homes_hold(const struct node *node, const struct allocation *allocation);
/* Takes the text with which a node reports a task that is starting; an empty one when it has ended. */
void homes_note_start(struct placing *placing, uint64_t allocation, uint32_t wait);
uint32_t homes_wait_of(const struct placing *placing, uint64_t allocation);
/* The tasks that are placed, but wait on their node for a volume. */
uint32_t homes_count_waiting(const struct node *node, const struct job *job);
/* Whether a task waits for a volume. The reason goes into `why`, which is empty. */
bool homes_explain(const struct node *node, const struct job *job, struct buffer *why);
/* As scheduler_plan_update, but tasks stay with their volumes. */
size_t homes_plan(const struct node *node, uint64_t job, const struct definition *definition, uint32_t tasks,
                  struct scheduler_placement *ret_placements, size_t count, struct buffer *ret_why);

/* volume_copies.c. `lines` are of the form "JOB NAME TASK". The first two run on any node, the others on the leader. */
void volume_copies_send(struct node *node, bool only_stamps);
void volume_copies_mark(struct node *node, struct slice lines);
void volume_copies_take(struct node *node, uint64_t member, const Clusterd__Wire__TaskReports *reports);
void volume_copies_retire(struct node *node, uint64_t member, struct slice lines);
struct catalog_volume;
void volume_copies_supersede(struct node *node, uint64_t member, const struct catalog_volume *volume);

/* host_paths.c */
struct slice host_paths_pack(const struct allocation *allocation, const struct machine *machine, struct arena *arena);
void host_paths_take_report(struct node *node, const struct allocation *allocation, struct slice stamps);
void host_paths_changed(struct placing *placing); /* A path was adopted or forgotten. */
/* Returns whether the allocation has volumes or a host path, so that it cannot move to another node. */
bool homes_is_bound(const struct node *node, const struct allocation *allocation);

/* volume_stamps.c */
void volume_stamps_wake(struct placing *placing, bool assigned); /* `assigned`: a volume has got another copy */
void volume_stamps_take(struct listed_copies *copies, struct slice list);
void volume_stamps_clear(struct listed_copies *copies);
/* Whether the node has listed this version of the volume, a later one, or a replaced one with further writes. */
struct catalog_volume;
bool volume_stamps_is_ahead(const struct node *node, const struct node_use *use,
                            const struct catalog_volume *volume, const struct volume_stamp *stamp);
/* Appends the command that adopts each copy of the task's volumes on a live node other than `except`. */
void volume_stamps_offer_copies(const struct node *node, const struct definition *definition, uint32_t task,
                                const char *except, struct buffer *why);
int volume_stamps_find_problems(struct node *node, struct problem_list *list);

/* job_metrics.c: adds the tasks that the job should have, and those that are healthy. */
void job_count_tasks(const struct node *node, const struct job *job, struct job_metrics *metrics);

/* plan.c: appends why tasks of the job wait. Returns the code of the reason, or NULL if they wait for room. */
const char *plan_why(const struct node *node, const struct job *job, struct buffer *why);

/* batch_work.c: appends a line that names the batch work which has the room that the job waits for, if any has. */
void batch_work_name(const struct node *node, const struct job *job, struct buffer *why);

/* job_order.c */
void job_order_wake(struct placing *placing);
/* Whether the job's tasks have to wait for another job. Appends the reason to `why`, unless that is NULL. */
bool job_awaits_others(const struct node *node, const struct job *job, struct buffer *why);
struct slice job_failed_need(const struct node *node, const struct job *job); /* a batch job that holds it; empty: none */
/* Whether the order for this allocation must wait for the job's needs. It is then offered again later. */
bool job_order_withholds(struct node *node, const struct allocation *allocation);
bool job_order_explain(const struct node *node, const struct job *job, struct buffer *why); /* such a wait */
/* Has the allocation's node pull its image. Returns whether that has ended, in whatever way. See pulls.c. */
bool pulls_have_ended(struct node *node, const struct allocation *allocation);
bool job_order_holds(struct node *node, const struct job *job); /* the same, and reviews the hold until it ends */
void job_order_poll(struct node *node, uint64_t job); /* reviews its hold and tries to place it again, shortly */

/* later_starts.c */
msec job_delay_left(const struct node *node, const struct job *job);
bool job_delay_holds(struct node *node,
                     const struct job *job);   /* If it does, the job is reviewed when the delay ends. */
bool job_follows_tasks(const struct job *job); /* It has the condition `each`. */
/* Call this when the scheduler gets such a job, without its tasks that have had no attempt. */
void later_starts_follow(struct placing *placing, const struct job *job);

/* job_after.c */
enum after_verdict { IS_MET, IS_ACTIVE, IS_UNKNOWN_YET, IS_NEVER_MET };
/* `why` may be NULL. The condition `each` holds up single tasks, so for the job it is always met. */
enum after_verdict job_after_judge(const struct node *node, struct job_condition condition, struct buffer *why);
bool job_after_is_foreign(const struct node *node, const struct definition *waiting, uint64_t id);
int job_after_check(const struct node *node, const struct definition *job, struct error *error);
void job_after_watch(struct node *node, const struct job *job); /* Call this when the scheduler gets the job. */
void job_after_note_end(struct node *node, uint64_t ended);
/* Both return whether a condition is not met. The first also has the job stopped if it never will be. */
bool job_after_holds(struct node *node, const struct job *job);
bool job_after_explain(const struct node *node, const struct job *job, struct buffer *why);

/* quotas.c */
void quotas_tell(struct node *node); /* Call this for a new scheduler. */
void quotas_effect(struct node *node, const struct effect *effect);

/* owner_faults.c */
/* Takes the report of a personal task that its node has given back. Returns false if the task must fail instead. */
bool owner_faults_note(struct node *node, const struct allocation *allocation, enum end_cause cause, struct slice text);
void owner_faults_note_start(struct node *node, const struct allocation *allocation);
/* Appends a tag for each owner whose tasks must keep off the member. */
void owner_faults_add_tags(const struct placing *placing, uint64_t member, struct slice **tags, size_t *count,
                           size_t *capacity);
void owner_faults_explain(const struct node *node, const struct job *job, struct buffer *why);
void owner_faults_find_problems(const struct node *node, struct problem_list *list);

/* job_roles.c */
void job_role_tell(struct node *node, const struct job *job);

/* traffic.c */
/* Removes the allocations whose traffic is still draining. traffic_turn stops them when it is time. */
void traffic_withhold(struct node *node, struct ids *stops);

/* restarts.c */
void restarts_announced(struct node *node, uint64_t member, const Clusterd__Wire__DaemonStop *stop);
/* For a node that is out of contact. Returns when to call it again. */
msec restarts_watch_machine(struct node *node, struct tenant *tenant, const struct node_use *use, msec now);
void restarts_confirm(struct node *node, struct tenant *tenant);
/* Why the tasks of an absent node are known to have ended; NULL if they may still run. */
const char *restarts_ended_tasks(const struct node *node, const struct tenant *tenant, const struct node_use *use);

/* pulls.c */
void pulls_reported(struct node *node, uint64_t member, const Clusterd__Wire__PullReport *report);
/* Has the nodes that may get this task's replacement pull its image. `error` says why that has failed. */
enum image_state pulls_prepare(struct node *node, const struct allocation *old, struct error *error);
bool pulls_explain(const struct node *node, const struct job *job, struct buffer *why); /* false: no node is pulling */

/* task_image.c */
void task_image_pack(const struct isolation_settings *isolation, Clusterd__Wire__TaskIsolation *packed, struct arena *arena);
bool task_image_is_valid(const Clusterd__Wire__TaskIsolation *packed);
void task_image_pull(struct node *node, const Clusterd__Wire__ImagePull *pull);

/* tasks.c */
void tasks_tell_leader(struct node *node, Clusterd__Wire__TaskReports *message); /* it may get lost */

/* losses.c */
void losses_wake(struct placing *placing);
/* Whether its node has been away for `lost_after`. An allocation with a volume may still be kept. */
bool losses_is_overdue(const struct node *node, const struct allocation *allocation);

/* fences.c */
void fences_placed(struct node *node, const struct allocation *allocation);
void fences_request(struct node *node, uint64_t member, const Clusterd__Wire__FenceStamp *stamp);
/* The time from which a fenced allocation is certain to have been killed, unless it is renewed. */
msec fences_expiry(const struct placing *placing, const struct tenant *tenant, const struct allocation *allocation);
/* Sends the renewal that was granted to the node in this turn. */
void fences_renew(struct node *node, struct tenant *tenant);
/* Adds a renewal to a message, without ids: the granted one, or else a demand to ask for one. In the node's arena. */
void fences_attach(struct node *node, const struct tenant *tenant, Clusterd__Wire__Tasks *message);

/* placing.c */
/* The version with which the job's waiting tasks start. */
const struct definition *job_next_definition(const struct node *node, const struct job *job);
struct known_job *job_known(const struct placing *placing, uint64_t id); /* NULL: the scheduler does not have it */
uint32_t job_missing(const struct job *job);                             /* so many of its tasks no node has */
uint64_t placing_propose_stop(struct node *node, const struct ids *ids, struct slice reason); /* Returns the last stamp. */

/* reports.c */
bool placing_note_stop(struct placing *placing, uint64_t id); /* false: it is proposed already that it ends */
/* It runs, and nothing is proposed that changes this: who looks before what was proposed is applied does not end a second one. */
bool placing_stays(const struct placing *placing, const struct allocation *allocation);
bool placing_is_ending(const struct placing *placing, uint64_t id); /* its end is proposed, and not applied yet */
void placing_forget_pending(struct placing *placing, uint64_t id, bool ended); /* a change of it was applied */
void placing_cannot_order(struct placing *placing, uint64_t id);               /* it has failed */
void placing_lose(struct placing *placing, uint64_t id, struct slice reason);
void placing_set_health(struct placing *placing, uint64_t id, bool healthy);
/* Why an allocation fails its check `health`, or else `serves`. Only the leader knows it; nodes tell each new one. */
void placing_set_check_cause(struct placing *placing, uint64_t id, struct slice cause); /* empty: it passes */
const char *placing_check_cause(const struct placing *placing, uint64_t id);            /* or NULL */
void placing_clear_check_causes(struct placing *placing);

/* groups.c */
void groups_note(struct placing *placing, const struct job *job); /* it has changed */

/* A group is begun when all of it is placed: each is told where the others are. */
bool group_is_placed(const struct job *job);
/* Whether a group still runs with fewer tasks than its count, because an update or `job scale` has raised the count. */
bool group_is_outgrown(const struct job *job);
void stop_if_unwanted(struct placing *placing, const struct allocation *allocation);

/* job_secrets.c */
bool job_is_paused_step(const struct node *node, const struct job *job);
bool job_is_held_cleanup(const struct node *node, const struct job *job);
void job_review_hold(struct node *node, const struct job *job);
bool job_lacks_secrets(const struct node *node, const struct job *job); /* no new task of it may be placed */
void task_order_add_secrets(const struct node *node, const struct allocation *allocation,
                            Clusterd__Wire__TaskOrder *order, struct arena *arena);
/* As secrets_obstacle, if tasks of the job are waiting for a secret. */
const char *job_explain_secrets(const struct node *node, const struct job *job, struct buffer *why);

/* job_zones.c */
/* What the host knows of a zone; good as long as the node. "UTC" is always known. ERR_NOT_FOUND: it is not. */
int node_zone(const struct node *node, struct slice name, struct timetable_zone *ret_zone, struct error *error);

/* task_order.c */
/* What a node is told to run; in the arena. */
Clusterd__Wire__TaskOrder *task_order_pack(const struct allocation *allocation, const struct machine *machine,
                                           struct arena *arena);
/* How many parts of it a receiver counts (MESSAGE_ELEMENTS_MAX). At most TASK_ORDER_ELEMENTS_MAX can be sent, behind some others. */
/* task_calls.c */
void task_order_complete(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                         struct arena *arena);
/* True: the report of a task's end waits for its files, and is given to placing_reports again afterwards. */
bool task_report_held(struct node *node, const struct allocation *allocation, const Clusterd__Wire__TaskReport *report,
                      struct slice output);

#define TASK_ORDER_ELEMENTS_MAX 9000u
size_t task_order_elements(const Clusterd__Wire__TaskOrder *order);
/* Appends in hex what a node needs of an order to tell whether it would start it. */
void task_order_print_trial(const struct definition *definition, const struct machine *machine, struct buffer *out);
/* The executor relies on it. */
bool task_order_is_valid(const Clusterd__Wire__TaskOrder *order);
/* Restores the links among the arguments in its command and environment. */
void task_order_unseal(Clusterd__Wire__TaskOrder *order, const struct secret *secret, struct arena *arena);

/* task_personal.c */
void task_order_add_personal(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                             struct arena *arena);

/* failed_nodes.c */
scheduler_failure_finder failed_nodes_find; /* its context is the node */
/* On another node, such a task could start without the files that it has been using. */
bool job_may_use_local_data(const struct job_settings *settings);

/* rebalance.c */
/* Whether the job's tasks normally return to their nodes, but may leave them in the present rollout. */
bool rebalance_moves_tasks(const struct job *job);
bool rebalance_is_under_way(const struct node *node, const struct job *job); /* and one of them still has to */
/* Whether tasks share a node needlessly, and `job rebalance` would separate them. */
bool rebalance_is_needed(const struct node *node, const struct job *job);

/* avoided_nodes.c */
void avoided_nodes_tell(struct node *node, const struct job *job); /* after the scheduler has got the job */
/* Call this when a task or a replacement begins to wait. It ignores jobs other than services. */
void avoided_nodes_tell_service(struct node *node, const struct job *job);
/* A task has ended by itself. Call it after failing_nodes.c has been told. */
void avoided_nodes_note_end(struct node *node, const struct allocation *allocation, bool has_failed);

/* namespace_deletions.c */
void deletions_tell(struct node *node, const struct tenant *tenant); /* It sends the next one that the node lacks. */
void deletions_take_report(struct node *node, uint64_t member, uint64_t cleaned_until);
void deletions_take_order(struct node *node, const Clusterd__Wire__DeletedNamespace *order);

#endif
