/* See nft_table.h. */
#include "overlay/nft_table.h"

struct nft_part {
	const char *name;
	const char *type; /* It is NULL for a chain. */
	const char *body; /* It has the elements or the rules. */
	struct nft_part *next;
};

static void add_part(struct nft_table *table, const char *name, const char *type, struct buffer *body)
{
	struct arena *arena = &table->parts.arena;
	struct nft_part *part = arena_alloc(arena, sizeof *part);
	if (name_map_add(&table->parts, slice_of(name), part)) {
		part->name = arena_string(arena, slice_of(name));
		part->type = type != nullptr ? arena_string(arena, slice_of(type)) : nullptr;
		part->body = arena_string(arena, slice_of(buffer_string(body)));
		*(table->last != nullptr ? &table->last->next : &table->first) = part;
		table->last = part;
	}
	buffer_finish(body);
}

void nft_add_set(struct nft_table *table, const char *name, const char *type, struct buffer *elements)
{
	add_part(table, name, type, elements);
}

void nft_add_chain(struct nft_table *table, const char *name, struct buffer *rules)
{
	add_part(table, name, nullptr, rules);
}

void nft_table_finish(struct nft_table *table)
{
	buffer_finish(&table->name);
	buffer_finish(&table->variables);
	buffer_finish(&table->hooks);
	name_map_finish(&table->parts);
	*table = (struct nft_table){};
}

static const char *kind_of(const struct nft_part *part)
{
	return part->type == nullptr ? "chain" : strchr(part->type, ':') != nullptr ? "map" : "set";
}

static void write_part(const struct nft_part *part, struct buffer *out)
{
	buffer_format(out, "\t%s %s {", kind_of(part), part->name);
	if (part->type == nullptr)
		buffer_append_string(out, part->body);
	else
		buffer_format(out, " type %s;", part->type);
	if (part->type != nullptr && part->body[0] != '\0') /* nft accepts no empty list. */
		buffer_format(out, " elements = {%s };", part->body);
	buffer_append_string(out, " }\n");
}

void nft_write_whole(const struct nft_table *table, struct buffer *out)
{
	const struct slice name = buffer_slice(&table->name);
	buffer_append_slice(out, buffer_slice(&table->variables));
	buffer_format(out, "table ip %.*s\ndelete table ip %.*s\ntable ip %.*s {\n", SLICE_ARGS(name), SLICE_ARGS(name),
	              SLICE_ARGS(name));
	for (const struct nft_part *part = table->first; part != nullptr; part = part->next)
		write_part(part, out);
	buffer_append_slice(out, buffer_slice(&table->hooks));
	buffer_append_string(out, "}\n");
}

/* Writes a command for the elements of `set` that `other` lacks. */
static void write_difference(const char *verb, struct slice table, const struct nft_part *set,
                             const struct nft_part *other, struct buffer *out)
{
	struct name_map seen = {};
	struct buffer list = BUFFER_EMPTY;
	for (const char *at = other->body, *end; (end = strchr(at, ',')) != nullptr; at = end + 1)
		name_map_add(&seen, (struct slice){at, (size_t)(end - at)}, at);
	for (const char *at = set->body, *end; (end = strchr(at, ',')) != nullptr; at = end + 1) {
		if (name_map_add(&seen, (struct slice){at, (size_t)(end - at)}, at))
			buffer_append(&list, at, (size_t)(end + 1 - at));
	}
	if (list.size != 0)
		buffer_format(out, "%s element ip %.*s %s {%s }\n", verb, SLICE_ARGS(table), set->name,
		              buffer_string(&list));
	buffer_finish(&list);
	name_map_finish(&seen);
}

static bool is_same(const struct buffer *left, const struct buffer *right)
{
	return slice_equal(buffer_slice(left), buffer_slice(right));
}

/* A chain or a set must exist before anything refers to it, and can be deleted only when nothing does any longer. */
bool nft_write_changes(const struct nft_table *from, const struct nft_table *to, struct buffer *out)
{
	if (!is_same(&from->name, &to->name) || !is_same(&from->variables, &to->variables) ||
	    !is_same(&from->hooks, &to->hooks))
		return false;
	const struct slice name = buffer_slice(&to->name);
	struct buffer first = BUFFER_EMPTY;
	struct buffer parts = BUFFER_EMPTY;
	struct buffer last = BUFFER_EMPTY;
	for (const struct nft_part *old = from->first; old != nullptr; old = old->next) {
		const struct nft_part *new = name_map_get(&to->parts, slice_of(old->name));
		if (new != nullptr && strcmp(old->body, new->body) == 0)
			continue;
		if (old->type == nullptr)
			buffer_format(&first, "flush chain ip %.*s %s\n", SLICE_ARGS(name), old->name);
		if (new == nullptr) {
			buffer_format(&last, "delete %s ip %.*s %s\n", kind_of(old), SLICE_ARGS(name), old->name);
		} else if (old->type != nullptr) {
			write_difference("delete", name, old, new, &first);
			write_difference("add", name, new, old, &last);
		}
	}
	for (const struct nft_part *new = to->first; new != nullptr; new = new->next) {
		const struct nft_part *old = name_map_get(&from->parts, slice_of(new->name));
		if (old == nullptr || (new->type == nullptr && strcmp(old->body, new->body) != 0))
			write_part(new, &parts);
	}
	if (first.size + parts.size + last.size != 0)
		buffer_append_slice(out, buffer_slice(&to->variables));
	buffer_append_slice(out, buffer_slice(&first));
	if (parts.size != 0)
		buffer_format(out, "table ip %.*s {\n%s}\n", SLICE_ARGS(name), buffer_string(&parts));
	buffer_append_slice(out, buffer_slice(&last));
	buffer_finish(&first);
	buffer_finish(&parts);
	buffer_finish(&last);
	return true;
}
