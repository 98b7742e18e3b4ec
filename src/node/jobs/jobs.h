/* The part of the node that runs jobs: the job controller on the leader (placing.c), and the tasks of this node
 * (tasks.c). It uses calls, cluster and replication. */
#ifndef CLUSTERD_NODE_JOBS_JOBS_H
#define CLUSTERD_NODE_JOBS_JOBS_H

#include "coordinator/state/jobs/jobs.h"
#include "node/node_internal.h"

/* job_problems.c, on the leader. Failures count from `since` on. Returns the code of the catalog. */
int jobs_find_problems(struct node *node, msec since, struct problem_list *list);
/* Whether the job is active, and its rollout has completed at `time` or later. */
bool job_rolled_out_since(const struct node *node, uint64_t id, msec time);

/* job_waits.c */
/* A job_explainer of calls.h. */
const char *job_explain_wait(const struct node *node, const struct job *job, struct buffer *why);
/* The calls that wait for the process of a step's job, with or without a job of their own. 0 for any other job. */
uint64_t job_waiting_calls(const struct node *node, const struct job *job);
void jobs_status_waiting(const struct node *node, struct buffer *out);
void job_waits_find_problems(const struct node *node, struct problem_list *list); /* after job_unplaceable */

/* job_secrets.c */
void placing_secrets_changed(struct node *node);

/* job_zones.c */
/* ERR_INVALID: the host does not know the zone of one of the jobs. */
int node_check_zones(const struct node *node, const struct registration *registration, struct error *error);

/* placing.c */
struct placing *placing_create(uint64_t seed);
void placing_destroy(struct placing *placing);
void placing_lead(struct node *node);
void placing_unlead(struct node *node);
void placing_peer_up(struct node *node, uint64_t member);
void placing_peer_down(struct node *node, uint64_t member);
/* What is written down of it, or what it says of itself. */
void placing_member_changed(struct node *node, uint64_t member);
void placing_registered(struct node *node); /* definitions have been added */
void placing_pause_changed(struct node *node, uint64_t instance);
void placing_process_pause_changed(struct node *node);
void placing_effect(struct node *node, const struct effect *effect);
void templates_effect(struct node *node, const struct effect *effect); /* takes effects of all kinds */
void placing_reports(struct node *node, uint64_t member, const Clusterd__Wire__TaskReports *reports,
                     struct slice payload);
/* Whether a job like this could be placed at all, as far as the leader knows its nodes: 0; ERR_CONFLICT, ERR_NOT_FOUND. */
int placing_check(const struct node *node, const struct definition *job, struct error *error);
/* Whether a restart would spread the job's tasks more evenly: 0. ERR_EXISTS: they are even already. Otherwise the refusal. */
int placing_check_rebalance(const struct node *node, uint64_t job, struct error *error);
/* Proposes that a restored cluster stops waiting for the volumes of this node. False: it does not wait for them. */
bool placing_end_awaiting(struct node *node, const char *name);
bool placing_all_proposed(const struct node *node); /* of what tasks have reported */
void placing_turn(struct node *node);
msec placing_deadline(const struct node *node);

/* verdicts.c: what a service, system job or worker job is to those that need it. With `is_changed`, they need its newest
 * version. */
enum need_state { NEED_WAITS, NEED_STARTED, NEED_MET, NEED_FAILED };
enum need_state job_as_need(const struct node *node, const struct job *job, bool is_changed);
/* Whether a service serves, and all that is left of its start or update waits for absent nodes, which have volumes of
 * its tasks. Then it appends what is left to `left`, unless that is NULL. */
bool job_awaits_absent_nodes(const struct node *node, const struct job *job, struct buffer *left);

/* move_plan.c: prints the response to PlanMove. The volume of a restore need not be in the catalog. */
int move_plan_print(const struct node *node, const Clusterd__Wire__PlanMove *request, bool restores, struct buffer *out,
                    struct error *error);
/* Returns an error if the services that have these volumes could not start on the node `to` now. */
int move_check_room(struct node *node, struct slice volumes, const char *to, struct error *error);
/* The start of a move has been proposed. No task is placed until it is applied, and the move has reserved its room. */
void move_note_proposal(struct node *node, uint64_t stamp);
/* Decodes the "order" of a job in that response. False: it is not valid. */
bool task_order_read_trial(struct slice hex, struct buffer *packed);

struct json_writer;
struct node_use;
/* host_paths.c: these write the member "host_paths". */
void host_paths_write_of_job(const struct definition *definition, struct json_writer *json);
int host_paths_write_of_node(const struct node *node, const struct node_use *use, struct json_writer *json);
int host_paths_add_to_inventory(struct node *node,
                                struct copy_inventory *inventory); /* and the repository of backups */
