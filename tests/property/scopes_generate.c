/* Generates the trees of scopes.h, and writes each as the source of a workflow. */
#include "scopes.h"

#include <inttypes.h>

#define DEPTH 5

struct generator {
	struct random *random;
	struct arena *arena;
	int64_t last_id;
};

struct context {
	int depth;
	int variables;
	bool in_each;
};

static int64_t draw(struct generator *generator, int64_t bound)
{
	return (int64_t)random_below(generator->random, (uint64_t)bound);
}

static struct node *generate(struct generator *generator, struct context context, enum node_kind kind);

static struct node *leaf(struct generator *generator, struct context context)
{
	return generate(generator, context,
	                context.variables > 0 && draw(generator, 3) > 0 ? NODE_VARIABLE : NODE_CONSTANT);
}

static struct node *any(struct generator *generator, struct context context)
{
	static const enum node_kind favourites[] = {NODE_CALL, NODE_UNDO, NODE_UNDO,   NODE_TRY,
	                                            NODE_TRY,  NODE_RACE, NODE_FINALLY};
	if (context.depth <= 0)
		return draw(generator, 2) == 0 ? leaf(generator, context) : generate(generator, context, NODE_CALL);
	enum node_kind kind = (enum node_kind)(NODE_CALL + draw(generator, NODE_KIND_COUNT - NODE_CALL));
	if (draw(generator, 3) == 0 || (context.in_each && kind >= NODE_EACH))
		kind = favourites[draw(generator, sizeof favourites / sizeof favourites[0])];
	return generate(generator, context, kind);
}

static void generate_parts(struct generator *generator, struct context outer, struct node *node)
{
	struct context context = {outer.depth - 1, outer.variables, outer.in_each || node->kind >= NODE_EACH};
	struct context bound = {context.depth, context.variables + 1, context.in_each};
	enum node_kind kind = node->kind;
	if (kind == NODE_UNDO || kind == NODE_FINALLY || (kind == NODE_CALL && context.depth < 0))
		node->a = leaf(generator, context);
	else if (kind == NODE_ASIDE || kind == NODE_FAIL || kind == NODE_DIVIDE || kind >= NODE_RACE)
		node->a = generate(generator, context, NODE_CALL);
	else
		node->a = any(generator, context);
	if (kind == NODE_LET || kind == NODE_UNDO || kind == NODE_FINALLY)
		node->b = any(generator, bound);
	else if (kind == NODE_RACE)
		node->b = generate(generator, context, NODE_CALL);
	else if ((kind >= NODE_ARITHMETIC && kind <= NODE_ASIDE) || (kind == NODE_TRY && draw(generator, 5) > 0))
		node->b = any(generator, context);
	if (kind == NODE_IF || kind == NODE_CASE || kind == NODE_RACE)
		node->c = any(generator, context);
	if (kind == NODE_IF || kind == NODE_CASE || (kind == NODE_RACE && draw(generator, 2) == 0))
		node->d = any(generator, context);
}

static struct node *generate(struct generator *generator, struct context context, enum node_kind kind)
{
	struct node *node = arena_alloc(generator->arena, sizeof *node);
	node->kind = kind;
	node->id = ++generator->last_id;
	node->number = kind == NODE_CONSTANT   ? draw(generator, VALUE_MODULUS)
	               : kind == NODE_VARIABLE ? draw(generator, context.variables)
	                                       : context.variables;
	node->sign = kind == NODE_IF ? "&|"[draw(generator, 2)] : "+-*"[draw(generator, 3)];
	if (kind >= NODE_CALL)
		generate_parts(generator, context, node);
	return node;
}

