/* A personal job runs as its owner, a Unix user, in the directory and with the environment of its submission. These are
 * the limits and names that the client, the leader and the nodes share. */
#ifndef CLUSTERD_RECORDS_PERSONAL_JOB_H
#define CLUSTERD_RECORDS_PERSONAL_JOB_H

#include "base/error.h"
#include "base/slice.h"

#define PERSONAL_OWNER_MAX 64U
#define PERSONAL_LABEL_MAX 256U
#define PERSONAL_SETTINGS_MAX (32U << 10)
#define PERSONAL_INPUT_MAX (2U << 20) /* This limits the packed script, arguments and variables together. */
#define PERSONAL_PRIORITY_MAX 50U     /* A personal token can ask for no more. */
#define PERSONAL_NAME_PREFIX "user-"  /* With the owner, this is the job's name, which no definition can have. */
#define PERSONAL_INPUT_PURPOSE "personal_input" /* This is the purpose of the input's envelope, and its table. */

/* A new personal job, from a log entry or from the rows of the job that it retries. */
struct personal_job {
	struct slice owner;
	struct slice label;
	struct slice settings; /* These are lines as in a job file. */
	bool is_confined;      /* `admin` has not asked for it, so it never runs as root or as a node's own user. */
	struct slice input_name;
	struct slice envelope; /* If this is empty, the job takes over the stored input of that name. */
	bool by_writer;        /* A `write` token has named the owner, so a node allows only its work users. */
};

static inline bool personal_name_is(struct slice name)
{
	return name.size > strlen(PERSONAL_NAME_PREFIX) &&
	       memcmp(name.data, PERSONAL_NAME_PREFIX, strlen(PERSONAL_NAME_PREFIX)) == 0;
}

/* Both return ERR_INVALID with an explanation. */
int personal_check_owner(struct slice owner, struct error *error);
int personal_check_label(struct slice label, struct error *error);

#endif
