# Read by cpack. dpkg-shlibdeps computes the package's dependencies from its programs.
find_program(shlibdeps dpkg-shlibdeps)
find_program(file_program file)
if(NOT shlibdeps OR NOT file_program)
  message(FATAL_ERROR "The Debian package needs dpkg-shlibdeps and file; install them with tools/bootstrap --deb")
endif()

set(SHLIBDEPS_EXECUTABLE ${CMAKE_CURRENT_LIST_DIR}/shlibdeps)
if(CPACK_CLUSTERD_SYSROOT)
  set(ENV{DEB_HOST_ARCH} ${CPACK_DEBIAN_PACKAGE_ARCHITECTURE})
  set(ENV{SYSROOT_SHLIBS} ${CPACK_CLUSTERD_SYSROOT}/shlibs)
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CPACK_CLUSTERD_SYSROOT}/usr/lib/${CPACK_CLUSTERD_TRIPLET})
endif()
