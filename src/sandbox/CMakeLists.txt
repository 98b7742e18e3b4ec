# The init of a sandbox runs in foreign roots, so it is static and has no sanitizer. The daemon contains a copy.
add_executable(clusterd-init init/main.c init/filter.c init/privileges.c ../process/launch_execute.c ../process/terminal.c
  ../process/rights.c ../process/descendants.c ../process/processes.c ../process/command_processes.c
  init/path_check.c ../process/path_stamp.c
  ../process/open_outputs.c ../process/writers.c ../base/memory.c ../base/utf8.c ../base/wildcard.c)
target_include_directories(clusterd-init PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_compile_definitions(clusterd-init PRIVATE _GNU_SOURCE)
target_compile_options(clusterd-init PRIVATE -Wall -Wextra -Os -ffunction-sections -fdata-sections)
target_link_libraries(clusterd-init PRIVATE LinkedIn::SECCOMP)
target_link_options(clusterd-init PRIVATE -static -s -Wl,--gc-sections)

# A process may start in a sandbox, and a sandbox consists of processes, so the two libraries use each other.
clusterd_library(sandbox EXCEPT init/main.c init/filter.c init/path_check.c USES clusterd_process)
add_dependencies(clusterd_sandbox clusterd-init)
set(init_program ${CMAKE_CURRENT_BINARY_DIR}/clusterd-init)
set_source_files_properties(init_program.c PROPERTIES
  COMPILE_DEFINITIONS INIT_PROGRAM="${init_program}" COMPILE_OPTIONS -fno-lto OBJECT_DEPENDS ${init_program})

# ThreadSanitizer starts a thread in each child of fork, which can then neither join a namespace nor switch users. It also turns
# vfork into fork, which loses the reason for a failed start. These processes have one thread, so they bypass it.
if(CLUSTERD_SANITIZE STREQUAL "thread")
  foreach(library clusterd_process clusterd_sandbox)
    target_compile_definitions(${library} PRIVATE fork=_Fork vfork=__vfork)
  endforeach()
endif()
