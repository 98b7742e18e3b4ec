/* Definitions and files for a node that keeps no log. For the node's own files. */
#ifndef CLUSTERD_NODE_CALLS_SUPPLY_H
#define CLUSTERD_NODE_CALLS_SUPPLY_H

#include "node/node.h"
#include "wire/content.h"

#include <uthash.h>

struct supplied { /* all its files are here */
	const struct definition *process;
	UT_hash_handle hh;
};

struct supply {
	bool wants_units; /* there may be more */
	bool asking;
	bool lost;        /* what was asked, or the answer, may be */
	bool failed;      /* the last file: it is asked for again some time later */
	uint64_t unit;    /* that is asked for … */
	char hash[CONTENT_HASH_SIZE]; /* … or, not empty, the file */
	char task_file[CONTENT_HASH_SIZE]; /* the file that a task waits for; empty: none */
	uint64_t refused_unit;             /* the last one that was reported as not compiled */
	struct buffer got;
	msec asked_at;
	struct supplied *supplied;
};

/* Something is registered that is not known here. */
void supply_want(struct node *node);
/* Another one leads, or the connection with the leader is new: what is on its way may never come. */
void supply_lost(struct node *node);
/* Whether the files of the process are here; if not, one that is missing. On a node with a log they always are. */
bool supply_is_complete(struct node *node, const struct definition *process, struct slice *ret_missing);
msec supply_deadline(const struct node *node);
void supply_finish(struct node *node);

#endif
