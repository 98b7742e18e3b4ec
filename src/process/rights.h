/* Messages that take file descriptors to another process, over a local socket of messages (SCM_RIGHTS, unix(7)). */
#ifndef CLUSTERD_PROCESS_RIGHTS_H
#define CLUSTERD_PROCESS_RIGHTS_H

#include <stddef.h>
#include <sys/types.h>

#define RIGHTS_MAX 4 /* descriptors of one message */

/* `text`: not empty. `count` may be 0. 0, or an errno's value; never blocks. */
int rights_send(int socket, const char *text, const int *descriptors, size_t count);
/* A message with at most `count` descriptors, which are the caller's; −1 for each that has not come. As recvmsg. */
ssize_t rights_receive(int socket, void *ret_text, size_t text_size, int *ret_descriptors, size_t count);

#endif
