/* What is registered: processes (atomic), workflows (composite) and jobs, immutable, each with a version. */
#ifndef CLUSTERD_WORKFLOW_DEFINITION_H
#define CLUSTERD_WORKFLOW_DEFINITION_H

#include "base/time.h"
#include "workflow/attachments/file_link.h"
#include "workflow/steps/isolation.h"
#include "workflow/compiler/program.h"
#include "workflow/steps/resources.h"
#include "workflow/steps/secret_use.h"
#include "workflow/types/type.h"

enum definition_kind { DEFINITION_PROCESS, DEFINITION_WORKFLOW, DEFINITION_JOB };

/* "process", … */
const char *definition_kind_name(enum definition_kind kind);

enum stdout_form { STDOUT_JSON, STDOUT_TEXT, STDOUT_LINES, STDOUT_NONE };
enum stdin_form { STDIN_UNSET, STDIN_ARGUMENTS, STDIN_NONE, STDIN_FILE };

#define COMMAND_WORD_EXPRESSION INT32_MAX

/* One word of a command line: literal text, the value of a parameter, or an expression over the parameters. */
struct command_word {
	struct slice literal;
	int param; /* −1: literal; else the index of the parameter. A Text goes as its characters, all else as JSON */
	const struct definition *expression; /* if param is COMMAND_WORD_EXPRESSION: a workflow that makes no calls */
	bool fills_variables; /* The parameter gives the words that the prelude of a script reads (steps/script.h). */
};

/* `...e`, which gives a word for each item of a list. The literal of an expression is its source. */
static inline bool command_word_spreads(const struct command_word *word)
{
	return word->param == COMMAND_WORD_EXPRESSION && word->literal.data[0] == '.';
}

/* How words show values other than texts. Instances and jobs from before FEATURE_NORMAL_TEXT keep WORDS_AS_WRITTEN. */
enum word_form { WORDS_NORMAL, WORDS_AS_WRITTEN };

struct process_file {
	struct slice path; /* relative, plain, no ".."; its content is the attachment of that path */
	struct slice hash; /* of the content, 32 lower-case hex digits (XXH128); from the attachments */
	uint32_t mode;     /* of a File argument, or from `file_modes`; 0: the usual one */
};

/* Its content is in the nodes' stores instead of the catalog, and its hash is "SHA256:SIZE". */
static inline bool process_file_is_stored(const struct process_file *file)
{
	return file->hash.size != 0 && memchr(file->hash.data, ':', file->hash.size) != NULL;
}

/* It is neither stored nor a symbolic link. */
static inline bool process_file_is_in_catalog(const struct process_file *file)
{
	return !process_file_is_stored(file) && !file_hash_is_link(file->hash);
}

struct process_variable {
	struct slice name;
	struct slice value;
	const struct command_word *word; /* not NULL: the value depends on the arguments, see command_variables */
};

#define PROCESS_MEMORY_ENTRIES_MAX 16U
#define PROCESS_TIMEOUT_DEFAULT ((msec)3600 * 1000)
#define CACHE_NEVER (-1) /* `cache = false` */

/* Settings of an atomic process, defaults filled in. */
struct process_settings {
	struct command_word *exec; /* count 0: not given */
	uint32_t exec_count;
	bool is_script;            /* `exec` was made from `script`. */
	struct command_word *pool; /* literals only */
	uint32_t pool_count;
	const struct definition *job; /* a batch job; NULL: not given */
	struct process_file *files;
	uint32_t file_count;
	struct process_variable *env;
	uint32_t env_count;
	struct secret_uses secrets;
	struct slice *on; /* tags */
	uint32_t on_count;
	struct isolation_settings isolation;
	struct slice partition; /* Only a person's process has one. If it is empty, the default partition applies. */
	enum stdout_form stdout_form;
	msec timeout;       /* of an attempt, from its start; default 1 h */
	const struct definition *timeout_expression; /* If this is not NULL, see workflow/steps/demand.h. */
	bool has_timeout;   /* it is not the default */
	msec start_timeout; /* from ready to started; 0: none */
	msec heartbeat;     /* longest silence while running; 0: none */
	uint32_t retries;   /* further attempts; default 2. UINT32_MAX: unlimited */
	msec backoff;       /* before the second attempt, doubles; default 1 s */
	msec backoff_max;   /* default 1 min */
	bool jitter;        /* each delay is a random part of the backoff */
	uint32_t concurrency; /* attempts that may run at the same time in the whole cluster; 0: no limit */
	uint32_t rate_count;  /* attempts that may start in each `rate_period` in the whole cluster; 0: no limit */
	msec rate_period;
	struct slice limit_by; /* the parameter to each of whose values those two limits apply; empty: none */
	uint64_t fatal_exit_codes[4]; /* bit N: an attempt that exits with code N is not retried */
	struct slice result_path;     /* the file that holds the result; empty: the result is on stdout */
	const struct output_rule *output; /* workflow/steps/outputs.h; NULL: the program names the files of its result */
	bool stdout_to_file;              /* `stdout = file` */
	uint32_t cpu;                 /* thousandths of a CPU */
	const struct definition *cpu_expression;
	const struct definition *memory_expression;
	uint64_t *memory;             /* bytes for the first attempt, the second, …; the last entry repeats */
	uint32_t memory_count;
	uint32_t gpus;
	struct resource_request resources; /* without `gpus`, because `with` replaces each by itself */
	msec cache;                        /* how long a result is reused; 0: not set; or CACHE_NEVER */
	enum stdin_form stdin_form;
	bool stdin_is_default;          /* STDIN_NONE was chosen because the process does not set `stdin`. */
	bool prints_paths;              /* Any file may be an output. Versions from before FEATURE_SCRIPTS lack this. */
	struct command_word stdin_file; /* With STDIN_FILE, this word gives the path of the file. */
	struct slice prepare;           /* This shell command creates the step's environment. It may be empty. */
};

