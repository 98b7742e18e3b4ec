/* Matches file names against the patterns of a shell. Unlike fnmatch, it reads UTF-8 whatever the locale is, so every
 * node finds the same files. A byte that is not UTF-8 counts as one character. */
#ifndef CLUSTERD_BASE_WILDCARD_H
#define CLUSTERD_BASE_WILDCARD_H

#include <stdbool.h>

/* Matches one name, which ends at a slash or at the end of the text, as does the pattern. Only a dot in the pattern
 * matches a leading dot. */
bool wildcard_matches_name(const char *pattern, const char *name);
/* Matches the leading names of a path, one for each name of the pattern. It returns the rest of the path, which is
 * empty or begins with a slash, or NULL if those names do not match. */
const char *wildcard_match_path(const char *pattern, const char *path);

#endif
