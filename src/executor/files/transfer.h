/* Moves files between a step's working directory and a store. A node's store is executor/programs; that of
 * `clusterctl worker run` talks to a node. All functions are called on the loop's thread. */
#ifndef CLUSTERD_EXECUTOR_FILES_TRANSFER_H
#define CLUSTERD_EXECUTOR_FILES_TRANSFER_H

#include "workflow/types/file_value.h"

#include <sys/types.h>

/* `failure` is NULL on success. After collecting, `value` is the result with File values in place of the paths. */
typedef void transfer_done(void *owner, const char *failure, struct slice value);

struct transfer_item {
	struct file_id id; /* when collecting, the store fills it in */
	const char *path;
	mode_t mode; /* its permissions */
};

struct transfer {
	bool collects;
	struct transfer_item *items;
	size_t count;
	size_t capacity;
	const char *directory; /* that the paths are relative to */
	const char *other;     /* collected paths may also lead into this directory; may be NULL */
	bool disposable;       /* nothing uses the directories any more, so their files need not be copied */
	bool only_paths;       /* A result cannot name a stored file, which may be that of another namespace. */
	bool isolated;         /* the step must not share a file with the store, so its results are copied */
	bool lasting;          /* the placed files outlive a step, so no other transfer waits for their space */
	const char *failure;   /* known from the start; the store only reports it */
	uint64_t instance;     /* with `ref`, the call that waits for its inputs; 0: none */
	uint32_t ref;
	struct slice shape;
	bool has_directories; /* so the result changes even if there is no file to move */
	struct slice value;
	transfer_done *done; /* NULL: cancelled */
	void *owner;
	struct arena arena;
};

struct file_store {
	/* Carries out the transfer and later calls transfer_finish, never from inside this call. */
	void (*start)(void *context, struct transfer *take_transfer);
	void *context;
};

struct transfer *transfer_create(const char *directory, transfer_done *done, void *owner);
/* Adds those attachments whose content is in the store, to be placed in the directory. */
void transfer_add_attachments(struct transfer *transfer, const struct process_file *files, uint32_t count);
/* Adds the paths that a result has in place of Files, to be collected from the directory. */
void transfer_add_results(struct transfer *transfer, struct slice shape, struct slice value, const char *other,
                          bool disposable);
/* Returns the transfer, or NULL if it had nothing to do and was destroyed without calling `done`. */
struct transfer *transfer_start(struct transfer *take_transfer, const struct file_store *store);
/* `done` will not be called. The store still finishes the transfer. NULL is fine. */
void transfer_cancel(struct transfer *transfer);
/* For the store: calls `done` and destroys the transfer. */
void transfer_finish(struct transfer *take_transfer, const char *failure);

#endif
