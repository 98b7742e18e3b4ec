/* Arbitrary bytes as the start of a TLS connection, for a server and for a client, in pieces whose size the first byte
 * gives. A recording cannot complete a handshake, so no input may yield a connection or plain text. */
#include "net/tls.h"
#include "wire/connection.h"
#include "wire/crypto/peer_key.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const unsigned char key[TLS_KEY_SIZE] = "a key for fuzzing";

static bool find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE])
{
	(void)context;
	assert(identity.size > 0 && identity.size <= TLS_IDENTITY_MAX);
	memcpy(ret_key, key, TLS_KEY_SIZE);
	return peer_key_id(identity) != 0;
}

static void feed(struct tls *take_tls, struct slice input, size_t step)
{
	struct buffer plain = BUFFER_EMPTY;
	struct error error = {0};
	int code = 0;
	for (size_t at = 0; at < input.size && code == 0; at += step) {
		struct slice piece = {input.data + at, input.size - at < step ? input.size - at : step};
		code = tls_receive(take_tls, piece, &plain, &error);
	}
	assert(!tls_is_established(take_tls) && plain.size == 0);
	assert(code == 0 || error.text[0] != '\0');
	buffer_finish(&plain);
	tls_destroy(take_tls);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct frame_header header;
	if (size == 0)
		return 0;
	struct slice input = {(const char *)data + 1, size - 1};
	if (input.size >= TLS_DETECT_SIZE && tls_detect(input)) {
		assert(frame_parse_header(input, &header, NULL) <= 0);
		tls_has_record(input);
	}
	feed(tls_server_create(find_key, NULL), input, (size_t)data[0] + 1);
	feed(tls_client_create(SLICE("peer12345678"), key), input, (size_t)data[0] + 1);
	return 0;
}
