/* The bearer token of a browser: "ui.IDENTITY.EXPIRY.PROOF". It names the credential that asked for the login and is
 * signed with that credential's key, so every node can verify it. The cluster stores only the logins that have
 * ended early; see node/api/tokens.c. */
#ifndef CLUSTERD_WIRE_LOGIN_TOKEN_H
#define CLUSTERD_WIRE_LOGIN_TOKEN_H

#include "base/time.h"
#include "wire/crypto/token.h"

#define LOGIN_TOKEN_PREFIX "ui."
#define LOGIN_TOKEN_SIZE 128
#define LOGIN_MS (12 * 3600 * 1000LL)

void login_token_make(const struct token_key *key, msec expires, char ret_token[LOGIN_TOKEN_SIZE]);
/* Reads the identity, without verifying it. Returns false if the text is not a login token. */
bool login_token_identity(const char *token, unsigned char ret_identity[TOKEN_IDENTITY_SIZE]);
/* Returns the expiry time, or 0 if login_token_make did not make the token from this key. */
msec login_token_verify(const struct token_key *key, const char *token);

#endif
