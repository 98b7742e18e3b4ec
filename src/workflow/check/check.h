/* The checker: a syntax tree in, definitions and core expressions out, or errors. Its parts, by what they are about:
 *   check.c             declarations: names, parameters, signatures, bodies
 *   check_type.c        type expressions, aliases, when two types are the same
 *   check_constant.c    constants as JSON, defaults
 *   check_settings.h    settings of processes and jobs, in several files
 *   check_scope.c       variables and patterns
 *   check_expression.c  expressions
 *   check_value.c       values that are put together
 *   check_call.c        calls, sleep, signal, after
 *   check_choice.c      case, if
 *   check_failure.c     try, race, undo, fail
 *   check_optional.c    optional values, and conversions from Json
 *   check_order.c       do; warnings about lines whose order or undo has no effect
 *   check_latest.c      warnings about versions that `@latest` will not take up
 *   check_operation.c   operators, functions, f-strings
 *   check_word.c        expressions in `exec` and `env`; `with`
 *   check_graph.c       rules about workflows that call one another */
#ifndef CLUSTERD_WORKFLOW_CHECK_H
#define CLUSTERD_WORKFLOW_CHECK_H

#include "lang/ast.h"
#include "workflow/compiler/core.h"
#include "base/suggest.h"
#include "workflow/registry/unit.h"

#define CHECK_PARAMS_MAX 256u
#define CHECK_TYPE_SIZE_MAX 16384u           /* bytes of a type written out */
#define CHECK_TYPE_DEPTH_MAX 128u            /* as deep as JSON may be */
#define CHECK_SIGNATURES_SIZE_MAX (8u << 20) /* bytes, of all of a unit together */
#define CHECK_DEFAULT_SIZE_MAX (64u << 10)   /* bytes of a default */
#define CHECK_SIGNALS_MAX 64u                /* of a workflow and those it calls */
#define CHECK_ARMS_MAX 1000u                 /* of a race, or of a case on literals */
#define CHECK_NODES_MAX 1000000u             /* core expressions of a unit */

/* A call, or the base of a variant. */
struct link {
	struct link *next;
	struct target target;
	bool guarded; /* passes an arm, an else, an each body or an after */
	struct span span;
};

enum declared_state { DECLARED_NEW, DECLARED_UNDER_WAY, DECLARED_DONE };

/* A process, workflow or job of the unit. */
struct declared {
	UT_hash_handle hh;
	const struct syntax_declaration *syntax;
	uint32_t index;
	enum declared_state state;     /* of its signature */
	bool broken;                   /* its signature is not known */
	bool called_latest;            /* a workflow that the unit calls with `@latest` */
	uint32_t variant_depth;        /* how many variants it is away from a process that is none */
	struct definition *definition;
	struct variable **params;      /* workflows */
	struct core *body;
	struct link *links;            /* in the order of the source */
	struct link **last_link;
	struct checked_signal *signals; /* in the order in which they are found */
	struct checked_signal **last_signal;
	uint32_t signal_count;
	uint64_t types_hash;           /* of the structure of all types it names */
	/* The registry's: */
	uint64_t own_hash;
	const struct definition *resolved; /* the definition, or the same one registered before */
};

struct checked_signal {
	struct checked_signal *next;
	unsigned keys; /* as in struct signal_type */
	struct slice name;
	const struct type *type;
	struct span span;
};

struct alias;
struct expected;
struct type_info;
struct type_class;
struct idle_guard;

