/* What the `compose` commands share. Private to this directory. The pure translation is in src/apps/compose, and the files
 * here give it its input and carry out its result. Unless stated otherwise, a function prints its errors and returns an
 * exit code. */
#ifndef CLUSTERCTL_COMPOSE_COMPOSE_H
#define CLUSTERCTL_COMPOSE_COMPOSE_H

#include "ask.h"
#include "coordinator/command.h"
#include "queries/projects.h"
#include "jobs/exec.h"
#include "apps/compose/translate.h"

#define COMPOSE_NOTHING (-2) /* in place of an exit code: the command ends early, with success */
#define COMPOSE_FLOW "compose.flow"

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
	struct compose_words selected;       /* the services that are to run */
	struct compose_words named;          /* the services that the command is about; none: all */
	bool only_starts;                    /* a new service is awaited until it has started, whatever becomes of it */
	msec wait_limit;                     /* The wait has no limit if this is 0. */
	bool is_applied;                     /* The command only follows the jobs of `apply`. */
	const char *refusal;                 /* The client has found this refusal in a dry run. It may be NULL. */
	struct compose_words kept_anonymous; /* `down` keeps the anonymous volumes of these services. */
	bool records_mode;                   /* The project's key is missing, or `kept_anonymous` has changed. */
	bool all_profiles;
	bool knows_mounts; /* compose_learn_mounts has run */
	bool dry_run;
	bool has_plan;                        /* a dry run has printed its plan, which has decided the exit code */
	struct compose_words planned_images;  /* in a dry run, the services whose images the cluster lacks */
	struct compose_words planned_imports; /* in a dry run, pairs of a source and its volume */
	const char *stage;                    /* the directory that stands for the project's; NULL: there is none yet */
	bool keeps_stage;
};

/* ---- program.c ---- */

/* program_run as all `compose` commands need it: Ctrl-C reaches the program, and its output is limited to COMPOSE_SIZE_MAX.
 * Returns an ERR_ code, with the message in the context, and prints nothing itself. */
int compose_run_program(struct compose *compose, struct program_call call);
/* The cells of all rows, row after row, as texts. NULL is "". */
int compose_cells(struct compose *compose, Clusterd__Wire__Request *query, struct compose_words *ret_cells);
/* The same for a query whose parameters are the project's name and `parameter`. */
int compose_query(struct compose *compose, const char *sql, const char *parameter, struct compose_words *ret_cells);
/* Adds a copy of `key`, which may be from a translation that is replaced later, and then `value`. */
void compose_add_pair(struct compose *compose, struct compose_words *pairs, const char *key, const char *value);
const char *compose_join(struct compose *compose, struct compose_words words); /* each between blanks */
/* As flag_value, but the command need not have the option. */
const char *compose_option(const struct compose *compose, const char *name);
#define GIVEN(compose, name) (compose_option(compose, name) != NULL)
/* Leaves the result as it is without the option. */
int compose_read_seconds(const struct compose *compose, const char *option, msec *ret_time);
int compose_stop_job(struct compose *compose, const char *id);
#define COMPOSE_WAITING(compose) {.context = (compose)->context, .interval = 50, .interval_max = 500}
/* wait_more, which also obeys --wait-timeout. */
int compose_pause(struct compose *compose, struct waiting *waiting);

/* ---- load.c ---- */

/* Runs a command's `work` on a new struct compose, and releases that. */
int compose_with(struct context *context, const struct arguments *arguments, int (*work)(struct compose *compose));
#define COMPOSE_HANDLER(work)                                                              \
	int run_compose_##work(struct context *context, const struct arguments *arguments) \
	{                                                                                  \
		return compose_with(context, arguments, work);                             \
	}
/* Reads and translates the project, and says nothing of its warnings and refusals. */
int compose_load(struct compose *compose);
/* Docker Compose, which must have been found, with the project's options. A `file` replaces the project's files. */
struct compose_words compose_command(struct compose *compose, const char *file, const char *verb);
int compose_retranslate(struct compose *compose);
/* Whether the file may have this service in a profile that is not enabled. With --json, that is not known: false. */
bool compose_may_be_disabled(struct compose *compose, const char *service);
/* Sets `name`. It loads the project unless an option gives the name and none gives a file. */
int compose_find_name(struct compose *compose);
int compose_find_named(struct compose *compose); /* the same, and fails if one of `named` does not exist */
/* Loads the project, and selects the named services with those that they need; without names, all. */
int compose_select(struct compose *compose, const char *const *services, int count);
/* Connects without a message, unless --offline is given. Returns whether there is a connection. */
bool compose_try_cluster(struct compose *compose);
/* Prints the refusals, if there are any, and otherwise the warnings if `with_warnings`. */
int compose_judge(struct compose *compose, bool with_warnings);
bool compose_is_selected(const struct compose *compose, const struct compose_job *job);

