# Read by cpack. Only the kafka extension needs librdkafka, so the package suggests it instead of depending on it.
if(CPACK_DEBIAN_PACKAGE_SHLIBDEPS)
  set(SHLIBDEPS_EXECUTABLE dpkg-shlibdeps -xlibrdkafka1)
endif()
