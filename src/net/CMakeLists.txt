clusterd_library(net EXCEPT dns_message.c dns_server.c https.c USES clusterd_os clusterd_base PkgConfig::LIBEVENT PkgConfig::SSL pthread)

# Separate, because the client library does not need an HTTP client.
clusterd_library(https
  SOURCES https.c
  USES clusterd_base clusterd_net PkgConfig::LIBEVENT_HTTPS)

# Separate for the same reason.
clusterd_library(dns_server
  SOURCES dns_message.c dns_server.c
  USES clusterd_base clusterd_net)