struct checker {
	struct unit *unit;
	const struct registry *registry;
	uint64_t version; /* of the state machine that the cluster runs */
	bool is_stored;   /* The unit was registered earlier, perhaps by an earlier release. */
	bool is_strict;   /* The unit gets the defaults and the errors that are new in 0.11. */
	const struct attachment *attachments;
	size_t attachment_count;
	size_t directory_files; /* that directories have added to `files` */
	bool plain_files;       /* the steps of workers have the types of their plain forms; see struct definition */
	bool has_plain_forms;   /* a step that the unit uses has one */
	const struct syntax *syntax;
	struct diagnostics *diagnostics;
	struct arena arena; /* what compiling needs and nobody after it */
	struct declared *declared;
	uint32_t declared_count;
	struct declared *by_name;
	struct alias *aliases;
	struct alias *resolving; /* the innermost one */
	uint32_t type_depth;
	uint32_t variant_depth;
	struct type_info *infos;
	struct type_class *classes;
	uint32_t class_count;
	size_t signatures_size;
	uint32_t suggestion_count;
	uint32_t node_count;
	/* Of the workflow that is being checked: */
	struct declared *current;
	struct variable *visible;
	struct variable **scope; /* the visible ones in order */
	size_t scope_count;
	size_t scope_capacity;
	struct variable **unused;
	size_t unused_count;
	size_t unused_capacity;
	uint32_t guards; /* how many arms, bodies, … are around */
	uint32_t call_count;     /* calls so far */
	uint32_t decision_count; /* `fail`, `signal` and `sleep` so far, except those that `after` waits for */
	uint32_t loose_count;    /* expressions so far that may have their value while a part of them still runs */
	struct idle_guard *idle_guards;
	struct idle_guard *open_guards; /* those whose block is still being checked */
	bool in_word;    /* in a word of `exec` or `env`, which cannot make calls */
	uint32_t foreign_types; /* one bit for each type name of another language that was warned about */
};

/* Checks all; what is wrong is in the diagnostics. `syntax` may have broken declarations. */
void checker_init(struct checker *checker, struct unit *unit, const struct registry *registry,
                  struct diagnostics *diagnostics);
void checker_run(struct checker *checker, const struct syntax *syntax);
void checker_finish(struct checker *checker);

/* What a name stands for: NULL definition when there is nothing of that name, which is reported at the ref. */
struct target check_ref(struct checker *checker, const struct syntax_ref *ref);
/* The definition whose parameters and result count for a use of `used`, which may be NULL. */
const struct definition *check_types_of(struct checker *checker, const struct definition *used);
void check_link(struct checker *checker, struct declared *from, struct target target, struct span span);
/* One definition's signature; a variant asks for that of its base. */
void check_signature(struct checker *checker, struct declared *declared);
/* "did you mean": as long as not too many were made, since each looks at all names. */
bool check_may_suggest(struct checker *checker);
/* Reports an error if the cluster runs a state machine older than `version`, which introduced `what`. */
void check_needs_version(struct checker *checker, uint64_t version, struct span span, const char *what);
/* Reports a certain mistake: as an error in a new version, and as a warning in one that an earlier release has accepted. */
struct diagnostic *check_mistake(struct checker *checker, struct span span, const char *message);
/* The first `size` bytes of a span. */
struct span check_head(struct span span, uint32_t size);

/* check_type.c */
extern const struct type check_type_unit, check_type_json, check_type_text, check_type_number, check_type_bool,
	check_type_duration, check_type_failure;
void check_declare_alias(struct checker *checker, const struct syntax_declaration *declaration);
void check_aliases(struct checker *checker);
/* NULL: wrong, and reported. Adds its structure to ->current's types. */
const struct type *check_type(struct checker *checker, const struct syntax_type *syntax);
/* A type by its name: false when nothing declares it. *ret_type NULL: declared, but broken. */
bool check_type_named(struct checker *checker, struct slice name, const struct type **ret_type);
bool check_same(struct checker *checker, const struct type *left, const struct type *right);
const struct type *check_pair_type(struct checker *checker, const struct type *left, const struct type *right);
const struct type *check_sum_type(struct checker *checker, const struct type *left, const struct type *right);
const struct type *check_list_type(struct checker *checker, const struct type *item);
const struct type *check_optional_type(struct checker *checker, const struct type *type);
/* A type as a message shows it; long ones are cut. In the checker's arena. */
const char *check_show(struct checker *checker, const struct type *type);
size_t check_type_size(struct checker *checker, const struct type *type);
/* Reports a type that is too large or too deep. True: it is fine. */
bool check_type_fits(struct checker *checker, const struct type *type, struct span span);
void check_suggest_type(struct checker *checker, struct slice name, struct suggestion *suggestion);
void check_types_finish(struct checker *checker);

