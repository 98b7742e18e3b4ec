/* See file_layout.h. */
#include "workflow/types/file_layout.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "base/utf8.h"
#include "workflow/types/file_value.h"

#include <assert.h>
#include <stdlib.h>

#define FLAT_INDEX "/\001" /* This marks an index that is left out of the path. No key can begin like that. */

static const char *keep(struct file_layout *layout, char *take_text)
{
	const char *kept = arena_string(&layout->arena, slice_of(take_text));
	mem_free(take_text);
	return kept;
}

static int add(struct file_layout *layout, struct slice value, bool is_directory)
{
	struct buffer text = BUFFER_EMPTY;
	struct file_id id;
	if (is_directory ? directory_value_read(value, &text, NULL, NULL) == 0 : file_value_read(value, &id, &text)) {
		const char *name = arena_string(&layout->arena, buffer_slice(&text));
		size_t dots = strspn(name, ".");
		const char *stem = arena_string(&layout->arena, (struct slice){name, dots + strcspn(name + dots, ".")});
		mem_grow(layout->all, layout->capacity, layout->count + 1);
		layout->all[layout->count++] = (struct layout_file){value, name, stem, .is_directory = is_directory};
	} else {
		layout->has_invalid = true;
	}
	buffer_finish(&text);
	return 0;
}

static int add_file(void *context, struct slice value, struct buffer *out)
{
	(void)out;
	return add(context, value, false);
}

static int add_directory(void *context, struct slice value, struct buffer *out)
{
	(void)out;
	return add(context, value, true);
}

/* ---- Companions ---- */

static int by_stem_and_name(const void *left, const void *right)
{
	const struct layout_file *a = *(struct layout_file *const *)left, *b = *(struct layout_file *const *)right;
	int order = strcmp(a->stem, b->stem);
	order = order != 0 ? order : (a->repeats > b->repeats) - (a->repeats < b->repeats);
	order = order != 0 ? order : strcmp(a->name, b->name);
	return order != 0 ? order : (a > b) - (a < b);
}

static void join(struct layout_file *file, struct layout_file *first)
{
	file->first = first;
	file->next = first->next;
	first->next = file;
}

/* The files have one stem, and are sorted. */
static void group_stem(struct layout_file **files, size_t count, bool in_record)
{
	size_t groups = 1;
	while (groups < count && strcmp(files[groups]->name, files[0]->name) == 0)
		groups++;
	for (size_t i = 1; i <= count; i++) {
		bool name_ends = i == count || strcmp(files[i]->name, files[i - 1]->name) != 0;
		if (name_ends != (i % groups == 0))
			return;
	}
	for (size_t k = 0; k < groups; k++) {
		struct layout_file *first = files[k];
		for (size_t i = k; i < count; i += groups)
			first = files[i] < first ? files[i] : first;
		for (size_t i = k; i < count; i += groups) {
			if (files[i] == first)
				continue;
			join(files[i], first);
			files[i]->inner_first = first;
			/* The records of a list are usually different samples. */
			files[i]->is_guess = groups > 1 ||
			                     (!in_record && (first->record != NULL || files[i]->record != NULL));
		}
	}
}

/* Returns the files, or only those without companions, sorted. The caller frees the list. */
static struct layout_file **list_sorted(struct layout_file *all, size_t count, bool only_single, size_t *ret_count)
{
	struct layout_file **list = mem_alloc((count + 1) * sizeof(void *));
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		if (!only_single || all[i].first->next == NULL)
			list[(*ret_count)++] = &all[i];
	}
	qsort(list, *ret_count, sizeof(void *), by_stem_and_name);
	return list;
}

static size_t count_with_first_stem(struct layout_file *const *sorted, size_t count)
{
	size_t same = 1;
	while (same < count && strcmp(sorted[same]->stem, sorted[0]->stem) == 0)
		same++;
	return same;
}

