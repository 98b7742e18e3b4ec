/* What the handling of registrations needs for projects. */
#ifndef CLUSTERD_NODE_API_REQUESTS_REQUESTS_PROJECTS_H
#define CLUSTERD_NODE_API_REQUESTS_REQUESTS_PROJECTS_H

#include "node/api/handlers.h"

/* project_revert.c: handles the request again as an `apply` of the files of an earlier revision. */
void request_revert_applied(const struct request *request);
/* project_revert.c. If the command repeats the files of the revision to which it reverts, it gets that revision's registrar. */
void project_keep_registrar(struct node *node, Log__Entry *command);

#endif
