/* The parts of a request (records/part.h). Private to this directory. */
#ifndef CLUSTERD_NODE_API_PARTS_H
#define CLUSTERD_NODE_API_PARTS_H

#include "node/api/request.h"

/* Handles the request again with its secrets encrypted, or refuses it. Returns false if neither is necessary. */
bool parts_intercept(const struct request *request);
/* On the leader: checks the parts, and adds them to the command. Returns false after refusing the request. */
bool parts_add(const struct request *request, struct arena *arena, Log__Entry *command);
/* tokens.c: appends the identity of a token's part and its encrypted key. Returns false after refusing the request. */
bool token_seal_part(const struct request *request, const Clusterd__Wire__Part *part, struct buffer *out);

#endif
