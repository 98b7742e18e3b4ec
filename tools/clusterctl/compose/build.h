/* The images that a project builds. Private to this directory. A configuration is JSON, as in the OCI format. */
#ifndef CLUSTERCTL_COMPOSE_BUILD_H
#define CLUSTERCTL_COMPOSE_BUILD_H

#include "compose.h"

#include <time.h>

/* Builds the images of the selected services, puts their archives into the stage, and adds their descriptions. */
int compose_build_images(struct compose *compose);
/* Equal for images that differ only in their tags, their history or Compose's labels. */
const char *compose_image_identity(struct arena *arena, struct slice configuration);
/* The configuration in a Docker archive or in its outline, or else empty text. */
struct slice compose_image_read(struct arena *arena, const char *archive);
/* Downloads a stored file to the stage, unless it is there. Returns an ERR_ code. */
int compose_image_fetch(struct context *context, const char *hash, const char *path);
/* The path of the outline of such an image that the cluster has, preferably the job's own; or NULL. */
const char *compose_image_find(struct compose *compose, const struct compose_job *job, const char *identity);

/* An image that the builder has for a service. */
struct compose_build {
	const struct compose_job *job;
	const char *identity;
	bool has_run;          /* this command has run its build, */
	bool is_new;           /* and that has not just given the image that the builder had */
	struct timespec start; /* no later than the build's */
	const char *(*identify_base)(void *context, const char *name); /* NULL: it is not known what that adds */
	void *context;
};
/* rebuilds.c: as compose_image_find, but also finds an image that an earlier build has made from the same inputs. */
const char *compose_build_find(struct compose *compose, const struct compose_build *build);
/* build_inputs.c: a digest of all that a builder's cache would compare, or NULL if that is not known. */
const char *compose_build_inputs(struct compose *compose, const struct compose_build *build);

#endif
