/* Registering for `deploy` and Compose. command.h has the plain forms. */
#ifndef CLUSTERCTL_WORKFLOWS_REGISTRATION_H
#define CLUSTERCTL_WORKFLOWS_REGISTRATION_H

#include "pack/pack.h"
#include "workflow/registry/registry.h"

/* Each member may be NULL. The first two are for a text whose path is in the working directory. */
struct project_files {
	const struct pack *chosen; /* what the entries of `files` stand for */
	const char *archive;       /* the file from which the image that the text names is read */
	const char *commit;        /* what a new build records */
	const char *const *pins;   /* pairs of the name of an image and the digest that it is to have */
	size_t pin_words;
	Clusterd__Wire__ProjectChange *change; /* the jobs are the services of this project */
	Clusterd__Wire__ProjectSecret **secrets;
	size_t secret_count;
};

/* As register_text, but the files stay out of the table `file`, and the role `read` cannot download them. */
int register_project(struct context *context, const char *path, struct slice text, struct project_files files,
                     enum registration_mode mode, struct buffer *ret_json);
/* As register_text, with a name and the options of queries/own_jobs.h. */
int register_own_jobs(struct context *context, const char *name, struct slice options, enum registration_mode mode,
                      struct buffer *ret_json);
/* Sends the files of `apply`. The attachments of each are relative to its own directory. */
int register_applied(struct context *context, const char *const *paths, size_t count,
                     Clusterd__Wire__ProjectChange *change, struct buffer *ret_json);
/* Registers the file of `run`, together with those of --with. */
int register_for_run(struct context *context, const struct arguments *arguments, struct buffer *ret_json);
/* The same files with their attachments, as a registration would have them. The caller frees the list and the arena. */
struct local_unit {
	struct source_file *sources;
	size_t source_count;
	struct attachment *attachments;
	size_t attachment_count;
	struct arena arena;
};
/* This uploads nothing. */
int local_unit_read(struct context *context, const struct arguments *arguments, struct local_unit *unit);
/* The version that the response to a registration has for a name, or 0. */
uint32_t registered_version(struct slice json, const char *name);
/* The workflow that `run` means in such a response, with its @VERSION. Free it. NULL after printing an error. */
char *choose_workflow(struct slice json, const struct arguments *arguments);
/* Whether all servers are new enough for a feature of records/version.h. Returns 1, 0, or an ERR_ code. */
int cluster_has_feature(struct context *context, int feature);

#endif
