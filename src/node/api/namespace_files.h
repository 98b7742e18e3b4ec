/* What scope_files.c decides for a caller that has only the files of its namespace (wire/file_rights.h). The functions
 * that return false have responded to the request. */
#ifndef CLUSTERD_NODE_API_NAMESPACE_FILES_H
#define CLUSTERD_NODE_API_NAMESPACE_FILES_H

#include "node/api/request.h"
#include "workflow/registry/registry.h"

bool namespace_check_file(const struct request *request);   /* on every node that the request passes */
bool namespace_admits_files(const struct request *request); /* on the server that handles it */
/* Checks the programs of jobs and the defaults of parameters. Returns 0 or an ERR_. */
int namespace_check_definitions(const struct request *request, const struct registration *registration,
                                struct error *error);
/* These return 1 if the caller's namespace has the file, 0 if not, and an ERR_ if the catalog fails. */
int namespace_has_file(const struct request *request, struct slice hash);
int namespace_has_file_with(const struct request *request, struct slice first_digits);

#endif
