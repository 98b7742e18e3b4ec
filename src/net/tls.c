/* Runs OpenSSL's TLS over a BIO that reads from the caller's bytes and writes to an outbox. One SSL_CTX serves the
 * whole process. It is created on first use, because that takes milliseconds and local clients never need it. */
#include "net/tls.h"

#include "base/memory.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <assert.h>
#include <pthread.h>
#include <string.h>

#define RECORD_SIZE SSL3_RT_MAX_PLAIN_LENGTH
#define ENCRYPT_AHEAD (256u << 10) /* encrypted bytes that may wait for the socket */
#define RECORDS_PER_KEY (1u << 23) /* RFC 8446, section 5.5, allows 2^24.5 with AES-GCM */

struct tls {
	SSL *ssl;              /* NULL if OpenSSL could not be set up */
	struct slice received; /* during tls_receive: what OpenSSL has not read yet */
	struct outbox output;
	tls_find_key *find;
	void *context;
	uint32_t records; /* sent since the last key update */
	bool established;
	bool has_key;
	bool failed;
	size_t first_size;
	size_t identity_size;
	char first[TLS_DETECT_SIZE];
	unsigned char identity[TLS_IDENTITY_MAX];
	unsigned char key[TLS_KEY_SIZE]; /* of a client */
};

static pthread_once_t shared_once = PTHREAD_ONCE_INIT;
static SSL_CTX *shared_context;
static BIO_METHOD *shared_method;

bool tls_detect(struct slice first)
{
	assert(first.size >= TLS_DETECT_SIZE);
	return (first.data[0] == SSL3_RT_HANDSHAKE || first.data[0] == SSL3_RT_ALERT) &&
	       first.data[1] == SSL3_VERSION_MAJOR && first.data[5] != 0;
}

bool tls_has_record(struct slice first)
{
	size_t size = (size_t)(unsigned char)first.data[3] << 8 | (unsigned char)first.data[4];
	return size > RECORD_SIZE || first.size >= SSL3_RT_HEADER_LENGTH + size;
}

/* --- callbacks from OpenSSL --------------------------------------------------------------------------------------- */

static int bio_read(BIO *bio, char *data, size_t size, size_t *ret_size)
{
	struct tls *tls = BIO_get_data(bio);
	BIO_clear_retry_flags(bio);
	*ret_size = size < tls->received.size ? size : tls->received.size;
	if (*ret_size == 0) {
		BIO_set_retry_read(bio);
		return 0;
	}
	memcpy(data, tls->received.data, *ret_size);
	tls->received.data += *ret_size;
	tls->received.size -= *ret_size;
	return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *ret_size)
{
	struct tls *tls = BIO_get_data(bio);
	outbox_append(&tls->output, data, size);
	*ret_size = size;
	return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
	(void)bio;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH;
}

static SSL_SESSION *session_of_key(SSL *ssl, const unsigned char key[TLS_KEY_SIZE])
{
	static const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
	const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
	SSL_SESSION *session = SSL_SESSION_new();
	if (session != NULL && cipher != NULL && SSL_SESSION_set1_master_key(session, key, TLS_KEY_SIZE) == 1 &&
	    SSL_SESSION_set_cipher(session, cipher) == 1 &&
	    SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1)
		return session;
	SSL_SESSION_free(session);
	return NULL;
}

static int use_session(SSL *ssl, const EVP_MD *digest, const unsigned char **ret_identity, size_t *ret_size,
                       SSL_SESSION **ret_session)
{
	struct tls *tls = SSL_get_app_data(ssl);
	(void)digest; /* both cipher suites use SHA-256 */
	*ret_identity = tls->identity;
	*ret_size = tls->identity_size;
	*ret_session = session_of_key(ssl, tls->key);
	return *ret_session != NULL;
}

/* An unknown identity ends the handshake, so the identity that is stored is always the one whose key is in use. */
static int find_session(SSL *ssl, const unsigned char *identity, size_t size, SSL_SESSION **ret_session)
{
	struct tls *tls = SSL_get_app_data(ssl);
	unsigned char key[TLS_KEY_SIZE];
	*ret_session = NULL;
	if (size == 0 || size > TLS_IDENTITY_MAX)
		return 0;
	memcpy(tls->identity, identity, size);
	tls->identity_size = size;
	tls->has_key = tls->find(tls->context, tls_identity(tls), key);
	if (tls->has_key)
		*ret_session = session_of_key(ssl, key);
	OPENSSL_cleanse(key, sizeof key);
	return *ret_session != NULL;
}

static int reject_certificate(X509_STORE_CTX *store, void *context)
{
	(void)context;
	X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
	return 0;
}

/* --- creating and destroying -------------------------------------------------------------------------------------- */

