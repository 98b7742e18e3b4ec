/* The handlers of the commands listed under "Workflows". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_WORKFLOWS_H
#define CLUSTERCTL_COMMANDS_WORKFLOWS_H

#include "base/buffer.h"
#include "base/error.h"
#include "proto/wire.pb-c.h"

struct arguments;
struct context;

extern const struct command_topic commands_workflows;

int run_run(struct context *context, const struct arguments *arguments);
int run_register(struct context *context, const struct arguments *arguments);
int run_process_list(struct context *context, const struct arguments *arguments);
int run_process_show(struct context *context, const struct arguments *arguments);
int run_start(struct context *context, const struct arguments *arguments);
int run_workflow_list(struct context *context, const struct arguments *arguments);
int run_workflow_show(struct context *context, const struct arguments *arguments);
int run_history(struct context *context, const struct arguments *arguments);
int run_workflow_journal(struct context *context, const struct arguments *arguments);
int run_workflow_stream(struct context *context, const struct arguments *arguments);
int run_workflow_logs(struct context *context, const struct arguments *arguments);
int run_workflow_recreate(struct context *context, const struct arguments *arguments);
int run_file_list(struct context *context, const struct arguments *arguments);
int run_file_release(struct context *context, const struct arguments *arguments);
int run_file_forget(struct context *context, const struct arguments *arguments);
/* Names the files that no live node has after the removal of a member. Returns false if it could not check all. */
bool warn_of_lost_files(struct context *context, const char *removed);
int run_file_put(struct context *context, const struct arguments *arguments);
int run_file_get(struct context *context, const struct arguments *arguments);
int run_wait(struct context *context, const struct arguments *arguments);
/* Runs the action that is named like the last word of the command, and has no options of its own. */
int run_plain_action(struct context *context, const struct arguments *arguments);
int run_keep(struct context *context, const struct arguments *arguments);
int run_purge(struct context *context, const struct arguments *arguments);
int run_move(struct context *context, const struct arguments *arguments);
int run_workflow_graph(struct context *context, const struct arguments *arguments);
int run_workflow_metrics(struct context *context, const struct arguments *arguments);
int run_workflow_simulate(struct context *context, const struct arguments *arguments);
int run_retry(struct context *context, const struct arguments *arguments);
int run_fork(struct context *context, const struct arguments *arguments);
int run_workflow_count(struct context *context, const struct arguments *arguments);
int run_process_pause(struct context *context, const struct arguments *arguments);
int run_process_resume(struct context *context, const struct arguments *arguments);
int run_queue_limit(struct context *context, const struct arguments *arguments);
int run_queue_reset(struct context *context, const struct arguments *arguments);
int run_queue_list(struct context *context, const struct arguments *arguments);
int run_signal(struct context *context, const struct arguments *arguments);
int run_emit(struct context *context, const struct arguments *arguments);
int run_event_list(struct context *context, const struct arguments *arguments);
int run_request(struct context *context, const struct arguments *arguments);
int run_worker_list(struct context *context, const struct arguments *arguments);
int run_worker(struct context *context, const struct arguments *arguments);

/* Resolves an instance's id, its key, or "key:KEY". Returns an exit code, after printing any error. */
int find_instance(struct context *context, const char *word, uint64_t *ret_id);
/* The ids of the instances that the command's values or filters select. The caller frees them, even after an error. */
int select_instances(struct context *context, const struct arguments *arguments, uint64_t **ret_ids, size_t *ret_count);
int show_instance(struct context *context, uint64_t id, bool all, bool with_usage);
/* Starts `name` with the command's values after the first, and its options such as --key and --args. Returns 0, or
 * an ERR_ code with the error in the context. */
int start_workflow(struct context *context, const char *name, const struct arguments *arguments, uint64_t *ret_id);
/* The id of a started workflow or job. Prints the warning of the response, if it has one. */
uint64_t started_id(const Clusterd__Wire__Started *started);
/* Says on a terminal that the key has returned an existing "workflow" or "job", unless the response's warning says so.
 * A script repeats a start on purpose, and may rely on silence. */
void tell_of_known_key(const Clusterd__Wire__Started *started, const char *key, const char *what);
/* Sends `body` for each line of the file, and prints the ids. Returns 0 or an ERR_. */
int start_each(struct context *context, Clusterd__Wire__Start *body, const char *path);

#endif
