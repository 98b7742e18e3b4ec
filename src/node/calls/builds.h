/* The leader's soft state about the builds of worker jobs (coordinator/state/jobs/job_builds.h). For the files of this part.
 *
 *   build_routes.c  which build gets a call, and which workers are tasks of a build
 *   trials.c        replaying an instance on another build, to move it there
 *   checks.c        replaying all instances of a job on a build, only to count them
 *   adoptions.c     moving the instances that were begun without the job */
#ifndef CLUSTERD_NODE_CALLS_BUILDS_H
#define CLUSTERD_NODE_CALLS_BUILDS_H

#include "base/table.h"
#include "coordinator/state/jobs/job_builds.h"
#include "node/calls/sites.h"

struct adoption {
	uint64_t promoted;   /* the log index of the promotion that began it */
	struct buffer group; /* see catalog_next_open_group */
	uint64_t after;      /* its instances up to this id have been looked at */
	bool open;
};

struct calls_builds {
	uint64_t revision;    /* of the builds, when the waiting calls were last routed */
	bool reroute;         /* they must be routed again for another reason */
	bool tasks_changed;   /* an allocation has changed since the workers were last reviewed */
	bool news;            /* for the job controller */
	struct table failing; /* builds, by their definitions, whose tasks cannot start */
	struct trial *trials;
	TAILQ_HEAD(, trial) proposed; /* those that wait for a command, oldest first */
	uint32_t attempts;
	struct check *check;
	struct adoption adoption;
};

struct build_route {
	const struct definition *build; /* the dispatcher's group; NULL: none */
	bool held;                      /* until a trial has decided where its instance runs */
};

/* build_routes.c */
struct build_route builds_route(struct node *node, const struct call *call); /* begins a trial if one is due */
const struct build *builds_trial_target(const struct node *node, const struct running *running);
bool build_is_failing(const struct node *node, const struct definition *build);
void builds_note_work(struct node *node, const struct definition *build);
void builds_turn(struct node *node); /* before calls are handed out */
void builds_clear(struct node *node);
void builds_worker_reported(struct node *node, const struct site *site, struct site_worker *worker, bool is_new);
uint32_t builds_worker_credit(const struct site *site, const struct site_worker *worker);
/* If the cluster itself has stopped the worker that has this attempt, offers the call again and returns true. */
bool builds_repeat_if_stopped(struct node *node, const struct call *call, struct call_id id);
/* The metadata of an answer, with the build and the scope of the task that has sent it, as a new reference. Returns false if
 * that task has ended. */
bool builds_describe_answer(const struct node *node, struct text *metadata, struct text **ret_metadata);
/* Why no worker takes a call that is meant for a build. Returns the reason's code, or NULL if it is not meant for one. */
const char *builds_explain(const struct node *node, const struct call *call, struct buffer *message);

/* trials.c */
bool trial_is_open(const struct node *node, uint64_t instance, uint32_t ref);
size_t trials_count(const struct node *node);
void trial_begin(struct node *node, const struct running *running, uint32_t ref, const struct build *build);
struct text *trial_input(const struct node *node, struct call_id id); /* the caller releases it */
void trial_answered(struct node *node, struct call_id id, struct slice answer);
/* The attempt is over without an answer. `counts`: it may have been the replay's fault. */
void trial_lost(struct node *node, struct call_id id, bool counts);
void trials_cancel(struct node *node, uint32_t ref);
void trials_review(struct node *node); /* after the builds have changed */
void trials_turn(struct node *node);
void trials_clear(struct node *node);

/* adoptions.c */
void adoptions_review(struct node *node); /* after the builds have changed */
bool adoptions_are_due(const struct node *node);
void adoptions_turn(struct node *node);

/* checks.c */
void check_count(struct node *node, uint64_t instance, struct slice reason,
                 struct slice message); /* no reason: moves */
void build_checks_turn(struct node *node);
bool build_checks_are_due(const struct node *node);
void build_checks_clear(struct node *node);

#endif