/* check_constant.c */
/* A constant as JSON text. */
void check_render_value(const struct syntax_value *value, struct buffer *out);
/* A default as it is kept; false: it is not of the type, and that is reported. */
bool check_default(struct checker *checker, const struct syntax_value *value, const struct type *type,
                   struct slice name, struct slice *ret_json);

/* Parameters; `span` is where to say that there are too many. False: something is wrong with them, and reported. ->params stays
 * NULL when there are too many. */
bool check_params(struct checker *checker, struct span span, const struct syntax_param *params, uint32_t count,
                  struct definition *definition);

/* check_process.c */
/* `settings` may be NULL. What is there already (a variant's base) stays unless it is set. */
void check_settings(struct checker *checker, struct declared *declared, const struct syntax_settings *settings);
void check_settings_default(struct process_settings *settings);
/* Sets the rate from a text such as "10/s". Returns NULL, or what was expected instead. */
const char *check_parse_rate(struct slice text, struct process_settings *settings);

/* check_word.c */
struct core *check_with(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);

/* Compiles an expression over the parameters of `owner` to a workflow without calls. NULL after an error. */
const struct definition *check_pure_expression(struct checker *checker, const struct definition *owner,
                                               const struct syntax_expr *expr);

/* job_templates.c */
void check_template_references(struct checker *checker); /* once all jobs are checked */

/* check_command.c */
/* What is wrong with a path of `files`; NULL: nothing. */
const char *check_path_fault(struct slice path);

/* check_files.c */
void check_imports(struct checker *checker, const struct syntax *syntax);
/* The type that an import in the name's source file gives it, or NULL. */
const struct type *check_imported(const struct checker *checker, const struct syntax_type *name);
struct slice check_attachment_path(struct slice path); /* without the slash after a directory */

/* check_job.c */
/* The settings of a job, parameters among them. False: what others need of it, type and parameters, is not known. */
bool check_job(struct checker *checker, struct declared *declared);

/* check_scope.c */
struct variable *check_bind(struct checker *checker, struct slice name, struct span span, const struct type *type);
/* Binds the names of a pattern for a value of `type` (NULL: not known). NULL after an error. */
struct core_pattern *check_pattern(struct checker *checker, const struct syntax_pattern *pattern,
                                   const struct type *type);
size_t check_scope_enter(const struct checker *checker);
void check_scope_leave(struct checker *checker, size_t mark);
struct variable *check_variable(struct checker *checker, struct slice name);
/* Warnings about names that nothing used; not given for a workflow that has errors. */
void check_unused(struct checker *checker, bool give);

/* What type an expression must have, and who says so. */
struct expected {
	const struct type *type; /* NULL: none, or not known */
	bool unknown;            /* there is one, but it is not known after an error */
	const char *why;         /* "parameter `a` of `Work`"; NULL: nothing to say */
	struct span span;        /* where; or SPAN_NOWHERE */
};

#define EXPECTED_NONE (&(const struct expected){NULL, false, NULL, {NULL, 0, 0}})
#define EXPECTED_UNKNOWN (&(const struct expected){NULL, true, NULL, {NULL, 0, 0}})

/* check_expression.c */
/* NULL: wrong, and reported. The result has the type that is expected, or the one it has by itself. */
struct core *check_expression(struct checker *checker, const struct syntax_expr *expr,
                              const struct expected *expected);
struct core *check_block(struct checker *checker, const struct syntax_block *block, const struct expected *expected);
/* Whether an expression has a type by itself, without one that is expected. */
bool check_synthesizes(struct checker *checker, const struct syntax_expr *expr);
struct core *check_new(struct checker *checker, enum core_kind kind, const struct type *type, struct span span);
struct core *check_constant(struct checker *checker, const struct type *type, struct slice json, struct span span);
/* The same core, or NULL and an error when its type is not the expected one. */
struct core *check_conform(struct checker *checker, struct core *core, const struct expected *expected);
/* "expected A, found …"; `found` NULL: what has the type `type`. */
void check_mismatch(struct checker *checker, struct span span, const struct expected *expected,
                    const struct type *type, const char *found);
