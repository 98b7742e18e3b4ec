# What is installed beside the programs, and the Debian package: cmake --build DIR --target package.

# The manual and the completions, as the program itself prints them.
if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)
  set(printed)
  foreach(page "clusterctl.1=man" "clusterctl.bash=completion bash" "_clusterctl=completion zsh"
          "clusterctl.fish=completion fish")
    string(REGEX MATCH "^([^=]*)=(.*)$" page "${page}")
    set(output ${CMAKE_CURRENT_BINARY_DIR}/${CMAKE_MATCH_1})
    separate_arguments(words UNIX_COMMAND "${CMAKE_MATCH_2}")
    add_custom_command(OUTPUT ${output} COMMAND clusterctl ${words} > ${output} DEPENDS clusterctl)
    list(APPEND printed ${output})
  endforeach()
  set(output ${CMAKE_CURRENT_BINARY_DIR}/clusterd.8)
  add_custom_command(OUTPUT ${output} COMMAND clusterd --man > ${output} DEPENDS clusterd)
  list(APPEND printed ${output})
  add_custom_target(pages ALL DEPENDS ${printed})
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterctl.bash
    DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME clusterctl)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/_clusterctl DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterctl.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
endif()

install(FILES clusterd.service DESTINATION lib/systemd/system)
install(FILES root.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/clusterd)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/examples/postgres DESTINATION ${CMAKE_INSTALL_DATADIR}/clusterd PATTERN __pycache__ EXCLUDE)
install(FILES clusterd.sysusers DESTINATION lib/sysusers.d RENAME clusterd.conf)
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright)
install(FILES ${CMAKE_SOURCE_DIR}/CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The programs have these libraries inside them. Only Debian has their notices in this place.
foreach(library libarchive libevent libprotobuf-c libseccomp libsqlite3 libssl libunistring libxxhash)
  install(FILES ${CMAKE_SYSROOT}/usr/share/doc/${library}-dev/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR}
    RENAME copyright.${library} OPTIONAL)
endforeach()
# The configuration goes to /etc only for a system-wide prefix. That is decided during installation, because `cmake --install
# --prefix` can override the configured prefix. An existing file is kept.
install(CODE "set(configuration \"${CMAKE_CURRENT_SOURCE_DIR}/clusterd.conf\")
  set(sysconfdir \"${CMAKE_INSTALL_SYSCONFDIR}\")")
install(CODE [[
  if(CMAKE_INSTALL_PREFIX MATCHES "^/usr(/local)?/?$")
    set(sysconfdir /etc)
  elseif(NOT IS_ABSOLUTE "${sysconfdir}")
    get_filename_component(sysconfdir "${CMAKE_INSTALL_PREFIX}/${sysconfdir}" ABSOLUTE)
  endif()
  if(NOT EXISTS "$ENV{DESTDIR}${sysconfdir}/clusterd/clusterd.conf")
    file(INSTALL "${configuration}" DESTINATION "${sysconfdir}/clusterd")
  endif()]])

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME clusterd)
set(CPACK_PACKAGE_VENDOR clusterd)
set(CPACK_PACKAGE_CONTACT "clusterd <clusterd@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "cluster runtime for jobs and durable workflows")
set(CPACK_PACKAGE_DESCRIPTION
  "clusterd runs durable workflows: programs of steps that survive crashes and restarts. Its state is a SQLite catalog that
anyone may read with SQL; one process, no other server. clusterctl controls it.")
# With a DESTDIR, since the configuration goes to /etc.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "bubblewrap (>= 0.8.0-2+deb12u1), skopeo, curl, passt, runc, slirp4netns, iproute2, nftables, \
conntrack, wireguard-tools, sqlite3, tzdata, ca-certificates")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS librdkafka1)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_SOURCE_DIR}/cpack_options.cmake)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/postinst;${CMAKE_CURRENT_SOURCE_DIR}/prerm
  ${CMAKE_CURRENT_SOURCE_DIR}/postrm;${CMAKE_CURRENT_SOURCE_DIR}/conffiles)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# dpkg-shlibdeps adds the libraries. It cannot see which SQL is used, or that postinst calls useradd.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "libsqlite3-0 (>= ${CLUSTERD_SQLITE_MINIMUM}), passwd")
if(CMAKE_CROSSCOMPILING)
  string(REPLACE aarch64 arm64 architecture ${CMAKE_SYSTEM_PROCESSOR})
  string(REPLACE x86_64 amd64 CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${architecture})
  set(CPACK_CLUSTERD_SYSROOT ${CMAKE_SYSROOT})
  set(CPACK_CLUSTERD_TRIPLET ${CMAKE_LIBRARY_ARCHITECTURE})
endif()
include(CPack)
