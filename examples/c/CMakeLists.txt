# Programs of others, in little: they see clusterd.h only.
add_library(clusterd_example_flags INTERFACE)
target_compile_options(clusterd_example_flags INTERFACE -std=gnu23 -Wall -Wextra -Wpedantic -Wconversion -Wshadow
  $<$<BOOL:${CLUSTERD_WERROR}>:-Werror>)
if(CLUSTERD_SANITIZE)
  target_compile_options(clusterd_example_flags INTERFACE -fsanitize=${CLUSTERD_SANITIZE})
  target_link_options(clusterd_example_flags INTERFACE -fsanitize=${CLUSTERD_SANITIZE})
endif()
foreach(example echo leader members publisher subscriber watch worker workflow)
  add_executable(example_${example} ${example}.c)
  set_target_properties(example_${example} PROPERTIES OUTPUT_NAME ${example})
  target_link_libraries(example_${example} PRIVATE clusterd_example_flags libclusterd)
endforeach()
