/* One table has the options of all of Slurm's commands, for command lines, variables and #SBATCH lines alike. */
#ifndef CLUSTERCTL_SLURM_OPTIONS_H
#define CLUSTERCTL_SLURM_OPTIONS_H

#include "slurm.h"

#define OPTIONS_MAX 256

enum slurm_command_id {
	SBATCH = 1,
	SRUN = 2,
	SQUEUE = 4,
	SACCT = 8,
	SCANCEL = 16,
	SINFO = 32,
	SCONTROL = 64,
	SACCTMGR = 128,
	SSHARE = 256,
	SALLOC = 512,
	SSTAT = 1024,
	SEFF = 2048,
};

/* An option from a later source replaces one from an earlier source. */
enum option_source { NOT_GIVEN, FROM_SCRIPT, FROM_VARIABLE, FROM_COMMAND_LINE };

struct slurm_arguments {
	enum slurm_command_id command;
	const char *values[OPTIONS_MAX]; /* These are in the order of the table. */
	enum option_source sources[OPTIONS_MAX];
	char **argv;  /* This is the whole command line. */
	char **words; /* These follow the options, and end with NULL. */
	int word_count;
};

struct slurm_option {
	const char *name;
	char letter;
	const char *argument; /* NULL means a switch, and brackets mean an optional value. */
	unsigned commands;
	enum { TRANSLATED, IGNORED, REFUSED } treatment;
	const char *text;     /* This gives the effect or, for a refused option, the alternative. */
	const char *variable; /* It has the default, after the command's name in capitals and an underscore. */
	const char *
		harmless; /* These values are neither refused nor warned of, since they describe what happens anyway. */
	const char *same_as; /* The option is another spelling of this one. */
	bool is_for_job;     /* It describes a whole job, so it has no effect on a step. */
	bool repeats;        /* The values of a repeated option form one list. */
};

struct slurm_command {
	const char *name;
	enum slurm_command_id id;
	const char *usage;
	int (*run)(struct context *context, const struct slurm_arguments *arguments);
};

/* Both end with a row that has no name. */
extern const struct slurm_option slurm_options[];
extern const struct slurm_command slurm_commands[];

/* The following functions return an exit code, after printing what is wrong. */
int slurm_options_read(struct slurm_arguments *arguments, enum option_source source, int argc, char **argv);
int slurm_options_read_script(struct slurm_arguments *arguments, const char *script);
/* Refuses what cannot be translated, and warns of what has no effect. slurm_options_read does that itself, except for
 * `sbatch`, whose script can add options, and for `srun`. */
int slurm_options_check(const struct slurm_arguments *arguments);
/* Does the same for `srun` inside a job. */
int slurm_options_check_step(const struct slurm_arguments *arguments);
/* Prints a warning, unless the command has the option --quiet. */
void slurm_warn(const struct slurm_arguments *arguments, const char *text);

/* Returns NULL if the option was not given, and the empty text for a switch. */
const char *slurm_option(const struct slurm_arguments *arguments, const char *name);
enum option_source slurm_option_source(const struct slurm_arguments *arguments, const char *name);
/* Reads a number from 1 on, and leaves `ret_number` alone if the option was not given. Returns false after an error. */
bool slurm_option_count(const struct slurm_arguments *arguments, const char *name, uint64_t *ret_number);

void slurm_options_print(const struct slurm_command *command);
void slurm_options_print_reference(void);

int run_sbatch(struct context *context, const struct slurm_arguments *arguments);
int run_srun(struct context *context, const struct slurm_arguments *arguments);
int run_salloc(struct context *context, const struct slurm_arguments *arguments);
int run_sstat(struct context *context, const struct slurm_arguments *arguments);
int run_seff(struct context *context, const struct slurm_arguments *arguments);
int run_squeue(struct context *context, const struct slurm_arguments *arguments);
int run_sacct(struct context *context, const struct slurm_arguments *arguments);
int run_scancel(struct context *context, const struct slurm_arguments *arguments);
int run_sinfo(struct context *context, const struct slurm_arguments *arguments);
int run_scontrol(struct context *context, const struct slurm_arguments *arguments);

#endif
