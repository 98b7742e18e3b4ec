/* How a link authenticates over TCP: its default token, its TLS handshake, and the messages when that fails. */
#ifndef CLUSTERD_CLIENT_LOGIN_H
#define CLUSTERD_CLIENT_LOGIN_H

#include "net/tls.h"
#include "wire/crypto/secret.h"

/* The token of the user's own secret (net/secret_file.h), or "" if no node has created that secret yet. */
void login_own_token(char ret_token[SECRET_TOKEN_SIZE]);
/* With an empty token the handshake cannot succeed, but it still shows whether a node is there. */
struct tls *login_start_tls(const char *token);
/* Rewrites an error of tls_receive for the user. */
void login_explain(bool has_token, struct error *error);
/* The error for a node that refuses the client. `own`: the token came from login_own_token. */
void login_refused(const char *address, const struct error *refusal, bool own, struct error *ret_error);

#endif
