/* Prints the diagram of a workflow for Graphviz, for Mermaid, or as JSON for the web UI. */
#include "workflow/compiler/diagram.h"

#include "base/json_writer.h"

enum shape { SHAPE_STEP, SHAPE_VALUE, SHAPE_WORKFLOW, SHAPE_WAIT, SHAPE_CONTROL };

struct dialect {
	const char *head, *tail;
	const char *group_start, *group_label, *group_label_end, *group_end;
	const char *node_start[SHAPE_CONTROL + 1], *node_end[SHAPE_CONTROL + 1];
	void (*escape)(struct buffer *out, struct slice text);
	void (*edge)(struct buffer *out, const struct diagram_edge *edge);
};

static enum shape shape_of(const struct diagram_node *node)
{
	static const struct {
		const char *kind;
		enum shape shape;
	} shapes[] = {{"process", SHAPE_STEP},      {"input", SHAPE_VALUE}, {"output", SHAPE_VALUE},
	              {"workflow", SHAPE_WORKFLOW}, {"sleep", SHAPE_WAIT},  {"signal", SHAPE_WAIT}};
	for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
		if (strcmp(node->kind, shapes[i].kind) == 0)
			return shapes[i].shape;
	}
	return SHAPE_CONTROL;
}

static void dot_escape(struct buffer *out, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '"' || text.data[i] == '\\')
			buffer_append_char(out, '\\');
		if (text.data[i] == '&')
			buffer_append_string(out, "&amp;");
		else if ((unsigned char)text.data[i] < ' ')
			buffer_append_char(out, ' ');
		else
			buffer_append_char(out, text.data[i]);
	}
}

static void dot_edge(struct buffer *out, const struct diagram_edge *edge)
{
	buffer_format(out, "  n%u -> n%u", edge->from, edge->to);
	if (edge->label.size != 0) {
		buffer_append_string(out, " [style=dashed label=\"");
		dot_escape(out, edge->label);
		buffer_append_string(out, "\"]");
	}
	buffer_append_char(out, '\n');
}

/* Mermaid reads HTML and Markdown in labels, so all ASCII punctuation becomes a character reference. */
static void mermaid_escape(struct buffer *out, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		unsigned char byte = (unsigned char)text.data[i];
		bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
		if (byte >= 0x80 || byte == ' ' || is_letter || (byte >= '0' && byte <= '9'))
			buffer_append_char(out, text.data[i]);
		else
			buffer_format(out, "#%u;", byte < ' ' ? ' ' : byte);
	}
}

static void mermaid_edge(struct buffer *out, const struct diagram_edge *edge)
{
	buffer_format(out, "  n%u %s", edge->from, edge->label.size != 0 ? "-.->|\"" : "-->");
	mermaid_escape(out, edge->label);
	buffer_format(out, "%s n%u\n", edge->label.size != 0 ? "\"|" : "", edge->to);
}

static const struct dialect dot = {
	"digraph {\n",
	"}\n",
	"subgraph cluster_",
	" { label=\"",
	"\"",
	"}",
	{" [shape=box label=\"", " [shape=ellipse label=\"", " [shape=box3d label=\"", " [shape=hexagon label=\"",
         " [shape=diamond label=\""},
	{"\"]", "\"]", "\"]", "\"]", "\"]"},
	dot_escape,
	dot_edge,
};

static const struct dialect mermaid = {
	"flowchart TD\n",
	"",
	"subgraph g",
	"[\"",
	"\"]",
	"end",
	{"[\"", "([\"", "[[\"", "{{\"", "{\""},
	{"\"]", "\"])", "\"]]", "\"}}", "\"}"},
	mermaid_escape,
	mermaid_edge,
};

static void print_group(const struct diagram *diagram, const struct dialect *dialect, uint32_t group, int indent,
                        struct buffer *out)
{
	for (size_t i = 0; i < diagram->node_count; i++) {
		const struct diagram_node *node = &diagram->nodes[i];
		if (node->group != group)
			continue;
		buffer_format(out, "%*sn%zu%s%s", indent, "", i, dialect->node_start[shape_of(node)],
		              strcmp(node->kind, "signal") == 0 ? "signal " : "");
		dialect->escape(out, node->label);
		buffer_format(out, "%s\n", dialect->node_end[shape_of(node)]);
	}
	for (uint32_t i = 0; i < diagram->group_count; i++) {
		if (diagram->groups[i].parent != group)
			continue;
		buffer_format(out, "%*s%s%u%s%s%s\n", indent, "", dialect->group_start, i, dialect->group_label,
		              diagram->groups[i].label, dialect->group_label_end);
		print_group(diagram, dialect, i, indent + 2, out);
		buffer_format(out, "%*s%s\n", indent, "", dialect->group_end);
	}
}

