/* What was typed to `submit`, checked: what becomes the text of a job is known to be right before anything is sent. */
#ifndef CLUSTERCTL_SUBMIT_OPTIONS_H
#define CLUSTERCTL_SUBMIT_OPTIONS_H

#include "command.h"

#include "apps/submit.h"

struct submit_options {
	char *name;            /* of the job */
	const char *placement; /* never NULL */
	const char *group;     /* NULL: none */
	uint64_t tasks;
	uint64_t workers;      /* 0: not given */
	char *list;            /* --on, which the nodes point into */
	char **nodes;
	size_t node_count;
	bool is_array;
	bool is_here;          /* The job is personal, and `name` is its label. */
	bool no_wait;
	bool reserves;         /* CPUs, memory or GPUs */
	bool is_sized;         /* An option gives resources or a time limit. */
	struct submitted_settings settings;
	struct arena arena;
};

/* false: something is wrong, which was told. submit_options_finish in any case. */
bool submit_options_read(const struct arguments *arguments, struct submit_options *ret_options);
void submit_options_finish(struct submit_options *options);

#endif
