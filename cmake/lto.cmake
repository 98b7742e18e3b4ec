# Link-time optimization of clusterd, with gcc. It is on by default in Release builds.
#
# The objects of the libraries hold both machine code and the compiler's intermediate form. Only clusterd is linked from
# the latter, so libclusterd, the other programs and the tests are linked as in any other build.
string(COMPARE EQUAL "${CMAKE_BUILD_TYPE}" Release is_release)
option(CLUSTERD_LTO "Optimize clusterd at link time (gcc only)" ${is_release})

if(CLUSTERD_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  set(is_library $<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>)
  set(is_daemon $<IN_LIST:$<TARGET_PROPERTY:NAME>,clusterd$<SEMICOLON>clusterd-self-contained>)
  add_compile_options("$<$<OR:${is_library},${is_daemon}>:-flto;-ffat-lto-objects>")
  add_link_options($<IF:${is_daemon},-flto=auto,-fno-lto>)
endif()
