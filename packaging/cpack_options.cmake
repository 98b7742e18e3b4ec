# Read by cpack. dpkg-shlibdeps computes the package's dependencies from its programs.
find_program(shlibdeps dpkg-shlibdeps)
find_program(file_program file)
if(NOT shlibdeps OR NOT file_program)
  message(FATAL_ERROR "The Debian package needs dpkg-shlibdeps and file; install them with tools/bootstrap --deb")
endif()

# Only the kafka extension needs librdkafka, so the package suggests it instead of depending on it.
set(SHLIBDEPS_EXECUTABLE ${shlibdeps} -xlibrdkafka1)
if(CPACK_CLUSTERD_SYSROOT)
  set(ENV{DEB_HOST_ARCH} ${CPACK_DEBIAN_PACKAGE_ARCHITECTURE})
  list(APPEND SHLIBDEPS_EXECUTABLE -L${CPACK_CLUSTERD_SYSROOT}/shlibs -l${CPACK_CLUSTERD_SYSROOT}/usr/lib/${CPACK_CLUSTERD_TRIPLET})
endif()