static void find_companions(struct layout_file *all, size_t count, bool in_record)
{
	struct layout_file **single = list_sorted(all, count, true, &count);
	for (size_t begin = 0, end = 1; end <= count; end++) {
		if (end < count && strcmp(single[end]->stem, single[begin]->stem) == 0 &&
		    single[end]->repeats == single[begin]->repeats)
			continue;
		if (single[begin]->repeats != 1)
			group_stem(single + begin, end - begin, in_record);
		begin = end;
	}
	mem_free(single);
}

static void count_repeats(struct layout_file *all, size_t count)
{
	struct layout_file **single = list_sorted(all, count, true, &count);
	for (size_t begin = 0, end = 1; end <= count; end++) {
		if (end < count && strcmp(single[end]->name, single[begin]->name) == 0)
			continue;
		for (size_t repeats = end - begin; begin < end; begin++)
			single[begin]->repeats = repeats;
	}
	mem_free(single);
}

/* Whether the file is an element of a list that is a member of the record at `place`. */
static bool is_in_list_of(const struct layout_file *file, const char *place)
{
	const char *slash = strchr(file->place + strlen(place) + 1, '/');
	return file->record == NULL && slash != NULL && strchr(slash + 1, '/') == NULL;
}

/* The files have one stem, are sorted, and are all of that stem in the record at `place`. */
static void join_stem(struct layout_file **files, size_t count, const char *place)
{
	struct layout_file *first = files[0];
	bool has_member = first->record == place;
	for (size_t i = 1; i < count; i++) {
		if (strcmp(files[i]->name, files[i - 1]->name) == 0)
			return;
		first = files[i] < first ? files[i] : first;
		has_member = has_member || files[i]->record == place;
	}
	first->next = NULL;
	for (size_t i = 0; i < count; i++) {
		files[i]->is_guess = false;
		if (files[i] != first)
			join(files[i], first);
		if (has_member && is_in_list_of(files[i], place))
			files[i]->record = place;
	}
}

static void join_in_record(struct layout_file *all, size_t count, const char *place)
{
	struct layout_file **sorted = list_sorted(all, count, false, &count);
	for (size_t begin = 0, same; begin < count; begin += same) {
		same = count_with_first_stem(sorted + begin, count - begin);
		join_stem(sorted + begin, same, place);
	}
	mem_free(sorted);
}

/* A key can be any text, so it is escaped as in a URL. Different keys give different names. */
static char *place_of_member(const char *record, struct slice key)
{
	struct buffer plain = BUFFER_EMPTY;
	struct buffer name = BUFFER_EMPTY;
	json_unquote(&plain, (struct slice){key.data - 1, key.size + 2});
	for (size_t i = 0; i < plain.size; i++) {
		unsigned char c = (unsigned char)plain.data[i];
		if (c < ' ' || c == '/' || c == '%' || (c == '.' && i == 0))
			buffer_format(&name, "%%%02X", c);
		else
			buffer_append_char(&name, (char)c);
	}
	char *place = mem_format("%s/%s", record, name.size != 0 ? buffer_string(&name) : "%");
	buffer_finish(&name);
	buffer_finish(&plain);
	return place;
}

/* An item of `each … { try … }` is a sum, which has the record as its only member. */
static struct slice naming_value(const struct file_layout *layout, struct slice item)
{
	struct slice side;
	bool is_sum = json_kind(item) == JSON_OBJECT && json_count(item) == 1 &&
	              (json_member(item, SLICE("left"), &side) || json_member(item, SLICE("right"), &side));
	if (is_sum)
		return naming_value(layout, side);
	return file_value_read(item, &(struct file_id){0}, NULL) ? SLICE("null") : json_get(item, layout->naming_field);
}

static bool has_naming_field(const struct file_layout *layout, struct slice list)
{
	JSON_EACH (item, layout->naming_field != NULL ? list : SLICE("")) {
		if (json_kind(naming_value(layout, item)) != JSON_NULL)
			return true;
	}
	return false;
}

static bool is_safe_name(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		if ((unsigned char)name.data[i] < ' ' || name.data[i] == '\x7F' || name.data[i] == '\\')
			return false;
	}
	return file_name_is_valid(name) && name.data[0] != '.';
}

