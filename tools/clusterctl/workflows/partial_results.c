/* See partial_results.h. A call does not record where its arguments came from, so files are traced by their names and
 * contents. If that cannot tell which of several equal files a step has consumed, all of them are kept. */
#include "partial_results.h"

#include "ask.h"
#include "files.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "queries/instance_statements.h"
#include "records/namespace.h"
#include "workflow/types/file_layout.h"

#include <inttypes.h>

#define ITEM_SIZE_MAX 200

struct shapes {
	struct slice arguments, result;
};

struct step {
	const char *process, *item;
	const struct shapes *shapes;
	struct slice result;
};

struct made_file {
	const char *item;  /* This is the item of the steps that have returned it, or NULL if those differ. */
	size_t made, used; /* `used` is the most calls of one process that have taken it since. */
};

struct finding {
	struct context *context;
	struct step *steps;
	size_t count, capacity;
	struct name_map shapes, files, uses, places;
	struct step *step; /* This one is being visited. */
	bool has_unconsumed;
	struct buffer key;
};

static void *entry_of(struct name_map *map, struct slice key, size_t size)
{
	if (name_map_get(map, key) == NULL)
		name_map_add(map, key, arena_alloc(&map->arena, size));
	return (void *)(uintptr_t)name_map_get(map, key);
}

/* The layout of a value's JSON may change between a result and an argument. */
static struct made_file *file_of(struct finding *finding, struct slice value)
{
	struct file_mention mention;
	json_get_text(value, "name", &finding->key);
	for (mention.end = NULL; file_mention_next(value, &mention);)
		buffer_format(&finding->key, "/%s", mention.hash);
	return entry_of(&finding->files, buffer_slice(&finding->key), sizeof(struct made_file));
}

static int note_input(void *context, struct slice value, struct buffer *out)
{
	struct finding *finding = context;
	struct made_file *file = file_of(finding, value);
	(void)out;
	if (finding->step->item == NULL)
		finding->step->item = file->item != NULL ? file->item
		                                         : json_keep(&finding->context->arena, json_get(value, "name"));
	buffer_format(&finding->key, " %s", finding->step->process);
	size_t *uses = entry_of(&finding->uses, buffer_slice(&finding->key), sizeof *uses);
	*uses += *uses < file->made;
	file->used = *uses > file->used ? *uses : file->used;
	return 0;
}

static int note_path(void *context, struct slice value, struct buffer *out)
{
	struct finding *finding = context;
	(void)out;
	if (finding->step->item == NULL)
		finding->step->item = json_keep(&finding->context->arena, json_get(value, "name"));
	return 0;
}

static int note_output(void *context, struct slice value, struct buffer *out)
{
	struct finding *finding = context;
	struct made_file *file = file_of(finding, value);
	const char *item = finding->step->item;
	(void)out;
	file->item = file->made++ == 0 || (file->item != NULL && strcmp(file->item, item) == 0) ? item : NULL;
	return 0;
}

/* Returns the first field of this name in the arguments or in a record among them. */
static const char *find_field(struct arena *arena, struct slice record, const char *field)
{
	struct slice own = json_get(record, field);
	if (json_kind(record) != JSON_OBJECT)
		return NULL;
	if (json_kind(own) == JSON_STRING || json_kind(own) == JSON_NUMBER)
		return json_kind(own) == JSON_STRING ? json_keep(arena, own) : arena_string(arena, own);
	const char *found = NULL;
	JSON_EACH (member, record)
		found = found != NULL ? found : find_field(arena, member, field);
	return found;
}

static const char *first_scalar(struct arena *arena, struct slice value)
{
	const char *found = json_kind(value) == JSON_NUMBER ? arena_string(arena, value) : json_keep(arena, value);
	JSON_EACH (part, value)
		found = found[0] != '\0' ? found : first_scalar(arena, part);
	return found;
}

