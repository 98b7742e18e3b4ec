# Flags on targets, libraries by directory, packages.

if(NOT (CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 16) AND
    NOT (CMAKE_C_COMPILER_ID STREQUAL "Clang" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 22))
  message(FATAL_ERROR "clusterd needs GCC 16 or Clang 22, but ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_ID} "
    "${CMAKE_C_COMPILER_VERSION}. Set CC to a newer compiler, and delete the build directory.")
endif()
set(CMAKE_C_STANDARD 23)

# This command makes one object of several.
set(CLUSTERD_MERGE_OBJECTS ${CMAKE_C_COMPILER} -r -nostdlib -fno-lto)
if(CMAKE_C_COMPILER_TARGET)
  list(APPEND CLUSTERD_MERGE_OBJECTS --target=${CMAKE_C_COMPILER_TARGET})
endif()

find_package(PkgConfig REQUIRED)

# clusterd_dependency(NAME MODULE…) defines PkgConfig::NAME. A self-contained program names the libraries with -l, so that the
# linker takes their archives. A program with the property LINKS_ARCHIVES has those archives, but loads glibc.
macro(clusterd_dependency name)
  pkg_check_modules(${name} REQUIRED IMPORTED_TARGET ${ARGN})
  # This library repeats libevent_core and libevent_extra, and a program would load both copies.
  list(FILTER ${name}_LINK_LIBRARIES EXCLUDE REGEX "/libevent\\.so$")
  set(is_self_contained $<BOOL:$<TARGET_PROPERTY:SELF_CONTAINED>>)
  set(links_archives $<BOOL:$<TARGET_PROPERTY:LINKS_ARCHIVES>>)
  set(is_usual $<NOT:$<OR:${is_self_contained},${links_archives}>>)
  list(TRANSFORM ${name}_LINK_LIBRARIES REPLACE "\\.so$" ".a" OUTPUT_VARIABLE ${name}_ARCHIVES)
  set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES
    "$<${is_self_contained}:${${name}_LDFLAGS};-lm>;$<${links_archives}:${${name}_ARCHIVES};-lm>;$<${is_usual}:${${name}_LINK_LIBRARIES}>")
endmacro()

clusterd_dependency(LIBEVENT libevent_core>=2.1.12)
clusterd_dependency(LIBEVENT_HTTPS libevent_openssl libevent_extra libevent_core libssl libcrypto)
clusterd_dependency(PROTOBUF_C libprotobuf-c>=1.3.3)
set(CLUSTERD_SQLITE_MINIMUM 3.40)
clusterd_dependency(SQLITE sqlite3>=${CLUSTERD_SQLITE_MINIMUM})
clusterd_dependency(CRYPTO libcrypto>=3.0)
clusterd_dependency(SSL libssl>=3.0 libcrypto)
clusterd_dependency(XXHASH libxxhash>=0.8) # XXH3 gave other results before

# clusterd_linked_in(NAME FILE…) defines LinkedIn::NAME, from the first of these files that the system has. The programs use a
# small part of these libraries. To load them, and the libxml2 and ICU that libarchive needs, would slow every start.
function(clusterd_linked_in name)
  find_library(${name}_LIBRARY NAMES ${ARGN} REQUIRED)
  add_library(LinkedIn::${name} INTERFACE IMPORTED)
  target_link_libraries(LinkedIn::${name} INTERFACE ${${name}_LIBRARY})
endfunction()