/* `taken` has the names of the earlier items of the list. */
static char *place_of_item(struct file_layout *layout, const char *list, size_t index, struct slice item,
                           struct name_map *taken)
{
	struct slice value = naming_value(layout, item);
	const char *name = json_kind(value) == JSON_NUMBER ? arena_string(&taken->arena, value)
	                                                   : json_keep(&taken->arena, value);
	const char *fault = NULL;
	if (!is_safe_name(slice_of(name)))
		fault = "is not a safe name for a directory";
	else if (!name_map_add(taken, slice_of(name), layout))
		fault = "an earlier item has too";
	if (fault != NULL && layout->naming_error->code == 0)
		error_set(layout->naming_error, ERR_INVALID, "the item %s/%zu of the result has the %s %.*s, which %s",
		          list, index, layout->naming_field, SLICE_ARGS(utf8_cut(value, 60)), fault);
	layout->has_named_list = true;
	return mem_format("%s/%s", list, name);
}

/* `value` is or contains the file with the index `begin`. Returns the index of the first file after it. */
static size_t walk(struct file_layout *layout, size_t begin, struct slice value, const char *place, const char *record)
{
	struct layout_file *file = &layout->all[begin];
	struct json_iterator parts;
	struct slice key, part;
	size_t end = begin;
	if (file->value.data == value.data) {
		file->first = file->inner_first = file;
		file->place = place;
		file->record = record;
		return begin + 1;
	}
	bool is_record = json_kind(value) == JSON_OBJECT;
	bool is_named = !is_record && has_naming_field(layout, value);
	struct name_map names = {0};
	json_iterate(&parts, value);
	for (size_t index = 0; end < layout->count && json_next(&parts, &key, &part); index++) {
		if (layout->all[end].value.data >= part.data + part.size)
			continue;
		char *inner = is_record ? place_of_member(place, key)
		              : is_named
		                      ? place_of_item(layout, place, index, part, &names)
		                      : mem_format("%s%s%zu", place, layout->has_flat_lists ? FLAT_INDEX : "/", index);
		end = walk(layout, end, part, keep(layout, inner), is_record ? place : NULL);
	}
	name_map_finish(&names);
	assert(end > begin);
	find_companions(file, end - begin, is_record);
	if (is_record)
		join_in_record(file, end - begin, place);
	return end;
}

static void add_all(struct file_layout *layout, struct slice shape, struct slice json)
{
	stored_values_map(shape, json, add_file, add_directory, layout, NULL);
	if (layout->count == 0)
		return;
	walk(layout, 0, json_trim(json), "", NULL);
	count_repeats(layout->all, layout->count);
	find_companions(layout->all, layout->count, false);
	for (size_t i = 0; i < layout->count; i++)
		layout->all[i].repeats = 0;
}

void file_layout_init(struct file_layout *layout, struct slice shape, struct slice json)
{
	*layout = (struct file_layout){0};
	add_all(layout, shape, json);
}

void file_layout_finish(struct file_layout *layout)
{
	mem_free(layout->all);
	arena_finish(&layout->arena);
}

/* ---- Numbered directories ---- */

struct numbering {
	struct file_layout *layout;
	struct name_map files; /* by directory and name: the file that lies there */
	struct name_map stems; /* by directory and stem: a counter of those */
	struct name_map moved; /* by the values of companions: the new directory that they got */
	uint32_t highest;
};

static uint32_t *counter(struct name_map *map, struct slice key)
{
	if (name_map_get(map, key) == NULL)
		name_map_add(map, key, arena_alloc(&map->arena, sizeof(uint32_t)));
	return (uint32_t *)(uintptr_t)name_map_get(map, key);
}

static struct slice key_in(struct numbering *numbering, uint32_t number, const char *name)
{
	return slice_of(keep(numbering->layout, mem_format("%u/%s", number, name)));
}

