/* The commands: one table for each topic (commands_*.c), from which help, completion, the manual and the dispatcher are made. */
#ifndef CLUSTERCTL_COMMAND_H
#define CLUSTERCTL_COMMAND_H

#include "base/arena.h"
#include "client.h"
#include "output.h"

#include <stdbool.h>

/* Exit codes. */
enum { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3, EXIT_TIME = 4 };
#define EXIT_SIGNAL 128 /* and the signal, as shells have it */

struct flag {
	const char *name;     /* "--process" */
	const char *letter;   /* "-p", or NULL */
	const char *argument; /* NULL: a switch */
	const char *help;
};

#define FLAGS_MAX 36

#define EXIT_CODES_TEXT "0 success, 1 failure, 2 usage error, 3 no node reachable, 4 timeout or no leader"

struct given_flag {
	const struct flag *flag;
	const char *value;
};

/* What was typed after the command's words. */
struct arguments {
	const struct command_line *command;
	const char *const *flags;      /* in the order of the command's flags: the value, "" for a switch, NULL: not given */
	const char *const *values;
	int value_count;
	const char *const *rest;       /* after "--"; NULL: none */
	int rest_count;
	const struct given_flag *given; /* every option in the order given, for those that may be repeated */
	int given_count;
};

struct context {
	struct client *client;        /* opened by need_client */
	const struct arguments *arguments; /* of the command that was typed */
	const char *address;
	bool address_is_default;      /* no option or environment variable chose it */
	const char *data_dir;         /* as given; NULL: not */
	const char *token;            /* NULL: none was named */
	const char *context_name;     /* of the saved context that applies; NULL: none */
	const char *cluster;          /* the id that this context requires; NULL: none */
	const char *namespace;        /* that the user has chosen; NULL or "": none */
	struct arena arena;           /* lasts as long as the command */
	enum output_form form;
	bool form_given;
	msec timeout;
	bool timeout_given;
	enum clusterd_consistency consistency;
	unsigned machine_version;     /* the cluster has at least this one; see check_needs */
	struct slice caller;          /* This is the row of WHO_ASKS, once find_caller has read it. */
	struct error error;
	struct slice last_json;       /* of try_json */
	struct reply last_reply;      /* of try_send */
	uint64_t joined_instance;     /* The command waits for this instance, which it has not started. It is 0 otherwise. */
	struct parts *parts;          /* see parts.h; NULL: each write is a request of its own */
	const struct definition *dry_workflow; /* of a dry run: the cluster does not have it, and gets none of its files */
};

struct command_line {
	const char *words;            /* "workflow start" */
	const char *usage;            /* "NAME [ARG…]" */
	const char *summary;
	const char *example;
	int values_min, values_max;   /* −1: any number */
	struct flag flags[FLAGS_MAX + 1]; /* ended by name NULL */
	int (*run)(struct context *context, const struct arguments *arguments);
	bool command_follows; /* what comes after its last value is `rest`, even without "--" */
	bool no_cluster;      /* the saved context is not read for it */
	bool takes_bytes;     /* its values may be local paths, a local command or data, so it checks their text itself */
	bool uses_certificates; /* The command needs all of OpenSSL; see net/few_algorithms.h. */
};

/* A section of --help. Commands that share their first word must be adjacent. */
struct command_topic {
	const char *title;
	const struct command_line *commands;
	size_t count;
};

#include "backup/commands_backup.h"
#include "cluster/commands_access.h"
#include "data/commands_catalog.h"
#include "cluster/commands_cluster.h"
#include "compose/commands_compose.h"
#include "dev/commands_dev.h"
#include "cluster/commands_extensions.h"
#include "jobs/commands_jobs.h"
#include "ingress/commands_ingress.h"
#include "data/commands_keys.h"
#include "machines/commands_machines.h"
#include "cluster/commands_policy.h"
#include "problems/commands_problems.h"
#include "data/commands_secrets.h"
#include "commands_shell.h"
#include "slurm/commands_slurm.h"
#include "data/commands_store.h"
#include "data/commands_topics.h"
#include "workflows/commands_workflows.h"

extern const struct command_topic commands_usage;
extern const struct command_topic *const command_topics[]; /* NULL-terminated */
extern const struct flag global_flags[FLAGS_MAX + 1];

