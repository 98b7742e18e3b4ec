/* The contents of a secret file. Whatever is accepted must come back the same after it was written. */
#include "wire/crypto/keyring.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct keyring keyring;
	struct keyring again;
	struct buffer text = BUFFER_EMPTY;
	struct error error = {0};
	if (keyring_parse((struct slice){(const char *)data, size}, &keyring, &error) != 0) {
		assert(keyring.count == 0 && error.text[0] != '\0');
		return 0;
	}
	keyring_format(&keyring, &text);
	int code = keyring_parse(buffer_slice(&text), &again, &error);
	assert(code == 0 && again.count == keyring.count);
	for (size_t i = 0; i < keyring.count; i++)
		assert(slice_equal(buffer_slice(&keyring.keys[i].text), buffer_slice(&again.keys[i].text)));
	keyring_finish(&keyring);
	keyring_finish(&again);
	buffer_finish(&text);
	return 0;
}
