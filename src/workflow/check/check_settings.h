/* Settings: what those of processes and of jobs have in common. Private to the checker. Its parts:
 *   check_settings.c  which settings there are, each once; values of any setting
 *   check_command.c   how a child is run: its words, files and environment
 *   check_process.c   settings of processes
 *   check_job.c       settings of jobs, what does not go together, parameters
 *   check_program.c   programs that were submitted
 *   check_place.c     where a job's tasks go, and what they take there
 *   check_run.c       how they are kept going: retries, groups, schedules
 *   check_health.c    how they are seen to be well
 *   check_bound.c     processes that a job runs */
#ifndef CLUSTERD_WORKFLOW_CHECK_SETTINGS_H
#define CLUSTERD_WORKFLOW_CHECK_SETTINGS_H

#include "lang/parser.h"
#include "workflow/check/check.h"
#include "workflow/jobs/job.h"

#define SETTING_PATH_SIZE_MAX 1024u
#define SETTING_RETRIES_MAX 1000000u

struct setting_context {
	struct checker *checker;
	struct declared *declared;
	struct definition *definition;
	const struct setting_rule *rules;
	size_t rule_count;
	const struct syntax_setting **found; /* by the index of its rule; NULL: it is not set */
	bool type_unknown;                   /* jobs: an error was reported in it */
	bool params_broken;                  /* jobs: in its parameters */
};

/* The members of a scalar's rule. `owner` is the struct that has it. */
#define SCALAR_RULE(owner, member, type, low, high) \
	.name = #member, .kind = SETTING_##type, .offset = offsetof(struct owner, member), .least = (low), .most = (high)

/* check_settings.c */

/* Which rule each setting is for, into ->found. Those of no rule and those that are there twice are reported. */
void settings_find(struct setting_context *context, const struct syntax_settings *settings);
/* NULL: it is not set. `name` is one of the rules'. */
const struct syntax_setting *settings_get(const struct setting_context *context, const char *name);
/* Applies the one that was found for this rule; refuses it if the cluster's version is too old. */
void settings_apply(struct setting_context *context, size_t index);
/* Takes a number of CPUs from `least` to `most` thousandths. */
void setting_cores(const struct setting_context *context, const struct syntax_setting *setting, int64_t least,
                   int64_t most, uint32_t *ret_thousandths);
/* `backoff_max` is not shorter than `backoff`: an error when it was set, else it follows. */
void settings_order_backoff(const struct setting_context *context, msec backoff, msec *backoff_max);

/* Values. `key` is what the value is for. What is wrong is reported: then the result is false, and outputs are untouched. */

/* "`key` takes DUE" */
struct diagnostic *setting_refuse(const struct setting_context *context, const struct syntax_name *key,
                                  const struct syntax_value *value, const char *due);
/* The characters of a string without NUL, for as long as the unit lives. */
bool setting_text(const struct setting_context *context, const struct syntax_name *key,
                  const struct syntax_value *value, const char *due, struct slice *ret_text);
/* A string, or a list of at most `limit` of them, none empty. */
bool setting_texts(const struct setting_context *context, const struct syntax_name *key,
                   const struct syntax_value *value, const char *due, uint32_t limit, struct slice **ret_texts,
                   uint32_t *ret_count);
bool setting_duration(const struct setting_context *context, const struct syntax_name *key,
                      const struct syntax_value *value, msec at_least, msec at_most, msec *ret_duration);
bool setting_integer(const struct setting_context *context, const struct syntax_name *key,
                     const struct syntax_value *value, uint32_t low, uint32_t high, uint32_t *ret_number);
/* One of some words, NULL at their end: its index. */
bool setting_choice(const struct setting_context *context, const struct syntax_name *key,
                    const struct syntax_value *value, const char *const *words, uint32_t *ret_index);