static void put_group(struct numbering *numbering, struct layout_file *first, uint32_t number)
{
	for (struct layout_file *file = first; file != NULL; file = file->next) {
		file->number = number;
		if (name_map_add(&numbering->files, key_in(numbering, number, file->name), file))
			++*counter(&numbering->stems, key_in(numbering, number, file->stem));
	}
}

static bool is_split(const struct layout_file *first)
{
	for (const struct layout_file *file = first->next; file != NULL; file = file->next) {
		if (file->number != first->number)
			return true;
	}
	return false;
}

/* Prefers the last directory that has one of the companions, so that this one keeps its path. */
static uint32_t choose_directory(struct numbering *numbering, const struct layout_file *first)
{
	struct buffer values = BUFFER_EMPTY;
	uint32_t number = 0, own = 0;
	for (const struct layout_file *file = first; file != NULL; file = file->next)
		number = file->number > number ? file->number : number;
	for (const struct layout_file *file = first; file != NULL; file = file->next) {
		const struct layout_file *there = name_map_get(&numbering->files,
		                                               key_in(numbering, number, file->name));
		own += there != NULL && slice_equal(there->value, file->value);
		buffer_append_slice(&values, file->value);
	}
	uint32_t *moved = counter(&numbering->moved, buffer_slice(&values));
	if (*moved == 0)
		*moved = own == *counter(&numbering->stems, key_in(numbering, number, first->stem))
		                 ? number
		                 : ++numbering->highest;
	buffer_finish(&values);
	return *moved;
}

void file_layout_number(struct file_layout *layout)
{
	struct numbering numbering = {.layout = layout};
	struct name_map names = {0}, values = {0};
	struct layout_file *all = layout->all;
	for (size_t i = 0; i < layout->count; i++) {
		uint32_t *number = counter(&values, all[i].value);
		if (*number == 0)
			*number = ++*counter(&names, slice_of(all[i].name));
		all[i].number = *number;
		numbering.highest = *number > numbering.highest ? *number : numbering.highest;
	}
	for (size_t i = 0; i < layout->count; i++) {
		if (all[i].first == &all[i] && !is_split(&all[i]))
			put_group(&numbering, &all[i], all[i].number);
	}
	for (size_t i = 0; i < layout->count; i++) {
		if (all[i].first == &all[i] && is_split(&all[i]))
			put_group(&numbering, &all[i], choose_directory(&numbering, &all[i]));
	}
	name_map_finish(&names);
	name_map_finish(&values);
	name_map_finish(&numbering.files);
	name_map_finish(&numbering.stems);
	name_map_finish(&numbering.moved);
}

/* ---- Mirroring ---- */

/* The file in whose directory this one lies. A path must not name another field or sample than the file's own. */
static const struct layout_file *placed_with(const struct layout_file *file)
{
	if (file->record != NULL && file->record == file->first->record)
		return file->first;
	const struct layout_file *first = file->inner_first;
	const char *own = strrchr(file->place, '/'), *other = strrchr(first->place, '/');
	bool are_siblings = own != NULL && other != NULL &&
	                    slice_equal((struct slice){file->place, (size_t)(own - file->place)},
	                                (struct slice){first->place, (size_t)(other - first->place)});
	return are_siblings ? first : file;
}

