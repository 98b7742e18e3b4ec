/* The remedies that end a message about a lost or damaged stored file. The one that loses data comes last. */
#ifndef CLUSTERD_RECORDS_LOST_FILE_H
#define CLUSTERD_RECORDS_LOST_FILE_H

#define LOST_FILE_ADVICE                                                         \
	"restore it with `clusterctl backup restore --files`, upload it again, " \
	"or give it up with `clusterctl file forget`"
/* After a search of all backups in a repository. */
#define UNRESTORED_FILES_ADVICE                                                                  \
	"try `clusterctl backup restore --files` with another --repository, upload each again, " \
	"or give it up with `clusterctl file forget`"

/* For an upload that was acknowledged without the leader. */
#define UNRECORDED_UPLOAD_WARNING                                                                                     \
	"the leader has not recorded the upload, so a write that refers to the file may succeed while only one node " \
	"has it; "                                                                                                    \
	"upload it again when that node can reach the leader"

#endif
