/* The server side of HTTPS. Private to src/http. */
#ifndef CLUSTERD_HTTP_TLS_H
#define CLUSTERD_HTTP_TLS_H

#include "base/error.h"
#include "base/slice.h"

struct bufferevent;
struct event_base;
struct tls;

/* Reads a certificate chain and its private key from PEM files. */
int tls_create(const char *cert_path, const char *key_path, struct tls **ret_tls, struct error *error);
void tls_destroy(struct tls *tls); /* accepts NULL */
/* A bufferevent for a new connection, still without its socket. NULL: out of memory. */
struct bufferevent *tls_accept(struct tls *tls, struct event_base *base);
bool tls_certifies(const struct tls *tls, struct slice host);

#endif
