/* The handlers of the commands listed under "Catalog and backups". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_CATALOG_H
#define CLUSTERCTL_COMMANDS_CATALOG_H

struct arguments;
struct context;
struct error;

extern const struct command_topic commands_catalog;

int run_sql(struct context *context, const struct arguments *arguments);
int run_catalog_list(struct context *context, const struct arguments *arguments);
int run_catalog_watch(struct context *context, const struct arguments *arguments);
int run_snapshot_save(struct context *context, const struct arguments *arguments);
int run_snapshot_inspect(struct context *context, const struct arguments *arguments);
int run_snapshot_restore(struct context *context, const struct arguments *arguments);

/* Shrinks a downloaded backup (catalog_trim_backup), appends its checksum, and updates its size. */
int trim_backup(const char *path, unsigned long long *size, struct error *error);

#endif
