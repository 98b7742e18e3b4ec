/* Whether this program is one of the self-contained builds, which are linked statically and cannot load libraries.
 * Messages use this to explain a failure that an ordinary build might not have had. */
#ifndef CLUSTERD_NET_SELF_CONTAINED_H
#define CLUSTERD_NET_SELF_CONTAINED_H

#include <stdbool.h>
#include <stddef.h>

#define SELF_CONTAINED_USERS " (this self-contained build reads only /etc/passwd; for NSS, use the Debian package)"
#define SELF_CONTAINED_HOSTS " (this self-contained build uses only /etc/hosts and DNS, not NSS)"

/* Defined by packaging/self_contained.c, which only those builds contain. */
extern __attribute__((weak, visibility("hidden"))) const char self_contained_marker;

static inline bool self_contained(void)
{
	return &self_contained_marker != NULL;
}

/* Returns `note` in a self-contained build, and "" in any other. */
static inline const char *self_contained_note(const char *note)
{
	return self_contained() ? note : "";
}

#endif
