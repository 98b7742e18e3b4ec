/* Builds a diagram in two passes. The first turns the program into a graph of points: its channels, the gates in front
 * of guarded blocks, and the terms that become nodes. The second follows the links from each node through the invisible
 * points to the next nodes, which gives the edges. */
#include "workflow/compiler/diagram.h"

#include "base/memory.h"

#include <stdio.h>

#define NODES_MAX 2000
#define EDGES_MAX 20000
#define VISITS_MAX 5000000
#define NONE UINT32_MAX

struct point {
	uint32_t node;            /* NONE: invisible */
	uint32_t first_link;      /* NONE: no links */
	uint32_t visited_from;    /* the point of the node whose search came here last */
	struct slice label;       /* for edges that pass through it */
	const struct term *scope; /* for a channel that carries the outcome of this scope */
};

struct link {
	uint32_t to, next;
};

struct builder {
	struct diagram *diagram;
	struct point *points;
	struct link *links;
	size_t point_count, link_count;
	size_t point_capacity, link_capacity;
};

/* Where terms are: channel i of the program is the point base + i. */
struct frame {
	const struct program *program;
	uint32_t base;
	uint32_t group;
	uint32_t gate; /* the point that releases the block, or NONE */
};

static uint32_t add_point(struct builder *builder, struct slice label)
{
	mem_grow(builder->points, builder->point_capacity, builder->point_count + 1);
	builder->points[builder->point_count] = (struct point){NONE, NONE, NONE, label, NULL};
	return (uint32_t)builder->point_count++;
}

static void add_link(struct builder *builder, uint32_t from, uint32_t to)
{
	if (from == NONE)
		return;
	mem_grow(builder->links, builder->link_capacity, builder->link_count + 1);
	builder->links[builder->link_count] = (struct link){to, builder->points[from].first_link};
	builder->points[from].first_link = (uint32_t)builder->link_count++;
}

static uint32_t add_node(struct builder *builder, const struct frame *frame, const char *kind, struct slice label)
{
	struct diagram *diagram = builder->diagram;
	uint32_t point = add_point(builder, SLICE(""));
	mem_grow(diagram->nodes, diagram->node_capacity, diagram->node_count + 1);
	diagram->nodes[diagram->node_count] = (struct diagram_node){kind, label, frame->group};
	builder->points[point].node = (uint32_t)diagram->node_count++;
	add_link(builder, frame->gate, point);
	return point;
}

static uint32_t add_gate(struct builder *builder, uint32_t from, struct slice label)
{
	uint32_t gate = add_point(builder, label);
	add_link(builder, from, gate);
	return gate;
}

static uint32_t add_gate_to(struct builder *builder, uint32_t to, struct slice label)
{
	uint32_t gate = add_point(builder, label);
	add_link(builder, gate, to);
	return gate;
}

static uint32_t add_channels(struct builder *builder, const struct program *program)
{
	uint32_t base = (uint32_t)builder->point_count;
	for (uint32_t i = 0; i < program->channel_count; i++)
		add_point(builder, SLICE(""));
	return base;
}

static void add_block(struct builder *builder, struct frame frame, uint32_t block);

/* Adds a body, as a group if it has a label. `first`, unless it is NONE, feeds its first parameter, and the channels at
 * `*captured` feed the others. Returns the point of its output. */
static uint32_t add_body(struct builder *builder, const struct frame *outer, const struct program *body,
                         const char *label, uint32_t first, const uint32_t **captured)
{
	struct diagram *diagram = builder->diagram;
	struct frame frame = {body, add_channels(builder, body), outer->group, outer->gate};
	if (label != NULL) {
		frame.group = (uint32_t)diagram->group_count;
		mem_grow(diagram->groups, diagram->group_capacity, diagram->group_count + 1);
		diagram->groups[diagram->group_count++] = (struct diagram_group){label, outer->group};
	}
	for (uint32_t i = 0; i < body->param_count; i++)
		add_link(builder, i == 0 && first != NONE ? first : outer->base + *(*captured)++, frame.base + i);
	add_block(builder, frame, 0);
	return frame.base + body->param_count;
}

static void add_each(struct builder *builder, const struct frame *frame, const struct term *term)
{
	const uint32_t *operands = frame->program->operands + term->first;
	const uint32_t *captured = operands + 2;
	struct frame inner = *frame;
	uint32_t node = add_node(builder, frame, "each", SLICE("each"));
	add_link(builder, frame->base + term->subject, node);
	inner.gate = node;
	uint32_t output = add_body(builder, &inner, frame->program->bodies[term->index], "for each element", node,
	                           &captured);
	add_link(builder, output, frame->base + operands[0]);
}

