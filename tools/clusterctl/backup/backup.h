/* Backups in a restic repository. This header is private to the directory.
 *
 * The work is done by ordinary jobs, which run `clusterctl backup task` with the repository's secrets. A backup consists
 * of one restic snapshot for each volume, and a last one with the catalog, the stored files, the store and a manifest
 * that names the others. Only that last snapshot makes the backup exist, so an interrupted run leaves nothing that
 * could be restored by mistake. The next complete run removes its parts.
 *
 * Unless stated otherwise, the functions print their errors and return an exit code. Texts are in the arena. */
#ifndef CLUSTERCTL_BACKUP_BACKUP_H
#define CLUSTERCTL_BACKUP_BACKUP_H

#include "base/arena.h"
#include "command.h"

#include <stdio.h>
#include <sys/types.h>

#define BACKUP_PAUSED_TEXT                                                                                     \
	"backups and their pruning are paused since the restore; when the cluster has all its data back, run " \
	"`clusterctl backup resume`"

#define BACKUP_JOB "cluster_backup"             /* periodic; takes the backups */
#define BACKUP_TOOL_JOB "cluster_backup_tool"   /* verifies them, and restores volumes */
#define BACKUP_SETUP_JOB "cluster_backup_setup" /* tries a new configuration */

#define BACKUP_KEY_CLUSTER "cluster_backup/cluster" /* may take backups; a restored cluster has another id */
#define BACKUP_KEY_ORIGIN "cluster_backup/origin"   /* restic's host name for them; it survives a restore */
#define BACKUP_KEY_CURRENT "cluster_backup/current" /* the id of the newest run; in a backup, therefore, its own */
#define BACKUP_KEY_LIST "cluster_backup/list"       /* what `backup list` shows */
#define BACKUP_KEY_STORE "cluster_backup/store"     /* the node whose replica of the store was saved last */

#define BACKUP_DIRECTORY "cluster" /* in the last snapshot; it has the following files */
#define BACKUP_CATALOG BACKUP_DIRECTORY "/catalog.db"
#define BACKUP_STORE BACKUP_DIRECTORY "/store.db"
#define BACKUP_MANIFEST BACKUP_DIRECTORY "/volumes.json"
#define BACKUP_ARCHIVE "volume.tar" /* the only file in the snapshot of a volume */

#define BACKUP_POLL_MS 100
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct backup {
	struct context *context;
	const struct arguments *arguments;
	struct arena arena;
	const char *stage;      /* a temporary directory; NULL until backup_need_stage */
	struct program *reader; /* of the pipeline that is running; its messages are shown while it is fed */
	int silence_seconds;    /* for the backup commands of jobs; see struct backup_call */
};

/* ---- processes.c ---- */

/* A program, or a command of clusterctl if `command` is set. */
struct backup_call {
	const char *command;
	const char *const *words;   /* the program and its arguments, or the command's values; may be NULL */
	const char *const *options; /* of the command, as pairs of a name and a value; may be NULL */
	const char *const *rest;    /* what follows the command's "--"; may be NULL */
	const char *directory;      /* NULL: the current one */
	const char *purpose;        /* completes "cannot …" in the error message */
	void (*message)(void *context, const char *line); /* gets a program's messages; NULL: they are printed */
	bool is_archive;                                  /* its output must be a whole tar archive */
	unsigned long uid, gid;                           /* of the volume of that archive */
	int silence_seconds; /* it is killed if it prints nothing for so long; 0: no limit */
	int stall_seconds;   /* it is killed if it neither takes input nor exits for so long; 0: no limit */
};

/* Forks a child that has no connection, and is killed when this process ends. A descriptor of -1 is /dev/null. */
pid_t backup_fork(struct backup *backup, int input, int output, int errors);
/* Runs a command in this process. */
int backup_command(struct backup *backup, struct backup_call call);
/* Runs a child. The messages of a program are shown as they come, and those of a command if it fails. `ret_output` may be NULL. */
int backup_call(struct backup *backup, struct backup_call call, const char **ret_output);
/* The same, but a failure is not printed: it returns an ERR_ code, with the cause in `error`. */
int backup_try(struct backup *backup, struct backup_call call, struct error *error);
/* As backup_call, with the output going to a file. */
int backup_call_into(struct backup *backup, struct backup_call call, int output);
/* Feeds `reader` the output of each writer in turn. It only sees the end of its input if all of them have succeeded. */
int backup_pipe(struct backup *backup, const struct backup_call *writers, size_t count, struct backup_call reader,
                const char **ret_output);

/* ---- archive.c ---- */

/* Prints the listing that backup_check_listing reads. */
#define BACKUP_LIST_ARCHIVE                                                                                         \
	WORDS("tar", "--list", "-vv", "--ignore-zeros", "--numeric-owner", "--absolute-names", "--quoting-style=c", \
	      "--xattrs", "--xattrs-include=*", "--file=-")

/* Fails if the archive that `call` has printed could not be restored, or must not be. */
int backup_check_listing(struct backup *backup, FILE *listing, const struct backup_call *call);

/* ---- support.c ---- */