static int add_step(struct finding *finding, struct slice row)
{
	struct context *context = finding->context;
	const char *process = cell_text(context, row, 1), *field = flag_value(context->arguments, "--name-by");
	struct slice args = slice_of(cell_text(context, row, 3)), result = slice_of(cell_text(context, row, 4));
	buffer_clear(&finding->key);
	buffer_format(&finding->key, "%s@%lld", process, cell_number(row, 2));
	struct shapes *shapes = entry_of(&finding->shapes, buffer_slice(&finding->key), sizeof *shapes);
	int code = shapes->result.data == NULL ? ask_file_shapes(context, process, (uint32_t)cell_number(row, 2),
	                                                         &context->arena, &shapes->arguments, &shapes->result)
	                                       : 0;
	if (code != 0 || json_check(args, NULL) != 0 || json_check(result, NULL) != 0)
		return code;
	mem_grow(finding->steps, finding->capacity, finding->count + 1);
	struct step *step = finding->step = &finding->steps[finding->count++];
	*step = (struct step){process, find_field(&context->arena, args, field != NULL ? field : "id"), shapes, result};
	all_file_values_map(shapes->arguments, args, note_input, note_path, finding, NULL);
	if (step->item == NULL)
		step->item = first_scalar(&context->arena, args);
	return stored_values_map(shapes->result, result, note_output, note_output, finding, NULL);
}

static int add_instance(struct finding *finding, uint64_t id)
{
	struct slice rows;
	long long last = 0;
	int code;
	do {
		code = try_json(finding->context, SQL(SQL_FINISHED_STEPS, DECIMAL(id), DECIMAL(last)), &rows);
		for (struct slice row = {0}; code == 0 && json_step(rows, &row); last = cell_number(row, 0))
			code = add_step(finding, row);
	} while (code == 0 && json_count(rows) > 0);
	if (code == 0)
		code = try_json(finding->context, SQL(SQL_STARTED_CHILDREN, DECIMAL(id)), &rows);
	for (struct slice row = {0}; code == 0 && json_step(rows, &row);)
		code = add_instance(finding, (uint64_t)cell_number(row, 0));
	return code;
}

static int drop_consumed(void *context, struct slice value, struct buffer *out)
{
	struct finding *finding = context;
	const struct made_file *file = file_of(finding, value);
	buffer_append_slice(out, file->used < file->made ? value : SLICE("null"));
	finding->has_unconsumed |= file->used < file->made;
	return 0;
}

/* An item that cannot name a directory is called "call". Equal items are numbered in the order of their calls. */
static const char *choose_place(struct finding *finding, const struct step *step)
{
	bool is_safe = file_name_is_valid(slice_of(step->item)) && step->item[0] != '.' &&
	               strlen(step->item) <= ITEM_SIZE_MAX;
	buffer_clear(&finding->key);
	buffer_format(&finding->key, "%.*s/%s", SLICE_ARGS(name_short(slice_of(step->process))),
	              is_safe ? step->item : "call");
	size_t size = finding->key.size;
	for (size_t *uses = entry_of(&finding->places, buffer_slice(&finding->key), sizeof *uses); ++*uses > 1;) {
		finding->key.size = size;
		buffer_format(&finding->key, "-%zu", *uses);
		if (++*(size_t *)entry_of(&finding->places, buffer_slice(&finding->key), sizeof *uses) == 1)
			break;
	}
	return arena_string(&finding->context->arena, buffer_slice(&finding->key));
}

int partial_results_find(struct context *context, uint64_t id, struct partial_result **ret_results, size_t *ret_count)
{
	struct finding finding = {.context = context};
	struct buffer value = BUFFER_EMPTY;
	int code = add_instance(&finding, id);
	*ret_results = mem_array(finding.count + 1, sizeof **ret_results);
	*ret_count = 0;
	for (const struct step *step = finding.steps; step < finding.steps + finding.count; step++) {
		finding.has_unconsumed = false;
		buffer_clear(&value);
		stored_values_map(step->shapes->result, step->result, drop_consumed, drop_consumed, &finding, &value);
		if (finding.has_unconsumed)
			(*ret_results)[(*ret_count)++] = (struct partial_result){
				choose_place(&finding, step), step->shapes->result,
				slice_of(arena_string(&context->arena, buffer_slice(&value)))};
	}
	buffer_finish(&value);
	buffer_finish(&finding.key);
	name_map_finish(&finding.shapes);
	name_map_finish(&finding.files);
	name_map_finish(&finding.uses);
	name_map_finish(&finding.places);
	mem_free(finding.steps);
	return code;
}
