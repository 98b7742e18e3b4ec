/* Restricts OpenSSL, for the whole process, to the algorithms of the cluster's own protocol and encryption. OpenSSL
 * otherwise registers some hundred algorithms before its first handshake, which is most of the work of a short command. */
#ifndef CLUSTERD_NET_FEW_ALGORITHMS_H
#define CLUSTERD_NET_FEW_ALGORITHMS_H

/* Call it before any other use of OpenSSL. The process then reads no openssl.cnf, and cannot use certificates. A second
 * call does nothing. */
void few_algorithms_install(void);

#endif
