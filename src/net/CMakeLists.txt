clusterd_library(net EXCEPT dns_server.c https.c USES clusterd_base PkgConfig::LIBEVENT pthread)

# Apart, since only who asks Kubernetes needs TLS.
clusterd_library(https
  SOURCES https.c
  USES clusterd_base clusterd_net PkgConfig::LIBEVENT_HTTPS)

# Separate for the same reason: the client library does not need evdns.
clusterd_library(dns_server
  SOURCES dns_server.c
  USES clusterd_base clusterd_net PkgConfig::LIBEVENT_HTTPS)
