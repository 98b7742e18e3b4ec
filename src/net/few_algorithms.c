/* A provider that offers a part of OpenSSL's default provider, and takes its place. It implements nothing itself. */
#include "net/few_algorithms.h"

#include <openssl/core_dispatch.h>
#include <openssl/evp.h>
#include <openssl/provider.h>

#include <assert.h>
#include <string.h>

constexpr size_t OFFERED_MAX = 8; /* This many algorithms of one operation fit into its table. */

/* These are the first of the names that OpenSSL has for each algorithm. */
/* clang-format off */
static const char *const wanted[] = {
	"SHA2-256", "HMAC", "HKDF", "TLS13-KDF",             /* These hash, and derive keys. */
	"X25519", "EC", "ECDH", "ECDSA",                     /* A ClientHello must name a signature algorithm. */
	"AES-256-SIV", "AES-256-CBC", "AES-256-CTR", "CMAC", /* AES-256-SIV is built from the other three. */
	"CTR-DRBG", "AES-256-ECB", "SEED-SRC",               /* The generator of random numbers needs these. */
	"AES-128-GCM", "ChaCha20-Poly1305",                  /* TLS encrypts with these. */
};
/* clang-format on */

static OSSL_PROVIDER *full;
static EVP_KEM *volatile anchor; /* It is volatile so that leak checkers find the pointer. */
static OSSL_ALGORITHM offered[OSSL_OP__HIGHEST + 1][OFFERED_MAX + 1];

static bool is_wanted(const char *names)
{
	size_t length = strcspn(names, ":");
	for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++) {
		if (strncmp(wanted[i], names, length) == 0 && wanted[i][length] == '\0')
			return true;
	}
	return false;
}

static void choose(int operation)
{
	int no_cache;
	size_t count = 0;
	const OSSL_ALGORITHM *each = OSSL_PROVIDER_query_operation(full, operation, &no_cache);
	for (; each != nullptr && each->algorithm_names != nullptr; each++) {
		if (is_wanted(each->algorithm_names)) {
			assert(count < OFFERED_MAX);
			offered[operation][count++] = *each;
		}
	}
}

static const OSSL_ALGORITHM *query_operation(void *, int operation, int *ret_no_cache)
{
	*ret_no_cache = 0;
	return operation <= OSSL_OP__HIGHEST ? offered[operation] : nullptr;
}

static int get_capabilities(void *, const char *capability, OSSL_CALLBACK *callback, void *argument)
{
	return OSSL_PROVIDER_get_capabilities(full, capability, callback, argument);
}

static int start_provider(const OSSL_CORE_HANDLE *, const OSSL_DISPATCH *, const OSSL_DISPATCH **ret_functions,
                          void **ret_context)
{
	static const OSSL_DISPATCH functions[] = {
		{OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query_operation},
		{OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))get_capabilities},
		{0, nullptr},
	};
	for (int operation = OSSL_OP_DIGEST; operation <= OSSL_OP_SIGNATURE; operation++)
		choose(operation);
	*ret_functions = functions;
	*ret_context = OSSL_PROVIDER_get0_provider_ctx(full);
	return 1;
}

/* If a step fails, the default provider stays active, which is only slower. */
void few_algorithms_install(void)
{
	if (full != nullptr)
		return;
	OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ADD_ALL_CIPHERS |
	                            OPENSSL_INIT_NO_ADD_ALL_DIGESTS | OPENSSL_INIT_NO_LOAD_CRYPTO_STRINGS |
	                            OPENSSL_INIT_NO_ATEXIT,
	                    nullptr);
	full = OSSL_PROVIDER_load(nullptr, "default");
	/* A fetched algorithm keeps its provider's context alive after the provider is unloaded. KEMs are the fewest. */
	anchor = full != nullptr ? EVP_KEM_fetch(nullptr, "RSA", nullptr) : nullptr;
	if (anchor != nullptr && OSSL_PROVIDER_add_builtin(nullptr, "clusterd", start_provider) == 1 &&
	    OSSL_PROVIDER_load(nullptr, "clusterd") != nullptr)
		OSSL_PROVIDER_unload(full);
}