void file_layout_mirror(struct file_layout *layout)
{
	struct name_map taken = {0}, clashing = {0};
	struct layout_file *all = layout->all;
	layout->is_mirrored = true;
	for (size_t i = 0; i < layout->count; i++) {
		const char *place = all[i].place;
		for (const char *slash = strchr(place, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
			name_map_add(&taken, (struct slice){place, (size_t)(slash - place)}, layout);
	}
	for (size_t i = 0; i < layout->count; i++) {
		const char *record = all[i].record;
		if (record == NULL)
			continue;
		all[i].path = keep(layout, mem_format("%s/%s", record, all[i].name));
		if (!name_map_add(&taken, slice_of(all[i].path), layout))
			name_map_add(&clashing, slice_of(record), layout);
	}
	for (size_t i = 0; i < layout->count; i++) {
		const struct layout_file *first = placed_with(&all[i]);
		if (first->record == NULL || name_map_get(&clashing, slice_of(first->record)) != NULL)
			all[i].path = keep(layout, mem_format("%s/%s", first->place, all[i].name));
	}
	name_map_finish(&taken);
	name_map_finish(&clashing);
}

static const char *without_indexes(struct file_layout *layout, const char *path)
{
	char *flat = arena_string(&layout->arena, slice_of(path));
	for (char *index, *next; (index = strstr(flat, FLAT_INDEX)) != NULL && (next = strchr(index + 1, '/')) != NULL;)
		memmove(index, next, strlen(next) + 1);
	return flat;
}

static int flatten(struct file_layout *layout, struct error *error)
{
	struct name_map taken = {0};
	int code = 0;
	for (size_t i = 0; i < layout->count; i++) {
		const char *path = layout->all[i].path = without_indexes(layout, layout->all[i].path);
		for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
			name_map_add(&taken, (struct slice){path, (size_t)(slash - path)}, layout);
	}
	for (size_t i = 0; i < layout->count && code == 0; i++) {
		if (!name_map_add(&taken, slice_of(layout->all[i].path), layout))
			code = error_set(error, ERR_INVALID, "several items of the result would have the path %s",
			                 layout->all[i].path + 1);
	}
	name_map_finish(&taken);
	return code;
}

int file_layout_init_tree(struct file_layout *layout, struct slice shape, struct slice json, const char *field,
                          bool flat_lists, struct error *error)
{
	*layout = (struct file_layout){.has_flat_lists = flat_lists, .naming_field = field, .naming_error = error};
	*error = (struct error){0};
	add_all(layout, shape, json);
	if (field != NULL && layout->count != 0 && !layout->has_named_list)
		return error_set(error, ERR_INVALID,
		                 "no list in the result has records with both a file and the field %s", field);
	file_layout_mirror(layout);
	return error->code == 0 && flat_lists ? flatten(layout, error) : error->code;
}

/* ---- Warning ---- */

/* The files have one stem, and are sorted. If their pairing is not certain, it returns one whose name has several values.
 * It is certain if it does not rest on their order, and every group of companions has one common name. */
static const struct layout_file *find_ambiguous(struct layout_file *const *files, size_t count, bool is_mirrored)
{
	const struct layout_file *clashing = NULL;
	size_t groups = 0, repeats = 0, most_repeats = 0;
	bool has_guess = false;
	for (size_t i = 0; i < count; i++) {
		repeats = i > 0 && strcmp(files[i]->name, files[i - 1]->name) == 0 ? repeats + 1 : 1;
		most_repeats = repeats > most_repeats ? repeats : most_repeats;
		if (clashing == NULL && repeats > 1 && !slice_equal(files[i]->value, files[i - 1]->value))
			clashing = files[i];
		groups += files[i]->first == files[i];
		has_guess = has_guess || (files[i]->is_guess && (!is_mirrored || placed_with(files[i]) != files[i]));
	}
	return has_guess || (!is_mirrored && most_repeats < groups) ? clashing : NULL;
}

bool file_layout_warn(const struct file_layout *layout, struct buffer *out)
{
	size_t count;
	struct layout_file **sorted = list_sorted(layout->all, layout->count, false, &count);
	const struct layout_file *clashing = NULL;
	for (size_t begin = 0, same; begin < count && clashing == NULL; begin += same) {
		same = count_with_first_stem(sorted + begin, count - begin);
		clashing = find_ambiguous(sorted + begin, same, layout->is_mirrored);
		if (clashing != NULL)
			buffer_format(
				out,
				"warning: there are several files %s, and %s may lie beside the wrong one; "
				"give them different names, or a record each",
				clashing->name,
				sorted[strcmp(sorted[begin]->name, clashing->name) != 0 ? begin : begin + same - 1]
					->name);
	}
	mem_free(sorted);
	return clashing != NULL;
}
