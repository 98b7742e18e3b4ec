/* TLS between nodes: the key to dial with, and closing connections that a key rotation has made
 * unacceptable. */
#include "daemon/transport/peers_internal.h"

#include "net/tls.h"
#include "wire/crypto/peer_key.h"

struct tls *peers_tls_client(const struct peers *peers)
{
	struct peer_key key;
	peer_key_derive(peers->self.secret, 0, &key);
	struct tls *tls = tls_client_create((struct slice){key.identity, sizeof key.identity}, key.key);
	explicit_bzero(&key, sizeof key);
	return tls;
}

/* --- connections that are no longer acceptable -------------------------------------------------------------------- */

/* NULL if the link may stay. */
static const char *objection(const struct link *link)
{
	const struct secret *secret = link->peers->self.secret;
	size_t index = 0;
	if (link->phase != LINK_GREETING && link->phase != LINK_OPEN)
		return NULL;
	if (!secret_find_key(secret, peer_key_id(tls_identity(stream_tls(link->stream))), &index))
		return "the cluster secret has changed";
	return NULL;
}

/* Ending a link calls the handler, which may destroy other links, so the scan starts over each time. */
static void review(void *context)
{
	struct peers *peers = context;
	struct link *link = TAILQ_FIRST(&peers->links);
	while (link != NULL) {
		const char *reason = objection(link);
		if (reason != NULL)
			link_fail(link, reason);
		link = reason != NULL ? TAILQ_FIRST(&peers->links) : TAILQ_NEXT(link, entry);
	}
}

static void review_soon(struct peers *peers)
{
	loop_timer_set(peers->review, loop_now(peers->loop));
}

void peers_tls_link_open(const struct link *link)
{
	if (objection(link) != NULL) /* something changed during the handshake */
		review_soon(link->peers);
}

void peers_keys_changed(struct peers *peers)
{
	review_soon(peers);
}

void peers_tls_init(struct peers *peers)
{
	peers->review = loop_timer_create(peers->loop, review, peers);
}

void peers_tls_finish(struct peers *peers)
{
	loop_timer_destroy(peers->review);
}
