/* Two ends of a TLS connection in memory, and ends that are configured differently with OpenSSL itself. */
#include "net/tls.h"

#include <openssl/ssl.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const unsigned char right_key[TLS_KEY_SIZE] = "a key that both sides have";
static const unsigned char wrong_key[TLS_KEY_SIZE] = "another key";

struct end {
	struct tls *tls;
	struct outbox outbox;
	struct buffer input;
	struct error error;
};

static bool find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE])
{
	(void)context;
	memcpy(ret_key, right_key, TLS_KEY_SIZE);
	return slice_equal(identity, SLICE("kn\0own"));
}

static void end_init(struct end *end, struct tls *take_tls)
{
	*end = (struct end){.tls = take_tls};
	outbox_init(&end->outbox);
}

static void end_finish(struct end *end)
{
	tls_destroy(end->tls);
	outbox_finish(&end->outbox);
	buffer_finish(&end->input);
}

static struct buffer take_output(struct end *end)
{
	struct buffer bytes = BUFFER_EMPTY;
	char spare[1000];
	while (tls_has_output(end->tls, &end->outbox)) {
		struct outbox *wire = tls_output(end->tls, &end->outbox);
		struct slice part = outbox_front(wire, spare, sizeof spare);
		buffer_append_slice(&bytes, part);
		outbox_consume(wire, part.size);
	}
	return bytes;
}

static int give(struct end *end, struct slice bytes)
{
	return tls_receive(end->tls, bytes, &end->input, &end->error);
}

/* Delivers the output of `from` in pieces of `step` bytes. */
static int pass(struct end *from, struct end *to, size_t step)
{
	struct buffer bytes = take_output(from);
	int code = 0;
	for (size_t at = 0; at < bytes.size && code == 0; at += step)
		code = give(to, (struct slice){bytes.data + at, bytes.size - at < step ? bytes.size - at : step});
	buffer_finish(&bytes);
	return code;
}

static void connect_ends(struct end *client, struct end *server, size_t step)
{
	end_init(client, tls_client_create(SLICE("kn\0own"), right_key));
	end_init(server, tls_server_create(find_key, NULL));
	assert_int_equal(pass(client, server, step), 0);
	assert_false(tls_is_established(server->tls));
	assert_int_equal(pass(server, client, step), 0);
	assert_int_equal(pass(client, server, step), 0);
	assert_true(tls_is_established(client->tls) && tls_is_established(server->tls));
	assert_true(slice_equal(tls_identity(server->tls), SLICE("kn\0own")));
	assert_false(tls_has_output(server->tls, &server->outbox)); /* no ticket */
}

static void data_arrives_in_pieces_of_any_size(void **state)
{
	static const size_t steps[] = {1, 7, 1 << 20};
	(void)state;
	for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
		struct end client;
		struct end server;
		struct buffer sent = BUFFER_EMPTY;
		connect_ends(&client, &server, steps[i]);
		for (int line = 0; line < (steps[i] == 1 ? 3000 : 60000); line++)
			buffer_format(&sent, "line %d\n", line);
		outbox_append(&server.outbox, sent.data, 10);
		outbox_append(&server.outbox, sent.data + 10, sent.size - 10);
		assert_int_equal(pass(&server, &client, steps[i]), 0);
		assert_true(slice_equal(buffer_slice(&client.input), buffer_slice(&sent)));
		buffer_finish(&sent);
		end_finish(&client);
		end_finish(&server);
	}
}

static void small_writes_share_full_records(void **state)
{
	struct end client;
	struct end server;
	(void)state;
	connect_ends(&client, &server, 4096);
	for (int i = 0; i < 4096; i++)
		outbox_append(&client.outbox, "secret, ", 8);
	struct buffer bytes = take_output(&client);
	assert_int_equal(bytes.size, 2 * (5 + 16384 + 1 + 16));
	assert_null(memmem(bytes.data, bytes.size, "secret", 6));
	buffer_finish(&bytes);
	end_finish(&client);
	end_finish(&server);
}

