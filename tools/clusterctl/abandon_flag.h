/* The option of the commands that register jobs, for their tables of options. */
#ifndef CLUSTERCTL_ABANDON_FLAG_H
#define CLUSTERCTL_ABANDON_FLAG_H

/* clang-format off */
#define ABANDON_FLAG {"--abandon-volume", NULL, "NAME", "let a job stop mounting this volume; may be repeated"}
/* clang-format on */

#endif
