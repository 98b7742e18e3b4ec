/* The handlers of the commands listed under "Jobs" and "Volumes". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_JOBS_H
#define CLUSTERCTL_COMMANDS_JOBS_H

struct arguments;
struct context;

extern const struct command_topic commands_jobs;
extern const struct command_topic commands_volumes;

int run_submit(struct context *context, const struct arguments *arguments);
int run_job_check(struct context *context, const struct arguments *arguments);
int run_job_run(struct context *context, const struct arguments *arguments);
int run_job_plan(struct context *context, const struct arguments *arguments);
int run_job_dispatch(struct context *context, const struct arguments *arguments);
int run_job_list(struct context *context, const struct arguments *arguments);
int run_job_status(struct context *context, const struct arguments *arguments);
int run_job_history(struct context *context, const struct arguments *arguments);
int run_logs(struct context *context, const struct arguments *arguments);
int run_job_logs(struct context *context, const struct arguments *arguments);
int run_job_wait(struct context *context, const struct arguments *arguments);
int run_job_scale(struct context *context, const struct arguments *arguments);
int run_job_endpoints(struct context *context, const struct arguments *arguments);
int run_job_rollout(struct context *context, const struct arguments *arguments);
int run_job_promote(struct context *context, const struct arguments *arguments);
int run_job_files(struct context *context, const struct arguments *arguments);
int run_job_prune(struct context *context, const struct arguments *arguments);
int run_job_env(struct context *context, const struct arguments *arguments);
int run_job_revert(struct context *context, const struct arguments *arguments);
int run_job_rebalance(struct context *context, const struct arguments *arguments);
int run_job_restart(struct context *context, const struct arguments *arguments);
int run_job_pause(struct context *context, const struct arguments *arguments);
int run_job_resume(struct context *context, const struct arguments *arguments);
int run_job_backfill(struct context *context, const struct arguments *arguments);
int run_job_signal(struct context *context, const struct arguments *arguments);
int run_job_skipped(struct context *context, const struct arguments *arguments);
int run_job_start(struct context *context, const struct arguments *arguments);
int run_job_requeue(struct context *context, const struct arguments *arguments);
int run_job_priority(struct context *context, const struct arguments *arguments);
int run_job_retry(struct context *context, const struct arguments *arguments);
int run_exec(struct context *context, const struct arguments *arguments);
int run_job_stop(struct context *context, const struct arguments *arguments);
int run_volume_list(struct context *context, const struct arguments *arguments);
int run_volume_export(struct context *context, const struct arguments *arguments);
int run_volume_import(struct context *context, const struct arguments *arguments);
int run_volume_adopt(struct context *context, const struct arguments *arguments);
int run_volume_forget(struct context *context, const struct arguments *arguments);
int run_volume_delete(struct context *context, const struct arguments *arguments);
int run_allocation_list(struct context *context, const struct arguments *arguments);
int run_allocation_status(struct context *context, const struct arguments *arguments);
int run_allocation_exec(struct context *context, const struct arguments *arguments);
int run_allocation_logs(struct context *context, const struct arguments *arguments);
int run_allocation_ready(struct context *context, const struct arguments *arguments);

#endif