bool host_paths_is_in_use(const struct node *node, const char *name, struct slice path); /* by a running task there */
/* declared_paths.c: adds the paths that the nodes are to look for. Returns 0, or the catalog's error. */
int declared_paths_add_to_inventory(struct node *node, struct copy_inventory *inventory);

/* For ListHoldings. drains.c says whether a job can run only on the member. volume_stamps.c writes an object for each
 * directory of the member that the catalog does not name, and returns whether the member's list is current. */
struct json_writer;
bool drains_job_needs(const struct node *node, const struct job *job, uint64_t member);
bool volume_stamps_write_copies(const struct node *node, const struct node_use *use, struct json_writer *json);
/* Adds every volume of the catalog. Returns 0, or the catalog's error. */
int volume_stamps_add_to_inventory(struct node *node, struct copy_inventory *inventory);

/* plan.c */
/* Prints, as JSON, what running the jobs of a registration would change. */
int plan_print(const struct node *node, const struct registration *registration, struct slice warnings,
               struct buffer *out, struct error *error);
/* These warn of missing secrets, and of changed services that do not fit beside what runs now. */
void plan_warn_of_secrets(const struct node *node, const struct registration *registration, struct buffer *out);
void plan_warn_of_placement(const struct node *node, const struct registration *registration, struct buffer *out);
/* Warns of each job whose tasks could register definitions and change jobs, and no longer can. */
void plan_warn_of_access(const struct node *node, const struct registration *registration, struct buffer *out);
/* Returns whether the job is a running group that grows to `count` tasks and has room for them. Warns if it lacks room. */
bool plan_growth(const struct node *node, uint64_t id, uint32_t count, struct buffer *out);
/* Whether the old tasks of a group go on until the larger group of `job scale` has room. `job` may be NULL. */
bool group_awaits_room(const struct job *job);
/* These warn of jobs and steps that would not fit even if all nodes were empty. */
void plan_warn_of_misfit(const struct node *node, const struct definition *definition, uint32_t count,
                         struct buffer *out);
/* Returns ERR_CONFLICT, with the reasons, if the job would not fit even on empty nodes. */
int plan_refuse_misfit(const struct node *node, const struct job_settings *settings, struct error *error);
/* quotas.c. Only the leader knows these. The second appends each person with unfinished jobs, and a NUL after each. */
struct quota quotas_used_by(const struct node *node, struct slice owner);
void quotas_list_people(const struct node *node, struct buffer *out);
bool job_awaits_quota(const struct node *node, const struct job *job);
void plan_warn_of_misfits(const struct node *node, const struct registration *registration, struct buffer *out);
/* Prints, as JSON, why tasks of a job are waiting. */
void plan_explain(const struct node *node, uint64_t id, struct buffer *out);

/* schedule_times.c */
/* The first scheduled time after `after`, or 0 if there has been none yet. */
msec schedule_next_past_time(const struct node *node, const struct job_settings *settings, uint64_t after);
/* The scheduled times of a periodic job from `from` to `to`. `ret_times` has room for BACKFILL_TIMES_MAX. */
int schedule_backfill_times(const struct node *node, const struct job *job, msec from, msec to, uint64_t *ret_times,
                            size_t *ret_count, struct error *error);

/* task_order.c */
/* Whether a node can be told to run one of so many tasks, as far as the settings say: 0; ERR_LIMIT. */
int task_order_check(const struct job_settings *settings, uint32_t tasks, struct error *error);

/* tasks.c */
void tasks_take(struct node *node, uint64_t member, const Clusterd__Wire__Tasks *message);
/* A connection to a member is new: what was reported to it before may be lost. */
void tasks_peer_up(struct node *node, uint64_t member);
/* What the host has reported in this turn goes to the leader. */
void tasks_turn(struct node *node);
msec tasks_deadline(const struct node *node);
/* Whether a daemon that is stopping may exit: the leader knows of the stop, or has not answered in time. */
bool tasks_quiet(const struct node *node);
struct tasks *tasks_create(void);
void tasks_destroy(struct node *node);

/* restarts.c */
void restarts_follower_turn(struct node *node);

/* Whether a task waits that the absent node could run, or is still placed there. System jobs do not count. */
struct node_use;
bool jobs_await_node(const struct node *node, const struct node_use *use);

/* namespace_deletions.c */
struct deletions *deletions_create(const struct node *node); /* mem_free releases it. */
void deletions_turn(struct node *node);
msec deletions_deadline(const struct node *node);
void deletions_emptied(struct node *node, struct slice prefix);
/* Returns the name of a member of release 0.11, which keeps the name of a deleted namespace from being freed, or NULL. */
const char *deletions_find_old_member(const struct node *node, struct gossip_member *ret_member);

#endif
