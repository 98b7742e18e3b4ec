/* Tools read more than the file that they are given: ref.fa comes with ref.fa.fai and ref.dict. The companions of a file are
 * the other entries of its directory whose names begin like its own (path_companion_stem). Their digest
 * goes into the file's Path value, and so into the key for reuse. */
#ifndef CLUSTERCTL_COMPANIONS_H
#define CLUSTERCTL_COMPANIONS_H

/* Returns the digest with PATH_COMPANIONS before it, or "" if the file has no companions. `path` is absolute. Each directory
 * is listed once, and the text lasts as long as the program. */
const char *companions_digest(const char *path);

#endif
