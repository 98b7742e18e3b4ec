/* Linked only into the self-contained programs. A static program that loads a library of another distribution crashes,
 * so this file stops glibc, OpenSSL and SQLite from trying. */
#include "net/self_contained.h"

#include <nss.h>
#include <openssl/crypto.h>

const char self_contained_marker = 1;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's --wrap prescribes the name. */
void *__wrap_dlopen(const char *path, int flags);

void *__wrap_dlopen(const char *path, int flags)
{
	(void)path;
	(void)flags;
	return NULL;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* glibc has the sources "files" and "dns" built in; any other in /etc/nsswitch.conf is a library. The machine's
 * openssl.cnf is meant for the machine's OpenSSL, and may require its providers. */
__attribute__((constructor)) static void use_only_built_in_code(void)
{
	__nss_configure_lookup("passwd", "files");
	__nss_configure_lookup("group", "files");
	__nss_configure_lookup("initgroups", "files");
	__nss_configure_lookup("services", "files");
	__nss_configure_lookup("protocols", "files");
	__nss_configure_lookup("hosts", "files dns");
	OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
