/* What the log records about stored files. catalog/tables/stored_files.h explains the table. */
#ifndef CLUSTERD_RECORDS_STORED_FILE_EVENT_H
#define CLUSTERD_RECORDS_STORED_FILE_EVENT_H

#define STORED_FILE_PREFIX_DIGITS 32
#define STORED_FILES_MAX 256 /* in one entry or request */
#define STORED_FILE_KEPT_MAX_MS (100LL * 365 * 24 * 3600 * 1000)

/* These numbers are in the log. */
enum stored_file_event {
	FILE_STORED,     /* a node has the file */
	FILE_REFERENCED, /* something refers to it, or is about to */
	FILE_UNUSED,     /* nothing refers to it */
	FILE_FORGOTTEN,  /* an administrator has given it up */
	FILE_EVENT_END,
};

#endif