/* Sets everything that matters explicitly, because the system's OpenSSL configuration supplies the defaults. */
static bool configure(SSL_CTX *context)
{
	SSL_CTX_clear_options(context, SSL_OP_ALLOW_NO_DHE_KEX | SSL_OP_ENABLE_MIDDLEBOX_COMPAT);
	SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_cert_verify_callback(context, reject_certificate, NULL);
	return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
	       SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) == 1 &&
	       SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") == 1 &&
	       SSL_CTX_set1_groups_list(context, "X25519:P-256") == 1 && SSL_CTX_set_num_tickets(context, 0) == 1 &&
	       SSL_CTX_set_max_early_data(context, 0) == 1 && SSL_CTX_set_recv_max_early_data(context, 0) == 1;
}

static void destroy_shared(void)
{
	SSL_CTX_free(shared_context);
	BIO_meth_free(shared_method);
	shared_context = NULL;
}

static void create_shared(void)
{
	shared_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "clusterd");
	if (shared_method == NULL)
		return;
	BIO_meth_set_read_ex(shared_method, bio_read);
	BIO_meth_set_write_ex(shared_method, bio_write);
	BIO_meth_set_ctrl(shared_method, bio_control);
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	if (context != NULL && configure(context))
		shared_context = context;
	else
		SSL_CTX_free(context);
	OPENSSL_atexit(destroy_shared);
}

static struct tls *create(void)
{
	struct tls *tls = mem_zero(sizeof *tls);
	outbox_init(&tls->output);
	pthread_once(&shared_once, create_shared);
	BIO *bio = shared_context != NULL ? BIO_new(shared_method) : NULL;
	tls->ssl = bio != NULL ? SSL_new(shared_context) : NULL;
	if (tls->ssl == NULL) {
		BIO_free(bio);
		return tls;
	}
	BIO_set_data(bio, tls);
	BIO_set_init(bio, 1);
	SSL_set_bio(tls->ssl, bio, bio);
	SSL_set_app_data(tls->ssl, tls);
	return tls;
}

struct tls *tls_client_create(struct slice identity, const unsigned char key[TLS_KEY_SIZE])
{
	assert(identity.size > 0 && identity.size <= TLS_IDENTITY_MAX);
	struct tls *tls = create();
	memcpy(tls->identity, identity.data, identity.size);
	tls->identity_size = identity.size;
	memcpy(tls->key, key, TLS_KEY_SIZE);
	tls->has_key = true;
	if (tls->ssl == NULL)
		return tls;
	SSL_set_verify(tls->ssl, SSL_VERIFY_PEER, NULL);
	SSL_set_psk_use_session_callback(tls->ssl, use_session);
	SSL_set_connect_state(tls->ssl);
	SSL_do_handshake(tls->ssl); /* queues the ClientHello; tls_receive reports a failure */
	ERR_clear_error();
	return tls;
}

struct tls *tls_server_create(tls_find_key *find, void *context)
{
	struct tls *tls = create();
	tls->find = find;
	tls->context = context;
	if (tls->ssl == NULL)
		return tls;
	SSL_set_psk_find_session_callback(tls->ssl, find_session);
	SSL_set_accept_state(tls->ssl);
	return tls;
}

void tls_destroy(struct tls *tls)
{
	if (tls == NULL)
		return;
	SSL_free(tls->ssl);
	outbox_finish(&tls->output);
	OPENSSL_cleanse(tls->key, sizeof tls->key);
	mem_free(tls);
}

/* --- receiving ---------------------------------------------------------------------------------------------------- */

/* Returns 0 if OpenSSL only needs more input. */
static int check_result(const struct tls *tls, int result, struct error *error)
{
	int kind = SSL_get_error(tls->ssl, result);
	if (kind == SSL_ERROR_WANT_READ)
		return 0;
	if (kind == SSL_ERROR_ZERO_RETURN)
		return error_set(error, ERR_CLOSED, "the peer has closed the connection");
	int reason = ERR_GET_REASON(ERR_peek_error());
	const char *text = ERR_reason_error_string(ERR_peek_error());
	bool is_alert = reason >= SSL_AD_REASON_OFFSET;
	if (text == NULL)
		text = "unknown error";
	if (tls->established && is_alert)
		return error_set(error, ERR_CLOSED, "the peer ended the TLS connection: %s", text);
	if (tls->established)
		return error_set(error, ERR_CORRUPT, "received an invalid TLS record: %s", text);
	bool unknown_identity = tls->identity_size != 0 && !tls->has_key;
	if (unknown_identity || reason == SSL_R_BINDER_DOES_NOT_VERIFY || (is_alert && tls->find == NULL))
		return error_set(error, ERR_DENIED, "authentication failed: the two sides have different keys");
	return error_set(error, ERR_INVALID, "the TLS handshake failed: %s", text);
}

