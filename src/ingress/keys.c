/* Keys and certificates, with OpenSSL. Each node signs the certificates of local names itself, so they need no issuer. */
#include "ingress/ingress.h"

#include <openssl/core_names.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>
#include <time.h>

#define AUTHORITY_DAYS 3650
#define LOCAL_DAYS 7
#define CLOCK_SKEW_S 3600
#define COORDINATE_SIZE 32 /* of P-256, which is also what Caddy makes accounts with */

static BIO *open_text(struct slice text)
{
	return BIO_new_mem_buf(text.size != 0 ? text.data : "", (int)text.size);
}

static void take_output(BIO *take_bio, struct buffer *out)
{
	char *data;
	long size = BIO_get_mem_data(take_bio, &data);
	if (size > 0)
		buffer_append(out, data, (size_t)size);
	BIO_free(take_bio);
}

X509 *keys_certificate(struct slice text)
{
	BIO *input = open_text(text);
	X509 *certificate = PEM_read_bio_X509(input, NULL, NULL, NULL);
	BIO_free(input);
	return certificate;
}

EVP_PKEY *keys_key(struct slice text)
{
	BIO *input = open_text(text);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(input, NULL, NULL, unconst("")); /* never prompt for a password */
	BIO_free(input);
	return key;
}

size_t keys_copy_certificates(struct slice text, struct buffer *out)
{
	BIO *input = open_text(text);
	BIO *output = BIO_new(BIO_s_mem());
	size_t count = 0;
	for (X509 *one; (one = PEM_read_bio_X509(input, NULL, NULL, NULL)) != NULL; X509_free(one))
		count += PEM_write_bio_X509(output, one) == 1;
	take_output(output, out);
	BIO_free(input);
	return count;
}

void keys_append_key(EVP_PKEY *key, struct buffer *out)
{
	BIO *output = BIO_new(BIO_s_mem());
	PEM_write_bio_PrivateKey(output, key, NULL, NULL, 0, NULL, NULL);
	take_output(output, out);
}

void keys_create_account(struct buffer *out)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	keys_append_key(key, out);
	EVP_PKEY_free(key);
}

static void append_base64url(const unsigned char bytes[COORDINATE_SIZE], struct buffer *out)
{
	unsigned char text[2 * COORDINATE_SIZE];
	EVP_EncodeBlock(text, bytes, COORDINATE_SIZE);
	for (const char *c = (const char *)text; *c != '='; c++)
		buffer_append_char(out, *c == '+' ? '-' : *c == '/' ? '_' : *c);
}

/* RFC 7638 */
bool keys_append_thumbprint(struct slice account, struct buffer *out)
{
	unsigned char point[1 + 2 * COORDINATE_SIZE];
	unsigned char digest[SHA256_DIGEST_LENGTH];
	struct buffer jwk = BUFFER_EMPTY;
	size_t size = 0;
	EVP_PKEY *key = keys_key(account);
	bool found = key != NULL &&
	             EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point, &size) == 1 &&
	             size == sizeof point;
	EVP_PKEY_free(key);
	if (!found)
		return false;
	buffer_append_string(&jwk, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"");
	append_base64url(point + 1, &jwk);
	buffer_append_string(&jwk, "\",\"y\":\"");
	append_base64url(point + 1 + COORDINATE_SIZE, &jwk);
	buffer_append_string(&jwk, "\"}");
	append_base64url(SHA256((const unsigned char *)jwk.data, jwk.size, digest), out);
	buffer_finish(&jwk);
	return true;
}

static bool extend(X509 *certificate, X509 *issuer, int kind, const char *value)
{
	X509V3_CTX context;
	X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
	bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
	X509_EXTENSION_free(extension);
	return added;
}

static bool describe(X509 *made, X509 *issuer, const char *names)
{
	const char *subject = names != NULL ? "clusterd ingress" : "clusterd Local Authority";
	BIGNUM *serial = BN_new();
	bool done = BN_rand(serial, 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
	            BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(made)) != NULL;
	BN_free(serial);
	X509_set_version(made, X509_VERSION_3);
	X509_gmtime_adj(X509_getm_notBefore(made), -CLOCK_SKEW_S);
	X509_time_adj_ex(X509_getm_notAfter(made), names != NULL ? LOCAL_DAYS : AUTHORITY_DAYS, 0, NULL);
	X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_ASC, (const unsigned char *)subject, -1,
	                           -1, 0);
	X509_set_issuer_name(made, X509_get_subject_name(issuer));
	done = done && extend(made, issuer, NID_subject_key_identifier, "hash");
	if (names == NULL)
		return done && extend(made, issuer, NID_basic_constraints, "critical,CA:TRUE") &&
		       extend(made, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
	return done && extend(made, issuer, NID_authority_key_identifier, "keyid") &&
	       extend(made, issuer, NID_key_usage, "critical,digitalSignature") &&
	       extend(made, issuer, NID_ext_key_usage, "serverAuth") &&
	       extend(made, issuer, NID_subject_alt_name, names);
}

bool keys_sign(struct slice authority, const char *names, struct buffer *out)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *made = X509_new();
	X509 *issuer = keys_certificate(authority);
	EVP_PKEY *signer = keys_key(authority);
	bool done = (names == NULL || (issuer != NULL && signer != NULL)) && X509_set_pubkey(made, key) == 1 &&
	            describe(made, names != NULL ? issuer : made, names) &&
	            X509_sign(made, names != NULL ? signer : key, EVP_sha256()) > 0;
	if (done) {
		BIO *output = BIO_new(BIO_s_mem());
		PEM_write_bio_X509(output, made);
		take_output(output, out);
		keys_append_key(key, out);
	}
	EVP_PKEY_free(signer);
	X509_free(issuer);
	X509_free(made);
	EVP_PKEY_free(key);
	return done;
}

static msec time_of(const ASN1_TIME *time)
{
	struct tm parts = {0};
	ASN1_TIME_to_tm(time, &parts);
	return (msec)timegm(&parts) * 1000;
}

msec keys_time_left(struct slice text, int part)
{
	X509 *certificate = keys_certificate(text);
	if (certificate == NULL)
		return 0;
	msec end = time_of(X509_get0_notAfter(certificate));
	msec life = end - time_of(X509_get0_notBefore(certificate));
	X509_free(certificate);
	return part != 0 ? end - life / part : end;
}
