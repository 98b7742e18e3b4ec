/* The jobs that `clusterctl backup configure` defines. They give backups a schedule, a node, secrets, a time limit and logs.
 * Their command is `clusterctl backup task REQUEST`, which stored definitions have had since release 0.4. A node recognizes
 * it, and does the work with its own executable; see executor/tasks/task_backup.h. */
#ifndef CLUSTERD_WORKFLOW_JOBS_BACKUP_JOBS_H
#define CLUSTERD_WORKFLOW_JOBS_BACKUP_JOBS_H

#define BACKUP_JOB "cluster_backup"             /* periodic; takes the backups */
#define BACKUP_TOOL_JOB "cluster_backup_tool"   /* verifies them, and restores volumes and files */
#define BACKUP_SETUP_JOB "cluster_backup_setup" /* tries a new configuration */

/* This action of BACKUP_TOOL_JOB needs a job key with this prefix, which only the role `admin` may dispatch. */
#define BACKUP_RESTORE_FILES "restore-files"
#define BACKUP_ADMIN_KEY "by-admin-"
/* A client that restores files by itself, with --repository, puts this key so that the cluster audits it. */
#define RESTORE_FILES_KEY "cluster_backup/files_restored"
#define RESTORE_FILES_ACTION "backup restore --files"

/* Options that the jobs have in `env`. */
#define BACKUP_LIMIT_VARIABLE "BACKUP_TIME_LIMIT" /* the job's timeout */
#define BACKUP_EVERY_VARIABLE "BACKUP_VERIFY_EVERY"
#define BACKUP_PARTS_VARIABLE "BACKUP_VERIFY_PARTS"

#define BACKUP_PASSWORD_VARIABLE "RESTIC_PASSWORD" /* in their `secrets` */

/* The command line of the node's own process: the mark, and then these. */
#define BACKUP_TASK_MARK "--backup-task"
enum { BACKUP_ARG_SOCKET = 2, BACKUP_ARG_ALLOCATION, BACKUP_ARG_REQUEST, BACKUP_ARG_STRICT, BACKUP_ARGS };
/* That process gets each variable of the job under this prefix, so that none has an effect before it is approved. */
#define BACKUP_VARIABLE_PREFIX "JOB_"

#endif
