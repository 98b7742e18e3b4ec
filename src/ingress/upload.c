/* Checks and stores a certificate that the user has obtained elsewhere. */
#include "ingress/ingress.h"
#include "os/clock.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/x509v3.h>

static void lower(struct buffer *text)
{
	for (size_t i = 0; i < text->size; i++)
		text->data[i] = (char)tolower((unsigned char)text->data[i]);
}

static bool key_has(const EVP_PKEY *key, const char *parameter, const char *value)
{
	char text[64];
	return EVP_PKEY_get_utf8_string_param(key, parameter, text, sizeof text, NULL) == 1 && strcmp(text, value) == 0;
}

/* These are the keys that Go's TLS, and so Caddy, can serve. */
static bool is_servable(const EVP_PKEY *key)
{
	int type = EVP_PKEY_get_base_id(key);
	if (type != EVP_PKEY_EC)
		return type == EVP_PKEY_ED25519 || (type == EVP_PKEY_RSA && EVP_PKEY_get_bits(key) >= 1024);
	return key_has(key, "encoding", "named_curve") && !key_has(key, "point-format", "compressed") &&
	       (key_has(key, "group", "prime256v1") || key_has(key, "group", "secp384r1") ||
	        key_has(key, "group", "secp521r1"));
}

/* Caddy refuses a file that has anything but the chain and one key. */
int upload_read(const char *const *paths, int count, struct buffer *out, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	int code = 0;
	for (int i = 0; i < count && code == 0; i++) {
		if (!ingress_read_file(paths[i], "", &text))
			code = error_set(error, ERR_IO, "cannot read %s: %s", paths[i], strerror(errno));
		buffer_append_char(&text, '\n');
	}
	X509 *certificate = keys_certificate(buffer_slice(&text));
	EVP_PKEY *key = keys_key(buffer_slice(&text));
	if (code == 0 && (certificate == NULL || key == NULL))
		code = error_set(error, ERR_INVALID, "the files have no %s in PEM format",
		                 certificate == NULL ? "certificate" : "unencrypted private key");
	else if (code == 0 && X509_check_private_key(certificate, key) != 1)
		code = error_set(error, ERR_INVALID, "the key does not belong to the first certificate");
	else if (code == 0 && !(is_servable(key) && is_servable(X509_get0_pubkey(certificate))))
		code = error_set(error, ERR_INVALID,
		                 "Caddy cannot serve this key; use RSA (not RSA-PSS) of at least 1024 bits, Ed25519, "
		                 "or ECDSA with the named curve P-256, P-384 or P-521");
	else if (code == 0 && (keys_time_left(buffer_slice(&text), 0) < wall_ms() ||
	                       keys_time_left(buffer_slice(&text), 1) > wall_ms()))
		code = error_set(error, ERR_INVALID, "the certificate has expired, or is not valid yet");
	if (code == 0 && keys_copy_certificates(buffer_slice(&text), out) > 0)
		keys_append_key(key, out);
	EVP_PKEY_free(key);
	X509_free(certificate);
	buffer_finish(&text);
	return code;
}

int upload_store(struct ingress_node *node, struct slice pair, FILE *stored)
{
	struct buffer name = BUFFER_EMPTY;
	X509 *certificate = keys_certificate(pair);
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
	int code = 0;
	for (int i = 0; i < sk_GENERAL_NAME_num(names) && code == 0; i++) {
		const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);
		if (one->type != GEN_DNS || ASN1_STRING_length(one->d.dNSName) == 0)
			continue;
		buffer_clear(&name);
		buffer_append(&name, ASN1_STRING_get0_data(one->d.dNSName), (size_t)ASN1_STRING_length(one->d.dNSName));
		lower(&name);
		code = secret_store(node, UPLOADED, buffer_string(&name), pair);
		if (code == 0)
			fprintf(stored, "%s\n", buffer_string(&name));
	}
	if (name.size == 0)
		code = error_set(node->error, ERR_INVALID,
		                 "the certificate has no DNS name among its alternative names");
	GENERAL_NAMES_free(names);
	X509_free(certificate);
	buffer_finish(&name);
	return code;
}