/* "`left` takes the type that is expected of it": NULL. */
struct core *check_needs_type(struct checker *checker, const struct syntax_expr *expr,
                              const struct expected *expected, const char *what);
const char *check_format(struct checker *checker, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Open types and Json: any constant will do. */
bool check_takes_anything(const struct type *type);

/* check_value.c */
struct core *check_list(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_pair(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_record(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_side(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_label(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
/* What an element of a list, a part of a pair, … is expected to be: Json inside Json. */
struct expected check_part(const struct expected *whole, const struct type *type);
const struct type_member *check_find_member(const struct type *type, struct slice name);
/* Reports a member or label that the type does not have. */
void check_unknown_member(struct checker *checker, const struct type *type, const struct syntax_name *name);

/* check_call.c */
struct core *check_call(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_sleep(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_now(struct checker *checker, const struct syntax_expr *expr);
struct core *check_signal(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_after(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct checked_signal *check_signal_find(const struct declared *declared, struct slice name);
struct checked_signal *check_signal_add(struct checker *checker, struct declared *declared, struct slice name,
                                        const struct type *type, struct span span);

/* check_choice.c */
struct core *check_case(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
/* The label of the arm with this index, in a case on literals or on the outcome of scopes. */
struct slice check_arm_label(struct checker *checker, uint32_t index);

/* check_failure.c */
struct core *check_try(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_race(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
struct core *check_fail(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
/* Binds the pattern of a binding with an `undo`, whose value is checked already. False after an error. */
bool check_undo(struct checker *checker, const struct syntax_binding *from, struct core_binding *binding);

/* `value`, once nothing of it runs any more: a `finally` without a cleanup. */
struct core *check_finished(struct checker *checker, struct core *value);
struct core *check_finally(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);

/* check_optional.c */
/* An expression that puts a value together, or is null, where an optional one is expected. */
bool check_builds_optional(const struct syntax_expr *expr, const struct expected *expected);
struct core *check_optional(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
/* Whether every value of `type` is one of `wanted`, because `wanted` is the same but for more question marks. */
bool check_widens(struct checker *checker, const struct type *type, const struct type *wanted);
/* An optional value as the choice `null | some(A)`. */
struct core *check_presence(struct checker *checker, struct core *optional);
struct core *check_otherwise(struct checker *checker, const struct syntax_expr *expr);
/* A member of a record, of an optional record, or the exit code of a Failure. */
struct core *check_member_of(struct checker *checker, struct core *operand, const struct syntax_expr *expr);
struct core *check_as(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);

/* check_order.c */
/* What the checker had seen before a line of a block. */
struct line_start {
	uint32_t loose_count;
	uint32_t decision_count;
	struct link **links;
};
struct line_start check_line_start(const struct checker *checker);
/* After a binding of a block is checked. */
void check_line_end(struct checker *checker, const struct syntax_block *block, const struct syntax_binding *line,
                    struct line_start start);
/* In `do`, makes the value of a line wait until nothing of the line runs any more. */
void check_line_finishes(struct checker *checker, struct core_binding *line, struct line_start start);
/* After the value of a block is checked. */
void check_lines_end(struct checker *checker, const struct syntax_block *block);
/* Makes each line of a block wait for the one before it. */
void check_sequence(struct checker *checker, struct core *block);
/* Once all workflows are checked. */
void check_idle_guards(struct checker *checker);

/* check_latest.c */
void check_loops_follow(struct checker *checker);

/* check_operation.c */
struct core *check_operation(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected);
/* `second` may be NULL. */
struct core *check_new_operation(struct checker *checker, enum operation kind, const struct type *type, struct span span,
                                 struct core *first, struct core *second);

/* check_graph.c */
/* Refuses cycles of calls that nothing guards. */
void check_recursion(struct checker *checker);
/* Gives each workflow the signals of those that it calls; one type for each name. */
void check_signals(struct checker *checker);

#endif
