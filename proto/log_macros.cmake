# Turns the declarations and comments of log.proto into C. It fails at any line that it does not understand, so that no field or
# enum value can lack a version.
#   cmake -DINPUT=log.proto -DOUTPUT=DIRECTORY -P log_macros.cmake
# log_macros.h has the enumerations, and the macros that build messages, which src/coordinator/command.h describes.
# log_checks.h has the checks of each message, for src/wire/commands/validation.c.
cmake_minimum_required(VERSION 4.4)

file(READ "${INPUT}" text)
# CMake's lists give these characters a meaning, so the patterns below see "@" for each semicolon, and no brackets.
string(REPLACE ";" "@" text "${text}")
string(REGEX REPLACE "[][\\]" "" text "${text}")
string(REPLACE "\n" ";" lines "${text}")

# Sets `lower` to open_session and `upper` to OPEN_SESSION, for OpenSession.
macro(spell camel_case)
  string(REGEX REPLACE "([a-z])([A-Z])" "\\1_\\2" lower ${camel_case})
  string(TOLOWER ${lower} lower)
  string(TOUPPER ${lower} upper)
endmacro()

macro(refuse why)
  message(FATAL_ERROR " ${INPUT}:${line_number}: ${why}")
endmacro()

# Appends to checks_${type} what the field must satisfy.
macro(add_checks)
  set(place "\"${type}.${field}\"")
  set(measure "message->${member}")
  if(repeated)
    set(measure "message->n_${member}")
  elseif(field_type STREQUAL "bytes")
    string(APPEND measure ".len")
  endif()
  foreach(rule IN LISTS rules)
    if(rule MATCHES "^enum (${name})$")
      set(field_type ${CMAKE_MATCH_1})
      if(NOT text MATCHES "\nenum ${field_type} { +// ends with (${name})")
        refuse("the field names the enum ${field_type}, which is not declared")
      endif()
      string(APPEND checks_${type} "\tCHECK_ENUM(${place}, ${measure}, ${CMAKE_MATCH_1});\n")
    elseif(rule MATCHES "^(.+) to (.+)$")
      string(APPEND checks_${type} "\tCHECK_RANGE(${place}, ${measure}, ${CMAKE_MATCH_1}, ${CMAKE_MATCH_2});\n")
    elseif(rule STREQUAL "text")
      string(APPEND checks_${type} "\tCHECK_TEXT(${place}, message->${member});\n")
    else()
      refuse("\"${rule}\" is not a rule. Put a semicolon before a remark.")
    endif()
  endforeach()
  if(field_type MATCHES "^[A-Z]" AND NOT rules MATCHES "enum ")
    spell(${field_type})
    if(in_oneof)
      string(TOUPPER ${field} kind)
      string(APPEND kinds "\tCOMMAND_${kind} = ${number},\n")
      string(APPEND commands "\tcase COMMAND_${kind}:\n\t\treturn check_${lower}(message->${member}, error);\n")
      string(APPEND builders "#define BODY_${kind}(...) .command_case = LOG__ENTRY__COMMAND_${kind}, "
        ".${member} = &LOG_${upper}(__VA_ARGS__)\n#define ENTRY_${kind}(...) LOG_ENTRY(BODY_${kind}(__VA_ARGS__))\n")
    elseif(repeated)
      string(APPEND checks_${type} "\tCHECK_EACH(check_${lower}, message->${member}, ${measure});\n")
    else()
      string(APPEND checks_${type} "\tCHECK_EACH(check_${lower}, &message->${member}, message->${member} != NULL);\n")
    endif()
  endif()
endmacro()

