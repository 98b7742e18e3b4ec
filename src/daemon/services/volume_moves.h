/* What `volume move` needs from the two nodes besides an export and an import. The actions of VolumeFiles are:
 *
 *   SURVEY     {"exists", "outdated", "stamp", "doubt", "bytes", "free", "root", "other_owners", "upload"}
 *              With the "order" of a job in the plan as its payload: {"refusal": why that task could not start here}
 *   VACATE     On the target. Renames an old copy, and marks the path so that an import is outdated until it is
 *              accepted. {"aside": the new name of that copy}
 *   SUMMARIZE  On the source. Its response is the payload of ACCEPT: hashes of the files, the stamp, and the records of
 *              imports and seeds.
 *   ACCEPT     On the target. If its files have the same hash, gives them those records and a new stamp. {"stamp"}
 *
 * VACATE and ACCEPT touch only an outdated copy, or an unused one whose stamp the client saw before its move began. No
 * move can switch to that one any more. So a client that another has overtaken cannot disturb the volume. */
#ifndef CLUSTERD_DAEMON_SERVICES_VOLUME_MOVES_H
#define CLUSTERD_DAEMON_SERVICES_VOLUME_MOVES_H

#include "base/buffer.h"
#include "base/error.h"
#include "records/volume_stamp.h"

struct move_step {
	const char *path;
	uint64_t member;
	struct volume_version expected; /* on the source the catalog's, and on the target what the client has seen */
	bool in_use;
	const char *data_directory;
};

/* Blocks. `data` has the payload of the request, and then that of the response. ERR_CORRUPT: the copies differ. */
int volume_move_step(uint32_t action, const struct move_step *step, struct buffer *data, struct error *error);

#endif