static void add_scopes(struct builder *builder, const struct frame *frame, const struct term *term)
{
	struct program *const *bodies = frame->program->bodies + term->index;
	const uint32_t *operands = frame->program->operands + term->first;
	const uint32_t *captured = operands + TERM_SCOPE_INPUTS;
	struct frame ungated = *frame;
	uint32_t end;
	ungated.gate = NONE;
	if (term->kind == TERM_UNDO) {
		end = add_body(builder, frame, bodies[0], NULL, NONE, &captured);
		ungated.gate = add_gate(builder, end, SLICE("undo"));
		add_body(builder, &ungated, bodies[1], NULL, ungated.gate, &captured);
	} else if (term->kind == TERM_FINALLY && !bodies[1]->is_cleanup) {
		end = add_body(builder, frame, bodies[0], NULL, NONE, &captured);
	} else if (term->kind == TERM_FINALLY) {
		end = add_body(builder, frame, bodies[0], NULL, NONE, &captured);
		ungated.gate = add_gate(builder, end, SLICE("finally"));
		add_link(builder, add_body(builder, &ungated, bodies[1], "finally", NONE, &captured),
		         add_gate_to(builder, frame->base + operands[0], SLICE("after")));
	} else {
		const char *kind = term->kind == TERM_TRY ? "try" : "race";
		const char *label = term->kind == TERM_TRY ? "try" : term->kind == TERM_RACE ? "race arm" : "race each";
		end = add_node(builder, &ungated, kind, slice_of(kind));
		for (uint32_t i = 0; i < program_body_count(frame->program, term); i++)
			add_link(builder, add_body(builder, frame, bodies[i], label, NONE, &captured), end);
	}
	/* The outcome and the value reach the rest of the workflow through the case that follows. */
	add_link(builder, end, frame->base + term->subject);
	if (term->kind >= TERM_UNDO)
		add_link(builder, end, frame->base + operands[0]);
}

static struct slice arm_label(struct builder *builder, const struct term *scope, uint32_t arm, struct slice name)
{
	char text[24];
	if (scope == NULL)
		return name;
	if (scope->kind == TERM_TRY)
		return arm == 0 ? SLICE("ok") : SLICE("failure");
	if (scope->kind != TERM_RACE)
		return SLICE("");
	snprintf(text, sizeof text, "arm %u", arm + 1);
	return slice_of(arena_string(&builder->diagram->arena, slice_of(text)));
}

/* No other type has these labels, because they are reserved words. */
static bool tests_bool(const struct program *program, const struct term *term)
{
	uint32_t first = term->count != 0 ? program->operands[term->first] : TERM_ANY_LABEL;
	return first != TERM_ANY_LABEL &&
	       (slice_is(program->names[first], "true") || slice_is(program->names[first], "false"));
}

static void add_case(struct builder *builder, const struct frame *frame, const struct term *term)
{
	const uint32_t *arms = frame->program->operands + term->first;
	uint32_t branch = frame->base + term->subject;
	const struct term *scope = builder->points[branch].scope;
	if (scope == NULL) {
		branch = add_node(builder, frame, "case",
		                  tests_bool(frame->program, term) ? SLICE("if") : SLICE("case"));
		add_link(builder, frame->base + term->subject, branch);
	}
	for (uint32_t arm = 0; arm < term->count / 3; arm++, arms += 3) {
		struct frame inner = *frame;
		struct slice name = arms[0] == TERM_ANY_LABEL ? SLICE("_") : frame->program->names[arms[0]];
		/* An undo or a cleanup does not choose anything. */
		if (scope == NULL || scope->kind < TERM_UNDO)
			inner.gate = add_gate(builder, branch, arm_label(builder, scope, arm, name));
		if (arms[1] != TERM_NO_CHANNEL)
			add_link(builder, inner.gate, frame->base + arms[1]);
		add_block(builder, inner, arms[2]);
	}
}

/* The node of a term that computes its subject from its operands, or else the subject itself. */
static uint32_t add_producer(struct builder *builder, const struct frame *frame, const struct term *term)
{
	const struct program *program = frame->program;
	uint32_t node;
	if (term->kind == TERM_CALL)
		node = add_node(builder, frame, definition_kind_name(program->callees[term->index]->kind),
		                program->callees[term->index]->name);
	else if (term->kind == TERM_SLEEP)
		node = add_node(builder, frame, "sleep", term->index == SLEEP_CLOCK ? SLICE("now") : SLICE("sleep"));
	else if (term->kind == TERM_SIGNAL)
		node = add_node(builder, frame, "signal", program->names[term->index]);
	else if (term->kind == TERM_OPERATION && term_operation(term) == OPERATION_FAIL)
		return add_node(builder, frame, "fail", SLICE("fail"));
	else
		node = frame->base + term->subject;
	add_link(builder, builder->points[node].node != NONE ? node : frame->gate, frame->base + term->subject);
	return node;
}