set(name "[A-Za-z0-9_]+")
set(since "@ +// since ([1-9][0-9]*)(, [^@]+)?(@ .*)?$")
set(line_number 0)
foreach(line IN LISTS lines)
  math(EXPR line_number "${line_number} + 1")
  if(line MATCHES "^message (${name}) {(}| +// checked by (${name}))?$")
    set(type ${CMAKE_MATCH_1})
    set(function_of_${type} "${CMAKE_MATCH_3}")
    set(in_oneof FALSE)
    list(APPEND messages ${type})
  elseif(line MATCHES "^enum (${name}) { +// ends with (${name})(, declared in (.+))?$")
    set(type ${CMAKE_MATCH_1})
    set(end_of_${type} ${CMAKE_MATCH_2})
    set(header_of_${type} "${CMAKE_MATCH_4}")
    list(APPEND enums ${type})
  elseif(line MATCHES "^ +oneof command {$")
    set(in_oneof TRUE)
  elseif(line MATCHES "^ +(${name}) = ([0-9]+)${since}")
    string(APPEND values " \\\n\tX(${type}, ${CMAKE_MATCH_1}, ${CMAKE_MATCH_2}, ${CMAKE_MATCH_3})")
    list(APPEND values_of_${type} ${CMAKE_MATCH_1})
  elseif(line MATCHES "^ +(repeated )?(${name}) (${name}) = ([0-9]+)( packed = true)?${since}")
    set(repeated "${CMAKE_MATCH_1}")
    set(field_type ${CMAKE_MATCH_2})
    set(field ${CMAKE_MATCH_3})
    set(number ${CMAKE_MATCH_4})
    set(version ${CMAKE_MATCH_6})
    string(REPLACE ", " ";" rules "${CMAKE_MATCH_7}")
    list(REMOVE_ITEM rules "")
    string(REGEX REPLACE "^register$" "register_" member ${field}) # protobuf-c avoids the keywords of C.
    add_checks()
    string(APPEND fields " \\\n\tX(${type}, ${field}, ${number}, ${version}, ${field_type})")
  elseif(NOT line MATCHES "^ *(//.*|}|(syntax|package) [^@]*@|reserved [0-9, ]*@)?$")
    refuse("each field and enum value needs a line of its own, with the comment \"// since N\", where N is its first \
version of the state machine. An enum needs \"// ends with NAME\".")
  endif()
endforeach()

foreach(type IN LISTS enums)
  list(LENGTH values_of_${type} count)
  string(APPEND ends " \\\n\tX(${type}, ${end_of_${type}}, ${count})")
  spell(${type})
  if(header_of_${type})
    string(APPEND prototypes "#include \"${header_of_${type}}\"\n")
  else()
    list(JOIN values_of_${type} ", " names)
    string(APPEND declarations "enum ${lower} { ${names}, ${end_of_${type}} };\n")
  endif()
endforeach()

foreach(type IN LISTS messages)
  spell(${type})
  string(APPEND builders "#define LOG_${upper}(...) "
    "((Log__${type}){.base = PROTOBUF_C_MESSAGE_INIT(&log__${lower}__descriptor), __VA_ARGS__})\n")
  if(function_of_${type})
    string(APPEND checks_${type} "\tCHECK_WHOLE(\"${type}\", ${function_of_${type}}(message));\n")
  endif()
  set(head "static inline int check_${lower}(const Log__${type} *message, struct error *error)")
  string(APPEND prototypes "${head};\n")
  string(APPEND checks "${head}\n{\n\t(void)message;\n\t(void)error;\n${checks_${type}}\treturn 0;\n}\n")
endforeach()

file(WRITE "${OUTPUT}/log_macros.h" "/* Generated from log.proto by log_macros.cmake. */
#ifndef CLUSTERD_PROTO_LOG_MACROS_H
#define CLUSTERD_PROTO_LOG_MACROS_H
enum command_kind {
${kinds}};
${declarations}${builders}/* X(message, name, number, since, type) */
#define LOG_FIELDS(X)${fields}
/* X(type, name, number, since) */
#define LOG_VALUES(X)${values}
/* X(type, end, count) */
#define LOG_ENUMS(X)${ends}
#endif
")
file(WRITE "${OUTPUT}/log_checks.h" "/* Generated from log.proto by log_macros.cmake. */
${prototypes}${checks}static int check_command(const Log__Entry *message, struct error *error)
{
\tswitch (command_kind(message)) {
${commands}\t}
\treturn refuse_command(error);
}
")
