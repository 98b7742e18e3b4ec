/* The option of the commands that upload directories, for their tables of options. */
#ifndef CLUSTERCTL_PACK_EXCLUDE_FLAG_H
#define CLUSTERCTL_PACK_EXCLUDE_FLAG_H

/* clang-format off */
#define EXCLUDE_FLAG {"--exclude", NULL, "PATTERN", "do not upload what matches, such as '*.log' or data/cache; may be repeated"}
/* clang-format on */

#endif
