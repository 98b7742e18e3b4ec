/* What the `compose` commands share. Private to this directory. The pure translation is in src/apps/compose, and the files
 * here give it its input and carry out its result. Unless stated otherwise, a function prints its errors and returns an
 * exit code. */
#ifndef CLUSTERCTL_COMPOSE_COMPOSE_H
#define CLUSTERCTL_COMPOSE_COMPOSE_H

#include "command.h"
#include "coordinator/project_change.h"
#include "process/program.h"
#include "apps/compose/translate.h"

#define COMPOSE_POLL_MS 50
#define COMPOSE_FLOW "compose.flow"

/* The jobs of the project ?1 as `j`, with their service as `s.value`. */
#define PROJECT_JOBS                                                                                                 \
	"job AS j JOIN job_setting AS p ON p.name = j.name AND p.version = j.version AND p.setting = 'project.name'" \
	" AND p.value = ?1 JOIN job_setting AS s ON s.name = j.name AND s.version = j.version AND s.setting = "      \
	"'project.service'"

struct compose {
	struct context *context;
	const struct arguments *arguments;
	struct arena arena;
	struct compose_input input;
	struct compose_project project;
	const char *name;
	uint64_t revision;                 /* of the project in the cluster, as it was last seen */
	struct compose_words program;      /* Docker Compose, with its options; empty until it is found */
	struct compose_words descriptions; /* pairs of a service and its image's configuration */
	struct compose_words pins;         /* pairs of an image and the digest that its description is of */
	bool has_pull_policy;              /* --pull has replaced that of each service */
	enum pull_policy pull_policy;
	struct compose_words selected; /* the services that are to run */
	bool all_profiles;
	const char *stage; /* the directory that stands for the project's; NULL: there is none yet */
	bool keeps_stage;
};

/* ---- program.c ---- */

/* program_run as all `compose` commands need it: Ctrl-C reaches the program, and its output is limited to COMPOSE_SIZE_MAX.
 * Returns an ERR_ code, with the message in the context, and prints nothing itself. */
int compose_run_program(struct compose *compose, struct program_call call);
/* Runs another command of clusterctl. `flag` may be NULL. */
int compose_run_command(struct compose *compose, const char *words, struct compose_words values, const char *flag,
                        const char *flag_text, struct compose_words rest);
/* The cells of all rows, row after row, as texts. NULL is "". The parameters are the project's name and `parameter`. */
int compose_query(struct compose *compose, const char *sql, const char *parameter, struct compose_words *ret_cells);
int compose_stop_job(struct compose *compose, const char *id);
/* Waits a moment. Returns EXIT_TIME, with a message, once --timeout has passed since `start`. */
int compose_pause(struct compose *compose, msec start);

/* ---- load.c ---- */

/* Runs a command's `work` on a new struct compose, and releases that. */
int compose_with(struct context *context, const struct arguments *arguments, int (*work)(struct compose *compose));
/* Reads and translates the project, and says nothing of its warnings and refusals. */
int compose_load(struct compose *compose);
int compose_retranslate(struct compose *compose);
/* Whether the file may have this service in a profile that is not enabled. With --json, that is not known: false. */
bool compose_may_be_disabled(struct compose *compose, const char *service);
/* Sets `name`, and loads the project only if no option gives the name. */
int compose_find_name(struct compose *compose);
/* Loads the project, and selects the named services with those that they need; without names, all. */
int compose_select(struct compose *compose, const char *const *services, int count);
/* Prints the refusals, if there are any, and otherwise the warnings if `with_warnings`. */
int compose_judge(struct compose *compose, bool with_warnings);
bool compose_is_selected(const struct compose *compose, const struct compose_job *job);

/* ---- stage.c ---- */

/* Makes a directory with links to the project's files, and with the generated ones. NULL asks for a temporary one. */
int compose_stage(struct compose *compose, const char *directory);
/* Of the links to the project's files, leaves only those that the text names. */
int compose_trim_stage(struct compose *compose, struct slice text);
int compose_write_file(const char *path, const char *content);
void compose_unstage(struct compose *compose);

/* ---- images.c ---- */

int compose_read_pull_option(struct compose *compose);
/* Learns the configurations of the selected services' images and the cluster's volumes, and translates again. */
int compose_learn_images(struct compose *compose, bool asks_cluster, bool builds);

/* ---- change.c ---- */

/* Connects, refuses servers that have no projects, and sets `revision`. */
int compose_read_revision(struct compose *compose);
char **compose_names(struct compose_words words, size_t *ret_count); /* for a list in a request */
/* Sends a change without definitions. The project's name is filled in. */
int compose_send(struct compose *compose, Clusterd__Wire__ProjectChange *change, struct buffer *ret_json);
/* Prints the response to a change, and with `waits` follows the services that it lists. */
int compose_show(struct compose *compose, struct slice json, bool waits);
/* All of these, for any action but PROJECT_UP. Without services, it is for all. */
int compose_change(struct compose *compose, enum project_action action, struct compose_words services,
                   uint64_t revert_to);

/* ---- up.c ---- */

/* Appends the declarations of the selected services. */
void compose_print(const struct compose *compose, struct buffer *out);
int compose_register(struct compose *compose, struct slice text, enum registration_mode mode, struct buffer *ret_json);
/* Stores those that the text names. */
int compose_put_secrets(struct compose *compose, struct slice text);
/* The id of the service's job, or NULL if that has ended or is stopping. */
int compose_find_running(struct compose *compose, const struct compose_job *job, const char **ret_id);
/* Starts or updates the selected services. For `compose run`, it updates none that is running. */
int compose_apply(struct compose *compose, bool waits);

/* ---- progress.c ---- */

/* Shows how services start and stop, until all have or one has failed. `changes` has pairs of a job name and its `change`. */
int compose_follow(struct compose *compose, const struct compose_words *changes);

#endif
