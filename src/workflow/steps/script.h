/* Turns the settings `script` and `prepare` into shell commands.
 *
 * A script becomes an ordinary `exec`: bash, the script's text, and the values of the parameters as further arguments. A
 * prelude on the first line of the text moves those arguments into variables. The prelude depends only on the types, so
 * no value is ever parsed as shell code. A variable that is an array or optional gets the number of its values first. */
#ifndef CLUSTERD_WORKFLOW_STEPS_SCRIPT_H
#define CLUSTERD_WORKFLOW_STEPS_SCRIPT_H

#include "workflow/definitions/definition.h"

struct script_variable {
	const char *name;
	const struct type *type; /* This is not optional. */
	bool is_counted;         /* The variable is an array, or may be unset. */
	struct slice value;      /* This is JSON, and null if the variable is unset. */
};

typedef void script_visitor(void *context, const struct script_variable *variable);

/* Visits the variables of one parameter, of which a record has one for each member. `value` may be null. */
void script_each_variable(const struct param *param, struct slice value, script_visitor *visit, void *context);
/* Returns the words that run `text` with the parameters of the definition. */
struct command_word *script_command(const struct definition *definition, struct slice text, struct arena *arena,
                                    uint32_t *ret_count);
/* Returns a command for `sh -e` that runs `prepare` in a shell in which a failure inside a pipe counts. */
struct slice script_strict_prepare(struct slice prepare, struct arena *arena);

#endif
