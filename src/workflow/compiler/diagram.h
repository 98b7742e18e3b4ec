/* The data flow of a workflow as a diagram: its inputs, calls, branches and scopes, and which of them feed which. It is
 * derived from the compiled program, so it shows the dependencies that the engine obeys. */
#ifndef CLUSTERD_WORKFLOW_DIAGRAM_H
#define CLUSTERD_WORKFLOW_DIAGRAM_H

#include "workflow/definitions/definition.h"

#define DIAGRAM_NO_GROUP UINT32_MAX

struct diagram_node {
	const char *kind; /* input, output, process, workflow, sleep, signal, case, each, try, race or fail */
	struct slice label;
	uint32_t group;
};

struct diagram_edge {
	uint32_t from, to;
	struct slice label; /* the arm of a branch, "after", …; empty if a value flows */
};

/* The body of an `each` or of a scope. A group comes after its parent. */
struct diagram_group {
	const char *label;
	uint32_t parent;
};

/* Labels are borrowed from the definition, or are in the arena. */
struct diagram {
	struct arena arena;
	const struct definition *workflow;
	struct diagram_node *nodes;
	struct diagram_edge *edges;
	struct diagram_group *groups;
	size_t node_count, edge_count, group_count;
	size_t node_capacity, edge_capacity, group_capacity;
};

/* ERR_LIMIT if it would be too large to read. Call diagram_finish in either case. */
int diagram_build(const struct definition *workflow, struct diagram *ret_diagram, struct error *error);
void diagram_finish(struct diagram *diagram);

/* diagram_print.c: builds the diagram and appends it as "dot", "mermaid" or "json". */
int diagram_print(const struct definition *workflow, const char *format, struct buffer *out, struct error *error);

#endif