/* The commands of all topics, in order. */
size_t command_count(void);
const struct command_line *command_at(size_t index);
/* The position of the option with this long name, which must be in the table. */
size_t flag_index(const struct flag *flags, const char *name);
/* The value of one of the command's options, by long name: "" for a switch, NULL if it was not given. */
const char *flag_value(const struct arguments *arguments, const char *name);
bool flag_given(const struct arguments *arguments, const char *name);
const char *flag_or(const struct arguments *arguments, const char *name, const char *otherwise);
/* Declares `given`, and runs the next statement each time that the option was given. */
#define FLAG_EACH(given, arguments, name) \
	for (const struct given_flag *given = NULL; (given = flag_next(arguments, name, given)) != NULL;)
const struct given_flag *flag_next(const struct arguments *arguments, const char *name, const struct given_flag *last);
/* Refuses an argument that is not UTF-8, which a definition or a request could not carry unchanged. Options that name a
 * local file are exempt. Returns an exit code. */
int arguments_check_text(const struct arguments *arguments, bool values_too);
/* Runs another command in this process. `options` has pairs of a name and a value, and may be NULL. The lists end with NULL. */
int call_command(struct context *context, const char *words, const char *const *values, const char *const *options);
/* Reads the option as parse_number does. If it was not given, this returns true and leaves the number alone. */
bool flag_number(const struct arguments *arguments, const char *name, uint64_t *ret_number);
/* reference.c: prints the manual in Markdown. */
void print_reference(void);

struct client_options client_options_of(const struct context *context);
/* The token in the directory of a node's socket, which the caller frees. NULL: the address is no path, or has none. */
char *token_beside_socket(const char *address);
/* Connects; an exit code when it cannot. */
int need_client(struct context *context);
/* Says what went wrong on stderr and gives the exit code for it. */
int report(struct context *context);
/* Prints "clusterctl: " and a line on stderr. The value of the macro is the exit code. */
void print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
#define FAIL_WITH(exit_code, ...) (print_error(__VA_ARGS__), (exit_code))
int report_failure(struct context *context, const struct clusterd_error *failure);
/* How long a command that ends by itself may take, as libclusterd has it. */
int timeout_of(const struct context *context);
/* How long a command that ends waits until the name that it has published is free; and what it says when that was in vain. */
int withdrawal_timeout_of(const struct context *context);
void warn_not_withdrawn(const char *topic, const struct clusterd_error *failure);
/* A query; 0: its rows are in `ret_reply`, else it was told, and this is the exit code. */
int ask_query(struct context *context, const char *sql, const char *const *parameters, size_t count, struct reply *ret_reply);
/* A query whose rows are printed; parameters for its ?1, … */
int print_query(struct context *context, const char *sql, const char *const *parameters, size_t count);
/* Whether there is a row with this id: EXIT_FAILED and a message when there is no such `what`. */
int need_row(struct context *context, const char *what, const char *table, const char *id);
/* The row with this id, which is ?1 of `sql`; else the same. */
int print_record(struct context *context, const char *what, const char *id, const char *sql);
/* A request without an answer worth showing. */
int ask_simple(struct context *context, Clusterd__Wire__Request *request, struct slice payload);
/* Its number, and the node that it was given to; 0, or what went wrong was told, and this is the exit code. */
int find_allocation(struct context *context, const char *id, uint64_t *ret_allocation, uint64_t *ret_node);
/* ui.c: asks for a single-use link to the web UI, and appends it to `url`. Returns 0, with a reply to release, or an ERR_ code. */
int ask_login_link(struct client *client, struct buffer *url, struct reply *ret_reply, struct error *error);
uint64_t random_id(void); /* never 0 */
/* From 0 on; says what is wrong. */
bool parse_number(const char *word, const char *what, uint64_t *ret_number);
/* Names and keys are UTF-8; says so when this one is not. */
bool check_text(const char *word, const char *what);
/* NAME or NAME@V: the name, which is the caller's, and the version, 0 where there is none. */
int parse_version(const char *word, char **ret_name, uint32_t *ret_version, struct error *error);

enum registration_mode { REGISTRATION_ONLY, REGISTRATION_CHECK, REGISTRATION_RUN /* and runs the jobs */, REGISTRATION_PLAN,
                         REGISTRATION_CHECK_BUILD };
/* registration.c: registers files (with what their processes need); what the node answered goes to `ret_json`. */
int register_files(struct context *context, const char *const *paths, int count, enum registration_mode mode,
                   struct buffer *ret_json);
/* The same for a text that is in no file. The paths in its `files` are relative to the directory of `path`. */
int register_text(struct context *context, const char *path, struct slice text, enum registration_mode mode,
                  struct buffer *ret_json);
void print_warnings(struct slice json);
/* progress.c: waits for an instance's end, showing what runs when stderr is a terminal; prints the result. */
int await_end(struct context *context, uint64_t id);

#endif
