/* Chooses the files that a command uploads. `deploy`, Compose and the setting `files` all use it, so that they leave out
 * the same things. It only reads the file system: the result is a list, which the caller sends in its own way.
 *
 *   pack.c         walks a directory
 *   report.c       tells the user what is left out, and what is sent although it may be private
 *   credentials.c  recognizes credentials and a node's data
 *   exclude.c      matches the patterns of --exclude
 *   ignored.c      asks git what it ignores */
#ifndef CLUSTERCTL_PACK_PACK_H
#define CLUSTERCTL_PACK_PACK_H

#include "command.h"

#include "base/arena.h"

#include <sys/stat.h>
#include <uthash.h>

/* A download moves an input that it replaces to this directory beside it, which no upload includes. */
#define REPLACED_FILES ".clusterd-old"

#define PACK_FILES_MAX 5000 /* files and links */

enum pack_kind { PACK_FILE, PACK_LINK, PACK_DIRECTORY, PACK_LEFT_OUT };

struct pack_entry {
	const char *name; /* in the upload */
	const char *path; /* on this machine */
	enum pack_kind kind;
	const char *target; /* of a link, relative to it */
	/* Why it is left out, or why it should perhaps not be sent, as in "is a node's data". NULL: it needs no message. */
	const char *remark;
	struct stat status; /* with links followed, unless it is for an archive */
	bool has_files;     /* it is a file or link that is sent, or a directory with one below it */
	UT_hash_handle hh;
};

/* A set of paths. Start with {0}. */
struct pack_paths {
	struct pack_path *all;
	struct arena arena;
};

void pack_paths_add(struct pack_paths *paths, struct slice path);
void pack_paths_finish(struct pack_paths *paths);

struct pack_rules {
	const struct context *context;    /* has the client's credentials, and the options --exclude */
	const struct pack_paths *named;   /* names that the user has given, which are sent in any case; may be NULL */
	const struct pack_paths *omitted; /* paths that do not exist for the packer; may be NULL */
	/* The directory is a project's source: also leave out what git ignores, .git, .env*, __pycache__ and virtual
	 * environments. Otherwise a job may get one of the named directories alone, so no link leads out of one. */
	bool is_project;
	bool follows_links; /* all of them, for a cluster that does not know links or a list of plain files */
	/* The files go into an archive, so their number and names are not limited, and every link stays as it is. */
	bool is_archive;
	const char *image; /* NULL, or a file that is uploaded as the image, and so is left out */
};

/* Start with {0}. */
struct pack {
	struct pack_entry **entries; /* each directory before its entries, and these in the order of their names */
	size_t count, capacity;
	size_t file_count; /* with the links */
	uint64_t bytes;
	struct pack_entry *by_name;
	struct arena arena;
};

/* Fills an empty pack from the file or directory `path`, which is the first entry and is called `name`. The name of the
 * working directory is "", and its path ".". A link stays a link if its target is sent too, and is followed otherwise.
 * ERR_LIMIT, ERR_IO or ERR_INVALID; the pack then has the entries that were found so far. */
int pack_select(struct pack *pack, const struct pack_rules *rules, const char *path, const char *name,
                struct error *error);
/* The file or link with this name, if it is sent. */
const struct pack_entry *pack_find(const struct pack *pack, const char *name);
void pack_finish(struct pack *pack);
/* Removes "./" from the start of a path, and slashes from its end. */
struct slice pack_trim(const char *path);

/* report.c. These print on standard error, and no line twice. */
void pack_print_remarks(const struct pack *pack);
/* Lists what is sent, and what is left out without a remark. */
void pack_print_summary(const struct pack *pack);
/* For a single file that is sent in any case: warns if it is a credential or looks like one. */
void pack_warn_of_file(const struct context *context, const char *path);
/* For an entry of a directory that the caller lists itself: whether it must be left out. It names a credential.
 * The patterns of --exclude are relative to the working directory. */
bool pack_leaves_out(const struct context *context, const char *path);
/* Tells whether --exclude matches the path or a directory in it. */
bool pack_excludes_path(const struct context *context, const char *path);

#endif
