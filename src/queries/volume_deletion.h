/* Deletes a volume. Its node raises any objection first, then the catalog gives the volume up, and only then do the files
 * go. A task therefore never finds half a volume. */
#ifndef CLUSTERD_QUERIES_VOLUME_DELETION_H
#define CLUSTERD_QUERIES_VOLUME_DELETION_H

#include "queries/operation.h"

/* No copy is deleted while it is unclear which one is the volume. The arguments are a node and a verdict's text. */
#define VOLUME_DELETION_IN_DOUBT "nothing was deleted, because the directory on %s %s; " VOLUME_DOUBT_REMEDY

/* The steps are in this order. From DELETION_CHECKS_ROW on, the catalog no longer has the volume. */
enum deletion_step {
	DELETION_ASKS_NODE,
	DELETION_GIVES_UP,
	DELETION_CHECKS_ROW,
	DELETION_REMOVES_FILES,
	DELETION_LOOKS_AGAIN,
	DELETION_ENDED,
};

struct volume_deletion {
	struct client_operation operation;
	enum deletion_step step;
	const char *node_name;
	Clusterd__Wire__VolumeFiles files, listing;
	Clusterd__Wire__ChangeVolume change;
	Clusterd__Wire__Query query;
	const char *parameters[3];
	char task[12];
	Clusterd__Wire__Request request;
};

/* `files` has the volume's job, name and task, and its node and stamp in the catalog. The strings must outlast the
 * deletion, which needs no release. */
void volume_deletion_begin(struct volume_deletion *deletion, const Clusterd__Wire__VolumeFiles *files,
                           const char *node_name);

#endif
