/* The identity of a host path, which is a path of a node that a task may write to. The directory belongs to the user, so
 * nothing is written there. Its stamp is the inode number and the creation time of the directory, or of the directory that
 * contains a file. Another directory in its place, such as the mount point of a disk that is not mounted, has another stamp.
 *
 * A task's order has a JSON object with the stamp that the catalog expects of each path, and its reports have one with the
 * stamps that the node has found. executor/tasks/host_paths.h reads stamps from the disk. */
#ifndef CLUSTERD_RECORDS_HOST_PATH_STAMP_H
#define CLUSTERD_RECORDS_HOST_PATH_STAMP_H

#define HOST_PATH_STAMP_SIZE 96 /* with the NUL */

/* This is the stamp of a path on a network file system, and of anything but a file or directory. The cluster does not
 * keep track of such paths. The empty stamp is that of a missing path, or means that any stamp will do. */
#define HOST_PATH_NOT_LOCAL "-"

/* The catalog has this in place of the stamp of a path that was given up, so that its files are not found again. */
#define HOST_PATH_FORGOTTEN "forgotten"
#define HOST_PATH_COUNTS "stamp <> '" HOST_PATH_FORGOTTEN "'" /* This is a condition in SQL. */

#define HOST_PATH_REMEDY                                                                                     \
	"mount its disk, or accept what is there now with `clusterctl host-path adopt`, or give it up with " \
	"`clusterctl host-path forget`"

#endif
