/* Loads the certificate for HTTPS and wraps accepted connections in TLS 1.2 or later. The certificate is loaded again
 * when one of its files changes. Open connections keep the one that they started with. */
#include "http/tls.h"

#include "base/memory.h"
#include "os/log.h"

#include <errno.h>
#include <event2/bufferevent_ssl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK_MS 1000

struct http_tls {
	struct loop *loop;
	struct loop_timer *timer;
	SSL_CTX *context;
	const char *cert_path;
	const char *key_path;
	struct stat cert_status; /* at the last check */
	struct stat key_status;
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

/* On failure, the previous certificate stays in use. */
static int replace_context(struct http_tls *tls, struct error *error)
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
	int code = load(context, tls->cert_path, tls->key_path, error);
	ERR_clear_error();
	if (code != 0) {
		SSL_CTX_free(context);
		return code;
	}
	SSL_CTX_free(tls->context);
	tls->context = context;
	return 0;
}

void http_tls_reload(struct http_tls *tls)
{
	struct error error;
	if (replace_context(tls, &error) == 0)
		log_write(LOG_INFO, "http", "reloaded the certificate %s", tls->cert_path);
	else
		log_write(LOG_ERROR, "http", "%s; the previous certificate stays in use", error.text);
}

/* Follows symbolic links, which is how Kubernetes and certbot replace a certificate. */
static bool has_changed(const char *path, struct stat *last)
{
	struct stat now;
	if (stat(path, &now) != 0)
		now = (struct stat){0};
	bool changed = now.st_ino != last->st_ino || now.st_size != last->st_size ||
	               now.st_ctim.tv_sec != last->st_ctim.tv_sec || now.st_ctim.tv_nsec != last->st_ctim.tv_nsec;
	*last = now;
	return changed;
}

static bool check_files(struct http_tls *tls)
{
	bool cert_changed = has_changed(tls->cert_path, &tls->cert_status);
	bool key_changed = has_changed(tls->key_path, &tls->key_status);
	loop_timer_set(tls->timer, loop_now(tls->loop) + CHECK_MS);
	return cert_changed || key_changed;
}

static void on_timer(void *context)
{
	if (check_files(context))
		http_tls_reload(context);
}

int http_tls_create(struct loop *loop, const char *cert_path, const char *key_path, struct http_tls **ret_tls,
                    struct error *error)
{
	struct http_tls *tls = mem_zero(sizeof *tls);
	*tls = (struct http_tls){.loop = loop, .cert_path = cert_path, .key_path = key_path};
	tls->timer = loop_timer_create(loop, on_timer, tls);
	check_files(tls);
	int code = replace_context(tls, error);
	if (code == 0)
		*ret_tls = tls;
	else
		http_tls_destroy(tls);
	return code;
}

void http_tls_destroy(struct http_tls *tls)
{
	if (tls == NULL)
		return;
	loop_timer_destroy(tls->timer);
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

bool http_tls_expires(const struct http_tls *tls)
{
	const X509 *certificate = SSL_CTX_get0_certificate(tls->context);
	int days[2] = {0};
	int seconds[2] = {0};
	ASN1_TIME_diff(&days[0], &seconds[0], NULL, X509_get0_notAfter(certificate));
	ASN1_TIME_diff(&days[1], &seconds[1], X509_get0_notBefore(certificate), X509_get0_notAfter(certificate));
	int64_t left = days[0] * INT64_C(86400) + seconds[0];
	int64_t life = days[1] * INT64_C(86400) + seconds[1];
	return 6 * left < life && left < INT64_C(30) * 86400;
}
