# The target self-contained builds clusterd-self-contained and clusterctl-self-contained, linked statically from the same objects as
# the ordinary programs. The store extension is part of that clusterd. It needs the libraries' archives, and glibc 2.34 or later.

# Extensions and the daemon use some of the same names, so the store becomes one object with a single global symbol.
# That takes two runs of objcopy: in one, GNU's would select the symbol by its new name, and LLVM's by its old one.
set(store ${CMAKE_BINARY_DIR}/self-contained-store.o)
add_custom_command(OUTPUT ${store}
  COMMAND ${CLUSTERD_MERGE_OBJECTS} -o ${store} $<TARGET_OBJECTS:extension_store>
  COMMAND ${CMAKE_OBJCOPY} --redefine-sym clusterd_extension_info=linked_store_info ${store}
  COMMAND ${CMAKE_OBJCOPY} --keep-global-symbol=linked_store_info ${store}
  DEPENDS extension_store $<TARGET_OBJECTS:extension_store> VERBATIM COMMAND_EXPAND_LISTS)

add_executable(clusterd-self-contained EXCLUDE_FROM_ALL src/daemon/main.c ${store})
target_compile_definitions(clusterd-self-contained PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
# The daemon refers to the store weakly, so it would also link without it.
target_link_options(clusterd-self-contained PRIVATE -Wl,--require-defined=linked_store_info)
add_executable(clusterctl-self-contained EXCLUDE_FROM_ALL $<TARGET_OBJECTS:clusterctl>)

foreach(program clusterd clusterctl)
  set(target ${program}-self-contained)
  target_sources(${target} PRIVATE packaging/self_contained.c)
  # $<TARGET_PROPERTY> would add the indirect libraries as the ordinary program gets them, which is as shared objects.
  get_target_property(libraries ${program} LINK_LIBRARIES)
  target_link_libraries(${target} PRIVATE ${libraries})
  target_link_options(${target} PRIVATE -static-pie -Wl,--wrap=dlopen,--gc-sections)
  set_target_properties(${target} PROPERTIES SELF_CONTAINED ON
    C_LINKER_LAUNCHER ${CMAKE_SOURCE_DIR}/cmake/link-statically)
endforeach()
add_custom_target(self-contained DEPENDS clusterd-self-contained clusterctl-self-contained)