static inline bool process_asks_for_resources(const struct process_settings *settings)
{
	return settings->cpu != 0 || settings->memory_count != 0 || settings->gpus != 0 || settings->resources.count != 0 ||
	       settings->cpu_expression != NULL || settings->memory_expression != NULL;
}

static inline bool process_computes_demand(const struct process_settings *settings)
{
	return settings->cpu_expression != NULL || settings->memory_expression != NULL ||
	       settings->timeout_expression != NULL;
}

/* Whether each attempt runs as a job of one task (workflow/jobs/step_job.h). Those of a person always do, so that the
 * administrator's policy applies to them. */
static inline bool process_is_scheduled(const struct process_settings *settings)
{
	return (process_asks_for_resources(settings) || settings->isolation.is_of_person) && settings->exec_count != 0;
}

/* The entry of `memory` for the attempt with this number, which starts at 1. Attempts with different results wait in
 * different queues, so with an expression each of the first attempts counts as an entry. */
static inline uint32_t process_memory_index(const struct process_settings *settings, uint32_t attempt)
{
	bool is_computed = settings->memory_expression != NULL;
	uint32_t count = is_computed ? PROCESS_MEMORY_ENTRIES_MAX : settings->memory_count;
	uint32_t entries = attempt < count ? attempt : count;
	return entries > 0 ? entries - 1 : 0;
}

static inline bool process_exit_is_fatal(const struct process_settings *settings, int code)
{
	return code > 0 && code < 256 && (settings->fatal_exit_codes[code / 64] >> (code % 64) & 1) != 0;
}

struct param {
	struct slice name;
	const struct type *type;
	bool has_default;
	struct slice default_json;
};

enum { SIGNAL_KEY_NONE = 1, SIGNAL_KEY_TEXT = 2, SIGNAL_KEY_NUMBER = 4, SIGNAL_KEY_OTHER = 8 /* any value */ };

/* Type of signal `name` in a workflow and all its frames. */
struct signal_type {
	struct slice name;
	const struct type *type;
	unsigned keys; /* SIGNAL_KEY_ bits: the keys that its waits use; 0: unknown */
};

struct job_settings;
struct start_rules;

/* What a call asks of a worker. All but the first belong to a workflow that is a function in that worker. */
enum duty {
	DUTY_CALL,
	DUTY_RUN,        /* a step that exists only inside the function */
	DUTY_STARTED,    /* the same, which one worker has begun already */
	DUTY_ACTIVATION, /* continuing the function */
	DUTY_SUSPECT,    /* the same, after workers have been lost with it */
	DUTY_COUNT,
};

