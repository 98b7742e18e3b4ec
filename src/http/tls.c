/* Loads the certificate for HTTPS and wraps accepted connections in TLS 1.2 or later. */
#include "http/tls.h"

#include "base/memory.h"

#include <errno.h>
#include <event2/bufferevent_ssl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

struct http_tls {
	SSL_CTX *context;
};

static int load(SSL_CTX *context, const char *cert_path, const char *key_path, struct error *error)
{
	if (access(cert_path, R_OK) != 0)
		return error_set(error, ERR_INVALID, "cannot read tls-cert %s: %s", cert_path, strerror(errno));
	if (access(key_path, R_OK) != 0)
		return error_set(error, ERR_INVALID, "cannot read tls-key %s: %s", key_path, strerror(errno));
	if (SSL_CTX_use_certificate_chain_file(context, cert_path) != 1)
		return error_set(error, ERR_INVALID, "tls-cert %s is not a usable certificate in PEM format",
		                 cert_path);
	if (SSL_CTX_use_PrivateKey_file(context, key_path, SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(context) != 1)
		return error_set(error, ERR_INVALID, "tls-key %s is not the unencrypted PEM key of the certificate %s",
		                 key_path, cert_path);
	return 0;
}

int http_tls_create(const char *cert_path, const char *key_path, struct http_tls **ret_tls, struct error *error)
{
	static char no_password[] = ""; /* Without one, OpenSSL would prompt on the terminal. */
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());
	if (context == NULL)
		return error_set(error, ERR_IO, "cannot initialize TLS");
	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_default_passwd_cb_userdata(context, no_password);
	int code = load(context, cert_path, key_path, error);
	ERR_clear_error();
	if (code != 0) {
		SSL_CTX_free(context);
		return code;
	}
	*ret_tls = mem_copy(&(struct http_tls){context}, sizeof(struct http_tls));
	return 0;
}

void http_tls_destroy(struct http_tls *tls)
{
	if (tls != NULL)
		SSL_CTX_free(tls->context);
	mem_free(tls);
}

struct bufferevent *http_tls_accept(struct http_tls *tls, struct event_base *base)
{
	SSL *session = SSL_new(tls->context);
	if (session == NULL)
		return NULL;
	return bufferevent_openssl_socket_new(base, -1, session, BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
}

bool http_tls_certifies(const struct http_tls *tls, struct slice host)
{
	return host.size != 0 &&
	       X509_check_host(SSL_CTX_get0_certificate(tls->context), host.data, host.size, 0, NULL) == 1;
}