/* There are more than `limit` of something: reported, and false. */
bool setting_fits(const struct setting_context *context, const struct syntax_name *key,
                  const struct syntax_value *value, uint32_t count, uint32_t limit);

/* check_command.c */

/* A command line. With `params` a parameter's name stands for its value. */
bool setting_command(const struct setting_context *context, const struct syntax_name *key,
                     const struct syntax_value *value, bool params, struct command_word **ret_words,
                     uint32_t *ret_count);
void setting_files(const struct setting_context *context, const struct syntax_setting *setting,
                   struct process_file **ret_files, uint32_t *ret_count);
void setting_env(const struct setting_context *context, const struct syntax_setting *setting,
                 struct process_variable **ret_env, uint32_t *ret_count);

/* A pool outlives its calls, so its environment cannot depend on their arguments. */
void settings_check_pool_env(const struct setting_context *context);

/* check_script.c */
bool setting_script(const struct setting_context *context, const struct syntax_setting *setting,
                    struct command_word **ret_words, uint32_t *ret_count);
void settings_check_script(const struct setting_context *context); /* after `env` and `secrets` */

/* check_isolation.c */
struct isolation_settings *settings_isolation(const struct setting_context *context); /* of the process or job */
void process_check_isolation(const struct setting_context *context); /* after all settings */
void settings_check_trusted(const struct setting_context *context);  /* likewise */
void setting_trusted(struct setting_context *context, const struct syntax_setting *setting);
void job_access(struct setting_context *context, const struct syntax_setting *setting);
void job_check_access(const struct setting_context *context); /* after all settings */

/* check_image.c */
/* Takes `{to: N}` for the port that is added next. `ret_number` is its number on the node, if it has a fixed one. */
void job_forwarded_port(const struct setting_context *context, const struct syntax_value *value, uint32_t *ret_number);
void process_check_image(const struct setting_context *context); /* after all settings */
void job_check_image(const struct setting_context *context);     /* after job_hash_tasks */

/* check_resources.c */
/* Adds to a request, of a job or of a process. */
void setting_resources(const struct setting_context *context, const struct syntax_setting *setting,
                       struct resource_request *request);
/* Refuses GPUs in a sandbox without devices. After all settings, and after the check of the image. */
void settings_check_gpus(const struct setting_context *context, const struct resource_request *request);

/* check_secrets.c */
void process_secrets(struct setting_context *context, const struct syntax_setting *setting);
void process_check_secrets(const struct setting_context *context);
/* Warns of a `heartbeat` that the program cannot send. */
void process_check_heartbeat(const struct setting_context *context); /* after all settings */

/* process_resources.c */
void process_cpu(struct setting_context *context, const struct syntax_setting *setting);
void process_timeout(struct setting_context *context, const struct syntax_setting *setting);
void process_memory(struct setting_context *context, const struct syntax_setting *setting);
void process_resources(struct setting_context *context, const struct syntax_setting *setting);
void process_partition(struct setting_context *context, const struct syntax_setting *setting);
void process_check_resources(const struct setting_context *context); /* after all settings */

/* One word that may use the parameters (check_command.c). */
bool setting_word(const struct setting_context *context, const struct syntax_name *key, const struct syntax_value *value,
                  struct command_word *ret_word);

/* check_output.c */
void process_output(struct setting_context *context, const struct syntax_setting *setting);
void process_check_output(const struct setting_context *context); /* after all settings */

/* check_cache.c */
void process_cache(struct setting_context *context, const struct syntax_setting *setting);
void process_check_cache(const struct setting_context *context);   /* after all settings */
void job_note_key_settings(const struct setting_context *context); /* after all settings */

/* check_word.c */
/* Compiles a value of kind SYNTAX_VALUE_EXPR. False after an error. */
bool setting_expression(const struct setting_context *context, const struct syntax_value *value,
                        struct command_word *ret_word);
/* Whether a value of this type can be a word, or be spread into words. Reports it if not. */
bool setting_word_fits(struct checker *checker, const struct type *type, bool spreads, struct span span);

