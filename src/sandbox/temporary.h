/* Names the directory that temporary.c mounts as a namespace's /var/tmp, for the daemon, which deletes it. */
#ifndef CLUSTERD_SANDBOX_TEMPORARY_H
#define CLUSTERD_SANDBOX_TEMPORARY_H

/* It follows the path of the namespace's /tmp. The name of a namespace has no dot. */
#define OWN_VAR_TMP_SUFFIX ".var"

#endif