static void print_text(const struct diagram *diagram, const struct dialect *dialect, struct buffer *out)
{
	buffer_append_string(out, dialect->head);
	print_group(diagram, dialect, DIAGRAM_NO_GROUP, 2, out);
	for (size_t i = 0; i < diagram->edge_count; i++)
		dialect->edge(out, &diagram->edges[i]);
	buffer_append_string(out, dialect->tail);
}

static void write_group(struct json_writer *json, const char *key, uint32_t group)
{
	if (group == DIAGRAM_NO_GROUP)
		json_write_null(json, key);
	else
		json_write_uint(json, key, group);
}

static void write_signals(struct json_writer *json, const struct definition *workflow)
{
	struct buffer type = BUFFER_EMPTY;
	json_begin_array(json, "signals");
	for (uint32_t i = 0; i < workflow->signal_count; i++) {
		buffer_clear(&type);
		type_print(workflow->signals[i].type, &type);
		json_begin_object(json, NULL);
		json_write_slice(json, "name", workflow->signals[i].name);
		json_write_slice(json, "type", buffer_slice(&type));
		json_write_bool(json, "keyed", workflow->signals[i].keys != SIGNAL_KEY_NONE);
		json_end_object(json);
	}
	json_end_array(json);
	buffer_finish(&type);
}

static void print_json(const struct diagram *diagram, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", diagram->workflow->name);
	json_write_uint(&json, "version", diagram->workflow->version);
	json_begin_array(&json, "nodes");
	for (size_t i = 0; i < diagram->node_count; i++) {
		const struct diagram_node *node = &diagram->nodes[i];
		json_begin_object(&json, NULL);
		json_write_uint(&json, "id", i);
		json_write_string(&json, "kind", node->kind);
		json_write_slice(&json, "label", node->label);
		if (shape_of(node) == SHAPE_STEP || shape_of(node) == SHAPE_WAIT)
			json_write_slice(&json, "process", node->label); /* as in pi_call */
		write_group(&json, "group", node->group);
		json_end_object(&json);
	}
	json_end_array(&json);
	json_begin_array(&json, "edges");
	for (size_t i = 0; i < diagram->edge_count; i++) {
		json_begin_object(&json, NULL);
		json_write_uint(&json, "from", diagram->edges[i].from);
		json_write_uint(&json, "to", diagram->edges[i].to);
		json_write_slice(&json, "label", diagram->edges[i].label);
		json_end_object(&json);
	}
	json_end_array(&json);
	json_begin_array(&json, "groups");
	for (size_t i = 0; i < diagram->group_count; i++) {
		json_begin_object(&json, NULL);
		json_write_uint(&json, "id", i);
		json_write_string(&json, "label", diagram->groups[i].label);
		write_group(&json, "parent", diagram->groups[i].parent);
		json_end_object(&json);
	}
	json_end_array(&json);
	write_signals(&json, diagram->workflow);
	json_end_object(&json);
}

int diagram_print(const struct definition *workflow, const char *format, struct buffer *out, struct error *error)
{
	const struct dialect *dialect = strcmp(format, "dot") == 0       ? &dot
	                                : strcmp(format, "mermaid") == 0 ? &mermaid
	                                                                 : NULL;
	struct diagram diagram;
	if (dialect == NULL && strcmp(format, "json") != 0)
		return error_set(error, ERR_INVALID, "the format must be dot, mermaid or json, not \"%s\"", format);
	if (workflow->kind != DEFINITION_WORKFLOW)
		return error_set(error, ERR_INVALID, "%.*s is a %s; only a workflow has a graph",
		                 SLICE_ARGS(workflow->name), definition_kind_name(workflow->kind));
	if (workflow->duties != NULL)
		return error_set(error, ERR_INVALID, "%.*s is a function in a worker, and has no graph",
		                 SLICE_ARGS(workflow->name));
	int code = diagram_build(workflow, &diagram, error);
	if (code == 0 && dialect != NULL)
		print_text(&diagram, dialect, out);
	else if (code == 0)
		print_json(&diagram, out);
	diagram_finish(&diagram);
	return code;
}
