/* The settings with which a job describes itself to others and learns about them: `templates`, `on_change`, `route` and
 * `metrics`. A template is compiled to a workflow without calls, whose parameters are the job's and the template's inputs. */
#ifndef CLUSTERD_WORKFLOW_JOBS_TEMPLATE_H
#define CLUSTERD_WORKFLOW_JOBS_TEMPLATE_H

#include "workflow/definitions/definition.h"

#define TEMPLATES_MAX 16u                     /* of one job */
#define TEMPLATE_INPUTS_MAX 128u              /* different ones in one template */
#define TEMPLATE_SOURCE_SIZE_MAX (256u << 10) /* bytes */
#define TEMPLATES_OUTPUT_SIZE_MAX (1u << 20)  /* bytes, of all rendered files of a task */

struct span;

enum template_input_kind {
	TEMPLATE_ENDPOINTS,
	TEMPLATE_KEY,
	TEMPLATE_SECRET,
	TEMPLATE_ENV,
	TEMPLATE_ROUTES,
	TEMPLATE_INGRESS,
};

struct template_input {
	enum template_input_kind kind;
	struct slice parameter;
	struct slice name; /* of the job, key, secret or variable */
	struct slice port; /* TEMPLATE_ENDPOINTS */
	bool optional;     /* a key that may be missing */
	const struct span *span;
};

struct job_template {
	struct slice path;   /* absolute, or relative to the working directory */
	struct slice source; /* the name of the template's file */
	struct slice hash;
	const struct definition *expression;
	struct template_input *inputs;
	uint32_t input_count;
	bool secret; /* one of its inputs is */
};

enum template_change { TEMPLATE_CHANGE_NONE, TEMPLATE_CHANGE_RESTART, TEMPLATE_CHANGE_SIGNAL };

struct job_templates {
	struct job_template *all;
	uint32_t count;
	enum template_change on_change;
	int signal; /* TEMPLATE_CHANGE_SIGNAL */
};

#define JOB_ROUTES_MAX 1000u

/* One route, or `metrics`. */
struct job_target {
	struct slice port;     /* its name; empty for a redirect, and if `metrics` is absent */
	struct slice host;     /* may be empty, or start with "*." */
	struct slice path;     /* may be empty */
	struct slice redirect; /* a URL, or empty */
	struct slice auth;     /* the name of a secret, or empty */
	struct slice options;  /* the JSON object of route.h; empty if the route has neither options nor `auth` */
};

#endif
