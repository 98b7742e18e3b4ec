/* What the other files of the state machine call for worker jobs. Private to this directory. Functions that return an int
 * and have no `struct error` fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_BUILDS_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_JOB_BUILDS_INTERNAL_H

#include "coordinator/state/jobs/job_builds.h"

struct code_answer;

/* job_builds.c */
int builds_load(struct machine *machine); /* after the jobs */
void builds_release(struct machine *machine);
void builds_forget_namespace(struct machine *machine, struct slice prefix); /* The caller deletes the rows. */
struct build *build_find(const struct machine *machine, const struct definition *definition);
int build_save(struct machine *machine, const struct build *build);
int build_open(struct machine *machine, const struct definition *definition); /* creates it unless it exists */
/* Makes the job's version the current build. Sets `refusal` if its declaration can no longer be registered. */
int build_promote(struct machine *machine, struct job *job, struct error *refusal);
int build_task_failed(struct machine *machine, const struct allocation *ended, struct slice reason);
int build_begin_check(struct machine *machine, const struct definition *definition);
/* For each job that a command has run or begun to check: records its origin, and appends warnings for the user. */
int build_deployed(struct machine *machine, const struct definition *definition, const Log__Entry *command,
                   struct buffer *warnings);
int build_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* job_corrections.c */
int build_correct(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* job_declarations.c */
int build_declaration_read(const struct build *build, uint64_t version, struct slice text,
                           struct build_declaration **ret_declaration, struct error *error);
void build_declaration_destroy(struct build_declaration *declaration); /* NULL is fine */
int build_declare(struct machine *machine, struct build *build, struct slice text, struct answer *ret_answer);
int build_register(struct machine *machine, const struct build *build, struct error *refusal);
void build_own_names(struct machine *machine, struct build *build); /* it has been promoted last */
void build_disown_names(struct machine *machine, struct build *build);
/* Appends a warning for each declared step whose settings are not those of its newest version. */
void declarations_warn(const struct machine *machine, const struct registration *registration, struct buffer *out);

/* job_tasks.c */
int builds_record_plain_tasks(struct machine *machine); /* after a promotion or a release */
enum move_obstacle plain_task_move_obstacle(const struct running *running, const struct build *to);

/* job_instances.c */
const struct build *definition_build(const struct machine *machine, const struct definition *definition);
/* For a new one. `wanted` is NULL unless it must begin on that build. */
void instance_bind(struct machine *machine, struct running *running, const struct definition *wanted);
/* Gives an instance the build that instance `source` has in the catalog, if that build still exists. */
int instance_load_build(struct machine *machine, struct running *running, uint64_t source);
/* Records `build`, a refusal unless `refused_build` is 0, and the instance's `move_to`. */
void instance_set_build(struct machine *machine, struct running *running, const struct definition *build,
                        uint32_t refused_build, struct slice refusal);
/* Of an instance that need not be in memory. NULL if it has none, or if the catalog fails. */
const struct build *instance_build_of(const struct machine *machine, uint64_t instance);
bool instance_has_journal(const struct running *running); /* its function has answered since its start or restart */
bool instance_is_pinned(const struct running *running, const struct build *own);
int instance_builds_flush(struct machine *machine);
void instance_builds_release(struct machine *machine);
/* Call it before an answer is applied. */
void instance_answered(struct machine *machine, struct running *running, const struct code_answer *answer,
                       struct slice metadata);
/* The version of a step that the instance's build has declared, if the newest has another signature. Else NULL. */
const struct definition *instance_own_step(const struct machine *machine, const struct running *running,
                                           struct slice name);
/* A workflow as the instance's build has declared it, if another build owns it now. Else NULL. */
const struct definition *instance_own_child(const struct machine *machine, const struct running *running,
                                            struct slice name);

/* job_moves.c */
void instance_ask_move(struct machine *machine, struct running *running); /* to the current build, for a retry */
/* Whether it belongs to an old build, and is not about to leave that. */
bool instance_stays_behind(const struct machine *machine, const struct running *running);
int instance_build_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* job_files.c */
int version_release_files(struct machine *machine, const struct definition *definition);
/* Stores the files of a registration again if one of its definitions has been released. */
int versions_restore_files(struct machine *machine, const Log__Entry *command, const struct registration *registration);

#endif
