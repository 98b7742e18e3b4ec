/* The remedies that end a message about a lost or damaged stored file. The one that loses data comes last. */
#ifndef CLUSTERD_BASE_LOST_FILE_H
#define CLUSTERD_BASE_LOST_FILE_H

#define LOST_FILE_ADVICE                                                         \
	"restore it with `clusterctl backup restore --files`, upload it again, " \
	"or give it up with `clusterctl file forget`"
/* After a search of all backups in a repository. */
#define UNRESTORED_FILES_ADVICE                                                                  \
	"try `clusterctl backup restore --files` with another --repository, upload each again, " \
	"or give it up with `clusterctl file forget`"

#endif
