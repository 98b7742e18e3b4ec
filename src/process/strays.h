/* What a supervisor that was killed has left behind. */
#ifndef CLUSTERD_PROCESS_STRAYS_H
#define CLUSTERD_PROCESS_STRAYS_H

#include <stdbool.h>
#include <sys/types.h>

/* "NAME=value" for the environment of all that is started in an allocation's directory; the caller's (mem_free). */
char *strays_mark(const char *directory);
/* Gives this process a second mark, which its new descendants inherit and do not lose with their environment.
 * NULL removes it. */
void strays_mark_children(const char *directory);
/* Ends what runs in the control group of an allocation's directory, and whatever of this user has one of its marks; looks
 * through all processes, so it is for a thread. */
void strays_end(const char *directory);
/* Ends whatever was started in a directory in `parent` (absolute) that is not there any more: nobody else knows it. true: there was
 * something. Looks through all processes, too: for a start. */
bool strays_end_removed(const char *parent);
/* The supervisor of an allocation's directory, or else a process that was started there; 0 if there is none. The directory need not
 * exist. Looks through all processes, unless `likely` is still such a process. */
pid_t strays_find(const char *directory, pid_t likely);

#endif
