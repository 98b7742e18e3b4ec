/* The token never leaves the process: its derived key is the pre-shared key of the TLS handshake. */
#include "client/login.h"

#include "base/memory.h"
#include "net/secret_file.h"
#include "wire/connection.h"
#include "wire/crypto/keyring.h"
#include "wire/crypto/token.h"

#include <stdlib.h>
#include <unistd.h>

void login_own_token(char ret_token[SECRET_TOKEN_SIZE])
{
	struct buffer text = BUFFER_EMPTY;
	struct secret *secret = NULL;
	char *file = secret_file_own();
	ret_token[0] = '\0';
	if (file != NULL && secret_file_read(file, &text, NULL) == 0 &&
	    keyring_secret(buffer_slice(&text), &secret, NULL) == 0)
		secret_token(secret, ret_token);
	secret_destroy(secret);
	secret_file_forget(&text);
	mem_free(file);
}

struct tls *login_start_tls(const char *token)
{
	struct token_key key;
	struct slice identity = {(const char *)key.identity, sizeof key.identity};
	if (token[0] != '\0') {
		token_derive(slice_of(token), &key);
	} else {
		identity = SLICE("none");
		/* With a known key, anyone could pose as a node. */
		if (getentropy(key.key, sizeof key.key) != 0)
			abort();
	}
	struct tls *tls = tls_client_create(identity, key.key);
	explicit_bzero(&key, sizeof key);
	return tls;
}

void login_explain(bool has_token, struct error *error)
{
	if (error->code == ERR_DENIED) {
		error_set(error, ERR_DENIED, has_token ? CONNECTION_WRONG_TOKEN : CONNECTION_NO_TOKEN);
		error->reason = has_token ? REASON_WRONG_TOKEN : REASON_NO_TOKEN;
	} else if (error->code == ERR_VERSION) {
		error_set(error, ERR_CLOSED, "the reply is not from a clusterd node; check the address and the port");
		error->reason = REASON_NOT_A_NODE;
	} else {
		error->code = ERR_CLOSED;
	}
}

void login_refused(const char *address, const struct error *refusal, bool own, struct error *ret_error)
{
	enum error_reason reason = refusal->reason;
	char *file = own ? secret_file_own() : NULL;
	error_set(ret_error, ERR_DENIED, "the node at %s refused the connection: %s%s%s", address, refusal->text,
	          file != NULL ? "; the default token is derived from " : "", file != NULL ? file : "");
	ret_error->reason = reason == REASON_WRONG_TOKEN && file != NULL ? REASON_NO_TOKEN : reason;
	mem_free(file);
}
