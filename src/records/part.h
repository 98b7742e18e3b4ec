/* A part is a small write that travels with a registration, a project's change or the dispatch of a job. It is in the same
 * log entry, and takes effect only if that command is accepted. So a client that is refused or killed leaves nothing half
 * done. node/api/parts.c checks parts, and coordinator/state/parts.c applies them. The numbers below are stored. */
#ifndef CLUSTERD_RECORDS_PART_H
#define CLUSTERD_RECORDS_PART_H

#define RENEWAL_KEY "clusterd/anonymous/"         /* A job follows. The key's version names its anonymous volumes. */
#define COMPOSE_MODE_KEY "clusterd/compose-mode/" /* The name of a project follows. It lasts as its definitions do. */

enum part_kind {
	PART_PUT_KEY,
	PART_DELETE_KEY,
	PART_RENEWAL, /* Puts an empty key whose version is the decimal `value`, which names new anonymous volumes. */
	PART_OPTIONS, /* Puts a key with the version of the command's job, a comma and `value`. */
	PART_SECRET,
	PART_TOKEN,  /* Creates or replaces an app token for the workflows `scope`. `value` is its identity and key. */
	PART_VOLUME, /* Reserves a shared volume on the node `value`. */
	PART_STOP,   /* Stops the job with this name, if it is active. */
	PART_RESTART,
	PART_BACKUP_APPROVAL, /* The logs of releases 0.7 to 0.11 set the setting backup_approval with it. */
	PART_BACKUP_TOOL,     /* Registers the job that restores backups. `name` is a path, and `value` the source. */
	PART_KIND_END,
};

/* A part can wait for the command's job, which is the first that it runs or dispatches. */
enum part_time {
	PART_NOW,
	PART_IF_ROLLED_OUT,
	PART_OTHERWISE, /* The job has ended or left this version without completing a rollout. */
	PART_TIME_END,
};

#endif
