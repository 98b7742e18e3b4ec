/* Backups in a restic repository. A node does this work in a process of its own executable (task.c), with restic as that
 * process's child, so that blocking calls and large buffers stay out of its loop. The process asks the cluster for
 * everything through the node's socket. clusterctl uses the same code to read a repository from another machine.
 *
 * A backup consists of one restic snapshot for each volume, and a last one with the catalog, the stored files, the store
 * and a manifest that names the others. Only that last snapshot makes the backup exist, so an interrupted run leaves
 * nothing that could be restored by mistake. The next complete run removes its parts.
 *
 * Unless stated otherwise, the functions print their errors and return an exit code. Those that "return an ERR_ code"
 * print nothing, and leave the message in `error` of the struct backup. Texts are in the arena. */
#ifndef CLUSTERD_BACKUP_BACKUP_H
#define CLUSTERD_BACKUP_BACKUP_H

#include "base/json_reader.h"
#include "catalog/tables/backups.h"
#include "client/clusterd.h"
#include "node/backups/plan.h"
#include "process/program.h"
#include "proto/wire.pb-c.h"
#include "store/room.h"
#include "workflow/jobs/backup_jobs.h"

#include <stdio.h>
#include <stdlib.h>

#define BACKUP_PAUSED_TEXT                                                                                     \
	"backups and their pruning are paused since the restore; when the cluster has all its data back, run " \
	"`clusterctl backup resume`"

#define BACKUP_TAKE_OVER_TEXT                                                                                       \
	"The backups of the cluster that this one was restored from do not expire. If that cluster is permanently " \
	"gone, "                                                                                                    \
	"and this is no drill, run `clusterctl backup take-over`.\n"

#define BACKUP_DIRECTORY "cluster" /* in the last snapshot; it has the following files */
#define BACKUP_CATALOG BACKUP_DIRECTORY "/catalog.db"
#define BACKUP_FILES_DIRECTORY BACKUP_CATALOG ".files"
#define BACKUP_STORE BACKUP_DIRECTORY "/store.db"
#define BACKUP_MANIFEST BACKUP_DIRECTORY "/volumes.json"
#define BACKUP_ARCHIVE "volume.tar" /* the only file in the snapshot of a volume */

#define BACKUP_SCHEDULE_SQL \
	"SELECT id FROM job WHERE name = '" BACKUP_JOB "' AND type = 'periodic' AND finished_ms IS NULL"

/* A restore acts only while its client waits for it. Before each change, the task puts BACKUP_KEY_QUESTION and its job's
 * id as a key, and the client answers by deleting that. A lease would outlive a killed client. The job's own key starts with
 * BACKUP_ATTENDED. */
#define BACKUP_KEY_QUESTION "cluster_backup/question/"
#define BACKUP_ATTENDED "attended-restore-"

#define BACKUP_PIECE_SIZE (1U << 20) /* of a stored file, in one request */
#define BACKUP_POLL_MS 100
#define BACKUP_STALL_MS 300000 /* for which the repository may take no data */
#define WORDS PROGRAM_ARGV

struct backup {
	/* Sets `client`. Returns an exit code. */
	int (*connect)(struct backup *backup);
	/* Prints `error`, and returns the exit code for it. May be NULL. */
	int (*report)(struct backup *backup);
	struct clusterd_client *client;
	int timeout_ms; /* of a request that is answered at once */
	struct error error;
	const Clusterd__Wire__Response *response; /* these three are of the last request */
	struct slice payload;
	struct clusterd_reply *reply;
	struct arena arena;
	const char *stage;   /* a temporary directory; NULL until backup_need_stage */
	const char *cluster; /* its id; these four are set by backup_load_history */
	const char *history;
	const char *restored; /* when it was restored or found rolled back, in the form of an id; "": never */

	/* The rest is only set in the task of a job. */
	const char *socket;
	const char *job; /* its id */
	msec time_limit;
	msec lock_deadline; /* on backup_clock; a lock of the repository is awaited until then */
};

