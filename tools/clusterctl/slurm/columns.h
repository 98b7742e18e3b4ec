/* The fields that `squeue`, `sacct` and `sinfo` can print, and their layout in columns. */
#ifndef CLUSTERCTL_SLURM_COLUMNS_H
#define CLUSTERCTL_SLURM_COLUMNS_H

#include "options.h"

/* A table of these ends with one that has no name. */
struct slurm_field {
	const char *name;
	char letter;
	const char *header; /* NULL means the name. */
	int value;          /* This tells the command what to print. */
	int width;          /* This is the default of `sacct`. A negative width aligns the text to the left. */
};

struct slurm_column {
	const struct slurm_field *field; /* A column without a field has only its suffix. */
	int width;                       /* As above, but 0 means as wide as the text. */
	const char *suffix;
};

struct slurm_columns {
	struct slurm_column *all;
	size_t count;
	bool marks_cuts; /* A text that is too long ends with a plus sign. */
};

extern const struct slurm_field squeue_fields[], sacct_fields[], sinfo_fields[], sstat_fields[];

void columns_add(struct slurm_columns *columns, struct slurm_column column);
/* Returns NULL if there is no such field. A name of one character is a letter. */
const struct slurm_field *columns_find(const struct slurm_field *fields, const char *name);
/* Reads --format or --Format of `squeue` and `sinfo`, or else `otherwise`. Returns an exit code. */
int columns_read(const struct slurm_arguments *arguments, const struct slurm_field *fields, const char *otherwise,
                 struct slurm_columns *ret_columns);
void columns_append(const struct slurm_columns *columns, size_t index, const char *text, struct buffer *line);
/* Does nothing with --noheader. With --long, the date comes first. */
void columns_print_header(const struct slurm_arguments *arguments, const struct slurm_columns *columns);
/* Lists the fields for the reference. `fields` may be NULL. */
void columns_print_fields(const struct slurm_field *fields);

/* sacct.c has these for `sacct` and `sstat`, which spell their columns in another way. */
int accounting_read_columns(const struct slurm_arguments *arguments, const struct slurm_field *fields,
                            const char *otherwise, struct slurm_columns *ret_columns);
void accounting_print_header(const struct slurm_arguments *arguments, const struct slurm_columns *columns);
struct slurm_list accounting_names(const struct slurm_field *fields);

#endif
