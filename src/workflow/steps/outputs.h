/* The setting `output`, which says where a step leaves the files of its result. The compiler turns it into rules. For a
 * call they are evaluated to JSON, so that a node needs neither types nor arguments to find the files:
 *
 *	{"result": RULE, "stdout": PATH, "attached": [PATH]}
 *
 * A RULE is {"members": {NAME: RULE}}, {"items": [RULE]}, {"path" or "pattern", "directory", "optional"}, or
 * {"shared", "optional"} with the absolute path of a Path. path_checks.h adds a further member. "stdout" is
 * present with `stdout = file`. A process that prints the paths of its files has only {"prints_paths": true}.
 * executor/calls/output_files.h looks for the files. */
#ifndef CLUSTERD_WORKFLOW_OUTPUTS_H
#define CLUSTERD_WORKFLOW_OUTPUTS_H

#include "workflow/definitions/definition.h"

enum output_kind { OUTPUT_PATH, OUTPUT_PATTERN, OUTPUT_MEMBERS, OUTPUT_ITEMS };

struct output_rule {
	enum output_kind kind;
	struct slice name; /* of the record's member that the rule is for */
	bool is_directory, is_optional;
	bool is_shared;             /* The result is a Path. */
	struct command_word *words; /* joined, they give the path or pattern */
	uint32_t word_count;
	struct output_rule *parts; /* the members or items */
	uint32_t part_count;
	struct slice other_member; /* a required member, at any depth, that has no files; empty: none */
};

/* Removes a leading "./" and a final "/". Returns an empty slice if the path leaves the working directory. */
struct slice outputs_normal_path(struct slice path);
/* Whether a normal path is one of the directories of a step's inputs, or lies in one. */
bool outputs_path_is_input(struct slice path);
/* Whether `exec`, `env` and `output` together name each parameter, or a member of it. */
bool outputs_name_every_param(const struct definition *process);
/* The JSON is in the arena, and may be empty. ERR_INVALID: the arguments give no valid path. */
int outputs_evaluate(const struct definition *process, struct slice args, enum word_form form, struct arena *arena,
                     struct slice *ret_json, struct error *error);

/* Adds the member "type" to that JSON, which may be empty. It tells a node that keeps the directory of a failed task
 * whether the leader will refuse the task's result. */
struct slice outputs_add_type(struct slice outputs, const struct type *result, struct arena *arena);
bool outputs_type_accepts(struct slice outputs, struct slice value);

#endif
