clusterd_library(net EXCEPT https.c USES clusterd_base PkgConfig::LIBEVENT pthread)

# Apart, since only who asks Kubernetes needs TLS.
clusterd_library(https
  SOURCES https.c
  USES clusterd_base clusterd_net PkgConfig::LIBEVENT_HTTPS)