static void add_term(struct builder *builder, const struct frame *frame, const struct term *term)
{
	const uint32_t *operands = frame->program->operands + term->first;
	uint32_t subject = frame->base + term->subject;
	struct frame inner = *frame;
	if (term_has_scopes(term)) {
		add_scopes(builder, frame, term);
	} else if (term->kind == TERM_EACH) {
		add_each(builder, frame, term);
	} else if (term->kind == TERM_CASE) {
		add_case(builder, frame, term);
	} else if (term->kind == TERM_AFTER) {
		inner.gate = add_point(builder, SLICE(""));
		add_link(builder, add_gate(builder, subject, SLICE("after")), inner.gate);
		add_link(builder, frame->gate, inner.gate);
		add_block(builder, inner, operands[0]);
	} else if (term->kind == TERM_ID || term->kind == TERM_PAIR_IN || term->kind == TERM_MEMBER ||
	           term->kind == TERM_COPY || term->kind == TERM_DISCARD) {
		for (uint32_t i = 0; i < term->count; i++)
			add_link(builder, subject, frame->base + operands[i]);
		if (term->kind == TERM_ID)
			add_link(builder, frame->gate, frame->base + operands[0]);
	} else {
		uint32_t target = add_producer(builder, frame, term);
		uint32_t stride = term->kind == TERM_RECORD_OUT ? 2 : 1; /* names alternate with channels */
		for (uint32_t i = stride - 1; i < term->count; i += stride)
			add_link(builder, frame->base + operands[i], target);
	}
}

static void add_block(struct builder *builder, struct frame frame, uint32_t block)
{
	const struct term *terms = frame.program->terms + frame.program->blocks[block].first;
	uint32_t count = frame.program->blocks[block].count;
	for (uint32_t i = 0; i < count; i++) {
		if (term_has_scopes(&terms[i]))
			builder->points[frame.base + terms[i].subject].scope = &terms[i];
	}
	for (uint32_t i = 0; i < count; i++)
		add_term(builder, &frame, &terms[i]);
}

struct visit {
	uint32_t point;
	struct slice label;
};

/* A breadth-first search, so that an edge takes its label from the most direct path. `queue` has room for all points.
 * Returns the number of links followed. */
static size_t add_edges_from(struct builder *builder, uint32_t start, struct visit *queue)
{
	struct diagram *diagram = builder->diagram;
	size_t count = 0;
	size_t followed = 0;
	queue[count++] = (struct visit){start, SLICE("")};
	builder->points[start].visited_from = start;
	for (size_t at = 0; at < count; at++) {
		for (uint32_t i = builder->points[queue[at].point].first_link; i != NONE; i = builder->links[i].next) {
			struct point *next = &builder->points[builder->links[i].to];
			followed++;
			if (next->visited_from == start)
				continue;
			next->visited_from = start;
			struct slice label = queue[at].label.size != 0 ? queue[at].label : next->label;
			if (next->node == NONE) {
				queue[count++] = (struct visit){builder->links[i].to, label};
				continue;
			}
			mem_grow(diagram->edges, diagram->edge_capacity, diagram->edge_count + 1);
			diagram->edges[diagram->edge_count++] = (struct diagram_edge){builder->points[start].node,
			                                                              next->node, label};
		}
	}
	return followed;
}

int diagram_build(const struct definition *workflow, struct diagram *ret_diagram, struct error *error)
{
	const struct program *program = workflow->program;
	struct builder builder = {.diagram = ret_diagram};
	*ret_diagram = (struct diagram){.workflow = workflow};
	struct frame frame = {program, add_channels(&builder, program), DIAGRAM_NO_GROUP, NONE};
	for (uint32_t i = 0; i < workflow->param_count; i++)
		add_link(&builder, add_node(&builder, &frame, "input", workflow->params[i].name), i);
	add_block(&builder, frame, 0);
	add_link(&builder, program->param_count, add_node(&builder, &frame, "output", SLICE("result")));

	struct visit *queue = mem_array(builder.point_count, sizeof *queue);
	size_t visits = 0;
	bool fits = ret_diagram->node_count <= NODES_MAX && ret_diagram->group_count <= NODES_MAX;
	for (uint32_t i = 0; i < builder.point_count && fits; i++) {
		if (builder.points[i].node != NONE)
			visits += add_edges_from(&builder, i, queue);
		fits = visits <= VISITS_MAX && ret_diagram->edge_count <= EDGES_MAX;
	}
	mem_free(queue);
	mem_free(builder.points);
	mem_free(builder.links);
	if (fits)
		return 0;
	return error_set(error, ERR_LIMIT, "%.*s is too large to draw (the limits are %d nodes and %d edges)",
	                 SLICE_ARGS(workflow->name), NODES_MAX, EDGES_MAX);
}

void diagram_finish(struct diagram *diagram)
{
	arena_finish(&diagram->arena);
	mem_free(diagram->nodes);
	mem_free(diagram->edges);
	mem_free(diagram->groups);
}
