/* Turns the HEALTHCHECK of an image into the health check of a job that has `health = image`. */
#ifndef CLUSTERD_EXECUTOR_IMAGES_HEALTH_CHECK_H
#define CLUSTERD_EXECUTOR_IMAGES_HEALTH_CHECK_H

#include "workflow/jobs/job.h"

/* Makes a JOB_CHECK_IMAGE a JOB_CHECK_EXEC, whose words are in the arena. What the job has set is kept. `config` is the
 * text of the image's configuration. ERR_NOT_FOUND: it has no check. */
int image_check_parse(struct slice config, struct arena *arena, struct job_check *check, struct error *error);
/* The same for the unpacked image in this directory. */
int image_check_read(struct slice directory, struct arena *arena, struct job_check *check, struct error *error);

#endif
