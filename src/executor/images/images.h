/* This node's container images. Each is unpacked once, into DIR/images/HASH, by a child process (pull.c), and shares
 * its layers with the others (sandbox/layers.h). The directory appears by a rename when it is complete, and
 * sandboxes lock it while they use it. Everything that is known about an image is therefore on disk.
 * All functions are called on the loop's thread. */
#ifndef CLUSTERD_EXECUTOR_IMAGES_IMAGES_H
#define CLUSTERD_EXECUTOR_IMAGES_IMAGES_H

#include "executor/calls/secret_values.h"
#include "executor/files/transfer.h"
#include "net/loop.h"
#include "records/shared_pool.h"
#include "workflow/jobs/image.h"

struct images;

struct images_options {
	const char *directory;   /* absolute; it is created with the first image */
	struct file_store store; /* has the archives */
	msec kept;               /* an image is removed when it has been unused for this long */
	msec timeout;            /* how long a registry may send nothing */
	/* A pull has made progress or has ended. */
	void (*report)(void *context, struct slice pin, enum image_state state, const char *text);
	/* The result of images_resolve. `failure` is NULL on success. */
	void (*resolved)(void *context, uint64_t token, const struct image_record *record, const struct error *failure);
	/* The cluster's memory of registries, on the leader. As node_image_known and node_image_remember. */
	bool (*is_known)(void *context, struct slice name, struct slice digest, struct image_record *ret_record);
	void (*remember)(void *context, struct slice name, const struct image_record *record);
	/* Asks the leader about a pull. The answer goes to images_answered, possibly from inside this call. */
	void (*ask)(void *context, const struct image_settings *image);
	void *context;
};

struct images *images_create(struct loop *loop, const struct images_options *options);
void images_destroy(struct images *images); /* ends its pulls; NULL is fine */

/* As transfer_start, but the transfer also waits for the image, and fails if that cannot be pulled. `images` may be
 * NULL, and `image` may have no name. `secrets` may contain the registry's credentials. */
struct transfer *images_start_transfer(struct images *images, const struct image_settings *image,
                                       struct secret_values *secrets, struct transfer *take_transfer,
                                       const struct file_store *store, struct pool_user user);
void images_report_pool(struct images *images, struct pool_report *report); /* only while a pull waits */
/* Pulls an image ahead of its use. `report` is called, from inside this call if the image is here. */
void images_prepare(struct images *images, const struct image_settings *image, struct secret_values *secrets);
/* The manifests of an image that is about to be pulled, and the login to use unless its work has an `image_secret`. */
void images_answered(struct images *images, struct slice pin, struct slice manifests, struct secret_values *login);
/* Asks the registry for what the cluster does not know. `resolved` is called later, never from inside this call. */
void images_resolve(struct images *images, uint64_t token, const struct image_query *query,
                    struct secret_values *secrets);
/* The directory that has the image after its pull. */
struct slice images_path(const struct images *images, const struct image_settings *image, struct arena *arena);

/* Call it first in main(). It does not return if this process was started to pull or resolve an image. */
void images_pull_main(int argc, char **argv);

#endif
