# The files below web/ become part of the binary, except those that only its development tools use.
set(web ${CMAKE_SOURCE_DIR}/web)
file(GLOB_RECURSE web_files CONFIGURE_DEPENDS RELATIVE ${web} ${web}/*)
list(FILTER web_files EXCLUDE REGEX
  "(^|/)(\\.|node_modules/|tests?/|package[^/]*\\.json$|[^/]*config[^/]*\\.(m?js|json)$)|\\.(d\\.ts|md)$")
foreach(path ${web_files})
  string(MAKE_C_IDENTIFIER ${path} name)
  string(APPEND arrays "static const unsigned char ${name}[] = {\n#embed \"${web}/${path}\" suffix(,)\n0};\n")
  string(APPEND rows "\t{\"${path}\", ${name}, sizeof ${name} - 1},\n")
endforeach()
file(CONFIGURE OUTPUT web_files.c CONTENT "#include \"http/web_files.h\"\n${arrays}const struct web_file web_files[] = {\n${rows}\t{},\n};\n" @ONLY)

clusterd_library(http USES clusterd_node clusterd_net clusterd_lang PkgConfig::LIBEVENT_HTTPS)
target_sources(clusterd_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/web_files.c)
