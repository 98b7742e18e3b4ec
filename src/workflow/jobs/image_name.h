/* The name of an image in a registry, in its parts and completed as Docker does it: "postgres" is
 * docker.io/library/postgres:latest. Also the name of the secret in which the cluster keeps a registry's login. */
#ifndef CLUSTERD_WORKFLOW_JOBS_IMAGE_NAME_H
#define CLUSTERD_WORKFLOW_JOBS_IMAGE_NAME_H

#include "workflow/jobs/image.h"

#define IMAGE_DEFAULT_REGISTRY "docker.io"
#define IMAGE_DEFAULT_HOST "registry-1.docker.io" /* which serves it */
#define IMAGE_WRONG_LOGIN "the user or the password is wrong"
#define IMAGE_LOGIN_PREFIX "clusterd.registry."
#define IMAGE_PART_SIZE (IMAGE_NAME_SIZE_MAX + 32)

struct image_name {
	char registry[IMAGE_PART_SIZE];   /* the host in lower case, with its port */
	char repository[IMAGE_PART_SIZE]; /* the registry, a slash and the path */
	char tag[IMAGE_PART_SIZE];        /* empty if there is a digest */
	char digest[IMAGE_PIN_SIZE];      /* may be empty */
};

/* `name` must satisfy image_name_is_valid. */
void image_name_parse(struct slice name, struct image_name *ret_name);
/* REPOSITORY@DIGEST, under which the cluster remembers an image. Free it. */
char *image_name_pinned(struct slice name, struct slice digest);
/* REPOSITORY:TAG, whether or not the name also has a digest. Free it. */
char *image_name_tagged(struct slice name);
/* The registry that `host` names, or false if an image's name could not start with it. */
bool image_registry_parse(struct slice host, char ret_registry[IMAGE_PART_SIZE]);
/* The name of the secret with USER:PASSWORD for a registry. Free it. */
char *image_login_secret(const char *registry);

#endif
