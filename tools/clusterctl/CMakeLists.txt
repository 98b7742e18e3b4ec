file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
add_executable(clusterctl ${sources})
target_include_directories(clusterctl PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(clusterctl PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
target_link_libraries(clusterctl PRIVATE clusterd_apps clusterd_backup clusterd_client clusterd_coordinator clusterd_discovery clusterd_executor clusterd_ingress clusterd_queries clusterd_restore clusterd_wire clusterd_net clusterd_workflow clusterd_lang)
# Loading its libraries would take two thirds of the time of a short command. A distribution whose updates of OpenSSL must
# reach clusterctl without a rebuild turns this off.
option(CLUSTERD_QUICK_CLUSTERCTL "Link clusterctl with the archives of its libraries, and at a fixed address" ON)
if(CLUSTERD_QUICK_CLUSTERCTL)
  include(CheckSourceCompiles)
  set(CMAKE_REQUIRED_LIBRARIES ${LIBEVENT_HTTPS_ARCHIVES} ${LIBEVENT_ARCHIVES} ${PROTOBUF_C_ARCHIVES} ${SQLITE_ARCHIVES}
    ${XXHASH_ARCHIVES} m)
  check_source_compiles(C "int SSL_new(void), sqlite3_open(void); int main(void) { return SSL_new() + sqlite3_open(); }"
    HAVE_ARCHIVES)
  if(NOT HAVE_ARCHIVES)
    message(WARNING "The archives of OpenSSL, SQLite, libevent, protobuf-c or xxHash are missing or need other libraries, so "
      "clusterctl will start more slowly. Install them, or set CLUSTERD_QUICK_CLUSTERCTL=OFF.")
  endif()
  set_target_properties(clusterctl PROPERTIES LINKS_ARCHIVES "${HAVE_ARCHIVES}")
  target_link_options(clusterctl PRIVATE -no-pie) # Relocating the tables of those archives takes half of the rest.
  if(CLUSTERD_SANITIZE)
    target_link_options(clusterctl PRIVATE $<$<C_COMPILER_ID:GNU>:-static-libasan>)
  endif()
endif()
install(TARGETS clusterctl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
