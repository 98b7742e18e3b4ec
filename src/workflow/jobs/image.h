/* The container image of a process or job.
 *
 * A definition names an image, and its registration pins that name to exact bytes. Both kinds of pin travel as
 * attachments, so they are stored and sent to agents with the sources. An archive is an uploaded attachment whose path
 * is the whole name. For an image in a registry, the leader adds an empty attachment whose path is
 * IMAGE_PIN_PREFIX NAME " " DIGEST. The parts of an archive (executor/images/outline.h) are attached as
 * NAME IMAGE_PART_INFIX NUMBER, so that the cluster keeps them for as long as the archive. */
#ifndef CLUSTERD_WORKFLOW_JOBS_IMAGE_H
#define CLUSTERD_WORKFLOW_JOBS_IMAGE_H

#include "base/slice.h"

#define IMAGE_NAME_SIZE_MAX 400
#define IMAGE_PIN_SIZE 96 /* with a NUL */
#define IMAGE_PIN_PREFIX "/image "
#define IMAGE_PART_INFIX "//" /* no valid name contains it */
#define IMAGE_DIGEST_PREFIX "sha256:"
#define IMAGE_HASH_DIGITS 64
#define IMAGE_ENTRY_POINT "(entry point)"             /* the first word of a job without `exec` */
#define IMAGE_SECRET_VARIABLE "CLUSTERD_IMAGE_SECRET" /* `image_secret` is one of the `secrets`, under this name */
/* The scheduler and the dispatcher see these tags on a node that cannot run such work. */
#define TAG_NO_SANDBOX "clusterd.no-sandbox"
#define TAG_NO_ISOLATION "clusterd.no-isolation"
#define TAG_NO_IMAGES "clusterd.no-images"

struct image_settings {
	struct slice name;    /* as it was written; empty: there is no image */
	struct slice pin;     /* "sha256:HEX", or "HEX:SIZE" of a stored archive; empty: not resolved yet */
	struct slice secret;  /* the name of the registry's credentials; empty: none */
	bool own_stop_signal; /* the job sets `stop_signal` */
};

/* What a registry has said about a digest. */
struct image_record {
	struct slice digest;
	/* A JSON array of strings: the manifest with this digest and, if that is an index, the one for the leader's platform.
	 * Empty: they are not known. */
	struct slice manifests;
	struct slice description; /* the JSON object that answers a DescribeImage, without the digest; may be empty */
};

#define IMAGE_MANIFESTS_SIZE_MAX 65536 /* larger ones are not remembered */

/* What the leader wants to know about an image in a registry. */
struct image_query {
	struct slice name;
	struct slice digest; /* empty: the one that the tag has now */
	bool describes;
	bool dry_run; /* the cluster does not remember the result */
};

/* When a tag is looked up in its registry. Sent in a DescribeImage message. */
enum pull_policy { PULL_ALWAYS, PULL_MISSING, PULL_NEVER };

enum image_state { IMAGE_PULLING, IMAGE_READY, IMAGE_FAILED }; /* sent in a PullReport message */

/* The file that an "oci-archive:" or "docker-archive:" name refers to; `data` is NULL for any other name. */
struct slice image_archive_path(struct slice name);
bool image_name_is_valid(struct slice name);
/* The 64 hex digits that identify the content; empty if `pin` does not fit the name. */
struct slice image_hash(const struct image_settings *image);

#endif