static void expect_denied(struct slice identity, const unsigned char key[TLS_KEY_SIZE])
{
	struct end client;
	struct end server;
	end_init(&client, tls_client_create(identity, key));
	end_init(&server, tls_server_create(find_key, NULL));
	outbox_append(&client.outbox, "early", 5);
	assert_int_equal(pass(&client, &server, 4096), ERR_DENIED);
	assert_int_equal(pass(&server, &client, 4096), ERR_DENIED);
	assert_false(tls_is_established(client.tls) || tls_is_established(server.tls));
	assert_int_equal(client.outbox.size, 5);
	end_finish(&client);
	end_finish(&server);
}

static void wrong_keys_and_identities_are_denied(void **state)
{
	(void)state;
	expect_denied(SLICE("kn\0own"), wrong_key);
	expect_denied(SLICE("unknown"), right_key);
}

static void altered_and_replayed_records_are_rejected(void **state)
{
	(void)state;
	for (int replay = 0; replay < 2; replay++) {
		struct end client;
		struct end server;
		connect_ends(&client, &server, 4096);
		outbox_append(&client.outbox, "once", 4);
		struct buffer bytes = take_output(&client);
		if (replay)
			assert_int_equal(give(&server, buffer_slice(&bytes)), 0);
		else
			bytes.data[6] ^= 1;
		assert_int_equal(give(&server, buffer_slice(&bytes)), ERR_CORRUPT);
		assert_int_equal(server.input.size, replay ? 4 : 0);
		assert_int_equal(pass(&server, &client, 4096), ERR_CLOSED);
		buffer_finish(&bytes);
		end_finish(&client);
		end_finish(&server);
	}
}

static void a_plain_reply_is_recognized(void **state)
{
	/* A frame whose checksum happens to look like the start of a TLS record. */
	const struct slice frame = SLICE("\x16\x03\x03\x00\x02\x00\x00\x00");
	struct end client;
	(void)state;
	end_init(&client, tls_client_create(SLICE("kn\0own"), right_key));
	struct buffer hello = take_output(&client);
	assert_true(tls_detect(buffer_slice(&hello)) && tls_has_record(buffer_slice(&hello)));
	assert_false(tls_has_record((struct slice){hello.data, hello.size - 1}));
	assert_int_equal(give(&client, frame), ERR_VERSION);
	buffer_finish(&hello);
	end_finish(&client);
}

/* An ordinary TLS server with a self-signed certificate, which ignores the pre-shared key. */
static SSL *certificate_server(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *certificate = X509_new();
	X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
	X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
	X509_set_pubkey(certificate, key);
	assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
	assert_int_equal(SSL_CTX_use_cert_and_key(context, certificate, key, NULL, 1), 1);
	SSL *ssl = SSL_new(context);
	SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	X509_free(certificate);
	EVP_PKEY_free(key);
	SSL_CTX_free(context);
	return ssl;
}

static void a_server_with_a_certificate_is_rejected(void **state)
{
	struct end client;
	char reply[4096];
	SSL *server = certificate_server();
	(void)state;
	end_init(&client, tls_client_create(SLICE("kn\0own"), right_key));
	outbox_append(&client.outbox, "request", 7);
	struct buffer hello = take_output(&client);
	BIO_write(SSL_get_rbio(server), hello.data, (int)hello.size);
	assert_int_equal(SSL_get_error(server, SSL_accept(server)), SSL_ERROR_WANT_READ);
	int size = BIO_read(SSL_get_wbio(server), reply, sizeof reply);
	assert_true(size > 0);
	assert_int_equal(give(&client, (struct slice){reply, (size_t)size}), ERR_INVALID);
	tls_output(client.tls, &client.outbox);
	assert_int_equal(client.outbox.size, 7);
	buffer_finish(&hello);
	end_finish(&client);
	SSL_free(server);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(data_arrives_in_pieces_of_any_size),
		cmocka_unit_test(small_writes_share_full_records),
		cmocka_unit_test(wrong_keys_and_identities_are_denied),
		cmocka_unit_test(altered_and_replayed_records_are_rejected),
		cmocka_unit_test(a_plain_reply_is_recognized),
		cmocka_unit_test(a_server_with_a_certificate_is_rejected),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
