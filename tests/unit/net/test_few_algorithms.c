/* What a process can and cannot do after it has restricted OpenSSL. */
#include "net/few_algorithms.h"

#include "net/tls.h"
#include "wire/crypto/cipher.h"

#include <openssl/evp.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const unsigned char key[CIPHER_KEY_SIZE] = "a key that both sides have";

static void other_algorithms_are_gone(void **)
{
	assert_null(EVP_MD_fetch(nullptr, "SHA1", nullptr));
	assert_null(EVP_CIPHER_fetch(nullptr, "AES-192-CBC", nullptr));
	assert_null(EVP_KEYMGMT_fetch(nullptr, "RSA", nullptr));
}

static bool find_key(void *, struct slice, unsigned char ret_key[TLS_KEY_SIZE])
{
	memcpy(ret_key, key, TLS_KEY_SIZE);
	return true;
}

static void pass(struct tls *from, struct tls *to)
{
	char bytes[4096];
	struct outbox nothing;
	struct buffer plain = BUFFER_EMPTY;
	outbox_init(&nothing);
	struct outbox *output = tls_output(from, &nothing);
	struct slice sent = outbox_front(output, bytes, sizeof bytes);
	assert_int_equal(tls_receive(to, sent, &plain, nullptr), 0);
	outbox_consume(output, sent.size);
	outbox_finish(&nothing);
	buffer_finish(&plain);
}

static void a_handshake_completes(void **)
{
	struct tls *client = tls_client_create(SLICE("known"), key);
	struct tls *server = tls_server_create(find_key, nullptr);
	pass(client, server);
	pass(server, client);
	pass(client, server);
	assert_true(tls_is_established(client) && tls_is_established(server));
	tls_destroy(client);
	tls_destroy(server);
}

static void a_value_is_encrypted_and_decrypted(void **)
{
	struct buffer sealed = BUFFER_EMPTY;
	struct buffer opened = BUFFER_EMPTY;
	cipher_encrypt(key, SLICE("name"), SLICE("value"), &sealed);
	assert_true(cipher_decrypt(key, SLICE("name"), buffer_slice(&sealed), &opened));
	assert_string_equal(buffer_string(&opened), "value");
	buffer_finish(&sealed);
	buffer_finish(&opened);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(other_algorithms_are_gone),
		cmocka_unit_test(a_handshake_completes),
		cmocka_unit_test(a_value_is_encrypted_and_decrypted),
	};
	few_algorithms_install();
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
