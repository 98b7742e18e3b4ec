/* For node_fixture.c: what its node lives on, and what that has noted. */
#ifndef CLUSTERD_UNIT_NODE_FIXTURE_HOST_H
#define CLUSTERD_UNIT_NODE_FIXTURE_HOST_H

#include "node_fixture.h"

extern const struct node_host node_fixture_host; /* whose context is the fixture */

/* The request on this stream; NULL: there was none. */
struct asked *node_fixture_asked(const struct node_fixture *fixture, uint64_t connection, uint32_t stream);
/* It returns, or nobody waits for it any more. */
void node_fixture_forget_call(struct node_fixture *fixture, size_t index);
/* Those of the connection; `id` NULL: all of them. */
void node_fixture_forget_calls(struct node_fixture *fixture, uint64_t connection, const struct call_id *id);

#endif
