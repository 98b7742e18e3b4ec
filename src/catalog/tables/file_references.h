/* Finds the stored files that a catalog refers to. No table lists the references: the values of retained instances,
 * signals, jobs and keys are searched for mentions of hashes, so a reference counts wherever it is. What a server keeps
 * and fetches, what a backup needs, and what `file list` shows all come from this one search. */
#ifndef CLUSTERD_CATALOG_FILE_REFERENCES_H
#define CLUSTERD_CATALOG_FILE_REFERENCES_H

#include "base/error.h"
#include "catalog/tables/stored_files.h"
#include "records/file_mention.h"

struct file_reference {
	struct slice hash;
	uint64_t size; /* may be FILE_SIZE_UNKNOWN unless it is required */
	bool recorded; /* in stored_file, and not forgotten */
	/* The file is lost if no node has it. Without a row in stored_file, as in the catalog of an earlier release, that
	 * holds only for attachments and for large arguments and results. Any other mention may never have been uploaded. */
	bool required;
	bool intermediate; /* releasing the files of its instance drops this reference */
	const char *table;
	uint64_t instance;   /* 0: none */
	struct slice owner;  /* the key, or the name of the workflow, step or job; no data: none */
	struct slice object; /* see file_mention_object */
};

struct file_search {
	void (*reference)(void *context, const struct file_reference *reference); /* for each mention */
	/* These follow, unless they are NULL: all rows of stored_file, and those of file_release that can be deleted. */
	void (*stored)(void *context, const struct stored_file *row);
	void (*ended_release)(void *context, uint64_t instance);
	void *context;
	void (*released)(void *context, struct slice hash); /* for each mention that no longer counts; may be NULL */
	/* See searched_rows.h. The result is the same, but a search that decides what to delete does not rely on that. */
	bool skips_searched_rows;
};

/* Reads the catalog or backup at `path` on a connection of its own; any thread may call it. */
int catalog_file_references(const char *path, const struct file_search *request, struct error *error);

/* These return a code of SQLite's. The second gives a connection the virtual table file_reference. */
struct sqlite3;
int file_search_run(struct sqlite3 *database, const struct file_search *request);
int file_reference_table_add(struct sqlite3 *database);

#endif
