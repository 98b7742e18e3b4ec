/* One problem of the cluster, in the form that the log, the catalog and the metrics share. The kind is a text, so that a
 * server can store kinds that only a newer leader knows. */
#ifndef CLUSTERD_RECORDS_PROBLEM_ROW_H
#define CLUSTERD_RECORDS_PROBLEM_ROW_H

#include "base/slice.h"
#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>

#define PROBLEM_TEXT_MAX 1024 /* bytes in each text of a row */

struct problem_row {
	struct slice kind, subject; /* the key */
	struct slice severity, cause, remedy;
	msec since_ms;
	uint64_t instance, job; /* one that is affected; 0: none */
	msec ended_ms;          /* 0: it lasts */
	bool announced;         /* a notice has told of its beginning */
	bool deleted;           /* in a change: the row is to be deleted */
	msec announced_ms;      /* when a notice last told of it; 0: not known. Neither of these is in the log. */
	msec acknowledged_until_ms;
};

/* The manual also lists a failed service as the warning job_failed, and alerts depend on that. So programs get the one problem
 * under both kinds: in the metrics, in the lists of a notice, and in the view `problem`. */
static inline bool problem_row_alias(const struct problem_row *row, struct problem_row *ret_alias)
{
	if (!slice_is(row->kind, "service_failed"))
		return false;
	*ret_alias = *row;
	ret_alias->kind = SLICE("job_failed");
	ret_alias->severity = SLICE("warning");
	return true;
}

#endif