struct definition {
	enum definition_kind kind;
	struct slice name;
	uint32_t version;           /* 1, 2, …; given by the registry */
	/* The state machine version that a node needs to know this definition; 0: any. A node compiles all units in order, so
	 * new syntax in an earlier unit counts too. */
	uint32_t since;
	struct param *params;
	uint32_t param_count;
	const struct type *result;  /* NULL: jobs */
	struct slice signature;     /* "(x: X) -> A * B"; jobs: "(x: X)" */
	struct slice argument_files; /* where the arguments and the result have Files: shapes of file_value.h */
	struct slice result_files;
	/* A declaration with Files, as SDKs before release 0.9 write it: with the record {name, size, sha256} for each
	 * File. It is never registered, and only its types are used. NULL for all other definitions. */
	const struct definition *plain;
	struct slice source;        /* the text of the declaration */
	uint64_t fingerprint;       /* of its tokens, the types and attachments it uses and the versions it is bound to */
	const struct definition **bound; /* the versions that it calls, runs as a job, or is a variant of; one may repeat */
	uint32_t bound_count;
	struct process_settings settings; /* processes */
	struct job_settings *job;         /* jobs: workflow/jobs/job.h */
	struct program *program;          /* Only definitions of .flow files have a program. */
	const bool *used_params;          /* The expression of a word has a flag for each parameter that it names. */
	struct signal_type *signals;      /* workflows */
	uint32_t signal_count;
	bool scoped;                      /* workflows: it, or one that it calls, has try, race, undo or with */
	bool declared;                    /* by a worker, and not in a .flow file */
	bool came_with_workflow;          /* The .flow files that registered it also have a workflow. */
	uint32_t restores;                /* This is the earlier version that it repeats for its start rules, or 0. */
	bool open;                        /* it takes any object as its arguments */
	enum duty duty;
	const struct definition *duties;  /* declared workflows, which have no program: a process for each duty */
	const struct definition *step;    /* plain tasks, which are declared workflows without a function: their process */
	const struct definition *schedule; /* declared workflows: the periodic job that they ask for, or NULL */
	const struct start_rules *rules;   /* A declared workflow may have these; see workflow/code/start_rules.h. */
	bool decides;                     /* workflows: it, or one that it calls, has a fail, signal or sleep of its own */
	const struct definition *newer;   /* the next version, once that is registered */
	struct slice path;                /* of its .flow file, as the user named it; empty if a worker declared it */
	/* These two count only in the newest version. See owners.h. */
	struct slice project;             /* that has applied it; empty: none */
	bool pruned;                      /* that project has removed it, and no longer owns the name */
};

/* A process with the settings of a `with` has the number of those in the upper bits of its version, so that every node
 * finds it by name and version. */
#define DEFINITION_VERSION_BITS 20
#define DEFINITION_VERSION_MASK ((1u << DEFINITION_VERSION_BITS) - 1)

/* The version that was registered, which is the one that people see. */
static inline uint32_t definition_version(const struct definition *definition)
{
	return definition->version & DEFINITION_VERSION_MASK;
}

static inline bool definition_is_function(const struct definition *definition)
{
	return definition->duties != NULL && definition->step == NULL;
}

/* An instance can run a workflow, or one process of a .flow file. */
static inline bool definition_can_start(const struct definition *definition)
{
	return definition->kind == DEFINITION_WORKFLOW || definition->program != nullptr;
}

static inline const struct definition *plain_form(const struct definition *definition)
{
	return definition->plain != NULL ? definition->plain : definition;
}

/* What a call of this name runs: the step of a plain task, and otherwise the definition itself, which may be NULL. */
static inline const struct definition *definition_to_call(const struct definition *definition)
{
	return definition != NULL && definition->step != NULL ? definition->step : definition;
}

/* How the output of a process becomes its result. A process that returns () needs to print nothing. */
static inline enum stdout_form process_output_form(const struct definition *process)
{
	bool unit = process->result != NULL && process->result->kind == TYPE_UNIT;
	bool only_files = process->settings.output != NULL && process->settings.result_path.size == 0;
	return unit || only_files ? STDOUT_NONE : process->settings.stdout_form;
}

/* Checks arguments and appends them as the one JSON object keyed by parameter in the order of declaration, defaults
 * filled in, that an instance or call carries. `json` is an object; an unknown or missing parameter is ERR_TYPE. */
int definition_accept_args(const struct definition *definition, struct slice json, struct buffer *out,
                           struct error *error);
/* The same for arguments from an SDK, which may be encoded (types/encoded_value.h) at this state machine version. */
int definition_accept_sent_args(uint64_t version, const struct definition *definition, struct slice json,
                                struct buffer *out, struct error *error);

/* `limit_by` is the name of an argument, or a path such as "value.tenant" that leads to a member of one. These two return
 * the name of that argument in the path, and the value in `args`. An argument whose whole name matches comes first. */
struct slice limit_by_argument(struct slice limit_by);
bool limit_by_find(struct slice limit_by, struct slice args, struct slice *ret_value);
/* ERR_TYPE with the cause if `args` lack the value. An empty `limit_by` passes. `version` is that of the state machine. */
int limit_by_check(uint64_t version, struct slice limit_by, struct slice args, struct error *error);

#endif
