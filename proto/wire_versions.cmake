# Turns the "since N" comments of wire.proto into lists of C macros; the top of that file explains the comments. It fails if
# a field or an enum value that a Request can contain has no version.
#   cmake -DINPUT=wire.proto -DOUTPUT=wire_versions.h -P wire_versions.cmake
cmake_minimum_required(VERSION 4.4)

file(READ "${INPUT}" text)
# CMake's lists give these characters a meaning, so the patterns below see a comma for each semicolon, and no brackets.
string(REPLACE ";" "," text "${text}")
string(REGEX REPLACE "[][\\]" "" text "${text}")
string(REPLACE "\n" ";" lines "${text}")

# This collects the lines of each message and enum, and the lowest version among them.
set(name "[A-Za-z0-9_.]+")
foreach(line IN LISTS lines)
  if(line MATCHES "^(message|enum) (${name}) {")
    set(outer ${CMAKE_MATCH_2})
    set(type ${outer})
  elseif(line MATCHES "^ +enum (${name}) {")
    set(type ${outer}.${CMAKE_MATCH_1})
  elseif(line MATCHES "^ +}")
    set(type ${outer})
  elseif(line MATCHES "^ +(${name} )+= [0-9]+")
    list(APPEND lines_of_${type} "${line}")
    if(line MATCHES "// since ([0-9]+)" AND NOT first_of_${type} LESS CMAKE_MATCH_1)
      set(first_of_${type} ${CMAKE_MATCH_1})
    endif()
  endif()
endforeach()

# This sets member, number, since and member_type from a line of `type`. It sets subject if the member is gated.
macro(read_member type)
  if(NOT line MATCHES "^ +(repeated )?((${name}) )?(${name}) = ([0-9]+)[^/]*// since ([1-9][0-9]*)(, ungated| as \"([^\"]+)\")?(,.*)?$")
    message(FATAL_ERROR " ${INPUT}: this line of ${type} needs the comment \"// since N\", where N is its first version of "
      "the state machine:\n${line}")
  endif()
  set(member_type "${CMAKE_MATCH_3}")
  set(member ${CMAKE_MATCH_4})
  set(number ${CMAKE_MATCH_5})
  set(since ${CMAKE_MATCH_6})
  set(subject "${CMAKE_MATCH_8}")
  if("${CMAKE_MATCH_7}" STREQUAL "" AND since GREATER first_of_${type})
    set(subject "`${member}`")
  endif()
  if(line MATCHES ", enum (${name})")
    set(member_type ${CMAKE_MATCH_1})
  endif()
endmacro()

set(pending Request)
while(pending)
  list(POP_FRONT pending owner)
  foreach(line IN LISTS lines_of_${owner})
    read_member(${owner})
    set(field ${member})
    set(field_type ${member_type})
    set(list WIRE_FIELD_NEEDS)
    if(owner STREQUAL Request AND line MATCHES "^    ")
      string(TOUPPER ${member} upper)
      string(APPEND types "#define WIRE_REQUEST_${upper} \"${member}\", ${since}\n")
      set(list WIRE_TYPE_NEEDS)
    endif()
    if(subject)
      string(APPEND ${list} " \\\n\tX(\"${owner}.${field}\", ${since}, \"${subject}\", \"${owner}\", ${number}, 0)")
    endif()
    set(field_number ${number})
    if("${lines_of_${field_type}}" MATCHES "^ +${name} = ") # The field's type is an enum.
      foreach(line IN LISTS lines_of_${field_type})
        read_member(${field_type})
        if(subject)
          string(APPEND ${list} " \\\n\tX(\"${member}\", ${since}, \"${subject}\", \"${owner}\", ${field_number}, ${number})")
        endif()
      endforeach()
    elseif(NOT field_type IN_LIST seen)
      list(APPEND seen ${field_type})
      list(APPEND pending ${field_type})
    endif()
  endforeach()
endwhile()

file(WRITE "${OUTPUT}" "/* Generated from wire.proto by wire_versions.cmake. */
/* The name and the first version of each type of request */
${types}/* X(name, since, subject, message, field number, enum value or 0) */
#define WIRE_TYPE_NEEDS(X)${WIRE_TYPE_NEEDS}
#define WIRE_FIELD_NEEDS(X)${WIRE_FIELD_NEEDS}
")