/* check_process.c */
extern const struct setting_rule process_rules[];
extern const size_t process_rule_count;

/* The functions of the table of job settings. */
#define DECLARE(name, function, ...) void function(struct setting_context *context, const struct syntax_setting *setting);
JOB_SETTINGS(SETTING_SKIP, SETTING_SKIP, DECLARE)
#undef DECLARE
void job_fence(struct setting_context *context, const struct syntax_setting *setting);
void job_timeout_signal(struct setting_context *context, const struct syntax_setting *setting);
void job_indexes_setting(struct setting_context *context, const struct syntax_setting *setting);
void job_requeue(struct setting_context *context, const struct syntax_setting *setting);
void job_max_running(struct setting_context *context, const struct syntax_setting *setting);
void job_after(struct setting_context *context, const struct syntax_setting *setting);
void job_max_failures(struct setting_context *context, const struct syntax_setting *setting);
void job_end_alone(struct setting_context *context, const struct syntax_setting *setting);
void job_restart_on_success(struct setting_context *context, const struct syntax_setting *setting);

/* job_worker.c */
void setting_prepare(const struct setting_context *context, const struct syntax_setting *setting,
                     struct slice *ret_command); /* A process uses this too. */
void job_worker_defaults(struct job_settings *job);
void job_worker_count(struct setting_context *context, const struct syntax_setting *setting);
void job_check_worker(const struct setting_context *context); /* after all settings */

/* check_run.c */
/* Keeps the job off nodes that would ignore a setting of this version. After job_on. */
void job_avoid_nodes_before(const struct setting_context *context, unsigned version);
void job_avoid_tag(const struct setting_context *context, struct job_settings *job, const char *tag);

void setting_signal(const struct setting_context *context, const struct syntax_setting *setting, const char *due,
                    int *ret_signal);

/* job_networks.c */
void job_port_address(const struct setting_context *context, const struct syntax_entry *entry); /* of the next port */
void job_port_route_only(const struct setting_context *context, const struct syntax_entry *entry);
/* Takes `tcp: 5432` or `http: 80` of a job in a network. Returns false if the entry is not of that form. */
bool job_health_private_port(const struct setting_context *context, const struct syntax_entry *entry,
                             struct job_check *check);

/* job_volumes.c */
/* For each volume in `mounts`. `place` is where errors are reported. */
void job_mount_volume(const struct setting_context *context, struct span place, const struct job_volume *volume);

/* check_place.c; `nothing` says what 0 stands for, and may be NULL */
void setting_bytes(struct setting_context *context, const struct syntax_setting *setting, const char *nothing,
                   uint64_t *ret_bytes);

/* job_container.c */
bool setting_switch(const struct setting_context *context, const struct syntax_name *key,
                    const struct syntax_value *value); /* returns its value */
void job_need_image(const struct setting_context *context, const struct syntax_name *key);
/* For a setting of release 0.4 that takes an object. Returns whether there are entries to take. */
bool job_container_object(const struct setting_context *context, const struct syntax_setting *setting,
                          const char *expected, uint32_t limit);
/* Refuses a path of the host that the sandbox of every node would refuse. */
void check_host_path(const struct setting_context *context, struct span span, struct slice path, bool may_be_proc);
void job_default_to_docker(const struct setting_context *context); /* for a job that runs its image's entry point */

/* job_update.c */
void job_check_overlap(const struct setting_context *context); /* after all settings */
void job_hash_tasks(const struct setting_context *context); /* after all settings */

/* job_workflow.c */
void job_check_workflow(const struct setting_context *context); /* after all settings */

/* check_bound.c */
/* The batch job that a process is bound to. False: it is none, or does not fit, which is reported. */
bool check_bound_job(const struct setting_context *context, const struct syntax_setting *setting,
                     struct target *ret_target);

#endif
