/* Finds the namespace that a user has chosen for a client. */
#ifndef CLUSTERD_CLIENT_NAMESPACE_CHOICE_H
#define CLUSTERD_CLIENT_NAMESPACE_CHOICE_H

#include "records/namespace.h"

/* Takes `given` unless it is NULL, or else NAMESPACE_VARIABLE, or else the user's own NAMESPACE_FILE in the working
 * directory or its nearest parent. The result may be empty. ERR_INVALID, ERR_IO. */
int namespace_choose(const char *given, char ret_name[NAMESPACE_MAX + 1], struct error *error);
/* Reads only the file of this directory or of its nearest parent. The path of a file stands for its directory. The result
 * may be empty. ERR_DENIED: the file belongs to another user. ERR_INVALID, ERR_IO. */
int namespace_of_directory(const char *directory, char ret_name[NAMESPACE_MAX + 1], struct error *error);

#endif
