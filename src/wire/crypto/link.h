/* A link is a signed, expiring permission for one thing, which is used as part of a URL. Nothing is stored for it. It is
 * "cdl_" and these bytes in hexadecimal, with numbers in big-endian order:
 *
 *   offset  size
 *        0     1  kind, plus LINK_OWNED
 *        1     1  1 if a start link passes on credentials, else 0
 *        2     1  size of the name
 *        3     1  size of the key
 *        4     6  time of creation, in milliseconds since 1970
 *       10     6  time of expiry
 *       16     8  instance
 *       24     1  size of the issuer
 *       25     8  digest of the cluster's lineage (catalog/tables/lineage.h)
 *       33        issuer: the name of the token that created the link
 *                 name of the signal or workflow, and key of the signal
 *                 16 bytes of an HMAC of all this (the claims) under the cluster secret
 *
 * A link of release 0.4 lacks LINK_OWNED, the lineage and the issuer with its size.
 *
 * Workflows pass links around in their values, and anybody with the role `read` sees those. The leader therefore seals
 * every link in a log entry: it becomes "cds_" with a different HMAC, and cannot be used. Nodes unseal values for the
 * workers and clients that are entitled to them. A sealed link that arrives from outside becomes "cdq_", and is unsealed
 * only to "cds_" again, so that nobody can have a link restored by sending it through a workflow. All three forms have
 * the same size. */
#ifndef CLUSTERD_WIRE_LINK_H
#define CLUSTERD_WIRE_LINK_H

#include "base/text.h"
#include "base/time.h"
#include "records/link_mask.h"
#include "wire/crypto/secret.h"

#define LINK_TEXT_MAX 255 /* bytes of the name, and of the key */
#define LINK_CLAIMS_MAX (LINK_HEAD_SIZE + LINK_OWNER_SIZE + LINK_ISSUER_MAX + 2 * LINK_TEXT_MAX)
#define LINK_ISSUER_MAX 64
#define LINK_ID_DIGITS 16
#define LINK_TTL_MAX (3650LL * 24 * 3600 * 1000)
#define LINK_NEVER \
	253402300799000LL       /* The expiry of a link without one. As in X.509, it is the end of the year 9999. */
#define LINKS_OF_ALL UINT64_MAX /* in place of an instance */

enum link_kind { LINK_NONE, LINK_READ, LINK_SIGNAL, LINK_START };

struct link_claims {
	enum link_kind kind;
	bool credentials;
	msec created;
	msec expires;
	uint64_t instance; /* 0 for a start link */
	char name[LINK_TEXT_MAX + 1];
	char key[LINK_TEXT_MAX + 1];      /* JSON, or empty */
	char issuer[LINK_ISSUER_MAX + 1]; /* empty: the link has the form of release 0.4, and no lineage */
	uint64_t lineage;
};

const char *link_kind_name(enum link_kind kind);
size_t link_claims_pack(const struct link_claims *claims, unsigned char ret_bytes[LINK_CLAIMS_MAX]);
bool link_claims_unpack(struct slice bytes, struct link_claims *ret_claims);
/* A public name for the link, which is the same in all its forms. */
void link_id(const struct link_claims *claims, char ret_id[LINK_ID_DIGITS + 1]);

void link_make(const struct secret *secret, const struct link_claims *claims, struct buffer *out);
/* Whether the text is exactly one link with a valid signature. It may have expired. */
bool link_verify(const struct secret *secret, struct slice text, struct link_claims *ret_claims);
/* Reads the first link of any form in the text, without checking its signature. */
bool link_find(struct slice text, struct link_claims *ret_claims);

/* These change valid links in place, in any kind of data. They do nothing if the secret is NULL. */
void links_seal(const struct secret *secret, char *data, size_t size);
void links_unseal(const struct secret *secret, char *data, size_t size, uint64_t instance); /* only its links */
/* Returns a reference to the text, or to a copy with all links unsealed. */
struct text *links_unseal_text(const struct secret *secret, struct text *text);

#endif