/* ---- support.c ---- */

#define backup_format(backup, ...) backup_format_in(&(backup)->arena, __VA_ARGS__)
#define backup_text(backup, value) backup_text_in(&(backup)->arena, value)
#define backup_member(backup, object, name) backup_member_in(&(backup)->arena, object, name)

void backup_finish(struct backup *backup);                        /* removes the stage, but leaves the client */
int backup_need_stage(struct backup *backup, const char *parent); /* NULL: TMPDIR, or /var/tmp */
uint64_t backup_room(const struct backup *backup); /* the free bytes of the stage's disk, above a node's reserve */
const char *backup_staged(struct backup *backup, const char *name); /* its path */
void backup_sleep(msec time);
/* Returns the result of `work`, which runs at a low priority in a task, as do the programs that it starts. */
int backup_in_background(struct backup *backup, int (*work)(struct backup *backup, void *context), void *context);
extern const char *backup_message_prefix;
int backup_fail(const char *format, ...) __attribute__((format(printf, 1, 2))); /* returns EXIT_FAILURE */
/* The first message of backup_fail, or "". */
const char *backup_first_failure(void);
unsigned backup_failure_count(void);

/* ---- requests.c ---- */

/* A request with this body, which is a pointer to a message. The functions below fill in the rest. */
#define BACKUP_REQUEST(kind, member, body) \
	(&(Clusterd__Wire__Request){.body_case = CLUSTERD__WIRE__REQUEST__BODY_##kind, .member = (body)})
#define BACKUP_FIELD(text) ((char *)(uintptr_t)(text))
#define VOLUME_ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name

/* These two return an ERR_ code. The second has no time limit. */
int backup_ask(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload);
int backup_ask_patiently(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload);
/* As backup_ask, but it prints the error and returns an exit code. */
int backup_tell(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload);
/* The first column of the first row, or "". `parameter` may be NULL. */
int backup_query(struct backup *backup, const char *sql, const char *parameter, const char **ret_text);
int backup_get(struct backup *backup, const char *key, const char **ret_value); /* "" if it does not exist */
int backup_put(struct backup *backup, const char *key, const char *value);      /* NULL deletes it */
int backup_status(struct backup *backup, const char *member, const char **ret_text);
/* Whether the cluster was restored, and `backup resume` has not been run since. */
int backup_is_paused(struct backup *backup, bool *ret_paused);
/* The volumes that exist according to the catalog, by job, task and name, with their plans. */
int backup_list_volumes(struct backup *backup, struct backup_volume **ret_volumes, size_t *ret_count);
/* Sends a VolumeAction to the volume's node. Returns an ERR_ code. `user` is the job whose tasks a pause of a shared
 * volume stops; otherwise "". */
int backup_ask_volume(struct backup *backup, const struct backup_volume *volume, uint32_t action, const char *user,
                      struct slice *ret_object);

/* ---- restic.c ---- */

/* A file, or a pipe to or from a program. */
struct backup_stream {
	int file;
	struct program *program;        /* at the other end of the pipe; NULL: it is a file */
	enum room_purpose purpose;      /* writing to a file leaves its reserve free; 0: none is left */
	uint64_t size;                  /* that has passed */
	bool broken;                    /* a write has failed */
	void (*waiting)(void *context); /* called several times a second while a pipe is full; may be NULL */
	void *context;
};

int backup_write(struct backup *backup, struct backup_stream *stream, struct slice bytes); /* returns an ERR_ code */
/* Fills the block unless the program's output ends. Returns its size. */
size_t backup_read(struct backup_stream *stream, char *block, size_t capacity);

struct restic_call {
	const char *const *words; /* after "restic" */
	const char *purpose;      /* completes "cannot …" in the error message */
	const char *directory;    /* NULL: the current one */
	const char **ret_output;  /* may be NULL */
	int input_file;           /* is read from its start; 0: none */
	/* One of these may write its input or read its output. They return an ERR_ code. `feed` may be called again. */
	int (*feed)(struct backup *backup, void *context, struct backup_stream *stream);
	int (*drain)(struct backup *backup, void *context, struct backup_stream *stream);
	void *context;
	bool is_quick;  /* it takes a few seconds, unless the repository is unreachable */
	bool is_urgent; /* a task is stopped meanwhile, so it does not wait for a lock */
	bool deletes;
	bool may_fail; /* its fatal message is not shown */
};

/* Runs restic, which finds the repository and its credentials in the environment. Its messages are shown as they come. It
 * is run again after a temporary error, and while another program has locked the repository. */
int backup_restic(struct backup *backup, struct restic_call call);
/* The same, but it returns an ERR_ code. That is ERR_CORRUPT if restic has failed for a reason of its own. */
int backup_try_restic(struct backup *backup, struct restic_call call);

/* ---- repository.c ---- */

struct backup_snapshot {
	const char *snapshot; /* restic's id */
	const char *id;       /* of the backup: the time of its start, as in 20260301T020000Z */
	const char *origin;
	const char *cluster;  /* that took it */
	const char *history;  /* of that cluster; only in the last one */
	const char *restored; /* as in struct backup; only in the last one, and "" before release 0.7 */
	const char *content;  /* the tag that names its volume or host path; "" in the last one */
	const char *path;     /* NODE:PATH as in its tag, if it has a host path; otherwise NULL */
	bool by_root;         /* a root daemon has read it, so only root can keep its owners */
	bool is_last;         /* of its backup; only then are the following set */
	bool complete;
	unsigned volumes;
	unsigned inconsistent; /* volumes that were copied live */
};

struct backup_snapshots {
	struct backup_snapshot *all; /* newest first */
	size_t count;
};

int backup_read_snapshots(struct backup *backup, struct backup_snapshots *ret_snapshots);
bool backup_is_same(const struct backup_snapshot *a, const struct backup_snapshot *b); /* they are of one backup */
/* Whether it is the newest copy of a host path. That is never removed, since no catalog row keeps the path in later backups. */
bool backup_is_newest_of_path(const struct backup_snapshots *snapshots, const struct backup_snapshot *one);
/* Whether a later backup is complete. A path that such a backup lacks was forgotten, skipped or deleted. */
bool backup_is_superseded(const struct backup_snapshots *snapshots, const struct backup_snapshot *one);
/* Finds the last snapshot of a backup. `id` and `origin` may be "", for the newest and for the only one. */
int backup_choose(const struct backup_snapshots *snapshots, const char *id, const char *origin,
                  const struct backup_snapshot **ret_snapshot);
/* A JSON array of objects with job, name, task, node, method and snapshot. */
int backup_read_manifest(struct backup *backup, const struct backup_snapshot *last, struct slice *ret_manifest);
/* Creates the repository if it is missing, unless it is the known one and has had backups. */
int backup_open_repository(struct backup *backup, bool is_known);
int backup_try_writing(struct backup *backup); /* fails soon if the repository takes no data */
/* `keep` has restic's options. Only the cluster's backups are removed, with `ancestors` all in its history, and no part
 * of one that is newer than `id`. */
int backup_prune(struct backup *backup, const struct backup_snapshots *own, const char *origin, const char *id,
                 const char *const *keep, bool ancestors);
/* Writes the members of a row of `backup list`, and leaves the object open. */
struct json_writer;
void backup_describe(struct json_writer *json, const struct backup_snapshot *last);
/* Records the backups of `origin` in the cluster, so that `backup list` needs no password. */
int backup_publish_list(struct backup *backup, const struct backup_snapshots *snapshots, const char *origin);

/* ---- history.c ---- */

#define BACKUP_UNKNOWN_CLUSTER "unknown" /* has taken the backups of releases before 0.6 */
#define BACKUP_ANY_ID "9"                /* sorts after every id */

int backup_load_history(struct backup *backup, const char *new_id); /* also records a run, unless that is NULL */
struct backup_snapshots backup_select(struct backup *backup, const struct backup_snapshots *snapshots,
                                      const char *origin, const char *history);
/* Leaves only the backup `last`, and the earlier ones in its history. */
void backup_narrow(struct backup *backup, struct backup_snapshots *snapshots, const struct backup_snapshot **last);
void backup_warn_of_others(const struct backup_snapshots *snapshots, const char *origin, const char *history);
/* Warns once if the newest backup of `origin` is dated in the future, and names the newest backup with a past date. */
void backup_warn_of_future(const struct backup_snapshots *snapshots, const char *origin);
bool backup_is_in_history(const struct backup_snapshot *one, const char *history);

/* ---- branches.c ---- */

/* A backup that an ancestor of the cluster of `child` has taken after the time `since`, or NULL. */
const struct backup_snapshot *backup_of_live_ancestor(const struct backup_snapshots *snapshots,
                                                      const struct backup_snapshot *child, const char *since);
/* Fails if both a cluster and its ancestor have taken backups since the restore. */
int backup_need_one_branch(const struct backup_snapshots *snapshots);
int backup_take_over(struct backup *backup);
/* Whether the cluster may remove the backups of its ancestors. If it has to keep any, and `prunes`, this prints why.
 * An ancestor's backup since a take-over becomes a problem. */
int backup_may_expire_ancestors(struct backup *backup, const struct backup_snapshots *snapshots, const char *origin,
                                bool prunes, bool *ret_may);
void backup_describe_branch(struct json_writer *json, const struct backup_snapshot *last);

/* ---- retention.c ---- */

/* Whether the options in `keep` ask for any part of this incomplete backup. */
bool backup_is_retained(const struct backup_snapshots *snapshots, const struct backup_snapshot *last,
                        const char *const *keep);

/* ---- verify.c ---- */

/* Reads the whole repository. In a task, the result is recorded in the cluster. */
int backup_verify(struct backup *backup);
/* Reads the next part of it, if that is due. Damage, whether new or known, is no failure of this function. */
int backup_verify_part(struct backup *backup, const struct backup_snapshots *snapshots, bool *ret_damaged);

/* ---- cluster_copy.c ---- */

/* Fills BACKUP_DIRECTORY in the stage. Fails only without a catalog, and counts anything else that is missing in the
 * unsigned `failures`. */
int backup_copy_cluster(struct backup *backup, void *failures);
/* Has `fill` write a new file in the stage, to a stream with this context. Returns an ERR_ code, and then leaves no file. */
typedef int backup_download(struct backup *backup, const char *what, struct backup_stream *stream);
int backup_save_as(struct backup *backup, const char *name, backup_download *fill, const char *what, void *context);

/* ---- save_files.c ---- */

int backup_save_files(struct backup *backup); /* fills BACKUP_FILES_DIRECTORY for the catalog in the stage */

/* ---- save_store.c ---- */

/* Saves a replica as BACKUP_STORE in the staging directory, if the cluster has a store. */
int backup_save_store(struct backup *backup);

/* ---- cluster_download.c ---- */

struct file_ids;
/* Downloads the last snapshot of a backup to the stage. A stored file that does not arrive intact is no failure: it is
 * printed, left out, and added to `damaged`. */
int backup_download_cluster(struct backup *backup, const struct backup_snapshot *last, bool with_store,
                            struct file_ids *damaged);

/* ---- restore_files.c ---- */

/* Uploads the cluster's lost files and those in `damaged` from its backups, and counts those that are still lost. */
int backup_supply_files(struct backup *backup, const struct file_ids *damaged, size_t *ret_left);
int backup_restore_files(struct backup *backup); /* the same, but it fails if any is */

/* ---- host_paths.c ---- */

/* Has the leader record the declared paths that have files. The catalog has them once the caller's next write has succeeded. */
int backup_find_host_paths(struct backup *backup);
/* The paths that have a method, as volumes whose name starts with a slash. It prints those that are left out. */
int backup_list_host_paths(struct backup *backup, struct backup_volume **ret_paths, size_t *ret_count);

/* ---- volume_copy.c ---- */

/* Writes the archive of a volume by its plan. Returns an ERR_ code, with a whole message. If the plan has a command with
 * `file`, the stream must be an empty file. */
int backup_copy_volume(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream);

/* ---- archive.c ---- */

/* Appends the header of a file in the volume, or of its directory if `name` is "". That is one block, because the name has
 * at most 100 bytes. */
void backup_tar_header(struct buffer *out, const char *name, unsigned mode, uint64_t uid, uint64_t gid, uint64_t size);

/* Gives the next bytes of an archive, which are none at its end. Returns an ERR_ code. */
typedef int archive_source(void *context, struct slice *ret_bytes);
/* Applies the rules of `volume import` to an archive as it passes, so that none is saved that could not be restored. The ids
 * are those of the volume. Returns an ERR_ code. */
int archive_check(struct backup *backup, archive_source *source, void *context, uint64_t uid, uint64_t gid);

/* ---- pause.c ---- */

/* It begins as {0}, and serves all stops of a run. */
struct backup_pause {
	const struct backup_volume *volume; /* NULL: no task is stopped */
	struct program *keeper;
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

/* "true" or "false", or "" if the node does not tell. */
const char *backup_node_is_root(struct backup *backup, const char *node);
/* A volume that fails is counted, and the others are still saved if the repository takes data. */
int backup_save_volumes(struct backup *backup, const char *origin, const char *id, struct buffer *manifest,
                        struct backup_tally *tally);

/* ---- job_keys.c ---- */

/* Stores a JSON array of the keys of the volume's job, as [KEY, VALUE IN HEX], or "" if the job has no `keys`. */
int backup_read_keys(struct backup *backup, const struct backup_volume *volume, const char **ret_keys);
const char *backup_keys_member(const char *job); /* An entry of a manifest has that array under this name. */
/* Replaces the job's keys by those of an entry of a manifest, if it has any. */
int backup_restore_keys(struct backup *backup, struct slice entry);
/* The same, unless another volume of the job has data, which the present keys describe. */
int backup_restore_keys_if_alone(struct backup *backup, const struct backup_volume *volume, struct slice entry);

/* ---- take.c ---- */

/* `keep` has restic's retention options. Without any, nothing is removed. */
int backup_take(struct backup *backup, const char *const *keep);

/* ---- restore_volumes.c ---- */

struct backup_outcome {
	struct backup_snapshots snapshots; /* from the chosen backup on */
	const char *needs_root;            /* a node that did not get a volume for that reason; otherwise NULL */
};

/* Each text is "" if it was not given. */
struct backup_selection {
	const char *id;
	const char *volume; /* JOB/NAME; "": all that are missing */
	const char *task;
	const char *node;
	bool replace;                       /* the one volume may exist */
	struct backup_outcome *ret_outcome; /* for `recover`, which leaves out a volume that would lose its owners */
};

const char *backup_time_name(struct backup *backup); /* the present time, as in 20260301T020000Z */
/* The key that starts with the id of the cluster into which the volume was last restored. A user accepts the directory
 * in its place by putting only that id. */
const char *backup_restored_key(struct backup *backup, const struct backup_volume *volume);
/* For a volume whose directory exists in a restored cluster. `found` is its MEASURE. Sets `ret_complaint` to NULL if the
 * directory was restored or accepted, and otherwise to a text with the remedies. */
int backup_check_existing(struct backup *backup, const struct backup_volume *volume, struct slice found,
                          const char **ret_complaint);
int backup_restore_volumes(struct backup *backup, const struct backup_selection *selection);

/* ---- task.c ---- */

/* Does the work of a task, in its working directory. `request` is a JSON array with the action and its arguments. */
int backup_task(const char *socket, const char *allocation, const char *request, bool strict);
/* Exits after backup_task if the node has started this process for one, and otherwise returns. */
void backup_task_main(int argc, char **argv);

#endif
