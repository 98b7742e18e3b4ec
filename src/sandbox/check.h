/* Judges an isolation request without starting anything. */
#ifndef CLUSTERD_SANDBOX_CHECK_H
#define CLUSTERD_SANDBOX_CHECK_H

#include "base/error.h"
#include "sandbox/isolation.h"

/* Applies the rules of a start to the user and to the declared paths, which it opens with the caller's permissions. It
 * does not read an image. This blocks, and may run on any thread. ERR_DENIED. */
int isolation_check(const struct isolation_request *request, struct error *error);

#endif
