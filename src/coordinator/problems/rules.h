/* The rules that say what is a problem. Each takes the facts about one thing, and adds its problems to the list. The
 * files named *_problems.c in src/node collect the facts. */
#ifndef CLUSTERD_COORDINATOR_PROBLEMS_RULES_H
#define CLUSTERD_COORDINATOR_PROBLEMS_RULES_H

#include "catalog/tables/problems.h"
#include "coordinator/problems/list.h"
#include "records/node_faults.h"

#define FAILING_ATTEMPTS 3 /* of a step that is still being retried */
#define CLOCK_TOLERANCE_MS 10000

/* Periodic jobs of clusterctl whose failures have kinds of their own. */
#define BACKUP_JOB_NAME "cluster_backup"
#define CERTIFICATES_JOB "clusterd_certificates"
#define CERTIFICATES_REMEDY ". Remedy: " /* between the cause and the remedy in that job's message */

/* Whether more than a tenth of the instances have failed, and have not been retried. */
bool rule_workflow_fails(const struct catalog_failures *failures);
/* `can_retry` applies to the instance that `failures` names. */
void rule_workflow(struct problem_list *list, const struct catalog_failures *failures, bool can_retry);

/* Calls of one name that are held up in the same way. */
struct held_calls {
	enum { HELD_BLOCKED, HELD_NO_WORKER, HELD_NO_PLACE, HELD_NO_SLOT, HELD_FAILING } how;
	struct slice name;
	size_t count;
	uint64_t instance; /* one of them */
	struct slice why;  /* of that one */
	struct slice job;  /* the worker job of that one; empty: none */
	uint32_t build;    /* of that job */
	bool by_code;      /* blocked by what the function does, and not by the loss of its worker */
	bool of_notice;    /* that instance delivers a notice */
};
void rule_calls(struct problem_list *list, const struct held_calls *calls);

/* A process of which calls wait, for their first attempt or for a retry. */
struct process_failures {
	struct slice name;
	uint64_t count; /* attempts since the last one that succeeded */
	bool is_recent; /* this and the next two are about the last of them */
	uint64_t instance;
	struct slice error;
};
/* Call it after rule_calls, whose cause names the calls. */
void rule_failing_process(struct problem_list *list, const struct process_failures *failures);

struct job_facts {
	struct slice name;
	uint64_t id;
	uint32_t desired, healthy;  /* tasks of a service or system job */
	bool none_serves;           /* some are healthy, but none passes the check `serves` */
	struct slice why_unhealthy; /* for each task whose check fails, "; " and the cause */
	uint32_t unplaced;          /* tasks that wait for a node or a volume, and not for the delay after a failure */
	struct slice why_unplaced;
	bool is_over_quota;     /* The unplaced tasks wait for the quota of their namespace. */
	uint64_t waiting_calls; /* if it runs a step: the calls of that process that wait, including its own */
	enum { ROLLING_NOT, ROLLING_ON, ROLLING_PAUSED, ROLLING_FAILED, ROLLING_REVERTED } rolling;
	struct slice why_rollout_failed;
	uint32_t way_back; /* the version to go back to; 0: none */
};
void rule_job(struct problem_list *list, const struct job_facts *job);
/* `way_back`: the revision to go back to; 0: none. */
void rule_blocked_project(struct problem_list *list, const struct catalog_failures *project, bool is_applied,
                          uint64_t way_back);
/* `times`: of the last crashes, the newest first; 0: there was none. */
void rule_crashes(struct problem_list *list, const struct job_facts *job, const msec times[CRASHES_COUNTED],
                  struct slice last, msec quiet, msec now);
void rule_waiting_job(struct problem_list *list, struct slice name, uint64_t id, struct slice why);
void rule_failed_service(struct problem_list *list, const struct catalog_failures *failures);
void rule_failing_task(struct problem_list *list, const struct catalog_failures *failures);
void rule_failed_job(struct problem_list *list, const struct catalog_failures *failures);
void rule_failed_run(struct problem_list *list, const struct catalog_failures *run);
/* Call it after rule_failed_run. `second_due_ms` is the second scheduled time after the last success, or 0. */
void rule_backup(struct problem_list *list, uint64_t job, bool paused, msec second_due_ms, msec now);

struct node_facts {
	struct slice name, address;
	bool responds; /* to gossip */
	bool reached;  /* the leader is in contact with it */
	bool one_way;  /* only its own connection to the leader is silent */
	bool refuses;  /* new work */
	bool excused;  /* it was drained and has not been away for long, or takes only selected work and none waits */
	bool disk_hangs;
	bool outbound; /* no other machine connects to its address */
	unsigned faults;
	struct slice disk_fault, disk_user, network_fault, full_pool;
	struct slice job_files; /* the value of KEY_JOB_FILES */
	msec sync_ms;           /* 0: its disk is not slow */
	msec clock_ahead;       /* of most servers; 0 if that is not known */
};
void rule_node(struct problem_list *list, const struct node_facts *node);
struct copy_inventory;
void rule_copies(struct problem_list *list, const struct copy_inventory *inventory);
/* An extension reports a problem with the key PROBLEM_KEY_PREFIX + SUBJECT. Its lines are the cause and the remedy. */
#define PROBLEM_KEY_PREFIX "clusterd/problems/"
void rule_reported(struct problem_list *list, struct slice key, struct slice value);
/* A relay of the SDKs counts its lost and unknown rows in the key OUTBOX_KEY_PREFIX + DATABASE, or in that of its job. */
#define OUTBOX_KEY_PREFIX "outbox/undelivered/"
void rule_outbox(struct problem_list *list, struct slice key, struct slice value);
/* `time_ahead`: how far the cluster's time is ahead of the clocks. */
void rule_cluster(struct problem_list *list, bool paused, msec time_ahead);

#endif
