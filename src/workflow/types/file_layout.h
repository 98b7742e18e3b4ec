/* Decides in which directories the Files and Directories of a value lie, in a step and in a download.
 *
 * Tools look for an index beside its file, so *companions* such as reads.bam and reads.bam.bai must share a directory.
 * They are found from the innermost record or list outwards. A name's *stem* ends at its first dot that is not leading.
 * If the files of a stem that have no companions yet have two or more names, each equally often, then the kth
 * occurrences of those names are companions. At last, the same holds for any names that are repeated equally often.
 * In a record in which no name of a stem is repeated, all files of that stem are companions, however deep they lie. */
#ifndef CLUSTERD_WORKFLOW_FILE_LAYOUT_H
#define CLUSTERD_WORKFLOW_FILE_LAYOUT_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/error.h"

#include <stdint.h>

/* One occurrence of a File or a Directory. */
struct layout_file {
	struct slice value; /* points into the JSON */
	const char *name;
	const char *stem;
	bool is_directory;
	struct layout_file *first;       /* of its companions and itself, in the JSON */
	struct layout_file *next;        /* a list of them that begins at `first` */
	struct layout_file *inner_first; /* `first` before a record joined it with other companions */
	bool is_guess;                   /* only the order says that it belongs to `first` */
	const char *place;               /* the keys and indexes that lead to it, as in "/aligned/1/bam" */
	const char *record;              /* the place of the record whose member it or its companion is, or NULL */
	size_t repeats;                  /* how many files with its name were left for the last rule */
	uint32_t number;                 /* see file_layout_number */
	const char *path;                /* see file_layout_mirror */
};

struct file_layout {
	struct layout_file *all; /* in the order of the JSON */
	size_t count, capacity;
	bool has_invalid; /* values, which are left out */
	bool is_mirrored;
	bool has_flat_lists;
	const char *naming_field; /* this and the next two are for file_layout_init_tree */
	struct error *naming_error;
	bool has_named_list;
	struct arena arena;
};

void file_layout_init(struct file_layout *layout, struct slice shape, struct slice json);
/* Does the same, and then file_layout_mirror. If the records of a list have `field`, which may be NULL, their places have its
 * values instead of indexes. With `flat_lists`, the items of any other list share one directory. ERR_INVALID: a value is
 * repeated or cannot name a directory, no list has the field, or two paths clash. Finish the layout in any case. */
int file_layout_init_tree(struct file_layout *layout, struct slice shape, struct slice json, const char *field,
                          bool flat_lists, struct error *error);
void file_layout_finish(struct file_layout *layout);
/* Appends a warning and returns true if a file may belong to any of several others that have one name. After
 * file_layout_mirror, only files that it has put beside another count. */
bool file_layout_warn(const struct file_layout *layout, struct buffer *out);
/* Sets the `number` of each file's directory. The nth different value with a name gets n, except that companions which
 * this would separate go to one directory that has no other file of their stem. */
void file_layout_number(struct file_layout *layout);
/* Gives each file a `path` of its own that follows the structure of the value, such as "/aligned/1/sorted.bam". The
 * files of a record share its directory, unless names clash there. So do their companions in its lists, and companions
 * in one list. */
void file_layout_mirror(struct file_layout *layout);

#endif
