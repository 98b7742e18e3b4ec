# Turns the "since N" comments of log.proto into lists of C macros. It fails at any line that it does not understand, so that no
# field or enum value can lack a version.
#   cmake -DINPUT=log.proto -DOUTPUT=log_versions.h -P log_versions.cmake
cmake_minimum_required(VERSION 3.25)

file(READ "${INPUT}" text)
# CMake's lists give these characters a meaning, so the patterns below see a comma for each semicolon, and no brackets.
string(REPLACE ";" "," text "${text}")
string(REGEX REPLACE "[][\\]" "" text "${text}")
string(REPLACE "\n" ";" lines "${text}")

set(name "[A-Za-z0-9_]+")
set(since ", +// since ([1-9][0-9]*)(, .*)?$")
set(line_number 0)
foreach(line IN LISTS lines)
  math(EXPR line_number "${line_number} + 1")
  if(line MATCHES "^message (${name}) {}?$")
    set(type ${CMAKE_MATCH_1})
  elseif(line MATCHES "^enum (${name}) { +// ends with (${name})$")
    set(type ${CMAKE_MATCH_1})
    set(end_of_${type} ${CMAKE_MATCH_2})
    list(APPEND enums ${type})
  elseif(line MATCHES "^ +(${name}) = ([0-9]+)${since}")
    string(APPEND values " \\\n\tX(${type}, ${CMAKE_MATCH_1}, ${CMAKE_MATCH_2}, ${CMAKE_MATCH_3})")
    list(APPEND values_of_${type} ${CMAKE_MATCH_1})
  elseif(line MATCHES "^ +(repeated )?(${name}) (${name}) = ([0-9]+)( packed = true)?${since}")
    set(row "${type}, ${CMAKE_MATCH_3}, ${CMAKE_MATCH_4}, ${CMAKE_MATCH_6}")
    set(field_type ${CMAKE_MATCH_2})
    if(line MATCHES "// since [0-9]+, enum (${name})")
      set(field_type ${CMAKE_MATCH_1})
      list(APPEND used_enums ${field_type})
    endif()
    string(APPEND fields " \\\n\tX(${row}, ${field_type})")
  elseif(NOT line MATCHES "^ *(//.*|}|oneof ${name} {|(syntax|package) [^,]*,|reserved [0-9, ]*)?$")
    message(FATAL_ERROR " ${INPUT}:${line_number}: each field and enum value needs a line of its own, with the comment "
      "\"// since N\", where N is its first version of the state machine. An enum needs \"// ends with NAME\".")
  endif()
endforeach()

foreach(type IN LISTS used_enums)
  if(NOT type IN_LIST enums)
    message(FATAL_ERROR " ${INPUT}: a field names the enum ${type}, which is not declared")
  endif()
endforeach()
foreach(type IN LISTS enums)
  list(LENGTH values_of_${type} count)
  string(APPEND ends " \\\n\tX(${type}, ${end_of_${type}}, ${count})")
endforeach()

file(WRITE "${OUTPUT}" "/* Generated from log.proto by log_versions.cmake. */
/* X(message, name, number, since, type) */
#define LOG_FIELDS(X)${fields}
/* X(type, name, number, since) */
#define LOG_VALUES(X)${values}
/* X(type, end, count) */
#define LOG_ENUMS(X)${ends}
")
