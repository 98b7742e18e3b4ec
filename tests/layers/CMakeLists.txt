# Who may include what, what the pure libraries may need, what the text looks like; for each check, a second test that plants
# violations and sees it bite.
add_test(NAME layers/text COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_text.sh ${CMAKE_SOURCE_DIR})
add_test(NAME layers/text_bites COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_text_bites.sh)
add_test(NAME layers/arrows COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_arrows.sh ${CMAKE_SOURCE_DIR})
add_test(NAME layers/arrows_bite COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_arrows_bite.sh)
add_test(NAME layers/readers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_readers.sh ${CMAKE_SOURCE_DIR})
add_test(NAME layers/options
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_options.py $<TARGET_FILE:clusterctl> ${CMAKE_SOURCE_DIR})
add_test(NAME layers/node_order
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_node_order.sh ${CMAKE_NM} "$<FILTER:$<TARGET_OBJECTS:clusterd_node>,INCLUDE,[.]o$>"
  COMMAND_EXPAND_LISTS)
add_test(NAME layers/node_order_detects
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_node_order.sh ${CMAKE_C_COMPILER} ${CMAKE_NM})

# clusterd_purity_test(NAME USED…): the library clusterd_NAME, and those that it may use; purity/NAME lists the rest.
function(clusterd_purity_test name)
  if(NOT TARGET clusterd_${name})
    return()
  endif()
  set(libraries ${name}=$<TARGET_FILE:clusterd_${name}>)
  foreach(used ${ARGN})
    if(TARGET clusterd_${used})
      list(APPEND libraries ${used}=$<TARGET_FILE:clusterd_${used}>)
    endif()
  endforeach()
  add_test(NAME layers/purity/${name}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_purity.sh ${CMAKE_NM} ${libraries})
endfunction()

clusterd_purity_test(base)
clusterd_purity_test(records base)
clusterd_purity_test(lang base)
clusterd_purity_test(cron base)
clusterd_purity_test(overlay base)
clusterd_purity_test(workflow base records lang cron overlay)
clusterd_purity_test(apps base records lang cron overlay workflow)
clusterd_purity_test(election base)
clusterd_purity_test(membership base)
clusterd_purity_test(coordinator base records lang cron overlay workflow catalog membership proto)
clusterd_purity_test(wire base records membership proto)
clusterd_purity_test(queries base records wire proto)
clusterd_purity_test(stored_files base records lang cron overlay workflow proto)
clusterd_purity_test(node base records lang cron overlay workflow election membership coordinator catalog wire queries proto)
add_test(NAME layers/purity_bites
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_purity_bites.sh ${CMAKE_C_COMPILER} ${CMAKE_NM} ${CMAKE_AR})
