/* The handlers of the commands listed under "Backups". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_BACKUP_H
#define CLUSTERCTL_COMMANDS_BACKUP_H

struct arguments;
struct context;

extern const struct command_topic commands_backup;

int run_backup_configure(struct context *context, const struct arguments *arguments);
int run_backup_run(struct context *context, const struct arguments *arguments);
int run_backup_list(struct context *context, const struct arguments *arguments);
int run_backup_verify(struct context *context, const struct arguments *arguments);
int run_backup_restore(struct context *context, const struct arguments *arguments);
int run_node_stop(struct context *context, const struct arguments *arguments);
int run_recover(struct context *context, const struct arguments *arguments);
int run_backup_forget_store(struct context *context, const struct arguments *arguments);
int run_backup_resume(struct context *context, const struct arguments *arguments);
int run_backup_take_over(struct context *context, const struct arguments *arguments);

#endif
