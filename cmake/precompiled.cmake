# Precompiled headers. Most source files are short, so the compiler would spend half of its time on their headers. Each of the larger
# targets therefore compiles once those that most of its files include. A file must still include what it uses: tools/lint
# parses it without these.

# clusterd_precompile(TARGET HEADER… [EXCEPT SOURCE…]). The exceptions define a name that those headers define too.
function(clusterd_precompile target)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "" EXCEPT)
  set(headers assert.h errno.h inttypes.h stdarg.h stdio.h stdlib.h string.h ${ARG_UNPARSED_ARGUMENTS})
  list(TRANSFORM headers REPLACE ".+" "<\\0>")
  target_precompile_headers(${target} PRIVATE ${headers})
  get_target_property(directory ${target} SOURCE_DIR)
  foreach(source ${ARG_EXCEPT})
    set_property(SOURCE ${directory}/${source} TARGET_DIRECTORY ${target} PROPERTY SKIP_PRECOMPILE_HEADERS ON)
  endforeach()
endfunction()

function(clusterd_precompile_product)
  set(system fcntl.h signal.h sys/stat.h unistd.h)
  clusterd_precompile(clusterctl ${system} ask.h EXCEPT output.c pack/pack.c)
  clusterd_precompile(clusterd_backup ${system} node/backups/plan.h)
  clusterd_precompile(clusterd_catalog sqlite3.h uthash.h catalog/catalog.h)
  clusterd_precompile(clusterd_client ${system} uthash.h proto/wire.pb-c.h)
  clusterd_precompile(clusterd_coordinator coordinator/state/internal.h)
  clusterd_precompile(clusterd_daemon ${system} node/node.h EXCEPT forwarding/sources.c)
  clusterd_precompile(clusterd_executor ${system} uthash.h proto/wire.pb-c.h workflow/definitions/definition.h)
  clusterd_precompile(clusterd_http http/internal.h EXCEPT routes/routes_projects.c)
  clusterd_precompile(clusterd_node node/node_internal.h node/cluster/cluster.h node/calls/calls.h EXCEPT jobs/failure_streaks.c)
  clusterd_precompile(clusterd_process ${system})
  clusterd_precompile(clusterd_sandbox ${system})
  clusterd_precompile(clusterd_wire proto/wire.pb-c.h)
  clusterd_precompile(clusterd_workflow workflow/registry/registry.h EXCEPT engine/instance_print.c engine/sequencer.c)
endfunction()
cmake_language(DEFER CALL clusterd_precompile_product)
