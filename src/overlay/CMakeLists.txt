file(GLOB sources CONFIGURE_DEPENDS *.c) # router/ is not pure, and so is a library of its own
clusterd_library(overlay SOURCES ${sources} USES clusterd_base)
