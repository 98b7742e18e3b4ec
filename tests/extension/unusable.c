/* A library that a node must refuse: it is for another API version, or no extension at all. */
#include <clusterd_extension.h>

#ifdef FUTURE_API
const struct clusterd_extension_info clusterd_extension_info = {CLUSTERD_EXTENSION_API + 1, "1", NULL, NULL};
#endif
