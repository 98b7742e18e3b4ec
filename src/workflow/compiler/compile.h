/* Lowers checked workflows to π-calculus terms (workflow/compiler/program.h). */
#ifndef CLUSTERD_WORKFLOW_COMPILE_H
#define CLUSTERD_WORKFLOW_COMPILE_H

#include "workflow/check/check.h"

#define COMPILE_CONSTANT_SIZE_MAX (1u << 20) /* bytes of a constant with its defaults filled in */

/* The program of a workflow whose unit has no errors and whose callees have been given their versions (->resolved).
 * NULL: it passes a limit, which is reported. */
struct program *compile_workflow(struct checker *checker, const struct declared *declared);
/* Returns the program with which a process is started by itself. It calls that process once. */
struct program *compile_process(struct checker *checker, const struct definition *process);
/* Like compile_workflow, for any expression over the parameters of a definition. An error is reported at `span`. */
struct program *compile_program(struct checker *checker, const struct definition *definition,
                                struct variable *const *params, const struct core *body, struct span span);

#endif
