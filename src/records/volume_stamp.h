/* The identity of a volume. A directory is the volume only if its stamp agrees with the catalog's.
 *
 * A stamp lies beside the directory. It has a random id of that copy, a counter of its uses, and the copies that it has
 * replaced. The node raises the counter on the disk first and reports it afterwards, so the true copy is never behind the
 * catalog, while a disk that was rolled back or cloned earlier is. A restored catalog is behind its volumes, and finds
 * its stamp among those that they have replaced.
 *
 * The state machine uses these functions, so a change of their results needs a new machine version. */
#ifndef CLUSTERD_RECORDS_VOLUME_STAMP_H
#define CLUSTERD_RECORDS_VOLUME_STAMP_H

#include "base/slice.h"

#include <stdint.h>

#define VOLUME_STAMP_VERSIONS 12
#define VOLUME_STAMP_SIZE 512 /* of its text, with the NUL: one sector, which a disk writes atomically */
#define VOLUME_DOUBT_REMEDY "see `clusterctl problems`, and choose a copy with `clusterctl volume adopt`"

/* An SQL expression for the stamp of the volume `v`, or '0'. */
#define VOLUME_STAMP_SQL \
	"coalesce((SELECT stamp FROM volume WHERE job = v.job AND name = v.name AND task = v.task), '0')"

struct volume_version {
	uint64_t id; /* 0: none */
	uint64_t counter;
};

/* All zero: there is no stamp. */
struct volume_stamp {
	uint64_t used_ms; /* only for messages */
	/* This copy, and then the most recent of those that it has replaced, each with its counter at that time. */
	struct volume_version versions[VOLUME_STAMP_VERSIONS];
};

/* What a node has at the path of a volume. */
struct volume_copy {
	bool exists;
	bool outdated; /* the node was told that the volume has been moved or forgotten */
	struct volume_stamp stamp;
};

enum volume_verdict { VOLUME_CURRENT, VOLUME_MISSING, VOLUME_OUTDATED, VOLUME_BEHIND, VOLUME_OTHER, VOLUME_UNSTAMPED };

/* Decides whether the copy on the catalog's node is the volume, for tasks, backups, exports and deletions alike.
 * `expected` is the first version in the catalog's stamp. A volume of an older release has none yet. */
enum volume_verdict volume_judge(struct volume_version expected, const struct volume_copy *copy);
const char *volume_verdict_text(enum volume_verdict verdict); /* follows "the directory"; "" for VOLUME_CURRENT */
/* Whether the catalog takes over the stamp of a copy that the volume's node, or another, has reported. */
bool volume_stamp_advances(struct volume_version expected, const struct volume_copy *copy, bool on_its_node);
/* Whether a copy on another node than the catalog's may have writes that the volume lacks. */
bool volume_may_be_newer(const struct volume_stamp *catalog, const struct volume_copy *copy);
/* The catalog's stamp for volume_stamp_renew, if the new copy also replaces this one on another node. */
struct volume_stamp volume_stamp_with(const struct volume_stamp *catalog, struct volume_version other);
/* The same if the new copy is from a backup, which lacks the later writes to the catalog's own copy. */
struct volume_stamp volume_stamp_of_backup(const struct volume_stamp *catalog);
/* The stamp of an unused copy with a new id, which replaces the catalog's and what was on the disk. */
struct volume_stamp volume_stamp_renew(const struct volume_stamp *disk, const struct volume_stamp *catalog,
                                       uint64_t id);

/* The text is "USED ID:COUNTER...". Any other text is read as no stamp. */
struct volume_stamp volume_stamp_parse(struct slice text);
char *volume_stamp_print(const struct volume_stamp *stamp, char ret_text[VOLUME_STAMP_SIZE]);
/* Reads an entry of a node's JSON list of directories (VolumeFiles in wire.proto). */
struct volume_copy volume_copy_parse(struct slice entry);
struct volume_copy volume_copy_find(struct slice list_of_job, const char *name, uint32_t task);

#endif
