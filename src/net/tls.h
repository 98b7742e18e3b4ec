/* TLS 1.3 with an external pre-shared key and an ephemeral key exchange. There are no certificates, tickets or early
 * data. Both sides prove that they have the key. The layer does no I/O: the owner of the socket passes in what it has
 * read, and writes what tls_output returns.
 *
 *   reading:  code = tls_receive(tls, bytes from the socket, &plain_input, &error);
 *   writing:  while (tls_has_output(tls, &outbox))
 *                   outbox_write(tls_output(tls, &outbox), descriptor, true);
 *
 * Check for output after creating a client and after each tls_receive, also one that failed: the handshake and alerts
 * are sent that way. Plain text stays in the owner's outbox until the handshake is complete. The end of a connection is
 * not authenticated, so the protocol inside must delimit its own messages. */
#ifndef CLUSTERD_NET_TLS_H
#define CLUSTERD_NET_TLS_H

#include "base/buffer.h"
#include "base/error.h"
#include "net/outbox.h"

#define TLS_KEY_SIZE 32
#define TLS_IDENTITY_MAX 64
#define TLS_DETECT_SIZE 6

struct tls;

/* Whether the first TLS_DETECT_SIZE bytes that one side sends are TLS. The sixth byte is then a handshake type or an
 * alert level and never 0, whereas it is always 0 in a frame (wire/frame.h). */
bool tls_detect(struct slice first);
/* Whether `first`, which tls_detect has accepted, contains a whole record or announces one that is too long. A server
 * can wait for this before it spends memory on the connection. */
bool tls_has_record(struct slice first);

/* The identity, 1 to TLS_IDENTITY_MAX bytes, is sent in clear text. */
struct tls *tls_client_create(struct slice identity, const unsigned char key[TLS_KEY_SIZE]);
/* Returns false for an unknown identity. May be called several times, and proves nothing about the client. */
typedef bool tls_find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE]);
struct tls *tls_server_create(tls_find_key *find, void *context);
void tls_destroy(struct tls *tls); /* NULL is fine */

/* Consumes all of `received` and appends what it decrypts to `plain`, which is authentic even if an error follows.
 * After an error the connection is unusable:
 *   ERR_DENIED   the handshake failed because the two sides do not have the same key
 *   ERR_VERSION  the other side does not use TLS
 *   ERR_INVALID  the handshake failed for another reason
 *   ERR_CORRUPT  a record was altered, replayed or reordered
 *   ERR_CLOSED   the other side ended the connection with an alert */
int tls_receive(struct tls *tls, struct slice received, struct buffer *plain, struct error *error);
/* Encrypts a bounded part of `plain` in records that are as large as possible, and returns the bytes to write. If `tls`
 * is NULL, the connection is not encrypted and this returns `plain`. */
struct outbox *tls_output(struct tls *tls, struct outbox *plain);
/* Like outbox_append to `plain`, but encrypts whole records immediately, which saves copying them. The caller must
 * limit how much it appends while output is queued. */
void tls_append(struct tls *tls, struct outbox *plain, struct slice bytes);
/* Whether tls_output would return any bytes. `tls` may be NULL. */
bool tls_has_output(const struct tls *tls, const struct outbox *plain);
/* The number of encrypted bytes that are not written yet. `tls` may be NULL. */
size_t tls_queued(const struct tls *tls);

/* Whether the handshake has completed, so that the other side is known to have the key of tls_identity. */
bool tls_is_established(const struct tls *tls);
/* On a server, the identity that the client offered last, known or not; empty if it has offered none. */
struct slice tls_identity(const struct tls *tls);

#endif
