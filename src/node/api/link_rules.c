/* The requests that are open to links. Any other type is refused, including a new one. Only the HTTP server makes
 * requests for a link, so the holder does not choose their SQL. */
#include "node/api/link_rules.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

bool link_allows(const struct link_claims *link, const Clusterd__Wire__Request *message)
{
	switch (message->body_case) {
	case BODY(CHECK_LINK):
		return true;
	case BODY(QUERY): /* It sees only the rows of the instance. */
		return link->kind == LINK_READ;
	case BODY(READ_CHUNKS):
		return link->kind == LINK_READ && message->read_chunks->instance == link->instance;
	case BODY(SIGNAL):
		return link->kind == LINK_SIGNAL && message->signal->instance == link->instance &&
		       strcmp(message->signal->name, link->name) == 0 && strcmp(message->signal->key, link->key) == 0;
	case BODY(START):
		return link->kind == LINK_START && strcmp(message->start->process, link->name) == 0 &&
		       message->start->key[0] == '\0' && message->start->queue[0] == '\0' && !message->start->wait &&
		       !message->start->keep_failed;
	default:
		return false;
	}
}