clusterd_linked_in(ARCHIVE libarchive.a libarchive.so)
# Its unused formats refer to compression libraries. src/executor/files/tar_reader.c says why it gets no iconv.
target_link_options(LinkedIn::ARCHIVE INTERFACE -Wl,--gc-sections,--wrap=iconv_open)
clusterd_linked_in(UNISTRING libunistring.a libunistring.so)
clusterd_linked_in(SECCOMP libseccomp.a) # for the init of a sandbox, which is always static
find_program(PROTOC_C protoc-c REQUIRED)
find_path(UTHASH_DIRECTORY uthash.h REQUIRED)

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# Asserts stay on in release. -O3 makes nothing faster that a node waits for, and gcc's warnings less true.
foreach(configuration RELEASE RELWITHDEBINFO MINSIZEREL)
  string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_${configuration} "${CMAKE_C_FLAGS_${configuration}}")
  string(REPLACE "-O3" "-O2" CMAKE_C_FLAGS_${configuration} "${CMAKE_C_FLAGS_${configuration}}")
endforeach()
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

option(CLUSTERD_WERROR "Warnings are errors" OFF)
option(CLUSTERD_FUZZ "Build the fuzz targets with libFuzzer (clang)" OFF)
set(CLUSTERD_SANITIZE "" CACHE STRING "address,undefined or thread")
if(CLUSTERD_FUZZ AND NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "CLUSTERD_FUZZ needs clang (CMAKE_C_COMPILER=clang); other compilers run the corpora without it")
endif()

add_library(clusterd_flags INTERFACE)
target_compile_features(clusterd_flags INTERFACE c_std_23)
target_compile_definitions(clusterd_flags INTERFACE _GNU_SOURCE)
target_compile_options(clusterd_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes
  -Wformat=2 -Wvla -Wundef -Wwrite-strings -fno-omit-frame-pointer
  $<$<BOOL:${CLUSTERD_WERROR}>:-Werror>)
target_include_directories(clusterd_flags INTERFACE ${CMAKE_SOURCE_DIR}/src)
# Each library that is loaded slows the start of a program, and each fork.
target_link_options(clusterd_flags INTERFACE -Wl,--as-needed)
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # Servers of different architectures must compute the same results.
  target_compile_options(clusterd_flags INTERFACE -fsigned-char -ffp-contract=off)
endif()
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  # This compiles a tenth faster. A warning within a macro then names only the line that uses the macro. Clang's tools know
  # neither this option nor GCC's precompiled headers, so one variable turns both off.
  target_compile_options(clusterd_flags INTERFACE -ftrack-macro-expansion=0)
endif()
if(CLUSTERD_SANITIZE)
  target_compile_options(clusterd_flags INTERFACE -fsanitize=${CLUSTERD_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(clusterd_flags INTERFACE -fsanitize=${CLUSTERD_SANITIZE})
else()
  # A node listens on the network: what the compiler can do against overflows is worth its price. (Needs optimization.)
  target_compile_options(clusterd_flags INTERFACE -fstack-protector-strong
    $<$<NOT:$<CONFIG:Debug>>:-U_FORTIFY_SOURCE> $<$<NOT:$<CONFIG:Debug>>:-D_FORTIFY_SOURCE=2>)
  target_link_options(clusterd_flags INTERFACE -Wl,-z,relro,-z,now)
endif()
if(CLUSTERD_FUZZ)
  target_compile_options(clusterd_flags INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(clusterd_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# Without optimization, a target compiles in two thirds of the time. Link this after clusterd_flags.
add_library(clusterd_unoptimized INTERFACE)
target_compile_options(clusterd_unoptimized INTERFACE -O0 -Wp,-U_FORTIFY_SOURCE)

# clusterd_library(NAME [SOURCES …] [EXCEPT …] USES …) defines the library clusterd_NAME. Without SOURCES it consists of every
# C file in and below the current directory, except those listed after EXCEPT.
function(clusterd_library name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "" "SOURCES;EXCEPT;USES")
  if(NOT ARG_SOURCES)
    file(GLOB_RECURSE ARG_SOURCES CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
    list(REMOVE_ITEM ARG_SOURCES ${ARG_EXCEPT})
  endif()
  add_library(clusterd_${name} STATIC ${ARG_SOURCES})
  target_link_libraries(clusterd_${name} PUBLIC clusterd_flags ${ARG_USES})
endfunction()