static int handshake(struct tls *tls, struct error *error)
{
	int result = SSL_do_handshake(tls->ssl);
	if (result != 1)
		return check_result(tls, result, error);
	if (SSL_session_reused(tls->ssl) != 1)
		return error_set(error, ERR_INVALID, "the TLS handshake failed: the pre-shared key was not used");
	tls->established = true;
	return 0;
}

static int decrypt(struct tls *tls, struct buffer *plain, struct error *error)
{
	while (tls->received.size != 0) {
		size_t size = 0;
		int result = SSL_read_ex(tls->ssl, buffer_reserve(plain, RECORD_SIZE), RECORD_SIZE, &size);
		int code = result == 1 ? 0 : check_result(tls, result, error);
		if (code != 0)
			return code;
		plain->size += size;
	}
	return 0;
}

static int receive(struct tls *tls, struct buffer *plain, struct error *error)
{
	if (tls->ssl == NULL)
		return error_set(error, ERR_INVALID, "cannot set up TLS 1.3; check the OpenSSL configuration");
	if (tls->failed)
		return error_set(error, ERR_CLOSED, "the TLS connection has failed");
	if (ERR_peek_error() != 0) /* Clearing an empty queue is slow. */
		ERR_clear_error();
	int code = tls->established ? 0 : handshake(tls, error);
	return code == 0 && tls->established ? decrypt(tls, plain, error) : code;
}

/* Holds back the first bytes until there are enough of them to tell whether they are TLS. */
static int receive_first(struct tls *tls, struct slice *received, struct buffer *plain, struct error *error)
{
	for (; tls->first_size < TLS_DETECT_SIZE && received->size != 0; received->size--)
		tls->first[tls->first_size++] = *received->data++;
	if (tls->first_size < TLS_DETECT_SIZE)
		return 0;
	tls->received = (struct slice){tls->first, tls->first_size};
	if (!tls_detect(tls->received))
		return error_set(error, ERR_VERSION, "the other side does not use TLS");
	return receive(tls, plain, error);
}

int tls_receive(struct tls *tls, struct slice received, struct buffer *plain, struct error *error)
{
	int code = tls->first_size < TLS_DETECT_SIZE ? receive_first(tls, &received, plain, error) : 0;
	if (code == 0 && received.size != 0) {
		tls->received = received;
		code = receive(tls, plain, error);
	}
	tls->received = SLICE("");
	if (code != 0) {
		tls->failed = true;
		ERR_clear_error();
	}
	return code;
}

/* --- sending ------------------------------------------------------------------------------------------------------ */

static size_t encrypt_slice(struct tls *tls, struct slice record)
{
	size_t size = 0;
	if (++tls->records == RECORDS_PER_KEY) {
		tls->records = 0;
		SSL_key_update(tls->ssl, SSL_KEY_UPDATE_NOT_REQUESTED);
	}
	/* The BIO accepts everything, so only an internal error is possible. OpenSSL then queues a fatal alert. */
	if (SSL_write_ex(tls->ssl, record.data, record.size, &size) != 1) {
		tls->failed = true;
		ERR_clear_error();
	}
	return size;
}

static void encrypt_record(struct tls *tls, struct outbox *plain)
{
	char gathered[RECORD_SIZE];
	outbox_consume(plain, encrypt_slice(tls, outbox_front(plain, gathered, sizeof gathered)));
}

void tls_append(struct tls *tls, struct outbox *plain, struct slice bytes)
{
	while (tls->established && !tls->failed && plain->size + bytes.size >= RECORD_SIZE) {
		size_t size = plain->size < RECORD_SIZE ? RECORD_SIZE - plain->size : 0;
		if (plain->size == 0) {
			encrypt_slice(tls, (struct slice){bytes.data, size});
		} else {
			outbox_append(plain, bytes.data, size);
			encrypt_record(tls, plain);
		}
		bytes = (struct slice){bytes.data + size, bytes.size - size};
	}
	outbox_append(plain, bytes.data, bytes.size);
}

static bool can_encrypt(const struct tls *tls, const struct outbox *plain)
{
	return tls->established && !tls->failed && plain->size != 0;
}

struct outbox *tls_output(struct tls *tls, struct outbox *plain)
{
	if (tls == NULL)
		return plain;
	while (can_encrypt(tls, plain) && tls->output.size < ENCRYPT_AHEAD)
		encrypt_record(tls, plain);
	return &tls->output;
}

bool tls_has_output(const struct tls *tls, const struct outbox *plain)
{
	return tls == NULL ? plain->size != 0 : tls->output.size != 0 || can_encrypt(tls, plain);
}

size_t tls_queued(const struct tls *tls)
{
	return tls != NULL ? tls->output.size : 0;
}

bool tls_is_established(const struct tls *tls)
{
	return tls->established;
}

struct slice tls_identity(const struct tls *tls)
{
	return (struct slice){(const char *)tls->identity, tls->identity_size};
}