/* In a template, @a to @d are the parts, @k is the key, @n the number, @i the id, @s the sign and @@ an @. */
static const char *template_of(const struct node *node, bool retryable)
{
	static const char *const templates[NODE_KIND_COUNT] = {
		[NODE_CONSTANT] = "@n",
		[NODE_VARIABLE] = "v@n",
		[NODE_CALL] = "P(@k, @a)",
		[NODE_SLEEP] = "(@a after sleep(1ms * (@k)))",
		[NODE_ARITHMETIC] = "((@a @s @b) % 1000)",
		[NODE_TEXT] = "len(text(@a) + f\"-{@n}\" + text(@b))",
		[NODE_IF] = "(if @a % 2 == 0 @s@s @b < 500 { @c } else { @d })",
		[NODE_CASE] = "(case @a % 3 { 0 -> @b  1 -> @c  _ -> @d })",
		[NODE_LET] = "({ v@n = @a  v@n + @b })",
		[NODE_DO] = "(do { @a\n @b })",
		[NODE_OPTIONAL] = ("({ t@i = @a  o@i = number(f\"x{t@i}\"[1:]) as Json as Number  "
	                           "((if o@i % 2 == 0 { o@i } else { null }) as Number?) ?? @b })"),
		[NODE_FINALLY] = "(do { v@n = P(@k, @a)  @b finally U(@k, v@n) })",
		[NODE_ASIDE] = "({ _ = @a  @b })",
		[NODE_UNDO] = "({ v@n = P(@k, @a) undo U(@k, v@n)  @b })",
		[NODE_FAIL] = "((fail text(@k)) as Number after @a)",
		[NODE_DIVIDE] = "(12 / (@a % 3))",
		[NODE_TRY] = "(try @a else _ -> @b)",
		[NODE_RACE] = "(race { w@i = @a -> w@i + @c  w@i = @b -> w@i  sleep(1ms * (@k)) -> @d })",
		[NODE_EACH] = "({ e@i = each i in range(2) { @a }  e@i[0] + e@i[1] })",
		[NODE_RACE_EACH] = "(race each i in range(2) { @a })",
	};
	if (retryable && node->kind == NODE_UNDO)
		return "({ v@n = P(@k, @a)  @b })";
	if (retryable && node->kind == NODE_FINALLY)
		return "({ v@n = P(@k, @a)  @b finally do { U(@i, 0)  U(@i, 1) } })";
	if (!retryable && node->kind == NODE_SLEEP && node->sign == '-')
		return "(@a after (now() after sleep(1ms * (@k))))";
	if (!retryable && node->kind == NODE_SLEEP && node->sign == '*')
		return "({ s@i = Same@@latest(@i) after sleep(1ms * (@k))  if s@i == @i { @a } else { -1 } })";
	if (node->kind == NODE_TRY && node->b == NULL)
		return "(try @a else f -> fail f)";
	if (node->kind == NODE_RACE && node->d == NULL)
		return "(race { w@i = @a -> w@i + @c  w@i = @b -> w@i })";
	return templates[node->kind];
}

static void print(const struct node *node, bool in_each, bool retryable, struct buffer *out)
{
	const struct node *parts[] = {node->a, node->b, node->c, node->d};
	for (const char *at = template_of(node, retryable); *at != '\0'; at++) {
		if (*at != '@' || *++at == '@')
			buffer_append_char(out, *at);
		else if (*at <= 'd')
			print(parts[*at - 'a'], in_each || node->kind >= NODE_EACH, retryable, out);
		else if (*at == 's')
			buffer_append_char(out, node->sign);
		else if (*at == 'k' && in_each)
			buffer_format(out, "%" PRId64 " + i * %d", node->id, KEY_STRIDE);
		else
			buffer_append_decimal(out, *at == 'n' ? node->number : node->id);
	}
}

static struct node *generate_workflow(struct random *random, struct arena *arena, bool retryable, struct buffer *source)
{
	struct generator generator = {random, arena, (int64_t)random_below(random, KEY_STRIDE / 2)};
	struct node *root = generate(&generator, (struct context){DEPTH, 0, false},
	                             retryable ? NODE_FINALLY : NODE_UNDO);
	buffer_append_string(source, "process P(key: Number, x: Number) -> Number\n"
	                             "process U(key: Number, x: Number) -> ()\n"
	                             "workflow Same(x: Number) -> Number { x }\n"
	                             "workflow Main() -> Number { ");
	print(root, false, retryable, source);
	buffer_append_string(source, " }\n");
	return root;
}

struct node *scopes_generate(struct random *random, struct arena *arena, struct buffer *source)
{
	return generate_workflow(random, arena, false, source);
}

void scopes_generate_retryable(struct random *random, struct arena *arena, struct buffer *source)
{
	generate_workflow(random, arena, true, source);
}
