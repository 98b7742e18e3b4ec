# A toolchain file for Clang, which takes the linker and libgcc from Debian's cross compilers.
# CLUSTERD_PROCESSOR is aarch64 or x86_64, and CMAKE_SYSROOT a directory that
# tools/sysroot has filled. Programs that the build or the tests run are run by QEMU.
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES CLUSTERD_PROCESSOR)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${CLUSTERD_PROCESSOR})
set(triplet ${CLUSTERD_PROCESSOR}-linux-gnu)
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_C_COMPILER_TARGET ${triplet})
set(CMAKE_C_COMPILER_EXTERNAL_TOOLCHAIN /usr)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CLUSTERD_PROCESSOR} -L ${CMAKE_SYSROOT})

# The compiler comes with a glibc that gets no security updates, so the one in the sysroot must be found first.
set(libraries ${CMAKE_SYSROOT}/usr/lib/${triplet})
foreach(kind EXE SHARED MODULE)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT "-B${libraries} -L${libraries} -Wl,-rpath-link,${libraries}")
endforeach()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${libraries}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
