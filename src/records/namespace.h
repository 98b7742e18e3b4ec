/* A namespace is a prefix of stored names: the job `web` of `staging` is stored as `staging~web`, and `default` has the
 * empty prefix. No definition, secret, volume or network has a tilde in its own name, so the stored name tells its
 * namespace. Keys, queues and topics are any text. Their prefix counts only if the table `namespace` has it. */
#ifndef CLUSTERD_RECORDS_NAMESPACE_H
#define CLUSTERD_RECORDS_NAMESPACE_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/error.h"

#define NAMESPACE_MAX 32                       /* bytes of a namespace's name */
#define NAME_PREFIX_MAX (NAMESPACE_MAX + 1)    /* bytes of its prefix */
#define NAME_PREFIX_SIZE (NAME_PREFIX_MAX + 1) /* with a NUL */
#define NAMESPACE_DEFAULT "default"
#define NAMESPACE_OWN "."           /* A client chooses this for the namespace of its token, or else `default`. */
#define NAMESPACE_OF_PERSON "user-" /* begins the name of the namespace of a Unix user's personal tokens */
#define NAMESPACE_VARIABLE "CLUSTERD_NAMESPACE"
#define NAMESPACE_FILE ".clusterd-namespace"

int namespace_check(struct slice name, struct error *error); /* ERR_INVALID unless a namespace can have this name */
bool namespace_is_personal(struct slice name);               /* `name` may also be a prefix. */
void namespace_of_person(struct slice user, char ret_name[NAMESPACE_MAX + 1]);
/* Writes the prefix of a valid namespace, which is empty for `default` and for "", and returns it. */
struct slice namespace_prefix(const char *name, char ret_prefix[NAME_PREFIX_SIZE]);

/* These two take a stored name apart. The prefix includes the tilde. */
struct slice name_prefix(struct slice stored);
struct slice name_short(struct slice stored);
struct slice name_namespace(struct slice stored); /* the prefix without the tilde */

static inline bool names_share_namespace(struct slice one, struct slice other)
{
	return slice_equal(name_prefix(one), name_prefix(other));
}

static inline bool name_has_prefix(struct slice stored, struct slice prefix)
{
	return slice_equal(name_prefix(stored), prefix);
}

/* Returns a terminated copy with the prefix, or `name` itself if either is empty. */
struct slice name_with_prefix(struct arena *arena, struct slice prefix, struct slice name);
/* Returns `text` itself if it does not begin with the prefix. */
struct slice name_without_prefix(struct slice prefix, struct slice text);
/* Appends a message for people, or a document of names, and omits the prefix wherever it begins a word. A command
 * that takes stored names, such as `clusterctl backup restore`, keeps them. */
void namespace_omit(struct slice prefix, struct slice text, struct buffer *out);
/* Appends a message that already has short names, and adds `--namespace NAME` to the commands that it recommends. */
void namespace_advise(struct slice name, struct slice text, struct buffer *out);
void namespace_shorten_advice(struct slice prefix, struct slice text, struct buffer *out); /* It does both. */
/* Appends the key that the cluster keeps for a job below `directory`, as in `staging~clusterd/options/web`. */
void namespace_key_of_job(const char *directory, struct slice job, struct buffer *out);

#endif