/* Runs a command's `work` on a new struct backup, and releases that. */
int backup_with(struct context *context, const struct arguments *arguments, int (*work)(struct backup *backup));
int backup_need_stage(struct backup *backup, const char *parent);
const char *backup_format(struct backup *backup, const char *format, ...) __attribute__((format(printf, 2, 3)));
int backup_fail(const char *format, ...) __attribute__((format(printf, 1, 2))); /* returns EXIT_FAILED */
/* Prints the first message of backup_fail again, shortened, since a failed task's last line is shown as its cause. */
void backup_repeat_first_failure(void);
/* A JSON string without its quotes, or the text of a number. null is "". */
const char *backup_text(struct backup *backup, struct slice value);
const char *backup_member(struct backup *backup, struct slice object, const char *name);
/* The first column of the first row, or "". `parameter` may be NULL. */
int backup_query(struct backup *backup, const char *sql, const char *parameter, const char **ret_text);
int backup_get(struct backup *backup, const char *key, const char **ret_value); /* "" if it does not exist */
int backup_put(struct backup *backup, const char *key, const char *value);
int backup_status(struct backup *backup, const char *member, const char **ret_text);
/* Whether the cluster was restored, and `backup resume` has not been run since. */
int backup_is_paused(struct backup *backup, bool *ret_paused);

/* ---- repository.c ---- */

struct backup_snapshot {
	const char *snapshot; /* restic's id */
	const char *id;       /* of the backup: the time of its start, as in 20260301T020000Z */
	const char *origin;
	bool is_last; /* of its backup; only then are the following set */
	bool complete;
	unsigned volumes;
	unsigned inconsistent; /* volumes that were copied live */
};

struct backup_snapshots {
	struct backup_snapshot *all; /* newest first */
	size_t count;
};

/* Makes restic use the repository of the option --repository. */
int backup_use_repository(struct backup *backup);
int backup_read_snapshots(struct backup *backup, struct backup_snapshots *ret_snapshots);
/* Finds the last snapshot of a backup. `id` and `origin` may be "", for the newest and for the only one. */
int backup_choose(const struct backup_snapshots *snapshots, const char *id, const char *origin,
                  const struct backup_snapshot **ret_snapshot);
/* A JSON array of objects with job, name, task, node, method and snapshot. */
int backup_read_manifest(struct backup *backup, const struct backup_snapshot *last, struct slice *ret_manifest);
int backup_open_repository(struct backup *backup); /* creates it if there is none */
int backup_try_writing(struct backup *backup);     /* fails within a minute if the repository takes no data */
int backup_verify(struct backup *backup);
/* `keep` has restic's options. Only backups of `origin` are removed, and no part of one that is newer than `id`. */
int backup_prune(struct backup *backup, const char *origin, const char *id, const char *const *keep);

/* ---- list.c ---- */

/* Records the backups of `origin` in the cluster, so that `backup list` needs no password. */
int backup_publish_list(struct backup *backup, const char *origin);

/* ---- plan.c ---- */

/* How one volume is saved. */
struct backup_plan {
	enum backup_method { BACKUP_FILES, BACKUP_STOP, BACKUP_COMMAND, BACKUP_SKIP } method;
	bool live;              /* tasks may run while its files are copied */
	const char *stopped;    /* a JSON array of the names of the jobs whose tasks are stopped */
	struct slice command;   /* the entry in the setting `backup` that has the command; otherwise {} */
	const char *allocation; /* in which the command runs */
	const char *doubt;      /* why the copy may not serve every job; it follows the volume's label; may be NULL */
	bool conflicts;         /* the doubt is that the jobs' methods contradict each other, which fails the run */
};

struct backup_volume {
	const char *job;
	const char *name;
	const char *task;
	const char *node;
	uint64_t node_id;        /* 0: the node is not alive */
	const char *users;       /* the jobs that mount it: a JSON array of {name, active, method, allocation} */
	const char *label;       /* for messages */
	struct backup_plan plan; /* only while it is saved */
};

struct backup_plan backup_plan_volume(struct backup *backup, const struct backup_volume *volume);

/* ---- pause.c ---- */

/* It begins as {0}, and serves all stops of a run. */
struct backup_pause {
	const struct backup_volume *volume; /* NULL: no task is stopped */
	pid_t keeper;
	const char *tasks;    /* those of the last stop, as JSON */
	const char *given_up; /* the jobs for which a wait was last in vain */
};

int backup_begin_pause(struct backup *backup, const struct backup_volume *volume, struct backup_pause *pause);
bool backup_pause_holds(struct backup_pause *pause);
void backup_end_pause(struct backup *backup, struct backup_pause *pause);

/* ---- volumes.c ---- */

struct backup_tally {
	unsigned saved;
	unsigned inconsistent;
	unsigned failed;
};

/* The volumes that exist according to the catalog, by job, task and name. */
int backup_list_volumes(struct backup *backup, struct backup_volume **ret_volumes, size_t *ret_count);
/* Sends a VolumeAction to the volume's node. Returns an ERR_ code with the message in the context, and prints nothing.
 * `user` is the job whose tasks a pause of a shared volume stops; otherwise "". */
int backup_ask_volume(struct backup *backup, const struct backup_volume *volume, uint32_t action, const char *user,
                      struct slice *ret_object);
/* A volume that fails is counted, and the others are still saved if the repository takes data. */
int backup_save_volumes(struct backup *backup, const char *origin, const char *id, struct buffer *manifest,
                        struct backup_tally *tally);

/* ---- take.c ---- */

int backup_take(struct backup *backup, const char *const *keep);
/* Waits until the runs and verifications that began before this task's job have ended. */
int backup_await_turn(struct backup *backup);

/* ---- restore.c ---- */

/* Each text is "" if it was not given. */
struct backup_selection {
	const char *id;
	const char *volume; /* JOB/NAME; "": all that are missing */
	const char *task;
	const char *node;
};

int backup_restore_cluster(struct backup *backup, const char *id, bool paused);
int backup_restore_volumes(struct backup *backup, const struct backup_selection *selection);

/* ---- configure.c ---- */

/* Runs BACKUP_TOOL_JOB with this JSON array as its request, waits for it and prints its messages. */
int backup_run_tool(struct backup *backup, const char *const *request);

#endif