/* ---- mode.c ---- */

/* The key that the cluster keeps below `directory` for a job or a project, whose name may have a namespace. */
char *compose_key(struct compose *compose, const char *directory, const char *name);
/* Sets `kept_anonymous`, and refuses a project whose change to Docker's behaviour is not confirmed. A dry run goes on. */
int compose_check_mode(struct compose *compose);
/* After compose_check_mode, writes the project's key if that is needed. */
int compose_record_mode(struct compose *compose);
/* A command that is not refused for such a project tells of its change with this. */
void compose_warn_of_mode(struct compose *compose, const char *change);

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

/* Connects, and sets `revision`. */
int compose_read_revision(struct compose *compose);
char **compose_names(struct compose_words words, size_t *ret_count); /* for a list in a request */
struct compose_words compose_flag_words(struct context *context,
                                        const char *flag); /* all values of a repeated option */
/* Sends a change without definitions. The project's name is filled in. */
int compose_send(struct compose *compose, Clusterd__Wire__ProjectChange *change, struct buffer *ret_json);
/* Prints the response to a change, and with `waits` follows the services that it lists. */
int compose_show(struct compose *compose, struct slice json, bool waits);
/* All of these, for any action but PROJECT_UP. Without services, it is for all. */
int compose_change(struct compose *compose, enum project_action action, struct compose_words services,
                   uint64_t revert_to);
/* Without `named`, Docker acts only on the services of the file. Sets `named` to those, and tells of the others. */
int compose_spare_orphans(struct compose *compose);

/* ---- exec.c, inspect.c, tasks.c, logs.c and changed_files.c ---- */

/* As exec_describe, with a terminal if this is one, or as --tty and --no-tty say. */
bool compose_describe_command(struct compose *compose, struct exec_call *ret_call);
/* Adds the options `--env NAME` whose value is not in the environment, but in the project's .env file. */
void compose_complete_env(struct compose *compose, struct compose_words *env);
/* Prints a table, or with `bare` a line for each row. The query has `count` of the parameters `name` and `named`. */
int compose_print_rows(struct compose *compose, const char *sql, size_t count, bool bare);
/* Sends a signal to the tasks of `named`. With 0, it replaces their grace period if the options ask for that. */
int compose_signal(struct compose *compose, int number);
/* compose_apply, and then prints the output of the services until they have exited. */
int compose_attach(struct compose *compose);
/* Warns of the files that `up` would send to `named`. */
void compose_warn_of_changes(struct compose *compose);

/* ---- up.c ---- */

/* Appends the declarations of the selected services. */
void compose_print(const struct compose *compose, struct buffer *out);
int compose_register(struct compose *compose, struct slice text, enum registration_mode mode, struct buffer *ret_json);
/* Refuses a role that cannot store the secrets. With `keeps`, it warns of changed ones that running services have. */
int compose_check_secrets(struct compose *compose, bool keeps);
/* Gives these services, or all, empty anonymous volumes from their next `up` on. The old ones are kept. Without `forces`,
 * it spares `kept_anonymous`. Call parts_begin first. */
int compose_renew(struct compose *compose, struct compose_words services, bool forces);
int compose_learn_renewals(struct compose *compose);
/* Stores the secrets that the one-off job names. */
int compose_put_secrets(struct compose *compose);
/* The id of the service's job, or NULL if that has ended or is stopping. */
int compose_find_running(struct compose *compose, const struct compose_job *job, const char **ret_id);
/* Starts or updates the selected services. For `compose run`, it updates none that is running. */
int compose_apply(struct compose *compose, bool waits);

/* ---- deployed.c ---- */

/* Tells the translator what the project's mounts are in the cluster, and translates again if that can matter. */
int compose_learn_mounts(struct compose *compose);
int compose_record_source(struct compose *compose, const char *volume, const char *source);
/* Refuses to go on if the project has volumes, and the cluster is too old to keep them from being left behind. */
int compose_need_volume_check(struct compose *compose);
struct compose_words compose_renewed_volumes(struct compose *compose); /* This is `renewed` of a VolumeCheck. */
/* Warns of the services that have only a copy of a path to which the one-off job can write. */
int compose_name_readers(struct compose *compose);

/* ---- dry_run.c ---- */

int compose_print_plan(struct compose *compose, struct slice plan);

/* ---- progress.c ---- */

/* The value of `awaited` in a ProjectChange. */
char *compose_awaited(struct compose *compose);
/* Shows how services start and stop, and returns the exit code of waiter_run. `services` is that of the change's result. */
int compose_follow(struct compose *compose, struct slice services);

#endif
