/* Puts a common table expression in front of a statement for each table about instances. It has the table's name and
 * only the rows in the scope, so the statement itself stays as it is for every other client. */
#include "catalog/scoped_query.h"

#include "records/name_patterns.h"
#include "records/namespace.h"

#include <assert.h>
#include <inttypes.h>

#define RECURSIVE "WITH RECURSIVE "
#define INSTANCES_WHERE RECURSIVE "pi_instance AS NOT MATERIALIZED (SELECT * FROM %s.pi_instance WHERE "
#define IS_VISIBLE(column) "EXISTS (SELECT 1 FROM pi_instance WHERE id = t." column ")"

static const struct {
	const char *name;
	const char *condition;
} tables[] = {
	{"request", IS_VISIBLE("instance")},
	{"stream", IS_VISIBLE("instance")},
	{"pi_call", IS_VISIBLE("instance")},
	{"pi_history", IS_VISIBLE("instance")},
	{"pi_usage", IS_VISIBLE("instance")},
	{"reused_call", IS_VISIBLE("instance")},
	{"pi_event", IS_VISIBLE("instance")},
	{"signal", IS_VISIBLE("instance")},
	{"value_types", IS_VISIBLE("instance")},
	{"published", IS_VISIBLE("instance")},
	{"instance_parent", IS_VISIBLE("instance") " AND " IS_VISIBLE("parent")},
	{"instance_label", IS_VISIBLE("instance")},
	{"instance_deadline", IS_VISIBLE("instance")},
	{"instance_fork", IS_VISIBLE("instance")},
};

/* Continues after the condition for instances. */
static void write_rest(const char *sql, const char *schema, struct buffer *out)
{
	buffer_append_char(out, ')');
	for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
		buffer_format(out, ", %s AS NOT MATERIALIZED (SELECT * FROM %s.%s AS t WHERE %s)", tables[i].name,
		              schema, tables[i].name, tables[i].condition);
	sql += strspn(sql, " ");
	if (strncmp(sql, RECURSIVE, strlen(RECURSIVE)) == 0)
		buffer_format(out, ", %s", sql + strlen(RECURSIVE));
	else
		buffer_format(out, " %s", sql);
}

void scoped_query_write(const char *sql, struct slice workflows, bool in_namespace, struct buffer *out)
{
	const char *schema = in_namespace ? "temp" : "main";
	assert(workflows.size == 0 || name_patterns_valid(workflows));
	/* The unary plus keeps SQLite with the index that it uses without a scope. A job can have more names than
	 * SQLite allows terms in an expression, so they are a list. */
	buffer_format(out, INSTANCES_WHERE "+process IN (''", schema);
	for (struct slice rest = workflows, pattern; name_patterns_next(&rest, &pattern);)
		buffer_format(out, ",'%.*s'", SLICE_ARGS(in_namespace ? name_short(pattern) : pattern));
	buffer_append_char(out, ')');
	for (struct slice pattern; name_patterns_next(&workflows, &pattern);) {
		pattern = in_namespace ? name_short(pattern) : pattern;
		if (memchr(pattern.data, '*', pattern.size) != NULL)
			buffer_format(out, " OR +process GLOB '%.*s' AND instr(process, '~') = %zu",
			              SLICE_ARGS(pattern), name_prefix(pattern).size);
	}
	write_rest(sql, schema, out);
}

void scoped_query_of_instance(const char *sql, uint64_t instance, struct buffer *out)
{
	buffer_format(out, INSTANCES_WHERE "id = %" PRIu64, "main", instance);
	write_rest(sql, "main", out);
}
